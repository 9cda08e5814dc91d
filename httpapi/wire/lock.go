package wire

// LockTurn is the response to POST /v1/locks{path}. It reports whether the session holds the lock, and its position in
// the queue.
type LockTurn struct {
	Path string `json:"path"` // the znode of the session's queue entry
	Held bool   `json:"held"`
	// FencingToken is 0 if the lock is not held. For an exclusive lock, it is greater than the token of every earlier
	// holder.
	FencingToken uint64 `json:"fencing_token,omitempty"`
	// ExpiresInMs is the time for which the session is certain to stay alive without a renewal, counted from when the
	// member sent the response. It is 0 if the lock is not held.
	ExpiresInMs int64 `json:"expires_in_ms,omitempty"`
	// Position is the number of entries ahead of this one, including the holders.
	Position int `json:"position"`
}

// Lock is the response to GET /v1/locks{path}.
type Lock struct {
	Path    string      `json:"path"`
	Holders []LockPlace `json:"holders"`
	Waiting []LockPlace `json:"waiting"` // in queue order
	// Places is the total number of queue entries, including any that the limit parameter omitted.
	Places int  `json:"places"`
	Stat   Stat `json:"stat"`
}

// LockPlace is one entry in a lock's queue.
type LockPlace struct {
	Path         string `json:"path"`
	Owner        string `json:"owner"` // the public name of the session
	Holder       string `json:"holder,omitempty"`
	Mode         string `json:"mode"` // "exclusive" or "shared"
	Limit        int    `json:"limit,omitempty"`
	FencingToken uint64 `json:"fencing_token"`
	Since        int64  `json:"since"` // when the entry was created, in ms since the Unix epoch
	Data         string `json:"data"`
	Encoding     string `json:"encoding"`
	Name         string `json:"name,omitempty"` // the session's display name
	From         string `json:"from,omitempty"` // the IP address from which the session was opened
	User         string `json:"user,omitempty"` // the verified user of the session
}

package wire

// LockTurn answers POST /v1/locks{path}: whether the session holds the lock, or where it stands in the queue.
type LockTurn struct {
	Path string `json:"path"` // of the session's place in the queue, a znode
	Held bool   `json:"held"`
	// FencingToken is greater than that of every holder before, if the lock is not shared. 0 if it is not held.
	FencingToken uint64 `json:"fencing_token,omitempty"`
	// ExpiresInMs is how long the session lives at least, counted from when the request was answered. 0 if the lock is not held.
	ExpiresInMs int64 `json:"expires_in_ms,omitempty"`
	// Position is how many stand before it, holders too.
	Position int `json:"position"`
}

// Lock answers GET /v1/locks{path}.
type Lock struct {
	Path    string      `json:"path"`
	Holders []LockPlace `json:"holders"`
	Waiting []LockPlace `json:"waiting"` // the first is next
	// Places is how many there are, also where a limit left some out.
	Places int  `json:"places"`
	Stat   Stat `json:"stat"`
}

// LockPlace is one place in a queue.
type LockPlace struct {
	Path         string `json:"path"`
	Owner        string `json:"owner"` // the public name of the session
	Holder       string `json:"holder,omitempty"`
	Mode         string `json:"mode"` // exclusive or shared
	Limit        int    `json:"limit,omitempty"`
	FencingToken uint64 `json:"fencing_token"`
	Since        int64  `json:"since"` // when it took its place, in ms since 1970
	Data         string `json:"data"`
	Encoding     string `json:"encoding"`
	Name         string `json:"name,omitempty"` // of its session
	From         string `json:"from,omitempty"` // the IP address that its session was opened from
}

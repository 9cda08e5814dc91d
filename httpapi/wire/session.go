package wire

// SessionOpened is the response to POST /v1/sessions. ID is secret: anyone who has it can act as the session. Owner is
// the session's public name.
type SessionOpened struct {
	ID        string `json:"id"`
	Owner     string `json:"owner"`
	TimeoutMs int64  `json:"timeout_ms"`
}

// Kept is the response to POST /v1/sessions/{id}/keepalive. ExpiresInMs is the time for which the session is certain to
// stay alive without another renewal, and NextKeepaliveMs is the recommended delay before that renewal.
type Kept struct {
	TimeoutMs       int64 `json:"timeout_ms"`
	ExpiresInMs     int64 `json:"expires_in_ms"`
	NextKeepaliveMs int64 `json:"next_keepalive_ms"`
}

// KeepaliveResult is the result for one session of POST /v1/keepalive. Kept is set if the session was renewed;
// otherwise, Code and Reason are set.
type KeepaliveResult struct {
	ID string `json:"id"`
	*Kept
	Code   Code   `json:"code,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// Session is the response to GET /v1/sessions/{id}. ExpiresInMs is nil if no leader responded. Opened is in
// milliseconds since the Unix epoch.
type Session struct {
	Owner       string   `json:"owner"`
	TimeoutMs   int64    `json:"timeout_ms"`
	ExpiresInMs *int64   `json:"expires_in_ms"`
	Opened      int64    `json:"opened"`
	Name        string   `json:"name,omitempty"` // the display name that the client chose
	From        string   `json:"from,omitempty"` // the IP address from which the session was opened
	User        string   `json:"user,omitempty"` // the verified user that opened the session or first logged in to it
	Ephemerals  []string `json:"ephemerals"`
	Watches     []Watch  `json:"watches"`
	// Connection is set if the session is connected to the ZooKeeper port of the member that responded.
	Connection *SessionConnection `json:"connection,omitempty"`
}

// SessionRow is one element of Sessions. Its fields have the same meaning as in Session.
type SessionRow struct {
	Owner       string `json:"owner"`
	TimeoutMs   int64  `json:"timeout_ms"`
	ExpiresInMs *int64 `json:"expires_in_ms"`
	Opened      int64  `json:"opened"`
	Name        string `json:"name,omitempty"`
	From        string `json:"from,omitempty"`
	User        string `json:"user,omitempty"`
	Holds       *Holds `json:"holds,omitempty"` // set only with include=holds

	Connection *SessionConnection `json:"connection,omitempty"`
}

// Holds describes the ephemeral znodes of a session that the caller can read: their number, and the first three paths.
type Holds struct {
	Ephemerals int      `json:"ephemerals"`
	First      []string `json:"first"`
}

// Sessions is the response to GET /v1/sessions. Next is the after parameter for the next page, or "" on the last page.
type Sessions struct {
	Sessions []SessionRow `json:"sessions"`
	Next     string       `json:"next"`
}

// Watch is a watch of a session, and the body of POST /v1/sessions/{id}/watches.
type Watch struct {
	Path string `json:"path"`
	Mode string `json:"mode"`
}

// Watches is the response to GET /v1/sessions/{id}/watches.
type Watches struct {
	Watches []Watch `json:"watches"`
}

// WatchSet is the response to POST /v1/sessions/{id}/watches. It is read from the same state in which the watch was
// set. Data and Encoding are set for the mode data, Children for the mode children, and Exists for all other modes.
// Stat is nil if the znode does not exist.
type WatchSet struct {
	Path     string   `json:"path"`
	Mode     string   `json:"mode"`
	Zxid     uint64   `json:"zxid"`
	Data     *string  `json:"data,omitempty"`
	Encoding string   `json:"encoding,omitempty"`
	Children []string `json:"children,omitempty"`
	Exists   *bool    `json:"exists,omitempty"`
	Stat     *Stat    `json:"stat"`
}

// OwnedWatch is one element of AllWatches: a watch and the public name of its session.
type OwnedWatch struct {
	Owner string `json:"owner"`
	Path  string `json:"path"`
	Mode  string `json:"mode"`
}

// AllWatches is the response to GET /v1/watches. Next is the after parameter for the next page, or "" on the last page.
type AllWatches struct {
	Watches []OwnedWatch `json:"watches"`
	Next    string       `json:"next"`
}

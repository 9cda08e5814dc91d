package wire

// Clients is the response to GET /v1/clients. It describes the load on the responding member.
type Clients struct {
	Member string `json:"member"`
	// Count is the number of clients that the member knows, including those beyond the limit of the request.
	Count   int      `json:"count"`
	Clients []Client `json:"clients"`
	Pools   []Pool   `json:"pools"`
}

// Client describes the usage of one verified user or one address.
type Client struct {
	// Client is the user name, or else the address.
	Client string `json:"client"`
	User   string `json:"user,omitempty"`
	// Address is, for a user, the address of the latest request.
	Address string `json:"address,omitempty"`
	// Load is the largest fraction of a pool's limit that the client holds, and Pool is the name of that pool.
	Load float64 `json:"load"`
	Pool string  `json:"pool,omitempty"`

	// Requests, Bytes and Rejections are totals since the member first saw the client. Bytes counts the bodies of
	// requests and responses. Rejections counts the responses with the status 429 or 507.
	Requests   int64 `json:"requests"`
	Bytes      int64 `json:"bytes"`
	Rejections int64 `json:"rejections"`
	// The rates are per second, averaged over about ten seconds.
	RequestRate   float64 `json:"request_rate"`
	ByteRate      float64 `json:"byte_rate"`
	RejectionRate float64 `json:"rejection_rate"`

	RequestsInFlight int64 `json:"requests_in_flight"`
	BytesInFlight    int64 `json:"bytes_in_flight"`
	Connections      int64 `json:"connections"`
	Streams          int64 `json:"streams"`
	Pipelines        int64 `json:"pipelines"`
	// Sessions and Watches are counted in the whole cluster, so the reports of several members must not be added up.
	Sessions int64 `json:"sessions"`
	Watches  int64 `json:"watches"`
}

// Pool describes one of a member's budgets.
type Pool struct {
	Name string `json:"name"`
	// InUse exceeds Limit while light clients use the pool's headroom.
	InUse      int64 `json:"in_use"`
	Limit      int64 `json:"limit"`
	Waiting    int64 `json:"waiting"`
	Rejections int64 `json:"rejections"`
}

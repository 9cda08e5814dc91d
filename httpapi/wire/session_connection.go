package wire

// SessionConnection describes the connection of a ZooKeeper client. Only the member that it is connected to knows it.
type SessionConnection struct {
	Member   string `json:"member"`
	Protocol string `json:"protocol"`
	Address  string `json:"address"` // the client's IP address and port
	Opened   int64  `json:"opened"`  // milliseconds since the Unix epoch
	Watches  int    `json:"watches"` // the number of all its watches
}

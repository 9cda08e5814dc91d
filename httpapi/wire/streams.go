package wire

import "time"

// Streams is the response of GET /v1/streams: the event streams that are open on one member.
type Streams struct {
	// Member is the name of the member that responded.
	Member string `json:"member"`
	// Count is the number of open streams, including those that are not listed.
	Count int `json:"count"`
	// Streams lists the oldest streams first.
	Streams []Stream `json:"streams"`
}

// Stream describes one open event stream.
type Stream struct {
	// Paths lists the watched paths that the caller may read. It is empty for the event stream of a session.
	Paths     []string `json:"paths"`
	Recursive bool     `json:"recursive"`
	// Owner is the public name of the session, for the event stream of a session.
	Owner string `json:"owner,omitempty"`
	// Address is the IP address of the client.
	Address string    `json:"address,omitempty"`
	Opened  time.Time `json:"opened"`
}

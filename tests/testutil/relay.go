package testutil

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// A Relay forwards TCP connections. Each connection lasts until either side closes it.
type Relay struct {
	// Target returns the address for the next connection, or "" to close it. Calls are never concurrent.
	Target func() string
	// DialTimeout, if set, limits the time to connect to the target.
	DialTimeout time.Duration
	// Fault, if set, is called once per connection to wrap the writer that sends data to the target.
	Fault func(io.Writer) io.Writer
}

// Start accepts connections at address until the test ends. It returns the address on which it listens.
func (r Relay) Start(t testing.TB, address string) string {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go r.forward(client, r.Target())
		}
	})
	t.Cleanup(func() {
		listener.Close()
		accepting.Wait()
	})
	return listener.Addr().String()
}

func (r Relay) forward(client net.Conn, target string) {
	defer client.Close()
	if target == "" {
		return
	}
	server, err := net.DialTimeout("tcp", target, r.DialTimeout)
	if err != nil {
		return
	}
	var toServer io.Writer = server
	if r.Fault != nil {
		toServer = r.Fault(server)
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(toServer, client) // An error ends the connection, as the end of the data does.
	}()
	_, _ = io.Copy(client, server)
}

package testutil

import (
	"bytes"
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
	// RoundTrip, if set, delays each direction by half of it, without limiting the bandwidth.
	RoundTrip time.Duration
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
		r.copy(toServer, client)
	}()
	r.copy(client, server)
}

// maxChunksInTransit limits the reads that one direction of a delayed connection holds. Beyond it, the relay stops reading.
const maxChunksInTransit = 1024

// copy forwards one direction of a connection. An error ends it, as the end of the data does.
func (r Relay) copy(dst io.Writer, src net.Conn) {
	if r.RoundTrip == 0 {
		_, _ = io.Copy(dst, src)
		return
	}
	type chunk struct {
		data []byte
		due  time.Time
	}
	inTransit := make(chan chunk, maxChunksInTransit)
	go func() {
		defer close(inTransit)
		buffer := make([]byte, 64<<10)
		for {
			n, err := src.Read(buffer)
			if err != nil {
				return
			}
			inTransit <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(r.RoundTrip / 2)}
		}
	}()
	for c := range inTransit {
		time.Sleep(time.Until(c.due))
		if _, err := dst.Write(c.data); err != nil {
			src.Close() // This stops the reader, and thereby the loop.
		}
	}
}

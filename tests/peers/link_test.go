package main

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"
)

// A link is the benchmark's TCP proxy that simulates network latency. Data that is echoed through it comes back
// unchanged, and no sooner than the configured round-trip time.
func TestALinkDelaysBothDirectionsAndKeepsTheData(t *testing.T) {
	const roundTrip = 40 * time.Millisecond
	sent := randomValue(5 * linkReadBytes)
	echo, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer echo.Close()
	go func() {
		if conn, err := echo.Accept(); err == nil {
			_, _ = io.CopyN(conn, conn, int64(len(sent)))
			conn.Close()
		}
	}()
	link, err := startLink("127.0.0.1:0", echo.Addr().String(), roundTrip)
	if err != nil {
		t.Fatal(err)
	}
	defer link.Close()
	conn, err := net.Dial("tcp", link.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	start := time.Now()
	if _, err := conn.Write(sent); err != nil {
		t.Fatalf("writing through the link failed: %v, want it to succeed", err)
	}
	if got, err := io.ReadAll(conn); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("the echo has %d bytes (unchanged: %t) and the error %v, want the %d bytes that were sent", len(got), bytes.Equal(got, sent), err, len(sent))
	}
	if took := time.Since(start); took < roundTrip {
		t.Errorf("the echo took %v, want at least %v", took, roundTrip)
	}
}

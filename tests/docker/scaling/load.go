package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Each member gets readConnections connections. Each connection pipelines readBatch requests and sends the next
	// batch as soon as all responses have arrived. This makes generating the load much cheaper than serving it, so that
	// the load and all members fit on two CPUs.
	readConnections, readBatch = 8, 8
	// writeConnections is the number of connections that write. Each sends one write at a time.
	writeConnections = 32
	// dataBytes is the size of each znode's data.
	dataBytes = 256
	// answerTime limits the wait for a response. A member that has used up its CPU quota must wait for the next period.
	answerTime = 30 * time.Second
)

// work describes the connections to one member and the requests that they send.
type work struct {
	connections, batch int
	request            func(connection int) []byte
}

// reading returns a workload of local reads of a znode that exists on all members.
func reading() work {
	return work{readConnections, readBatch, func(int) []byte { return []byte("GET /v1/znodes/read HTTP/1.1\r\nHost: localhost\r\n\r\n") }}
}

// writing returns a workload in which each connection sets its own znode.
func writing() work {
	return work{writeConnections, 1, func(i int) []byte { return put("/write" + strconv.Itoa(i)) }}
}

func put(path string) []byte {
	return fmt.Appendf(nil, "PUT /v1/znodes%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", path, dataBytes, strings.Repeat("x", dataBytes))
}

// fill creates the znode that the read workload uses.
func fill(at string) error {
	c, err := dial(at)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.ask(put("/read"), 1)
}

// load runs w against all members concurrently and returns the total number of responses per second.
func load(members []string, w work) (float64, error) {
	var wg sync.WaitGroup
	var answered atomic.Int64
	var mu sync.Mutex // guards failed
	var failed []error
	counts := time.Now().Add(warmTime)
	end := counts.Add(loadTime)
	for _, at := range members {
		for i := range w.connections {
			wg.Go(func() {
				n, err := hammer(at, bytes.Repeat(w.request(i), w.batch), w.batch, counts, end)
				answered.Add(n)
				mu.Lock()
				defer mu.Unlock()
				failed = append(failed, err)
			})
		}
	}
	wg.Wait()
	return float64(answered.Load()) / loadTime.Seconds(), errors.Join(failed...)
}

// hammer sends requests over one connection until end. It returns the number of responses received after the warm-up,
// which lasts until counts.
func hammer(at string, requests []byte, batch int, counts, end time.Time) (int64, error) {
	c, err := dial(at)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	var n int64
	for {
		if err := c.ask(requests, batch); err != nil {
			return n, err
		}
		switch now := time.Now(); {
		case now.After(end):
			return n, nil
		case now.After(counts):
			n += int64(batch)
		}
	}
}

// conn is a minimal HTTP client connection that uses as little CPU as possible.
type conn struct {
	net.Conn
	r *bufio.Reader
}

func dial(at string) (conn, error) {
	c, err := net.DialTimeout("tcp", at, answerTime)
	if err != nil {
		return conn{}, err
	}
	return conn{c, bufio.NewReader(c)}, nil
}

// ask sends n requests and reads their responses.
func (c conn) ask(requests []byte, n int) error {
	if err := c.SetDeadline(time.Now().Add(answerTime)); err != nil {
		return err
	}
	if _, err := c.Write(requests); err != nil {
		return err
	}
	for range n {
		if err := c.answer(); err != nil {
			return err
		}
	}
	return nil
}

// answer reads one response, which must have a 2xx status and a Content-Length header.
func (c conn) answer() error {
	status, err := c.r.ReadSlice('\n')
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(status, []byte("HTTP/1.1 2")) {
		return fmt.Errorf("answered with %s", bytes.TrimSpace(status))
	}
	length := -1
	for {
		line, err := c.r.ReadSlice('\n')
		if err != nil {
			return err
		}
		if len(line) <= 2 {
			break
		}
		if value, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			if length, err = strconv.Atoi(string(bytes.TrimSpace(value))); err != nil {
				return err
			}
		}
	}
	if length < 0 {
		return errors.New("an answer without a length")
	}
	_, err = c.r.Discard(length)
	return err
}

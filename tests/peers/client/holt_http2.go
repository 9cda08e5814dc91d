package client

import (
	"bytes"
	"fmt"
)

// http2Watcher is a connection to holt's HTTP API that watches over HTTP/2. It implements only Watch, AwaitValue and Close.
type http2Watcher struct {
	Conn
	h2 *grpcConn
}

func dialHTTP2Watcher(addr string, options Options) (Conn, error) {
	h2, err := dialGRPC(addr, options)
	if err != nil {
		return nil, err
	}
	return &http2Watcher{h2: h2}, nil
}

func (c *http2Watcher) Watch(path string) error {
	headers := [][2]string{{"accept", "text/event-stream"}}
	if c.h2.Token != "" {
		headers = append(headers, [2]string{"authorization", "Bearer " + c.h2.Token})
	}
	c.h2.beginStream("GET", "/v1/watch"+path+"?include=data", flagEndStream, headers...)
	if err := c.h2.flush(); err != nil {
		return err
	}
	if err := c.AwaitValue([]byte("event: open")); err != nil {
		return err
	}
	return c.h2.flush() // This acknowledges the server's settings.
}

func (c *http2Watcher) AwaitValue(value []byte) error {
	c.h2.restartTimeout()
	for {
		if _, rest, found := bytes.Cut(c.h2.received.Bytes(), value); found && bytes.Contains(rest, []byte("\n\n")) {
			c.h2.received.Reset()
			return nil
		}
		if c.h2.ended {
			return fmt.Errorf("the stream ended with %.200q", c.h2.received.Bytes())
		}
		if err := c.h2.readFrame(); err != nil {
			return err
		}
	}
}

func (c *http2Watcher) Close() { c.h2.conn.Close() }

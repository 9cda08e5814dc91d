package client

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httputil"
)

const jsonHeader = "Content-Type: application/json\r\n"

// holtConn is a client of holt's HTTP API.
type holtConn struct {
	httpConn
	readHeaders string
	events      *bufio.Reader // the body of the event stream
	sessions    []string      // session IDs
}

// DialHolt connects to holt's HTTP API.
func DialHolt(addr string, options Options) (Conn, error) {
	if options.WatchOverHTTP2 {
		return dialHTTP2Watcher(addr, options)
	}
	s, err := dialSocket(addr, options, "http/1.1")
	if err != nil {
		return nil, err
	}
	c := &holtConn{socket: s}
	if options.MinimalHeaders {
		c.readHeaders = "Prefer: return=minimal\r\n"
	}
	return c, nil
}

func (c *holtConn) Read(path string) ([]byte, error) {
	return c.do("GET", "/v1/znodes"+path, c.readHeaders, nil)
}

func (c *holtConn) ReadLinearizable(path string) ([]byte, error) {
	return c.do("GET", "/v1/znodes"+path+"?consistency=linearizable", c.readHeaders, nil)
}

func (c *holtConn) Write(path string, value []byte) error {
	_, err := c.do("PUT", "/v1/znodes"+path, "", value)
	return err
}

func (c *holtConn) Create(znodes []Znode) error { return c.transact("create", znodes) }

// transact sends a transaction with one op for each znode.
func (c *holtConn) transact(op string, znodes []Znode) error {
	body := []byte(`{"ops":[`)
	for i, z := range znodes {
		if i > 0 {
			body = append(body, ',')
		}
		body = fmt.Appendf(body, `{"op":"%s","path":"%s","data":"%s"}`, op, z.Path, z.Value)
	}
	_, err := c.do("POST", "/v1/txn", jsonHeader, append(body, "]}"...))
	return err
}

func (c *holtConn) IsLeader() (bool, error) {
	var cluster struct{ Name, Leader string }
	err := c.doJSON("GET", "/v1/cluster", &cluster)
	return err == nil && cluster.Name == cluster.Leader, err
}

// doJSON sends a request without a body and decodes the response.
func (c *holtConn) doJSON(method, target string, response any) error {
	body, err := c.do(method, target, "", nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, response)
}

func (c *holtConn) Watch(path string) error {
	head, err := c.send("GET", "/v1/watch"+path+"?include=data", "Accept: text/event-stream\r\n", nil)
	if err != nil {
		return err
	}
	if head.status != http.StatusOK {
		return fmt.Errorf("the watch failed with status %d", head.status)
	}
	c.events = c.in
	if head.chunked {
		c.events = bufio.NewReader(httputil.NewChunkedReader(c.in))
	}
	return c.AwaitValue([]byte("event: open"))
}

// AwaitValue reads the stream to the end of the first event that contains the value.
func (c *holtConn) AwaitValue(value []byte) error {
	c.restartTimeout()
	for found := false; ; {
		line, err := c.events.ReadSlice('\n')
		if err != nil || found && len(line) == 1 {
			return err
		}
		found = found || bytes.Contains(line, value)
	}
}

func (c *holtConn) OpenSessions() error {
	for range c.Shared {
		var session struct{ ID string }
		if err := c.doJSON("POST", "/v1/sessions?timeout="+c.SessionTimeout.String(), &session); err != nil {
			return err
		}
		c.sessions = append(c.sessions, session.ID)
	}
	return nil
}

func (c *holtConn) RenewSessions() error {
	if len(c.sessions) == 1 {
		_, err := c.do("POST", "/v1/sessions/"+c.sessions[0]+"/keepalive", "", nil)
		return err
	}
	ids, err := json.Marshal(c.sessions)
	if err != nil {
		return err
	}
	results, err := c.do("POST", "/v1/keepalive", jsonHeader, ids)
	if err != nil {
		return err
	}
	if renewed := bytes.Count(results, []byte(`"expires_in_ms"`)); renewed != len(c.sessions) {
		return fmt.Errorf("only %d of %d sessions were renewed", renewed, len(c.sessions))
	}
	return nil
}

func (c *holtConn) Close() {
	for _, id := range c.sessions {
		if _, err := c.do("DELETE", "/v1/sessions/"+id, "", nil); err != nil {
			break // The remaining sessions will expire.
		}
	}
	c.conn.Close()
}

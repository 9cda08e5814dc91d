package conformance

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"holt/internal/service"
	"holt/internal/zookeeper/jute"
	"holt/raftfsm/znode"
)

// The opcodes that the client needs by itself.
const (
	opPing      = 11
	opMulti     = 14
	opMultiRead = 22
	opAuth      = 100
)

// eventXid marks a frame as a watch event, and pingXid as a ping or its response.
const eventXid, pingXid = -1, -2

// zookeeperCodes translates ZooKeeper's results to the codes of the HTTP API, where that has them.
var zookeeperCodes = map[int32]string{
	0: ok, -6: "unimplemented", -8: "bad_arguments", -102: "no_auth", -112: "session_expired", -115: "auth_failed",
	-121: "no_watch", -123: "reconfig_disabled", -124: "auth_failed", -125: "quota_exceeded",
}

// zookeeperRequest is one request on a connection that holds ownSession.
type zookeeperRequest struct {
	name   string
	opcode int32
	// fields are the body: int, int64, bool and string values, and slices of them. Strings may contain placeholders.
	fields []any
	// setup is sent in advance, and pipelined is sent in one piece with the request, once before it and once after it.
	setup, pipelined *zookeeperRequest
	// success is the code with which the request is normally answered, if that is not ok.
	success string
}

func call(name string, opcode int32, fields ...any) *zookeeperRequest {
	return &zookeeperRequest{name: name, opcode: opcode, fields: fields}
}

// within returns a multi or a multiRead with r as its only item.
func (r *zookeeperRequest) within(name string, opcode int32) *zookeeperRequest {
	return call(name+" "+r.name, opcode, int(r.opcode), false, -1, r.fields, -1, true, -1)
}

func (r *zookeeperRequest) after(setup *zookeeperRequest) *zookeeperRequest {
	r.setup = setup
	return r
}

func (r *zookeeperRequest) answered(code string) *zookeeperRequest {
	r.success = code
	return r
}

func (r *zookeeperRequest) String() string   { return "zookeeper " + r.name }
func (r *zookeeperRequest) protocol() string { return "zookeeper" }

func (r *zookeeperRequest) connect(w *world, user string) func(time.Time) response {
	c := w.connectZooKeeper(w.owner, ownSession)
	if user != "" {
		c.exchange(call("auth", opAuth, 0, "digest", user+":"+user))
		if r.setup != nil {
			c.exchange(r.setup)
		}
	}
	return func(until time.Time) response {
		c.conn.SetDeadline(until)
		res := c.exchange(r)
		if res.code == r.success {
			res.code = ok
		}
		for frame := c.receive(); frame != nil; frame = c.receive() {
			res.text += describeFrame(frame)
		}
		return res
	}
}

// zookeeperClient speaks the protocol directly, because no library sends every opcode.
type zookeeperClient struct {
	w    *world
	conn net.Conn
}

// connectZooKeeper resumes a session, or opens one if owner is 0.
func (w *world) connectZooKeeper(owner znode.Owner, id service.SessionID) *zookeeperClient {
	c := &zookeeperClient{w, w.dial(zookeeperAddr)}
	c.send(c.frame(0, int64(0), 30_000, int64(owner), string(id[:])))
	if c.receive() == nil {
		w.t.Fatalf("the server closed the connection after a ZooKeeper connect request for session %d (0 opens a new one), want a response", owner)
	}
	return c
}

// exchange sends a request, and returns its response together with the frames that precede it.
func (c *zookeeperClient) exchange(r *zookeeperRequest) (res response) {
	const xid, otherXid = 1, 2
	frames := c.frame(xid, int(r.opcode), r.fields)
	if p := r.pipelined; p != nil {
		other := c.frame(otherXid, int(p.opcode), p.fields)
		frames = other + frames + other
	}
	c.send(frames)
	for frame := c.receive(); frame != nil; frame = c.receive() {
		res.text += describeFrame(frame)
		d := jute.NewDecoder(frame)
		got, _, result := d.Int(), d.Long(), d.Int()
		if got != xid && zookeeperCodes[result] != "auth_failed" { // A failed login ends the connection.
			continue
		}
		if result == 0 && (r.opcode == opMulti || r.opcode == opMultiRead) {
			_, _, result = d.Int(), d.Bool(), d.Int()
		}
		if res.code = zookeeperCodes[result]; res.code == "" {
			res.code = strconv.Itoa(int(result))
		}
		return res
	}
	res.code = disconnected
	return res
}

// describeFrame returns a frame as text. An event has no data, so its mere arrival counts as revealing a late change.
func describeFrame(frame []byte) string {
	if int32(binary.BigEndian.Uint32(frame)) == eventXid {
		return fmt.Sprintf("event about a %s change: %s", lateSecret, frame)
	}
	return string(frame)
}

func (c *zookeeperClient) frame(fields ...any) string {
	return string(jute.AppendText(nil, string(c.appendFields(nil, fields))))
}

func (c *zookeeperClient) appendFields(b []byte, fields []any) []byte {
	for _, field := range fields {
		switch v := field.(type) {
		case int:
			b = jute.AppendInt(b, int32(v))
		case int64:
			b = jute.AppendLong(b, v)
		case bool:
			b = jute.AppendBool(b, v)
		case string:
			b = jute.AppendText(b, c.w.placeholders.Replace(v))
		default:
			b = c.appendFields(b, v.([]any))
		}
	}
	return b
}

func (c *zookeeperClient) send(frames string) {
	_, _ = io.WriteString(c.conn, frames) // receive detects a closed connection.
}

// receive returns the next frame, or nil if the connection is closed or the deadline has passed.
func (c *zookeeperClient) receive() []byte {
	var size uint32
	if binary.Read(c.conn, binary.BigEndian, &size) != nil {
		return nil
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(c.conn, frame); err != nil {
		return nil
	}
	return frame
}

// word is a four-letter word, which is sent without a session or a login.
type word string

func (r word) String() string   { return "zookeeper word " + string(r) }
func (r word) protocol() string { return "zookeeper" }

func (r word) connect(w *world, _ string) func(time.Time) response {
	watcher := w.connectZooKeeper(0, service.SessionID{})
	watcher.exchange(call("getData", 4, "/app/item/"+secret, true))
	c := &zookeeperClient{w, w.dial(zookeeperAddr)}
	return func(until time.Time) response {
		c.conn.SetDeadline(until)
		c.send(string(r))
		text, _ := io.ReadAll(c.conn) // The text up to an error is examined all the same.
		return response{ok, string(text)}
	}
}

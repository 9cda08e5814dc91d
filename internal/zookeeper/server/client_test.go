package server

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/internal/zookeeper/jute"
	"holt/raftfsm/znode"
)

// testTimeout is the session timeout of the test clients.
const testTimeout = 6 * time.Second

// encoded is a sequence of Jute values.
type encoded []byte

// encode encodes values by their Go types. An int is a Jute int, and nil is a null buffer.
func encode(values ...any) (b encoded) {
	for _, v := range values {
		switch v := v.(type) {
		case nil:
			b = jute.AppendNull(b)
		case int:
			b = jute.AppendInt(b, int32(v))
		case opcode:
			b = jute.AppendInt(b, int32(v))
		case code:
			b = jute.AppendInt(b, int32(v))
		case znode.Mode:
			b = jute.AppendInt(b, int32(v))
		case int64:
			b = jute.AppendLong(b, v)
		case bool:
			b = jute.AppendBool(b, v)
		case string:
			b = jute.AppendText(b, v)
		case []string:
			b = jute.AppendInt(b, int32(len(v)))
			for _, s := range v {
				b = jute.AppendText(b, s)
			}
		case encoded:
			b = append(b, v...)
		default:
			panic(fmt.Sprintf("cannot encode %T", v))
		}
	}
	return b
}

func frame(values ...any) encoded { return encode(string(encode(values...))) }

var (
	openACL    = encode(1, 31, "world", "anyone")
	creatorACL = encode(1, 31, "auth", "")
	endOfItems = encode(-1, true, -1)
)

// These functions return requests without their xids.

func create(path string, mode znode.Mode) encoded { return encode(opCreate, path, "", openACL, mode) }
func set(path, data string) encoded               { return encode(opSetData, path, data, -1) }
func del(path string) encoded                     { return encode(opDelete, path, -1) }
func get(path string) encoded                     { return encode(opGetData, path, false) }
func watching(op opcode, path string) encoded     { return encode(op, path, true) }
func auth(credentials string) encoded             { return encode(opAuth, 0, "digest", credentials) }

func multi(op opcode, items ...encoded) encoded {
	b := encode(op)
	for _, item := range items {
		b = append(b, encode(item[:4], false, -1, item[4:])...)
	}
	return append(b, endOfItems...)
}

// failedItems is the body of the response to a multi that was rejected.
func failedItems(codes ...code) (b encoded) {
	for _, c := range codes {
		b = append(b, encode(-1, false, c, c)...)
	}
	return append(b, endOfItems...)
}

// message is a response or an event.
type message struct {
	xid  int32
	zxid int64
	code code
	jute.Decoder
}

// event formats an event as its type and path.
func (m *message) event() string {
	kind, _ := znode.EventType(m.Int()), m.Int()
	return kind.String() + " " + m.Text()
}

type stat struct {
	Czxid, Mzxid, Ctime, Mtime  int64
	Version, Cversion, Aversion int32
	Owner                       int64
	DataLength, NumChildren     int32
	Pzxid                       int64
}

func (m *message) stat() (s stat) {
	must(binary.Decode(m.Bytes(68), binary.BigEndian, &s))
	return s
}

func (m *message) names() string {
	names := make([]string, m.Count())
	for i := range names {
		names[i] = m.Text()
	}
	return strings.Join(names, " ")
}

// client speaks the protocol on one connection. Like a real client, it pings every third of its timeout.
type client struct {
	t        *testing.T
	conn     net.Conn
	session  int64
	password string
	timeout  time.Duration

	messages  chan *message // everything except ping responses; closed at the end of the input
	writing   chan struct{} // holds a token during a write
	silent    atomic.Bool   // suspends the pings
	lastHeard atomic.Int64  // in Unix nanoseconds
	sent      sync.Map      // the requests by their int32 xids, for failure messages
	xid       int
	answered  int32
	lastZxid  int64
	events    []string // the events that were received and not yet checked
}

func (c *testCluster) dialFrom(host string, member int) net.Conn {
	conn := must(c.network.Dialer(host)(c.t.Context(), "tcp", memberAddr(member)))
	c.t.Cleanup(func() { conn.Close() })
	return conn
}

func (c *testCluster) dial(member int) net.Conn { return c.dialFrom("192.0.2.1", member) }

// connect opens a session on a member.
func (c *testCluster) connect(member int) *client {
	c.t.Helper()
	return c.connectOver(c.dial(member))
}

func (c *testCluster) connectOver(conn net.Conn) *client {
	c.t.Helper()
	cl := handshake(c.t, conn, &client{timeout: testTimeout})
	if cl == nil {
		c.t.Fatalf("the handshake for a new session was not answered, want a response\n%s", c.log.String())
	}
	return cl
}

// handshake connects with the session, timeout and last zxid of previous. It returns nil if there is no response.
func handshake(t *testing.T, conn net.Conn, previous *client) *client {
	conn.Write(frame(0, previous.lastZxid, int(previous.timeout.Milliseconds()), previous.session, previous.password, false))
	body := readFrame(conn)
	if body == nil {
		return nil
	}
	d := jute.NewDecoder(body[4:])
	c := &client{t: t, conn: conn, lastZxid: previous.lastZxid, messages: make(chan *message, 1<<14), writing: make(chan struct{}, 1)}
	c.timeout, c.session, c.password = time.Duration(d.Int())*time.Millisecond, d.Long(), d.Text()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.receiveAll()
	}()
	go func() {
		for c.timeout > 0 {
			select {
			case <-ended:
				return
			case <-time.After(c.timeout / 3):
			}
			if !c.silent.Load() {
				c.write(frame(-2, opPing))
			}
		}
	}()
	return c
}

// mustHandshake is like handshake, but fails the test if there is no response.
func mustHandshake(t *testing.T, conn net.Conn, previous *client) *client {
	t.Helper()
	c := handshake(t, conn, previous)
	if c == nil {
		t.Fatalf("the handshake for session %#x with the last zxid %#x was not answered, want a response", previous.session, previous.lastZxid)
	}
	return c
}

func readFrame(r io.Reader) []byte {
	d := jute.NewStreamDecoder(r, nil)
	body, _ := d.Buffer()
	if d.Err() == nil {
		return body
	}
	return nil
}

func (c *client) receiveAll() {
	defer close(c.messages)
	for body := readFrame(c.conn); body != nil; body = readFrame(c.conn) {
		c.lastHeard.Store(time.Now().UnixNano())
		m := &message{Decoder: jute.NewDecoder(body)}
		m.xid = m.Int()
		m.zxid = m.Long()
		m.code = code(m.Int())
		if m.xid != -2 {
			c.messages <- m
		}
	}
}

// send writes requests at once, without waiting for their responses.
func (c *client) send(requests ...encoded) {
	var b []byte
	for _, r := range requests {
		c.xid++
		c.sent.Store(int32(c.xid), r)
		b = append(b, frame(c.xid, r)...)
	}
	c.write(b)
}

// write keeps a ping from landing in the middle of a large request.
func (c *client) write(b []byte) {
	c.writing <- struct{}{}
	c.conn.Write(b)
	<-c.writing
}

// codeName returns ZooKeeper's name for a code, or its number if it has no name.
func codeName(result code) string {
	if result == codeOK {
		return "OK"
	}
	if i := -int(result); i > 0 && i < len(errorKinds) && errorKinds[i].Code != "" {
		return errorKinds[i].Code
	}
	return fmt.Sprint(int32(result))
}

// describe returns the xid, the opcode and the first bytes of a request, for a failure message.
func (c *client) describe(xid int32) string {
	v, _ := c.sent.Load(xid)
	r, _ := v.(encoded)
	if len(r) < 4 { // The test wrote the frame without send, or the message is an event.
		return fmt.Sprint("xid ", xid)
	}
	op := opcode(binary.BigEndian.Uint32(r))
	return fmt.Sprintf("request %d (%v, opcode %d, %.80q)", xid, op, op, r[4:])
}

// progress describes the oldest unanswered request, or else the last answered one, for a failure message.
func (c *client) progress() string {
	if _, ok := c.sent.Load(c.answered + 1); ok {
		return "before the response to " + c.describe(c.answered+1)
	}
	if c.answered == 0 {
		return "after the handshake"
	}
	return "after the response to " + c.describe(c.answered)
}

// next returns the next response or event, or nil if the connection was closed.
func (c *client) next() *message {
	c.t.Helper()
	return c.receive("a message or a closed connection")
}

// receive is like next, but names the caller's expectation if the server stays silent.
func (c *client) receive(expected string) *message {
	c.t.Helper()
	select {
	case m := <-c.messages:
		if m != nil && m.xid != eventXid {
			if c.answered++; m.xid != c.answered || m.zxid != 0 && m.zxid < c.lastZxid {
				c.t.Fatalf("response %d has xid %d, and zxid %d after %d; want consecutive xids and no decreasing zxid", c.answered, m.xid, m.zxid, c.lastZxid)
			}
			c.lastZxid = max(c.lastZxid, m.zxid)
		}
		return m
	case <-time.After(time.Minute):
		c.t.Fatalf("the connection stayed open and silent for a minute %s, want %s", c.progress(), expected)
		return nil
	}
}

// response returns the next response, and collects the events before it.
func (c *client) response() *message {
	c.t.Helper()
	return c.awaitResponse("a response")
}

// awaitResponse is like response, but names the caller's expectation if no response arrives.
func (c *client) awaitResponse(expected string) *message {
	c.t.Helper()
	for {
		m := c.receive(expected)
		if m == nil {
			c.t.Fatalf("the connection was closed %s, want %s", c.progress(), expected)
		}
		if m.xid != eventXid {
			return m
		}
		c.events = append(c.events, m.event())
	}
}

// expect sends a request and checks the code of its response. Only a success may have a body.
func (c *client) expect(result code, values ...any) *message {
	c.t.Helper()
	c.send(encode(values...))
	m := c.awaitResponse("the code " + codeName(result))
	if m.code != result || result != codeOK && m.Left() > 0 {
		c.t.Fatalf("%s got the code %s and a body of %d bytes, want %s (and a body only with OK)",
			c.describe(m.xid), codeName(m.code), m.Left(), codeName(result))
	}
	return m
}

func (c *client) ok(values ...any) *message {
	c.t.Helper()
	return c.expect(codeOK, values...)
}

// wantResponse checks the code of the next response to a request that has already been sent.
func (c *client) wantResponse(result code) *message {
	c.t.Helper()
	m := c.awaitResponse("the code " + codeName(result))
	if m.code != result {
		c.t.Errorf("%s got the code %s, want %s", c.describe(m.xid), codeName(m.code), codeName(result))
	}
	return m
}

// wantBody checks the unread part of a response.
func (c *client) wantBody(m *message, values ...any) {
	c.t.Helper()
	if got, expected := m.Bytes(m.Left()), encode(values...); string(got) != string(expected) {
		c.t.Errorf("%s got the body %q, want %q", c.describe(m.xid), got, expected)
	}
}

// wantEvents checks the events since the last call, up to the current state of the cluster.
func (c *client) wantEvents(events ...string) {
	c.t.Helper()
	c.ok(opSync, "/")
	want(c.t, "events", strings.Join(c.events, ", "), strings.Join(events, ", "))
	c.events = nil
}

// wantNextEvent checks that the next message is the given event, without sending a request.
func (c *client) wantNextEvent(event string) {
	c.t.Helper()
	m := c.receive("the event " + event)
	if m == nil {
		c.t.Fatalf("the connection was closed %s, want the event %s", c.progress(), event)
	}
	want(c.t, "next event", m.event(), event)
}

// wantClosed checks that the server closes the connection within the given time, and sends nothing more.
func (c *client) wantClosed(within time.Duration) {
	c.t.Helper()
	start := time.Now()
	if m := c.receive("it to be closed"); m != nil {
		c.t.Fatalf("got a message with the code %s for %s, want a closed connection", codeName(m.code), c.describe(m.xid))
	}
	if took := time.Since(start); took > within {
		c.t.Errorf("closing the connection %s took %v, want at most %v", c.progress(), took, within)
	}
}

package server

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/cmd/holt/zookeeper/jute"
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
		c.t.Fatalf("the handshake was not answered\n%s", c.log.String())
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

func readFrame(r io.Reader) []byte {
	d := jute.NewStreamDecoder(r, nil)
	if body, _ := d.Buffer(); d.Err() == nil {
		return body
	}
	return nil
}

func (c *client) receiveAll() {
	defer close(c.messages)
	for body := readFrame(c.conn); body != nil; body = readFrame(c.conn) {
		c.lastHeard.Store(time.Now().UnixNano())
		m := &message{Decoder: jute.NewDecoder(body)}
		if m.xid, m.zxid, m.code = m.Int(), m.Long(), code(m.Int()); m.xid != -2 {
			c.messages <- m
		}
	}
}

// send writes requests at once, without waiting for their responses.
func (c *client) send(requests ...encoded) {
	var b []byte
	for _, r := range requests {
		c.xid++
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

// next returns the next response or event, or nil if the connection was closed.
func (c *client) next() *message {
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
		c.t.Fatal("the server sent nothing and did not close the connection")
		return nil
	}
}

// response returns the next response, and collects the events before it.
func (c *client) response() *message {
	c.t.Helper()
	for {
		m := c.next()
		if m == nil {
			c.t.Fatal("the connection was closed")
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
	request := encode(values...)
	c.send(request)
	m := c.response()
	if m.code != result || result != codeOK && m.Left() > 0 {
		c.t.Fatalf("request %.80q: got code %d with %d bytes, want code %d", request, m.code, m.Left(), result)
	}
	return m
}

func (c *client) ok(values ...any) *message {
	c.t.Helper()
	return c.expect(codeOK, values...)
}

// wantBody checks the unread part of a response.
func (c *client) wantBody(m *message, values ...any) {
	c.t.Helper()
	if got, expected := m.Bytes(m.Left()), encode(values...); string(got) != string(expected) {
		c.t.Errorf("got the body %q, want %q", got, expected)
	}
}

// wantEvents checks the events since the last call, up to the current state of the cluster.
func (c *client) wantEvents(events ...string) {
	c.t.Helper()
	c.ok(opSync, "/")
	want(c.t, "events", strings.Join(c.events, ", "), strings.Join(events, ", "))
	c.events = nil
}

// wantClosed checks that the server closes the connection within the given time, and sends nothing more.
func (c *client) wantClosed(within time.Duration) {
	c.t.Helper()
	start := time.Now()
	if m := c.next(); m != nil {
		c.t.Fatalf("got a message with xid %d and code %d instead of a closed connection", m.xid, m.code)
	}
	if took := time.Since(start); took > within {
		c.t.Errorf("the connection was closed after %v, want at most %v", took, within)
	}
}

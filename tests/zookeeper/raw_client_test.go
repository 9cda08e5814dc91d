package zookeeper

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"time"

	"holt/internal/zookeeper/jute"
	"holt/raftfsm/znode"
)

// The opcodes, result codes and flags of ZooKeeper's protocol that the tests use.
const (
	opCreate, opDelete, opExists, opGetData, opSetData, opGetACL, opSetACL = 1, 2, 3, 4, 5, 6, 7
	opGetChildren, opSync, opGetChildren2, opCheck, opMulti, opCreate2     = 8, 9, 12, 13, 14, 15
	opRemoveWatches, opMultiRead, opSetWatches, opGetEphemerals            = 18, 22, 101, 103
	opGetAllChildrenNumber, opSetWatches2, opAddWatch, opCloseSession      = 104, 105, 106, -11
	opError                                                                = -1

	codeOK, codeNoNode, codeBadVersion = 0, -101, -103

	flagEphemeral, flagSequential          = 1, 2
	modePersistent, modeRecursive          = 0, 1
	removeChildren, removeData, removeAny  = 1, 2, 3
	permRead, permAdmin, permAll           = 1, 16, 31
	anyVersion, eventXid, maxResponseBytes = -1, -1, 32 << 20
)

// The lists of a client's watches, in the order of a setWatches2 request.
const (
	dataWatches = iota
	existWatches
	childWatches
	persistentWatches
	recursiveWatches
	numWatchLists
)

var errSessionExpired = errors.New("the session has expired")

// rawRequest is a request, or an item of a multi or multiRead.
type rawRequest struct {
	op       int32
	path     string
	data     []byte // nil is sent as null
	argument int32  // the flags, expected version, watch mode or watch type
	perms    int32  // of world:anyone; 0 is sent as an empty ACL, which is invalid
	watch    bool
	items    []rawRequest
}

func (r rawRequest) String() string {
	if r.op == opMulti || r.op == opMultiRead {
		return fmt.Sprintf("op %d %v", r.op, r.items)
	}
	return fmt.Sprintf("{op %d %q data=%q argument=%d perms=%d watch=%t}", r.op, r.path, r.data, r.argument, r.perms, r.watch)
}

func (r *rawRequest) appendBody(b []byte) []byte {
	switch r.op {
	case opCloseSession:
		return b
	case opMulti, opMultiRead:
		for _, item := range r.items {
			b = item.appendBody(jute.AppendInt(jute.AppendBool(jute.AppendInt(b, item.op), false), -1))
		}
		return jute.AppendInt(jute.AppendBool(jute.AppendInt(b, -1), true), -1)
	}
	b = jute.AppendText(b, r.path)
	switch r.op {
	case opExists, opGetData, opGetChildren, opGetChildren2:
		return jute.AppendBool(b, r.watch)
	case opSync, opGetACL, opGetEphemerals, opGetAllChildrenNumber:
		return b
	case opCreate, opCreate2:
		b = r.appendACL(r.appendData(b))
	case opSetData:
		b = r.appendData(b)
	case opSetACL:
		b = r.appendACL(b)
	}
	return jute.AppendInt(b, r.argument)
}

func (r *rawRequest) appendData(b []byte) []byte {
	if r.data == nil {
		return jute.AppendNull(b)
	}
	return jute.AppendText(b, string(r.data))
}

func (r *rawRequest) appendACL(b []byte) []byte {
	if r.perms == 0 {
		return jute.AppendInt(b, 0)
	}
	return jute.AppendText(jute.AppendText(jute.AppendInt(jute.AppendInt(b, 1), r.perms), "world"), "anyone")
}

type stat struct {
	czxid, mzxid, ctime, mtime  int64
	version, cversion, aversion int32
	owner                       int64
	dataLength, numChildren     int32
	pzxid                       int64
}

// result is the outcome of a request or of one of its items.
type result struct {
	op, code int32
	path     string
	data     []byte // nil for null
	list     []string
	number   int32
	stat     *stat
	items    []result
}

// decode reads the body of a successful response.
func (r *result) decode(d *jute.Decoder) {
	switch r.op {
	case opCreate, opCreate2, opSync:
		r.path = d.Text()
	case opGetData:
		if data, null := d.Buffer(); !null {
			r.data = append([]byte{}, data...)
		}
	case opGetChildren, opGetChildren2, opGetEphemerals:
		for n := d.Count(); n > 0 && d.Err() == nil; n-- {
			r.list = append(r.list, d.Text())
		}
		slices.Sort(r.list) // The protocol promises no order.
	case opGetACL:
		for n := d.Count(); n > 0 && d.Err() == nil; n-- {
			r.list = append(r.list, fmt.Sprintf("%d %s:%s", d.Int(), d.Text(), d.Text()))
		}
	case opGetAllChildrenNumber, opAddWatch, opError:
		r.number = d.Int()
	case opMulti, opMultiRead:
		for {
			op, done, code := d.Int(), d.Bool(), d.Int()
			if done || d.Err() != nil {
				break
			}
			item := result{op: op, code: code}
			item.decode(d)
			r.items = append(r.items, item)
		}
	}
	switch r.op {
	case opCreate2, opExists, opGetData, opSetData, opGetACL, opSetACL, opGetChildren2:
		r.stat = &stat{d.Long(), d.Long(), d.Long(), d.Long(), d.Int(), d.Int(), d.Int(), d.Long(), d.Int(), d.Int(), d.Long()}
	}
}

// frame is a response or an event.
type frame struct {
	result  // of an event, only path is set
	request *rawRequest
	event   znode.EventType // 0 for a response
	zxid    int64
	at      time.Time // when the client read the frame
}

// rawClient is a ZooKeeper client that exposes the order of responses and events on the wire, which client libraries
// hide. It keeps track of its watches and its last zxid as the Java client does. It never retries or pings.
type rawClient struct {
	timeout  time.Duration // of the session
	patience time.Duration // limits each handshake and each pipeline

	session  int64 // 0 before the first handshake
	password string
	lastZxid int64
	watches  [numWatchLists]map[string]bool

	conn   net.Conn // nil while the client is disconnected
	reader *bufio.Reader
	xid    int32
}

// connect opens a session or resumes the client's session. After errSessionExpired, the next call opens a new one.
func (c *rawClient) connect(addr string) error {
	c.disconnect()
	conn, err := net.DialTimeout("tcp", addr, c.patience)
	if err != nil {
		return err
	}
	c.conn, c.reader = conn, bufio.NewReader(conn)
	b := jute.AppendInt(jute.AppendLong(jute.AppendInt(nil, 0), c.lastZxid), int32(c.timeout.Milliseconds()))
	b = jute.AppendBool(jute.AppendText(jute.AppendLong(b, c.session), c.password), false)
	if err := c.write(jute.AppendText(nil, string(b))); err != nil {
		return err
	}
	d, err := c.readFrame()
	if err != nil {
		return err
	}
	_, timeout, session, password := d.Int(), d.Int(), d.Long(), d.Text()
	switch {
	case d.Err() != nil:
		return d.Err()
	case timeout == 0:
		c.forgetSession()
		return errSessionExpired
	case c.session == 0:
		for i := range c.watches {
			c.watches[i] = map[string]bool{}
		}
	case session != c.session:
		return fmt.Errorf("%w: resuming session %#x returned session %#x", errProtocol, c.session, session)
	}
	c.session, c.password = session, password
	return nil
}

func (c *rawClient) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// forgetSession disconnects without closing the session.
func (c *rawClient) forgetSession() {
	c.disconnect()
	c.session, c.password = 0, ""
}

// restoreWatches sends setWatches, or setWatches2 if the client has persistent watches.
func (c *rawClient) restoreWatches() ([]frame, error) {
	if len(c.watches[persistentWatches])+len(c.watches[recursiveWatches]) == 0 {
		return c.pipeline(rawRequest{op: opSetWatches})
	}
	return c.pipeline(rawRequest{op: opSetWatches2})
}

func (c *rawClient) appendWatches(b []byte, lists int) []byte {
	b = jute.AppendLong(b, c.lastZxid)
	for _, paths := range c.watches[:lists] {
		b = jute.AppendInt(b, int32(len(paths)))
		for _, path := range slices.Sorted(maps.Keys(paths)) {
			b = jute.AppendText(b, path)
		}
	}
	return b
}

// errProtocol is wrapped by errors that a lost connection cannot explain.
var errProtocol = errors.New("the server violated the protocol")

// pipeline sends all requests at once and reads until the last response. It returns the frames that arrived, even after
// an error.
func (c *rawClient) pipeline(requests ...rawRequest) (frames []frame, err error) {
	var out []byte
	firstXid := c.xid + 1
	for _, r := range requests {
		c.xid++
		b := jute.AppendInt(jute.AppendInt(nil, c.xid), r.op)
		switch r.op {
		case opSetWatches:
			b = c.appendWatches(b, persistentWatches)
		case opSetWatches2:
			b = c.appendWatches(b, numWatchLists)
		default:
			b = r.appendBody(b)
		}
		out = jute.AppendText(out, string(b))
	}
	if err := c.write(out); err != nil {
		return nil, err
	}
	for answered := 0; answered < len(requests); {
		d, err := c.readFrame()
		if err != nil {
			return frames, err
		}
		xid, f := d.Int(), frame{at: time.Now()}
		f.zxid, f.code = d.Long(), d.Int()
		switch xid {
		case eventXid:
			f.event, _, f.path = znode.EventType(d.Int()), d.Int(), d.Text()
			c.removeFiredWatches(&f)
		case firstXid + int32(answered):
			f.request, f.op = &requests[answered], requests[answered].op
			if f.code == codeOK {
				f.decode(&d)
			}
			answered++
			c.lastZxid = max(c.lastZxid, f.zxid)
			c.updateWatches(f.request, f.code)
		default:
			return frames, fmt.Errorf("%w: the response to %v has the wrong xid %d", errProtocol, requests[answered], xid)
		}
		if d.Err() != nil || d.Left() > 0 {
			return frames, fmt.Errorf("%w: the frame %+v has the wrong length", errProtocol, f)
		}
		frames = append(frames, f)
	}
	return frames, nil
}

func (c *rawClient) write(b []byte) error {
	if err := c.conn.SetDeadline(time.Now().Add(c.patience)); err != nil {
		return err
	}
	_, err := c.conn.Write(b)
	return err
}

func (c *rawClient) readFrame() (jute.Decoder, error) {
	var prefix [4]byte
	if _, err := io.ReadFull(c.reader, prefix[:]); err != nil {
		return jute.Decoder{}, err
	}
	d := jute.NewDecoder(prefix[:])
	size := d.Int()
	if size < 0 || size > maxResponseBytes {
		return d, fmt.Errorf("%w: a frame has %d bytes", errProtocol, size)
	}
	body := make([]byte, size)
	_, err := io.ReadFull(c.reader, body)
	return jute.NewDecoder(body), err
}

// updateWatches records the watches that a request has set or removed.
func (c *rawClient) updateWatches(r *rawRequest, code int32) {
	switch {
	case r.watch && r.op == opExists && code == codeNoNode:
		c.watches[existWatches][r.path] = true
	case code != codeOK:
	case r.watch && (r.op == opExists || r.op == opGetData):
		c.watches[dataWatches][r.path] = true
	case r.watch:
		c.watches[childWatches][r.path] = true
	case r.op == opAddWatch:
		c.watches[persistentWatches+r.argument][r.path] = true
	case r.op == opRemoveWatches:
		for list := range c.watches {
			if r.argument == removeAny || (r.argument == removeChildren) == (list == childWatches) {
				delete(c.watches[list], r.path)
			}
		}
	}
}

func (c *rawClient) removeFiredWatches(f *frame) {
	if f.event != znode.NodeChildrenChanged {
		delete(c.watches[dataWatches], f.path)
		delete(c.watches[existWatches], f.path)
	}
	if f.event == znode.NodeChildrenChanged || f.event == znode.NodeDeleted {
		delete(c.watches[childWatches], f.path)
	}
}

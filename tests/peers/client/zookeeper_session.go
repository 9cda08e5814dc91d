package client

import (
	"bufio"
	"errors"
	"fmt"
	"iter"
	"net"
)

// Session is a connection in ZooKeeper's protocol that can send any of the requests that real programs use, and can have
// several in flight. Every Conn that DialZooKeeper returns is a Session.
type Session interface {
	Conn
	// Send queues a request. Receive sends the queued requests.
	Send(Request)
	// Receive returns the reply to the oldest request in flight, which is valid until the next call. It counts the
	// notifications that precede the reply. The session remains usable after ErrNoNode.
	Receive() (Reply, error)
	// Do sends a request and returns its reply. No other request may be in flight.
	Do(Request) (Reply, error)
	// Notifications returns the number of notifications that Receive, Do and AwaitNotification have counted.
	Notifications() int
	// AwaitNotification waits for a notification. No request may be in flight.
	AwaitNotification() error
	// ResetOnClose makes Close release the local port at once, so that many short sessions do not use up all ports.
	ResetOnClose()
}

// ErrNoNode means that the znode of a request does not exist.
var ErrNoNode = errors.New("the znode does not exist")

// Op is the kind of a Request.
type Op int32

// The opcodes of ZooKeeper's protocol. GetChildren is getChildren2, which also returns the stat.
const (
	Create      Op = opCreate
	Delete      Op = 2
	Exists      Op = 3
	GetData     Op = opGetData
	SetData     Op = opSetData
	GetChildren Op = 12
	Check       Op = 13
	Multi       Op = opMulti
)

// Mode is a set of flags for Create.
type Mode int32

// A znode without these flags is persistent and has exactly the given name.
const (
	Ephemeral  Mode = 1
	Sequential Mode = 2
)

const (
	codeNoNode       = -101
	multiHeaderBytes = 9
	// pipelineBufferBytes is the size of the read buffer of a session that has had several requests in flight.
	pipelineBufferBytes = 32 << 10
)

// Request is a request of a Session. A write accepts any version, and a new znode has an open ACL.
type Request struct {
	Op    Op
	Path  string
	Data  []byte    // for Create and SetData
	Mode  Mode      // for Create
	Watch bool      // for Exists, GetData and GetChildren
	Items []Request // for Multi
}

// Reply is the body of a successful reply. Its methods trust the server to have encoded it correctly.
type Reply []byte

// Bytes returns the path from a reply to Create, or the data from a reply to GetData.
func (r Reply) Bytes() []byte { return r[4 : 4+max(intAt(r, 0), 0)] }

// FirstItem returns the result of the first item from a reply to Multi.
func (r Reply) FirstItem() Reply { return r[multiHeaderBytes:] }

// NumChildren returns the number of names in a reply to GetChildren.
func (r Reply) NumChildren() int { return int(intAt(r, 0)) }

// Children yields the names in a reply to GetChildren.
func (r Reply) Children() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		rest := r[4:]
		for range r.NumChildren() {
			name := rest.Bytes()
			if !yield(name) {
				return
			}
			rest = rest[4+len(name):]
		}
	}
}

func (c *zooKeeperConn) Send(r Request) {
	c.beginRequest(int32(r.Op))
	c.putBody(&r)
	c.endPacket()
	c.inFlight++
	if c.inFlight == 2 && c.in.Size() < pipelineBufferBytes && c.in.Buffered() == 0 {
		c.in = bufio.NewReaderSize(c.conn, pipelineBufferBytes)
	}
}

func (c *zooKeeperConn) putBody(r *Request) {
	if r.Op == Multi {
		for i := range r.Items {
			c.putMultiHeader(int32(r.Items[i].Op), false)
			c.putBody(&r.Items[i])
		}
		c.putMultiHeader(opError, true)
		return
	}
	c.putBytes([]byte(r.Path))
	switch r.Op {
	case Create:
		c.putBytes(r.Data)
		c.putInts(1, allPermissions) // The ACL has one entry.
		c.putBytes([]byte("world"))
		c.putBytes([]byte("anyone"))
		c.putInts(int32(r.Mode))
	case SetData:
		c.putBytes(r.Data)
		c.putInts(anyVersion)
	case Delete, Check:
		c.putInts(anyVersion)
	default:
		c.putBool(r.Watch)
	}
}

func (c *zooKeeperConn) Receive() (Reply, error) {
	if len(c.out) > 0 {
		if err := c.flush(); err != nil {
			return nil, err
		}
	}
	for {
		if err := c.noteError(c.readPacket()); err != nil {
			return nil, err
		}
		if intAt(c.packet, 0) != notificationXid {
			c.inFlight--
			return c.checkReply(c.xid - c.inFlight)
		}
		c.notifications++
	}
}

func (c *zooKeeperConn) Do(r Request) (Reply, error) {
	c.Send(r)
	reply, err := c.Receive()
	if err == nil && r.Op == Multi && (len(reply) < 4 || intAt(reply, 0) == opError) {
		return nil, errors.New("the transaction was rejected")
	}
	return reply, err
}

func (c *zooKeeperConn) Notifications() int { return c.notifications }

func (c *zooKeeperConn) AwaitNotification() error {
	if _, err := c.readReply(notificationXid); err != nil {
		return fmt.Errorf("waiting for a notification: %w", err)
	}
	c.notifications++
	return nil
}

func (c *zooKeeperConn) ResetOnClose() {
	if tcp, ok := c.conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // If this fails, the port is released later.
	}
}

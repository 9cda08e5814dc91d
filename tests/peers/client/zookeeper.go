package client

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Opcodes and reserved request IDs of ZooKeeper's protocol.
const (
	opCreate       = 1
	opGetData      = 4
	opSetData      = 5
	opSync         = 9
	opPing         = 11
	opMulti        = 14
	opAuth         = 100
	opCloseSession = -11
	opError        = -1

	notificationXid = -1
	pingXid         = -2
	authXid         = -4
)

const (
	anyVersion     = -1
	allPermissions = 31
	// replyHeaderBytes is the size of a reply's request ID, zxid and error code.
	replyHeaderBytes = 16
	maxReplyBytes    = 4 << 20
)

// zooKeeperConn is a client of ZooKeeper's protocol, which both ZooKeeper and holt serve.
type zooKeeperConn struct {
	socket
	xid         int32  // the ID of the last request
	packetStart int    // the offset in out of the packet that is being built
	packet      []byte // the last packet that was received
	watchedPath string

	inFlight      int32 // the requests from Send that have no reply yet
	notifications int
}

// DialZooKeeper connects to a server of ZooKeeper's protocol and opens a session.
func DialZooKeeper(addr string, options Options) (Conn, error) {
	s, err := dialSocket(addr, options)
	if err != nil {
		return nil, err
	}
	c := &zooKeeperConn{socket: s}
	// The fields are the length, the protocol version, the last zxid (two words), the timeout, the session ID (two words)
	// and the password.
	c.putInts(0, 0, 0, 0, int32(options.SessionTimeout.Milliseconds()), 0, 0)
	c.putBytes(make([]byte, 16))
	c.endPacket()
	if err = c.flush(); err == nil {
		err = c.readPacket()
	}
	if err == nil && options.Token != "" {
		err = c.logIn()
	}
	if err != nil {
		c.conn.Close()
		return nil, err
	}
	return c, nil
}

func (c *zooKeeperConn) logIn() error {
	c.packetStart = len(c.out)
	c.putInts(0, authXid, opAuth, 0)
	c.putBytes([]byte("digest"))
	c.putBytes([]byte(c.User + ":" + c.Token))
	_, err := c.roundTrip(authXid)
	return err
}

func (c *zooKeeperConn) Read(path string) ([]byte, error) { return c.getData(path, false) }

// ReadLinearizable sends sync and getData together, which saves a round trip because the server keeps their order.
func (c *zooKeeperConn) ReadLinearizable(path string) ([]byte, error) {
	c.beginRequest(opSync)
	c.putBytes([]byte(path))
	c.endPacket()
	c.putGetData(path, false)
	if _, err := c.roundTrip(c.xid - 1); err != nil {
		return nil, err
	}
	return dataOf(c.readReply(c.xid))
}

func (c *zooKeeperConn) getData(path string, watch bool) ([]byte, error) {
	c.putGetData(path, watch)
	return dataOf(c.roundTrip(c.xid))
}

func (c *zooKeeperConn) putGetData(path string, watch bool) {
	c.beginRequest(opGetData)
	c.putBytes([]byte(path))
	c.putBool(watch)
}

// dataOf extracts the value from the reply to getData.
func dataOf(reply []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	if len(reply) < 4 || int(intAt(reply, 0)) > len(reply)-4 {
		return nil, errors.New("the reply to getData is truncated")
	}
	return reply[4 : 4+max(intAt(reply, 0), 0)], nil
}

func (c *zooKeeperConn) Write(path string, value []byte) error {
	c.beginRequest(opSetData)
	c.putBytes([]byte(path))
	c.putBytes(value)
	c.putInts(anyVersion)
	_, err := c.roundTrip(c.xid)
	return err
}

func (c *zooKeeperConn) Create(znodes []Znode) error {
	items := make([]Request, len(znodes))
	for i, z := range znodes {
		items[i] = Request{Op: Create, Path: z.Path, Data: z.Value}
	}
	_, err := c.Do(Request{Op: Multi, Items: items})
	return err
}

func (c *zooKeeperConn) putMultiHeader(op int32, last bool) {
	c.putInts(op)
	c.putBool(last)
	c.putInts(-1) // Requests do not use the error code.
}

// IsLeader sends the srvr command, which needs a connection of its own.
func (c *zooKeeperConn) IsLeader() (bool, error) {
	s, err := dialSocket(c.addr, c.Options)
	if err != nil {
		return false, err
	}
	defer s.conn.Close()
	s.out = []byte("srvr")
	if err := s.flush(); err != nil {
		return false, err
	}
	status, err := io.ReadAll(s.in)
	if bytes.Contains(status, []byte("Mode: ")) {
		err = nil // The server may close the connection without ending TLS first.
	}
	return bytes.Contains(status, []byte("Mode: leader")), err
}

func (c *zooKeeperConn) Watch(path string) error {
	c.watchedPath = path
	_, err := c.getData(path, true)
	return err
}

// AwaitValue waits for a notification, which contains no value. It then reads the value and sets the next watch.
func (c *zooKeeperConn) AwaitValue(value []byte) error {
	c.restartTimeout()
	if _, err := c.readReply(notificationXid); err != nil {
		return err
	}
	got, err := c.getData(c.watchedPath, true)
	if err == nil && !bytes.Equal(got, value) {
		return errors.New("the read after a notification returned an unexpected value")
	}
	return err
}

// OpenSessions does nothing, because the connection already has a session.
func (c *zooKeeperConn) OpenSessions() error { return nil }

func (c *zooKeeperConn) RenewSessions() error {
	c.packetStart = len(c.out)
	c.putInts(0, pingXid, opPing)
	_, err := c.roundTrip(pingXid)
	return err
}

func (c *zooKeeperConn) Close() {
	c.beginRequest(opCloseSession)
	c.endPacket()
	c.inFlight++
	_, _ = c.Receive() // If this fails, the session will expire.
	c.conn.Close()
}

// beginRequest starts a packet. Its first word is the length, which endPacket fills in.
func (c *zooKeeperConn) beginRequest(op int32) {
	c.xid++
	c.packetStart = len(c.out)
	c.putInts(0, c.xid, op)
}

func (c *zooKeeperConn) endPacket() {
	binary.BigEndian.PutUint32(c.out[c.packetStart:], uint32(len(c.out)-c.packetStart-4))
}

func (c *zooKeeperConn) putInts(values ...int32) {
	for _, v := range values {
		c.out = binary.BigEndian.AppendUint32(c.out, uint32(v))
	}
}

func (c *zooKeeperConn) putBytes(b []byte) {
	c.putInts(int32(len(b)))
	c.out = append(c.out, b...)
}

func (c *zooKeeperConn) putBool(v bool) {
	c.out = append(c.out, 0)
	if v {
		c.out[len(c.out)-1] = 1
	}
}

// roundTrip completes the current packet, sends all pending packets, and reads one reply.
func (c *zooKeeperConn) roundTrip(xid int32) ([]byte, error) {
	c.endPacket()
	if err := c.flush(); err != nil {
		return nil, err
	}
	return c.readReply(xid)
}

// readReply reads the next packet, which must be a successful reply with the given ID, and returns its body.
func (c *zooKeeperConn) readReply(xid int32) ([]byte, error) {
	if err := c.noteError(c.readPacket()); err != nil {
		return nil, err
	}
	return c.checkReply(xid)
}

// checkReply is like readReply for the packet that has just been read.
func (c *zooKeeperConn) checkReply(xid int32) ([]byte, error) {
	if got := intAt(c.packet, 0); got != xid {
		return nil, fmt.Errorf("received the reply to request %d instead of %d", got, xid)
	}
	switch code := intAt(c.packet, replyHeaderBytes-4); code {
	case 0:
		return c.packet[replyHeaderBytes:], nil
	case codeNoNode:
		return nil, ErrNoNode
	default:
		return nil, fmt.Errorf("the request failed with ZooKeeper error code %d", code)
	}
}

func (c *zooKeeperConn) readPacket() error {
	prefix, err := c.in.Peek(4)
	if err != nil {
		return err
	}
	length := int(intAt(prefix, 0))
	if length < replyHeaderBytes || length > maxReplyBytes {
		return fmt.Errorf("invalid packet length %d", length)
	}
	_, _ = c.in.Discard(4) // Peek has buffered these bytes.
	c.packet = slices.Grow(c.packet[:0], length)[:length]
	_, err = io.ReadFull(c.in, c.packet)
	return err
}

func intAt(b []byte, offset int) int32 { return int32(binary.BigEndian.Uint32(b[offset:])) }

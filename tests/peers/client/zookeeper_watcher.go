package client

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// connectReplyBytes is the size of the protocol version, timeout, session ID and password in the reply to a handshake.
	connectReplyBytes = 4 + 4 + 8 + 4 + 16
	// maxReconnectPause limits the random pause before a watcher tries the next member, as in ZooKeeper's Java client.
	maxReconnectPause = time.Second
)

var errSessionExpired = errors.New("the session has expired")

// WatcherCounts are shared by any number of watchers.
type WatcherCounts struct {
	Connected     atomic.Int64 // the watchers that have a connection and have set their watches
	Disconnects   atomic.Int64
	Expired       atomic.Int64 // the sessions that a server has reported as expired
	Notifications atomic.Int64
}

// Watcher is an idle client of ZooKeeper's protocol that watches a few znodes. Unlike the other clients in this package, it
// behaves as a client library does: it pings, and it moves its session to another member if its own stops answering.
type Watcher struct {
	Addrs          []string   // the first one is tried first
	Paths          []string   // only the first one may change
	From           netip.Addr // see Options
	SessionTimeout time.Duration
	Counts         *WatcherCounts

	session []byte // the ID and the password, as the server has encoded them, or nil
}

// Run keeps the watcher connected until the process exits. It calls ready once the watches have been set for the first time.
func (w *Watcher) Run(ready func()) {
	for i := 0; ; i++ {
		c, err := w.connect(w.Addrs[i%len(w.Addrs)])
		if errors.Is(err, errSessionExpired) {
			w.Counts.Expired.Add(1)
			w.session = nil
		}
		if err == nil {
			w.Counts.Connected.Add(1)
			ready()
			ready = func() {}
			_ = w.idle(c) // Any error means that the connection is lost.
			c.conn.Close()
			w.Counts.Connected.Add(-1)
			w.Counts.Disconnects.Add(1)
		}
		time.Sleep(rand.N(maxReconnectPause))
	}
}

func (w *Watcher) connect(addr string) (*zooKeeperConn, error) {
	s, err := dialSocket(addr, Options{Timeout: w.SessionTimeout / time.Duration(len(w.Addrs)), From: w.From})
	if err != nil {
		return nil, err
	}
	c := &zooKeeperConn{socket: s}
	if err = w.handshake(c); err == nil {
		c.Timeout = w.SessionTimeout / 3 // A client gives up after a silence of two thirds, and pings after one.
		err = w.setWatches(c, w.Paths)
	}
	if err != nil {
		c.conn.Close()
	}
	return c, err
}

func (w *Watcher) handshake(c *zooKeeperConn) error {
	c.putInts(0, 0, 0, 0, int32(w.SessionTimeout.Milliseconds()))
	c.out = append(c.out, w.session...)
	if w.session == nil {
		c.putInts(0, 0)
		c.putBytes(make([]byte, 16))
	}
	c.endPacket()
	if err := c.flush(); err != nil {
		return err
	}
	switch err := c.readPacket(); {
	case err != nil:
		return err
	case len(c.packet) < connectReplyBytes || intAt(c.packet, 4) <= 0:
		return errSessionExpired
	}
	w.session = slices.Clone(c.packet[8:connectReplyBytes])
	return nil
}

func (w *Watcher) setWatches(c *zooKeeperConn, paths []string) error {
	for _, path := range paths {
		c.beginRequest(int32(Exists))
		c.putBytes([]byte(path))
		c.putBool(true)
		c.endPacket()
	}
	return w.await(c, c.xid)
}

// idle pings the server and renews the watches that fire, until the connection fails.
func (w *Watcher) idle(c *zooKeeperConn) error {
	for {
		_ = c.conn.SetReadDeadline(time.Now().Add(w.SessionTimeout / 3)) // If this fails, so does the read.
		_, err := c.in.Peek(1)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			c.packetStart = len(c.out)
			c.putInts(0, pingXid, opPing)
			c.endPacket()
			err = w.await(c, pingXid)
		} else if err == nil {
			err = w.await(c, notificationXid)
		}
		if err == nil && c.notifications > 0 {
			c.notifications = 0
			err = w.setWatches(c, w.Paths[:1])
		}
		if err != nil {
			return err
		}
	}
}

// await sends the pending requests, and reads packets up to the one with the given ID.
func (w *Watcher) await(c *zooKeeperConn, xid int32) error {
	c.restartTimeout()
	if len(c.out) > 0 {
		if err := c.flush(); err != nil {
			return err
		}
	}
	for {
		if err := c.readPacket(); err != nil {
			return err
		}
		if intAt(c.packet, 0) == notificationXid {
			c.notifications++
			w.Counts.Notifications.Add(1)
		}
		if intAt(c.packet, 0) == xid {
			_, err := c.checkReply(xid)
			return err
		}
	}
}

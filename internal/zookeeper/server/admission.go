package server

import (
	"context"
	"errors"
	"time"

	"holt/internal/service/limits"
)

// A connection draws on the same pools as HTTP requests, through one limits.Claim. The protocol has no way to tell a
// client to retry later, so work that does not fit waits, and the connection is no longer read once its queue is full.
//
//   - Requests: one unit while the connection has requests in flight; see leaveRequests. Pings and closeSession need none.
//   - Reconnections: one unit while the handshake takes over a session.
//   - Bytes: the read buffer of a busy connection, the queued requests, and output beyond minFlushBytes. While the pool
//     is full, a connection continues with small buffers, and only large requests and responses wait.
//   - ConnectionWatches: see watchUnits.
//   - Compute and Searches: long lists of children, and getAllChildrenNumber.
//
// The service charges writes and sessions to the Claim by itself.

const (
	// childNameBytes is the assumed size of a name when memory is reserved for a list of children.
	childNameBytes = 32
	// manyChildren is the length of a list of children from which encoding it needs a unit of limits.Compute.
	manyChildren = 1000
	// watchUnitBytes is the length of path that one unit of limits.ConnectionWatches covers.
	watchUnitBytes = 256
)

// watchUnits returns the units of limits.ConnectionWatches that a watch takes.
func watchUnits(key watchKey) int64 { return 1 + int64(len(key.path))/watchUnitBytes }

// chargeClient charges the connection's claim to its current identity.
func (c *conn) chargeClient() {
	c.server.service.Limits().Open(&c.claim, c.caller.Client(), time.Now())
}

// acquire takes n units of a pool. It waits for at most the session timeout, after which the client has given up.
func (c *conn) acquire(pool limits.Pool, n int64) error {
	if c.claim.TryAcquire(pool, n) {
		return nil
	}
	return c.await(c.claim.Block, pool, n)
}

// acquireParked is acquire for an executor that has no unsent output, and waits for a pool whose holders may need memory for
// their responses. The connection's queued requests must not keep that memory from them.
func (c *conn) acquireParked(pool limits.Pool, n int64) error {
	if c.claim.TryAcquire(pool, n) {
		return nil
	}
	c.leaveRequests()
	return c.await(c.claim.BlockParked, pool, n)
}

func (c *conn) await(block func(context.Context, limits.Pool, int64) error, pool limits.Pool, n int64) error {
	c.yieldReading()
	ctx, cancel := context.WithTimeout(c.ctx, c.timeout)
	defer cancel()
	return block(ctx, pool, n)
}

// leaveRequests returns the connection's unit of limits.Requests, if it has one, before a wait for memory or for the client.
// Such waits last as long as a link needs, and must not keep small requests out. The current group continues without the unit.
func (c *conn) leaveRequests() {
	if c.session != nil { // Nothing else bounds the responses to four-letter words.
		c.claim.Release(limits.Requests, 1)
	}
}

// needsAdmission reports whether frames contain a request that counts against limits.Requests.
func needsAdmission(frames []byte) bool {
	for len(frames) > 0 {
		var frame []byte
		if frame, frames = cutFrame(frames); opcodeOf(frame) != opPing && opcodeOf(frame) != opCloseSession {
			return true
		}
	}
	return false
}

// reserveOutput reserves memory for a response of about the given size until it has been sent.
func (x *executor) reserveOutput(size int) error {
	return x.memory.Add(size, func(n int) error {
		if x.c.claim.TryAcquire(limits.Bytes, int64(n)) {
			return nil
		}
		if err := x.flush(); err != nil { // This releases the earlier reservations.
			return err
		}
		defer x.holdView().Release()
		x.out = nil // Any number of connections may wait here, so they must not keep their buffers.
		return x.c.acquireParked(limits.Bytes, int64(n))
	})
}

var errNoMemory = errors.New("the pool of bytes is full")

// tryReserveOutput reserves memory for size bytes of output in total, and reports whether that was possible without a wait.
func (x *executor) tryReserveOutput(size int) bool {
	err := x.memory.Reserve(size, func(n int) error {
		if !x.c.claim.TryAcquire(limits.Bytes, int64(n)) {
			return errNoMemory
		}
		return nil
	})
	return err == nil
}

// hasMemory reports whether limits.Bytes has any room for the client of a claim.
func hasMemory(claim *limits.Claim) bool { return claim.TryAcquire(limits.Bytes, 0) }

// responseBytes estimates the size of the response to a read.
func responseBytes(op opcode, t *target) int {
	switch {
	case t.znode == nil:
		return 0
	case op == opGetData:
		return len(t.znode.Data())
	case op == opGetChildren || op == opGetChildren2:
		return childNameBytes * int(t.znode.NumChildren())
	}
	return 0
}

package server

import (
	"errors"
	"runtime/debug"
	"sync"
	"time"

	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

const (
	// flushBytes is the amount of output at which it is sent, although more requests or events are ready.
	flushBytes = 64 << 10
	// minFlushBytes is that amount while limits.Bytes is full. It leaves room for a further response within limits.FreeBytes.
	minFlushBytes = limits.FreeBytes / 2
	// maxPooledOutputBytes limits the output buffer that an executor keeps for reuse.
	maxPooledOutputBytes = 4 * flushBytes
)

// errFinalResponse means that the last response has been sent and the connection must be closed.
var errFinalResponse = errors.New("the final response has been sent")

// executor holds the buffers for handling requests. They are pooled, so an idle connection has none.
type executor struct {
	c       *conn
	service *service.Service
	// view is the state from which reads are served. The responses never show it moving backwards.
	view service.View
	// synced means that view was confirmed by a quorum after the current frames had arrived.
	synced bool
	// refused means that the client has failed to log in, or has sent a request that needed a login first.
	refused bool

	batch *service.Sequence[pendingWrite]
	ops   []znode.Op    // the ops of the write that is being added to batch
	reads []batchedRead // the reads in batch

	changesACL bool // whether batch may replace an ACL that view shows

	out       []byte                 // frames that have not been sent yet
	start     int                    // the offset in out of the response that is being built
	zxid      int64                  // the zxid of the latest response
	responses int                    // the number of responses in out
	events    int                    // the number of events in out
	memory    service.ResponseMemory // accounts for out
	borrowed  borrowedBuffer
}

var executors = sync.Pool{New: func() any { return &executor{batch: new(service.Sequence[pendingWrite])} }}

// execute handles frames that arrived at the given time, and then sends the events that are due. The calling goroutine
// must be the connection's executor.
func (c *conn) execute(frames []byte, arrived time.Duration) {
	defer c.closeOnPanic()
	x := executors.Get().(*executor)
	x.c, x.service, x.zxid = c, c.server.service, c.lastZxid.Load()
	switch err := x.run(frames); {
	case err == nil && len(frames) > 0:
		c.recordAnswered(frames, arrived)
	case errors.Is(err, errFinalResponse):
		c.closeAfterResponse()
		if x.refused {
			c.closingSession.Store(true) // The end of the session must not reset the connection before the client has read the refusal.
			x.service.CloseIfProvisional(&c.caller)
		}
	case err != nil:
		c.failAfterRevocation(err)
	}
	x.resetBatch()
	clear(x.ops[:cap(x.ops)])
	x.resetOutput()
	*x = executor{batch: x.batch, ops: x.ops[:0], reads: x.reads, out: x.out}
	if cap(x.out) > maxPooledOutputBytes {
		x.out = nil
	}
	executors.Put(x)
}

// closeOnPanic confines a bug in handling a request to its connection, as net/http does.
func (c *conn) closeOnPanic() {
	if cause := recover(); cause != nil {
		c.server.log.Error("panic while serving a ZooKeeper client", "remote", c.remote.String(), "panic", cause, "stack", string(debug.Stack()))
		c.fail(errPanicked)
	}
}

func (x *executor) run(frames []byte) error {
	if x.c.slowWrite != nil && !onlyPings(frames) {
		if err := x.c.awaitTakeover(); err != nil {
			return err
		}
	}
	if err := x.refresh(); err != nil {
		return err
	}
	afterLastWrite := bytesAfterLastWrite(frames)
	for len(frames) > 0 {
		var frame []byte
		frame, frames = cutFrame(frames)
		if err := x.handle(frame, len(frames) > afterLastWrite); err != nil {
			return err
		}
	}
	if err := x.applyBatch(); err != nil {
		return err
	}
	if err := x.appendEvents(x.view.Zxid); err != nil {
		return err
	}
	x.view = service.View{} // The client may take long to read.
	return x.flush()
}

// bytesAfterLastWrite returns the total size of the frames that follow the last write, or of all if there is none.
func bytesAfterLastWrite(frames []byte) int {
	after := len(frames)
	for len(frames) > 0 {
		var frame []byte
		if frame, frames = cutFrame(frames); opcodeOf(frame).writes() {
			after = len(frames)
		}
	}
	return after
}

// refresh moves the view to this member's current state. It fails if the connection may no longer act as its session.
func (x *executor) refresh() error {
	view, err := x.service.Refresh(&x.c.caller)
	switch {
	case err != nil:
		return err
	case x.c.lost.Load():
		return errSessionLost
	}
	x.view = view
	return nil
}

// handle handles one request, or adds it to the batch. writeFollows means that one of the later frames is a write.
func (x *executor) handle(frame []byte, writeFollows bool) error {
	r := decodeRequest(frame[prefixBytes:])
	loginErr := x.service.RequireLogin(&x.c.caller)
	allowed := loginErr == nil || r.opcode == opAuth || r.opcode == opSASL || r.opcode == opCloseSession
	switch {
	case isPing(frame) && x.c.skipAnsweredPing():
		return nil // The writes before and after it can still share a batch.
	case !allowed || r.malformed:
	case r.opcode.writes():
		return x.addToBatch(&r, frame)
	case writeFollows && x.addRead(&r, frame):
		return nil
	}
	if err := x.applyBatch(); err != nil {
		return err
	}
	switch {
	case !allowed:
		return x.rejectAnonymous(&r, loginErr)
	case r.malformed && r.opcode == opSASL:
		return x.refuseSASL(r.xid, codeMarshallingError)
	case r.malformed:
		return x.respond(r.xid, codeMarshallingError)
	}
	return x.serve(&r)
}

// serve handles a request that is not a write. All earlier requests have been answered.
func (x *executor) serve(r *request) error {
	switch r.opcode {
	case opPing:
		if r.xid == pingXid && !x.c.takePing() {
			return nil // It has overtaken the batch before it.
		}
		return x.respond(r.xid, codeOK)
	case opExists, opGetData, opGetChildren, opGetChildren2, opGetACL:
		return x.read(r)
	case opMultiRead:
		return x.multiRead(r)
	case opSync:
		return x.sync(r)
	case opGetEphemerals:
		return x.getEphemerals(r)
	case opGetAllChildrenNumber:
		return x.getAllChildrenNumber(r)
	case opAddWatch:
		return x.addWatch(r)
	case opCheckWatches, opRemoveWatches:
		return x.checkOrRemoveWatches(r)
	case opSetWatches, opSetWatches2:
		return x.setWatches(r)
	case opAuth:
		return x.login(r)
	case opWhoAmI:
		return x.whoAmI(r)
	case opCloseSession:
		return x.closeSession(r)
	case opReconfig:
		x.c.warn("rejected a ZooKeeper reconfig request; change the members with 'holt cluster'")
		return x.respond(r.xid, codeReconfigDisabled)
	case opSASL:
		return x.sasl(r)
	}
	x.c.warn("closed a ZooKeeper connection because of an unknown opcode", "opcode", int32(r.opcode))
	return x.respondAndClose(r.xid, codeUnimplemented)
}

// closeSession ends the session. As in ZooKeeper, the events for its own ephemeral znodes precede the response.
func (x *executor) closeSession(r *request) error {
	if err := x.flush(); err != nil {
		return err
	}
	caller := &x.c.caller
	x.c.closingSession.Store(true)
	res, err := x.service.EndSession(x.c.ctx, caller, "", service.SessionRef{Key: caller.Session})
	if err == nil {
		x.view, err = x.service.Current(caller)
	}
	if err != nil {
		return err
	}
	x.c.sessionClosed.Store(true)
	if err := x.begin(r.xid, res.Zxid, x.resultCode(res)); err != nil {
		return err
	}
	return x.endAndClose()
}

// begin appends the events up to z, which must not be ahead of the view, and then the header of a response. The caller
// appends the body and calls end.
func (x *executor) begin(xid int32, z znode.Zxid, result code) error {
	if err := x.appendEvents(z); err != nil {
		return err
	}
	x.start, x.zxid = len(x.out), max(x.zxid, int64(z))
	x.out = beginFrame(x.out, xid, x.zxid, result)
	x.c.server.countResult(result)
	return nil
}

func (x *executor) end() error {
	endFrame(x.out[x.start:])
	x.responses++
	return x.flushIfFull()
}

// respond appends a response without a body, at the zxid of the view.
func (x *executor) respond(xid int32, result code) error {
	if err := x.begin(xid, x.view.Zxid, result); err != nil {
		return err
	}
	return x.end()
}

func (x *executor) respondAndClose(xid int32, result code) error {
	if err := x.begin(xid, x.view.Zxid, result); err != nil {
		return err
	}
	return x.endAndClose()
}

func (x *executor) endAndClose() error {
	if err := x.end(); err != nil {
		return err
	}
	if err := x.flush(); err != nil {
		return err
	}
	return errFinalResponse
}

// appendEvents appends the connection's events up to z that the caller may see. z must not be ahead of the view.
func (x *executor) appendEvents(z znode.Zxid) error {
	if !x.c.hasWatched {
		return nil
	}
	index := &x.c.server.watches
	index.catchUp(x.view.Unchecked())
	events, open := index.takeEvents(x.c, z)
	if !open {
		return errClosed // Events may have been dropped, so no later response may be sent.
	}
	for i := range events {
		if e := &events[i]; x.view.CanReceive(e.path, e.acl) {
			if err := x.appendEvent(int64(e.zxid), e.kind, e.path); err != nil {
				return err
			}
		}
	}
	return nil
}

func (x *executor) appendEvent(zxid int64, t znode.EventType, path znode.Path) error {
	x.out = appendEvent(x.out, zxid, t, path.String())
	x.events++
	x.c.server.stats.events.Add(1)
	return x.flushIfFull()
}

// flushIfFull sends the output once it has reached flushBytes, or minFlushBytes if there is no memory for more.
func (x *executor) flushIfFull() error {
	if len(x.out) < minFlushBytes || len(x.out) < flushBytes && x.tryReserveOutput(flushBytes) {
		return nil
	}
	return x.flush()
}

// holdView accounts for the view during a wait. The caller must release the result.
func (x *executor) holdView() *service.Hold {
	c := x.c
	return x.service.Hold(x.view, func() {
		c.warn("closed a slow ZooKeeper connection, because slow readers keep too many old states in memory")
		c.fail(errSlowClient)
	})
}

func (x *executor) flush() error {
	if len(x.out) > 0 && x.view.HasState() {
		defer x.holdView().Release()
	}
	x.memory.Charge(&x.c.caller, len(x.out)) // The output stays in memory for long if the client does not read.
	err := x.c.send(x.out, x.responses, x.events)
	x.memory.Release(&x.c.caller)
	x.c.lastZxid.Store(x.zxid)
	x.resetOutput()
	x.responses, x.events = 0, 0
	return err
}

// exceeded logs that a request exceeds a limit, which the code alone cannot tell the client, and returns that code.
func (x *executor) exceeded(r *request, limit string, value int) code {
	x.c.warn("rejected a ZooKeeper request that exceeds a limit", "request", r.opcode.String(), "limit", limit, "value", value)
	return codeBadArguments
}

func onlyPings(frames []byte) bool {
	for len(frames) > 0 {
		var frame []byte
		frame, frames = cutFrame(frames)
		if opcodeOf(frame) != opPing {
			return false
		}
	}
	return true
}

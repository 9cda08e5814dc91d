package httpapi

import (
	"context"
	"errors"
	"strings"
	"time"

	"holt/httpapi/codec"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

// lane names the reserved capacity that a request may use if its ordinary pool has no room. 0 means none.
type lane uint8

const (
	// operatorLane is for the routes with which an operator finds the cause of an overload and removes it.
	operatorLane lane = iota + 1
	// statusLane is operatorLane for a request with parameters or from the superuser. Ordinary clients poll the same route
	// without parameters.
	statusLane
	// renewalLane is for the renewal of the live session that the URL names.
	renewalLane
	// bulkRenewalLane is for the renewal of the sessions that the body lists.
	bulkRenewalLane
	// holderLane is for the requests that renew or release a lock or a claim. Its waiters may be what fills the member.
	holderLane
)

// maxPacedBody is the size of the largest body that stays unread while the rejection of its request waits.
const maxPacedBody = 1 << 10

var connectionClose = []string{"close"}

// admit charges the request to its client, and takes one unit of the endpoint's pool or of its lane. It must run after
// authenticate, even if that has failed.
func (req *request) admit(now time.Time) error {
	if req.endpoint.uncounted {
		if req.conn.OnProbation() {
			req.Header()["Connection"] = connectionClose
		}
		return nil
	}
	if !req.caller.Address.IsValid() { // A request that matches no route is not authenticated.
		if req.caller.Address = req.api.forwardedFor(req.r).WithZone(""); !req.caller.Address.IsValid() {
			req.caller.Address = req.peer().Unmap().WithZone("")
		}
	}
	req.api.limits.Open(&req.claim, req.caller.Client(), now)
	req.caller.Claim = &req.claim
	req.pool = limits.Requests
	if req.endpoint.streams {
		req.pool = limits.Streams
	}
	if !req.conn.TryAssign(&req.claim) {
		req.pool, req.Header()["Connection"] = limits.Connections, connectionClose
	} else if req.claim.TryAcquire(req.pool, 1) {
		return nil
	}
	if req.enterLane() {
		return nil
	}
	// A rejection must not wait while it holds something that others need: a connection that does not fit, or much of
	// the window of an HTTP/2 connection. Requests with a lane are urgent, and may succeed on another member.
	if req.pool == limits.Connections || req.endpoint.lane != 0 || req.r.ContentLength < 0 || req.r.ContentLength > maxPacedBody {
		return req.claim.Reject(req.pool)
	}
	defer func() { req.waited += time.Since(now) }()
	return req.claim.RejectPaced(req.r.Context(), req.pool)
}

// enterLane reports whether the request qualifies for the lane of its endpoint and has got a place there.
func (req *request) enterLane() (ok bool) {
	switch req.endpoint.lane {
	case statusLane:
		if req.r.URL.RawQuery == "" && !req.api.service.HasRole(&req.caller, service.MonitorRole) {
			return false
		}
		fallthrough
	case operatorLane:
		ok = req.claim.TryAcquire(limits.OperatorLane, 1)
	case renewalLane:
		id, _, _ := strings.Cut(req.path, "/")
		if key, err := sessionKey(id); err == nil {
			req.leaveLane, ok = req.api.service.EnterRenewalLane(&req.caller, key)
		}
	case bulkRenewalLane:
		ok = req.claim.TryAcquire(limits.BulkRenewalLane, 1)
	case holderLane:
		req.leaveLane, ok = req.api.service.EnterHolderLane(&req.caller)
	}
	req.bytesExempt = ok // The size of the lane bounds the memory of its requests.
	return ok
}

// countAsStream moves a request that will last long and do little, such as a long poll, to the pool of streams.
func (req *request) countAsStream() error {
	if req.pool == limits.Streams {
		return nil
	}
	if err := req.claim.Acquire(limits.Streams, 1); err != nil {
		return err
	}
	req.claim.Release(req.pool, 1)
	req.pool = limits.Streams
	req.releaseBody() // A lock waiter no longer needs the data of its entry.
	return nil
}

// release returns everything that the request holds.
func (req *request) release() {
	if req.leaveLane != nil {
		req.leaveLane()
	}
	req.releaseState()
	req.claim.Close()
}

// tryReserve takes n units of limits.Bytes if they are available at once. Otherwise, a request whose lane covers its memory
// takes a place there instead.
func (req *request) tryReserve(n int) bool {
	if lane := req.endpoint.lane; lane == operatorLane || lane == bulkRenewalLane {
		return req.bytesExempt || req.claim.TryExtend(int64(n)) || req.enterLane()
	}
	return req.claim.TryExtend(int64(n))
}

// reserveBody reserves memory for a body of size bytes and for the copy of it that is decoded or proposed. It can be
// called again as the body grows, and waits only briefly.
func (req *request) reserveBody(size int) error {
	if size <= limits.FreeBytes || 2*size <= req.bodyBytes {
		return nil
	}
	if n := 2*size - req.bodyBytes; !req.tryReserve(n) {
		if err := req.claim.Wait(req.r.Context(), limits.Bytes, int64(n)); err != nil {
			return err
		}
	}
	req.bodyBytes = 2 * size
	return nil
}

func (req *request) releaseBody() {
	if req.bodyBytes > 0 {
		req.claim.Release(limits.Bytes, int64(req.bodyBytes))
		req.bodyBytes = 0
	}
}

// reserveResponse makes sure that size bytes are reserved for the response. Once the response has begun, it can no longer
// be replaced with a rejection, so the wait is longer and an error aborts it. After a write has been applied, use
// ResponseMemory.Charge instead, because a rejection would claim that nothing was applied.
//
// A response that has to wait first releases its smaller reservation, so that responses never wait for each other's parts.
// The caller must not keep a large buffer meanwhile.
func (req *request) reserveResponse(size int) error {
	if req.tryReserveResponse(size) {
		return nil
	}
	req.responseMemory.Release(&req.caller)
	return req.responseMemory.Reserve(size, func(n int) error {
		if req.status == 0 {
			return req.claim.WaitParked(req.r.Context(), limits.Bytes, int64(n))
		}
		ctx, cancel := context.WithTimeout(req.r.Context(), req.api.cfg.StreamWriteTimeout)
		defer cancel()
		return req.claim.BlockParked(ctx, limits.Bytes, int64(n))
	})
}

var errMustWait = errors.New("the memory is not available at once")

// tryReserveResponse is like reserveResponse, but never waits.
func (req *request) tryReserveResponse(size int) bool {
	return req.responseMemory.Reserve(size, func(n int) error {
		if !req.tryReserve(n) {
			return errMustWait
		}
		return nil
	}) == nil
}

// computeBytes is the size of an input or output above which parsing or encoding it needs a unit of limits.Compute.
const computeBytes = 64 << 10

// beginCompute waits for the client's turn to use a CPU for a millisecond or more. Without these turns, a thousand large
// requests would all be runnable at once, and Raft's heartbeats and renewals would queue behind them in Go's scheduler.
// The caller must not block before it calls endCompute, which is also why the wait needs no deadline.
func (req *request) beginCompute() {
	if ticket := req.claim.Enqueue(limits.Compute, 1); ticket != nil {
		<-ticket.Granted()
	}
}

func (req *request) endCompute() { req.claim.Release(limits.Compute, 1) }

// yieldCompute lets other clients have their turn during a long computation.
func (req *request) yieldCompute() {
	req.endCompute()
	req.beginCompute()
}

// computeIfLarge calls f, which parses or encodes size bytes, and waits for a turn first if that is a lot.
func (req *request) computeIfLarge(size int, f func()) {
	if size > computeBytes {
		req.beginCompute()
		defer req.endCompute()
	}
	f()
}

// jsonParseFactor estimates the memory that decoding needs for each byte of JSON with many short values.
const jsonParseFactor = 32

// parseIfLarge is like computeIfLarge for an f that needs up to factor bytes of memory for each of the size bytes.
func (req *request) parseIfLarge(size int, factor int64, f func()) {
	if size > computeBytes {
		req.claim.BeginParse(factor * int64(size))
		defer req.claim.EndParse()
	}
	f()
}

// jsonBytes returns an upper bound on the size of a znode as JSON, which can be six times that of its data.
func (req *request) jsonBytes(n *znode.Znode) (size int) {
	if len(n.Data()) <= limits.FreeBytes/6 {
		return 6 * len(n.Data())
	}
	req.computeIfLarge(len(n.Data()), func() { size = codec.StateBytes(n) })
	return size
}

// childNameBytes is the assumed size of a name in a list of children.
const childNameBytes = 24

// readResultBytes estimates the size of the result of an op on n, which may be nil.
func (req *request) readResultBytes(op *znode.Op, n *znode.Znode) int {
	switch {
	case n != nil && op.Kind == znode.Get:
		return req.jsonBytes(n)
	case n != nil && op.Kind == znode.Children:
		return min(int(n.NumChildren())*childNameBytes, znode.MaxReadBytes)
	}
	return 0
}

// reserveForReads reserves memory for the response to a transaction before it is proposed. It estimates the results from
// the current state.
func (req *request) reserveForReads(ops []znode.Op) error {
	size, data, limit := 0, 0, znode.MaxReadBytes
	for i := 0; i < len(ops) && data <= limit; i++ {
		if !ops[i].Reads() {
			continue
		}
		now, err := req.current()
		if err != nil {
			break
		}
		if n := now.Unchecked().Tree.Get(ops[i].Path); n != nil {
			result := req.readResultBytes(&ops[i], n)
			if len(n.Data()) > znode.DefaultDataBytes {
				limit = znode.MaxLargeReadBytes
			}
			size, data = size+result, data+min(result, max(len(n.Data()), int(n.NumChildren())))
		}
	}
	return req.reserveResponse(min(size, 6*limit))
}

package sessions

import (
	"encoding/binary"
	"errors"
	"fmt"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// MaxBatch is the maximum number of sessions in one request to the leader.
const MaxBatch = 10_000

// frameVersion is the first byte of every request and response.
const frameVersion = 1

// requestKind is the operation that a member requests from the leader. The values are part of the peer protocol and
// must never be reused.
type requestKind uint8

const (
	kindRenew  requestKind = 1 // renew the sessions and return their leases
	kindTouch  requestKind = 2 // renew the sessions without acknowledging the renewals
	kindLookup requestKind = 3 // return the leases without renewing them
)

// replyStatus is the leader's verdict on one session. The values are part of the peer protocol and must never be
// reused.
type replyStatus uint8

const (
	statusAlive replyStatus = 1
	statusEnded replyStatus = 2
	statusRetry replyStatus = 3 // the session's expiry is being decided, or the renewal could not be recorded
)

// leaseRequest is a member's request to the leader.
type leaseRequest struct {
	kind   requestKind
	keys   []znode.SessionKey // for kindRenew and kindTouch
	owners []znode.Owner      // for kindLookup
}

// encode returns the request in its wire format.
func (q *leaseRequest) encode() []byte {
	if q.kind == kindLookup {
		return appendOwners(nil, q.owners)
	}
	return appendKeys(nil, q.kind, q.keys)
}

// leaseReply is the part of the leader's response that concerns one session.
type leaseReply struct {
	status replyStatus
	lease  command.Lease // not set for statusRetry
}

// errMalformedFrame reports that a request or response cannot be decoded.
var errMalformedFrame = errors.New("malformed frame")

func appendHeader(b []byte, kind requestKind, n int) []byte {
	return binary.AppendUvarint(append(b, frameVersion, byte(kind)), uint64(n))
}

// appendKeys encodes a request that identifies sessions by key: the version, the kind, the count, and 32 bytes per key.
func appendKeys(b []byte, kind requestKind, keys []znode.SessionKey) []byte {
	b = appendHeader(b, kind, len(keys))
	for i := range keys {
		b = append(b, keys[i][:]...)
	}
	return b
}

// appendOwners encodes a lookup request: the version, the kind, the count, and one varint per owner.
func appendOwners(b []byte, owners []znode.Owner) []byte {
	b = appendHeader(b, kindLookup, len(owners))
	for _, o := range owners {
		b = binary.AppendUvarint(b, uint64(o))
	}
	return b
}

// appendReplies encodes a response: the version, the request's kind, the count, and one status per session. For a live
// session, the status is followed by the owner, the timeout and the remaining time. For an ended session, it is
// followed by the owner and the reason.
func appendReplies(b []byte, kind requestKind, replies []leaseReply) []byte {
	b = appendHeader(b, kind, len(replies))
	for i := range replies {
		a := &replies[i]
		b = append(b, byte(a.status))
		switch a.status {
		case statusAlive:
			b = binary.AppendUvarint(b, uint64(a.lease.Owner))
			b = binary.AppendUvarint(b, uint64(a.lease.Timeout))
			b = binary.AppendUvarint(b, uint64(a.lease.ExpiresIn))
		case statusEnded:
			b = binary.AppendUvarint(b, uint64(a.lease.Owner))
			b = append(b, byte(a.lease.Reason))
		}
	}
	return b
}

// frameReader decodes a frame. After the first error, every read returns zero.
type frameReader struct {
	b   []byte
	err error
}

func (r *frameReader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: "+format, append([]any{errMalformedFrame}, args...)...)
		r.b = nil
	}
}

func (r *frameReader) byte() byte {
	if len(r.b) == 0 {
		r.fail("truncated")
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

func (r *frameReader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.fail("truncated")
		return 0
	}
	r.b = r.b[n:]
	return v
}

// header reads the version, the kind and the count.
func (r *frameReader) header() (requestKind, int) {
	if v := r.byte(); v != frameVersion {
		r.fail("unsupported version %d (this member supports %d)", v, frameVersion)
	}
	kind := requestKind(r.byte())
	if kind != kindRenew && kind != kindTouch && kind != kindLookup {
		r.fail("unknown kind %d", kind)
	}
	n := r.uvarint()
	if n > MaxBatch {
		r.fail("%d sessions exceed the limit of %d", n, MaxBatch)
		n = 0
	}
	return kind, int(n)
}

func (r *frameReader) end() error {
	if len(r.b) > 0 {
		r.fail("%d trailing bytes", len(r.b))
	}
	return r.err
}

func decodeRequest(b []byte) (*leaseRequest, error) {
	r := frameReader{b: b}
	kind, n := r.header()
	q := &leaseRequest{kind: kind}
	if r.err == nil && kind == kindLookup {
		q.owners = make([]znode.Owner, 0, min(n, len(r.b)))
		for range n {
			q.owners = append(q.owners, znode.Owner(r.uvarint()))
		}
	} else if r.err == nil {
		if len(r.b) != n*len(znode.SessionKey{}) {
			r.fail("%d bytes for %d keys", len(r.b), n)
			n = 0
		}
		q.keys = make([]znode.SessionKey, n)
		for i := range q.keys {
			r.b = r.b[copy(q.keys[i][:], r.b):]
		}
	}
	if err := r.end(); err != nil {
		return nil, fmt.Errorf("decoding a lease request: %w", err)
	}
	return q, nil
}

// decodeReplies decodes the response to a request of the given kind.
func decodeReplies(b []byte, kind requestKind) ([]leaseReply, error) {
	r := frameReader{b: b}
	k, n := r.header()
	if k != kind {
		r.fail("response of kind %d to a request of kind %d", k, kind)
	}
	replies := make([]leaseReply, 0, min(n, len(r.b)))
	for range n {
		replies = append(replies, r.reply())
		if r.err != nil {
			break
		}
	}
	if err := r.end(); err != nil {
		return nil, fmt.Errorf("decoding a lease response: %w", err)
	}
	return replies, nil
}

func (r *frameReader) reply() leaseReply {
	a := leaseReply{status: replyStatus(r.byte())}
	l := &a.lease
	switch a.status {
	case statusAlive:
		owner, timeout, left := r.uvarint(), r.uvarint(), r.uvarint()
		if owner == 0 || timeout > znode.MaxSessionTimeout || left > timeout {
			r.fail("session %d with %d of %d ms left", owner, left, timeout)
		}
		*l = command.Lease{Owner: znode.Owner(owner), Alive: true, Timeout: int64(timeout), ExpiresIn: int64(left)}
	case statusEnded:
		*l = command.Lease{Owner: znode.Owner(r.uvarint()), Reason: znode.Reason(r.byte())}
		if l.Reason > znode.Killed {
			r.fail("unknown reason %d", l.Reason)
		}
	case statusRetry:
	default:
		r.fail("unknown status %d", a.status)
	}
	return a
}

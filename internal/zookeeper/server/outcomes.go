package server

import (
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"holt/internal/service"
)

// This file counts the durations and the errors of requests for the metrics. All labels come from fixed tables, and a
// successful request reads no further clock.

// requestKind groups the opcodes whose durations are comparable.
type requestKind uint8

const (
	kindOther requestKind = iota // logins, watch requests and closeSession
	kindRead
	kindWrite
	kindSync
	kindPing // not timed, because pings would hide the requests of a quiet client
)

var kindNames = [kindPing]string{kindOther: "other", kindRead: "read", kindWrite: "write", kindSync: "sync"}

func (op opcode) kind() requestKind {
	switch op {
	case opExists, opGetData, opGetACL, opGetChildren, opGetChildren2, opMultiRead, opGetEphemerals, opGetAllChildrenNumber:
		return kindRead
	case opSync:
		return kindSync
	case opPing:
		return kindPing
	}
	if op.writes() {
		return kindWrite
	}
	return kindOther
}

// durationBounds are the upper bounds of the buckets. They are those of HTTP requests, so that the two can be compared.
var durationBounds = [...]time.Duration{
	50 * time.Microsecond, 100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond, time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second,
}

// durationHistogram can add a whole group of pipelined requests at once, which a Prometheus histogram cannot.
type durationHistogram struct {
	buckets [len(durationBounds) + 1]atomic.Int64 // not cumulative; the last has no upper bound
	// micros is the sum. In nanoseconds, it would overflow within days with 100,000 requests in flight.
	micros atomic.Int64
}

func (h *durationHistogram) observe(d time.Duration, requests int64) {
	i := 0
	for i < len(durationBounds) && d > durationBounds[i] {
		i++
	}
	h.buckets[i].Add(requests)
	h.micros.Add(requests * (d + time.Microsecond/2).Microseconds())
}

// Durations is a histogram of the time from reading a request until it, and the requests that were read together with
// it, have been answered.
type Durations struct {
	Count   uint64
	Seconds float64
	// Buckets maps an upper bound in seconds to the number of requests that took at most that long.
	Buckets map[float64]uint64
}

// Durations yields the name and the histogram of each kind of request.
func (s *Server) Durations() iter.Seq2[string, Durations] {
	return func(yield func(string, Durations) bool) {
		for kind, name := range kindNames {
			h := &s.stats.durations[kind]
			d := Durations{Seconds: float64(h.micros.Load()) / 1e6, Buckets: make(map[float64]uint64, len(durationBounds))}
			for i := range h.buckets {
				d.Count += uint64(h.buckets[i].Load())
				if i < len(durationBounds) {
					d.Buckets[durationBounds[i].Seconds()] = d.Count
				}
			}
			if !yield(name, d) {
				return
			}
		}
	}
}

// ErrorKind describes a result other than success.
type ErrorKind struct {
	// Code is ZooKeeper's name for the result.
	Code string
	// Class is "expected" for a result on which recipes rely, "client" for a request that is invalid or not permitted,
	// and "server" for a valid request that the member could not serve.
	Class string
}

// codeConnectionLoss is never sent. A client reports it for each request that is unanswered when its connection ends.
const codeConnectionLoss code = -4

// errorKinds is indexed by the negated code.
var errorKinds = [...]ErrorKind{
	-codeNoNode:     {"NoNode", "expected"},
	-codeNodeExists: {"NodeExists", "expected"},
	-codeBadVersion: {"BadVersion", "expected"},
	-codeNotEmpty:   {"NotEmpty", "expected"},
	-codeNoWatcher:  {"NoWatcher", "expected"},

	-codeMarshallingError:        {"MarshallingError", "client"},
	-codeUnimplemented:           {"Unimplemented", "client"},
	-codeBadArguments:            {"BadArguments", "client"},
	-codeNoAuth:                  {"NoAuth", "client"},
	-codeNoChildrenForEphemerals: {"NoChildrenForEphemerals", "client"},
	-codeInvalidACL:              {"InvalidACL", "client"},
	-codeAuthFailed:              {"AuthFailed", "client"},
	-codeReconfigDisabled:        {"ReconfigDisabled", "client"},
	-codeLoginRequired:           {"SessionClosedRequireAuth", "client"},
	-codeQuotaExceeded:           {"QuotaExceeded", "client"},

	-codeSystemError:    {"SystemError", "server"},
	-codeConnectionLoss: {"ConnectionLoss", "server"},
}

// countResult counts the result of one request, unless it is a success.
func (s *Server) countResult(result code) {
	if result != codeOK {
		s.stats.errors[-result].Add(1)
	}
}

// Errors yields each kind of error and the number of requests that have ended with it.
func (s *Server) Errors() iter.Seq2[ErrorKind, int64] {
	return func(yield func(ErrorKind, int64) bool) {
		for i, kind := range errorKinds {
			if kind.Code != "" && !yield(kind, s.stats.errors[i].Load()) {
				return
			}
		}
	}
}

// disconnectReason says why the member has closed a connection. The protocol has no other way to report most failures.
type disconnectReason uint8

const (
	reasonUnavailable disconnectReason = iota
	reasonOverload
	reasonInternal
	reasonSessionEnded
	reasonSlowClient
	reasonRejected
	reasonOrdinary // the client has left, or the member is shutting down; not counted
)

var reasonNames = [reasonOrdinary]string{
	reasonUnavailable: "unavailable", reasonOverload: "overload", reasonInternal: "internal",
	reasonSessionEnded: "session_ended", reasonSlowClient: "slow_client", reasonRejected: "rejected",
}

// These errors wrap errClosed, so they are counted but not logged.
var (
	errSick       = fmt.Errorf("%w: the member is sick", errClosed)
	errSlowClient = fmt.Errorf("%w: the client is silent or does not read", errClosed)
	errPanicked   = fmt.Errorf("%w: a request has caused a panic", errClosed)
)

func reasonFor(err error) disconnectReason {
	switch {
	case errors.Is(err, errSick), errors.Is(err, errNotRenewed), errors.Is(err, errEventsLost):
		return reasonUnavailable
	case errors.Is(err, errSlowClient), errors.Is(err, errTooManyEvents):
		return reasonSlowClient
	case errors.Is(err, errPanicked):
		return reasonInternal
	case errors.Is(err, errClosed):
		return reasonOrdinary
	}
	switch service.ErrorOf(err).Code {
	case service.NoLeader, service.Behind, service.OutcomeUnknown, service.DiskFull:
		return reasonUnavailable
	case service.Throttled:
		return reasonOverload
	case service.SessionExpired, service.SessionMoved:
		return reasonSessionEnded
	case service.ShuttingDown:
		return reasonOrdinary
	}
	return reasonRejected
}

// countDisconnect counts a connection that err has ended. If the member is at fault, it also counts the lost requests.
func (c *conn) countDisconnect(err error) {
	reason := reasonFor(err)
	if reason == reasonOrdinary {
		return
	}
	c.server.stats.disconnects[reason].Add(1)
	if reason == reasonUnavailable || reason == reasonOverload || reason == reasonInternal {
		c.server.stats.errors[-codeConnectionLoss].Add(c.outstanding())
	}
}

// Disconnects yields each reason and the number of connections that the server has closed or refused for it.
func (s *Server) Disconnects() iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		for reason, name := range reasonNames {
			if !yield(name, s.stats.disconnects[reason].Load()) {
				return
			}
		}
	}
}

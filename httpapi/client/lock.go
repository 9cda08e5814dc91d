package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"holt/httpapi/wire"
)

const (
	locksPrefix = "/v1/locks"
	// leaveTime is longer than a member has a write under way.
	leaveTime = 15 * time.Second
	// watchTime is how long one look at a lock's znode lasts.
	watchTime = 4 * time.Minute
	// shortHold is how long a lock is held before it is watched: most are given back sooner.
	shortHold = time.Second
)

// LockOptions say how a session holds a lock. The zero LockOptions hold it alone.
type LockOptions struct {
	// Data is shown to everybody who looks at the lock.
	Data []byte
	// Shared lets others hold it as well who share it.
	Shared bool
	// Limit is how many may share it, the same for all of them; 0 for any number. With a Limit the lock is Shared.
	Limit int
	// Try gives up at once where the lock is not free: the error is Locked.
	Try bool
}

// Held is a lock that a session holds.
type Held struct {
	// Path is the znode that stands for it.
	Path string
	// Token is greater than that of every holder before, if the lock is not shared. Give it to what the lock guards, and have that refuse a token less
	// than the greatest it has seen: then nothing is lost even when a holder was stopped and comes back too late.
	Token uint64

	session *Session
	lock    string
	holder  string // unique to this acquisition, so a delayed release cannot affect a later one
	key     string // the idempotency key of the acquisition, so a delayed request cannot take the lock again after Unlock
	ctx     context.Context
	end     context.CancelCauseFunc
}

// Lock waits until the session holds a lock, a znode that need not exist, or ctx ends. Those who wait get it in the order in which they came. Each call
// stands in the queue for itself, so it also keeps the goroutines of one session apart. The place in the queue outlives members and
// connections.
func (s *Session) Lock(ctx context.Context, path string, how LockOptions) (*Held, error) {
	h := &Held{session: s, lock: path, holder: rand.Text()}
	if !s.own.keyless {
		h.key = rand.Text()
	}
	for {
		turn, err := h.ask(ctx, how)
		if h.key != "" && errors.Is(err, BadArguments) {
			h.key = "" // members of earlier versions reject an idempotency key on this route
			turn, err = h.ask(ctx, how)
		}
		if err == nil {
			err = s.Err() // the answer may have come too late
		}
		switch {
		case err == nil && turn.Held:
			return h.begin(ctx, turn), nil
		case err == nil && !how.Try && ctx.Err() == nil:
			continue // a request waits for some time only
		}
		go h.leave(context.WithoutCancel(ctx), err == nil)
		switch {
		case ctx.Err() != nil:
			return nil, fmt.Errorf("waiting for %s: %w", path, context.Cause(ctx))
		case err != nil:
			return nil, err
		}
		return nil, h.locked(turn)
	}
}

// ask asks for the lock once.
func (h *Held) ask(ctx context.Context, how LockOptions) (*wire.LockTurn, error) {
	q := h.call(http.MethodPost)
	q.key = h.key
	q.body, q.header = how.Data, map[string]string{"Content-Type": rawData}
	if how.Shared {
		q.query.Set("mode", "shared")
	}
	if how.Limit > 0 {
		q.query.Set("limit", strconv.Itoa(how.Limit))
	}
	if !how.Try {
		q.query.Set("wait", longPoll.String())
		q.within, q.each = longPoll+h.session.own.timeout, longPoll+h.session.own.timeout/2
	}
	return ask[wire.LockTurn](ctx, h.session.own, q)
}

// call is one that may be sent again, whatever became of it: the holder has one place in the queue, or none.
func (h *Held) call(method string) *call {
	return &call{method: method, prefix: locksPrefix, path: h.lock, query: url.Values{"holder": {h.holder}}, write: true, again: true, limit: MaxJSONAnswer}
}

func (h *Held) begin(ctx context.Context, turn *wire.LockTurn) *Held {
	h.Path, h.Token = turn.Path, turn.FencingToken
	h.ctx, h.end = context.WithCancelCause(context.WithoutCancel(ctx))
	go h.guard()
	return h
}

// guard ends the context when the lock is lost.
func (h *Held) guard() {
	timer := time.NewTimer(shortHold)
	defer timer.Stop()
	for {
		select {
		case <-h.session.lost:
			h.end(h.session.Err())
		case <-h.session.ended:
			h.end(over("it was closed", nil))
		case <-timer.C:
			go h.watch()
			continue
		case <-h.ctx.Done():
		}
		return
	}
}

// watch ends the context when somebody deletes the znode that stands for the lock. Others may hold it by then.
func (h *Held) watch() {
	tag := "0." + strconv.FormatUint(h.Token, 10)
	for round := 0; h.ctx.Err() == nil; round++ {
		z, err := h.session.own.Await(h.ctx, h.Path, tag, watchTime)
		switch {
		case err == nil:
			tag, round = z.Tag, 0
		case errors.Is(err, NoNode):
			h.end(err)
		case errors.Is(err, NotModified):
			round = 0
		default:
			pause(h.ctx, round, 0)
		}
	}
}

// Context ends when the lock is lost or given back. It ends before the servers could give the lock to another because the session was not renewed; if
// somebody deletes the lock's znode by hand, a moment after. Its cause says why.
func (h *Held) Context() context.Context { return h.ctx }

// Unlock gives the lock back. NoNode says that it had been lost before. After any other error the session may hold it still: Unlock again, or close the
// session.
func (h *Held) Unlock(ctx context.Context) error {
	h.end(context.Canceled)
	_, err := h.session.own.do(ctx, h.call(http.MethodDelete))
	var e *Error
	if errors.As(err, &e) && e.Code() == NoNode && e.doubted {
		return nil // that was this very call, whose first answer was lost
	}
	return err
}

// leave gives back a place that nobody waits in any more. Where the last request for it had no answer, that may be on its way still, so it is looked
// for again until no member can have it. What cannot be given back goes with the session.
func (h *Held) leave(ctx context.Context, answered bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-h.session.ended:
			cancel()
		case <-ctx.Done():
		}
	}()
	looks := []time.Duration{0, time.Second, 4 * time.Second, leaveTime}
	if answered {
		looks = looks[:1]
	}
	for _, wait := range looks {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		for round := 0; h.session.Err() == nil; round++ {
			_, err := h.session.own.do(ctx, h.call(http.MethodDelete))
			if err == nil || errors.Is(err, NoNode) || !pause(ctx, round, 0) {
				break
			}
		}
	}
}

// Locked is the error of a lock that is not free, where nobody was to wait for it.
const Locked = Code("locked")

func (h *Held) locked(turn *wire.LockTurn) error {
	e := &Error{Op: http.MethodPost + " " + locksPrefix}
	e.Problem = wire.Problem{Code: wire.Code(Locked), Title: "The lock is not free", Path: h.lock,
		Detail: "it is not free: " + strconv.Itoa(turn.Position) + " hold it or wait for it"}
	return e
}

package watch

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"holt/raftfsm/znode"
)

// runFlushTest runs test with a session that watches /a. It uses synctest, so the test can tell whether Flushed is blocked.
func runFlushTest(t *testing.T, test func(t *testing.T, r *rig, o znode.Owner)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		k, o := r.open(1)
		r.do(create("/a"), create("/b"))
		r.doAs(k, znode.AddWatchOp(znode.MustPath("/a"), znode.PersistentWatch))
		r.hub.Publish(r.State()) // 3
		synctest.Wait()
		test(t, r, o)
	})
}

// doAndDispatch applies a transaction, publishes the state and waits until the hub is idle.
func (r *rig) doAndDispatch(ops ...znode.Op) znode.Zxid {
	r.Helper()
	z := r.do(ops...)
	r.hub.Publish(r.State())
	synctest.Wait()
	return z
}

// startFlushed calls Flushed in a goroutine. ended reports whether the call has returned, and err receives its result.
func (r *rig) startFlushed(ctx context.Context, o znode.Owner, z znode.Zxid) (ended func() bool, err *error) {
	err = new(error)
	done := make(chan struct{})
	go func() {
		defer close(done)
		*err = r.hub.Flushed(ctx, o, z)
	}()
	return func() bool {
		synctest.Wait()
		select {
		case <-done:
			return true
		default:
			return false
		}
	}, err
}

func (r *rig) wantFlushed(what string, ended func() bool, want bool) {
	r.Helper()
	if ended() != want {
		r.Errorf("%s: Flushed() has returned = %t, want %t", what, !want, want)
	}
}

// Flushed blocks until the hub has reached the given zxid and the session's stream has called Sent for its events up to
// that zxid. Taking the events is not enough. For a session without a stream, it returns immediately.
func TestFlushedWaitsUntilTheSessionsEventsAreSent(t *testing.T) {
	runFlushTest(t, func(t *testing.T, r *rig, o znode.Owner) {
		z := r.Zxid()
		none, _ := r.startFlushed(t.Context(), o, z+1000)
		r.wantFlushed("no stream at all", none, true)
		s := r.subscribe(Filter{Session: o}, z)
		idle, _ := r.startFlushed(t.Context(), o, z)
		r.wantFlushed("nothing pending, never taken", idle, true)
		other, _ := r.startFlushed(t.Context(), o+1, z+1000)
		r.wantFlushed("another session", other, true)

		future, err := r.startFlushed(t.Context(), o, z+1)
		r.wantFlushed("ahead of the state", future, false)
		r.doAndDispatch(write("/a")) // z+1
		r.wantFlushed("pending", future, false)
		earlier, _ := r.startFlushed(t.Context(), o, z)
		r.wantFlushed("an earlier zxid", earlier, true)
		buf := make([]*Message, 4)
		s.Take(buf)
		r.wantFlushed("taken", future, false)
		s.Sent(z)
		r.wantFlushed("only an earlier zxid was sent", future, false)
		s.Sent(z + 1)
		r.wantFlushed("sent", future, true)
		if *err != nil {
			t.Errorf("Flushed() = %v, want nil", *err)
		}

		unwatched, _ := r.startFlushed(t.Context(), o, z+2)
		r.wantFlushed("ahead of the state", unwatched, false)
		r.doAndDispatch(write("/b")) // z+2
		r.wantFlushed("no event for the session", unwatched, true)
	})
}

// A stream may send its messages one at a time. Flushed waits only for those up to its zxid.
func TestFlushedInParts(t *testing.T) {
	runFlushTest(t, func(t *testing.T, r *rig, o znode.Owner) {
		z := r.Zxid()
		s := r.subscribe(Filter{Session: o}, z)
		far, _ := r.startFlushed(t.Context(), o, z+3)
		r.doAndDispatch(write("/a"))
		r.doAndDispatch(write("/b"))
		r.wantFlushed("not dispatched", far, false)
		r.doAndDispatch(write("/a"))
		first, _ := r.startFlushed(t.Context(), o, z+1)
		s.Take(make([]*Message, 4))
		r.wantFlushed("taken: the first", first, false)
		s.Sent(z + 1)
		r.wantFlushed("the first was sent: first", first, true)
		r.wantFlushed("the first was sent: all", far, false)
		s.Sent(z + 3)
		r.wantFlushed("all was sent", far, true)
	})
}

func TestFlushedWaitsForEveryOpenStreamOfTheSession(t *testing.T) {
	runFlushTest(t, func(t *testing.T, r *rig, o znode.Owner) {
		z := r.Zxid()
		one, two := r.subscribe(Filter{Session: o}, z), r.subscribe(Filter{Session: o}, z)
		r.subscribe(Filter{Paths: paths("/a"), Data: true}, z) // This subscription has no session.
		r.doAndDispatch(write("/a"))
		flushed, _ := r.startFlushed(t.Context(), o, z+1)
		buf := make([]*Message, 4)
		one.Take(buf)
		one.Sent(z + 1)
		r.wantFlushed("one of two", flushed, false)
		two.Take(buf)
		r.wantFlushed("the other has taken", flushed, false)
		two.Close()
		r.wantFlushed("the other has closed", flushed, true)
	})
}

// Flushed blocks until a session's lagging stream has read its events from the event buffer and sent them. If the buffer
// has dropped them, Flushed blocks until the stream has reported the loss.
func TestFlushedWaitsForALaggingStream(t *testing.T) {
	runFlushTest(t, func(t *testing.T, r *rig, o znode.Owner) {
		z := r.Zxid()
		r.doAndDispatch(write("/b"))
		s := r.subscribe(Filter{Session: o}, z)
		flushed, _ := r.startFlushed(t.Context(), o, z+1)
		r.wantFlushed("the event buffer has not been read", flushed, false)
		buf := make([]*Message, 2*MaxPending)
		s.Take(buf)
		r.wantFlushed("nothing was found", flushed, true)

		for range 2 * MaxPending {
			r.doAndDispatch(write("/a"))
		}
		early, _ := r.startFlushed(t.Context(), o, z+2)
		late, _ := r.startFlushed(t.Context(), o, r.Zxid())
		_, upTo, _ := s.Take(buf)
		s.Sent(upTo)
		r.wantFlushed("the queue was sent: early", early, true)
		r.wantFlushed("the queue was sent: late", late, false)
		_, upTo, _ = s.Take(buf)
		r.wantFlushed("the rest was taken", late, false)
		s.Sent(upTo)
		r.wantFlushed("the rest was sent", late, true)

		unwatched := r.doAndDispatch(write("/b"))
		for range znode.MaxEventBufferRecords + 2000 {
			r.do(write("/b"))
		}
		r.hub.Publish(r.State())
		synctest.Wait()
		sent, _ := r.startFlushed(t.Context(), o, unwatched)
		r.wantFlushed("before the loss", sent, true)
		lost, _ := r.startFlushed(t.Context(), o, z+500)
		r.wantFlushed("not known to be lost", lost, false)
		if n, upTo, gone := s.Take(buf); n != 0 || !gone {
			t.Errorf("Take() returned %d messages up to %d, lost = %t, want only a loss", n, upTo, gone)
		}
		r.wantFlushed("the loss has not been reported", lost, false)
		s.Sent(r.Zxid())
		r.wantFlushed("the loss was reported", lost, true)
	})
}

func TestPublishIgnoresAnOlderState(t *testing.T) {
	runFlushTest(t, func(t *testing.T, r *rig, o znode.Owner) {
		s, old := r.subscribe(filterOnA(), r.Zxid()), r.State()
		r.doAndDispatch(write("/a"))
		r.hub.Publish(old)
		synctest.Wait()
		if r.hub.upTo() != r.Zxid() {
			t.Errorf("after an older state was published, the hub is at zxid %d, want %d", r.hub.upTo(), r.Zxid())
		}
		r.doAndDispatch(write("/a"))
		r.want(s, lines(4, 5)...)
	})
}

// A blocked Flushed call returns context.Canceled when its context is canceled, and ErrClosed when the hub is closed.
// Neither call remains registered.
func TestFlushedReturnsOnCancelOrClose(t *testing.T) {
	runFlushTest(t, func(t *testing.T, r *rig, o znode.Owner) {
		r.subscribe(Filter{Session: o}, r.Zxid())
		ctx, cancel := context.WithCancel(t.Context())
		impatient, err := r.startFlushed(ctx, o, r.Zxid()+1)
		patient, err2 := r.startFlushed(t.Context(), o, r.Zxid()+1)
		cancel()
		r.wantFlushed("canceled", impatient, true)
		r.wantFlushed("not canceled", patient, false)
		r.hub.Close()
		r.wantFlushed("hub closed", patient, true)
		if !errors.Is(*err, context.Canceled) || !errors.Is(*err2, ErrClosed) {
			t.Errorf("the calls of Flushed() returned %v and %v, want canceled and closed", *err, *err2)
		}
		if f := &r.hub.flushes; f.n.Load() != 0 || len(f.undispatched)+len(f.session) != 0 {
			t.Errorf("after both Flushed() calls returned, the hub counts %d calls and has %d undispatched and %d session entries, want none",
				f.n.Load(), len(f.undispatched), len(f.session))
		}
	})
}

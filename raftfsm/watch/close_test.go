package watch

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"testing"

	"holt/raftfsm/znode"
)

// A closed subscription returns no messages. A closed hub rejects new subscriptions, but existing ones can still be drained.
func TestClose(t *testing.T) {
	r := newRig(t)
	r.doAndPublish(create("/a"))
	s, other := r.subscribe(filterOnA(), 1), r.subscribe(filterOnA(), 0)
	r.doAndPublish(write("/a"))
	s.Close()
	s.Close()
	if n, upTo, lost := s.Take(make([]*Message, 9)); n != 0 || upTo != 1 || lost {
		t.Errorf("after Close(), Take() returned %d messages up to %d, lost = %t, want 0 up to 1 and no loss", n, upTo, lost)
	}
	if n, _ := r.hub.Streams(); n != 1 {
		t.Errorf("%d subscriptions remain, want 1", n)
	}
	select {
	case <-other.Done():
		t.Error("Done() was closed before the hub")
	default:
	}
	r.hub.Close()
	r.hub.Close()
	<-other.Done()
	r.want(other, "1: +/a", "2: =/a")
	r.do(write("/a"))
	r.hub.Publish(r.State())
	if _, err := r.hub.Subscribe(filterOnA(), 0); !errors.Is(err, ErrClosed) {
		t.Errorf("subscribing to a closed hub: %v, want ErrClosed", err)
	}
	other.Close()
	if n, _ := r.hub.Streams(); n != 0 || len(r.hub.index.at)+r.hub.index.n > 0 {
		t.Errorf("%d subscriptions and %d index entries are left, want none", n, len(r.hub.index.at)+r.hub.index.n)
	}
}

// Live and lagging subscriptions can be closed concurrently with Take and with dispatching, without leaks.
func TestCloseAtAnyTime(t *testing.T) {
	r := newRig(t)
	r.doAndPublish(create("/a"))
	for range 30 {
		for range 50 {
			r.do(write("/a"))
		}
		before := r.publish()
		var takers sync.WaitGroup
		for i := range znode.Zxid(8) {
			s := r.subscribe(filterOnA(), before-i%2*40)
			takers.Go(func() {
				buf := make([]*Message, 3)
				for n, upTo := 0, znode.Zxid(0); upTo < before+i*4; {
					n, upTo, _ = s.Take(buf)
					if n == 0 {
						runtime.Gosched()
					}
				}
				var closed sync.WaitGroup
				closed.Go(s.Close)
				for range 20 {
					s.Take(buf)
				}
				closed.Wait()
				_, closedAt, _ := s.Take(buf)
				if n, upTo, lost := s.Take(buf); n != 0 || upTo != closedAt || lost {
					t.Errorf("after Close(), Take() returned %d messages up to %d, lost = %t, want 0 up to %d and no loss", n, upTo, lost, closedAt)
				}
			})
		}
		for range 50 {
			r.doAndPublish(write("/a"))
		}
		takers.Wait()
	}
	if n, _ := r.hub.Streams(); n != 0 || len(r.hub.index.at) != 0 || r.hub.pending.Load() != 0 {
		t.Errorf("%d subscriptions, %d indexed paths and %d queued bytes are left, want none", n, len(r.hub.index.at), r.hub.pending.Load())
	}
}

// Subscribe returns ErrTooMany beyond MaxSubscriptions, and for a filter with more than MaxPaths paths. Closing a
// subscription frees its slot.
func TestSubscriptionsAndTheirPathsAreLimited(t *testing.T) {
	h := NewHub(Config{MaxSubscriptions: 2})
	defer h.Close()
	one, _ := h.Subscribe(filterOnA(), 0)
	h.Subscribe(Filter{Session: 3}, 0)
	if _, err := h.Subscribe(filterOnA(), 0); !errors.Is(err, ErrTooMany) {
		t.Errorf("Subscribe() beyond MaxSubscriptions = %v, want ErrTooMany", err)
	}
	one.Close()
	f := Filter{Paths: make([]znode.Path, MaxPaths+1)}
	if _, err := h.Subscribe(f, 0); !errors.Is(err, ErrTooMany) {
		t.Errorf("Subscribe() with too many paths = %v, want ErrTooMany", err)
	}
	f.Paths = f.Paths[1:]
	if _, err := h.Subscribe(f, 0); err != nil {
		t.Errorf("Subscribe() failed after a subscription was closed: %v", err)
	}
}

func TestAnIdleSubscriptionUsesAtMost400Bytes(t *testing.T) {
	r := newRig(t)
	const many = 10_000
	var filters []Filter
	for i := range many {
		filters = append(filters, Filter{Paths: paths(fmt.Sprintf("/app/service/%d", i)), Data: true})
	}
	subs := make([]*Subscription, 0, many)
	heap := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before := heap()
	for _, f := range filters {
		subs = append(subs, r.subscribe(f, 0))
	}
	each := (heap() - before) / many
	t.Logf("%d bytes", each)
	if each > 400 {
		t.Errorf("an idle subscription takes %d bytes, want at most 400", each)
	}
	runtime.KeepAlive(filters)
	for _, s := range subs {
		s.Close()
	}
}

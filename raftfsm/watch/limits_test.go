package watch

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"holt/raftfsm/znode"
)

// long creates a path of about 4,000 bytes with its ancestors, and returns it.
func (r *rig) long() string {
	r.Helper()
	p := "/long"
	r.do(create(p))
	for range 16 {
		p += "/" + strings.Repeat("x", 250)
		r.do(create(p))
	}
	return p
}

func repeated(n int, op znode.Op) (ops []znode.Op) {
	for range n {
		ops = append(ops, op)
	}
	return ops
}

// Slow streams that catch up on large records do not each keep a copy of those records in memory.
func TestCatchingUpIsCheap(t *testing.T) {
	const streams, limit = 8, 1 << 20
	r := newRig(t)
	big := r.long()
	from := r.Zxid()
	for range 3 {
		r.do(repeated(znode.BatchOps, write(big))...) // 4 MB each
	}
	r.publish()
	heap := func() uint64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before := heap()
	var held [streams][]*Message
	for i := range held {
		s := r.subscribe(Filter{Paths: paths("/"), Recursive: true, Data: true}, from)
		held[i] = make([]*Message, 32)
		if n, _, lost := s.Take(held[i]); n != 3 || lost {
			t.Fatalf("Take() returned %d messages, lost = %v, want 3 and no loss", n, lost)
		}
	}
	if each := (heap() - before) / streams; each > limit {
		t.Errorf("each stream holds %d bytes, want at most %d", each, limit)
	}
	runtime.KeepAlive(held)
}

// When many subscriptions match different large parts of a transaction, the hub does not build all the messages at
// once. Each subscription still receives its own.
func TestLargeMessagesAreNotAllBuiltAtOnce(t *testing.T) {
	for name, tt := range map[string]struct{ subs, events int }{
		"bytes": {40, znode.BatchOps - 40}, // 4 MB each
		"sets":  {200, znode.BatchOps - 200},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			big := "/long"
			if name == "bytes" {
				big = r.long()
			} else {
				r.do(create(big))
			}
			var ops []znode.Op
			for i := range tt.subs {
				own := fmt.Sprintf("/own%d", i)
				r.do(create(own))
				ops = append(ops, write(own))
			}
			r.publish()
			var subs []*Subscription
			for i := range tt.subs {
				f := Filter{Paths: paths("/long", fmt.Sprintf("/own%d", i)), Recursive: true, Data: true}
				subs = append(subs, r.subscribe(f, r.Zxid()))
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			z := r.doAndPublish(append(ops, repeated(tt.events, write(big))...)...)
			runtime.ReadMemStats(&after)
			if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 2*MaxPendingBytes {
				t.Errorf("dispatching allocated %d bytes, want at most %d", allocated, 2*MaxPendingBytes)
			}
			if n := cap(r.hub.matching.sets); n > maxRetainedSets {
				t.Errorf("the hub retains capacity for %d sets, want at most %d", n, maxRetainedSets)
			}
			for i, s := range subs {
				var buf [4]*Message
				n, upTo, lost := s.Take(buf[:])
				if n != 1 || upTo != z || lost {
					t.Fatalf("subscription %d received %d messages up to %d, lost = %v, want 1 up to %d and no loss", i, n, upTo, lost, z)
				}
				if buf[0].Zxid != z || len(buf[0].Events) != tt.events+1 {
					t.Fatalf("subscription %d received %d events at zxid %d, want %d at %d", i, len(buf[0].Events), buf[0].Zxid, tt.events+1, z)
				}
				if p := buf[0].Events[0].Path.String(); p != fmt.Sprintf("/own%d", i) {
					t.Fatalf("subscription %d received an event for %s, want its own path", i, p)
				}
			}
		})
	}
}

// Subscribe returns ErrTooMany if all subscriptions together would exceed MaxAllPaths. Subscriptions with at most FewPaths
// paths are exempt, because the limit on subscriptions already bounds them.
func TestTotalNumberOfPathsIsLimited(t *testing.T) {
	r := newRig(t)
	names := make([]string, MaxPaths)
	for i := range names {
		names[i] = fmt.Sprintf("/%d", i)
	}
	f := Filter{Paths: paths(names...), Data: true}
	var subs []*Subscription
	for range MaxAllPaths / MaxPaths {
		subs = append(subs, r.subscribe(f, 0))
	}
	more := f
	more.Paths = f.Paths[:FewPaths+1]
	if _, err := r.hub.Subscribe(more, 0); err != ErrTooMany {
		t.Errorf("Subscribe() beyond MaxAllPaths = %v, want ErrTooMany", err)
	}
	r.subscribe(Filter{Session: 1}, 0)
	r.subscribe(Filter{Paths: f.Paths[:FewPaths], Data: true}, 0).Close() // A small subscription is still accepted.
	subs[0].Close()
	r.subscribe(f, 0)
}

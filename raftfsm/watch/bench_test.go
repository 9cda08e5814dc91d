package watch

import (
	"fmt"
	"runtime"
	"testing"

	"holt/raftfsm/znode"
)

// benchRig returns a rig with the znode /a, and one subscription for each path.
func benchRig(b *testing.B, watched ...string) (*rig, []*Subscription) {
	r := newRig(b)
	r.doAndPublish(create("/a"))
	var subs []*Subscription
	for _, p := range watched {
		subs = append(subs, r.subscribe(Filter{Paths: paths(p), Data: true, Children: true}, r.Zxid()))
	}
	return r, subs
}

// published publishes s and waits until it is dispatched. The state is prepared in advance, so that only the hub is measured.
func (r *rig) published(s *znode.State) {
	r.hub.Publish(s)
	for r.hub.upTo() < s.Zxid {
		runtime.Gosched()
	}
}

// states writes /a n times and returns the state after each write.
func (r *rig) states(n int) (states []*znode.State) {
	for range n {
		r.do(write("/a"))
		states = append(states, r.State())
	}
	return states
}

// run publishes b.N states and calls drain after each. Creating the states is not timed.
func (r *rig) run(b *testing.B, drain func()) {
	const at = 1000
	b.ReportAllocs()
	b.ResetTimer()
	for done := 0; done < b.N; done += at {
		b.StopTimer()
		states := r.states(min(at, b.N-done))
		b.StartTimer()
		for _, s := range states {
			r.published(s)
			drain()
		}
	}
}

// BenchmarkFanOut5000 measures the time to queue one write for 5,000 subscriptions.
func BenchmarkFanOut5000(b *testing.B) {
	all := make([]string, 5000)
	for i := range all {
		all[i] = "/a"
	}
	r, subs := benchRig(b, all...)
	buf := make([]*Message, 8)
	r.run(b, func() {
		b.StopTimer()
		for _, s := range subs {
			<-s.Ready()
			if n, _, _ := s.Take(buf); n != 1 {
				b.Fatalf("Take() returned %d messages, want 1", n)
			}
		}
		b.StartTimer()
	})
}

// BenchmarkFanOut5000Taken measures the time until 5,000 waiting goroutines have all received one write.
func BenchmarkFanOut5000Taken(b *testing.B) {
	all := make([]string, 5000)
	for i := range all {
		all[i] = "/a"
	}
	r, subs := benchRig(b, all...)
	taken := make(chan struct{}, len(subs))
	for _, s := range subs {
		go func() {
			buf := make([]*Message, 8)
			for {
				select {
				case <-s.Ready():
				case <-s.Done():
					return
				}
				if n, _, _ := s.Take(buf); n > 0 {
					taken <- struct{}{}
				}
			}
		}()
	}
	r.run(b, func() {
		for range subs {
			<-taken
		}
	})
}

func BenchmarkPublishWithoutSubscriptions(b *testing.B) {
	r, _ := benchRig(b)
	r.run(b, func() {})
}

// BenchmarkPublishOtherPaths measures a write that matches none of 10,000 subscriptions.
func BenchmarkPublishOtherPaths(b *testing.B) {
	var others []string
	for i := range 10_000 {
		others = append(others, fmt.Sprintf("/app/%d/a", i))
	}
	r, _ := benchRig(b, others...)
	r.run(b, func() {})
}

// BenchmarkPublishOnly measures the cost of Publish to its caller.
func BenchmarkPublishOnly(b *testing.B) {
	r, _ := benchRig(b, "/a")
	s := r.State()
	for b.Loop() {
		r.hub.Publish(s)
	}
}

package watch

import (
	"slices"
	"sync"
	"testing"

	"holt/raftfsm/znode"
)

// If a subscription's SetPush callback succeeds, the callback takes every message and the Ready channel is not signaled.
func TestEverySubscriptionIsPushedEveryMessageWithoutBeingWoken(t *testing.T) {
	const subscriptions, writes = 5 * pushBatch, 20
	r := newRig(t)
	r.doAndPublish(create("/a"))
	var mu sync.Mutex // guards taken, and serializes the calls of Take
	taken := make(map[*Subscription]int)
	for range subscriptions {
		s := r.subscribe(filterOnA(), 1)
		s.SetPush(func() bool {
			mu.Lock()
			defer mu.Unlock()
			n, _, _ := s.Take(make([]*Message, writes))
			taken[s] += n
			return true
		})
	}
	for range writes {
		r.doAndPublish(write("/a"))
	}
	r.hub.Close() // It waits for the workers.
	if len(taken) != subscriptions {
		t.Errorf("%d of %d subscriptions had their callback called, want all", len(taken), subscriptions)
	}
	for s, n := range taken {
		if woken := ready(s); n != writes || woken {
			t.Fatalf("a subscription took %d of %d messages; woken: %t, want all messages without a wakeup", n, writes, woken)
		}
	}
}

// The Ready channel is signaled if the SetPush callback fails, or if the callback is skipped because the message has more
// than maxPushedEvents events.
func TestTheSubscriberIsWokenIfAMessageIsNotPushed(t *testing.T) {
	tests := []struct {
		name       string
		events     int
		wantPushes int
	}{
		{"the push fails", 1, 1},
		{"the message is large", maxPushedEvents + 1, 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r := newRig(t)
			r.doAndPublish(create("/a"))
			s, pushes := r.subscribe(filterOnA(), 1), 0
			s.SetPush(func() bool { pushes++; return false })
			r.doAndPublish(slices.Repeat([]znode.Op{write("/a")}, tt.events)...)
			r.hub.Close()
			if woken := ready(s); pushes != tt.wantPushes || !woken {
				t.Errorf("got %d pushes, want %d; woken = %t, want true", pushes, tt.wantPushes, woken)
			}
		})
	}
}

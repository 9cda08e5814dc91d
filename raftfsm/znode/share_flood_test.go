package znode

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"holt/tests/tier"
)

// countReachable returns the number of pointers whose memory a garbage collection does not free.
func countReachable(pointers []weak.Pointer[byte]) (n int) {
	runtime.GC()
	for _, p := range pointers {
		if p.Value() != nil {
			n++
		}
	}
	return n
}

// The garbage collector frees large records once the event buffer has evicted them.
func TestEvictedLargeRecordsAreFreed(t *testing.T) {
	var h EventBuffer
	limits := retention{eventBytes: 100 * chunkBytes, eventRecords: MaxEventBufferRecords}
	event := Event{Type: NodeDataChanged, Path: path(long(MaxPathBytes))}
	add := func(events int) {
		h.add(&Record{Zxid: h.tail.last + 1, Events: slices.Repeat([]Event{event}, events)}, &limits)
	}
	for range 70 {
		add(1)
	}
	h.full = slices.Grow(h.full, 20) // Appending leaves such spare capacity.
	var records []weak.Pointer[byte]
	for range 12 {
		add(40)
		records = append(records, weak.Make(&h.tail.b[0]))
	}
	if got := countReachable(records); got != h.Len() {
		t.Errorf("%d large records are in memory, want the %d that the event buffer holds", got, h.Len())
	}
}

// An outcome is the stored result of a write with an idempotency key. The garbage collector frees large ones once they
// have left their queue.
func TestEvictedLargeOutcomesAreFreed(t *testing.T) {
	const large = 8
	var q outcomeQueue
	var chunks []weak.Pointer[byte]
	for range large {
		q.push(outcome{body: make([]byte, 20*chunkBytes)})
		chunks = append(chunks, weak.Make(&q.tail[0]))
	}
	for range 10 * large {
		q.push(outcome{body: make([]byte, chunkBytes)})
	}
	for range large {
		q.pop()
	}
	if got := countReachable(chunks); got != 0 {
		t.Errorf("%d evicted outcomes are still in memory, want 0", got)
	}
	runtime.KeepAlive(&q)
}

// Each matching recursive watch counts towards maxTold, a transaction's limit on notifications, although a session is
// notified only once of each event. Beyond the limit, notifications stop and the event buffer is emptied.
func TestNestedWatchesOfOneSessionCountTowardsTheLimitOnNotifications(t *testing.T) {
	tier.Slow(t)
	const depth, sessions = 100, 20
	r := newRigWith(t, Version9Rules)
	leaf := PutOp(path(strings.Repeat("/a", depth)), "")
	leaf.Parents = true
	r.do(leaf)
	for i := range sessions {
		name := fmt.Sprint(i)
		r.Apply(openAs("search", name))
		for p := leaf.Path; !p.IsRoot(); p = p.Parent() {
			r.doInSession(name, AddWatchOp(p, PersistentRecursive))
		}
	}
	const enough = maxTold/(depth*sessions) + 1
	r.do(slices.Repeat([]Op{leaf}, 2*enough)...)
	if got := r.Fired(); got != enough*sessions || r.eventBuffer.Floor() != r.Zxid() {
		t.Errorf("the transaction caused %d notifications and left the event buffer with floor %d, want %d and %d", got, r.eventBuffer.Floor(), enough*sessions, r.Zxid())
	}
}

// Replaced access policies are kept to authorize reads of past states. When policy changes in two subtrees together
// exceed MaxFormerPolicyBytes, their past becomes unreadable, but the owner of a third subtree can still read its own.
func TestTwoSubtreesThatFloodTheFormerPoliciesCloseOnlyTheirOwnHistory(t *testing.T) {
	tier.Slow(t)
	r := newPolicyRig(t)
	r.grant("/teams/pay", "pay")
	early := r.Zxid()
	name := strings.Repeat("x", 60_000)
	r.grant("/teams/ads/"+name, "ads")
	r.grant("/teams/ads/"+name, "")
	for n := range MaxFormerPolicyBytes / len(name) {
		r.grant(fmt.Sprint("/teams/search/", n, name), "search")
		r.grant(fmt.Sprint("/teams/mail/", n, name), "search")
	}
	s := decode(t, r.encoded())
	for _, p := range []string{"/teams/search/key", "/teams/mail/key"} {
		if s.CouldRead(callerNamed(t, "search"), path(p), early) {
			t.Errorf("CouldRead(search, %s) = true after the policy changes in that subtree, want false", p)
		}
	}
	if !s.CouldRead(callerNamed(t, "pay"), path("/teams/pay/key"), early) {
		t.Error("CouldRead(pay, /teams/pay/key) = false after policy changes in other subtrees, want true")
	}
}

// BenchmarkWatchesThatDoNotFire should take the same time for any number of watches.
func BenchmarkWatchesThatDoNotFire(b *testing.B) {
	for _, watches := range []int{1, 10_000} {
		b.Run(fmt.Sprint(watches), func(b *testing.B) {
			r := newRigWith(b, Version9Rules)
			r.do(create("/a"))
			for i := range watches {
				r.Apply(openAs("search", fmt.Sprint(i)))
				r.doInSession(fmt.Sprint(i), AddWatchOp(path("/a"), ChildrenWatch))
			}
			txn := transaction([]Op{PutOp(path("/a"), "")})
			for b.Loop() {
				r.Apply(txn)
			}
		})
	}
}

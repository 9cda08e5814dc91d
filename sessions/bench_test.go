package sessions

import (
	"context"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// newBenchTracker returns a leader's tracker with the given number of sessions, none of which expires during a benchmark.
func newBenchTracker(b *testing.B, sessions int) (*fake, *tracker) {
	f := cluster(b, 1)
	b.Cleanup(f.close)
	for i := range sessions {
		f.machine.Apply(&znode.Txn{Ops: []znode.Op{znode.OpenSessionOp(key(i), 3_600_000)}})
	}
	f.state.Store(f.machine.State())
	f.lead(0)
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	for f.members[0].leaseCount() < sessions {
		<-ticker.C
	}
	return f, f.members[0].leases.tracker
}

const benchSessions = 100_000

// BenchmarkTouch measures one renewal on a leader with 100,000 sessions.
func BenchmarkTouch(b *testing.B) {
	_, t := newBenchTracker(b, benchSessions)
	keys := make([]znode.SessionKey, benchSessions)
	for i := range keys {
		keys[i] = key(i)
	}
	b.ResetTimer()
	for i := 0; b.Loop(); i++ {
		at := i * 7919 % benchSessions
		if err := t.touch(keys[at : at+1]); err != nil {
			b.Fatalf("touch() of session %d = %v, want nil", at, err)
		}
	}
}

// BenchmarkKeepaliveBatch measures how long the leader takes to decode, record, confirm and respond to a full batch.
func BenchmarkKeepaliveBatch(b *testing.B) {
	f, _ := newBenchTracker(b, benchSessions)
	keys := make([]znode.SessionKey, MaxBatch)
	for i := range keys {
		keys[i] = key(i * 7919 % benchSessions)
	}
	payload := appendKeys(nil, kindRenew, keys)
	for b.Loop() {
		answer, err := f.members[0].leases.OnAsk(b.Context(), payload)
		if err != nil {
			b.Fatalf("OnAsk() with a full batch = %v, want nil", err)
		}
		if answers, err := decodeReplies(answer, kindRenew); err != nil || len(answers) != MaxBatch || answers[0].status != statusAlive {
			b.Fatalf("decodeReplies() = %d replies that start with %+v, %v, want %d that start with a live session", len(answers), answers[:min(1, len(answers))], err, MaxBatch)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/MaxBatch, "ns/key")
}

// BenchmarkGather measures the batcher's cost per single-session caller, in batches of 1,000 and without a leader.
func BenchmarkGather(b *testing.B) {
	a := newBatcher(func(_ context.Context, keys []znode.SessionKey, _ bool) ([]leaseReply, error) {
		answers := make([]leaseReply, len(keys))
		for i := range answers {
			answers[i].status = statusAlive
		}
		return answers, nil
	})
	keys := make([]znode.SessionKey, 1000)
	for i := range keys {
		keys[i] = key(i)
	}
	for i := 0; b.Loop(); i++ {
		c := &caller{leases: make([]command.Lease, 1), missing: 1, done: make(chan struct{})}
		if err := a.add(c, keys[i%1000:i%1000+1], batchGap); err != nil {
			b.Fatalf("add() = %v, want nil", err)
		}
		if i%1000 == 999 {
			a.sendBatch(b.Context())
		}
	}
}

// BenchmarkExpire10000 measures the time to expire 10,000 sessions with the same deadline, with a log latency of 1 ms.
// The result includes up to one tick of waiting.
func BenchmarkExpire10000(b *testing.B) {
	const sessions, timeout = 10_000, 100 * time.Millisecond
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	for b.Loop() {
		b.StopTimer()
		f := cluster(b, 1)
		m := f.members[0]
		m.set(func(m *member) {
			m.latency = time.Millisecond
			m.confirm = func(context.Context) error { return command.ErrNoLeader } // No session may expire before all are open.
		})
		f.lead(0)
		for i := range sessions {
			f.open(i, timeout)
		}
		m.set(func(m *member) { m.confirm = nil })
		for t := m.leases.tracker; ; <-ticker.C {
			t.mu.Lock()
			granted := t.leading != nil && !t.stalled
			t.mu.Unlock()
			if granted {
				break
			}
		}
		<-time.After(timeout)
		b.StartTimer()
		for f.lenEnded() < sessions {
			<-ticker.C
		}
		b.StopTimer()
		f.close()
		b.StartTimer()
	}
}

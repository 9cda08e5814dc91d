package sessions

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// fakeLeader records the batcher's requests, and responds as the test configures it.
type fakeLeader struct {
	mu          sync.Mutex // guards the fields below
	requests    []recordedRequest
	maxInFlight int
	inFlight    int
	latency     time.Duration
	err         error
	status      replyStatus
}

type recordedRequest struct {
	at        time.Time
	owners    int
	waitedFor bool
}

func (o *fakeLeader) ask(ctx context.Context, owners []znode.Owner, waitedFor bool) ([]leaseReply, error) {
	o.mu.Lock()
	o.requests = append(o.requests, recordedRequest{time.Now(), len(owners), waitedFor})
	o.inFlight++
	o.maxInFlight = max(o.maxInFlight, o.inFlight)
	latency := o.latency
	o.mu.Unlock()
	sleep(ctx, latency)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.inFlight--
	if o.err != nil || ctx.Err() != nil {
		return nil, errors.Join(command.ErrNoLeader, o.err)
	}
	replies := make([]leaseReply, len(owners))
	for i, owner := range owners {
		replies[i] = leaseReply{statusAlive, command.Lease{Owner: owner, Alive: true}}
		if o.status != 0 {
			replies[i].status = o.status
		}
	}
	return replies, nil
}

func (o *fakeLeader) set(change func(o *fakeLeader)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	change(o)
}

func (o *fakeLeader) recorded() []recordedRequest {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.requests
}

// runBatcherTest runs test with a batcher, and then checks that the batcher has no work left.
func runBatcherTest(t *testing.T, o *fakeLeader, test func(t *testing.T, a *batcher[znode.Owner])) {
	t.Helper()
	inVirtualTime(t, func(t *testing.T) {
		a := newBatcher(o.ask)
		ctx, cancel := context.WithCancel(t.Context())
		go a.run(ctx)
		test(t, a)
		o.set(func(o *fakeLeader) { o.err, o.status = nil, 0 })
		time.Sleep(10 * time.Second)
		a.mu.Lock()
		if a.waiting != 0 || a.abandoned != 0 || a.touches != 0 || len(a.pending) != 0 || len(a.queue) != 0 {
			t.Errorf("after the test: %d waiting, %d abandoned, %d touches, %d pending and %d queued, want all 0",
				a.waiting, a.abandoned, a.touches, len(a.pending), len(a.queue))
		}
		a.mu.Unlock()
		cancel()
		synctest.Wait()
	})
}

func ownersFrom(first, n int) []znode.Owner {
	owners := make([]znode.Owner, n)
	for i := range owners {
		owners[i] = znode.Owner(first + i)
	}
	return owners
}

// The batcher merges concurrent calls into lease requests to the leader. It sends one request at a time, batchGap
// apart, with up to MaxBatch sessions and no duplicates. An idle batcher sends a request immediately.
func TestRequestsAreBatched(t *testing.T) {
	o := &fakeLeader{latency: 10 * time.Millisecond}
	runBatcherTest(t, o, func(t *testing.T, a *batcher[znode.Owner]) {
		var wg sync.WaitGroup
		begin := time.Now()
		get := func(owners []znode.Owner) {
			wg.Go(func() {
				leases, err := a.get(t.Context(), owners)
				if err != nil {
					t.Errorf("get() of %d sessions from %s = %v, want nil", len(owners), owners[0], err)
					return
				}
				for i, l := range leases {
					if l.Owner != owners[i] {
						t.Errorf("got the lease of %s, want that of %s", l.Owner, owners[i])
					}
				}
			})
		}
		get(ownersFrom(1, 1))
		synctest.Wait()
		if n := len(o.recorded()); n != 1 || !o.recorded()[0].at.Equal(begin) {
			t.Errorf("after the first get(), the requests are %+v, want one at %v", o.recorded(), begin)
		}
		for range 2 {
			for i := range 250 {
				get(ownersFrom(100*i, 100))
			}
		}
		wg.Wait()
		got := o.recorded()
		for i, want := range []int{1, MaxBatch, MaxBatch, 5000} {
			if got[i].owners != want || !got[i].at.Equal(begin.Add(time.Duration(i)*batchGap)) {
				t.Errorf("request %d had %d sessions after %v, want %d after %v", i, got[i].owners, got[i].at.Sub(begin), want, time.Duration(i)*batchGap)
			}
		}
		if len(got) != 4 || o.maxInFlight != 1 {
			t.Errorf("sent %d requests, up to %d at a time, want 4 and 1", len(got), o.maxInFlight)
		}
		time.Sleep(time.Second)
		begin = time.Now()
		get(ownersFrom(1, 1))
		wg.Wait()
		if took := time.Since(begin); took != o.latency {
			t.Errorf("get() on an idle batcher took %v, want %v", took, o.latency)
		}
	})
}

// A caller waits for the next request, because one that is already in flight may have renewed the session before the call.
func TestCallerDoesNotJoinARequestInFlight(t *testing.T) {
	o := &fakeLeader{latency: time.Second}
	runBatcherTest(t, o, func(t *testing.T, a *batcher[znode.Owner]) {
		go func() { _, _ = a.get(t.Context(), ownersFrom(1, 1)) }()
		time.Sleep(500 * time.Millisecond)
		begin := time.Now()
		if _, err := a.get(t.Context(), ownersFrom(1, 1)); err != nil || time.Since(begin) != 1500*time.Millisecond {
			t.Errorf("get() took %v and returned %v, want 1.5s and no error", time.Since(begin), err)
		}
	})
}

// The batcher repeats a failed lease request, at most once per batchGap, until the leader responds. A caller whose
// deadline passes gets ErrNoLeader, and later requests omit the sessions that only it needed.
func TestRequestIsRetriedForCallersThatStillWait(t *testing.T) {
	for _, tt := range []struct {
		name   string
		err    error
		status replyStatus
	}{
		{"no leader", command.ErrNoLeader, 0},
		{"the leader asks for a retry", nil, statusRetry},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := &fakeLeader{err: tt.err, status: tt.status}
			runBatcherTest(t, o, func(t *testing.T, a *batcher[znode.Owner]) {
				short, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				go func() {
					time.Sleep(2 * time.Second)
					o.set(func(o *fakeLeader) { o.err, o.status = nil, 0 })
				}()
				shortErr := make(chan error)
				go func() { _, err := a.get(short, ownersFrom(1, 10)); shortErr <- err }()
				begin := time.Now()
				leases, err := a.get(t.Context(), ownersFrom(5, 10))
				if took := time.Since(begin); err != nil || !leases[9].Alive || took > 2*time.Second+batchGap {
					t.Errorf("after %v, get() = %v, %v, want live leases within %v", took, leases, err, 2*time.Second+batchGap)
				}
				if err := <-shortErr; err != command.ErrNoLeader {
					t.Errorf("get() with a short deadline = %v, want ErrNoLeader", err)
				}
				if n := len(o.recorded()); n > 1+int(2*time.Second/batchGap)+1 {
					t.Errorf("sent %d requests in two seconds, want at most one every %v", n, batchGap)
				}
				if got := o.recorded(); got[0].owners != 14 && got[1].owners != 14 || got[len(got)-1].owners != 10 {
					t.Errorf("the first requests are %+v and the last had %d sessions, want 14 in one of the first two and 10 in the last", got[:min(2, len(got))], got[len(got)-1].owners)
				}
			})
		})
	}
}

// Calls beyond MaxWaiting sessions are throttled. A canceled call frees its capacity.
func TestCallsBeyondMaxWaitingAreThrottled(t *testing.T) {
	o := &fakeLeader{err: command.ErrNoLeader, latency: 2 * time.Second}
	runBatcherTest(t, o, func(t *testing.T, a *batcher[znode.Owner]) {
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for i := range 10 {
			wg.Go(func() {
				if _, err := a.get(ctx, ownersFrom(i*MaxWaiting/10, MaxWaiting/10)); err != command.ErrNoLeader {
					t.Errorf("canceled get() = %v, want ErrNoLeader", err)
				}
			})
		}
		synctest.Wait()
		if _, err := a.get(t.Context(), ownersFrom(1, 1)); err != command.ErrThrottled {
			t.Errorf("get() beyond MaxWaiting = %v, want ErrThrottled", err)
		}
		if _, err := a.get(t.Context(), ownersFrom(1, MaxWaiting+1)); err != command.ErrThrottled {
			t.Errorf("get() of more than MaxWaiting sessions = %v, want ErrThrottled", err)
		}
		cancel()
		wg.Wait()
		// The first request is still in flight.
		for range 20 {
			canceled, cancel := context.WithCancel(t.Context())
			cancel()
			if _, err := a.get(canceled, ownersFrom(1, MaxWaiting/10)); err != command.ErrNoLeader {
				t.Errorf("canceled get() = %v, want ErrNoLeader", err)
			}
		}
		wg.Go(func() {
			if _, err := a.get(t.Context(), ownersFrom(1, MaxWaiting/2)); err != nil {
				t.Errorf("after the canceled calls, get() = %v, want nil because they have freed their capacity", err)
			}
		})
		synctest.Wait()
		o.set(func(o *fakeLeader) { o.err, o.latency = nil, 0 })
		wg.Wait()
	})
}

// Touches, which are renewals that no caller waits for, are sent with other requests or alone. They are deduplicated,
// limited to MaxTouches and never retried.
func TestTouchesAreBatched(t *testing.T) {
	o := &fakeLeader{latency: time.Second}
	runBatcherTest(t, o, func(t *testing.T, a *batcher[znode.Owner]) {
		for range 3 {
			a.touch(1)
		}
		synctest.Wait()
		for i := range 2 * MaxTouches {
			a.touch(znode.Owner(i))
			a.touch(znode.Owner(i))
		}
		if _, err := a.get(t.Context(), ownersFrom(3*MaxTouches, 1)); err != nil {
			t.Errorf("get() after more than MaxTouches touches = %v, want nil", err)
		}
		time.Sleep(5 * time.Second)
		got := o.recorded()
		if len(got) != 3 || got[0].owners != 1 || got[0].waitedFor || got[1].owners != MaxBatch || got[2].owners != 1 || !got[2].waitedFor {
			t.Errorf("requests = %+v, want 1 touch, then MaxBatch sessions, then 1 awaited session", got)
		}
		o.set(func(o *fakeLeader) { o.err = command.ErrNoLeader })
		a.touch(1)
		time.Sleep(5 * time.Second)
		if n := len(o.recorded()); n != 4 {
			t.Errorf("a failed touch caused %d requests, want 1", n-3)
		}
	})
}

// Close makes Keepalive calls that are waiting for a leader fail with ErrShuttingDown, and later Lookup calls too. A
// second Close and a Touch after Close are harmless.
func TestCloseFailsWaitingCallers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := cluster(t, 1) // without a leader
		var wg sync.WaitGroup
		for i := range 10 {
			wg.Go(func() {
				if _, err := f.members[0].leases.Keepalive(t.Context(), []znode.SessionKey{key(i), key(1)}); err != command.ErrShuttingDown {
					t.Errorf("Keepalive() = %v, want ErrShuttingDown", err)
				}
				if _, err := f.members[0].leases.Lookup(t.Context(), []znode.Owner{1}); err != command.ErrShuttingDown {
					t.Errorf("Lookup() = %v, want ErrShuttingDown", err)
				}
			})
		}
		time.Sleep(time.Second)
		f.close()
		wg.Wait()
		f.close() // again
		f.members[0].leases.Touch(key(1))
	})
}

// Keepalive returns ErrShuttingDown if the leader gets that error while it confirms its leadership.
func TestKeepaliveFailsWhenConfirmReportsAShutdown(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 1)
		defer f.close()
		f.members[0].set(func(m *member) { m.confirm = func(context.Context) error { return command.ErrShuttingDown } })
		if _, err := f.keepalive(0, 1, time.Hour); !errors.Is(err, command.ErrShuttingDown) {
			t.Errorf("Keepalive() = %v, want ErrShuttingDown", err)
		}
	})
}

// Before Start, Applied, Touch and Close are safe to call, and Keepalive and OnAsk fail with ErrNoLeader.
func TestLeasesThatWereNotStarted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		l := New(Config{})
		l.Applied([]command.SessionChange{{Session: &znode.Session{Owner: 1}, Kind: command.SessionOpened}})
		l.Touch(key(1))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := l.Keepalive(ctx, []znode.SessionKey{key(1)}); err != command.ErrNoLeader {
			t.Errorf("Keepalive() = %v, want ErrNoLeader", err)
		}
		if _, err := l.OnAsk(ctx, appendKeys(nil, kindRenew, []znode.SessionKey{key(1)})); !errors.Is(err, command.ErrNoLeader) {
			t.Errorf("OnAsk() = %v, want ErrNoLeader", err)
		}
		if err := l.Close(); err != nil {
			t.Errorf("Close() before Start() = %v, want nil", err)
		}
		l.Start(nil) // Start does nothing after Close.
	})
}

// After a request with at least minBusyBatch sessions, the batcher delays the next request for as long as the waiting
// caller allows, or until a caller arrives that allows no extra delay. After a smaller request, it waits only for
// batchGap.
func TestBusyBatcherWaitsForTheLeastPatientCaller(t *testing.T) {
	const patience = 200 * time.Millisecond
	for _, tt := range []struct {
		name     string
		previous int           // the size of the previous request
		hurried  time.Duration // when an ordinary caller arrives, or 0
		want     time.Duration
	}{
		{"after a small request", minBusyBatch - 1, 0, batchGap},
		{"after a large request", minBusyBatch, 0, patience},
		{"with an early ordinary caller", minBusyBatch, time.Millisecond, batchGap},
		{"with a late ordinary caller", minBusyBatch, patience / 2, patience / 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := &fakeLeader{}
			runBatcherTest(t, o, func(t *testing.T, b *batcher[znode.Owner]) {
				start := time.Now()
				b.get(t.Context(), ownersFrom(1, tt.previous))
				if tt.hurried > 0 {
					time.AfterFunc(tt.hurried, func() { b.get(t.Context(), ownersFrom(2, 1)) })
				}
				if _, err := b.getWithin(t.Context(), ownersFrom(1, 1), patience, nil); err != nil || time.Since(start) != tt.want {
					t.Errorf("getWithin() = %v after %v, want nil after %v", err, time.Since(start), tt.want)
				}
				if n := len(o.recorded()); n != 2 {
					t.Errorf("%d requests were sent, want 2", n)
				}
			})
		})
	}
}

func TestGetWithinReturnsErrNoLeaderWhenItsTimeoutChannelCloses(t *testing.T) {
	runBatcherTest(t, &fakeLeader{err: command.ErrNoLeader}, func(t *testing.T, b *batcher[znode.Owner]) {
		start, timeUp := time.Now(), make(chan struct{})
		time.AfterFunc(time.Second, func() { close(timeUp) })
		if _, err := b.getWithin(t.Context(), ownersFrom(1, 1), 0, timeUp); !errors.Is(err, command.ErrNoLeader) || time.Since(start) != time.Second {
			t.Errorf("getWithin() = %v after %v, want ErrNoLeader after 1s", err, time.Since(start))
		}
	})
}

// A queued keepalive and a queued touch are both sent with the next request, even if canceled calls fill the queue meanwhile.
func TestQueuedRenewalsSurviveAFloodOfCanceledCalls(t *testing.T) {
	o := &fakeLeader{latency: time.Second}
	runBatcherTest(t, o, func(t *testing.T, b *batcher[znode.Owner]) {
		b.touch(1)
		synctest.Wait()
		time.AfterFunc(tick, func() {
			b.touch(3)
			canceled, cancel := context.WithCancel(t.Context())
			cancel()
			for range 2 {
				_, _ = b.get(canceled, make([]znode.Owner, MaxWaiting/2))
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second+tick)
		defer cancel()
		if _, err := b.get(ctx, ownersFrom(2, 1)); err != nil || o.recorded()[1].owners != 2 {
			t.Errorf("get() = %v after the requests %+v, want nil and a second request for 2 sessions", err, o.recorded())
		}
	})
}

// Calls that fail on a sick member no longer count toward MaxWaiting, which runBatcherTest checks.
func TestFailedCallsFreeTheirCapacity(t *testing.T) {
	runBatcherTest(t, &fakeLeader{err: command.ErrSick, latency: time.Second}, func(t *testing.T, b *batcher[znode.Owner]) {
		for wait, want := range map[time.Duration]error{tick: command.ErrNoLeader, time.Minute: command.ErrSick} {
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			if _, err := b.get(ctx, ownersFrom(1, 2)); !errors.Is(err, want) {
				t.Errorf("get() with a timeout of %v = %v, want %v", wait, err, want)
			}
			cancel()
		}
	})
}

func TestCloseFailsACallerWhoseRequestIsInFlight(t *testing.T) {
	runBatcherTest(t, &fakeLeader{err: command.ErrNoLeader, latency: time.Second}, func(t *testing.T, b *batcher[znode.Owner]) {
		time.AfterFunc(tick, b.close)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := b.get(ctx, ownersFrom(1, 1)); !errors.Is(err, command.ErrShuttingDown) {
			t.Errorf("get() = %v, want ErrShuttingDown", err)
		}
	})
}

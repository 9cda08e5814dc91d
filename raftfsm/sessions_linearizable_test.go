package raftfsm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// The size of one run with many sessions.
const (
	manySessions      = 2000
	manySeeds         = 1
	manyFaultDuration = 12 * time.Second
	manyTimeout       = 2 * time.Second // the shortest; the longest is three times that

	// renewalRoundTrips limits a renewal through a follower. It waits for the batch in flight and then for its own, and each
	// batch takes a round trip to the leader and up to two for the confirmation.
	renewalRoundTrips = 6
)

// sessionClient is one session and its client's knowledge of it.
type sessionClient struct {
	holder
	rng       *rand.Rand
	stays     bool      // whether the client renews until the end of the test
	renewed   time.Time // when the last acknowledged renewal began
	ackedAt   time.Time // when that renewal was acknowledged
	tried     time.Time // when the last attempt ended
	acks      int
	endReason znode.Reason // why the session ended, if the client has learned of it
	closing   time.Time    // when its holder began to close it
	ephemeral []string     // the paths of the acknowledged creates
}

// live opens the session and renews it through random members until the time quiet, until finish is closed, or until
// the session is reported as ended.
func (n *sessionClient) live(c *servedCluster, quiet time.Time, finish <-chan struct{}) {
	n.openSession(c, finish)
	for n.owner != 0 && n.endReason == 0 {
		if time.Now().After(quiet) {
			n.leave(c)
			return
		}
		select {
		case <-finish:
			n.leave(c) // The faults have ended, so a close can succeed even if there was rarely a leader before.
			return
		case <-time.After(n.timeout * time.Duration(2+n.rng.IntN(4)) / 10):
		}
		i, began := n.rng.IntN(c.Len()), time.Now()
		within := time.Duration(100+n.rng.IntN(1500))*time.Millisecond + renewalRoundTrips*c.LongestRoundTrip()
		if n.rng.IntN(10) == 0 {
			n.create(c, i, within)
			continue
		}
		l, err := c.keepalive(n.holder, i, within)
		n.tried = time.Now()
		switch {
		case err != nil:
		case l.Alive:
			n.renewed, n.ackedAt = began, n.tried
			n.acks++
		default:
			n.endReason = l.Reason
		}
	}
}

// openSession opens the session through any member. It does not use a session whose creation had an unknown outcome.
func (n *sessionClient) openSession(c *servedCluster, finish <-chan struct{}) {
	for n.owner == 0 {
		select {
		case <-finish:
			return
		case <-time.After(time.Duration(n.rng.IntN(1000)) * time.Millisecond):
		}
		n.key, n.renewed = c.newKey(), time.Now()
		if r, err := c.proposeOp(n.rng.IntN(c.Len()), time.Second, znode.OpenSessionOp(n.key, n.timeout.Milliseconds())); err == nil && r.Code == znode.OK {
			n.owner, n.tried = r.Ops[0].Session.Owner, time.Now()
		}
	}
}

func (n *sessionClient) create(c *servedCluster, i int, within time.Duration) {
	p, began := fmt.Sprintf("/e/%s.%d", n.owner, len(n.ephemeral)), time.Now()
	r, err := c.proposeAs(n.holder, i, within, ephemeral(p))
	n.tried = time.Now()
	switch {
	case err != nil:
		n.ephemeral = append(n.ephemeral, "") // The create may have been applied, so skip this name.
	case r.Code == znode.OK:
		n.renewed, n.ackedAt = began, n.tried
		n.acks++
		n.ephemeral = append(n.ephemeral, p)
	case r.Code == znode.SessionExpired:
		n.endReason = znode.Expired
	}
}

// leave closes one session in eight. The others stop renewing.
func (n *sessionClient) leave(c *servedCluster) {
	if n.rng.IntN(8) > 0 {
		return
	}
	n.closing = time.Now()
	_, _ = c.proposeOp(n.rng.IntN(c.Len()), time.Second, znode.CloseSessionOp(n.key))
	n.tried = time.Now()
}

// trackTerms records the time of the last observed term change.
func (c *servedCluster) trackTerms(stop <-chan struct{}, changed *atomic.Pointer[time.Time]) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	last := uint64(0)
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		if l := c.Leader(); l < 0 {
			last = 0
		} else if n := c.Node(l); n != nil {
			if term := n.Stats().Term; term != last {
				now := time.Now()
				changed.Store(&now)
				last = term
			}
		}
	}
}

// Some of many sessions stop renewing while leaders crash, are partitioned and have slow disks. No session expires
// within its timeout of the last acknowledged renewal, all silent sessions expire in time once the faults stop, and
// none leaves an ephemeral behind.
func TestUnderFaultsNoSessionExpiresEarlyAndAllSilentOnesExpire(t *testing.T) {
	tier.Slow(t)
	for _, seed := range tier.Seeds(t, manySeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			cfg := raftfsmtest.Config{SnapshotBytes: 64 << 10, Network: raftfsmtest.RandomNetwork(seed)}
			withServedCluster(t, cfg, func(t *testing.T, c *servedCluster) { runManySessions(t, c, seed) })
		})
	}
}

func runManySessions(t *testing.T, c *servedCluster, seed uint64) {
	mustPropose(t, c.Cluster, 0, znode.CreateOp(path("/e"), "", znode.Persistent))
	finish, stop := make(chan struct{}), make(chan struct{})
	var changed atomic.Pointer[time.Time]
	var wg, watcher sync.WaitGroup
	watcher.Go(func() { c.trackTerms(stop, &changed) })
	all := make([]*sessionClient, manySessions)
	for k := range all {
		n := &sessionClient{rng: rand.New(rand.NewPCG(seed, uint64(100+k)))}
		n.timeout = manyTimeout + time.Duration(n.rng.IntN(int(2*manyTimeout/time.Millisecond)))*time.Millisecond
		n.stays = k%2 == 0
		all[k] = n
		quiet := time.Now().Add(time.Hour)
		if !n.stays {
			quiet = time.Now().Add(time.Duration(n.rng.Int64N(int64(manyFaultDuration))))
		}
		wg.Go(func() { n.live(c, quiet, finish) })
	}
	ctx, cancel := context.WithTimeout(context.Background(), manyFaultDuration)
	injectRandomFaults(ctx, c.Cluster, rand.New(rand.NewPCG(seed, 1)))
	cancel()
	c.repair()
	stableSince := time.Now()
	time.Sleep(4 * manyTimeout)
	done := time.Now()
	close(finish)
	wg.Wait()
	c.Eventually("all sessions end", func() bool { return c.Node(c.WaitLeader()).Stats().Sessions == 0 })
	if at := changed.Load(); at.After(stableSince) {
		stableSince = *at
	}
	close(stop)
	watcher.Wait()
	checkSessions(t, c, all, stableSince, done)
	if s := c.Converge(); s.Tree.Len() != 2 || s.Sessions.Len() != 0 || orphans(s) != nil {
		t.Errorf("%d znodes, %d sessions and orphans %v remain, want 2, 0 and none", s.Tree.Len(), s.Sessions.Len(), orphans(s))
	}
}

// checkSessions checks all sessions against their clients' records. From the time stableSince there was one reachable leader, and the
// remaining sessions were renewed until done.
func checkSessions(t *testing.T, c *servedCluster, all []*sessionClient, stableSince, done time.Time) {
	expired, closed, acks := 0, 0, 0
	ends := c.truth().Ends()
	for _, n := range all {
		if n.owner == 0 {
			continue
		}
		acks += n.acks
		at := c.ended(n.owner)
		end, over := ends[n.owner]
		switch {
		case !over || at.IsZero():
			t.Errorf("session %s has not ended although its client stopped renewing", n.owner)
			continue
		case end.Reason == znode.Closed:
			closed++
			if n.closing.IsZero() || at.Before(n.closing) {
				t.Errorf("session %s was closed before its client asked for that", n.owner)
			}
		case at.Before(n.renewed.Add(n.timeout)):
			t.Errorf("session %s with timeout %v expired only %v after an acknowledged renewal", n.owner, n.timeout, at.Sub(n.renewed))
		default:
			expired++
		}
		if n.endReason != 0 && n.endReason != end.Reason {
			t.Errorf("session %s ended with reason %s, but its client got %s", n.owner, end.Reason, n.endReason)
		}
		if n.stays && at.After(done) && n.ackedAt.Before(done.Add(-n.timeout*6/10-renewalRoundTrips*c.LongestRoundTrip())) {
			t.Errorf("session %s could not be renewed for %v, although the faults had ended", n.owner, done.Sub(n.ackedAt))
		}
		last := n.tried
		if last.Before(stableSince) {
			last = stableSince
		}
		if late := at.Sub(last.Add(n.timeout + grace)); late > 0 {
			t.Errorf("session %s with timeout %v ended %v too late", n.owner, n.timeout, late)
		}
		for _, p := range n.ephemeral {
			if p != "" && !end.Deleted[p] {
				t.Errorf("the ephemeral %s was not deleted with session %s", p, n.owner)
			}
		}
	}
	t.Logf("%d expired, %d were closed, %d renewals were acknowledged", expired, closed, acks)
	if expired < manySessions/2 || closed < 10 || acks < 2*manySessions {
		t.Errorf("the workload had %d expiries, %d closes and %d renewals, want at least %d, 10 and %d", expired, closed, acks, manySessions/2, 2*manySessions)
	}
}

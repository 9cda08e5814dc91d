package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// A read on any member sees every earlier write, including on non-voters and in an otherwise idle cluster.
func TestALinearizableReadSeesEveryWriteBeforeIt(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 3, NonVoters: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for i := range 60 {
			mustPropose(t, c, i%c.Len(), znode.PutOp(path("/a"), fmt.Sprint(i)))
			j := (i / c.Len()) % c.Len()
			s, err := linearizable(t, c, j, 5*time.Second)
			if err != nil || data(s, "/a") != fmt.Sprint(i) {
				t.Fatalf("after %s wrote %d, a read on %s returned %s, %v, want that value", c.Name(i%c.Len()), i, c.Name(j), describeData(s, "/a"), err)
			}
		}
	})
}

// Many readers share read index rounds while writers are active. Each sees all writes acknowledged before it began.
func TestConcurrentReadsSeeAllAcknowledgedWrites(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		var mu sync.Mutex // guards acked
		var acked znode.Zxid
		var wg sync.WaitGroup
		stop := make(chan struct{})
		for i := range 30 {
			wg.Go(func() {
				for k := 0; ; k++ {
					select {
					case <-stop:
						return
					default:
					}
					if i%3 == 0 {
						r, err := propose(t, c, i%c.Len(), time.Minute, znode.PutOp(path(fmt.Sprintf("/w%d", i)), fmt.Sprint(k)))
						if err != nil {
							t.Errorf("Propose() = %v, want nil", err)
							return
						}
						mu.Lock()
						acked = max(acked, r.Zxid)
						mu.Unlock()
						time.Sleep(time.Millisecond)
						continue
					}
					mu.Lock()
					want := acked
					mu.Unlock()
					s, err := linearizable(t, c, i/3%c.Len(), time.Minute)
					if err != nil || s.Zxid < want {
						t.Errorf("a read on %s returned %s, %v, want at least the acknowledged zxid %d", c.Name(i/3%c.Len()), describeData(s, "/w0"), err, want)
						return
					}
					time.Sleep(time.Millisecond)
				}
			})
		}
		time.Sleep(200 * time.Millisecond)
		close(stop)
		wg.Wait()
		if acked < 100 {
			t.Errorf("only %d writes were acknowledged, want at least 100", acked)
		}
	})
}

// A leader and two non-voters are cut off from the other voters. Linearizable reads on all three fail with ErrNoLeader,
// even before the leader learns that it was deposed. Reads that wait until the partition heals return the new leader's
// write.
func TestAPartitionedLeaderServesNoLinearizableReads(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 3, NonVoters: 2}, func(t *testing.T, c *raftfsmtest.Cluster) {
		old := c.Leader()
		mustPropose(t, c, old, znode.PutOp(path("/a"), "old"))
		with, others := []int{old, 3, 4}, []int{(old + 1) % 3, (old + 2) % 3}
		c.Partition(with, others)
		start := time.Now()
		var wg sync.WaitGroup
		for _, i := range with {
			for _, within := range []time.Duration{50 * time.Millisecond, 300 * time.Millisecond, 5 * time.Second} {
				wg.Go(func() {
					if s, err := linearizable(t, c, i, within); !errors.Is(err, command.ErrNoLeader) {
						t.Errorf("a read on %s returned after %v with %v, %v, want ErrNoLeader", c.Name(i), time.Since(start), s, err)
					}
				})
			}
		}
		wg.Wait()
		l := c.WaitLeader(with...)
		mustPropose(t, c, l, znode.PutOp(path("/a"), "new"))
		reads := make(chan string, len(with))
		for _, i := range with { // These reads start during the partition and complete after it.
			go func() {
				s, err := linearizable(t, c, i, time.Minute)
				if err != nil {
					t.Errorf("a read on %s that outlasted the partition = %v, want nil", c.Name(i), err)
					reads <- ""
					return
				}
				reads <- data(s, "/a")
			}()
		}
		time.Sleep(time.Second)
		c.Heal()
		for range with {
			if got := <-reads; got != "new" {
				t.Errorf("a read after the partition returned %q, want new", got)
			}
		}
		c.Converge()
	})
}

// waitCountingContext counts how often its user begins to wait.
type waitCountingContext struct {
	context.Context
	waits atomic.Int64
}

func (c *waitCountingContext) Done() <-chan struct{} {
	c.waits.Add(1)
	return c.Context.Done()
}

// A linearizable read on an isolated follower waits without polling (at most five waits), and succeeds after the
// partition heals.
func TestAReaderSleepsUntilThereIsALeaderAgain(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, follower := c.WaitReady(), c.Followers()[0]
		mustPropose(t, c, leader, znode.PutOp(path("/a"), "1"))
		c.Isolate(follower)
		c.Eventually("the follower has no leader", func() bool { return c.Node(follower).Status().Leader == "" })
		time.AfterFunc(500*time.Millisecond, c.Heal)
		ctx := &waitCountingContext{Context: t.Context()}
		s, err := c.Node(follower).Linearizable(ctx)
		if err != nil || data(s, "/a") != "1" {
			t.Fatalf("the read after the partition returned %s, %v, want the data 1", describeData(s, "/a"), err)
		}
		if waits := ctx.waits.Load(); waits > 5 {
			t.Errorf("the reader woke up %d times, want at most 5", waits)
		}
	})
}

// Before a linearizable read, the leader asks the voters to confirm its term. quorumInTerm is true for the voters'
// current term, and false for the previous and the next one. A deposed leader that has not yet learned of the new term
// therefore gets no confirmation.
func TestOnlyVotersInTheSameTermConfirmALeader(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 3}, func(t *testing.T, c *raftfsmtest.Cluster) {
		if _, err := linearizable(t, c, c.Leader(), time.Minute); err != nil {
			t.Fatal(err)
		}
		leader := c.Node(c.Leader())
		current := raftfsm.TermOf(leader)
		for _, term := range []uint64{current - 1, current, current + 1} {
			if got, want := raftfsm.QuorumInTerm(leader, t.Context(), term), term == current; got != want {
				t.Errorf("with the voters in term %d, quorumInTerm(%d) = %v, want %v", current, term, got, want)
			}
		}
	})
}

// The leader fails before the others learn that its last write is committed. Their disks are slow, so the commit index
// of its successor stays behind that write for a while. Reads on both survivors must still return the write.
func TestANewLeaderServesNoReadBeforeItsFirstCommit(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 3}, func(t *testing.T, c *raftfsmtest.Cluster) {
		c.Converge()
		leader, survivors := c.Leader(), c.Followers()
		for _, i := range survivors {
			c.Disk(i).SlowAppends(150 * time.Millisecond)
			c.SlowLink(leader, i, 25*time.Millisecond)
		}
		mustPropose(t, c, leader, znode.PutOp(path("/a"), "acknowledged"))
		c.Isolate(leader)
		c.Crash(leader)
		var readers sync.WaitGroup
		for _, i := range survivors {
			readers.Go(func() {
				if s, err := linearizable(t, c, i, time.Minute); err != nil || data(s, "/a") != "acknowledged" {
					t.Errorf("a read on %s returned %s, %v, want the acknowledged write", c.Name(i), describeData(s, "/a"), err)
				}
			})
		}
		readers.Wait()
	})
}

// An isolated leader serves a follower's read index request only if the sender is a current voter in the same term, and
// the two form a quorum. A connected leader serves all of these requests, because it can ask the voters.
func TestARequestConfirmsTheLeaderOnlyIfTheTwoAreAQuorumInOneTerm(t *testing.T) {
	type request = raftfsm.ReadIndexRequest
	for _, tt := range []struct {
		name     string
		cfg      raftfsmtest.Config
		change   func(r *request, ofLeader request)
		confirms bool
	}{
		{name: "one of two voters", cfg: raftfsmtest.Config{Members: 2}, confirms: true},
		{name: "one of three voters", confirms: true},
		{name: "one of four voters", cfg: raftfsmtest.Config{Members: 4}},
		{name: "one of five voters", cfg: raftfsmtest.Config{Members: 5}},
		{name: "an observer of two voters", cfg: raftfsmtest.Config{Members: 2, NonVoters: 1}},
		{name: "an observer of three voters", cfg: raftfsmtest.Config{NonVoters: 1}},
		{name: "an earlier term", change: func(r *request, _ request) { r.Term-- }},
		{name: "a later term", change: func(r *request, _ request) { r.Term++ }},
		{name: "no confirmed term", change: func(r *request, _ request) { r.Term = 0 }},
		{name: "another lineage", change: func(r *request, _ request) { r.Lineage++ }},
		{name: "a former holder of the seat", change: func(r *request, _ request) { r.Seat = "elsewhere:7" }},
		{name: "a removed member", change: func(r *request, _ request) { r.Caller = "removed" }},
		{name: "a copy of the leader", change: func(r *request, ofLeader request) { *r = ofLeader }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withCluster(t, tt.cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
				time.Sleep(time.Second) // All connections open in this time.
				leader, followers := c.Node(c.Leader()), c.Followers()
				r := raftfsm.ReadIndexRequestOf(c.Node(followers[len(followers)-1]))
				if tt.change != nil {
					tt.change(&r, raftfsm.ReadIndexRequestOf(leader))
				}
				if err := r.Deliver(t.Context(), leader); err != nil {
					t.Fatalf("a connected leader refused the request: %v, want it served", err)
				}
				c.Isolate(c.Leader())
				if err := r.Deliver(t.Context(), leader); (err == nil) != tt.confirms {
					t.Errorf("an isolated leader returned the error %v; want success: %t", err, tt.confirms)
				}
			})
		})
	}
}

// A linearizable read succeeds, and its member keeps running, even if a deposed leader supplies an outdated read index.
// A follower pauses just after it has read its term for a request, and meanwhile applies the entries of a new leader.
// The old leader knows nothing of that and responds with its own index, which the follower must not take for a
// rolled-back log.
func TestADeposedLeadersReadIndexDoesNotStopAFollower(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		time.Sleep(time.Second) // All connections open in this time.
		c.Converge()
		old, reader, successor := c.Leader(), c.Followers()[0], c.Followers()[1]
		c.Cut(old, successor)
		c.CutOneWay(old, reader)
		paused, resume := make(chan struct{}), make(chan struct{})
		c.Disk(reader).BeforeNextLastIndex(func() {
			close(paused)
			<-resume
		})
		result := make(chan error)
		go func() {
			_, err := linearizable(t, c, reader, time.Minute)
			result <- err
		}()
		<-paused
		if err := raftfsm.ElectNow(c.Node(successor)); err != nil {
			t.Fatal(err)
		}
		c.WaitLeader(old)
		mustPropose(t, c, reader, znode.PutOp(path("/a"), "new"))
		close(resume)
		time.Sleep(time.Millisecond)
		if !c.Node(old).Stats().Leader {
			t.Error("the old leader has stepped down before the request, so the test shows nothing")
		}
		c.Heal()
		if err := errors.Join(<-result, c.Fatal(reader)); err != nil {
			t.Errorf("the read failed or stopped the follower: %v, want neither", err)
		}
	})
}

// One voter has a link of 8 KB/s. Each of 3,000 linearizable reads on the leader takes at most 500 ms, and so does a
// read just after the other follower has crashed. Requests to confirm the leader must therefore not pile up on the slow
// link.
func TestManyReadsLeaveNoBacklogOnTheSlowLinkOfAVoter(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Network: raftfsmtest.Network{RoundTrip: 5 * time.Millisecond}}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, near, slow := c.Leader(), c.Followers()[0], c.Followers()[1]
		c.SetNetwork(raftfsmtest.Network{RoundTrip: 5 * time.Millisecond, Distant: slow, DistantBytesPerSecond: 8000})
		read := func() {
			if _, err := linearizable(t, c, leader, 500*time.Millisecond); err != nil {
				t.Errorf("a read on the leader failed or took more than 500ms: %v", err)
			}
		}
		var readers sync.WaitGroup
		for range 3000 {
			time.Sleep(time.Millisecond)
			readers.Go(read)
		}
		readers.Wait()
		c.Crash(near)
		read()
	})
}

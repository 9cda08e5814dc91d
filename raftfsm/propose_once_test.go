package raftfsm_test

import (
	"context"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// failpoint implements Watchers. It blocks a member after it has published the state that contains a znode, but before
// it delivers the transaction's result.
type failpoint struct {
	at       znode.Path
	reached  chan struct{} // closed when the member reaches the failpoint
	released chan struct{} // closed to let the member continue
}

func (f *failpoint) Publish(s *znode.State) {
	if s.Tree.Get(f.at) == nil {
		return
	}
	select {
	case <-f.reached:
	default:
		close(f.reached)
	}
	<-f.released
}

// withFailpoints runs a test with a cluster whose members each block at a failpoint after creating the given path.
func withFailpoints(t *testing.T, at string, test func(t *testing.T, c *raftfsmtest.Cluster, points []*failpoint)) {
	points := make([]*failpoint, 3)
	cfg := raftfsmtest.Config{Attach: func(member int) raftfsmtest.Attachment {
		p := points[member]
		if p == nil { // Create the channels in the bubble: waiting on one from outside would stop virtual time.
			p = &failpoint{path(at), make(chan struct{}), make(chan struct{})}
			points[member] = p
		}
		return raftfsmtest.Attachment{Watchers: p, Opened: func(*raftfsm.Node) {}, Closed: func() {
			select {
			case <-p.released:
			default:
				close(p.released)
			}
		}}
	}}
	withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) { test(t, c, points) })
}

// keyedCreate returns a create transaction with an idempotency key.
func keyedCreate(p, key string) *znode.Txn {
	txn := &znode.Txn{Ops: []znode.Op{znode.CreateOp(path(p), "once", znode.Persistent)}}
	txn.Once = znode.NewOnce(key, txn)
	return txn
}

// A leader, or a forwarding follower, applies a write and dies before responding. A retry through another member
// returns the original outcome and does not apply the write again.
func TestARetryGetsTheStoredOutcomeIfAMemberDiesBeforeResponding(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			withFailpoints(t, "/job", func(t *testing.T, c *raftfsmtest.Cluster, points []*failpoint) {
				proposer := c.WaitLeader()
				if role == "follower" {
					proposer = c.Followers()[0]
				}
				for i, p := range points {
					if i != proposer {
						close(p.released)
					}
				}
				go func() { // This client never gets a response.
					ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
					defer cancel()
					_, _ = c.Node(proposer).Propose(ctx, keyedCreate("/job", "job-7"))
				}()
				<-points[proposer].reached
				c.Crash(proposer)
				c.WaitLeader(proposer)
				for i := range c.Len() {
					if i == proposer {
						continue
					}
					ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
					r, err := c.Node(i).Propose(ctx, keyedCreate("/job", "job-7"))
					cancel()
					if err != nil || r.Code != znode.OK || !r.Replayed {
						t.Fatalf("the retry through %s = %+v, %v, want the stored outcome", c.Name(i), r, err)
					}
					s, err := linearizable(t, c, i, time.Minute)
					if err != nil {
						t.Fatalf("a read on %s after the retry = %v, want nil", c.Name(i), err)
					}
					n := s.Tree.Get(path("/job"))
					if n == nil {
						t.Fatalf("after the retry through %s, /job does not exist, want it created", c.Name(i))
					}
					if r.Zxid != n.Czxid() || r.Ops[0].Stat() != n.Stat() || n.Stat().Version != 0 {
						t.Errorf("the retry through %s returned zxid %d and %+v, want those of the znode, at version 0: %+v", c.Name(i), r.Zxid, r.Ops[0].Stat(), n.Stat())
					}
				}
				c.Start(proposer)
				c.Converge()
			})
		})
	}
}

// A partitioned leader holds an uncommitted write. The next leader applies a retry with the same key once, and the
// original entry is not applied when the old leader returns.
func TestAKeyedWriteOnAPartitionedLeaderIsAppliedOnce(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		old := c.WaitLeader()
		c.Isolate(old)
		var original *znode.Result // set before first receives the error
		first := make(chan error, 1)
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			var err error
			original, err = c.Node(old).Propose(ctx, keyedCreate("/job", "job-7"))
			first <- err
		}()
		next := c.WaitLeader(old)
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		r, err := c.Node(next).Propose(ctx, keyedCreate("/job", "job-7"))
		if err != nil || r.Code != znode.OK || r.Replayed {
			t.Fatalf("the retry through the new leader = %+v, %v, want it applied for the first time", r, err)
		}
		c.Heal()
		// The first proposal is known not to be applied, so it is proposed again and gets the stored outcome.
		if err := <-first; err != nil || original.Code != znode.OK || !original.Replayed || original.Zxid != r.Zxid {
			t.Errorf("the first Propose() = %+v, %v, want a replay of the retry's success at zxid %d", original, err, r.Zxid)
		}
		s := c.Converge()
		if n := s.Tree.Get(path("/job")); n == nil || n.Czxid() != r.Zxid || s.Tree.Get(znode.Root).NumChildren() != 1 {
			t.Errorf("/job is %+v and the root has %d children, want /job alone, created at zxid %d", n, s.Tree.Get(znode.Root).NumChildren(), r.Zxid)
		}
	})
}

// A member that catches up from a snapshot receives the stored outcomes with it.
func TestASnapshotTransfersStoredOutcomes(t *testing.T) {
	withCluster(t, raftfsmtest.Config{SnapshotBytes: 16 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		c.WaitLeader()
		away := c.Followers()[0]
		c.Crash(away)
		l := c.WaitLeader()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		first, err := c.Node(l).Propose(ctx, keyedCreate("/job", "job-7"))
		if err != nil {
			t.Fatal(err)
		}
		big := string(make([]byte, 4<<10))
		mustPropose(t, c, l, znode.CreateOp(path("/big"), "", znode.Persistent))
		c.Eventually("the leader has taken a snapshot", func() bool {
			for range 20 {
				mustPropose(t, c, l, znode.SetOp(path("/big"), big))
			}
			return c.SnapshotIndex(l) > 2*raftfsm.MinTrailingLogs // The log then lacks the keyed create.
		})
		reads := c.SnapshotReads(away)
		c.Start(away)
		c.Eventually("the member has caught up", func() bool { return c.Node(away).Ready() })
		if c.SnapshotReads(away) == reads {
			t.Fatal("the member caught up from the log, but the test needs it to restore a snapshot")
		}
		r, err := c.Node(away).Propose(ctx, keyedCreate("/job", "job-7"))
		if err != nil || !r.Replayed || r.Zxid != first.Zxid || r.Ops[0].Stat() != first.Ops[0].Stat() {
			t.Errorf("the retry = %+v, %v, want a replay of %+v", r, err, first)
		}
		c.Converge()
	})
}

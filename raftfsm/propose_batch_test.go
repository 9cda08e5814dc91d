package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// batchClient is one client's workload: creates of numbered znodes that contain their line number, each to be applied once.
// The client sends one batch at a time, and resends a batch without a response to any available member.
type batchClient struct {
	name         string
	acknowledged int // number of acknowledged lines
	replayed     int // acknowledged lines that an earlier attempt had applied
	unknown      int // batches whose outcome was not known
	names        []string
}

// parent returns the parent path of the client's znodes.
func (l *batchClient) parent() string { return "/" + l.name }

// batch returns the next n lines.
func (l *batchClient) batch(n int) (txns []znode.Txn) {
	prefix, err := znode.ParsePrefix(l.parent() + "/n-")
	if err != nil {
		panic(err)
	}
	for i := range n {
		line := l.acknowledged + i
		txn := znode.Txn{Ops: []znode.Op{znode.CreateSequentialOp(prefix, fmt.Sprint(line), znode.PersistentSequential)}}
		txn.Once = znode.NewOnce(fmt.Sprintf("%s-%d", l.name, line), &txn)
		txns = append(txns, txn)
	}
	return txns
}

// send submits n lines through one member, and retries through others until it gets a response.
func (l *batchClient) send(t *testing.T, c *raftfsmtest.Cluster, rng *rand.Rand, n int) {
	txns := l.batch(n)
	for tries := 0; ; tries++ {
		if tries == 1000 {
			t.Errorf("client %s got no response in %d attempts", l.name, tries)
			return
		}
		node := c.Node(rng.IntN(3))
		if node == nil {
			time.Sleep(20 * time.Millisecond)
			continue
		}
		// Some timeouts are short, so that a batch is resent while its first attempt is still in flight.
		timeout := time.Duration(1+rng.IntN(60)) * (time.Millisecond + c.LongestRoundTrip()/10)
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		results, err := node.ProposeAll(ctx, txns)
		cancel()
		if err != nil {
			if errors.Is(err, command.ErrUnknown) {
				l.unknown++
			}
			time.Sleep(10 * time.Millisecond)
			continue
		}
		for _, r := range results {
			if r.Code != znode.OK {
				t.Errorf("client %s: a create returned %s, want OK", l.name, r.Code)
			}
			if r.Replayed {
				l.replayed++
			}
			l.names = append(l.names, r.Ops[0].Where().Name())
		}
		l.acknowledged += n
		return
	}
}

// check verifies that each line was applied once, in order, and with the name that was returned.
func (l *batchClient) check(t *testing.T, s *znode.State) {
	t.Helper()
	i := 0
	for n := range s.Tree.Children(znode.MustPath(l.parent()), "") {
		if i < l.acknowledged && (n.Data() != fmt.Sprint(i) || n.Name() != l.names[i]) {
			t.Fatalf("client %s: znode %s holds line %s, want line %d in znode %s", l.name, n.Name(), n.Data(), i, l.names[i])
		}
		i++
	}
	if i != l.acknowledged {
		t.Errorf("client %s: %d lines were acknowledged, but %d znodes exist", l.name, l.acknowledged, i)
	}
}

// Clients resend batches of creates with idempotency keys while leaders crash, are partitioned and transfer leadership.
// Each create is applied once and in order, and its client receives the name of the znode that it created.
func TestResentBatchesAreAppliedOnceAndInOrder(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	for _, seed := range tier.Seeds(t, 4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{Network: raftfsmtest.RandomNetwork(seed)}, func(t *testing.T, c *raftfsmtest.Cluster) {
				clients := []*batchClient{{name: "a"}, {name: "b"}, {name: "c"}, {name: "d"}}
				for _, l := range clients {
					mustPropose(t, c, 0, znode.CreateOp(path(l.parent()), "", znode.Persistent))
				}
				for i := range c.Len() {
					c.Disk(i).Slow(5 * time.Millisecond) // Otherwise no write would be in flight during a fault.
				}
				stop := make(chan struct{})
				var wg sync.WaitGroup
				for i, l := range clients {
					rng := rand.New(rand.NewPCG(seed, uint64(i)))
					wg.Go(func() {
						for {
							select {
							case <-stop:
								return
							default:
								l.send(t, c, rng, 1+rng.IntN(40))
							}
						}
					})
				}
				rng := rand.New(rand.NewPCG(seed, 99))
				for range 8 {
					time.Sleep(time.Duration(50+rng.IntN(200)) * time.Millisecond)
					old := c.WaitLeader()
					switch rng.IntN(3) {
					case 0:
						c.Crash(old)
						c.WaitLeader(old)
						c.Start(old)
					case 1:
						c.Isolate(old)
						c.WaitLeader(old)
						time.Sleep(time.Duration(rng.IntN(300)) * time.Millisecond)
						c.Heal()
					default:
						ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
						_ = c.Node(old).HandOver(ctx) // Another member may already lead.
						cancel()
					}
				}
				close(stop)
				wg.Wait()
				s := c.Converge()
				var acknowledged, replayed, unknown []int
				for _, l := range clients {
					l.check(t, s)
					acknowledged, replayed, unknown = append(acknowledged, l.acknowledged), append(replayed, l.replayed), append(unknown, l.unknown)
				}
				t.Logf("acknowledged %v, replayed %v, unknown batches %v", acknowledged, replayed, unknown)
				if slices.Max(replayed) == 0 || slices.Min(acknowledged) < 20 {
					t.Errorf("the clients had %v replayed and %v acknowledged creates, want at least one replay, and 20 creates per client", replayed, acknowledged)
				}
			})
		})
	}
}

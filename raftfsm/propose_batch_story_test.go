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

// lines is one client's workload: creates of numbered znodes that contain their line number, each to be applied once.
// The client sends one batch at a time, and resends a batch without a response to any available member.
type lines struct {
	name     string
	answered int // lines that were
	replayed int // of them, those that had been carried out before
	unknown  int // batches whose outcome was not known
	names    []string
}

// parent returns the parent path of the client's znodes.
func (l *lines) parent() string { return "/" + l.name }

// batch returns the next n lines.
func (l *lines) batch(n int) (txns []znode.Txn) {
	prefix, err := znode.ParsePrefix(l.parent() + "/n-")
	if err != nil {
		panic(err)
	}
	for i := range n {
		line := l.answered + i
		txn := znode.Txn{Ops: []znode.Op{znode.CreateSequentialOp(prefix, fmt.Sprint(line), znode.PersistentSequential)}}
		txn.Once = znode.NewOnce(fmt.Sprintf("%s-%d", l.name, line), &txn)
		txns = append(txns, txn)
	}
	return txns
}

// send submits n lines through one member, and retries through others until it gets a response.
func (l *lines) send(t *testing.T, c *raftfsmtest.Cluster, rng *rand.Rand, n int) {
	txns := l.batch(n)
	for tries := 0; ; tries++ {
		if tries == 1000 {
			t.Errorf("%s: no answer in %d tries", l.name, tries)
			return
		}
		node := c.Node(rng.IntN(3))
		if node == nil {
			time.Sleep(20 * time.Millisecond)
			continue
		}
		// Some give up early, so that batches are sent again while the first is still under way.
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
				t.Errorf("%s: refused: %s", l.name, r.Code)
			}
			if r.Replayed {
				l.replayed++
			}
			l.names = append(l.names, r.Ops[0].Where().Name())
		}
		l.answered += n
		return
	}
}

// check verifies that each line was applied once, in order, and with the name that was returned.
func (l *lines) check(t *testing.T, s *znode.State) {
	t.Helper()
	i := 0
	for n := range s.Tree.Children(znode.MustPath(l.parent()), "") {
		if i < l.answered && (n.Data() != fmt.Sprint(i) || n.Name() != l.names[i]) {
			t.Fatalf("%s: znode %s holds line %s, where line %d belongs and %s was answered", l.name, n.Name(), n.Data(), i, l.names[i])
		}
		i++
	}
	if i != l.answered {
		t.Errorf("%s: %d lines were answered, there are %d znodes", l.name, l.answered, i)
	}
}

// Leaders crash, are partitioned and transfer leadership while batches are abandoned and resent. Each line is applied
// once and in order, and every member returns the result of its first application.
func TestLinesThatAreSentAgainAreCarriedOutOnceAndInOrder(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	for _, seed := range tier.Seeds(t, 4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			story(t, raftfsmtest.Config{Network: raftfsmtest.RandomNetwork(seed)}, func(t *testing.T, c *raftfsmtest.Cluster) {
				clients := []*lines{{name: "a"}, {name: "b"}, {name: "c"}, {name: "d"}}
				for _, l := range clients {
					must(t, c, 0, znode.CreateOp(path(l.parent()), "", znode.Persistent))
				}
				for i := range c.Len() {
					c.Disk(i).Slow(5 * time.Millisecond) // or nothing would ever be under way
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
						_ = c.Node(old).HandOver(ctx) // another may have begun to lead
						cancel()
					}
				}
				close(stop)
				wg.Wait()
				s := c.Converge()
				var answered, replayed, unknown []int
				for _, l := range clients {
					l.check(t, s)
					answered, replayed, unknown = append(answered, l.answered), append(replayed, l.replayed), append(unknown, l.unknown)
				}
				t.Logf("answered %v, replayed %v, unknown batches %v", answered, replayed, unknown)
				if slices.Max(replayed) == 0 || slices.Min(answered) < 20 {
					t.Error("nothing was put to the test")
				}
			})
		})
	}
}

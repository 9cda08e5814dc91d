package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/peer"
	"holt/raftfsm/peer/peertest"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/sessions"
	"holt/tests/tier"
)

// servingMember is the part of a running member that a client uses. Both fields are nil while the member is down.
type servingMember struct {
	node   *raftfsm.Node
	leases *sessions.Leases
}

const (
	contestTimeout = 3 * time.Second // of the session of every contender
	contestCall    = time.Second     // limits each call of a contender
	contestLength  = 2 * time.Minute
)

// lockContest lets clients of both protocols compete for one lock. A holder relies on the lock until it releases it or its lease
// has run out, whatever happens to its session.
type lockContest struct {
	t      *testing.T
	member func(rng *rand.Rand) servingMember
	keys   atomic.Uint32

	mu          sync.Mutex // guards the fields below
	holder      znode.Owner
	heldUntil   time.Time     // when the holder has released the lock, or its lease runs out
	disturbedAt time.Time     // when a member last began to serve again
	longestGap  time.Duration // from heldUntil or disturbedAt to the next hold
	holds       [2]int        // of HTTP clients and of ZooKeeper's
	standIns    int           // that were seen after a restore or a recovery
}

// contender is one session of a client.
type contender struct {
	*lockContest
	rng       *rand.Rand
	zooKeeper bool
	key       znode.SessionKey
	owner     znode.Owner
	leaseEnd  time.Time
}

// run runs four clients until disturb returns.
func (c *lockContest) run(seed uint64, disturb func()) {
	c.disturbedAt = time.Now()
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	for i := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, i))
		wg.Go(func() {
			for ctx.Err() == nil {
				time.Sleep(time.Duration(1+rng.IntN(200)) * time.Millisecond)
				(&contender{lockContest: c, rng: rng, zooKeeper: i%2 == 1}).contend(ctx)
			}
		})
	}
	disturb()
	cancel()
	wg.Wait()
	c.t.Logf("%v holds, %d stand-ins, and a longest gap of %v", c.holds, c.standIns, c.longestGap)
	if c.holds[0] == 0 || c.holds[1] == 0 || c.standIns == 0 {
		c.t.Errorf("the protocols had %v holds with %d stand-ins, want some of each", c.holds, c.standIns)
	}
}

// propose returns the result of op, or nil unless it is known to have succeeded.
func (c *contender) propose(session *znode.SessionKey, op znode.Op) *znode.OpResult {
	ctx, cancel := context.WithTimeout(context.Background(), contestCall)
	defer cancel()
	if m := c.member(c.rng); m.node != nil {
		if res, err := m.node.Propose(ctx, &znode.Txn{Session: session, Ops: []znode.Op{op}}); err == nil && res.Code == znode.OK {
			return &res.Ops[0]
		}
	}
	return nil
}

// renew tries to extend the lease, and reports whether the session is known to have ended.
func (c *contender) renew() (ended bool) {
	ctx, cancel := context.WithTimeout(context.Background(), contestCall)
	defer cancel()
	m, began := c.member(c.rng), time.Now()
	if m.leases == nil {
		return false
	}
	leases, err := m.leases.Keepalive(ctx, []znode.SessionKey{c.key})
	if err == nil && leases[0].Alive {
		c.leaseEnd = began.Add(contestTimeout)
	}
	return err == nil && !leases[0].Alive
}

// isFirst reports whether no entry of the lock precedes the contender's.
func (c *contender) isFirst(entry znode.Path) bool {
	ctx, cancel := context.WithTimeout(context.Background(), contestCall)
	defer cancel()
	m := c.member(c.rng)
	if m.node == nil {
		return false
	}
	s, err := m.node.Linearizable(ctx)
	if err != nil || s.Tree.Get(entry) == nil || s.Tree.Get(entry).Owner() != c.owner {
		return false
	}
	number := func(p znode.Path) string { return p.String()[len(p.String())-10:] }
	for other := range s.Tree.Children(entry.Parent(), "") {
		if number(other.Path()) < number(entry) {
			return false
		}
	}
	return true
}

// contend opens a session, waits for the lock and works for a while.
func (c *contender) contend(ctx context.Context) {
	copy(c.key[:], fmt.Sprint(c.keys.Add(1)))
	open := znode.OpenSessionOp(c.key, contestTimeout.Milliseconds())
	if c.zooKeeper {
		open.Session.Label.Name = "zookeeper"
	}
	c.leaseEnd = time.Now().Add(contestTimeout)
	opened := c.propose(nil, open)
	if opened == nil {
		return
	}
	c.owner = opened.Session.Owner
	ended := false
	defer func() {
		if !ended || !c.zooKeeper { // A ZooKeeper client cannot close a session that has ended.
			c.propose(nil, znode.CloseSessionOp(c.key))
		}
	}()
	enqueue := znode.QueueOp(mustPrefix("/locks/a/"+c.owner.String()+"-lock-"), "")
	if c.zooKeeper {
		enqueue = znode.CreateSequentialOp(mustPrefix("/locks/a/f3b1__lock__"), "", znode.EphemeralSequential)
		enqueue.Parents = true
	}
	entry := c.propose(&c.key, enqueue)
	for entry != nil && ctx.Err() == nil && !ended {
		if c.isFirst(entry.Where()) && time.Now().Before(c.leaseEnd) {
			ended = c.work()
			return
		}
		time.Sleep(100 * time.Millisecond)
		ended = c.renew()
	}
}

// work holds the lock, and reports whether the session is known to have ended.
func (c *contender) work() (ended bool) {
	c.beginHold()
	end := time.Now().Add(time.Duration(c.rng.IntN(6000)) * time.Millisecond)
	for time.Now().Before(end) && time.Now().Before(c.leaseEnd) {
		time.Sleep(200 * time.Millisecond)
		former := c.leaseEnd
		if ended = ended || c.renew(); !time.Now().Before(former) {
			break // The lease has run out during the renewal.
		}
		c.holdUntil(c.leaseEnd)
	}
	c.holdUntil(time.Now())
	return ended
}

func (c *contender) beginHold() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if overlap := time.Until(c.heldUntil); overlap > 0 {
		c.t.Errorf("session %s got the lock %v before the lease of its holder %s had run out", c.owner, overlap, c.holder)
	}
	c.longestGap = max(c.longestGap, min(time.Since(c.heldUntil), time.Since(c.disturbedAt)))
	c.holder = c.owner
	c.heldUntil = c.leaseEnd
	if c.zooKeeper {
		c.holds[1]++
	} else {
		c.holds[0]++
	}
}

func (c *contender) holdUntil(end time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.holder == c.owner {
		c.heldUntil = end
	}
}

// noteDisturbance records that the members serve again, and how many stand-ins they have.
func (c *lockContest) noteDisturbance(standIns int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disturbedAt = time.Now()
	c.standIns += standIns
}

// restoreAndSave restores backup through n unless it is nil, and returns a new backup. It returns nil after a failure.
func (c *lockContest) restoreAndSave(n *raftfsm.Node, backup *znode.State) *znode.State {
	if n == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if backup != nil {
		_, _ = n.Restore(ctx, backup, true) // The holders must be safe whether or not it succeeds.
	}
	s, err := n.Linearizable(ctx)
	if err != nil {
		return nil
	}
	c.noteDisturbance(s.Sessions.StandIns().Sessions)
	return reread(c.t, s)
}

func mustPrefix(s string) znode.Prefix {
	p, err := znode.ParsePrefix(s)
	if err != nil {
		panic(err)
	}
	return p
}

// While backups are restored and members fail, no client of either protocol gets a lock during the lease of its holder.
func TestNoTwoLeasesOverlapUnderRestoresAndFaults(t *testing.T) {
	tier.Slow(t)
	for _, seed := range tier.Seeds(t, 2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withServedCluster(t, raftfsmtest.Config{SnapshotBytes: 16 << 10}, func(_ *testing.T, c *servedCluster) {
				contest := &lockContest{t: c.t, member: func(rng *rand.Rand) servingMember {
					i := rng.IntN(c.Len())
					return servingMember{c.Node(i), c.leases[i].Load()}
				}}
				rng := rand.New(rand.NewPCG(seed, 99))
				contest.run(seed, func() {
					backups := []*znode.State{reread(c.t, c.Converge())}
					for end := time.Now().Add(contestLength); time.Now().Before(end); {
						time.Sleep(time.Duration(rng.IntN(8000)) * time.Millisecond)
						if s := contest.restoreAndSave(c.Node(rng.IntN(c.Len())), backups[rng.IntN(len(backups))]); s != nil {
							backups = append(backups, s)
						}
						ctx, cancel := context.WithTimeout(context.Background(), time.Duration(rng.IntN(2))*time.Second)
						injectRandomFaults(ctx, c.Cluster, rng)
						cancel()
						c.repair()
					}
				})
				if left := orphans(c.Converge()); left != nil {
					c.t.Errorf("orphaned ephemerals = %v, want none", left)
				}
			})
		})
	}
}

// directoryMember is a single member with a real data directory, which a recovery needs.
type directoryMember struct {
	t       *testing.T
	dir     string
	folder  *raftfsm.Folder
	current atomic.Pointer[servingMember]
}

func (d *directoryMember) start() {
	d.t.Helper()
	quiet, self := slog.New(slog.DiscardHandler), raftfsm.Member{Name: "a", RaftAddr: "a:7071"}
	folder, err := raftfsm.OpenFolder(raftfsm.FolderConfig{
		Dir: d.dir, Name: self.Name, Members: []raftfsm.Member{self}, Logger: quiet, Fatal: func(err error) { d.t.Error(err) },
	})
	d.must(err)
	network := peertest.New()
	listener, err := network.Listen(self.RaftAddr)
	d.must(err)
	mux, err := peer.Listen(peer.Config{
		Name: self.Name, Cluster: folder.Cluster, Secret: []byte("in the bubble"), Listener: listener, Dial: network.Dialer("a"), Logger: quiet,
	})
	d.must(err)
	leases := sessions.New(sessions.Config{Logger: quiet})
	node, err := raftfsm.Open(raftfsm.Config{
		Name: self.Name, Members: folder.Members, RaftAdvertise: self.RaftAddr, Storage: &folder.Storage, Mux: mux, Logger: quiet, Sessions: leases,
	})
	d.must(err)
	leases.Start(node)
	_, err = node.Linearizable(d.t.Context())
	d.must(err)
	d.folder = folder
	d.current.Store(&servingMember{node, leases})
}

func (d *directoryMember) stop() {
	d.t.Helper()
	if m := d.current.Swap(&servingMember{}); m.node != nil {
		d.must(errors.Join(m.leases.Close(), m.node.Close(), d.folder.Close()))
	}
}

// recover runs an offline recovery between a stop and a start, and returns the number of stand-ins.
func (d *directoryMember) recover() int {
	d.t.Helper()
	d.stop()
	r, err := raftfsm.OpenRecovery(raftfsm.RecoverConfig{Dir: d.dir, Logger: slog.New(slog.DiscardHandler)})
	d.must(err)
	d.must(errors.Join(r.Run(), r.Close()))
	d.start()
	return r.Plan().StandIns.Sessions
}

func (d *directoryMember) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// While a member is recovered and restored at random times, no client of either protocol gets a lock during the lease of its
// holder, and the lock always passes on within one timeout.
func TestALockPassesOnSafelyAfterRecoveriesAndRestores(t *testing.T) {
	tier.Slow(t)
	for _, seed := range tier.Seeds(t, 2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &directoryMember{t: t, dir: filepath.Join(t.TempDir(), "data")}
				d.start()
				defer d.stop()
				contest := &lockContest{t: t, member: func(*rand.Rand) servingMember { return *d.current.Load() }}
				rng := rand.New(rand.NewPCG(seed, 99))
				contest.run(seed, func() {
					backup := contest.restoreAndSave(d.current.Load().node, nil)
					for round := range 16 {
						time.Sleep(time.Duration(rng.IntN(12_000)) * time.Millisecond)
						if round%2 == 0 {
							contest.noteDisturbance(d.recover())
						} else if s := contest.restoreAndSave(d.current.Load().node, backup); rng.IntN(2) == 0 {
							backup = s
						}
					}
				})
				if contest.longestGap > contestTimeout+grace {
					t.Errorf("the lock had no holder for %v, want at most the timeout of %v and %v", contest.longestGap, contestTimeout, grace)
				}
			})
		})
	}
}

// retryRun has clients that repeat keyed writes, each of which creates a child of /orders with its key as the data.
type retryRun struct {
	t        *testing.T
	cluster  *raftfsmtest.Cluster
	restores atomic.Int64 // odd while a restore may be in flight

	evicted, replayed, lost atomic.Int64 // how often a retry has met each situation
}

// send proposes the write once through a random member. It returns nil if there is no result.
func (r *retryRun) send(rng *rand.Rand, txn *znode.Txn) (res *znode.Result, mayBeApplied bool) {
	node := r.cluster.Node(rng.IntN(r.cluster.Len()))
	if node == nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(1+rng.IntN(300))*time.Millisecond)
	defer cancel()
	res, err := node.Propose(ctx, txn)
	return res, err == nil || errors.Is(err, command.ErrUnknown)
}

// write repeats one write until it has a response. Some requests are lost on their way, and some responses.
func (r *retryRun) write(ctx context.Context, rng *rand.Rand, key string) {
	txn := &znode.Txn{Ops: []znode.Op{znode.CreateSequentialOp(mustPrefix("/orders/n-"), key, znode.PersistentSequential)}}
	txn.Once = znode.NewOnce(key, txn)
	restores, isFirst, wasLost := r.restores.Load(), true, false
	for ; ctx.Err() == nil; time.Sleep(time.Duration(rng.IntN(1500)) * time.Millisecond) {
		if rng.IntN(4) == 0 {
			wasLost = true
			continue
		}
		res, mayBeApplied := r.send(rng, txn)
		if res != nil && isFirst && (res.Code != znode.OK || res.Replayed) {
			r.t.Errorf("the first request for %s to reach the cluster = %s with Replayed = %t, want it applied", key, res.Code, res.Replayed)
		}
		if res != nil && isFirst && wasLost {
			r.lost.Add(1)
		}
		isFirst = isFirst && !mayBeApplied
		if res == nil || rng.IntN(2) == 0 {
			continue
		}
		if res.Code == znode.OutcomeEvicted {
			r.evicted.Add(1)
		} else if res.Replayed {
			r.replayed.Add(1)
		}
		if s := r.latest(rng); s != nil && restores%2 == 0 && r.restores.Load() == restores && r.countOrders(s)[key] == 0 {
			r.t.Errorf("%s has the result %s, but was never applied", key, res.Code)
		}
		return
	}
}

// latest returns a linearizable state, or nil.
func (r *retryRun) latest(rng *rand.Rand) *znode.State {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if node := r.cluster.Node(rng.IntN(r.cluster.Len())); node != nil {
		if s, err := node.Linearizable(ctx); err == nil {
			return s
		}
	}
	return nil
}

// countOrders returns how often each write has been applied in s, and fails the test if that is more than once.
func (r *retryRun) countOrders(s *znode.State) map[string]int {
	counts := map[string]int{}
	for n := range s.Tree.Children(path("/orders"), "") {
		if counts[n.Data()]++; counts[n.Data()] == 2 {
			r.t.Errorf("%s was applied twice", n.Data())
		}
	}
	return counts
}

// Clients repeat keyed writes while a bystander floods a tiny table of outcomes, recent backups are restored and members fail. No
// write is applied twice, no first attempt is refused, and a request that was lost on its way is applied.
func TestNoRetryIsAppliedTwiceUnderAFloodAndRestores(t *testing.T) {
	tier.Slow(t)
	for _, seed := range tier.Seeds(t, 2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{MaxOutcomes: 16, SnapshotBytes: 16 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
				runRetries(&retryRun{t: t, cluster: c}, seed)
			})
		})
	}
}

func runRetries(r *retryRun, seed uint64) {
	c := r.cluster
	mustPropose(r.t, c, 0, znode.CreateOp(path("/orders"), "", znode.Persistent))
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for client := range uint64(8) {
		rng := rand.New(rand.NewPCG(seed, client))
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				r.write(ctx, rng, fmt.Sprintf("write %d of client %d", n, client))
			}
		})
	}
	wg.Go(func() {
		rng := rand.New(rand.NewPCG(seed, 98))
		for n := 0; ctx.Err() == nil; n++ {
			txn := &znode.Txn{Ops: []znode.Op{znode.CheckOp(znode.Root)}}
			txn.Once = znode.NewOnce(fmt.Sprint("flood ", n), txn)
			r.send(rng, txn)
			time.Sleep(time.Duration(rng.IntN(100)) * time.Millisecond)
		}
	})
	rng := rand.New(rand.NewPCG(seed, 99))
	for range 8 {
		faults, endFaults := context.WithTimeout(ctx, time.Second)
		injectRandomFaults(faults, c, rng)
		endFaults()
		c.Heal()
		for i := range c.Len() {
			c.Disk(i).Slow(0)
			if c.Node(i) == nil {
				c.Start(i)
			}
		}
		c.WaitReady()
		time.Sleep(3 * time.Second)
		if backup := r.latest(rng); backup != nil {
			time.Sleep(time.Duration(rng.IntN(500)) * time.Millisecond)
			r.restores.Add(1)
			if _, err := restore(c, c.WaitLeader(), time.Minute, reread(r.t, backup)); err != nil {
				r.t.Errorf("Restore() = %v, want nil", err)
			}
			r.restores.Add(1)
		}
	}
	cancel()
	wg.Wait()
	r.countOrders(c.Converge())
	if evicted, replayed, lost := r.evicted.Load(), r.replayed.Load(), r.lost.Load(); evicted == 0 || replayed == 0 || lost == 0 {
		r.t.Errorf("%d retries met an evicted outcome, %d a stored one and %d followed a lost request; want some of each", evicted, replayed, lost)
	}
}

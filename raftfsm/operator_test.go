package raftfsm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

const (
	operatorSeeds = 2
	// operatorShift is the length of one history. A restore separates two of them.
	operatorShift = 40 * time.Second
	lockClients   = 3
)

// operator copies, moves and replaces members while they crash and the network fails. Each member has two machines: the one
// that holds its seat, and a spare that runs a copy or the member's previous process.
type operator struct {
	*raftfsmtest.Cluster
	t         *testing.T
	rng       *rand.Rand
	holders   []int
	spares    []int
	port      int
	moves     int
	agenda    []func(seat int) // the rest of a random order of all actions
	skews     [raftfsmtest.MaxMembers]atomic.Int64
	version   uint8
	slept     atomic.Int64 // the time for which all machines have been suspended
	oldVolume int          // a machine at another address that keeps the first member's disk from before the cluster was rebuilt
}

func newOperator(t *testing.T, seed uint64) *operator {
	o := &operator{t: t, rng: rand.New(rand.NewPCG(seed, 11)), port: 10, version: command.LogVersion}
	voters := 5 - 2*int(seed%2)
	o.Cluster = raftfsmtest.New(t, raftfsmtest.Config{
		Members: voters, SnapshotBytes: historySnapshot, DigestEvery: 5 * time.Second, Attach: o.attach,
		Network: raftfsmtest.RandomNetwork(seed),
	})
	o.oldVolume = loseCluster(t, o.Cluster, voters)
	o.version = previousVersion
	for i := range voters {
		o.Start(i)
	}
	o.WaitReady()
	awaitClusterVersion(o.Cluster, previousVersion)
	o.version = command.LogVersion
	for i := range voters {
		o.Restart(i)
		o.holders = append(o.holders, i)
		o.spares = append(o.spares, o.Copy(i))
	}
	return o
}

func (o *operator) attach(i int) raftfsmtest.Attachment {
	now := func() time.Time { return time.Now().Add(time.Duration(o.skews[i].Load() + o.slept.Load())) }
	return raftfsmtest.Attachment{LogVersion: o.version, OldestVersion: previousVersion, HoldUpgrade: o.version == command.LogVersion, Now: now}
}

// work performs one action after another, each under a random fault, until ctx is done.
func (o *operator) work(ctx context.Context) {
	for ctx.Err() == nil {
		if len(o.agenda) == 0 {
			o.agenda = []func(int){o.startCopiesOfAll, o.startCopy, o.move, o.replace, o.raiseVersion, o.setClock, o.suspend, o.returnOldVolume}
			o.rng.Shuffle(len(o.agenda), func(i, j int) { o.agenda[i], o.agenda[j] = o.agenda[j], o.agenda[i] })
		}
		o.injectFault()
		o.agenda[0](o.rng.IntN(len(o.holders)))
		o.agenda = o.agenda[1:]
		o.injectFault()
		o.settle()
	}
}

func (o *operator) injectFault() {
	i := o.holders[o.rng.IntN(len(o.holders))]
	switch o.rng.IntN(6) {
	case 0:
		o.Restart(i)
	case 1:
		o.LosePower(i)
	case 2:
		o.Isolate(i)
	case 3:
		o.split()
	}
	time.Sleep(time.Duration(o.rng.IntN(1500)) * time.Millisecond)
}

// split divides the network so that each side has one machine of every member.
func (o *operator) split() {
	var sides [2][]int
	for seat := range o.holders {
		side := o.rng.IntN(2)
		sides[side] = append(sides[side], o.holders[seat])
		sides[1-side] = append(sides[1-side], o.spares[seat])
	}
	o.Partition(sides[:]...)
}

// prepareSpare stops a member's spare machine, and gives it a snapshot of the member's disk and a new address.
func (o *operator) prepareSpare(seat int) int {
	spare := o.spares[seat]
	o.Crash(spare)
	o.CopyDisk(o.holders[seat], spare)
	o.port++
	o.Move(spare, fmt.Sprint(o.port))
	return spare
}

// ask sends a request to the leader, and reports whether it succeeded.
func (o *operator) ask(request func(context.Context, *raftfsm.Node) error) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	leader := o.Leader()
	return leader >= 0 && request(ctx, o.Node(leader)) == nil
}

// register asks for a machine's seat at once. Safety must not depend on the waits of a real process.
func (o *operator) register(machine int, voter bool) bool {
	return o.ask(func(ctx context.Context, n *raftfsm.Node) error { return n.AddMember(ctx, o.Spec(machine, voter)) })
}

func (o *operator) startCopiesOfAll(int) {
	o.split()
	for seat := range o.holders {
		o.Start(o.prepareSpare(seat))
	}
	time.Sleep(3 * time.Second)
	for _, spare := range o.spares {
		o.register(spare, true)
	}
}

func (o *operator) startCopy(seat int) {
	o.Start(o.prepareSpare(seat))
	o.register(o.spares[seat], true)
}

// move starts a member from a snapshot that has become stale by the time the member stops.
func (o *operator) move(seat int) {
	spare := o.prepareSpare(seat)
	time.Sleep(time.Second)
	o.Crash(o.holders[seat])
	o.Start(spare)
	time.Sleep(time.Second)
	o.register(spare, true)
}

// replace replaces a member that is only cut off.
func (o *operator) replace(seat int) {
	spare := o.prepareSpare(seat)
	o.Wipe(spare)
	o.Isolate(o.holders[seat])
	time.Sleep(time.Second)
	if o.register(o.holders[seat], false) {
		o.register(spare, true)
	}
	o.Start(spare)
}

func (o *operator) raiseVersion(int) {
	o.ask(func(ctx context.Context, n *raftfsm.Node) error { return n.Upgrade(ctx) })
}

func (o *operator) setClock(seat int) {
	for i := range o.skews {
		o.skews[i].Store(0)
	}
	o.skews[o.holders[seat]].Store(int64(o.rng.IntN(61)-30) * int64(24*time.Hour))
}

// suspend lets all machines sleep for a day, during which only their wall clocks advance.
func (o *operator) suspend(int) { o.slept.Add(int64(24 * time.Hour)) }

// returnOldVolume runs the first member for a while with its disk from before the rebuild. Its spare keeps the right disk meanwhile.
func (o *operator) returnOldVolume(int) {
	o.settle()
	o.raiseVersion(0) // The previous version has no lineage.
	time.Sleep(3 * time.Second)
	for _, holder := range o.holders {
		if o.Node(holder).Status().Lineage == 0 {
			o.t.Fatalf("%s has no lineage after the upgrade", o.Name(holder))
		}
	}
	for _, spare := range o.spares {
		// A machine that lost its seat before the upgrade has no lineage, so it would accept the old volume as its leader.
		if o.Node(spare).Status().Lineage == 0 {
			o.Crash(spare)
		}
	}
	member := o.holders[0]
	o.LosePower(member)
	spare := o.prepareSpare(0)
	o.CopyDisk(o.oldVolume, member)
	o.Start(member)
	o.injectFault()
	time.Sleep(3 * time.Second)
	if err := o.Fatal(member); err != nil {
		o.t.Errorf("the member with the old volume stopped with %v, want it to keep running", err)
	}
	o.Crash(member)
	o.CopyDisk(spare, member)
}

// settle repairs all faults and brings all machines back. The cluster must then make progress and regain all its voters, and no
// machine may get the seat of a running one.
func (o *operator) settle() {
	for i := range o.Len() {
		if err := o.Fatal(i); err != nil {
			o.t.Errorf("a machine of %s stopped with %v, want it to keep running", o.Name(i), err)
		}
	}
	repairAll(o.Cluster)
	time.Sleep(3 * time.Second)
	requireWrite(o.t, o.Cluster, o.WaitLeader(), recoveryLimit)
	for seat, holder := range o.holders {
		if m, _ := listedMember(o.Cluster, holder); m.RaftAddr == o.Spec(o.spares[seat], true).RaftAddr {
			o.holders[seat], o.spares[seat] = o.spares[seat], holder
			o.moves++
		}
		o.Eventually("the holder of the seat is registered", func() bool { return o.register(o.holders[seat], true) })
		waitVoter(o.Cluster, holder)
		if o.register(o.spares[seat], true) {
			o.t.Fatalf("another machine took the seat of the running %s", o.Name(holder))
		}
	}
}

// contendForLock repeatedly takes and releases a lock through random machines. holders counts the clients that hold it.
func (o *operator) contendForLock(ctx context.Context, id string, rng *rand.Rand, holders, grants *atomic.Int64) {
	const lockKey = historyKeys
	try := func(in input) (output, bool) {
		time.Sleep(50 * time.Millisecond)
		n := o.Node(rng.IntN(o.Len()))
		if n == nil {
			return output{}, false
		}
		opCtx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		out, done := do(opCtx, n, in, byReadIndex)
		return out, done && !out.unknown && out.code == znode.OK
	}
	for ctx.Err() == nil {
		if _, granted := try(input{kind: 'c', key: lockKey, data: id}); granted {
			grants.Add(1)
			if holders.Add(1) > 1 {
				o.t.Error("the lock has two holders")
			}
			time.Sleep(time.Second)
			holders.Add(-1)
		}
		if out, ok := try(input{kind: 'r', key: lockKey}); ok && out.seen.data == id {
			try(input{kind: 'd', key: lockKey, tag: znode.Tag{Czxid: out.seen.czxid}})
		}
	}
}

// shift records the history of clients that use all machines, including the copies, while the operator works.
func (o *operator) shift(seed uint64, grants *atomic.Int64) []porcupine.Operation {
	var h history
	h.during(o.Cluster, seed, operatorShift, byReadIndex, func(ctx context.Context) {
		var clients sync.WaitGroup
		defer clients.Wait()
		var holders atomic.Int64
		for id := range lockClients {
			clients.Go(func() {
				o.contendForLock(ctx, fmt.Sprint(id), rand.New(rand.NewPCG(seed, uint64(20+id))), &holders, grants)
			})
		}
		o.work(ctx)
	}, func() {
		o.Crash(o.oldVolume)
		for _, spare := range o.spares {
			o.Crash(spare)
		}
	})
	return h.ops
}

// Clients read, write and take a lock while a simulated operator copies, moves, replaces and upgrades members during
// faults. The lock never has two holders, and the operations recorded before and after a restore are each linearizable.
// After each action, the cluster must accept a write and regain all its voters, and no copy may replace a running
// member.
func TestHistoriesWithAnOperatorAreLinearizable(t *testing.T) {
	tier.Slow(t)
	for _, seed := range tier.Seeds(t, operatorSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			var histories [][]porcupine.Operation
			synctest.Test(t, func(t *testing.T) {
				var grants atomic.Int64
				o := newOperator(t, seed)
				histories = append(histories, o.shift(seed, &grants))
				// The backup has none of the clients' znodes, so the next history starts from the model's initial state.
				before := o.Converge().Zxid
				if zxid, err := restore(o.Cluster, o.Leader(), time.Minute, backup(t, 0)); err != nil || zxid <= before {
					t.Fatalf("a restore at zxid %d returned %d, %v, want a higher zxid and no error", before, zxid, err)
				}
				histories = append(histories, o.shift(seed, &grants))
				t.Logf("%d ops, %d grants of the lock, %d changes of a seat", len(histories[0])+len(histories[1]), grants.Load(), o.moves)
				if grants.Load() == 0 {
					t.Error("no client got the lock")
				}
			})
			for restores, ops := range histories {
				if got := porcupine.CheckOperationsTimeout(model(), ops, checkTimeout); got != porcupine.Ok {
					t.Errorf("after %d restores, the linearizability check returned %v, want Ok (HOLT_TEST_SEED=%d repeats the faults)\n%s", restores, got, seed, explain(ops))
				}
			}
		})
	}
}

package znode

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holt/tests/tier"
)

// restartRun applies the same random commands to a machine that never restarts and to one that is rebuilt from its own
// snapshot at random points.
type restartRun struct {
	*testing.T
	txnGenerator
	restarted *Machine // the machine that never restarts is txnGenerator.machine
	now       int64
	backup    []byte
	published []publishedState
	seen      map[string]int // how often each situation has occurred
}

// publishedState is a state together with its encoding at the time when it was taken.
type publishedState struct {
	state   *State
	encoded []byte
}

func (r *restartRun) both(f func(*Machine)) {
	f(r.machine)
	f(r.restarted)
}

func (r *restartRun) note(situation string, occurred bool) {
	if _, known := r.seen[situation]; !known {
		r.seen[situation] = 0
	}
	if occurred {
		r.seen[situation]++
	}
}

func (r *restartRun) changeSettings() {
	s := Settings{
		QuotaBytes:   r.machine.liveBytes() + pick[int64](r.rng, -2000, 10_000, 30_000, 1<<20, 1<<20),
		HistoryBytes: pick[int64](r.rng, 0, 5000, 20_000, 20_000, 60_000, 60_000, 200_000),
		SurplusBytes: pick[int64](r.rng, 0, 1, 500, 2000),
		AwaitData:    true, // It is stored only if the state has no data yet.
	}
	s.QuotaBytes = max(s.QuotaBytes, 10_000)
	r.both(func(m *Machine) { m.SetSettings(s) })
}

// growUntilPacked imports enough znodes for the tree to pack its leaves.
func (r *restartRun) growUntilPacked() {
	r.apply(transaction([]Op{create("/packed")}))
	for batch := range minPackedZnodes/1000 + 1 {
		ops, preserved := make([]Op, 1000), pick(r.rng, nil, r.preserved())
		for i := range ops {
			ops[i] = LoadOp(path(fmt.Sprintf("/packed/%02d-%d", batch, i)), "v", Persistent, 0, false)
			ops[i].Preserved = preserved
		}
		r.apply(transaction(ops))
	}
}

func (r *restartRun) step() {
	r.now += pick(r.rng, 0, 1, 20, 50, 50, 50, 50, 1000, 1000, 1000, BusyGrace, pick(r.rng, BusyGrace, OutcomeTime, 1, 1, QuietPause))
	r.both(func(m *Machine) { m.Advance(r.now, 1) })
	switch n := r.rng.IntN(600); {
	case n < 5:
		r.changeSettings()
	case n < 6:
		r.both(func(m *Machine) {
			m.SetRules(NewestRules)
			m.SetLineage(Lineage(r.now))
		})
	case n < 9:
		r.backup = encode(r, r.machine.State())
	case n < 10 && r.backup != nil:
		r.restore()
	case n >= 594 && r.machine.rules >= TimeCorrectionRules:
		r.now += pick(r.rng, -30*24*QuietPause, -QuietPause, -BusyGrace, -1, BusyGrace, 30*24*QuietPause)
		r.both(func(m *Machine) { m.CorrectTime(r.now) })
		r.note("several setbacks of the time", len(r.machine.versions.setbacks) > 1)
	case r.machine.timeCeiling != 0 && r.now >= r.machine.timeCeiling && n%4 == 0:
		r.both(func(m *Machine) { m.CorrectTime(r.now) })
	case n < 25:
		enqueue := CreateSequentialOp(prefix("/queue/item-"), r.data(), PersistentSequential)
		enqueue.Parents = true
		r.apply(transaction([]Op{enqueue}))
		for item := range r.machine.State().Tree.Children(path("/queue"), "") {
			r.apply(transaction([]Op{DeleteOp(item.Path())}))
		}
	case n < 31:
		r.useLockedPath()
	case n >= 585: // Only a burst of changes gives a znode surplus versions.
		overwrite := opGenerators[Set].draw(&r.txnGenerator)
		for range 2 * KeptVersions {
			r.apply(transaction([]Op{PutOp(overwrite.Path, "again")}))
		}
	default:
		r.apply(r.txn())
	}
	a, b := r.machine, r.restarted
	if a.Digest() != b.Digest() || a.versions.bytes != b.versions.bytes || a.liveBytes() != b.liveBytes() {
		r.Fatalf("after a restart, the digest is %s, the live data has %d bytes and the version pools %v bytes; want %s, %d and %v",
			b.Digest(), b.liveBytes(), b.versions.bytes, a.Digest(), a.liveBytes(), a.versions.bytes)
	}
	if !holdingsAreCurrent(a.sessions) {
		r.Fatal("the holdings of the clients differ from a new count")
	}
	if a.VersionFaults()+b.VersionFaults() > 0 {
		r.Fatal("an eviction of previous versions made no progress")
	}
}

// useLockedPath takes a lock on or below an item or on a path of its own, and then writes that path or gives it a child.
func (r *restartRun) useLockedPath() {
	session := r.liveSession()
	if session == nil {
		return
	}
	p := pick(r.rng, "/locked", "/jobs/item-1", "/jobs/item-0000000002")
	item := CreateOp(path(p), "job", Persistent)
	item.Parents = true
	lock := QueueOp(prefix(p+pick(r.rng, "/lock-", "/step/lock-")), "")
	claim := CreateOp(path(p).Child(ClaimName), "", Persistent)
	for _, op := range []Op{pick(r.rng, item, DeleteTreeOp(path(p))), lock, pick(r.rng, put(p, "v"), claim, remove(claim.Path.String()))} {
		r.apply(&Txn{Ops: []Op{op}, Session: &session.Key})
		n := r.machine.tree.Get(path(p))
		r.note("the znode of a lock", n != nil && n.isLockZnode())
		r.note("an item with a child that is no claim", n != nil && n.awaitsFirstAttempt())
	}
}

// restore restores the backup. As in a cluster, one machine uses it directly, and the other decodes it from the log.
func (r *restartRun) restore() {
	restore := pick(r.rng, (*Machine).Restore, (*Machine).RestoreWithAccess, (*Machine).RestoreReturningPolicies)
	backup := decode(r, r.backup).PlainWithKeys()
	restore(r.machine, backup)
	restore(r.restarted, decode(r, encode(r, backup)))
	r.note("a restore", true)
	r.note("a restore that keeps keys", r.machine.evictedKeys.Len() > 0)
}

func (r *restartRun) apply(txn *Txn) {
	before := r.machine.State()
	result := r.machine.Apply(txn)
	if got, want := describeResult(r.restarted.Apply(txn)), describeResult(result); got != want {
		r.Fatalf("after a restart, %+v gives\n%s\nwant\n%s", txn.Ops, got, want)
	}
	after := r.machine.State()
	// A member takes its snapshots from the published state, which it replaces only when the zxid changes.
	if after.Zxid == before.Zxid && after.Digest() != before.Digest() {
		r.Fatalf("%+v changed the state without using a zxid", txn.Ops)
	}
	r.noteCoverage(txn, result, before, after)
}

func describeResult(r *Result) string {
	var b strings.Builder
	fmt.Fprintln(&b, r.Code, r.Failed, r.Zxid, r.Session, r.SessionOver, r.Replayed, r.Gone, r.EarlierClaim)
	for i := range r.Ops {
		op := &r.Ops[i]
		fmt.Fprintln(&b, op.Code, op.Path, op.Denial, op.Created, op.Deleted, op.Loaded, op.Limit, op.Session, op.Seal)
		if op.Found() {
			mode, ttl := op.Mode()
			fmt.Fprintln(&b, op.Where(), op.Stat(), mode, ttl, op.Data())
		}
		if op.Found() && (op.Tree != nil || op.kept != nil) {
			fmt.Fprintln(&b, slices.Collect(op.Names()))
		}
	}
	return b.String()
}

// noteCoverage records the situations that the test exists to reach.
func (r *restartRun) noteCoverage(txn *Txn, result *Result, before, after *State) {
	for kind := Create; kind < kinds; kind++ {
		r.note("a successful "+kind.String(), result.Code == OK && slices.ContainsFunc(txn.Ops, func(op Op) bool { return op.Kind == kind }))
	}
	for _, limit := range []Limit{SizeLimit, SubtreeLimit} {
		r.note("a rejection by the "+limit.String()+" limit", result.Code == QuotaExceeded && result.Ops[result.Failed].Limit == limit)
	}
	r.note("an eviction of surplus versions", after.Settings.SurplusBytes > 0 && after.Versions.surplus < before.Versions.surplus)
	r.note("a denial", result.Code == NoAuth)
	r.note("a replayed outcome", result.Replayed)
	r.note("a retry after an eviction", result.Code == OutcomeEvicted)
	r.note("an expiry of evicted keys", after.EvictedKeys.Len() < before.EvictedKeys.Len())
	// During a write, a pool that did not hold the znode can shrink only through eviction.
	for p := range numPools {
		evicted := false
		if n := result.Ops[0].Znode; result.Code == OK && len(txn.Ops) == 1 && txn.Ops[0].Kind == Set && n != nil {
			evicted = before.Tree.Get(n.Path()).pool() != p && after.Versions.bytes[p] < before.Versions.bytes[p]
		}
		r.note(fmt.Sprint("an eviction from pool ", p), evicted)
	}
	limits := r.machine.retention
	r.note("an eviction of a closed chunk of events", len(before.Events.full) > 0 && after.Events.floor > before.Events.floor)
	r.note("an eviction of all events", len(before.Events.full) == 0 && after.Events.floor > before.Events.floor)
	r.note("a spent watch", after.Sessions.spent.Len() > before.Sessions.spent.Len())
	r.note("an expiry of outcomes", after.Outcomes.count < before.Outcomes.count && before.Outcomes.firstExpiry() < r.now)
	r.note("outcomes of several clients", len(r.machine.outcomes.queues) > 2)
	r.note("an eviction of outcomes", before.Outcomes.count == limits.outcomes && after.Outcomes.count == limits.outcomes && after.Outcomes.sum != before.Outcomes.sum)
	r.note("an eviction of tombstones", before.Sessions.ended.Len() > 0 && after.Sessions.Ended(before.Sessions.tombstones[0].Owner) == nil)
}

// restart rebuilds the second machine from its own snapshot.
func (r *restartRun) restart() {
	want, got := r.machine.State(), r.restarted.State()
	encoded := encode(r, got)
	if !bytes.Equal(encoded, encode(r, want)) {
		r.Fatal("after a restart, the machine writes a different snapshot")
	}
	loaded := decode(r, encoded)
	for _, s := range []*State{want, got, loaded} {
		if err := s.Verify(func() bool { return true }); err != nil {
			r.Fatalf("Verify() of the %s state = %v, want nil", map[*State]string{want: "original", got: "restarted", loaded: "decoded"}[s], err)
		}
	}
	if loaded.Digest() != want.Digest() {
		r.Fatalf("the snapshot has the digest %s, want %s", loaded.Digest(), want.Digest())
	}
	r.restarted = FromState(loaded)
	r.restarted.retention = r.machine.retention
	r.note("a restart with a packed tree", loaded.Tree.Len() > minPackedZnodes)
	r.note("a restart with a shared trail", hasSharedTrail(loaded.Tree))

	for _, p := range r.published {
		if !bytes.Equal(encode(r, p.state), p.encoded) {
			r.Fatal("later transactions modified a published state")
		}
	}
	r.published = []publishedState{{pick(r.rng, want, loaded), encoded}}
}

// hasSharedTrail reports whether two znodes share a trail that holds more than an author.
func hasSharedTrail(tree *Tree) bool {
	var previous *trail
	for n := range tree.scan() {
		if t := n.trail(); !t.isAuthorOnly() {
			if t == previous {
				return true
			}
			previous = t
		}
	}
	return false
}

func runRestarts(t *testing.T, seed uint64, seen map[string]int) {
	rng := rand.New(rand.NewPCG(seed, 47))
	r := &restartRun{T: t, rng: rng, machine: NewMachine(), restarted: NewMachine(), now: 1_700_000_000_000, seen: seen}
	limits := retention{
		eventBytes: pick(rng, 3000, 2*chunkBytes), eventRecords: pick(rng, 40, MaxEventBufferRecords, MaxEventBufferRecords),
		outcomes: pick(rng, 3, 50), outcomeBytes: pick(rng, 1000, MaxOutcomeBytes), tombstones: pick(rng, 2, MaxTombstones),
	}
	rules := pick(rng, Version8Rules, Version10Rules, NewestRules, NewestRules)
	r.both(func(m *Machine) {
		m.retention = limits
		m.SetRules(rules)
		m.SetSettings(Settings{HistoryBytes: 20_000})
		m.Advance(r.now, 1)
	})
	if rules >= SeedRules && seed%2 == 0 {
		r.restart()
		r.both(func(m *Machine) {
			m.Advance(r.now, 1)
			m.Seed(newestMachine(1, put("/seeded", "x"), put("/seeded/key", "y")).State())
		})
		r.restart()
	}
	r.note("a seed", r.machine.tree.Len() > 1)
	stepsPerRestart := pick(rng, 10, 30, 100)
	if seed%10 == 9 {
		r.growUntilPacked()
		stepsPerRestart = 100
	}
	for range 1200 {
		r.step()
		if rng.IntN(stepsPerRestart) == 0 {
			r.restart()
		}
	}
	r.restart()
}

// Under random transactions, a machine that is reloaded from snapshots behaves like one that keeps running.
// HOLT_TEST_SEEDS raises the number of seeds, and HOLT_TEST_SEED selects one.
func TestARestartChangesNothing(t *testing.T) {
	tier.Slow(t)
	seen := map[string]int{}
	seeds := tier.SeedRange(t, max(20, 10*tier.SeedCount(t)))
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runRestarts(t, seed, seen) })
	}
	if seeds[0] != 1 && len(seeds) < 100 || len(seeds) == 1 {
		return // A few arbitrary seeds need not reach every situation.
	}
	for _, situation := range slices.Sorted(maps.Keys(seen)) {
		t.Logf("%6d × %s", seen[situation], situation)
		if seen[situation] == 0 {
			t.Errorf("no seed reached %s", situation)
		}
	}
	if seen["a restore"] == 0 {
		t.Error("no seed reached a restore")
	}
}

func TestEveryKindOfOpHasAGenerator(t *testing.T) {
	g := &txnGenerator{rng: rand.New(rand.NewPCG(1, 1)), machine: NewMachine()}
	for kind := Create; kind < kinds; kind++ {
		generator := opGenerators[kind]
		if generator.weight == 0 || generator.draw(g).Kind != kind {
			t.Errorf("opGenerators has no generator for the op %s", kind)
		}
	}
}

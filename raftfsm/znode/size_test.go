package znode

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// limitedRig returns a machine with the newest rules and the given size limit.
func limitedRig(t testing.TB, quota int64) *rig {
	r := newRig(t)
	r.SetRules(NewestRules)
	r.SetSettings(Settings{QuotaBytes: quota})
	return r
}

// applyUntilRejected applies the transactions that next returns until one is rejected by the given limit.
func (r *rig) applyUntilRejected(want Limit, next func(i int) *Txn) (applied int) {
	r.Helper()
	for ; applied < 100_000; applied++ {
		res := r.Apply(r.validated(next(applied)))
		if res.Code == OK {
			continue
		}
		if res.Code != QuotaExceeded || res.Ops[res.Failed].Limit != want {
			r.Fatalf("transaction %d ended with %s at the limit %q, want QuotaExceeded at the limit %q", applied, res.Code, res.Ops[res.Failed].Limit, want)
		}
		return applied
	}
	r.Fatalf("%d transactions succeeded, want a rejection by the limit %q", applied, want)
	return applied
}

func (r *rig) fill() {
	r.Helper()
	r.applyUntilRejected(SizeLimit, func(i int) *Txn { return transaction([]Op{create(fmt.Sprintf("/f%06d", i))}) })
}

// When the state is at its size limit, a transaction that adds persistent data fails with QuotaExceeded. A set of the
// same size, a delete, and a create together with a delete of the same size succeed.
func TestAFullStateRejectsOnlyNetGrowth(t *testing.T) {
	r := limitedRig(t, 100_000)
	big := strings.Repeat("x", 5000)
	r.do(createWith("/a", big))
	r.fill()
	if size := r.State().Size(); size > 100_000 || size < 99_800 {
		t.Fatalf("the full state has %d bytes, want 99800 to 100000", size)
	}
	r.wantRejected(QuotaExceeded, "/a", set("/a", big+big))
	r.wantRejected(QuotaExceeded, "/a", CreateSequentialOp(prefix("/a/"), big, PersistentSequential))
	r.wantRejected(QuotaExceeded, "/b", GetOp(path("/a")), LoadOp(path("/b"), big, Persistent, 0, false))
	r.do(set("/a", strings.ToUpper(big)), GetOp(path("/a")))
	r.do(createWith("/b", big), remove("/a"))
	r.do(remove("/b"))
	r.do(createWith("/c", big))
}

// A full state has a reserve for sessions, watches and small ephemerals. Clients that keep creating these are rejected
// while another session can still take a lock and add a watch. Large or persistent data cannot use the reserve.
func TestLeakingClientsCannotTakeTheWholeReserve(t *testing.T) {
	r := limitedRig(t, 100_000)
	r.open("modest", "leaker")
	r.do(create("/locks"))
	r.fill()
	r.wantTxnRejected(QuotaExceeded, 0, sessionTxn("modest", CreateOp(path("/e"), strings.Repeat("x", MaxReserveDataBytes+1), Ephemeral)))
	r.wantTxnRejected(QuotaExceeded, 1, sessionTxn("modest", createEphemeral("/e"), createWith("/p", "smuggled")))

	r.applyUntilRejected(ReserveLimit, func(int) *Txn { return sessionTxn("leaker", createEphemeralSequential("/locks/leak-")) })
	r.applyUntilRejected(ReserveLimit, func(i int) *Txn { return sessionTxn("leaker", watch(fmt.Sprint("/w", i), ExistsWatch)) })
	r.open("newcomer")
	r.doInSession("newcomer", QueueOp(prefix("/new/parents/lock-"), ""))
	r.do(CreateOp(path("/container"), "", Container))

	r.applyUntilRejected(ReserveLimit, func(i int) *Txn { return transaction([]Op{OpenSessionOp(key(fmt.Sprint(i)), 1000)}) })
	r.doInSession("modest", QueueOp(prefix("/locks/l/lock-"), "host"))
	r.doInSession("modest", watch("/locks", ChildrenWatch))
	if size := r.State().Size(); size > 100_000+MinReserveBytes {
		t.Errorf("the state has %d bytes, want at most the size limit plus MinReserveBytes", size)
	}
}

// After the size limit is set far below the state's size, plain creates fail, but a session can be opened and take a lock.
// Its ephemerals may use at most half of the reserve. Creates succeed again once enough data is deleted.
func TestSessionsAndLocksWorkInAStateThatWasAlreadyTooLarge(t *testing.T) {
	r := limitedRig(t, 0)
	for i := range 5 {
		r.do(createWith(fmt.Sprint("/big", i), strings.Repeat("x", DefaultDataBytes)))
	}
	r.SetSettings(Settings{QuotaBytes: 100_000})
	r.Machine = FromState(decode(t, r.encoded()))
	r.wantRejected(QuotaExceeded, "/more", create("/more"))
	r.open("ann")
	r.doInSession("ann", QueueOp(prefix("/locks/l/lock-"), ""))

	// The space that a delete frees does not enlarge the reserve.
	r.do(remove("/big0"), remove("/big1"))
	before := r.State().Size()
	r.applyUntilRejected(ReserveLimit, func(int) *Txn { return sessionTxn("ann", createEphemeralSequential("/locks/leak-")) })
	if grown := r.State().Size() - before; grown > MinReserveBytes/2 {
		t.Errorf("a leaking session grew the state by %d bytes, want at most half of MinReserveBytes", grown)
	}
	r.do(CloseSessionOp(key("ann")))
	r.do(remove("/big2"), remove("/big3"), remove("/big4"))
	r.do(create("/more"))
}

// A one-shot watch that has fired is stored again when its event leaves the event buffer. Some of these spent watches are
// dropped to keep the state within its size limit plus the reserve.
func TestSpentWatchesRespectTheSizeLimit(t *testing.T) {
	r := limitedRig(t, 100_000)
	r.open("ann")
	long := "/" + strings.Repeat("x", 4000)
	for i := range 2500 {
		p := fmt.Sprint(long, i)
		r.Apply(sessionTxn("ann", watch(p, ExistsWatch))) // The reserve may reject it.
		r.Apply(transaction([]Op{create(p), remove(p)}))
	}
	for range 2500 {
		r.Apply(transaction([]Op{create(long), remove(long)}))
	}
	s := r.State()
	if _, whole := s.SpentSince(r.owner("ann"), 0); whole || s.Size() > 100_000+MinReserveBytes || s.LiveBytes() != naiveSize(s) {
		t.Errorf("Size() = %d, LiveBytes() = %d and all spent watches retained = %t, want at most %d, the model's %d and false",
			s.Size(), s.LiveBytes(), whole, 100_000+MinReserveBytes, naiveSize(s))
	}
}

// A write with an idempotency key is rejected by a subtree's quota or by the state's size limit. After a reload, a
// retry replays the rejection with the same limit and path.
func TestAReplayedRejectionNamesItsLimit(t *testing.T) {
	r := limitedRig(t, 10_000)
	r.do(SetQuotaOp(Root, QuotaLimits{Count: 1, Bytes: Unlimited, Hard: true}))
	for limit, want := range map[Limit]struct{ data, at string }{SubtreeLimit: {"", "/"}, SizeLimit: {strings.Repeat("x", 10_000), "/a"}} {
		txn := transaction([]Op{createWith("/a", want.data)})
		txn.Once = NewOnce(limit.String(), txn)
		r.Apply(txn)
		r.Machine = FromState(decode(t, r.encoded()))
		if res := r.Apply(txn); !res.Replayed || res.Code != QuotaExceeded || res.Ops[0].Limit != limit || res.Ops[0].Path.String() != want.at {
			t.Errorf("the replay for the limit %q is %+v, want a replayed QuotaExceeded with that limit at %s", limit, res, want.at)
		}
	}
}

// DecodeBackup returns ErrStateTooLarge without reading the rest of a backup that far exceeds the size limit. It
// accepts a backup that exceeds the limit by no more than the reserve.
func TestDecodeBackupStopsEarlyInAnOversizedTree(t *testing.T) {
	r := limitedRig(t, 0)
	for i := range 12 {
		r.do(createWith(fmt.Sprint("/big", i), strings.Repeat("x", DefaultDataBytes)))
	}
	small, large := Settings{QuotaBytes: 1 << 20}, Settings{QuotaBytes: 12 << 20}
	in := bytes.NewReader(r.encoded())
	if _, err := small.DecodeBackup(in); !errors.Is(err, ErrStateTooLarge) || in.Len() < 6<<20 || small.FitsRestore(r.State()) {
		t.Errorf("DecodeBackup() = %v with %d bytes unread, and FitsRestore() = %t, want ErrStateTooLarge with at least 6 MiB unread, and false",
			err, in.Len(), small.FitsRestore(r.State()))
	}
	if s, err := large.DecodeBackup(bytes.NewReader(r.encoded())); err != nil || !large.FitsRestore(s) {
		t.Errorf("for a backup within the reserve, DecodeBackup() = %v and FitsRestore() = %t, want nil and true", err, err == nil && large.FitsRestore(s))
	}
}

func TestMalformedQuotaOpsAreInvalid(t *testing.T) {
	valid := SetQuotaOp(Root, QuotaLimits{Count: 1, Bytes: 1})
	for name, ops := range map[string][]Op{
		"no limit":       {SetQuotaOp(Root, QuotaLimits{Count: Unlimited, Bytes: Unlimited})},
		"negative":       {SetQuotaOp(Root, QuotaLimits{Count: -2, Bytes: 1})},
		"too large":      {SetQuotaOp(Root, QuotaLimits{Count: MaxQuotaValue + 1})},
		"truncated":      {{Kind: SetQuota, Data: valid.Data[:2]}},
		"trailing bytes": {{Kind: SetQuota, Data: valid.Data + "\x00"}},
		"not alone":      {valid, create("/a")},
	} {
		if transaction(ops).Validate() == nil {
			t.Errorf("%s: Validate() = nil, want an error", name)
		}
	}
}

// For znodes, watches and sessions, the heap in use is between 1/3 and 5/4 of the accounted size. The default limit is
// derived from the memory, which is only safe if the size does not underestimate the heap.
func TestTheSizeIsCloseToTheHeapThatAStateUses(t *testing.T) {
	const n = 9000
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // The first collection only moves pooled objects to the victim cache.
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for name, next := range map[string]func(i int) *Txn{
		"leaves":     func(i int) *Txn { return transaction([]Op{createWith(fmt.Sprint("/n", i), strings.Repeat("x", 256))}) },
		"containers": func(i int) *Txn { return transaction([]Op{CreateOp(path(fmt.Sprint("/n", i)), "", Container)}) },
		"ephemerals": func(i int) *Txn { return sessionTxn("ann", createEphemeral(fmt.Sprint("/n", i))) },
		"watches":    func(i int) *Txn { return sessionTxn("ann", watch(fmt.Sprint("/n", i), ExistsWatch)) },
		"sessions":   func(i int) *Txn { return transaction([]Op{OpenSessionOp(key(fmt.Sprint(i)), 1000)}) },
	} {
		r := limitedRig(t, 0)
		r.open("ann")
		before := heap()
		for i := range n {
			r.Apply(next(i))
		}
		r.eventBuffer.resetTo(r.zxid)
		used, size := heap()-before, r.liveBytes()
		t.Logf("%s: %d bytes of heap and %d of size each", name, used/n, size/n)
		if used > size*5/4 || used < size/3 {
			t.Errorf("%s use %d bytes of heap, want 1/3 to 5/4 of their accounted size %d", name, used, size)
		}
	}
}

// A restore keeps the machine's size limit. It adopts the backup's quotas only if the machine has none or with
// RestoreWithAccess, and recomputes their usage.
func TestARestoreKeepsTheSettingsAndChoosesTheQuotas(t *testing.T) {
	old := limitedRig(t, 1<<30)
	old.do(create("/a"), createWith("/a/b", "data"))
	old.do(SetQuotaOp(path("/a"), QuotaLimits{Count: 9, Bytes: Unlimited}))
	backup := decode(t, encode(t, old.State().Plain()))
	for name, c := range map[string]struct {
		hasQuota, withAccess bool
		want                 string
	}{
		"no quota":    {false, false, "/a 9 {2 4}"},
		"own quota":   {true, false, "/a/b 1 {1 4}"},
		"with access": {true, true, "/a 9 {2 4}"},
	} {
		r := limitedRig(t, 10_000)
		if c.hasQuota {
			r.do(SetQuotaOp(path("/a/b"), QuotaLimits{Count: 1, Bytes: Unlimited}))
		}
		if c.withAccess {
			r.RestoreWithAccess(backup)
		} else {
			r.Restore(backup)
		}
		got := ""
		for q := range r.State().Quotas.All() {
			got += fmt.Sprint(q.Path, q.Count, q.Used)
		}
		if got != c.want || r.Settings().QuotaBytes != 10_000 {
			t.Errorf("%s: the quotas are %q and the settings %+v, want %q and QuotaBytes 10000", name, got, r.Settings(), c.want)
		}
	}
}

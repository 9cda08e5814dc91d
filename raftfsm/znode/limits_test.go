package znode

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/acl"
	"holt/tests/tier"
)

// addressList returns a list with n entries, of which only the last applies to an anonymous caller.
func addressList(t testing.TB, n int) acl.List {
	t.Helper()
	var entries []acl.Entry
	for i := range n - 1 {
		entries = append(entries, acl.Entry{Scheme: acl.IP, Name: fmt.Sprintf("10.0.%d.%d", i/256, i%256), Perms: acl.All})
	}
	l, err := acl.NewList(append(entries, acl.Entry{Scheme: acl.World, Name: acl.Anyone, Perms: acl.Read | acl.Create}))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func newRigWith(t testing.TB, rules Rules) *rig {
	r := &rig{t, NewMachine()}
	r.SetRules(rules)
	return r
}

func createWithACL(p string, l acl.List) Op {
	op := create(p)
	op.ACL = l
	return op
}

// ExceedsLegacyLimits is false for a transaction that is exactly at a size limit of cluster version 8, and true for one
// just beyond it. The current default limits accept the transactions at those limits. The distinction matters because a
// member of version 8 stops at a log entry that exceeds one of its limits.
func TestTransactionsBeyondTheLegacyLimitsAreRecognized(t *testing.T) {
	mib := createWith("/a", strings.Repeat("x", 1<<20))
	subjects := func(n int) (entries []acl.Entry) {
		for i := range n {
			entries = append(entries, acl.Entry{Scheme: acl.X509, Name: fmt.Sprintf("CN=%01017d", i), Perms: acl.All})
		}
		return entries
	}
	wide := func(n int) Op {
		l, err := acl.NewList(subjects(n))
		if err != nil {
			t.Fatal(err)
		}
		return createWithACL("/a", l)
	}
	for name, tt := range map[string]struct{ within, beyond []Op }{
		"ops":         {slices.Repeat([]Op{ChildrenOp(Root)}, 1024), slices.Repeat([]Op{check("/")}, 1025)},
		"value":       {[]Op{mib}, []Op{createWith("/a", mib.Data+"x")}},
		"total data":  {[]Op{mib, mib, mib, mib}, []Op{mib, mib, mib, mib, createWith("/b", "x")}},
		"path":        {[]Op{check(long(4096))}, []Op{check("/"), check(long(4097)), check("/")}},
		"prefix":      {[]Op{createSequential(long(4076))}, []Op{createSequential(long(4077))}},
		"watch":       {[]Op{watch(long(4096), ExistsWatch)}, []Op{watch(long(4097), ExistsWatch)}},
		"ACL entries": {[]Op{createWithACL("/a", addressList(t, 64))}, []Op{createWithACL("/a", addressList(t, 65))}},
		"ACL bytes":   {[]Op{wide(8)}, []Op{wide(9)}},
	} {
		within, beyond := SizeOf(tt.within), SizeOf(tt.beyond)
		if within.ExceedsLegacyLimits() || !beyond.ExceedsLegacyLimits() {
			t.Errorf("%s: ExceedsLegacyLimits() = %v at the limit and %v beyond it, want false and true", name, within.ExceedsLegacyLimits(), beyond.ExceedsLegacyLimits())
		}
		if err := TxnLimitsFor(DefaultDataBytes).Check(&within); err != nil {
			t.Errorf("%s: the default limits reject what cluster version 8 accepts: %v", name, err)
		}
	}
}

func TestVersion9RulesRaiseTheLimitOnEphemeralsPerSession(t *testing.T) {
	for rules, limit := range map[Rules]int{Version8Rules: 10_000, Version9Rules: MaxSessionEphemerals} {
		r := newRigWith(t, rules)
		r.usageOf(r.open("ann")).ephemerals = limit - 1
		r.doInSession("ann", createEphemeral("/last"))
		if res := r.Apply(sessionTxn("ann", createEphemeral("/excess"))); res.Code != QuotaExceeded {
			t.Errorf("rules %d: ephemeral number %d got %v, want %v", rules, limit+1, res.Code, QuotaExceeded)
		}
	}
}

// A record larger than MaxEventBufferBytes evicts the earlier events under Version8Rules, but not under Version9Rules. Later
// writes evict that record at the same point with and without a restart.
func TestAHugeRecordEvictsNoEventsFromVersion9On(t *testing.T) {
	tier.Slow(t)
	for rules, kept := range map[Rules]bool{Version8Rules: false, Version9Rules: true} {
		r := newRigWith(t, rules)
		r.open("ann")
		for i := range MaxEventBufferBytes/4000 + 1 {
			r.doInSession("ann", createEphemeral(fmt.Sprintf("/%04000d", i)))
		}
		before := r.Zxid()
		r.do(create("/before"))
		r.do(CloseSessionOp(key("ann")))
		r.do(create("/after"))
		restarted := &rig{t, FromState(decode(t, r.encoded()))}
		if _, whole := restarted.eventBuffer.After(before); whole != kept {
			t.Errorf("rules %d: the event buffer reaches back beyond the end of the session: %v, want %v", rules, whole, kept)
		}
		// A member that restarted evicts the record at the same position as one that did not.
		flood := slices.Repeat([]Op{put(long(4000), "")}, 1000)
		for range 6 {
			r.do(flood...)
			restarted.do(flood...)
			if r.eventBuffer.floor != restarted.eventBuffer.floor || r.eventBuffer.large != restarted.eventBuffer.large {
				t.Fatalf("rules %d: the event buffer has floor = %d and large = %v, but %d and %v after a restart", rules, r.eventBuffer.floor, r.eventBuffer.large, restarted.eventBuffer.floor, restarted.eventBuffer.large)
			}
		}
		if r.eventBuffer.Bytes() > MaxEventBufferBytes {
			t.Errorf("rules %d: the event buffer still has %d bytes, want at most MaxEventBufferBytes", rules, r.eventBuffer.Bytes())
		}
	}
}

// Very large records have their own byte limit in the event buffer. With a limit of 20 MiB, only the newest two of four
// 9 MiB records remain.
func TestTheEventBufferEvictsLargeRecordsBeyondTheirByteLimit(t *testing.T) {
	limits := defaultRetention
	limits.largeEventBytes = 20 << 20
	var h EventBuffer
	for z := range Zxid(4) {
		h.add(wide(z+1, 9<<20), &limits)
	}
	if h.Floor() != 2 || h.Len() != 2 {
		t.Errorf("the event buffer has %d records after zxid %d, want the last 2", h.Len(), h.Floor())
	}
}

// A transaction can read one value of MaxDataBytes plus four of DefaultDataBytes. Reading two of the former or five of the
// latter fails with TooLarge.
func TestATransactionCanReadTheLargestValue(t *testing.T) {
	r := newRigWith(t, Version9Rules)
	r.do(createWith("/large", strings.Repeat("x", MaxDataBytes)), createWith("/small", strings.Repeat("x", DefaultDataBytes)))
	large, small := GetOp(path("/large")), GetOp(path("/small"))
	r.do(small, small, large, small, small)
	r.wantRejected(TooLarge, "/large", large, large)
	r.wantRejected(TooLarge, "/small", small, small, small, small, small)
}

// Each SetACL op counts its znode's data size toward MaxACLChangeBytes. A transaction beyond that total fails with
// TooLarge.
func TestACLChangesInATransactionAreLimitedByTheZnodesDataSize(t *testing.T) {
	r := newRigWith(t, Version9Rules)
	r.do(createWith("/large", strings.Repeat("x", MaxDataBytes)))
	ops := slices.Repeat([]Op{SetACLOp(path("/large"), acl.List{})}, MaxACLChangeBytes/MaxDataBytes+1)
	r.wantRejected(TooLarge, "/large", ops...)
	r.do(ops[1:]...)
}

// A transaction can create 1,000 missing ancestors with the Parents option if their paths are short. It fails with
// TooLarge if their paths add up to 60 MB.
func TestImplicitParentsAreLimitedByTheirTotalPathLength(t *testing.T) {
	r := newRigWith(t, Version9Rules)
	ops := func(prefix string) (ops []Op) {
		for i := range 10 {
			op := create(fmt.Sprint(prefix, i, strings.Repeat("/p", 100)))
			op.Parents = true
			ops = append(ops, op)
		}
		return ops
	}
	r.do(ops("/short")...)
	if res := r.try(ops(long(60_000))...); res.Code != TooLarge {
		t.Errorf("creating 60 MB of parents got %v, want %v", res.Code, TooLarge)
	}
}

// The cached check of a long ACL is not reused for another permission or another caller. The cached hashes of large values
// leave a state that passes Verify.
func TestCachedChecksAndHashesChangeNoResult(t *testing.T) {
	r := newRigWith(t, Version9Rules)
	parent := createWithACL("/dir", addressList(t, 500))
	parent.Data = strings.Repeat("x", 5000)
	r.do(parent, create("/dir/a"), create("/dir/b"), createWith("/other", parent.Data), set("/other", strings.Repeat("y", 5000)))
	if res := r.try(create("/dir/c"), remove("/dir/a")); res.Code != NoAuth || res.Failed != 1 {
		t.Errorf("a delete after a permitted create got %v at op %d, want %v at op 1", res.Code, res.Failed, NoAuth)
	}
	listed, _ := acl.NewWho(acl.ID{Scheme: acl.IP, Name: "10.0.1.1"})
	if res := r.Apply(&Txn{Who: listed, Ops: []Op{remove("/dir/a")}}); res.Code != OK {
		t.Errorf("a listed caller got %v after another one was denied, want ok", res.Code)
	}
	if err := r.State().Verify(func() bool { return true }); err != nil {
		t.Errorf("Verify() failed: %v", err)
	}
}

// BenchmarkLongTransaction measures an op of a long multi. Its cost should hardly depend on the parent.
func BenchmarkLongTransaction(b *testing.B) {
	const n = 25_000
	for name, parent := range map[string]Op{
		"plain": create("/dir"), "data": createWith("/dir", strings.Repeat("x", MaxDataBytes)),
	} {
		b.Run(name, func(b *testing.B) {
			r := newRigWith(b, Version9Rules)
			r.do(parent)
			var creates, deletes []Op
			for i := range n {
				p := fmt.Sprint("/dir/", i)
				creates, deletes = append(creates, create(p)), append(deletes, remove(p))
			}
			for b.Loop() {
				mustApply(b, r.Machine, transaction(creates))
				mustApply(b, r.Machine, transaction(deletes))
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/(2*n), "ns/znode")
		})
	}
}

// BenchmarkCloseLargeSession ends a session with 200,000 locks, under one parent or, as in Hive, under one parent each.
func BenchmarkCloseLargeSession(b *testing.B) {
	const n = 200_000
	for name, format := range map[string]string{"flat": "/hive/default/sales/day=%07d-LOCK", "nested": "/hive/default/sales/day=%07d/LOCK-SHARED-0000000000"} {
		b.Run(name, func(b *testing.B) {
			r := newRigWith(b, Version9Rules)
			r.SetSettings(Settings{HistoryBytes: 64 << 20})
			r.open("ann")
			for i := range n {
				op := createEphemeral(fmt.Sprintf(format, i))
				op.Parents = true
				mustApply(b, r.Machine, sessionTxn("ann", op))
			}
			full := r.State()
			for b.Loop() {
				b.StopTimer()
				m := FromState(full)
				b.StartTimer()
				mustApply(b, m, transaction([]Op{CloseSessionOp(key("ann"))}))
			}
		})
	}
}

package znode

import "testing"

func withNull(op Op) Op {
	op.Null = true
	return op
}

func preserving(p string, mode Mode, replace bool, preserved Preserved) Op {
	op := LoadOp(path(p), "data", mode, 0, replace)
	op.Preserved = &preserved
	return op
}

// Null and empty data have different digests and fingerprints. The difference survives a rollback, a snapshot and a
// restore, and a set can change either into the other.
func TestNullDataDiffersFromEmptyData(t *testing.T) {
	null, empty := newRigWithNewestRules(t), newRigWithNewestRules(t)
	null.do(withNull(create("/a")))
	empty.do(create("/a"))
	if null.Digest() == empty.Digest() {
		t.Errorf("null and empty data both have the digest %v, want different ones", null.Digest())
	}
	if transaction([]Op{withNull(create("/a"))}).Fingerprint() == transaction([]Op{create("/a")}).Fingerprint() {
		t.Error("creates with null and with empty data have the same fingerprint, want different ones")
	}
	null.do(create("/a/child"))
	null.wantRejected(NoNode, "/missing", set("/a", "x"), check("/missing"))
	for _, s := range []*State{null.State(), null.State().Plain()} {
		empty.Restore(decode(t, encode(t, s)))
		if !empty.tree.Get(path("/a")).Null() || empty.tree.Get(path("/a/child")).Null() {
			t.Errorf("after a restore from format %d, Null() of /a = %t, want true for /a and false for its child", s.Format(), empty.tree.Get(path("/a")).Null())
		}
	}
	checkDamageIsDetected(t, null.encoded())

	if null.do(set("/a", "")).Ops[0].Znode.Null() {
		t.Error("setting empty data left the data null")
	}
	if !null.do(withNull(set("/a", ""))).Ops[0].Znode.Null() {
		t.Error("setting null data left the data empty")
	}
}

// A Load op with Preserved values gives the znode those versions and times. Replacing a znode with a lower version gives
// it a new czxid, and a loaded container still gets a full grace period.
func TestLoadPreservesVersionsAndTimes(t *testing.T) {
	r := newRigWithNewestRules(t).at(5000)
	source := Preserved{Version: 7, Aversion: 2, Ctime: 100, Mtime: 200}
	load := func(op Op, want Loaded) {
		t.Helper()
		if got := r.do(op).Ops[0].Loaded; got != want {
			t.Errorf("loading %s with %+v had the effect %d, want %d", op.Path, op.Preserved, got, want)
		}
		if decode(t, r.encoded()).Digest() != r.Digest() {
			t.Errorf("after loading %s with %+v, a decoded snapshot has another digest than the machine", op.Path, op.Preserved)
		}
	}
	load(preserving("/a", Persistent, false, source), LoadedNew)
	r.wantStat("/a", Stat{Version: 7, Aversion: 2, Ctime: 100, Mtime: 200, Czxid: 1, Mzxid: 1, Pzxid: 1, DataLength: 4})
	load(preserving("/a", Persistent, true, source), LoadedSame)

	source.Version, source.Mtime = 9, 300
	load(preserving("/a", Persistent, false, source), LoadedKept)
	load(preserving("/a", Persistent, true, source), LoadedOver)
	r.wantStat("/a", Stat{Version: 9, Aversion: 2, Ctime: 100, Mtime: 300, Czxid: 1, Mzxid: 2, Pzxid: 1, DataLength: 4})

	// A version that goes back gets a new czxid, so that an old ETag cannot match.
	load(preserving("/a", Persistent, true, Preserved{Ctime: 100, Mtime: 150}), LoadedOver)
	r.wantStat("/a", Stat{Ctime: 100, Mtime: 100, Czxid: 3, Mzxid: 3, Pzxid: 3, DataLength: 4})

	// A container must not expire before its children have been imported.
	load(preserving("/container", Container, false, source), LoadedNew)
	load(preserving("/container", Container, true, source), LoadedSame)
	if due, _ := r.tree.Get(path("/container")).Due(); due != 5000+ContainerGrace || r.stat("/container").Version != 9 {
		t.Errorf("the container expires at %d and has %+v, want %d (a full grace period) and version 9", due, r.stat("/container"), 5000+ContainerGrace)
	}
}

// LiftZxid moves the zxid just above the given one, and does nothing if it is already higher. The event buffer stays
// complete across the jump.
func TestLiftZxidNeverGoesBack(t *testing.T) {
	r := newRigWithNewestRules(t)
	r.do(create("/before"))
	const source = 5<<32 + 17
	for _, z := range []Zxid{source, source, 3} {
		if got := r.do(LiftZxidOp(z)).Zxid; got != source+1 {
			t.Errorf("after lifting above %d, the zxid is %d, want %d", z, got, Zxid(source+1))
		}
	}
	r.do(create("/after"))
	buffer := decode(t, r.encoded()).Events
	records, whole := buffer.After(0)
	if !whole {
		t.Fatal("EventBuffer.After(0) is incomplete after lifting the zxid, want it complete")
	}
	var last Zxid
	for record := range records {
		last = record.Zxid
	}
	if last != source+2 || buffer.Len() != 2 {
		t.Errorf("the event buffer has %d records up to %d, want 2 up to %d", buffer.Len(), last, Zxid(source+2))
	}
}

// Version7Rules rejects null data, preserved versions, LiftZxid and TakeOver.
func TestZooKeeperFeaturesRequireVersion8(t *testing.T) {
	r := newRig(t)
	r.SetRules(Version7Rules)
	r.open("ann")
	for _, op := range []Op{withNull(create("/a")), preserving("/a", Persistent, false, Preserved{}), LiftZxidOp(99), TakeOverOp(700)} {
		r.wantTxnRejected(BadArguments, 0, sessionTxn("ann", op))
	}
}

func TestValidateRejectsInvalidNullPreservedAndLiftZxidOps(t *testing.T) {
	notLoad := create("/a")
	notLoad.Preserved = &Preserved{}
	for i, ops := range [][]Op{
		{withNull(createWith("/a", "x"))}, {withNull(remove("/a"))}, {notLoad},
		{preserving("/a", Persistent, false, Preserved{Version: -1})}, {preserving("/a", Persistent, false, Preserved{Mtime: MaxPreserved + 1})},
		{LiftZxidOp(MaxLiftedZxid + 1)}, {create("/a"), LiftZxidOp(9)},
	} {
		if transaction(ops).Validate() == nil {
			t.Errorf("case %d: Validate(%+v) = nil, want an error", i, ops)
		}
	}
}

package znode

import "testing"

// Each kind of write updates the expected fields of the znode's stat and of its parent's.
func TestStat(t *testing.T) {
	r := newRig(t)
	r.wantStat("/", Stat{})

	created := r.at(1000).do(createWith("/a", "one"))
	a := Stat{Czxid: 1, Mzxid: 1, Pzxid: 1, Ctime: 1000, Mtime: 1000, DataLength: 3}
	r.wantStat("/a", a)
	if got := created.Ops[0].Znode.Stat(); got != a {
		t.Errorf("the create returned the stat %+v, want %+v", got, a)
	}
	root := Stat{Pzxid: 1, Cversion: 1, NumChildren: 1}
	r.wantStat("/", root)

	t.Log("a child changes pzxid, cversion and the number of children, and nothing else")
	r.at(2000).do(create("/a/b"))
	a.Pzxid, a.Cversion, a.NumChildren = 2, 1, 1
	r.wantStat("/a", a)
	r.wantStat("/", root)
	r.wantStat("/a/b", Stat{Czxid: 2, Mzxid: 2, Pzxid: 2, Ctime: 2000, Mtime: 2000})

	t.Log("a grandchild changes nothing")
	r.at(3000).do(create("/a/b/c"))
	r.wantStat("/a", a)

	t.Log("a set changes mzxid, mtime, version and length")
	r.at(4000).do(set("/a", "three"))
	a.Mzxid, a.Mtime, a.Version, a.DataLength = 4, 4000, 1, 5
	r.wantStat("/a", a)
	r.wantStat("/", root)

	t.Log("a set of equal data counts")
	r.at(5000).do(set("/a", "three"))
	a.Mzxid, a.Mtime, a.Version = 5, 5000, 2
	r.wantStat("/a", a)

	t.Log("a put of a znode that exists is a set")
	r.at(6000).do(put("/a", ""))
	a.Mzxid, a.Mtime, a.Version, a.DataLength = 6, 6000, 3, 0
	r.wantStat("/a", a)

	t.Log("deletes of children count in cversion and pzxid of the parent alone")
	r.at(7000).do(remove("/a/b/c"))
	r.wantStat("/a", a)
	r.do(remove("/a/b"))
	a.Pzxid, a.Cversion, a.NumChildren = 8, 2, 0
	r.wantStat("/a", a)
	r.wantStat("/", root)
}

func TestAParentsStatCountsEachChildCreateAndDelete(t *testing.T) {
	r := newRig(t)
	r.do(createWith("/p", "x"))
	for i := range int64(10) {
		r.do(createSequential("/p/"))
		r.wantStat("/p", Stat{Czxid: 1, Mzxid: 1, Pzxid: Zxid(i + 2), Cversion: i + 1, NumChildren: i + 1, DataLength: 1})
	}
	r.do(remove("/p/0000000003"))
	r.wantStat("/p", Stat{Czxid: 1, Mzxid: 1, Pzxid: 12, Cversion: 11, NumChildren: 9, DataLength: 1})
}

func TestWritesToTheRootUpdateItsStat(t *testing.T) {
	r := newRig(t)
	r.at(50).do(set("/", "motto"))
	r.wantStat("/", Stat{Mzxid: 1, Mtime: 50, Version: 1, DataLength: 5})
	r.at(60).do(put("/", "m"))
	r.wantStat("/", Stat{Mzxid: 2, Mtime: 60, Version: 2, DataLength: 1})
	if res := r.do(put("/", "")); res.Ops[0].Created {
		t.Error("a put of the root returned Created = true, want false")
	}
}

func TestRecreatedZnodeHasAFreshStat(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"))
	r.do(set("/a", "x"))
	r.do(remove("/a"))
	r.at(9).do(create("/a"))
	r.wantStat("/a", Stat{Czxid: 4, Mzxid: 4, Pzxid: 4, Ctime: 9, Mtime: 9})
}

func TestNeitherAnEarlierTimestampNorARejectedTransactionMovesTheStatesTime(t *testing.T) {
	r := newRig(t)
	r.at(100).do(create("/a"))
	r.at(40).do(create("/b"))
	if s := r.stat("/b"); s.Ctime != 100 || r.State().Time != 100 {
		t.Errorf("after writes at the times 100 and 40, the second has ctime %d and the state the time %d, want 100 for both", s.Ctime, r.State().Time)
	}
	r.at(200).try(remove("/not/there"))
	if now := r.State().Time; now != 100 {
		t.Errorf("after a rejected transaction, the state's time is %d, want 100", now)
	}
}

// A successful transaction that writes uses exactly one zxid, even if it sets equal data or deletes the znode that it
// created. Checks and rejected transactions without an idempotency key use none.
func TestOnlyChangesAdvanceTheZxid(t *testing.T) {
	r := newRig(t)
	for _, tt := range []struct {
		name string
		ops  []Op
		want Zxid
	}{
		{"nothing yet", []Op{check("/")}, 0},
		{"a create", []Op{create("/a")}, 1},
		{"a transaction of many", []Op{create("/b"), create("/c"), set("/a", "x")}, 2},
		{"checks alone", []Op{check("/a", version(1)), absent("/d")}, 2},
		{"a refusal", []Op{create("/a")}, 2},
		{"a refusal after a change", []Op{create("/d"), create("/a")}, 2},
		{"a set of equal data", []Op{set("/a", "x")}, 3},
		{"a create and a delete of the same znode", []Op{create("/d"), remove("/d")}, 4},
		{"a put that creates", []Op{put("/e", "x")}, 5},
		{"a delete", []Op{remove("/e")}, 6},
	} {
		if res := r.try(tt.ops...); res.Zxid != tt.want || r.Zxid() != tt.want || r.State().Zxid != tt.want {
			t.Errorf("%s: zxid %d in the result, %d in the machine and %d in its state, want %d", tt.name, res.Zxid, r.Zxid(), r.State().Zxid, tt.want)
		}
	}
}

package znode

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"

	"holt/raftfsm/acl"
)

// recomputeDigest computes the machine's digest from scratch.
func recomputeDigest(m *Machine) Digest {
	var nodes, sessions uint64
	count := 0
	for n := range m.tree.All() {
		nodes += n.hash()
		count++
	}
	treeOf(m.sessions.live).Scan(func(s *Session) bool { sessions += s.hash(); return true })
	treeOf(m.sessions.ended).Scan(func(t *Tombstone) bool { sessions += t.hash(); return true })
	treeOf(m.sessions.byPath).Scan(func(w *Watch) bool { sessions += w.hash(); return true })
	for q := range m.State().Outcomes.queues() {
		for _, encoded := range q.all() {
			sessions += xxhash.Sum64(encoded) * uint64(q.client)
		}
	}
	for c := range m.evictedKeys.chunks() {
		for record := range slices.Chunk(c.b, keyRecordBytes) {
			sessions += xxhash.Sum64(record) * uint64(2*c.base+1)
		}
	}
	var h hasher
	h.add(uint64(m.zxid), uint64(m.time), uint64(count), nodes, sessions)
	return Digest(h.sum())
}

// newDigestRig returns a rig with sessions, watches and every kind of znode.
func newDigestRig(t testing.TB) *rig {
	r := goldenSessions(t)
	r.do(CreateOp(path("/c"), "", Container), Op{Kind: Create, Path: path("/t"), Data: "data", Mode: PersistentWithTTL, TTL: 1000})
	return r
}

// Members of different releases compare their digests, so any change to the computation needs a new DigestVersion.
func TestDigestsMatchTheirGoldenValues(t *testing.T) {
	if got := NewMachine().Digest().String(); got != "7112096972380b28" || DigestVersion != 1 {
		t.Errorf("the empty state has the digest %s in version %d, want 7112096972380b28 in version 1", got, DigestVersion)
	}
	if got := newDigestRig(t).Digest().String(); got != "04b81989f61dfa19" {
		t.Errorf("the sample state has the digest %s, want 04b81989f61dfa19", got)
	}
}

// A machine, its State, a decoded copy and a full recomputation have the same digest. A later write changes the machine's
// digest but not the State's.
func TestAStateHasTheDigestOfItsMachine(t *testing.T) {
	r := newDigestRig(t)
	s := r.State()
	want := r.Digest()
	if s.Digest() != want || decode(t, encode(t, s)).Digest() != want || FromState(s).Digest() != want || recomputeDigest(r.Machine) != want {
		t.Errorf("digests differ: machine %s, state %s, decoded state %s, FromState %s, recomputed %s", want, s.Digest(), decode(t, encode(t, s)).Digest(),
			FromState(s).Digest(), recomputeDigest(r.Machine))
	}
	r.at(9000).do(set("/a", "other"))
	if s.Digest() != want || r.Digest() == want {
		t.Errorf("after a write, the old state has the digest %s and the machine %s, want only the old state to keep %s", s.Digest(), r.Digest(), want)
	}
}

// A session that creates an ephemeral and ends does change the digest, through its tombstone and the parent's stat.
func TestTheDigestIsChangedByAnEndedSessionButNotByARejectedTransaction(t *testing.T) {
	r := newDigestRig(t)
	before := r.Digest()
	r.try(create("/x"), create("/x/y"), set("/a", "z"), DeleteTreeOp(path("/c")), remove("/no"))
	if r.Digest() != before {
		t.Errorf("a rejected transaction changed the digest from %s to %s", before, r.Digest())
	}
	tree, sessions := r.tree.sum, r.sessions.sum
	k := key("dan")
	for _, txn := range []*Txn{
		transaction([]Op{OpenSessionOp(k, 1000)}), sessionTxn("dan", createEphemeral("/f"), watch("/a", DataWatch)), transaction([]Op{CloseSessionOp(k)}),
	} {
		r.Apply(txn)
	}
	if r.sessions.sum == sessions {
		t.Error("the digest does not cover the session's tombstone")
	}
	if r.tree.sum == tree {
		t.Error("the digest does not reflect that the root had a child")
	}
	if recomputeDigest(r.Machine) != r.Digest() {
		t.Errorf("the recomputed digest is %s, want the incremental digest %s", recomputeDigest(r.Machine), r.Digest())
	}
}

// Changing a field of a znode, session, tombstone or watch changes its hash. The znode's fields nameAt, past, borrowed
// and trail are not tested.
func TestEveryFieldIsInTheDigest(t *testing.T) {
	n := &Znode{text: "/a/bdata", pathLen: 4, nameAt: 3, czxid: 1, mzxid: 1, ctime: 1, mtime: 1, version: 1, extra: &znodeExtra{}}
	w := &Watch{Path: path("/a"), Mode: DataWatch, Owner: 1}
	for _, tt := range []struct {
		of   any
		hash func() uint64
		skip string // fields that are derived or checked separately
	}{
		{n, n.hash, "nameAt extra past borrowed"},
		{n.extra, n.hash, "trail"},
	} {
		everyField(t, tt.of, tt.hash, tt.skip)
	}
	s, e := &Session{}, &Tombstone{}
	everyField(t, s, s.hash, "Label User")
	everyField(t, &s.User, s.hash, "")
	everyField(t, &s.Label, s.hash, "")
	everyField(t, e, e.hash, "")
	hashes := map[uint64]string{n.hash(): "a znode"}
	bare := *n
	bare.extra = nil
	hashes[bare.hash()] = "a znode without extra fields"
	hashes[w.hash()] = "a watch"
	for _, other := range []*Watch{{path("/b"), DataWatch, 1}, {path("/a"), ExistsWatch, 1}, {path("/a"), DataWatch, 2}} {
		hashes[other.hash()] = "another"
	}
	if len(hashes) != 6 {
		t.Errorf("hashes = %v, want 6 distinct ones", hashes)
	}
}

// everyField makes a minimal change to each field of a struct in turn, and expects the hash to change.
func everyField(t *testing.T, of any, hash func() uint64, skip string) {
	t.Helper()
	v := reflect.ValueOf(of).Elem()
	before := hash()
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		if slices.Contains(strings.Fields(skip), name) {
			continue
		}
		f := reflect.NewAt(v.Field(i).Type(), v.Field(i).Addr().UnsafePointer()).Elem()
		old := reflect.ValueOf(f.Interface())
		switch f.Kind() {
		case reflect.String:
			f.SetString(f.String() + "x")
		case reflect.Bool:
			f.SetBool(!f.Bool())
		case reflect.Int64:
			f.SetInt(f.Int() + 1)
		case reflect.Array:
			f.Index(f.Len() - 1).SetUint(f.Index(f.Len()-1).Uint() ^ 1)
		case reflect.Struct: // the ACL
			f.Set(reflect.ValueOf(singleEntryACL(acl.ID{Scheme: acl.World, Name: acl.Anyone}, acl.Read)))
		default:
			f.SetUint(f.Uint() + 1)
		}
		if hash() == before {
			t.Errorf("the hash does not cover %s.%s", v.Type().Name(), name)
		}
		f.Set(old)
		if hash() != before {
			t.Fatalf("restoring %s.%s did not restore the hash", v.Type().Name(), name)
		}
	}
}

// Every change hashes the znode twice.
func BenchmarkHashOfAZnode(b *testing.B) {
	r := newRig(b)
	r.do(create("/some"), create("/some/where"), createWith("/some/where/instance-0000000001", strings.Repeat("x", 256)))
	n := r.tree.Get(path("/some/where/instance-0000000001"))
	for b.Loop() {
		n.hash()
	}
}

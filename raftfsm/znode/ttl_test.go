package znode

import (
	"bytes"
	"slices"
	"testing"
)

// These tests of expiry follow ZooKeeper's CreateContainerTest and CreateTTLTest.

const minute = 60_000

func container(p string) Op { return CreateOp(path(p), "", Container) }

// reap deletes every znode that is due at the given time, as a leader would, and returns their paths.
func (r *rig) reap(now int64) (deleted []string) {
	r.Helper()
	var ops []Op
	for n := range r.tree.Copy().Due(now) {
		ops = append(ops, ReapOp(n.Path(), Tag{n.Version(), n.Czxid()}))
	}
	for _, op := range ops {
		r.at(now).do(op)
		deleted = append(deleted, op.Path.String())
	}
	return deleted
}

func (r *rig) wantReaped(now int64, want ...string) {
	r.Helper()
	if got := r.reap(now); !slices.Equal(got, want) {
		r.Errorf("at %d, reaped %q, want %q", now, got, want)
	}
}

// A container does not expire while it has a child. It expires ContainerLinger after its last child is deleted, and
// creating and deleting another child restarts that period.
func TestContainerExpiresAfterItsLastChildIsDeleted(t *testing.T) {
	r := newRig(t)
	r.at(0).do(container("/foo"), create("/foo/bar"))
	r.wantReaped(100 * minute)
	r.at(100 * minute).do(remove("/foo/bar"))
	r.wantReaped(100*minute + ContainerLinger - 1)
	r.at(100*minute+ContainerLinger-1).do(create("/foo/bar"), remove("/foo/bar")) // This restarts the linger time.
	r.wantReaped(100*minute + 2*ContainerLinger - 2)
	r.wantReaped(100*minute+2*ContainerLinger-1, "/foo")
	r.wantEvents("NodeDeleted /foo", "NodeChildrenChanged /")
}

func TestNestedContainersExpireOneLevelAtATime(t *testing.T) {
	r := newRig(t)
	r.at(7).do(container("/a"), container("/a/b"), container("/a/b/c"), create("/a/b/c/d"))
	r.do(remove("/a/b/c/d"))
	for i, p := range []string{"/a/b/c", "/a/b", "/a"} {
		r.wantReaped(7+int64(i+1)*ContainerLinger, p)
	}
	r.wantReaped(100 * minute)
}

// A container that never had a child expires only after ContainerGrace, which leaves time to create the first child.
// Setting its data does not extend that period.
func TestContainerThatWasNeverUsed(t *testing.T) {
	r := newRig(t)
	r.at(1000).do(container("/c"))
	r.wantReaped(1000 + ContainerGrace - 1)
	r.wantRejectedAt(1000+ContainerGrace-1, BadVersion, ReapOp(path("/c"), exactly(0, 1)))
	r.wantReaped(1000+ContainerGrace, "/c")

	t.Log("setting the data does not extend the grace period")
	r.at(0).do(container("/d"))
	created := r.stat("/d").Ctime
	r.at(created + ContainerGrace - 1).do(set("/d", "x"))
	r.wantReaped(created+ContainerGrace, "/d")
}

// wantRejectedAt checks that op fails at its own path when it is applied at the given time.
func (r *rig) wantRejectedAt(now int64, code Code, op Op) {
	r.Helper()
	r.at(now).wantRejected(code, op.Path.String(), op)
}

// A reap, the op that deletes an expired container or TTL znode, fails if the znode got a child, or was set, deleted or
// recreated, after the op was built. It also fails if the znode has not expired or never expires.
func TestStaleOrEarlyReapIsRejected(t *testing.T) {
	r := newRig(t)
	r.at(0).do(container("/c"), create("/c/x"), createWithTTL("/t", 10))
	r.do(remove("/c/x"))
	seen := ReapOp(path("/c"), exactly(0, 1))
	r.do(create("/c/y"))
	r.wantRejectedAt(minute, NotEmpty, seen)
	r.do(remove("/c/y"))
	r.do(set("/c", "x"))
	r.wantRejectedAt(2*minute, BadVersion, seen) // The container has expired, so only its version protects it.
	r.do(remove("/c"))
	r.wantRejectedAt(2*minute, NoNode, seen)
	r.do(container("/c"), create("/c/x"), remove("/c/x"))
	r.wantRejectedAt(3*minute, BadVersion, seen) // The new container has expired too, and differs only in its czxid.

	t.Log("the log's time decides whether a znode is due")
	newRig(t).wantRejectedAt(1000*minute, BadVersion, ReapOp(Root, version(0)))
	r.do(set("/t", "x")) // at three minutes
	r.wantRejectedAt(3*minute+9, BadVersion, ReapOp(path("/t"), version(1)))
	r.at(3*minute + 10).do(ReapOp(path("/t"), version(1)))

	t.Log("ephemeral and persistent znodes are never reaped")
	r.open("ann")
	r.doInSession("ann", createEphemeral("/e"))
	r.do(create("/p"))
	for _, p := range []string{"/e", "/p"} {
		r.wantRejectedAt(1000*minute, BadVersion, ReapOp(path(p), version(0)))
	}
}

// A TTL znode expires one TTL after its creation or last set, but not while it has children. Sequential znodes and the
// longest TTL are covered too.
func TestTTLZnodeExpiresAfterItsLastSet(t *testing.T) {
	r := newRig(t)
	r.at(0).do(createWithTTL("/foo", 100))
	if n := r.tree.Get(path("/foo")); n.Mode() != PersistentWithTTL || n.TTL() != 100 || n.Owner() != 0 || n.Stat().EphemeralOwner != "" {
		t.Errorf("/foo has mode %s, TTL %d and owner %q (%q in its stat), want a TTL znode of 100 ms without an owner", n.Mode(), n.TTL(), n.Owner(), n.Stat().EphemeralOwner)
	}
	r.wantReaped(99)
	r.wantReaped(100, "/foo")

	t.Log("a set restarts the TTL, but deleting the last child does not")
	r.do(createWithTTL("/foo", 100))
	for now := int64(150); now < 1000; now += 50 {
		r.at(now).do(set("/foo", "x"))
		r.wantReaped(now + 49)
	}
	r.at(1000).do(check("/foo"), create("/foo/bar"), GetOp(path("/foo")))
	r.wantReaped(100 * minute)
	r.at(100 * minute).do(remove("/foo/bar"))
	r.wantReaped(100*minute, "/foo")

	t.Log("a sequential znode and the longest TTL")
	op := CreateSequentialOp(prefix("/n-"), "", PersistentSequentialWithTTL)
	op.TTL = 5
	if got := r.do(op).Ops[0].Where(); got != path("/n-0000000002") {
		t.Errorf("created %s, want /n-0000000002", got)
	}
	r.wantReaped(100*minute+5, "/n-0000000002")
	r.do(createWithTTL("/long", MaxTTL))
	created := r.stat("/long").Ctime
	r.wantReaped(created + MaxTTL - 1)
	r.wantReaped(created+MaxTTL, "/long")
}

func TestPutSetsTheModeAndTTLOnlyWhenItCreates(t *testing.T) {
	r := newRig(t)
	r.open("ann")
	for p, op := range map[string]Op{
		"/c": {Kind: Put, Mode: Container}, "/t": {Kind: Put, Mode: PersistentWithTTL, TTL: 5}, "/e": {Kind: Put, Mode: Ephemeral}, "/p": {Kind: Put},
	} {
		op.Path = path(p)
		if res := r.doInSession("ann", op); !res.Ops[0].Created || r.tree.Get(op.Path).Mode() != op.Mode || r.tree.Get(op.Path).TTL() != op.TTL {
			t.Errorf("a put of %s returned Created = %t and left mode %s and TTL %d, want true, %s and %d", p, res.Ops[0].Created, r.tree.Get(op.Path).Mode(), r.tree.Get(op.Path).TTL(), op.Mode, op.TTL)
		}
		for _, other := range []Op{{Kind: Put, Mode: Container}, {Kind: Put, Mode: PersistentWithTTL, TTL: 7}, {Kind: Put, Mode: Ephemeral}, {Kind: Put}} {
			other.Path = op.Path
			if res := r.doInSession("ann", other); res.Ops[0].Created || r.tree.Get(op.Path).Mode() != op.Mode || r.tree.Get(op.Path).TTL() != op.TTL {
				t.Errorf("a put of %s over %s returned Created = %t and left mode %s and TTL %d, want false, %s and %d", other.Mode, p, res.Ops[0].Created, r.tree.Get(op.Path).Mode(), r.tree.Get(op.Path).TTL(), op.Mode, op.TTL)
			}
		}
	}
	r.wantCounts()
}

// A rejected transaction leaves the index of expiring znodes unchanged. The index also survives a reload.
func TestARejectedTransactionLeavesTheExpiryIndexUnchanged(t *testing.T) {
	r := newRig(t)
	r.at(10).do(container("/c"), createWithTTL("/t", 100), container("/u"), create("/u/x"), createWithTTL("/v", 50), create("/v/x"))
	r.at(20).do(set("/t", "x"))
	due := func(tree *Tree) (s string) {
		for n := range tree.Due(1 << 50) {
			if n != tree.Get(n.Path()) {
				t.Errorf("Due() yields a stale copy of %s", n.Path())
			}
			s += " " + n.Path().String()
		}
		return s
	}
	r.do(remove("/u/x"))
	r.do(remove("/v/x"))
	want := " /v /t /u /c" // due at 60, 120, 20+ContainerLinger and 10+ContainerGrace
	if got := due(r.tree); got != want {
		t.Fatalf("Due() yields%s, want%s", got, want)
	}
	r.at(70)
	for _, ops := range [][]Op{
		{create("/c/x"), remove("/c/x")},
		{set("/t", "y"), set("/t", "z"), create("/t/x")},
		{remove("/t"), create("/t"), remove("/t"), createWithTTL("/t", 7)},
		{DeleteTreeOp(path("/c")), container("/c"), create("/c/x")},
		{create("/u/x"), container("/u/y"), createWithTTL("/u/y/z", 3), DeleteTreeOp(path("/u"))},
		{ReapOp(path("/v"), version(0)), createWithTTL("/v", 2)},
		{RaiseOp(path("/c"), 7), LoadOp(path("/t"), "y", PersistentWithTTL, 100, true), LoadOp(path("/n"), "", Container, 0, false)},
	} {
		for _, n := range []int{1, len(ops)} {
			r.wantRejected(NodeExists, "/", append(slices.Clone(ops[:n]), absent("/"))...)
			if got := due(r.tree); got != want || r.tree.NumDue() != 4 {
				t.Errorf("after rolling back %+v, Due() yields%s and NumDue() = %d, want%s and 4", ops[:n], got, r.tree.NumDue(), want)
			}
		}
	}
	reloaded := &rig{t, FromState(decode(t, r.encoded()))}
	if got := due(reloaded.tree); got != want {
		t.Errorf("after a reload, Due() yields%s, want%s", got, want)
	}
	s := r.State()
	for _, r := range []*rig{r, reloaded} {
		r.at(30).do(create("/c/x"), set("/t", "y"), remove("/u"))
	}
	if due(r.tree) != " /v /t" || due(reloaded.tree) != " /v /t" || due(s.Tree) != want || !bytes.Equal(r.encoded(), reloaded.encoded()) {
		t.Errorf("Due() yields%s, reloaded%s, and in the earlier state%s, with equal snapshots = %t; want /v /t twice, then%s, and true",
			due(r.tree), due(reloaded.tree), due(s.Tree), bytes.Equal(r.encoded(), reloaded.encoded()), want)
	}
}

// Containers can be created, deleted and rolled back within transactions of several ops.
func TestContainersInTransactions(t *testing.T) {
	r := newRig(t)
	r.do(container("/multi"), create("/multi/child"), container("/multi/c2"), remove("/multi/child"))
	r.wantRejected(NodeExists, "/multi", container("/other"), container("/multi"))
	if n := r.tree.Get(path("/multi")); n.Mode() != Container || r.has("/other") {
		t.Errorf("/multi has the mode %s, and /other exists = %t, want a container and false", n.Mode(), r.has("/other"))
	}
	r.do(remove("/multi/c2"), remove("/multi"))
}

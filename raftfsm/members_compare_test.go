package raftfsm

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// putBody returns an encoded command that puts data.
func putBody(data string) []byte {
	return (&command.Command{Origin: 1, Seq: 1, Txns: []znode.Txn{*putTxn(data)}}).Append(nil)
}

func markBody(version uint8) []byte { return command.Mark{Version: version}.Append(nil) }

func verdictBody(n stateDigest) []byte {
	v := command.Verdict{Version: n.version, Index: n.index, Zxid: n.zxid, Digest: n.digest}
	return v.Append(nil)
}

// newHaltableFSM returns an FSM that records why it halted.
func newHaltableFSM() (f *fsm, n *Node, fatalErr *error) {
	f, n = newTestFSM()
	fatalErr = new(error)
	f.fatal = func(err error) { *fatalErr = err }
	return f, n, fatalErr
}

// A mark is the command that makes each member record a digest of its state. A digest reflects the mark's exact
// position: it includes earlier commands of the same entry, but not later ones.
func TestADigestIsTakenAtThePositionOfTheMark(t *testing.T) {
	f, n, _ := newHaltableFSM()
	f.ApplyBatch([]*raft.Log{entryOf(1, 1, 1, 10, putBody("a"))})
	want := n.progress.latest.Load().state
	g, _, _ := newHaltableFSM()
	g.ApplyBatch([]*raft.Log{entryOf(1, 1, 1, 10, putBody("a"), markBody(znode.DigestVersion), putBody("b")), entryOf(2, 1, 1, 11, putBody("c"))})
	if got, ok := g.digests.at(1); !ok || got.zxid != want.Zxid || got.digest != want.Digest() || got.version != znode.DigestVersion {
		t.Errorf("digests.at(1) = %+v, %t, want the state after the first put: zxid %d and digest %v of version %d", got, ok, want.Zxid, want.Digest(), znode.DigestVersion)
	}
}

// A mark is the command that makes each member record a digest of its state, and a verdict announces the majority's
// digest. A mark in a stale entry or with an unknown digest version records nothing. A verdict for which the member has
// no digest neither stops it nor counts as an agreement.
func TestStaleMarksAndUnknownDigestVersionsAreIgnored(t *testing.T) {
	f, _, fatalErr := newHaltableFSM()
	f.ApplyBatch([]*raft.Log{
		entryOf(1, 2, 1, 10, markBody(znode.DigestVersion)), // stale
		entryOf(2, 2, 2, 10, markBody(99)),                  // a digest of another version
	})
	for index := range uint64(3) {
		if n, ok := f.digests.at(index); ok {
			t.Errorf("digests.at(%d) = %+v, want no digest", index, n)
		}
	}
	// A verdict is ignored if the member recorded no digest for it.
	f.ApplyBatch([]*raft.Log{
		entryOf(3, 2, 2, 10, verdictBody(stateDigest{1, znode.DigestVersion, 7, 7})),
		entryOf(4, 2, 2, 10, verdictBody(stateDigest{2, 99, 7, 7})),
		entryOf(5, 2, 2, 10, verdictBody(stateDigest{99, znode.DigestVersion, 7, 7})),
	})
	if *fatalErr != nil || f.digests.lastAgreed() != (stateDigest{}) {
		t.Errorf("the fatal error is %v and the agreed digest is %+v, want neither", *fatalErr, f.digests.lastAgreed())
	}
}

// The FSM keeps only its last MaxNotes state digests, and forgets them when it restores a snapshot. If the majority
// then announces a different digest for an index from before the restore, the member does not stop.
func TestRecordedDigestsAreBoundedAndClearedByARestore(t *testing.T) {
	f, n, fatalErr := newHaltableFSM()
	for i := uint64(1); i <= 3*MaxNotes; i++ {
		f.ApplyBatch([]*raft.Log{entryOf(i, 1, 1, 10, markBody(znode.DigestVersion))})
	}
	_, first := f.digests.at(2*MaxNotes + 1)
	_, before := f.digests.at(2 * MaxNotes)
	if len(f.digests.recent) != MaxNotes || !first || before {
		t.Errorf("%d digests are kept (oldest expected: %t, its predecessor: %t), want exactly the last %d", len(f.digests.recent), first, before, MaxNotes)
	}
	var b bytes.Buffer
	if err := writeSnapshot(&b, n.progress.latest.Load()); err != nil {
		t.Fatal(err)
	}
	if err := f.Restore(readCloser{bytes.NewReader(b.Bytes())}); err != nil {
		t.Fatalf("Restore() = %v, want nil", err)
	}
	f.ApplyBatch([]*raft.Log{entryOf(100, 1, 1, 10, verdictBody(stateDigest{3 * MaxNotes, znode.DigestVersion, 7, 7}))})
	if *fatalErr != nil {
		t.Errorf("a verdict from before the restore stopped the member with %v, want it ignored", *fatalErr)
	}
}

// A verdict is the command that announces the majority's state digest. A verdict that matches the member's state digest
// is recorded. One that differs halts the member with ErrDiverged. A halted member applies nothing, completes no
// proposals, and neither takes nor restores a snapshot.
func TestAMemberThatDiffersStops(t *testing.T) {
	f, n, fatalErr := newHaltableFSM()
	p := startAll(t, n.proposals, 1)[0]
	n.proposals.markSent([]*proposal{p}, attempt{term: 1})
	f.ApplyBatch([]*raft.Log{entryOf(1, 1, 1, 10, putBody("a"), markBody(znode.DigestVersion))})
	mine, _ := f.digests.at(1)
	f.ApplyBatch([]*raft.Log{entryOf(2, 1, 1, 10, verdictBody(mine))})
	if *fatalErr != nil || f.digests.lastAgreed() != mine {
		t.Fatalf("after a matching verdict, the fatal error is %v and the agreed digest %+v, want nil and %+v", *fatalErr, f.digests.lastAgreed(), mine)
	}
	theirs := mine
	theirs.digest++
	f.ApplyBatch([]*raft.Log{entryOf(3, 1, 1, 10, p.body, verdictBody(theirs), putBody("b")), entryOf(4, 1, 1, 10, putBody("c"))})
	if !errors.Is(*fatalErr, ErrDiverged) || !strings.Contains((*fatalErr).Error(), mine.digest.String()) || !strings.Contains((*fatalErr).Error(), theirs.digest.String()) {
		t.Errorf("the member stopped with %v, want ErrDiverged with the digests %v and %v", *fatalErr, mine.digest, theirs.digest)
	}
	if p.stage == ended || n.progress.latest.Load().index != 2 {
		t.Errorf("after the halt, the proposal has ended: %t, and the index is %d, want false and 2", p.stage == ended, n.progress.latest.Load().index)
	}
	*fatalErr = nil
	f.ApplyBatch([]*raft.Log{entryOf(5, 1, 1, 10, verdictBody(theirs))})
	if s, err := f.Snapshot(); err == nil || *fatalErr != nil {
		t.Errorf("after the halt, Snapshot() = %v, %v and the new fatal error is %v, want a failed snapshot and no second report", s, err, *fatalErr)
	}
	if err := f.Restore(readCloser{bytes.NewReader(nil)}); !errors.Is(err, errHalted) {
		t.Errorf("after the halt, Restore() = %v, want errHalted", err)
	}
}

// A command that the member's version does not know halts it with ErrTooOld. Without a callback for fatal errors, Apply
// panics with that error.
func TestAMemberThatIsTooOldStops(t *testing.T) {
	for _, version := range []uint8{1, command.LogVersion} {
		for _, body := range [][]byte{{200, 1, 2, 3}, markBody(1)} {
			f, _, fatalErr := newHaltableFSM()
			f.version = version
			f.ApplyBatch([]*raft.Log{entryOf(1, 1, 1, 10, putBody("a"), body)})
			old := body[0] == 200 || version == 1
			if errors.Is(*fatalErr, ErrTooOld) != old || errors.Is(*fatalErr, command.ErrTooNew) != old || f.halted != old {
				t.Errorf("version %d, command kind %d: the fatal error is %v and halted = %t, want a halt with ErrTooOld and ErrTooNew: %t", version, body[0], *fatalErr, f.halted, old)
			}
		}
	}
	defer func() {
		if message, _ := recover().(string); !strings.Contains(message, ErrTooOld.Error()) {
			t.Errorf("without a fatal callback, the panic is %q, want ErrTooOld", message)
		}
	}()
	f, _ := newTestFSM()
	f.ApplyBatch([]*raft.Log{entryOf(1, 1, 1, 10, []byte{200})})
}

// majorityOf accepts a state digest only if three of the five voters report it, however many have responded. Observers
// do not count. Without a majority, differing digests among the voters are reported as a dispute.
func TestADigestNeedsAMajorityOfAllVoters(t *testing.T) {
	a, b, c := stateDigest{1, 1, 5, 10}, stateDigest{1, 1, 5, 11}, stateDigest{1, 1, 5, 12}
	voters := []string{"v1", "v2", "v3", "v4", "v5"}
	for _, tt := range []struct {
		name     string
		digests  map[string]stateDigest
		want     stateDigest
		disputed bool
	}{
		{"all", map[string]stateDigest{"v1": a, "v2": a, "v3": a, "v4": a, "v5": a}, a, false},
		{"three respond and agree", map[string]stateDigest{"v1": a, "v2": a, "v3": a}, a, false},
		{"only two respond", map[string]stateDigest{"v1": a, "v2": a}, stateDigest{}, false},
		{"one that differs", map[string]stateDigest{"v1": a, "v2": a, "v3": a, "v4": b}, a, false},
		{"two against two", map[string]stateDigest{"v1": a, "v2": a, "v3": b, "v4": b}, stateDigest{}, true},
		{"two against three", map[string]stateDigest{"v1": a, "v2": a, "v3": b, "v4": b, "v5": b}, b, false},
		{"three different digests", map[string]stateDigest{"v1": a, "v2": a, "v3": b, "v4": b, "v5": c}, stateDigest{}, true},
		{"observers", map[string]stateDigest{"v1": a, "v2": a, "o1": a, "o2": a, "o3": b}, stateDigest{}, false},
		{"no responses", nil, stateDigest{}, false},
	} {
		got, ok, disputed := majorityOf(tt.digests, voters)
		if got != tt.want || ok != (tt.want != stateDigest{}) || disputed != tt.disputed {
			t.Errorf("%s: majorityOf() = %+v, %t, disputed: %t, want %+v, disputed: %t", tt.name, got, ok, disputed, tt.want, tt.disputed)
		}
	}
}

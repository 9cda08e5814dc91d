package raftfsm

import (
	"bytes"
	"container/heap"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// newTestFSM returns an FSM and the node that it reports to.
func newTestFSM() (*fsm, *Node) {
	o, n := newTestOutbox()
	n.size = &logSize{limit: 1 << 40, state: func() int64 { return 0 }}
	return newFSM(quiet, n.progress, n.proposals, o, n.size), n
}

// entryOf returns a Raft entry of raftTerm that is stamped with term and contains the given commands.
func entryOf(index, raftTerm, term uint64, now int64, commands ...[]byte) *raft.Log {
	e := command.Entry{Term: term, Time: now, Commands: commands}
	return &raft.Log{Index: index, Term: raftTerm, Type: raft.LogCommand, Data: e.Append(nil)}
}

func encoded(t *testing.T, s *znode.State) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// The message that the cluster version was raised is logged only if the entry is dated after the member's start, or if
// the member is already ready.
func TestARaisedClusterVersionIsNotLoggedAgainDuringReplay(t *testing.T) {
	const startedAt = 100
	for name, tt := range map[string]struct {
		entryTime     int64
		ready, logged bool
	}{
		"an entry from before the start":        {startedAt - 1, false, false},
		"an entry from after the start":         {startedAt + 1, false, true},
		"a new entry whose leader's clock lags": {startedAt - 1, true, true},
	} {
		var out strings.Builder
		f, _ := newTestFSM()
		f.log, f.startedAt = slog.New(slog.NewTextHandler(&out, nil)), startedAt
		f.counts.live.Store(tt.ready)
		f.ApplyBatch([]*raft.Log{entryOf(1, 2, 2, tt.entryTime, rulesCommands(znode.NewestRules)...)})
		if got := strings.Contains(out.String(), "version was raised"); got != tt.logged {
			t.Errorf("%s: the log is %q, want logged = %t", name, out.String(), tt.logged)
		}
	}
}

// An entry is stale if Raft stored it in a later term than the one it was built for. The resent proposal is applied.
func TestAStaleEntryIsIgnoredAndItsProposalIsRequeued(t *testing.T) {
	f, n := newTestFSM()
	p := startAll(t, n.proposals, 1)[0]
	n.proposals.markSent([]*proposal{p}, attempt{term: 4})
	f.ApplyBatch([]*raft.Log{entryOf(1, 5, 5, 10)}) // The first entry of term 5 requeues the proposal that was sent in term 4.
	n.outbox.take(10, 1000)
	n.proposals.markSent([]*proposal{p}, attempt{term: 5})
	f.ApplyBatch([]*raft.Log{entryOf(2, 6, 5, 10, p.body)})
	v := n.progress.latest.Load()
	if v.state.Zxid != 0 || v.index != 2 || v.term != 6 {
		t.Errorf("after a stale entry, the zxid is %d at index %d in term %d, want 0 at index 2 in term 6", v.state.Zxid, v.index, v.term)
	}
	if p.stage != waiting || len(n.outbox.queue) != 1 {
		t.Errorf("the proposal has stage %d and the outbox holds %d, want stage %d (waiting) and 1", p.stage, len(n.outbox.queue), waiting)
	}
	n.proposals.markSent(n.outbox.take(10, 1000), attempt{term: 6})
	f.ApplyBatch([]*raft.Log{entryOf(3, 6, 6, 10, p.body)})
	if o := <-p.done; o.err != nil {
		t.Errorf("the resent proposal failed with %v, want success", o.err)
	} else if got := o.results[0].Zxid; got != 1 {
		t.Errorf("the resent proposal got zxid %d, want 1", got)
	}
}

// One batch holds a proposal's entry and the first entry of the next term. The proposal gets its result, and is not sent again.
func TestAProposalThatIsAppliedWithTheEndOfItsTermIsNotRequeued(t *testing.T) {
	f, n := newTestFSM()
	p := startAll(t, n.proposals, 1)[0]
	n.proposals.markSent([]*proposal{p}, attempt{term: 4})
	f.ApplyBatch([]*raft.Log{entryOf(1, 4, 4, 10, p.body), entryOf(2, 5, 5, 10)})
	if len(p.done) != 1 || len(n.outbox.queue) != 0 {
		t.Errorf("the proposal has %d outcomes and the outbox holds %d, want 1 and 0", len(p.done), len(n.outbox.queue))
	}
}

// Entries that never become durable on this member are not applied, and neither are later ones. Snapshot also fails
// after the failed sync.
func TestNothingIsAppliedBeforeTheDiskHasIt(t *testing.T) {
	f, n := newTestFSM()
	var asked []uint64
	f.durable = func(index uint64) error {
		if n.progress.latest.Load().index >= index {
			t.Errorf("entry %d was applied before the disk had it", index)
		}
		asked = append(asked, index)
		if index > 2 {
			return errors.New("the sync failed")
		}
		return nil
	}
	f.ApplyBatch([]*raft.Log{entryOf(1, 6, 6, 10), entryOf(2, 6, 6, 10)})
	f.ApplyBatch([]*raft.Log{entryOf(3, 6, 6, 10)})
	f.ApplyBatch([]*raft.Log{entryOf(4, 6, 6, 10)})
	if at := n.progress.latest.Load().index; at != 2 || !slices.Equal(asked, []uint64{2, 3}) {
		t.Errorf("applied up to %d and waited for the indexes %v, want 2 and [2 3]", at, asked)
	}
	if _, err := f.Snapshot(); err == nil {
		t.Error("Snapshot() succeeded after a failed sync, want an error")
	}
}

// A stale entry arrives in a term that the member already knows, so only its content shows that the proposal will not
// be applied.
func TestAProposalInAStaleEntryOfAKnownTermIsRequeued(t *testing.T) {
	f, n := newTestFSM()
	f.ApplyBatch([]*raft.Log{entryOf(1, 6, 6, 10)})
	p := startAll(t, n.proposals, 1)[0]
	n.proposals.markSent([]*proposal{p}, attempt{term: 5}) // the role was read just before the election
	f.ApplyBatch([]*raft.Log{entryOf(2, 6, 5, 10, p.body)})
	if p.stage != waiting || len(n.outbox.queue) != 1 {
		t.Errorf("the proposal has stage %d and the outbox holds %d, want stage %d (waiting) and 1", p.stage, len(n.outbox.queue), waiting)
	}
}

// The same 60 entries produce a byte-identical state whether they are applied one at a time or in random batches. An
// entry without commands does not advance the state's time.
func TestBatchingDoesNotAffectTheState(t *testing.T) {
	var logs []*raft.Log
	body := func(i int) []byte {
		cmd := command.Command{Origin: 1, Seq: uint64(i), Txns: []znode.Txn{*putTxn(fmt.Sprint(i))}}
		if i%3 == 0 {
			cmd.Txns[0] = znode.Txn{Ops: []znode.Op{znode.DeleteOp(znode.MustPath("/not/there"))}} // changes nothing
		}
		return cmd.Append(nil)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range 60 {
		now := 1000 + int64(i)*10 - rng.Int64N(50) // the clock may go back
		if i%5 == 0 {
			logs = append(logs, entryOf(uint64(i+1), 1, 1, now)) // an entry without commands
		} else {
			logs = append(logs, entryOf(uint64(i+1), 1, 1, now, body(i)))
		}
	}
	one, n1 := newTestFSM()
	for round := range 20 {
		many, n2 := newTestFSM()
		for i := 0; i < len(logs); {
			k := min(1+rng.IntN(7), len(logs)-i)
			many.ApplyBatch(logs[i : i+k])
			i += k
			if round == 0 {
				one.ApplyBatch(logs[i-k : i-k+1])
				for j := i - k + 1; j < i; j++ {
					one.Apply(logs[j])
				}
			}
		}
		if a, b := encoded(t, n1.progress.latest.Load().state), encoded(t, n2.progress.latest.Load().state); !bytes.Equal(a, b) {
			t.Fatalf("round %d: the state after random batches is\n%x\nwant the state after single entries:\n%x", round, b, a)
		}
	}
	// An entry that changes nothing does not change the state's time either. Members at one zxid therefore have identical
	// states, however many later entries each has applied.
	f, n := newTestFSM()
	f.ApplyBatch([]*raft.Log{entryOf(1, 1, 1, 77)})
	if got := n.progress.latest.Load().state.Time; got != 0 {
		t.Errorf("after an entry without commands, the state's time is %d, want 0", got)
	}
}

func TestApplyPanicsIfAnyByteOfAnEntryIsDamaged(t *testing.T) {
	whole := entryOf(1, 1, 1, 1, (&command.Command{Txns: []znode.Txn{*putTxn("x")}}).Append(nil))
	for i := range whole.Data {
		func() {
			f, _ := newTestFSM()
			l := *whole
			l.Data = bytes.Clone(whole.Data)
			l.Data[i] ^= 0x40
			defer func() {
				if recover() == nil {
					t.Errorf("ApplyBatch() accepted an entry with byte %d damaged, want a panic", i)
				}
			}()
			f.ApplyBatch([]*raft.Log{&l})
		}()
	}
}

// The header has a fixed encoding. A truncated snapshot and an unknown format version are rejected.
func TestASnapshotIsReadAsItWasWritten(t *testing.T) {
	f, n := newTestFSM()
	f.ApplyBatch([]*raft.Log{entryOf(0x0102030405060708, 0x1112131415161718, 0x1112131415161718, 42, (&command.Command{Txns: []znode.Txn{*putTxn("x")}}).Append(nil))})
	v := n.progress.latest.Load()
	var b bytes.Buffer
	if err := writeSnapshot(&b, v); err != nil {
		t.Fatalf("writeSnapshot() = %v, want nil", err)
	}
	const golden = "686f6c74736e617001" + "0102030405060708" + "1112131415161718" // magic and version, index, term
	if got := hex.EncodeToString(b.Bytes()[:snapshotHeaderSize]); got != golden {
		t.Errorf("the snapshot header is %s, want %s", got, golden)
	}
	got, err := readSnapshot(bytes.NewReader(b.Bytes()))
	if err != nil || got.index != v.index || got.term != v.term || !bytes.Equal(encoded(t, got.state), encoded(t, v.state)) {
		t.Errorf("readSnapshot() = %+v, %v, want %+v with an identical state", got, err, v)
	}
	for k := range b.Len() {
		if v, err := readSnapshot(bytes.NewReader(b.Bytes()[:k])); err == nil {
			t.Fatalf("readSnapshot() of %d of %d bytes = %+v, want an error", k, b.Len(), v)
		}
	}
	other := bytes.Clone(b.Bytes())
	other[len(snapshotMagic)]++
	if _, err := readSnapshot(bytes.NewReader(other)); err == nil || !strings.Contains(err.Error(), "version") {
		t.Errorf("readSnapshot() of an unknown version = %v, want an error about the version", err)
	}
}

// Restore installs the snapshot's state, index and term. A proposal that was already sent to the leader ends, and an
// unsent one keeps waiting. After one more entry, the restored FSM and the original one have identical states.
func TestRestoreReplacesTheStateAndEndsSentProposals(t *testing.T) {
	f, n := newTestFSM()
	f.ApplyBatch([]*raft.Log{entryOf(7, 3, 3, 42, (&command.Command{Txns: []znode.Txn{*putTxn("x")}}).Append(nil))})
	var b bytes.Buffer
	if err := writeSnapshot(&b, n.progress.latest.Load()); err != nil {
		t.Fatal(err)
	}
	g, m := newTestFSM()
	proposals := startAll(t, m.proposals, 2)
	m.proposals.markSent(proposals[:1:1], attempt{term: 2})
	if err := g.Restore(readCloser{bytes.NewReader(b.Bytes())}); err != nil {
		t.Fatalf("Restore() = %v, want nil", err)
	}
	if v := m.progress.latest.Load(); v.index != 7 || v.term != 3 || v.state.Zxid != 1 || stages(proposals) != "ew" {
		t.Errorf("after Restore(), the view is %+v at zxid %d and the stages are %s, want index 7, term 3, zxid 1 and ew (ended, waiting)", v, v.state.Zxid, stages(proposals))
	}
	// The cluster's time continues from that of the snapshot, so a write whose entry has an earlier time is dated 42.
	g.ApplyBatch([]*raft.Log{entryOf(8, 3, 3, 41, putBody("y"))})
	f.ApplyBatch([]*raft.Log{entryOf(8, 3, 3, 41, putBody("y"))})
	if s := m.progress.latest.Load().state; s.Zxid != 2 || s.Time != 42 {
		t.Errorf("after a write in an entry of time 41, the restored state has zxid %d and time %d, want 2 and the snapshot's time, 42", s.Zxid, s.Time)
	}
	if !bytes.Equal(encoded(t, n.progress.latest.Load().state), encoded(t, m.progress.latest.Load().state)) {
		t.Error("after the next entry, the restored state differs from the original, want identical states")
	}
}

type readCloser struct{ *bytes.Reader }

func (readCloser) Close() error { return nil }

// A caller that waits for a zxid or a log index wakes when exactly that position has been applied, or gets nil when its
// context expires. No waiter stays registered afterwards.
func TestProgressWakesOnlyWaitersWhoseTargetIsReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &progress{}
		at := func(i uint64) *view { return &view{state: &znode.State{Zxid: znode.Zxid(i)}, index: 10 * i} }
		p.publish(at(1))
		rng := rand.New(rand.NewPCG(3, 4))
		type woken struct{ wanted, got uint64 }
		done := make(chan woken, 1000)
		wait := func(z uint64, byIndex bool, ctx context.Context) {
			var v *view
			if byIndex {
				v = p.atIndex(ctx, 10*z)
			} else {
				v = p.atZxid(ctx, znode.Zxid(z))
			}
			if v == nil {
				done <- woken{z, 0}
			} else {
				done <- woken{z, uint64(v.state.Zxid)}
			}
		}
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		left := map[uint64]int{}
		for range 300 {
			z := 2 + rng.Uint64N(20)
			left[z]++
			byIndex := rng.IntN(2) == 0
			go wait(z, byIndex, t.Context())
			go wait(1000+z, byIndex, short)
		}
		synctest.Wait()
		time.Sleep(2 * time.Second)
		for range 300 {
			if w := <-done; w.wanted < 1000 || w.got != 0 {
				t.Fatalf("after the timeout, a waiter returned %+v, want only timed-out waiters, without a view", w)
			}
		}
		for z := uint64(2); z < 22; z++ {
			p.publish(at(z))
			p.finish(10 * z)
			synctest.Wait()
			for range left[z] {
				if w := <-done; w.wanted != z || w.got != z {
					t.Fatalf("at zxid %d, a waiter returned %+v, want that zxid in both fields", z, w)
				}
			}
			if len(done) > 0 {
				t.Fatalf("at zxid %d, more waiters woke than were waiting for it", z)
			}
		}
		if len(p.byZxid)+len(p.byIndex) != 0 {
			t.Errorf("%d zxid waiters and %d index waiters are registered after all have returned, want none", len(p.byZxid), len(p.byIndex))
		}
	})
}

// After random pushes and removals, a waiter's slot field is its position in the heap, and wake(50) wakes and removes
// exactly the waiters whose target is at most 50.
func TestTheWaiterHeapTracksSlotsAndWakesOnlyDueWaiters(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	var q waiters
	var all []*waiter
	for range 500 {
		if rng.IntN(3) == 0 && len(all) > 0 {
			i := rng.IntN(len(all))
			if all[i].slot < 0 || q[all[i].slot] != all[i] {
				t.Fatalf("the waiter for %d has slot %d, but is not at that position in the heap", all[i].at, all[i].slot)
			}
			heap.Remove(&q, all[i].slot)
			all = append(all[:i], all[i+1:]...)
			continue
		}
		w := &waiter{at: rng.Uint64N(100), woken: make(chan struct{})}
		heap.Push(&q, w)
		all = append(all, w)
	}
	q.wake(50)
	for _, w := range all {
		select {
		case <-w.woken:
			if w.at > 50 || w.slot != -1 {
				t.Errorf("wake(50) woke the waiter for %d and left its slot at %d, want a target up to 50 and slot -1", w.at, w.slot)
			}
		default:
			if w.at <= 50 {
				t.Errorf("wake(50) did not wake the waiter for %d", w.at)
			}
		}
	}
}

// No second snapshot is requested while one is running, but the entries applied meanwhile count towards the next.
func TestASnapshotIsRequestedWhenTheLogOutgrowsTheLimitAndTheState(t *testing.T) {
	due, state := 0, int64(0)
	s := &logSize{limit: 1000, due: func() { due++ }, state: func() int64 { return state }}
	entry := func(size int) []*raft.Log { return []*raft.Log{{Data: make([]byte, size)}} }
	s.applied(entry(1000))
	if due != 0 {
		t.Error("a snapshot was requested at the limit, want one only above it")
	}
	s.applied(entry(1))
	if due != 1 {
		t.Error("no snapshot was requested above the limit")
	}
	s.applied(entry(5000))
	if due != 1 {
		t.Error("a second snapshot was requested while the first was running")
	}
	s.running.Store(false)
	s.applied(entry(1))
	if due != 2 {
		t.Error("the entries applied during a snapshot did not trigger the next one")
	}
	s.running.Store(false)
	state = 1 << 20
	s.applied(entry(5000))
	if due != 2 {
		t.Error("a snapshot was requested although the log is much smaller than the state")
	}
	s.applied(entry(1 << 20))
	if due != 3 {
		t.Error("no snapshot was requested although the log is as large as the state")
	}
}

// Trailing entries are those that stay in the log after a snapshot. Fewer are kept if they are large, within the bounds
// MinTrailingLogs and MaxTrailingLogs.
func TestTheNumberOfTrailingEntriesDependsOnTheirSize(t *testing.T) {
	tests := []struct {
		entries, bytes int64
		want           uint64
	}{
		{1_000_000, 100_000_000, MaxTrailingLogs},
		{10_000, SnapshotBytes, 10_000 / TrailingShare},
		{150, SnapshotBytes, MinTrailingLogs},
		{0, 0, MinTrailingLogs},
	}
	for _, tt := range tests {
		s := &logSize{limit: SnapshotBytes, entries: tt.entries, bytes: tt.bytes}
		if got := s.trailing(); got != tt.want {
			t.Errorf("%d entries of %d bytes: %d are kept, want %d", tt.entries, tt.bytes, got, tt.want)
		}
	}
}

// An abandoned restore blocks the next one only until the term ends, or until it has been silent for 30 seconds.
func TestAnAbandonedRestoreEndsWithItsTermOrAfterATimeout(t *testing.T) {
	for name, tt := range map[string]struct {
		term    uint64
		pauseMs int64
		want    znode.Code
	}{
		"a short pause": {2, 30_000, stepBusy},
		"a long pause":  {2, 30_001, znode.OK},
		"a new term":    {3, 1, znode.OK},
	} {
		f, _ := newTestFSM()
		begin := &command.RestoreStep{Kind: command.RestoreBegin}
		f.ApplyBatch([]*raft.Log{entryOf(1, 2, 2, 100)})
		f.restoreStep(begin, 2)
		f.ApplyBatch([]*raft.Log{entryOf(2, tt.term, tt.term, 100+tt.pauseMs)})
		if got := f.restoreStep(begin, tt.term).Code; got != tt.want {
			t.Errorf("after %s, another restore begins with the code %v, want %v", name, got, tt.want)
		}
		f.dropStaging()
	}
}

package raftfsm

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"testing"

	"go.uber.org/goleak"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var quiet = slog.New(slog.NewTextHandler(io.Discard, nil))

func putTxn(data string) *znode.Txn {
	return &znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath("/a"), data)}}
}

func deleteTxn() *znode.Txn {
	return &znode.Txn{Ops: []znode.Op{znode.DeleteOp(znode.MustPath("/a"))}}
}

// startAll starts n proposals.
func startAll(t *testing.T, ps *proposals, n int) []*proposal {
	t.Helper()
	var out []*proposal
	for range n {
		p, err := ps.start(&command.Command{Txns: []znode.Txn{*putTxn("x")}})
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, p)
	}
	return out
}

// startLarge starts a proposal with the given body. Proposals may share the body, because copying it would dominate the
// test's run time.
func startLarge(t *testing.T, ps *proposals, body []byte) *proposal {
	t.Helper()
	p := startAll(t, ps, 1)[0]
	ps.bytes += len(body) - len(p.body)
	p.body = body
	return p
}

// copyOf copies a batch that a method of proposals will overwrite.
func copyOf(batch []*proposal) []*proposal { return append([]*proposal(nil), batch...) }

// stages returns one letter for each proposal: w if it is waiting, s if it is sent, and e if it has ended.
func stages(batch []*proposal) string {
	s := ""
	for _, p := range batch {
		s += string("wse"[p.stage])
	}
	return s
}

// Abandoning a proposal returns its result if it was applied, ErrUnknown if it may be in the log, and otherwise the
// caller's own error. The proposal is released in every case.
func TestTheOutcomeOfAnAbandonedProposalDependsOnItsStage(t *testing.T) {
	idle := errors.New("idle")
	tests := []struct {
		name string
		do   func(ps *proposals, p *proposal)
		want error
	}{
		{"waiting", func(*proposals, *proposal) {}, idle},
		{"sent", func(ps *proposals, p *proposal) { ps.markSent([]*proposal{p}, attempt{term: 3}) }, command.ErrUnknown},
		{"sent and refused", func(ps *proposals, p *proposal) {
			ps.markSent([]*proposal{p}, attempt{3, 1})
			ps.takeBack([]*proposal{p}, attempt{3, 1})
		}, idle},
		{"sent and refused in another attempt", func(ps *proposals, p *proposal) {
			ps.markSent([]*proposal{p}, attempt{3, 2})
			ps.takeBack([]*proposal{p}, attempt{3, 1})
			ps.takeBack([]*proposal{p}, attempt{2, 2})
		}, command.ErrUnknown},
		{"sent in an earlier term", func(ps *proposals, p *proposal) {
			ps.markSent([]*proposal{p}, attempt{term: 3})
			ps.takeBackBefore(4)
		}, idle},
		{"sent in the current term", func(ps *proposals, p *proposal) {
			ps.markSent([]*proposal{p}, attempt{term: 3})
			ps.takeBackBefore(3)
		}, command.ErrUnknown},
		{"answered", func(ps *proposals, p *proposal) {
			ps.markSent([]*proposal{p}, attempt{term: 3})
			ps.answerAll([]answer{{p.seq, []*znode.Result{{}}}}, 9)
		}, nil},
		{"hidden by a snapshot", func(ps *proposals, p *proposal) {
			ps.markSent([]*proposal{p}, attempt{term: 3})
			ps.endSent(9)
		}, command.ErrUnknown},
		{"waiting when a snapshot comes", func(ps *proposals, p *proposal) { ps.endSent(9) }, idle},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			ps := newProposals(7)
			p := startAll(t, ps, 1)[0]
			tt.do(ps, p)
			if o := ps.abandon(p, idle); !errors.Is(o.err, tt.want) || (o.err == nil) != (o.results != nil) {
				t.Errorf("abandon() = %+v, want the error %v, and results only without an error", o, tt.want)
			}
			if ps.len() != 0 || ps.bytes != 0 {
				t.Errorf("%d proposals and %d bytes are left, want none", ps.len(), ps.bytes)
			}
		})
	}
}

// A barrier names a log index after which commands from a broken connection can no longer appear. Once that index is
// applied, the unanswered proposals that were sent in the barrier's term, on that connection or an earlier one, are
// requeued. Two pending barriers both take effect at the later index.
func TestABarrierRequeuesItsProposalsOnceItsIndexIsApplied(t *testing.T) {
	ps := newProposals(7)
	all := startAll(t, ps, 6)
	attempts := []attempt{{3, 1}, {3, 2}, {3, 3}, {2, 1}, {3, 0}} // the last proposal waits
	for i, a := range attempts {
		ps.markSent([]*proposal{all[i]}, a)
	}
	if got := ps.addBarrier(barrier{attempt{3, 2}, 10}); len(got) != 0 {
		t.Fatalf("addBarrier() requeued %d proposals before its index was applied, want 0", len(got))
	}
	if !ps.anySent(attempt{3, 2}) || ps.anySent(attempt{4, 2}) {
		t.Errorf("anySent() = %t for attempt {3 2} and %t for {4 2}, want true and false", ps.anySent(attempt{3, 2}), ps.anySent(attempt{4, 2}))
	}
	if got := ps.answerAll([]answer{{all[0].seq, []*znode.Result{{}}}}, 9); len(got) != 0 {
		t.Fatalf("%d proposals were requeued one entry before the barrier, want 0", len(got))
	}
	got := ps.answerAll(nil, 10)
	if len(got) != 1 || got[0] != all[1] || stages(all) != "ewsssw" {
		t.Errorf("at the barrier, %d proposals were requeued and the stages are %s, want only the second, and ewsssw (e: ended, w: waiting, s: sent)", len(got), stages(all))
	}
	if got := ps.answerAll(nil, 11); len(got) != 0 {
		t.Errorf("%d proposals were requeued after the barrier, want 0", len(got))
	}
	if got := ps.addBarrier(barrier{attempt{3, 3}, 11}); len(got) != 1 || got[0] != all[2] {
		t.Errorf("a barrier at an applied index requeued %d proposals and the stages are %s, want only the third requeued", len(got), stages(all))
	}
	// Two pending barriers both take effect at the later index.
	ps.markSent([]*proposal{all[1]}, attempt{3, 4})
	ps.markSent([]*proposal{all[2]}, attempt{3, 5})
	ps.addBarrier(barrier{attempt{3, 5}, 20})
	ps.addBarrier(barrier{attempt{3, 4}, 15})
	if got := ps.answerAll(nil, 19); len(got) != 0 {
		t.Errorf("%d proposals were requeued before the later barrier, want 0", len(got))
	}
	if got := ps.answerAll(nil, 20); len(got) != 2 {
		t.Errorf("%d proposals were requeued at the later barrier, want 2", len(got))
	}
}

func TestProposalsBeyondTheCountOrByteLimitAreThrottled(t *testing.T) {
	t.Run("in number", func(t *testing.T) {
		ps := newProposals(7)
		all := startAll(t, ps, MaxProposals)
		if _, err := ps.start(&command.Command{Txns: []znode.Txn{*deleteTxn()}}); !errors.Is(err, command.ErrThrottled) {
			t.Errorf("start() beyond MaxProposals = %v, want ErrThrottled", err)
		}
		ps.abandon(all[0], io.EOF)
		if _, err := ps.start(&command.Command{Txns: []znode.Txn{*deleteTxn()}}); err != nil {
			t.Errorf("start() after a proposal has ended = %v, want nil", err)
		}
		ps.endAll(io.EOF)
		if ps.len() != 0 || ps.bytes != 0 {
			t.Errorf("%d proposals and %d bytes are left, want none", ps.len(), ps.bytes)
		}
	})
	t.Run("in bytes", func(t *testing.T) {
		ps := newProposals(7)
		big := string(make([]byte, 1<<20))
		n := MaxProposalBytes>>20 - 8
		most := make([]byte, 1<<20+1)
		for range n {
			startLarge(t, ps, most)
		}
		for ; ; n++ {
			if _, err := ps.start(&command.Command{Txns: []znode.Txn{*putTxn(big)}}); err != nil {
				if !errors.Is(err, command.ErrThrottled) {
					t.Fatalf("start() beyond the limit = %v, want ErrThrottled", err)
				}
				break
			}
		}
		if n != MaxProposalBytes>>20-1 { // Each proposal is slightly larger than its data.
			t.Errorf("%d proposals of 1 MiB were accepted, want %d", n, MaxProposalBytes>>20-1)
		}
	})
}

// When a new term begins, takeBackBefore returns all proposals that were sent in the earlier term, in their original
// order.
func TestProposalsAreRequeuedInOrder(t *testing.T) {
	ps := newProposals(7)
	all := startAll(t, ps, 100)
	ps.markSent(copyOf(all), attempt{term: 1})
	requeued := ps.takeBackBefore(2)
	if len(requeued) != len(all) {
		t.Fatalf("takeBackBefore(2) returned %d proposals, want all %d", len(requeued), len(all))
	}
	for i, p := range requeued {
		if p != all[i] {
			t.Fatalf("proposal %d has the sequence number %d, want %d as in the original order", i, p.seq, all[i].seq)
		}
	}
}

// newTestOutbox returns the outbox of a node without Raft or a network.
func newTestOutbox() (*outbox, *Node) {
	n := &Node{log: quiet, proposals: newProposals(7), progress: &progress{}, outbox: newOutbox()}
	n.outbox.node = n
	return n.outbox, n
}

// bundleOf returns a bundle of count commands of size bytes each. Rejected sequence numbers are appended to refused.
func bundleOf(term uint64, count, size int, refused *[]string) *bundle {
	b := &bundle{attempt: attempt{term, 1}, origin: 99}
	for i := range count {
		b.commands = append(b.commands, make([]byte, size))
		b.grows = append(b.grows, i%2 == 0)
		b.seqs = append(b.seqs, uint64(i))
	}
	b.refuse = func(reason byte, seqs []uint64) {
		if refused != nil {
			*refused = append(*refused, fmt.Sprint(reason, seqs))
		}
	}
	return b
}

// outbox.take returns the oldest proposals that fit its limits on count and bytes, in order. An oversized proposal is
// taken alone, and requeue puts the batch back at the front.
func TestTakeLimitsABatchOfProposalsByCountAndSize(t *testing.T) {
	tests := []struct {
		name               string
		sizes              []int // the size of each proposal's data
		room, bytes, taken int
	}{
		{"an empty queue", nil, 10, 1000, 0},
		{"all", []int{10, 10, 10}, 10, 1000, 3},
		{"limited by count", []int{10, 10, 10}, 2, 1000, 2},
		{"limited by bytes", []int{400, 400, 400}, 10, 1000, 2},
		{"an oversized proposal is taken alone", []int{4000, 10}, 10, 1000, 1},
		{"an oversized proposal waits for the next batch", []int{10, 4000, 10}, 10, 1000, 1},
		{"a count limit of zero", []int{10}, 0, 1000, 0},
	}
	for _, tt := range tests {
		o, n := newTestOutbox()
		for _, size := range tt.sizes {
			p, err := n.proposals.start(&command.Command{Txns: []znode.Txn{*putTxn(string(make([]byte, size)))}})
			if err != nil {
				t.Fatal(err)
			}
			o.add(p)
		}
		batch := copyOf(o.take(tt.room, tt.bytes))
		for i, p := range batch {
			if p.seq != uint64(i+1) {
				t.Errorf("%s: proposal %d has the sequence number %d, want %d as in the original order", tt.name, i, p.seq, i+1)
			}
		}
		if len(batch) != tt.taken || len(o.queue) != len(tt.sizes)-tt.taken || o.bytes != sizeOf(o.queue) {
			t.Errorf("%s: take() returned %d proposals and left %d with %d bytes, want %d, and %d with %d bytes", tt.name, len(batch), len(o.queue), o.bytes, tt.taken, len(tt.sizes)-tt.taken, sizeOf(o.queue))
		}
		o.requeue(batch)
		if len(o.queue) != len(tt.sizes) || len(batch) > 0 && o.queue[0] != batch[0] || o.bytes != sizeOf(o.queue) {
			t.Errorf("%s: after requeue(), the queue has %d proposals and counts %d bytes, want %d and %d, with the batch at the front", tt.name, len(o.queue), o.bytes, len(tt.sizes), sizeOf(o.queue))
		}
	}
}

// Many large proposals are queued and then abandoned by their callers. The queue never exceeds maxQueueBytes, and the
// one proposal that was not abandoned stays at its front.
func TestTheOutboxDropsAbandonedProposalsToStayWithinItsByteLimit(t *testing.T) {
	o, n := newTestOutbox()
	big := make([]byte, 1<<20)
	keep := startLarge(t, n.proposals, big)
	o.add(keep)
	for range 3 * maxQueueBytes >> 20 {
		p := startLarge(t, n.proposals, big)
		o.add(p)
		n.proposals.abandon(p, io.EOF)
		if got := sizeOf(o.queue); got > maxQueueBytes || got != o.bytes {
			t.Fatalf("the queue holds %d bytes and counts %d, want equal numbers of at most %d", got, o.bytes, maxQueueBytes)
		}
	}
	if o.queue[0] != keep {
		t.Error("the waiting proposal was removed with the abandoned ones")
	}
}

// outbox.gather builds a log entry from the leader's own proposals and from bundles, which are groups of commands that
// a follower forwarded. A bundle that does not fit waits for the next entry. A bundle is refused if it is from another
// term, or from a connection that a barrier has already declared broken.
func TestAnEntryCombinesLocalProposalsAndForwardedBundles(t *testing.T) {
	o, n := newTestOutbox()
	var refused []string
	for range 200 {
		p, _ := n.proposals.start(&command.Command{Txns: []znode.Txn{*putTxn("x")}})
		o.add(p)
	}
	o.bundles <- bundleOf(4, 3, 10, &refused)   // refused, because it is from another term
	o.bundles <- bundleOf(5, 100, 10, &refused) // fits
	o.bundles <- bundleOf(5, 100, 10, &refused) // held back, to leave space for local proposals
	o.barriers.add(&barrierRequest{attempt: attempt{5, 0}, origin: 99})
	e := o.gather(5)
	if len(e.own) != 156 || len(e.bundles) != 1 || len(e.commands) != 256 || o.held == nil {
		t.Errorf("the first entry has %d local proposals, %d bundles and %d commands, and a bundle is held back: %t; want 156, 1, 256 and true", len(e.own), len(e.bundles), len(e.commands), o.held != nil)
	}
	e = o.gather(5)
	if len(e.own) != 44 || len(e.commands) != 144 || o.held != nil {
		t.Errorf("the second entry has %d local proposals and %d commands, and a bundle is held back: %t; want 44, 144 and false", len(e.own), len(e.commands), o.held != nil)
	}
	o.barriers.add(&barrierRequest{attempt: attempt{5, 1}, origin: 99})
	o.bundles <- bundleOf(5, 2, 10, &refused) // refused, because it follows its connection's barrier
	if e := o.gather(5); len(e.commands) != 0 {
		t.Errorf("gather() took %d commands after their barrier, want 0", len(e.commands))
	}
	if got := fmt.Sprint(refused); got != "[1 [0 1 2] 1 [0 1]]" {
		t.Errorf("the refusals are %s, want [1 [0 1 2] 1 [0 1]] (each a reason and its sequence numbers)", got)
	}
}

// Although forwarded commands could fill every entry, one of the next three entries includes the leader's own proposal.
func TestLocalProposalsAreNotStarvedByBundles(t *testing.T) {
	for name, full := range map[string]*bundle{
		"bytes":    bundleOf(5, 1, command.SoftEntryBytes, nil),
		"commands": bundleOf(5, command.MaxEntryCommands, 1, nil),
	} {
		t.Run(name, func(t *testing.T) {
			o, n := newTestOutbox()
			p, err := n.proposals.start(&command.Command{Txns: []znode.Txn{*putTxn("mine")}})
			if err != nil {
				t.Fatal(err)
			}
			o.add(p)
			for range 3 {
				for len(o.bundles) < cap(o.bundles) {
					o.bundles <- full
				}
				if e := o.gather(5); len(e.own) == 1 {
					return
				}
			}
			t.Error("none of three entries included the waiting local proposal")
		})
	}
}

func TestALeaderWithAFullDiskRefusesOnlyCommandsThatAddData(t *testing.T) {
	o, n := newTestOutbox()
	n.disk.full.Store(true)
	var refused []string
	grows, _ := n.proposals.start(&command.Command{Txns: []znode.Txn{*putTxn("x")}})
	shrinks, _ := n.proposals.start(&command.Command{Txns: []znode.Txn{*deleteTxn()}})
	o.add(grows)
	o.add(shrinks)
	o.bundles <- bundleOf(5, 4, 10, &refused)
	e := o.gather(5)
	if len(e.own) != 1 || e.own[0] != shrinks || len(e.commands) != 3 {
		t.Errorf("the entry has %d local proposals and %d commands, want only the local delete, and 3", len(e.own), len(e.commands))
	}
	if got := fmt.Sprint(refused); got != "[2 [0 2]]" {
		t.Errorf("the refusals are %s, want [2 [0 2]] (the reason for a full disk, and the commands that add data)", got)
	}
	if got := <-grows.done; !errors.Is(got.err, command.ErrDiskFull) {
		t.Errorf("the local put returned %v, want ErrDiskFull", got.err)
	}
}

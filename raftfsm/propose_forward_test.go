package raftfsm

import (
	"context"
	"encoding/binary"
	"testing"
	"testing/synctest"

	"holt/raftfsm/peer"
	"holt/raftfsm/peer/peertest"
	"holt/raftfsm/znode"
)

// newForwardingNode returns a node without Raft that forwards to a stub leader.
func newForwardingNode(t *testing.T) (n *Node, frames chan []byte) {
	t.Helper()
	network := peertest.New()
	mux := func(name string) *peer.Mux {
		ln, err := network.Listen(name + ":7")
		if err != nil {
			t.Fatal(err)
		}
		m, err := peer.Listen(peer.Config{Name: name, Secret: []byte("in the bubble"), Listener: ln, Dial: network.Dialer(name), Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { m.Close() })
		return m
	}
	frames = make(chan []byte, 10)
	err := mux("leader").Serve(map[byte]peer.Route{kindForward: {Ordered: true, Handler: func(_ context.Context, _ peer.Peer, _ byte, b []byte) ([]byte, error) {
		frames <- b
		return nil, nil
	}}})
	if err != nil {
		t.Fatal(err)
	}
	_, n = newTestOutbox()
	n.ctx = t.Context()
	n.mux = mux("follower")
	n.writes = peer.NewPool(n.mux, peer.PoolConfig{})
	t.Cleanup(func() { n.writes.Close() })
	return n, frames
}

// If the member has already applied an entry of a later term, forward sends nothing and leaves the proposal queued. It
// sends the proposal once it is called with the current term. A proposal sent in the outdated term would never be
// retried.
func TestAProposalIsNotForwardedInAnOutdatedTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, frames := newForwardingNode(t)
		n.progress.publish(&view{state: &znode.State{}, term: 6})
		p := startAll(t, n.proposals, 1)[0]
		n.outbox.add(p)
		r := role{term: 5, leader: "leader", addr: "leader:7"}
		if _, err := n.writes.Get(t.Context(), r.target()); err != nil {
			t.Fatal(err)
		}
		n.forward(r)
		synctest.Wait()
		if len(frames) != 0 || p.stage != waiting || len(n.outbox.queue) != 1 {
			t.Fatalf("forward() in an outdated term: %d frames, stage %d, %d in the outbox, want 0, %d (waiting) and 1", len(frames), p.stage, len(n.outbox.queue), waiting)
		}
		r.term = 6
		n.forward(r)
		synctest.Wait()
		if len(frames) != 1 || p.stage != sent || p.attempt != (attempt{6, 1}) {
			t.Fatalf("forward() in the current term: %d frames, stage %d, attempt %v, want 1, %d (sent) and {6 1}", len(frames), p.stage, p.attempt, sent)
		}
	})
}

// A frame with two forwarded commands yields both. If it is truncated, it yields at most one.
func TestATruncatedFrameYieldsOnlyCompleteCommands(t *testing.T) {
	n, _ := withProposals(t)
	good := binary.AppendUvarint(nil, 5)
	good = binary.AppendUvarint(good, 1)
	for _, p := range startAll(t, n.proposals, 2) {
		good = binary.AppendUvarint(good, uint64(len(p.body)))
		good = append(good, p.body...)
	}
	if _, err := n.onForward(t.Context(), peer.Peer{}, kindForward, good); err != nil {
		t.Fatalf("onForward() of the intact frame = %v, want nil", err)
	}
	if b := <-n.outbox.bundles; len(b.commands) != 2 || b.attempt != (attempt{5, 1}) || b.origin != n.proposals.origin || !b.grows[0] {
		t.Errorf("the intact frame was decoded as %+v, want this member's two puts in attempt {5 1}", b)
	}
	for k := range len(good) - 1 {
		n.onForward(t.Context(), peer.Peer{}, kindForward, good[:k])
		for len(n.outbox.bundles) > 0 {
			// A frame that is cut between two commands is a valid shorter frame. The connection prevents such a cut.
			if b := <-n.outbox.bundles; len(b.commands) > 1 {
				t.Errorf("a frame cut to %d bytes yielded %d commands, want at most 1", k, len(b.commands))
			}
		}
	}
}

// When the leader refuses forwarded proposals, "not leader" requeues them and "disk full" ends them. A malformed
// refusal, or one for an earlier term or connection, is ignored.
func TestARefusalAffectsOnlyTheProposalsAndAttemptThatItNames(t *testing.T) {
	n, all := withProposals(t)
	refusal := func(reason byte, a attempt, seqs ...uint64) []byte {
		b := binary.AppendUvarint([]byte{reason}, a.term)
		b = binary.AppendUvarint(b, a.conn)
		for _, s := range seqs {
			b = binary.AppendUvarint(b, s)
		}
		return b
	}
	n.proposals.markSent(copyOf(all), attempt{5, 2})
	n.onRefused(peer.Target{}, kindRefused, refusal(reasonNotLeader, attempt{5, 1}, all[0].seq)) // The proposal has been resent since.
	n.onRefused(peer.Target{}, kindRefused, refusal(reasonNotLeader, attempt{4, 2}, all[0].seq))
	n.onRefused(peer.Target{}, kindRefused, []byte{reasonNotLeader, 0x80})
	if stages(all) != "sss" {
		t.Fatalf("after outdated and malformed refusals, the stages are %s, want sss (all still sent)", stages(all))
	}
	n.onRefused(peer.Target{}, kindRefused, refusal(reasonNotLeader, attempt{5, 2}, all[0].seq, 4711))
	n.onRefused(peer.Target{}, kindRefused, refusal(reasonDiskFull, attempt{5, 2}, all[1].seq))
	if stages(all) != "wes" || len(n.outbox.queue) != 1 {
		t.Errorf("after two refusals, the stages are %s with %d in the outbox, want wes (waiting, ended, sent) and 1", stages(all), len(n.outbox.queue))
	}
}

// withProposals returns a node with three proposals and without Raft or a network.
func withProposals(t *testing.T) (*Node, []*proposal) {
	t.Helper()
	_, n := newTestOutbox()
	return n, startAll(t, n.proposals, 3)
}

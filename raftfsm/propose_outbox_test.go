package raftfsm

import (
	"context"
	"encoding/binary"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/peer"
	"holt/raftfsm/znode"
)

// BlockOutbox imitates entries whose futures never resolve, until unblock is called.
func BlockOutbox(n *Node) (unblock func()) {
	taken := MaxEntriesInFlight - n.outbox.drain(MaxEntriesInFlight)
	return func() {
		for range taken {
			<-n.outbox.slots
		}
		n.outbox.signal()
	}
}

// RefuseEntries imitates a library that refuses all entries and handovers.
func RefuseEntries(n *Node) { n.gate.closed.Store(true) }

// The leader's outbox is full, and the context of a frame of forwarded commands is canceled before the frame is queued.
// Its commands must not remain in the count of waiting commands, which would make an idle leader look stuck.
func TestAFrameThatIsNeverQueuedDoesNotCountAsWaiting(t *testing.T) {
	n := &Node{outbox: newOutbox()}
	for range MaxBundles {
		n.outbox.bundles <- &bundle{}
	}
	p, err := newProposals(1).start(&command.Command{Txns: []znode.Txn{{Ops: []znode.Op{znode.PutOp(znode.MustPath("/a"), "")}}}})
	noError(t, err)
	termAndConnection := []byte{2, 1}
	frame := append(binary.AppendUvarint(termAndConnection, uint64(len(p.body))), p.body...)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := n.onForward(ctx, peer.Peer{}, kindForward, frame); !errors.Is(err, context.Canceled) {
		t.Fatalf("onForward() = %v, want %v", err, context.Canceled)
	}
	if got := n.outbox.waiting(); got != 0 {
		t.Errorf("after the canceled frame, waiting() = %d, want 0", got)
	}
}

// After an entry is applied, the leader may delay the next one so that the same writers can add their next commands to
// it. lingerPolicy.linger returns no delay once most of them have done so. Otherwise the delay depends on how long the
// last entry took, shrinks as time passes, and is at most maxLinger.
func TestHowLongTheLeaderDelaysAnEntryForReturningWriters(t *testing.T) {
	const took = 8 * time.Millisecond
	for _, c := range []struct {
		name             string
		took             time.Duration
		commands, waited int // commands in the last entry, and commands that were waiting when it was applied
		since            time.Duration
		waiting          int
		want             time.Duration
	}{
		{"the only writer has written again", took, 1, 0, 0, 1, 0},
		{"one of three has written again", took, 3, 0, 0, 1, took / 2},
		{"one of three has written again, later", took, 3, 0, took / 4, 1, took / 4},
		{"the delay has run out", took, 3, 0, took / 2, 1, 0},
		{"two groups of writers alternate", took, 10, 10, 0, 10, took / 2},
		{"most have written again", took, 10, 10, 0, 18, 0},
		{"a quick disk", time.Millisecond / 2, 10, 10, 0, 1, time.Millisecond / 2},
		{"a disk that hung", time.Minute, 10, 10, 0, 1, maxLinger},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var p lingerPolicy
				p.applied(c.waited)
				p.ended(time.Now().Add(-c.took), c.commands)
				time.Sleep(c.since)
				if got := p.linger(c.waiting); got != c.want {
					t.Errorf("linger(%d) = %v, want %v", c.waiting, got, c.want)
				}
			})
		})
	}
}

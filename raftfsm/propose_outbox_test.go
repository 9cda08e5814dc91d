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

// A frame of forwarded commands is canceled while the leader's outbox is full. Commands that stayed in the count would
// make an idle leader look stuck.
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
		t.Errorf("waiting() = %d, want 0", got)
	}
}

// lingerPolicy.linger derives the delay of the next entry from the duration of the last one and the number of writers
// that have yet to write again.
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
		{"one writer is back", took, 1, 0, 0, 1, 0},
		{"one of three is back", took, 3, 0, 0, 1, took / 2},
		{"one of three is back, later", took, 3, 0, took / 4, 1, took / 4},
		{"the others do not come", took, 3, 0, took / 2, 1, 0},
		{"two halves in turn", took, 10, 10, 0, 10, took / 2},
		{"most are back", took, 10, 10, 0, 18, 0},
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
					t.Errorf("linger() = %v, want %v", got, c.want)
				}
			})
		})
	}
}

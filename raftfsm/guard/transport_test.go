package guard

import (
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// heartbeatGoesTo sends a heartbeat over TCP and reports whether it came to the handler raft registers or to the consumer.
func heartbeatGoesTo(t *testing.T, wrap func(*raft.NetworkTransport) raft.Transport) string {
	t.Helper()
	network := func() *raft.NetworkTransport {
		n, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, 10*time.Second, io.Discard)
		noError(t, err)
		return n
	}
	sender, receiver := network(), network()
	defer sender.Close()
	trans := wrap(receiver)
	defer trans.(raft.WithClose).Close()

	went := make(chan string, 1)
	respond := func(where string, rpc raft.RPC) {
		went <- where
		rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
	}
	trans.SetHeartbeatHandler(func(rpc raft.RPC) { respond("handler", rpc) })
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		select {
		case rpc := <-trans.Consumer():
			respond("consumer", rpc)
		case <-stop:
		}
	}()
	var resp raft.AppendEntriesResponse
	heartbeat := &raft.AppendEntriesRequest{Addr: []byte("a"), Term: 9, Leader: []byte("a")}
	noError(t, sender.AppendEntries("b", receiver.LocalAddr(), heartbeat, &resp))
	close(stop)
	<-done
	if !resp.Success {
		t.Error("the heartbeat's response has Success = false, want true")
	}
	return <-went
}

func guardTransport(t *testing.T, inner Underlying) *Transport {
	t.Helper()
	g, err := NewTransport(TransportConfig{Inner: inner, Stall: &Stall{}, MaxStall: time.Second})
	noError(t, err)
	return g
}

// The guarded transport delivers a heartbeat to the Consumer channel, which Raft's main loop reads. The library's own
// transport calls the heartbeat handler instead, which races with the main loop (hashicorp/raft#695).
func TestHeartbeatsGoThroughTheMainLoop(t *testing.T) {
	stock := heartbeatGoesTo(t, func(n *raft.NetworkTransport) raft.Transport { return n })
	if stock != "handler" {
		t.Errorf("stock heartbeat went to the %s; is the guard for #695 still needed?", stock)
	}
	if got := heartbeatGoesTo(t, func(n *raft.NetworkTransport) raft.Transport { return guardTransport(t, n) }); got != "consumer" {
		t.Errorf("guarded heartbeat went to the %s, want the consumer", got)
	}
}

// hangingStore is an in-memory store whose appends hang while the gate is closed.
type hangingStore struct {
	*raft.InmemStore
	gate atomic.Pointer[chan struct{}] // nil: open
}

func (s *hangingStore) StoreLogs(entries []*raft.Log) error {
	if gate := s.gate.Load(); gate != nil {
		<-*gate
	}
	return s.InmemStore.StoreLogs(entries)
}

func (s *hangingStore) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// hangingLeader reproduces hashicorp/raft#503, in which the leader's disk hangs during an append. It reports whether the
// others elect a new leader within eight seconds and accept a write.
func hangingLeader(t *testing.T, guarded bool) (replaced bool) {
	synctest.Test(t, func(t *testing.T) {
		disks := make([]*hangingStore, 3)
		all := newCluster(t, 3, func(i int) memberOptions {
			disks[i] = &hangingStore{InmemStore: raft.NewInmemStore()}
			return memberOptions{guarded: guarded, raw: disks[i]}
		})
		old := awaitLeader(10*time.Second, all...)
		write(t, old, "before", 3)
		gate := make(chan struct{})
		old.raw.(*hangingStore).gate.Store(&gate)
		old.raft.Apply([]byte("hangs"), 0)

		if next := awaitLeader(8*time.Second, without(all, old)...); next != nil {
			replaced = true
			write(t, next, "after", 3)
		}
		old.raw.(*hangingStore).gate.Store(nil)
		close(gate)
		for _, m := range all {
			m.stop(t)
		}
	})
	return replaced
}

// If the leader's disk hangs during an append, the other members elect a new leader within eight seconds and accept
// writes. The test also confirms that they do not without the guard (hashicorp/raft#503).
func TestLeaderWithHangingDiskIsReplaced(t *testing.T) {
	if hangingLeader(t, false) {
		t.Error("stock raft replaced a leader whose disk hangs; is the guard for #503 still needed?")
	}
	if !hangingLeader(t, true) {
		t.Error("with the guard, a leader whose disk hangs was not replaced within eight seconds")
	}
}

func TestAMemberWithAStalledDiskSendsNoAppendsOrSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a := raft.NewInmemTransport("a")
		_, b := raft.NewInmemTransport("b")
		a.Connect("b", b)
		stall := &Stall{}
		g, err := NewTransport(TransportConfig{Inner: a, Stall: stall, MaxStall: time.Second})
		noError(t, err)
		defer g.Close()

		end := stall.begin()
		<-time.After(2 * time.Second)
		sends := map[string]error{
			"append":   g.AppendEntries("b", "b", &raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{}),
			"snapshot": g.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{}, &raft.InstallSnapshotResponse{}, nil),
		}
		for what, err := range sends {
			if !errors.Is(err, ErrStalled) {
				t.Errorf("%s while stalled: %v, want ErrStalled", what, err)
			}
		}
		if n := len(b.Consumer()); n != 0 {
			t.Errorf("%d RPCs reached the peer, want 0", n)
		}
		end()
	})
}

// preVotes counts the PreVote requests sent through a transport.
type preVotes struct {
	*raft.InmemTransport
	sent *atomic.Int64
}

func (p preVotes) RequestPreVote(id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	p.sent.Add(1)
	return p.InmemTransport.RequestPreVote(id, target, req, resp)
}

// An election over the guarded transport sends pre-vote requests. As a control, an election sends none if the
// transport's pre-vote interface is hidden from Raft.
func TestRaftUsesPreVoteThroughTheGuard(t *testing.T) {
	elect := func(hide bool) (sent int64) {
		synctest.Test(t, func(t *testing.T) {
			var count atomic.Int64
			all := newCluster(t, 3, func(int) memberOptions {
				return memberOptions{guarded: true, hide: hide, carrier: func(u Underlying) Underlying {
					return preVotes{u.(*raft.InmemTransport), &count}
				}}
			})
			if awaitLeader(10*time.Second, all...) == nil {
				t.Error("no leader was elected within 10s")
			}
			for _, m := range all {
				m.stop(t)
			}
			sent = count.Load()
		})
		return sent
	}
	if sent := elect(true); sent != 0 {
		t.Errorf("Raft sent %d pre-votes although the interface was hidden, want 0", sent)
	}
	if sent := elect(false); sent == 0 {
		t.Error("raft sent no PreVote through the guard")
	}
}

// After the leader is disconnected, calling ElectNow on a follower produces a new leader within a fifth of the
// heartbeat timeout. Without the call, no leader is elected in that time.
func TestElectNowDoesNotWaitForTheTimeout(t *testing.T) {
	const soon = testHeartbeat / 5
	elect := func(now bool) (led bool) {
		synctest.Test(t, func(t *testing.T) {
			all := newCluster(t, 3, func(int) memberOptions { return memberOptions{guarded: true} })
			old := awaitLeader(10*time.Second, all...)
			write(t, old, "before", 3)
			rest := without(all, old)
			for rest[0].raft.LastIndex() < old.raft.LastIndex() {
				time.Sleep(time.Millisecond) // a voter without the last entry would not be voted for
			}
			disconnect(old, all)
			if now {
				if err := rest[0].guard.ElectNow(); err != nil {
					t.Fatalf("ElectNow() = %v, want nil", err)
				}
			}
			led = awaitLeader(soon, rest...) != nil
			for _, m := range all {
				m.stop(t)
			}
		})
		return led
	}
	if elect(false) {
		t.Errorf("a leader was elected within %v even without ElectNow(), so the test cannot show its effect", soon)
	}
	if !elect(true) {
		t.Errorf("no leader was elected within %v of ElectNow()", soon)
	}
}

// Transport.Inject passes local requests to Raft's Consumer channel in order. It returns ErrInjectBusy while two
// requests are waiting, and ErrTransportShutdown after Close.
func TestInjectDeliversInOrderAndFailsWhenFullOrClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, inner := raft.NewInmemTransport("a")
		g := guardTransport(t, inner)
		if err := g.Inject("first"); err != nil {
			t.Fatalf("the first Inject() = %v, want nil", err)
		}
		synctest.Wait() // The transport's goroutine has taken the first request.
		if err := g.Inject("second"); err != nil {
			t.Fatalf("the second Inject() = %v, want nil", err)
		}
		if err := g.Inject("third"); !errors.Is(err, ErrInjectBusy) {
			t.Errorf("the third Inject() = %v, want ErrInjectBusy", err)
		}
		for _, want := range []string{"first", "second"} {
			rpc := <-g.Consumer()
			if rpc.Command != want {
				t.Errorf("Raft received %v, want %s", rpc.Command, want)
			}
			rpc.Respond(nil, nil) // This must not block, although the response is never read.
		}
		if err := g.Inject("never taken"); err != nil {
			t.Fatalf("Inject() after the waiting requests were taken = %v, want nil", err)
		}
		synctest.Wait()
		noError(t, g.Close())
		noError(t, g.Close())
		if err := g.Inject("late"); !errors.Is(err, raft.ErrTransportShutdown) {
			t.Errorf("Inject() after Close() = %v, want ErrTransportShutdown", err)
		}
	}) // synctest fails the test if a goroutine leaks.
}

func TestGuardedTransportsCanConnectAndDisconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a := raft.NewInmemTransport("a")
		_, b := raft.NewInmemTransport("b")
		ga, gb := guardTransport(t, a), guardTransport(t, b)
		defer ga.Close()
		defer gb.Close()
		ga.Connect("b", gb)
		go func() {
			rpc := <-gb.Consumer()
			rpc.Respond(&raft.AppendEntriesResponse{Term: 4}, nil)
		}()
		var resp raft.AppendEntriesResponse
		if err := ga.AppendEntries("b", "b", &raft.AppendEntriesRequest{}, &resp); err != nil || resp.Term != 4 {
			t.Errorf("AppendEntries() = term %d, %v, want term 4", resp.Term, err)
		}
		ga.Disconnect("b")
		if err := ga.AppendEntries("b", "b", &raft.AppendEntriesRequest{}, &resp); err == nil {
			t.Error("AppendEntries() to a disconnected peer succeeded, want an error")
		}
	})
}

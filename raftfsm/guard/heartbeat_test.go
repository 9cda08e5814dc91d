package guard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// testPatience is the TransportConfig.Patience that holt uses with testHeartbeat.
const testPatience = testHeartbeat / 20

func overPipes(wires *pipeNet, addr string) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: wires.layer(raft.ServerAddress(addr)), MaxPool: 3, Timeout: 5 * time.Second, MaxRPCsInFlight: MaxRPCsInFlight, Logger: hclog.NewNullLogger(),
	})
}

// leaderSurvivesInstall stops one of three members while another takes four seconds to restore a snapshot. It reports whether
// the leader keeps its leadership, and if so, checks that it can commit afterwards.
func leaderSurvivesInstall(t *testing.T, patience time.Duration) (stays bool) {
	synctest.Test(t, func(t *testing.T) {
		wires := &pipeNet{layers: map[raft.ServerAddress]*pipeLayer{}}
		servers := []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}, {ID: "c", Address: "c"}}
		var carriers []*raft.NetworkTransport
		start := func(id string, restore time.Duration) *member {
			return newMember(t, id, servers, memberOptions{guarded: true, trailing: 5, restore: restore, patience: patience, carrier: func(Underlying) Underlying {
				carriers = append(carriers, overPipes(wires, id))
				return carriers[len(carriers)-1]
			}})
		}
		a, b := start("a", 0), start("b", 0)
		lead := awaitLeader(10*time.Second, a, b)
		write(t, lead, "kept", 50)
		noError(t, lead.raft.Snapshot().Error())
		write(t, lead, "after", 2)
		term := lead.raft.CurrentTerm()

		late := start("c", 4*time.Second)
		<-time.After(time.Second)
		without([]*member{a, b}, lead)[0].stop(t)
		if _, restores := late.fsm.seen(); restores > 0 {
			t.Fatal("the snapshot was installed before the other follower stopped, but the test needs them to overlap")
		}
		stays = !eventually(4*time.Second, func() bool { return lead.raft.State() != raft.Leader }) && lead.raft.CurrentTerm() == term
		if stays {
			write(t, lead, "more", 3)
		}
		for _, m := range []*member{lead, late} {
			m.stop(t)
		}
		for _, c := range carriers {
			c.CloseStreams()
		}
	})
	return stays
}

// A leader remains leader while its only running follower spends four seconds restoring a snapshot, because the follower's
// transport acknowledges heartbeats in Raft's place. With that feature off (Patience 0), the leader steps down.
func TestALeaderKeepsItsLeaseWhileItsQuorumInstallsASnapshot(t *testing.T) {
	if leaderSurvivesInstall(t, 0) {
		t.Error("the leader kept its lease even with Patience 0; is the guard still needed?")
	}
	if !leaderSurvivesInstall(t, testPatience) {
		t.Error("the leader stepped down while a member restored a snapshot")
	}
}

// respondsWhileRaftIsBusy sends req to a member whose Raft is in term 7 and consumes no requests. It reports whether the
// transport responds by itself.
func respondsWhileRaftIsBusy(t *testing.T, req raft.AppendEntriesRequest, hangs bool) (responded bool) {
	synctest.Test(t, func(t *testing.T) {
		wires := &pipeNet{layers: map[raft.ServerAddress]*pipeLayer{}}
		sender, receiver := overPipes(wires, "a"), overPipes(wires, "b")
		stall := &Stall{}
		g, err := NewTransport(TransportConfig{Inner: receiver, Stall: stall, MaxStall: time.Second, Term: func() uint64 { return 7 }, Patience: testPatience})
		noError(t, err)
		if hangs {
			defer stall.begin()()
			<-time.After(2 * time.Second)
		}
		req.Addr = []byte("a")
		var resp raft.AppendEntriesResponse
		err = sender.AppendEntries("b", "b", &req, &resp)
		if responded = err == nil; responded && (!resp.Success || resp.Term != req.Term) {
			t.Errorf("the response is %+v, want a success in term %d", resp, req.Term)
		}
		noError(t, g.Close())
		noError(t, sender.Close())
		sender.CloseStreams()
	})
	return responded
}

// While Raft consumes no requests, the transport itself acknowledges a heartbeat (an empty append) of the current term. It
// acknowledges no other append, and none while the disk hangs.
func TestTheTransportAcknowledgesOnlyCurrentHeartbeatsWhileRaftIsBusy(t *testing.T) {
	for _, c := range []struct {
		name  string
		req   raft.AppendEntriesRequest
		hangs bool
		want  bool
	}{
		{"a heartbeat of raft's term", raft.AppendEntriesRequest{Term: 7}, false, true},
		{"a newer term, which Raft must adopt first", raft.AppendEntriesRequest{Term: 8}, false, false},
		{"an older term, which Raft must reject", raft.AppendEntriesRequest{Term: 6}, false, false},
		{"with an entry", raft.AppendEntriesRequest{Term: 7, Entries: []*raft.Log{{Index: 1, Term: 7}}}, false, false},
		{"with a previous entry", raft.AppendEntriesRequest{Term: 7, PrevLogEntry: 3, PrevLogTerm: 7}, false, false},
		{"with a commit index", raft.AppendEntriesRequest{Term: 7, LeaderCommitIndex: 3}, false, false},
		{"while the disk hangs", raft.AppendEntriesRequest{Term: 7}, true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := respondsWhileRaftIsBusy(t, c.req, c.hangs); got != c.want {
				t.Errorf("the transport responded = %t, want %t", got, c.want)
			}
		})
	}
}

package raftfsm

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// For each vote request, predictVote must agree with the Raft library's decision. A predicted vote is stored before the
// library has compared the logs, and counts as cast after a crash.
func TestPredictedVotesAreThoseThatTheLibraryGrants(t *testing.T) {
	const term = 5 // The voter is in this term, and its last entry has index 4 and term 3.
	request := func(candidate string, term, lastTerm, lastIndex uint64, transfer bool) raft.RequestVoteRequest {
		return raft.RequestVoteRequest{
			RPCHeader: headerOf(candidate), Term: term, LastLogTerm: lastTerm, LastLogIndex: lastIndex, LeadershipTransfer: transfer,
		}
	}
	tests := []struct {
		name      string
		req       raft.RequestVoteRequest
		hasLeader bool
		want      bool
	}{
		{name: "equal log", req: request("b", term+1, 3, 4, false), want: true},
		{name: "longer log", req: request("b", term+1, 3, 5, false), want: true},
		{name: "shorter log of a later term", req: request("b", term+1, 4, 2, false), want: true},
		{name: "shorter log", req: request("b", term+1, 3, 3, false)},
		{name: "longer log of an earlier term", req: request("b", term+1, 2, 9, false)},
		{name: "earlier term", req: request("b", term-1, 3, 4, false)},
		{name: "observer", req: request("observer", term+1, 3, 4, false)},
		{name: "stranger", req: request("stranger", term+1, 3, 4, false)},
		{name: "known leader", req: request("b", term+1, 3, 4, false), hasLeader: true},
		{name: "leadership transfer", req: request("b", term+1, 3, 4, true), hasLeader: true, want: true},
	}
	for _, tt := range tests {
		for _, compacted := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, compacted %t", tt.name, compacted), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r, peer := startBareVoter(t, term, compacted)
					n := &Node{raft: r}
					r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
						if req, ok := o.Data.(raft.RequestVoteRequest); ok {
							n.predictVote(&req)
						}
						return false
					}))
					if tt.hasLeader {
						heartbeat := &raft.AppendEntriesRequest{RPCHeader: headerOf("c"), Term: term}
						if err := peer.AppendEntries("a", "a", heartbeat, &raft.AppendEntriesResponse{}); err != nil {
							t.Fatal(err)
						}
					}
					var resp raft.RequestVoteResponse
					if err := peer.RequestVote("a", "a", &tt.req, &resp); err != nil {
						t.Fatalf("RequestVote() = %v, want a response", err)
					}
					if predicted := n.voting.election.predicted != nil; predicted != tt.want || resp.Granted != tt.want {
						t.Errorf("predicted = %t, granted = %t, want both %t", predicted, resp.Granted, tt.want)
					}
				})
			})
		}
	}
}

func headerOf(name string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(name), Addr: []byte(name)}
}

// startBareVoter starts the library as voter "a", and returns it with a transport that reaches it. Its last entry has
// index 4 and term 3. If compacted is set, that entry is only in a snapshot.
func startBareVoter(t *testing.T, term uint64, compacted bool) (*raft.Raft, *raft.InmemTransport) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	members := raft.Configuration{Servers: []raft.Server{
		{ID: "a", Address: "a"}, {ID: "b", Address: "b"}, {ID: "c", Address: "c"},
		{ID: "observer", Address: "observer", Suffrage: raft.Nonvoter},
	}}
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger, conf.NoSnapshotRestoreOnStart = "a", hclog.NewNullLogger(), true
	store, snaps := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	_, trans := raft.NewInmemTransport("a")
	check(raft.BootstrapCluster(conf, store, store, snaps, trans, members))
	check(store.SetUint64([]byte(keyCurrentTerm), term))
	if compacted {
		sink, err := snaps.Create(1, 4, 3, members, 1, trans)
		check(err)
		check(sink.Close())
	} else {
		check(store.StoreLogs([]*raft.Log{{Index: 2, Term: 2}, {Index: 3, Term: 3}, {Index: 4, Term: 3}}))
	}
	r, err := raft.NewRaft(conf, &raft.MockFSM{}, store, store, snaps, trans)
	check(err)
	t.Cleanup(func() { check(r.Shutdown().Error()) })
	_, peer := raft.NewInmemTransport("peer")
	peer.Connect("a", trans)
	return r, peer
}

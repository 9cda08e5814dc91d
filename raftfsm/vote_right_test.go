package raftfsm

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// A member with a new data directory rejects appends and snapshots until a quorum has confirmed a leader, and
// afterwards rejects those of older terms. Either way, it denies its vote and refuses a leadership transfer. It drains
// the data of a rejected snapshot.
func TestAMemberThatMayNotVoteFollowsOnlyAConfirmedLeader(t *testing.T) {
	const before, floor = 4, 5
	appendOf := func(term uint64) any { return &raft.AppendEntriesRequest{Term: term} }
	installOf := func(term uint64) any { return &raft.InstallSnapshotRequest{Term: term, Size: 3} }
	for name, c := range map[string]struct {
		confirmed bool
		command   any
		passed    bool
		err       error
	}{
		"entries before the confirmation":     {command: appendOf(floor), err: errUnconfirmedLeader},
		"a snapshot before the confirmation":  {command: installOf(floor), err: errUnconfirmedLeader},
		"a hand-over before the confirmation": {command: &raft.TimeoutNowRequest{}, err: errUnconfirmedLeader},
		"a vote before the confirmation":      {command: &raft.RequestVoteRequest{Term: 9}},
		"a hand-over":                         {confirmed: true, command: &raft.TimeoutNowRequest{}, err: errNoVote},
		"entries of an older term":            {confirmed: true, command: appendOf(before)},
		"a snapshot of an older term":         {confirmed: true, command: installOf(before)},
		"entries of the newest term":          {confirmed: true, command: appendOf(floor), passed: true},
		"a snapshot of the newest term":       {confirmed: true, command: installOf(floor), passed: true},
		"a vote":                              {confirmed: true, command: &raft.RequestVoteRequest{Term: 9}},
		"a pre-vote":                          {confirmed: true, command: &raft.RequestPreVoteRequest{Term: 9}},
	} {
		t.Run(name, func(t *testing.T) {
			n := &Node{cfg: Config{Name: "a"}, log: quiet}
			n.voting.confirmed.Store(c.confirmed)
			n.voting.minTerm.Store(floor)
			data := strings.NewReader("abc")
			responses := make(chan raft.RPCResponse, 1)
			rpc := raft.RPC{Command: c.command, Reader: data, RespChan: responses}
			if intercepted := n.refuseVote(rpc) || n.refuseLeader(rpc); intercepted == c.passed {
				t.Fatalf("the request was intercepted = %t, want %t", intercepted, !c.passed)
			}
			if c.passed {
				if data.Len() != 3 {
					t.Error("the request's data was consumed, want it left for Raft")
				}
				return
			}
			a := <-responses
			if !errors.Is(a.Error, c.err) {
				t.Fatalf("the response has the error %v, want %v", a.Error, c.err)
			}
			if _, called := c.command.(*raft.TimeoutNowRequest); called && !rulesOutElection(errors.New(a.Error.Error())) {
				t.Errorf("the leader expects an election after the response %q, want it to refuse the transfer at once", a.Error)
			}
			if _, sent := c.command.(*raft.InstallSnapshotRequest); sent && data.Len() > 0 {
				t.Errorf("%d bytes of the refused snapshot are unread, want them drained before the next request", data.Len())
			}
			switch r := a.Response.(type) {
			case *raft.AppendEntriesResponse:
				if r.Success || r.Term != floor {
					t.Errorf("the append response is %+v, want a rejection in term %d", r, floor)
				}
			case *raft.InstallSnapshotResponse:
				if r.Success || r.Term != floor {
					t.Errorf("the snapshot response is %+v, want a rejection in term %d", r, floor)
				}
			case *raft.RequestVoteResponse:
				if r.Granted || r.Term != 0 {
					t.Errorf("the vote response is %+v, want a denial without a term", r)
				}
			case *raft.RequestPreVoteResponse:
				if r.Granted || r.Term != 0 {
					t.Errorf("the pre-vote response is %+v, want a denial without a term", r)
				}
			default:
				if a.Error == nil {
					t.Errorf("got a response of type %T, want an error", r)
				}
			}
		})
	}
}

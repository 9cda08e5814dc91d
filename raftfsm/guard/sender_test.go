package guard

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// grantsVote reports whether m grants its vote in term 6 to the named candidate at the given address.
func grantsVote(t *testing.T, m *member, name, addr string) bool {
	t.Helper()
	_, candidate := raft.NewInmemTransport(raft.ServerAddress(addr))
	candidate.Connect("a", m.inmem)
	req := &raft.RequestVoteRequest{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(name), Addr: []byte(addr),
		Term: 6,
	}
	var resp raft.RequestVoteResponse
	noError(t, candidate.RequestVote("a", "a", req, &resp))
	return resp.Granted
}

// After a restart, a voter repeats its vote for the same candidate, but denies another candidate at the same address.
// Without the guard, the Raft library grants both.
func TestVoteBelongsToTheMemberAndNotToItsAddress(t *testing.T) {
	for _, guarded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			disk := raft.NewInmemStore()
			m := newMember(t, "a", nil, memberOptions{guarded: guarded, raw: disk})
			if !grantsVote(t, m, "b", "host:7") {
				t.Errorf("guarded=%t: the first candidate was denied the vote, want it granted", guarded)
			}
			m.stop(t)
			m = newMember(t, "a", nil, memberOptions{guarded: guarded, raw: disk})
			defer m.stop(t)
			if !grantsVote(t, m, "b", "host:7") {
				t.Errorf("guarded=%t: after a restart, the same candidate was denied the vote, want it granted again", guarded)
			}
			// Without the guard the library votes twice. If it stops doing so, the guard can be removed.
			if twice := grantsVote(t, m, "c", "host:7"); twice == guarded {
				t.Errorf("guarded=%t: granted a second candidate at the same address: %t, want %t", guarded, twice, !guarded)
			}
		})
	}
}

// Earlier versions stored a vote with the candidate's address but not its ID. A candidate at that address is denied in the
// same term, because it may be a different member.
func TestVoteStoredUnderABareAddressIsNotGrantedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := raft.NewInmemStore()
		noError(t, disk.SetUint64([]byte(keyCurrentTerm), 6))
		noError(t, disk.Set([]byte(keyVote), encodeVote(6, []byte("host:7"))))
		m := newMember(t, "a", nil, memberOptions{guarded: true, raw: disk})
		defer m.stop(t)
		if grantsVote(t, m, "c", "host:7") {
			t.Error("a vote stored by an earlier version was granted to the current owner of the address")
		}
	})
}

// The library considers an unknown candidate only with a sponsor. The vote is the candidate's own: neither the sponsor nor another
// candidate with the same sponsor gets it in that term, even at the same address.
func TestASponsoredCandidateGetsAVoteUnderItsOwnName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, "a", bareServers.Servers, memberOptions{guarded: true})
		defer m.stop(t)
		grants := func(request any) bool {
			responses := make(chan raft.RPCResponse, 1)
			noError(t, m.guard.Submit(raft.RPC{Command: request, RespChan: responses}))
			response := (<-responses).Response
			if preVote, ok := response.(*raft.RequestPreVoteResponse); ok {
				return preVote.Granted
			}
			return response.(*raft.RequestVoteResponse).Granted
		}
		preVote := &raft.RequestPreVoteRequest{RPCHeader: bareHeader("d", "host:7"), Term: 6, LastLogTerm: 5}
		vote := func(name string) any {
			return &raft.RequestVoteRequest{RPCHeader: bareHeader(name, "host:7"), Term: 6, LastLogTerm: 5}
		}
		for _, step := range []struct {
			name    string
			request any
			want    bool
		}{
			{"a pre-vote without a sponsor", preVote, false},
			{"a vote without a sponsor", vote("d"), false},
			{"a sponsored pre-vote", Sponsored{preVote, "b"}, true},
			{"a sponsored vote", Sponsored{vote("d"), "b"}, true},
			{"the same vote with another sponsor", Sponsored{vote("d"), "c"}, true},
			{"a vote for another sponsored candidate", Sponsored{vote("e"), "b"}, false},
			{"a vote for the sponsor", vote("b"), false},
		} {
			if got := grants(step.request); got != step.want {
				t.Errorf("%s: granted = %t, want %t", step.name, got, step.want)
			}
		}
	})
}

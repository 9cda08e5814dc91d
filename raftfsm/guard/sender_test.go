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
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(name), Addr: []byte(addr)},
		Term:      6,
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

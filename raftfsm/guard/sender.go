package guard

import (
	"slices"

	"github.com/hashicorp/raft"
)

// withSenderIdentity returns a copy of an incoming request in which the sender's address is followed by a space and
// the sender's name.
//
// The library identifies a sender by its address in two places: it stores a vote under the candidate's address and
// grants it again to that address, and it lets a candidate with the leader's address through while there is a leader.
// Addresses can move from one member to another, so a member could vote twice in one term. With the name attached,
// both comparisons match only the same member.
//
// A vote that an earlier version stored under a bare address matches no candidate. That is safe, because it still
// counts as the vote of its term, and it costs nothing, because a candidate that does not get it tries the next term.
//
// The address that raft.Raft.LeaderWithID returns on a follower has the same form. Nothing changes on the wire.
func withSenderIdentity(request any) any {
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		named := *r
		named.Addr = senderIdentity(r.RPCHeader)
		return &named
	case *raft.InstallSnapshotRequest:
		named := *r
		named.Addr = senderIdentity(r.RPCHeader)
		return &named
	case *raft.RequestVoteRequest:
		named := *r
		named.Addr = senderIdentity(r.RPCHeader)
		return &named
	case *raft.RequestPreVoteRequest:
		named := *r
		named.Addr = senderIdentity(r.RPCHeader)
		return &named
	}
	return request
}

func senderIdentity(h raft.RPCHeader) []byte { return slices.Concat(h.Addr, []byte(" "), h.ID) }

package guard

import (
	"slices"

	"github.com/hashicorp/raft"
)

// Sponsored replaces an incoming request whose candidate the library should consider, although it is not a voter in the local
// configuration.
//
// Raft does not require a voter to know the candidate, whose log may hold a later configuration. The library does, and uses
// the ID of a request for nothing else. It therefore receives the sponsor's ID. The vote is still stored under the candidate's
// own address and name.
type Sponsored struct {
	Request any           // a *raft.RequestVoteRequest or a *raft.RequestPreVoteRequest
	Sponsor raft.ServerID // any voter of the local configuration
}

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
	case Sponsored:
		named := withSenderIdentity(r.Request)
		switch named := named.(type) {
		case *raft.RequestVoteRequest:
			named.ID = []byte(r.Sponsor)
		case *raft.RequestPreVoteRequest:
			named.ID = []byte(r.Sponsor)
		}
		return named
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

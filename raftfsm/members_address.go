package raftfsm

import (
	"strings"

	"github.com/hashicorp/raft"
)

// observerMark is the suffix of the encoded address of an observer.
const observerMark = "observer"

// address holds the attributes of a member other than its name and suffrage. It is encoded in Raft's address field, so
// that it changes atomically with the configuration:
//
//	host:port                 an initial voter, whose URL is in the initial member list
//	host:port URL             any other member; a non-voter in this form is waiting for promotion
//	host:port URL observer    a member that is never promoted
//
// Fields are separated by single spaces, and the URL may be empty. Unknown words are ignored.
type address struct {
	Addr     string // host:port; the host is resolved at each dial
	URL      string
	Observer bool
}

// parseAddress decodes an address. It never fails; a malformed address only causes dial errors later.
func parseAddress(s raft.ServerAddress) (a address) {
	var rest string
	a.Addr, rest, _ = strings.Cut(string(s), " ")
	a.URL, rest, _ = strings.Cut(rest, " ")
	for word := range strings.SplitSeq(rest, " ") {
		a.Observer = a.Observer || word == observerMark
	}
	return a
}

// encode is the inverse of parseAddress. Addr and URL must not contain spaces, which checkSpec ensures.
func (a address) encode() raft.ServerAddress {
	s := a.Addr
	if a.URL != "" || a.Observer {
		s += " " + a.URL
	}
	if a.Observer {
		s += " " + observerMark
	}
	return raft.ServerAddress(s)
}

package service

import (
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"testing"

	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// aclChangeBytes returns the bytes that streams allocate to examine a transaction that changes the ACLs of ephemerals
// and leaves them readable. A search of the event buffer allocates in proportion to the largest record that it decodes.
func aclChangeBytes(t *testing.T, ephemerals, streams int) uint64 {
	anyone := acl.ID{Scheme: acl.World, Name: acl.Anyone}
	readable, err := acl.NewList([]acl.Entry{{ID: anyone, Perms: acl.Read | acl.Admin}})
	if err != nil {
		t.Fatal(err)
	}
	m, session := znode.NewMachine(), znode.SessionKey{1}
	m.SetRules(znode.NewestRules)
	apply := func(key *znode.SessionKey, ops ...znode.Op) {
		if res := m.Apply(&znode.Txn{Ops: ops, Session: key}); res.Code != znode.OK {
			t.Fatalf("Apply() = %s at op %d, want ok", res.Code, res.Failed)
		}
	}
	apply(nil, znode.OpenSessionOp(session, 10_000))
	var creates, changes []znode.Op
	for i := range ephemerals {
		p := znode.MustPath(fmt.Sprint("/host", i))
		creates = append(creates, znode.CreateOp(p, "", znode.Ephemeral))
		changes = append(changes, znode.SetACLOp(p, readable))
	}
	apply(&session, creates...)
	before := m.Zxid()
	apply(&session, changes...)

	now := newView(m.State(), &Caller{Identity: login.Identity{Peer: netip.MustParseAddr("127.0.0.1")}})
	filter := Filter{Paths: []znode.Path{znode.Root}, Recursive: true, Data: true, ACL: true}
	records, _ := now.state.Events.After(before)
	messages := slices.Collect(filter.Messages(records))
	if len(messages) != 1 || len(messages[0].Events) != ephemerals {
		t.Fatalf("the filter selects %d messages, want one with %d events", len(messages), ephemerals)
	}
	var start, end runtime.MemStats
	runtime.ReadMemStats(&start)
	for range streams {
		// After a hidden event, a stream is reset unless it finds the earlier ACL.
		sub := &Subscription{filter: filter, checked: before, policies: now.state.Policies, withheld: true}
		sub.noteAccessChanges(now, messages)
		if got := sub.AccessChangedAt(); got != 0 {
			t.Fatalf("AccessChangedAt() = %d, want 0", got)
		}
	}
	runtime.ReadMemStats(&end)
	return end.TotalAlloc - start.TotalAlloc
}

// One search for the earlier ACLs serves all events of a message and all streams that share it.
func TestACLChangesOfEphemeralsShareOneSearch(t *testing.T) {
	one := aclChangeBytes(t, 125, 1)
	if got := aclChangeBytes(t, 1000, 1); got > 12*one { // Slices and maps grow in steps.
		t.Errorf("eight times the ACLs allocate %d bytes, want at most 12 times %d", got, one)
	}
	if got := aclChangeBytes(t, 125, 10); got > 4*one { // The race detector adds allocations for each stream.
		t.Errorf("ten streams allocate %d bytes, want at most four times the %d of one", got, one)
	}
}

package service

import (
	"context"
	"net/netip"
	"time"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// This file supports protocols that tie a session to one connection, and keep its watches in the member's memory.

// Connection describes such a connection for an operator.
type Connection struct {
	Protocol string
	Remote   netip.AddrPort
	Opened   time.Time
	// NumWatches is the number of all its watches, and Watches holds those that were requested, sorted by path. They are
	// not filtered by permissions.
	NumWatches int
	Watches    []znode.Watch
}

// AwaitChange waits for a state after the zxid z, on behalf of the member itself. The state's event buffer has the events in
// between, which must be passed through View.CanReceive before they are sent to a client.
func (s *Service) AwaitChange(ctx context.Context, z znode.Zxid) (*znode.State, error) {
	return s.reader.StateAt(ctx, z+1)
}

// CanReceive reports whether the caller may receive an event under ZooKeeper's rule, which ignores the ACLs of ancestors.
// l is the ACL that the znode at p had at the time of the event. The current policy must allow reading too.
func (v View) CanReceive(p znode.Path, l acl.List) bool {
	return (l.IsOpen() || l.Allows(v.caller.Identity.Who(), acl.Read)) && v.PolicyAllows(p, acl.Read)
}

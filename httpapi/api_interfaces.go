package httpapi

import (
	"context"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// Cluster reports and changes the membership of the cluster. Status and Checks never block.
type Cluster interface {
	Status() Status
	// Reports asks all members for their status and waits up to one second, or until ctx ends. The map is keyed by
	// Member.ID, omits unreachable members, and must not be modified.
	Reports(ctx context.Context) map[string]Report
	// Checks returns the checks for /readyz and /livez, in a fixed order.
	Checks() []Check

	// AddMember adds a member, or changes the address, URL or role of an existing one. It returns once the change is
	// committed; a new voter may not have its vote yet.
	//
	// For this method and the following ones, a rejected change is a *command.ChangeError. Other errors are those of package
	// command, where ErrUnknown means that the change may still be made. If ctx ends first, the error is ErrUnknown or
	// ErrNoLeader.
	AddMember(ctx context.Context, m command.MemberSpec) error
	// RemoveMember removes the named member.
	RemoveMember(ctx context.Context, name string) error
	// Transfer transfers leadership to a voter, or to the most up-to-date voter if to is "". It returns once that
	// member is the leader.
	Transfer(ctx context.Context, to string) error
	// Upgrade raises the cluster to the newest version, unless it is already there.
	Upgrade(ctx context.Context) error
}

// Status describes the cluster as this member knows it.
type Status struct {
	Name    string // the name of this member
	Cluster string // the cluster ID in hexadecimal
	Leader  string // "" while there is no leader
	Term    uint64
	Zxid    znode.Zxid
	Members []Member

	ClusterVersion int // 0 until the member has caught up
	Lineage        znode.Lineage
}

// Member is one server of the cluster.
type Member struct {
	ID       string
	RaftAddr string // host:port
	URL      string // the URL for clients, or "" if it is not known yet
	Voter    bool
	Observer bool // never votes; a member that is neither becomes a voter once it has caught up
}

// Report is the status that a member reports about itself.
type Report = command.Report

// Check is the result of one health check.
type Check struct {
	Name   string
	OK     bool
	Live   bool   // whether it also applies to /livez
	Detail string // a message for people
}

// Metrics counts requests. A label must never contain the path of a znode.
type Metrics interface {
	// Route returns the counters for one route and method. New calls it once for each route, and once with empty
	// strings for requests that match none.
	Route(route, method string) RouteMetrics
	// Streams returns the counters for streams and long polls. New calls it once.
	Streams() StreamMetrics
}

// RouteMetrics counts the requests of one route and method. Its methods run for every request, so they must be cheap.
type RouteMetrics interface {
	Begin()
	End(status int, took time.Duration)
}

// noMetrics is a Metrics that counts nothing.
type noMetrics struct{}

func (noMetrics) Route(string, string) RouteMetrics { return noMetrics{} }
func (noMetrics) Begin()                            {}
func (noMetrics) End(int, time.Duration)            {}

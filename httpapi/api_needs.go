package httpapi

import (
	"context"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// Cluster says who the members are and how they are, and changes that. It never waits, but for Reports and for changes.
type Cluster interface {
	Status() Status
	// Reports asks all members how they are and waits a second for their answers, no longer than ctx. They are by Member.ID; who is
	// not there could not be reached. Nobody may change the map.
	Reports(ctx context.Context) map[string]Report
	// Checks are what /readyz and /livez report, in a fixed order.
	Checks() []Check

	// AddMember makes a server a member, or changes the address, the URL or the kind of one. It returns once the change is committed;
	// a new voter may not vote yet. The errors of all three are *command.ChangeError, of a change that was refused, and those of
	// package command: ErrUnknown says that it may be made yet. When ctx ends first, it is that or ErrNoLeader.
	AddMember(ctx context.Context, m command.MemberSpec) error
	// RemoveMember takes the member of that name out.
	RemoveMember(ctx context.Context, name string) error
	// Transfer gives leadership to a voter, "" to whichever is most up to date, and returns once that one leads.
	Transfer(ctx context.Context, to string) error
}

// Status is the cluster as this member knows it.
type Status struct {
	Name    string // this member's
	Cluster string // the cluster's id, in hex
	Leader  string // "" while there is none
	Term    uint64
	Zxid    znode.Zxid
	Members []Member
}

// Member is one server of the cluster.
type Member struct {
	ID       string
	RaftAddr string // host:port
	URL      string // for clients; "" while it is not known
	Voter    bool
	Observer bool // it never votes; who is neither is to vote once it has caught up
}

// Report is a member's status by its own account.
type Report = command.Report

// Check is one reason to be ready or not.
type Check struct {
	Name   string
	OK     bool
	Live   bool   // whether it counts for /livez too
	Detail string // for people
}

// Metrics counts requests. No label may ever hold a path of a znode.
type Metrics interface {
	// Route gives what counts the requests of one route and method. It is called while the API is made, once for each,
	// and once with "" and "" for the requests that belong to none.
	Route(route, method string) RouteMetrics
	// Streams gives what counts streams and long polls. It is called while the API is made.
	Streams() StreamMetrics
}

// RouteMetrics counts the requests of one route and method. Its methods are on every request's way: they must be cheap.
type RouteMetrics interface {
	Begin()
	End(status int, took time.Duration)
}

// uncounted is the Metrics of an API that has none.
type uncounted struct{}

func (uncounted) Route(string, string) RouteMetrics { return uncounted{} }
func (uncounted) Begin()                            {}
func (uncounted) End(int, time.Duration)            {}

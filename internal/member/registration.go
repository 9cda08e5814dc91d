package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/background"
	"holt/internal/base/filename"
	"holt/internal/base/setting"
	"holt/internal/member/statefulset"
	"holt/raftfsm"
)

const (
	// joinedFile is a marker in the data directory that records a completed join. It prevents a removed member from
	// rejoining automatically.
	joinedFile = "joined"
	// registerEvery is the interval between registration attempts.
	registerEvery = 500 * time.Millisecond
	// registerTimeout limits one attempt.
	registerTimeout = 15 * time.Second
)

// registration brings the cluster's record of this member up to date: it adds a joining member, or updates the
// addresses of a member that has moved. It stops once the record is correct, and it never adds a removed member back.
type registration struct {
	node       registrar
	self       raftfsm.Member // an empty address keeps the cluster's current value
	voter      bool           // whether to join as a voter
	isPod      bool           // the member never adds itself, because 'holt cluster resize' does
	markJoined func() error   // creates joinedFile
	urls       []string       // members to contact in addition to those that the node knows
	log        *slog.Logger
	https      bool // the member's URL must use https, even if the cluster's record says http
	client     func(client.Config) (*client.Client, error)

	joining atomic.Bool            // true from the creation of the data directory until the join completes
	moved   atomic.Bool            // true once this process has found another Raft address in its record
	failure atomic.Pointer[string] // error message of the last attempt, or nil
}

// registrar is the part of the node that a registration uses.
type registrar interface {
	Status() raftfsm.Status
	IsMember() bool
	CheckSeat() error
	CheckAddress(ctx context.Context, addr string) error
	AddMember(ctx context.Context, m raftfsm.MemberSpec) error
}

// newRegistration creates the registration. The data directory and the node must be open.
func (m *member) newRegistration() *registration {
	r := &registration{
		node: m.node, self: raftfsm.Member{Name: m.folder.Name, RaftAddr: m.cfg.RaftAdvertise, URL: m.cfg.URL}, voter: m.cfg.Voter,
		markJoined: func() error { return m.folder.WriteFile(joinedFile, nil) }, urls: m.cfg.Join, log: m.log,
		https: m.cfg.scheme() == "https", client: m.clientOf, isPod: m.cfg.inStatefulSet(),
	}
	if m.folder.Joined {
		r.self = m.cfg.advertised(m.folder.Name)
		_, err := os.Stat(filename.Join(m.folder.Dir, joinedFile))
		r.joining.Store(errors.Is(err, os.ErrNotExist))
	}
	for _, f := range m.folder.Members {
		if f.Name != r.self.Name {
			r.urls = append(slices.Clip(r.urls), f.URL)
		}
	}
	return r
}

// run retries the registration until it is complete or ctx is done.
func (r *registration) run(ctx context.Context) {
	tick := time.NewTicker(registerEvery)
	defer tick.Stop()
	status := background.Track(r.log.With("node", r.self.Name), background.Task{
		Name: "registration", Problem: "failed to register this member with the cluster; retrying",
		Action: "check that the cluster has a leader, and that this member and the others can reach each other at their advertised addresses",
	})
	defer status.Clear()
	for {
		change, err := r.pending()
		if err == nil && change == nil {
			r.failure.Store(nil)
			return
		}
		if err == nil {
			err = r.node.CheckSeat()
		}
		if err == nil && r.moved.Load() {
			err = r.node.CheckAddress(ctx, change.RaftAddr)
		}
		if err == nil {
			err = r.request(ctx, change)
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, statefulset.ErrNotMember) {
			text := err.Error()
			r.failure.Store(&text)
			if errors.Is(err, raftfsm.ErrSeatTaken) { // The node reports that.
				status.Clear()
			} else {
				status.Report(err)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// pending returns the membership change that is still needed, or nil if there is none.
func (r *registration) pending() (*wire.NewMember, error) {
	s := r.node.Status()
	at := slices.IndexFunc(s.Members, func(m raftfsm.MemberStatus) bool { return m.Name == r.self.Name })
	member := r.node.IsMember() && at >= 0
	switch {
	case !member && r.isPod:
		return nil, statefulset.ErrNotMember // Its addresses may need an update once it has been added.
	case !member && r.joining.Load():
		return &wire.NewMember{ID: r.self.Name, RaftAddr: r.self.RaftAddr, URL: r.self.URL, Voter: &r.voter}, nil
	case !member:
		return nil, nil // the member was removed, and the node logs that
	case r.joining.Load():
		if err := r.markJoined(); err != nil {
			return nil, err
		}
		r.joining.Store(false)
		r.log.Info("joined the cluster", "node", r.self.Name)
	}
	known := s.Members[at]
	addr, url := r.self.RaftAddr, r.self.URL
	if addr == "" || setting.Unspecified(addr) {
		addr = known.RaftAddr
	}
	if _, host, _ := strings.Cut(url, "://"); host == "" || setting.Unspecified(host) {
		url = known.URL
		if r.https {
			url = strings.Replace(url, "http://", "https://", 1)
		}
	}
	if addr == known.RaftAddr && url == known.URL || setting.Unspecified(addr) && len(s.Members) > 1 {
		return nil, nil
	}
	if addr != known.RaftAddr {
		r.moved.Store(true)
	}
	voter := known.Voter || !known.Observer
	return &wire.NewMember{ID: r.self.Name, RaftAddr: addr, URL: url, Voter: &voter}, nil
}

// request sends a membership change through the other members, because the leader may not know this member's address
// yet. The only member of a cluster is its leader regardless of its address, so it applies the change itself.
func (r *registration) request(ctx context.Context, m *wire.NewMember) error {
	if s := r.node.Status(); !r.joining.Load() && len(s.Members) == 1 {
		return r.node.AddMember(ctx, raftfsm.MemberSpec{Name: m.ID, RaftAddr: m.RaftAddr, URL: m.URL, Voter: *m.Voter})
	}
	c, err := r.client(client.Config{Endpoints: r.endpoints(), Timeout: registerTimeout})
	if err != nil {
		return fmt.Errorf("cannot contact any other member: %w", err)
	}
	defer c.Close()
	_, err = c.AddMember(ctx, *m)
	return err
}

// endpoints returns the URLs of the members to contact.
func (r *registration) endpoints() []string {
	all := slices.Clone(r.urls)
	for _, m := range r.node.Status().Members {
		if m.Name != r.self.Name {
			all = append(all, m.URL)
		}
	}
	slices.Sort(all)
	all = slices.DeleteFunc(slices.Compact(all), func(u string) bool {
		// HOLT_JOIN may list this member too. It has no leader to forward to, and would use up the time for the request.
		return strings.TrimSuffix(u, "/") == r.self.URL || (client.Config{Endpoints: []string{u}}).Validate() != nil
	})
	return all[:min(len(all), client.MaxEndpoints)]
}

// check returns the result of the "member" check of /readyz.
func (r *registration) check() (ok bool, detail string) {
	if r.node.IsMember() {
		return r.checkSeat()
	}
	failure := r.failure.Load()
	switch {
	case !r.joining.Load() && r.isPod:
		return false, statefulset.ErrNotMember.Error()
	case !r.joining.Load():
		return false, "this server was removed from the cluster and should be stopped; to add it back, move its data directory aside and start it with HOLT_JOIN"
	case failure != nil:
		return false, "this server has not joined yet: " + *failure
	}
	return false, "this server is joining the cluster"
}

// checkSeat is check for a server whose name is in the cluster.
func (r *registration) checkSeat() (ok bool, detail string) {
	moved := r.moved.Load()
	if err := r.node.CheckSeat(); errors.Is(err, raftfsm.ErrSeatTaken) || moved && err != nil {
		return false, err.Error()
	}
	// A member that still hears from the leader at its recorded address serves clients, even if its move fails.
	if failure := r.failure.Load(); moved && failure != nil && r.node.Status().Leader == "" {
		return false, *failure
	}
	return true, "this server is a member of the cluster"
}

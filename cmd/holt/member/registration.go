package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"holt/cmd/holt/setting"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm"
	"holt/raftfsm/guard"
)

const (
	// joinedFile, in a member's folder, says that it joined and has been a member: one that was removed must not come back by itself.
	joinedFile = "joined"
	// registerEvery is between two looks whether the cluster knows this member, and registerLogEvery between two lines of the log.
	registerEvery    = 500 * time.Millisecond
	registerLogEvery = 10 * time.Second
	// registerTimeout bounds one try to have it known.
	registerTimeout = 15 * time.Second
)

// registration has the cluster know this member as it is: one that joins is made a member, one that has moved tells its new addresses.
// It ends once that is so, and never has a member back that was removed.
type registration struct {
	node       registrar
	self       raftfsm.Member // an empty address is left as the cluster has it
	voter      bool           // of one that joins
	joinedFile string         // its path
	urls       []string       // of members to ask, besides those it knows
	log        *slog.Logger
	https      bool // it is called by https, whatever the cluster has
	client     func(client.Config) (*client.Client, error)

	joining atomic.Bool            // not a member yet, since the folder was made
	failure atomic.Pointer[string] // why it is not one yet, for people; nil if there is nothing to say
}

// registrar is what a registration needs of the node.
type registrar interface {
	Status() raftfsm.Status
	IsMember() bool
	AddMember(ctx context.Context, m raftfsm.MemberSpec) error
}

// newRegistration is that of a member whose folder and node are open.
func (m *member) newRegistration() *registration {
	r := &registration{
		node: m.node, self: raftfsm.Member{Name: m.folder.Name, RaftAddr: m.cfg.RaftAdvertise, URL: m.cfg.URL}, voter: m.cfg.Voter,
		joinedFile: filepath.Join(m.folder.Dir, joinedFile), urls: m.cfg.Join, log: m.log,
		https: m.cfg.scheme() == "https", client: m.clientOf,
	}
	if m.folder.Joined {
		r.self = m.cfg.advertised(m.folder.Name)
		_, err := os.Stat(r.joinedFile)
		r.joining.Store(errors.Is(err, os.ErrNotExist))
	}
	for _, f := range m.folder.Members {
		if f.Name != r.self.Name {
			r.urls = append(slices.Clip(r.urls), f.URL)
		}
	}
	return r
}

// run ends when the cluster knows this member, or ctx ends.
func (r *registration) run(ctx context.Context) {
	look := time.NewTicker(registerEvery)
	defer look.Stop()
	var logged time.Time
	for {
		change, err := r.pending()
		if err == nil && change == nil {
			r.failure.Store(nil)
			return
		}
		if err == nil {
			err = r.request(ctx, change)
		}
		if err != nil && ctx.Err() == nil {
			text := err.Error()
			r.failure.Store(&text)
			if time.Since(logged) >= registerLogEvery {
				logged = time.Now()
				r.log.Warn("the cluster does not know this member as it is yet", "node", r.self.Name, "error", err)
			}
		}
		select {
		case <-look.C:
		case <-ctx.Done():
			return
		}
	}
}

// pending is what the cluster must still be told; nil if nothing.
func (r *registration) pending() (*wire.NewMember, error) {
	s := r.node.Status()
	at := slices.IndexFunc(s.Members, func(m raftfsm.MemberStatus) bool { return m.Name == r.self.Name })
	member := r.node.IsMember() && at >= 0
	switch {
	case !member && r.joining.Load():
		return &wire.NewMember{ID: r.self.Name, RaftAddr: r.self.RaftAddr, URL: r.self.URL, Voter: &r.voter}, nil
	case !member:
		return nil, nil // it was removed, which the node logs
	case r.joining.Load():
		if err := guard.WriteFile(r.joinedFile, nil); err != nil {
			return nil, err
		}
		r.joining.Store(false)
		r.log.Info("this server is a member now", "node", r.self.Name)
	}
	known := s.Members[at]
	addr, url := r.self.RaftAddr, r.self.URL
	if addr == "" || setting.Unspecified(addr) {
		addr = known.RaftAddr
	}
	if _, host, _ := strings.Cut(url, "://"); host == "" || setting.Unspecified(host) {
		if url = known.URL; r.https {
			url = strings.Replace(url, "http://", "https://", 1)
		}
	}
	if addr == known.RaftAddr && url == known.URL || setting.Unspecified(addr) && len(s.Members) > 1 {
		return nil, nil
	}
	voter := known.Voter || !known.Observer
	return &wire.NewMember{ID: r.self.Name, RaftAddr: addr, URL: url, Voter: &voter}, nil
}

// request asks the other members for a change: they know the leader, which does not know where this one is. One that is alone leads, whatever
// it is reached by.
func (r *registration) request(ctx context.Context, m *wire.NewMember) error {
	if s := r.node.Status(); !r.joining.Load() && len(s.Members) == 1 {
		return r.node.AddMember(ctx, raftfsm.MemberSpec{Name: m.ID, RaftAddr: m.RaftAddr, URL: m.URL, Voter: *m.Voter})
	}
	c, err := r.client(client.Config{Endpoints: r.endpoints(), Timeout: registerTimeout})
	if err != nil {
		return fmt.Errorf("nobody to ask: %w", err)
	}
	defer c.Close()
	_, err = c.AddMember(ctx, *m)
	return err
}

// endpoints are the members to ask.
func (r *registration) endpoints() []string {
	all := slices.Clone(r.urls)
	for _, m := range r.node.Status().Members {
		if m.Name != r.self.Name {
			all = append(all, m.URL)
		}
	}
	slices.Sort(all)
	all = slices.DeleteFunc(slices.Compact(all), func(u string) bool { return (client.Config{Endpoints: []string{u}}).Validate() != nil })
	return all[:min(len(all), client.MaxEndpoints)]
}

// check is the reason for /readyz that this server is a member.
func (r *registration) check() (ok bool, detail string) {
	if r.node.IsMember() {
		return true, "it is one of the cluster's members"
	}
	failure := r.failure.Load()
	switch {
	case !r.joining.Load():
		return false, "it was removed from the cluster: stop it; to have it back, empty its folder and let it join"
	case failure != nil:
		return false, "it has not joined yet: " + *failure
	}
	return false, "it is joining"
}

package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/background"
	"holt/raftfsm"
	"holt/raftfsm/command"
)

const (
	// replaceSilence is how long a member must be unreachable, while the others have a leader, before it is replaced.
	replaceSilence = raftfsm.SeatSilence
	// rivalWait is added to the pause after a registration, so that a rival's change in flight takes effect first. The leader
	// delays each move for up to a second while it looks for the member. The pause must stay well below replaceSilence.
	rivalWait = 3 * time.Second
	// surveyTimeout limits the wait for one member's report, which itself waits a second for an unreachable member.
	surveyTimeout = 3 * time.Second
)

// replacement gives the name of a dead member to a process with an empty data directory.
//
// It first makes the dead member an observer. Once the other voters have committed that, nothing relies on the lost votes and
// acknowledgments, and the old data directory cannot win an election if it reappears. It then registers the new addresses,
// and the leader promotes the member like any other that joins. Both changes need only a member's own credentials, and a
// replacement that was interrupted can be repeated.
//
// A membership change has no precondition, so two processes that replace the same member overwrite each other's addresses. Each
// therefore looks up the member's address directly before a change, and again a moment after it has registered its own. A process
// that finds another address waits for silence again, and so finds the member running.
type replacement struct {
	self wire.NewMember
	log  *slog.Logger
	// survey returns the reports of the members that respond.
	survey func(context.Context) []*wire.ClusterReport
	change func(context.Context, wire.NewMember) error
	// lookUp returns the member's current Raft address. Unlike a survey, it does not wait for unreachable members.
	lookUp func(context.Context) (string, error)

	silentSince time.Time    // zero while there is no leader
	silentAddr  string       // the Raft address at which the member has been silent
	registered  bool         // whether this process has registered its addresses since silentSince
	demoted     *wire.Member // the old record, once this process has tried to take away its vote
}

// replace takes over the named member of the cluster cl, which c is a client of.
func (m *member) replace(ctx context.Context, c *client.Client, cl *wire.Cluster, name string) error {
	self := m.cfg.advertised(name)
	r := replacement{
		self: wire.NewMember{ID: name, RaftAddr: self.RaftAddr, URL: self.URL, Voter: &m.cfg.Voter}, log: m.log,
		survey: func(ctx context.Context) []*wire.ClusterReport { return m.survey(ctx, cl) },
		change: func(ctx context.Context, to wire.NewMember) error {
			_, err := c.AddMember(ctx, to)
			return err
		},
		lookUp: func(ctx context.Context) (string, error) {
			now, err := c.Cluster(ctx)
			if err != nil {
				return "", err
			}
			if i := slices.IndexFunc(now.Members, func(m wire.Member) bool { return m.ID == name }); i >= 0 {
				return now.Members[i].RaftAddr, nil
			}
			return "", nil
		},
	}
	return r.run(ctx)
}

// survey asks each member directly, including the one to be replaced, which may be running but cut off from the others.
func (m *member) survey(ctx context.Context, cl *wire.Cluster) []*wire.ClusterReport {
	reports := make([]*wire.ClusterReport, len(cl.Members))
	var wg sync.WaitGroup
	for i, other := range cl.Members {
		wg.Go(func() {
			c, err := m.clientOf(client.Config{Endpoints: []string{other.URL}, Timeout: surveyTimeout})
			if err != nil {
				return
			}
			defer c.Close()
			if report, err := c.ClusterReport(ctx); err == nil && report.ClusterID == cl.ClusterID {
				reports[i] = report
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(reports, func(r *wire.ClusterReport) bool { return r == nil })
}

// run retries until the name is taken over, the replacement turns out to be a mistake, or ctx is done.
func (r *replacement) run(ctx context.Context) error {
	var logged time.Time
	for {
		err := r.attempt(ctx)
		if err == nil || KindOf(err) == Misconfigured {
			return err
		}
		if time.Since(logged) >= joinLogEvery {
			logged = time.Now()
			r.log.Warn("waiting to replace the member", "name", r.self.ID, "reason", err)
		}
		if !background.Sleep(ctx, joinRetryEvery) {
			return fmt.Errorf("stopped by a signal before member %q was replaced: %w", r.self.ID, ctx.Err())
		}
	}
}

// attempt makes at most one change, each directly after a survey. It returns a configError if retrying cannot help.
func (r *replacement) attempt(ctx context.Context) error {
	if r.registered {
		if !background.Sleep(ctx, rivalWait) {
			return ctx.Err()
		}
		return r.expectAddress(ctx, r.self.RaftAddr)
	}
	var leader *wire.ClusterReport
	hasData := false
	for _, report := range r.survey(ctx) {
		if old := r.recordIn(report); old != nil && old.Reachable {
			return r.giveUp(ctx, old)
		}
		hasData = hasData || report.Term > command.BootstrapTerm
		if report.Name == report.Leader {
			leader = report
		}
	}
	if leader == nil {
		r.silentSince = time.Time{}
		if !hasData {
			return errors.New("no leader responds, nor any member with data; start the other members; " + command.BootstrapAdvice)
		}
		return errors.New("no leader responds; start the other members, or see 'holt recover --help' if a quorum is lost for good")
	}
	old := r.recordIn(leader)
	if old == nil {
		return configError{fmt.Errorf("HOLT_REPLACE: the cluster has no member %q; correct HOLT_NAME, "+
			"or remove HOLT_REPLACE and use HOLT_JOIN to add a new member, as after a recovery", r.self.ID)}
	}
	if r.silentSince.IsZero() || old.RaftAddr != r.silentAddr {
		r.silentSince, r.silentAddr = time.Now(), old.RaftAddr
	}
	if time.Since(r.silentSince) < replaceSilence {
		return fmt.Errorf("it must stay unreachable for %v", replaceSilence)
	}
	if err := r.expectAddress(ctx, old.RaftAddr); err != nil {
		return err
	}
	if !old.Voter {
		if err := r.request(ctx, r.self); err != nil {
			return err
		}
		r.registered = true
		return errors.New("it has just been given this process's addresses")
	}
	r.demoted = &old.Member
	if err := r.request(ctx, wire.NewMember{ID: old.ID, RaftAddr: old.RaftAddr, URL: old.URL, Voter: new(false)}); err != nil {
		return err
	}
	return errors.New("it has just lost its vote")
}

// expectAddress starts the replacement over unless the member has the given Raft address.
func (r *replacement) expectAddress(ctx context.Context, want string) error {
	addr, err := r.lookUp(ctx)
	if err == nil && addr != want {
		r.silentSince, r.registered = time.Time{}, false
		return errors.New("another process has just changed the member's record")
	}
	return err
}

func (r *replacement) recordIn(report *wire.ClusterReport) *wire.MemberReport {
	if i := slices.IndexFunc(report.Members, func(m wire.MemberReport) bool { return m.ID == r.self.ID }); i >= 0 {
		return &report.Members[i]
	}
	return nil
}

func (r *replacement) request(ctx context.Context, to wire.NewMember) error {
	err := r.change(ctx, to)
	if errors.Is(err, client.NoAuth) || errors.Is(err, client.BadArguments) {
		return configError{fmt.Errorf("HOLT_REPLACE: %w", err)}
	}
	return err
}

// giveUp reports that the member is running. If it has come back just as it lost its vote, giveUp first restores that. A member
// at another address has moved or is another replacement, and must keep that address.
func (r *replacement) giveUp(ctx context.Context, old *wire.MemberReport) error {
	if d := r.demoted; d != nil && d.RaftAddr == old.RaftAddr {
		if err := r.request(ctx, wire.NewMember{ID: d.ID, RaftAddr: d.RaftAddr, URL: d.URL, Voter: new(true)}); err != nil {
			return err
		}
	}
	return configError{fmt.Errorf("HOLT_REPLACE: member %q is still running at %s; stop it first, or correct HOLT_NAME", old.ID, old.URL)}
}

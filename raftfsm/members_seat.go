package raftfsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holt/internal/base/background"
	"holt/raftfsm/command"
	"holt/raftfsm/peer"
)

// A seat is a member's name together with its recorded Raft address. Raft counts votes by name, and a data directory can be
// copied, so two rules keep a seat from having two voters:
//
//   - A process campaigns only if another member has reached it at the recorded address (mayCampaign). All other votes and
//     acknowledgments are responses, so they come from that address anyway.
//   - The leader gives a seat to another process only if its holder is silent, and only after a quorum of the other voters has
//     committed the holder's demotion (vacateSeat).
//
// docs/design/membership.md has the argument.

const (
	// SeatSilence is how long a member must be unreachable before another process asks for its seat.
	SeatSilence = 10 * time.Second
	// seatCheckPause is the interval at which a process without a seat looks for the seat's holder.
	seatCheckPause = 500 * time.Millisecond
	// maxIndispensableVoters is the largest number of voters at which no quorum exists without every one of them.
	maxIndispensableVoters = 2
)

// ErrSeatTaken means that another process is running as this member.
var ErrSeatTaken = errors.New("another process is running as this member")

// seatSearch is the result of looking for another holder of this member's seat.
type seatSearch struct {
	mu          sync.Mutex // guards the fields below
	taken       error      // wraps ErrSeatTaken once a holder has responded; never cleared
	silentSince time.Time  // zero before the first search, and once a holder has responded
}

func (s *seatSearch) result() (silentSince time.Time, taken error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.silentSince, s.taken
}

// record records one search. taken is nil if it found no holder.
func (s *seatSearch) record(taken error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if taken != nil {
		s.taken = taken
		s.silentSince = time.Time{}
	} else if s.silentSince.IsZero() {
		s.silentSince = time.Now()
	}
}

// seat returns this member's recorded Raft address, or "" if it has none, and reports whether this process is known to be at
// that address. A member without any others has no seat to compete for.
func (n *Node) seat() (addr string, held bool) {
	all := n.servers()
	i := indexOf(all, n.cfg.Name)
	if i < 0 {
		return "", false
	}
	return all[i].Addr, len(all) == 1 || n.mux.ReachedAt(all[i].Addr)
}

// mayCampaign reports whether this process may count its own vote. With one or two voters, the others cannot commit a move, so
// it is enough that no other process responds at the recorded address.
func (n *Node) mayCampaign() bool {
	if n.currentTerm() == 0 {
		return false
	}
	if _, held := n.seat(); held {
		return true
	}
	// Members that await their promotion count, because this log may lack a promotion that has been committed.
	voters := slices.DeleteFunc(n.servers(), func(s server) bool { return s.Observer && !s.Voter })
	silentSince, _ := n.seatSearch.result()
	indispensable := len(voters) <= maxIndispensableVoters || len(n.voters()) == 1
	return indispensable && !silentSince.IsZero()
}

// seatInDoubt returns this member's recorded address if the cluster has not shown that it takes this process for the member.
func (n *Node) seatInDoubt() (addr string, inDoubt bool) {
	addr, held := n.seat()
	return addr, addr != "" && !held && n.role().leader == ""
}

// CheckSeat returns nil if this process may ask the cluster to record its addresses. Otherwise the error tells the operator why
// not. It wraps ErrSeatTaken if waiting does not help.
func (n *Node) CheckSeat() error {
	addr, inDoubt := n.seatInDoubt()
	silentSince, taken := n.seatSearch.result()
	switch {
	case !inDoubt:
		return nil
	case taken != nil:
		return taken
	case addr == n.cfg.RaftAdvertise:
		return fmt.Errorf("no other member has reached this process at %s yet", addr)
	case silentSince.IsZero() || time.Since(silentSince) < SeatSilence:
		return fmt.Errorf("this member has a new address, and takes its seat once %s has been silent for %v", addr, SeatSilence)
	}
	return nil
}

// CheckAddress returns nil if the other voters that respond can reach this member at addr. A member must not move to any other
// address: it would never receive the entry that records the move, and back at its old address it would look like a machine that
// has been replaced.
func (n *Node) CheckAddress(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, askVotersTimeout+peer.DialTimeout)
	defer cancel()
	voters := votersOf(n.others())
	responses := askEach(voters, func(s server) (membershipResponse, error) { return n.askMembership(ctx, s.target(), addr) })
	if len(voters) > 0 && len(responses) == 0 {
		return fmt.Errorf("the move to %s is not recorded, because no other voter responds at its Raft address", addr)
	}
	for _, s := range voters {
		if responses[s.Name].Unreachable {
			return fmt.Errorf("the move to %s is not recorded, because %s cannot reach that address; "+
				"check HOLT_RAFT_ADVERTISE and the firewall, or restart this member with its previous settings", addr, s.Name)
		}
	}
	return nil
}

// reaches reports whether a new connection to the target succeeds.
func (n *Node) reaches(ctx context.Context, to peer.Target) bool {
	ctx, cancel := context.WithTimeout(ctx, peer.DialTimeout)
	defer cancel()
	conn, err := n.mux.Dial(ctx, to, nil)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// watchSeat looks for another holder of this member's seat while the seat is in doubt. Finding one is final for this process.
// Otherwise a copy would take the seat as soon as the original was stopped for maintenance.
func (n *Node) watchSeat() {
	tick := time.NewTicker(seatCheckPause) // Unlike a sleep, it shares its wake-ups with the other tickers of the node.
	defer tick.Stop()
	for {
		if addr, inDoubt := n.seatInDoubt(); inDoubt {
			views := n.askMemberships(n.others(), "")
			taken := n.findSeatHolder(addr, views)
			n.seatSearch.record(taken)
			if taken != nil {
				background.Track(n.log, background.Task{
					Name: "seat", Problem: "this process takes no part in the cluster", Severe: true,
					Action: "stop this process, whose data directory is a copy or belongs to a machine that was replaced",
				}).Report(ErrSeatTaken, "reason", taken)
				return
			}
			n.electOnlyVoter()
			n.inviteDials(addr, views)
		}
		select {
		case <-tick.C:
		case <-n.stop:
			return
		}
	}
}

// inviteDials asks the voters of this member's lineage whose logs are behind its own to dial the seat's address.
//
// Such a voter may have missed this member's addition or move. It would never dial that address by itself, and this process
// could not campaign after a restart. The dial proves as much as any other, because it reaches only the process at the seat.
//
// Any other voter has a reason not to dial: it knows that this member has been removed or replaced, or it has lost its
// directory. Its dial would only let an outdated member campaign, and empty founders could even elect that member.
//
// For the same reason, no voter is invited until a quorum of this lineage responds. Empty founders could complete any other quorum.
func (n *Node) inviteDials(addr string, views membershipViews) {
	lineage, end, voters := n.lineage(), n.logEnd(), n.voters()
	var behind []server
	responding := 1 // This member counts too.
	for _, s := range voters {
		if view := views[s.Name]; lineage != 0 && view.Lineage == lineage {
			responding++
			if end.after(view.LogEnd) {
				behind = append(behind, s)
			}
		}
	}
	if responding > len(voters)/2 {
		n.askMemberships(behind, addr)
	}
}

// findSeatHolder returns an error that wraps ErrSeatTaken if another process responds as this member. recorded is the address in
// this member's own log, which may be out of date.
func (n *Node) findSeatHolder(recorded string, views membershipViews) error {
	_, current := n.judgeRemoval(views)
	addr := cmp.Or(current, recorded)
	ctx, cancel := context.WithTimeout(n.ctx, peer.DialTimeout)
	defer cancel()
	if n.mux.OccupantOf(ctx, addr) != peer.OtherProcess {
		return nil
	}
	return fmt.Errorf("%w at %s, so this data directory is a copy or belongs to a machine that was replaced; stop this process; "+
		"to clone a cluster, restore a backup into a new one; to move the member here, stop the other process and restart this one",
		ErrSeatTaken, addr)
}

// vacateSeat prepares for member i to get the Raft address addr. Unless that is only another address of the process that holds
// the seat, the holder must be silent, and it loses its vote. The leader promotes the new process once it has caught up.
func (e *edit) vacateSeat(ctx context.Context, i int, addr string) error {
	old := e.all[i]
	running, same := e.locateHolder(ctx, old, addr)
	switch {
	case same:
		return nil
	case running:
		return command.Refuse(command.ChangeUnsafe, "%q is still running at %s: stop it before it moves to %s", old.Name, old.Addr, addr)
	case !old.Voter:
		return nil
	}
	if err := e.checkRemoval(ctx, old); err != nil {
		return err
	}
	err := e.step(ctx, "demoted for a move", old.Name, func() raft.IndexFuture {
		return e.raft.DemoteVoter(raft.ServerID(old.Name), e.index, enqueueTimeout)
	})
	e.all[i].Voter = false
	return err
}

// locateHolder reports whether member s is running, and whether addr leads to that same process.
func (e *edit) locateHolder(ctx context.Context, s server, addr string) (running, same bool) {
	ctx, cancel := context.WithTimeout(ctx, askVotersTimeout)
	defer cancel()
	if s.Name == e.cfg.Name {
		return true, len(e.all) == 1 || addr == e.cfg.RaftAdvertise || e.mux.OccupantOf(ctx, addr) == peer.ThisProcess
	}
	holder, err := e.askMembership(ctx, s.target(), "")
	if err != nil {
		return false, false
	}
	moved := peer.Target{Name: s.Name, Addr: addr}
	defer e.calls.Drop(moved)
	claimant, err := e.askMembership(ctx, moved, "")
	return true, err == nil && holder.Process != 0 && claimant.Process == holder.Process
}

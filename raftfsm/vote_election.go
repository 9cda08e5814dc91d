package raftfsm

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/peer"
)

const (
	// electionStep is the delay between the voters' turns to start an election after the leader's process has died. On a
	// slow disk, an election takes longer, and the later candidates withdraw; see voteStore.
	electionStep = 120 * time.Millisecond
	// logWriteTime is how long a voter waits before comparing log lengths, because the dead leader's last entries may
	// still be being written.
	logWriteTime = 6 * time.Millisecond
	// refusedTries is how many times the port of a suspected dead leader is probed.
	refusedTries = 3
)

// observe wakes the outbox when the leader changes, and maintains the connections that this member needs.
func (n *Node) observe() {
	ch := make(chan raft.Observation, 16)
	o := raft.NewObserver(ch, false, func(o *raft.Observation) bool {
		n.counts.observed(o)
		switch data := o.Data.(type) {
		case raft.RequestVoteRequest:
			n.predictVote(&data)
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	n.raft.RegisterObserver(o)
	defer n.raft.DeregisterObserver(o)
	n.wg.Go(n.watchLeaderSilence)
	// Observations can be dropped in a burst, so poll as well.
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	led, known := "", make(map[peer.Target]bool)
	n.counts.leader(false, n.started)
	for {
		r := n.role()
		if r.leader != led {
			n.logLeader(r)
			led = r.leader
		}
		known = n.connect(r, known)
		select {
		case <-ch:
		case <-tick.C:
			n.electOnlyVoter()
		case <-n.stop:
			return
		}
		n.outbox.signal()
	}
}

// logLeader logs and counts a change of leader.
func (n *Node) logLeader(r role) {
	n.counts.leader(r.leader != "", time.Now())
	if r.leader != "" && n.cfg.Elected != nil {
		n.cfg.Elected(r.leader, r.term)
	}
	if r.leader == "" {
		n.log.Warn("no leader", "term", r.term)
	} else {
		n.log.Info("leader", "leader", r.leader, "term", r.term)
	}
}

// connect opens the connections for this member's role ahead of the first request, and drops those that are no longer
// needed. The connection to the leader also serves to detect the leader's failure.
func (n *Node) connect(r role, known map[peer.Target]bool) (now map[peer.Target]bool) {
	now = make(map[peer.Target]bool)
	if !r.leads && r.leader != "" {
		n.writes.Try(r.target())
		now[r.target()] = true
	}
	for _, s := range n.others() {
		n.calls.Try(s.target())
		now[s.target()] = true
	}
	for t := range known {
		if !now[t] {
			n.calls.Drop(t)
			n.writes.Drop(t)
		}
	}
	return now
}

// electOnlyVoter starts an election at once if this member is the only voter.
func (n *Node) electOnlyVoter() {
	if n.raft.State() != raft.Follower || !n.voting.granted.Load() || !n.mayCampaign() {
		return
	}
	if vs := n.voters(); len(vs) != 1 || vs[0].Name != n.cfg.Name {
		return
	}
	if err := n.trans.ElectNow(); err != nil {
		n.log.Debug("could not start an election", "error", err)
	}
}

// replaceDeadLeader is called when the connection to a member closes. If that member was the leader and its port
// refuses connections, its process is dead, so this member starts an election without waiting for the heartbeat
// timeout.
func (n *Node) replaceDeadLeader(t peer.Target) {
	n.wg.Go(func() {
		before, lost := n.role(), time.Now()
		if before.leads || before.leader != t.Name {
			return
		}
		if !n.processGone(t.Addr) || !n.sleep(logWriteTime) {
			return
		}
		// Voters that are syncing the same append would otherwise all start their elections when it ends.
		n.awaitMainLoop()
		mine, voters, canWin := n.electionTurn(t.Name)
		if mine < 0 || !n.voting.granted.Load() || n.abstains() {
			return
		}
		// Voters take turns, because concurrent elections split the vote. Each gets two turns, because the order is
		// only a heuristic.
		deadTerm := before.term
		for turn := range 2 * voters {
			if turn%voters == mine {
				r := n.role()
				if r.leads || r.leader != "" && r.leader != t.Name {
					return
				}
				// A voter whose log seems too short runs only after an election has failed.
				eligible := canWin || r.term > deadTerm
				busy := n.voting.election.busy.activeWithin(min(electionStep, time.Since(lost)))
				if eligible && !busy && r.term == before.term {
					n.log.Info("the leader's process is gone: starting an election", "leader", t.Name)
					if err := n.trans.ElectNow(); err != nil {
						n.log.Debug("could not start an election", "error", err)
					}
				}
				// A later term means that an election is in progress. Leave it undisturbed until the next turn.
				before = r
			}
			// Jitter separates two voters that computed the same turn.
			if !n.sleep(electionStep + rand.N(electionStep/4)) {
				return
			}
		}
	})
}

// awaitMainLoop returns once Raft's main loop has finished its current work, or has shut down. The library rejects the
// empty configuration, so the call has no other effect.
func (n *Node) awaitMainLoop() { _ = n.raft.BootstrapCluster(raft.Configuration{}).Error() }

// processGone reports whether addr refuses connections. It probes several times, because the connections of a killed
// process can close just before its listening port does.
func (n *Node) processGone(addr string) bool {
	for range refusedTries {
		if n.mux.Refused(n.ctx, addr) {
			return true
		}
		if !n.sleep(refusedPause) {
			return false
		}
	}
	return false
}

// electionTurn returns this member's turn among the surviving voters, or -1 if it is not a voter, and the number of
// those voters. The longest log goes first, because no member votes for a log shorter than its own. Ties are broken by
// name. An unreachable voter's log is assumed to be as long as this member's. canWin is false if so many logs are
// longer that the remaining voters are not a quorum.
func (n *Node) electionTurn(dead string) (turn, of int, canWin bool) {
	ctx, cancel := context.WithTimeout(n.ctx, electionStep/2)
	defer cancel()
	turn, mine := -1, n.lastWrittenIndex()
	voters := n.voters()
	var others []server
	for _, s := range voters {
		switch s.Name {
		case dead:
		case n.cfg.Name:
			turn = 0
		default:
			others = append(others, s)
		}
	}
	if turn < 0 {
		return -1, 0, false
	}
	polled := make(chan polledStatus, len(others))
	for _, s := range others {
		go func() {
			last := mine
			if conn, ok := n.calls.Try(s.target()); ok {
				if status, err := n.askVoter(ctx, conn); err == nil {
					last = status.lastIndex
				}
			}
			polled <- polledStatus{s.Name, voterStatus{lastIndex: last}}
		}()
	}
	votes := 1
	for range others {
		p := <-polled
		if p.lastIndex > mine || (p.lastIndex == mine && p.name < n.cfg.Name) {
			turn++
		}
		if p.lastIndex <= mine {
			votes++
		}
	}
	return turn, len(others) + 1, votes > len(voters)/2
}

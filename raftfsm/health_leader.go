package raftfsm

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/guard"
)

const (
	// abstentionBeats is how long an impaired voter leaves an election to the others. It then runs too, because it may be
	// the only voter whose log is long enough.
	abstentionBeats = 4
	// unconfirmedBeats is how long a leader may fail to confirm its leadership although it keeps its lease.
	unconfirmedBeats = 6
	// lowSpaceBeats is how long a leader may try to reclaim disk space before it resigns.
	lowSpaceBeats = 7
	// maxExpiryHoldBeats limits how long a leader that a quorum cannot dial postpones the expiry of sessions.
	maxExpiryHoldBeats = 12
	// maxResignPauseBeats limits the pause between two resignations of one member. The pause doubles each time, so that
	// leadership cannot circle quickly whatever the fault is, and is forgotten after twice this time.
	maxResignPauseBeats = 64
)

var (
	// errResigned withholds the requests of a leader that has fallen silent.
	errResigned = errors.New("this leader is waiting to be replaced")
	// errAbstaining withholds the vote requests of a member that should not lead.
	errAbstaining = errors.New("this member does not campaign, because it is unhealthy or has not been reached at its recorded address")
)

// leaderHealth is the part of the monitor that decides whether a leader must resign.
type leaderHealth struct {
	confirmation atomic.Pointer[confirmation] // the latest successful probe of this member as the leader, or nil
	callers      callers
	silentTerm   atomic.Uint64 // the term in which this member has fallen silent, or 0
	resigning    atomic.Bool   // a trial or a resignation is running

	// These fields are used only by the monitor's goroutine. Times are on the judge's clock.
	term       uint64        // the latest term in which this member led
	inDoubt    bool          // the decision may depend on the reports of other members
	openedAt   time.Duration // when this leader was last seen without an applied entry of its term
	hadSpaceAt time.Duration // when its disk was last seen above the reserve

	// These fields belong to the trial or resignation while one is running, and otherwise to the monitor's goroutine.
	triedAt    time.Duration // when the latest one began
	resignedAt time.Duration
	pause      time.Duration // from resignedAt until the next resignation is allowed
}

// confirmation records that a quorum was in a leader's term.
type confirmation struct {
	term uint64
	at   time.Time
}

// isSilentIn reports whether this member has fallen silent as the leader of term.
func (l *leaderHealth) isSilentIn(term uint64) bool { return term > 0 && l.silentTerm.Load() == term }

// callers records when the probes of other members last reached this leader.
type callers struct {
	mu    sync.Mutex           // guards the fields below
	since time.Time            // when this member became the leader
	heard map[string]time.Time // by name
}

func (c *callers) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since, c.heard = time.Now(), make(map[string]time.Time)
}

func (c *callers) record(name string, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.heard != nil {
		c.heard[name] = at
	}
}

// silence returns the shortest time within which count of the voters, not including self, have probed this leader. There
// must be that many.
func (c *callers) silence(voters []server, self string, count int) time.Duration {
	if count == 0 {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var silences []time.Duration
	for _, s := range voters {
		switch at, known := c.heard[s.Name]; {
		case s.Name == self:
		case !known:
			silences = append(silences, time.Since(c.since))
		default:
			silences = append(silences, time.Since(at))
		}
	}
	slices.Sort(silences)
	return silences[count-1]
}

// onProbe responds to a member's probe. It relies on the leader's own latest probe rather than asking a quorum again, so the
// result must not serve a linearizable read.
func (m *monitor) onProbe(from string) ([]byte, error) {
	m.leader.callers.record(from, time.Now())
	c := m.leader.confirmation.Load()
	if c == nil || c.term != m.node.raft.CurrentTerm() || time.Since(c.at) > reportBeats*m.beat {
		return nil, errNotReady
	}
	return binary.AppendUvarint(nil, m.node.raft.CommitIndex()), nil
}

// Reachable reports whether the probes of a quorum reach this leader. While they do not, the clients of other members cannot
// renew their sessions, so none may expire. If no other member has taken over after a few seconds, it returns true again.
func (n *Node) Reachable() bool {
	m, voters := n.health, n.voters()
	silence := m.leader.callers.silence(voters, n.cfg.Name, len(voters)/2)
	return silence <= m.beat*3/2 || silence > maxExpiryHoldBeats*m.beat
}

// abstains reports whether this member currently leaves elections to the others.
func (n *Node) abstains() bool { return n.health.abstains.Load() || !n.mayCampaign() }

// superviseLeadership replaces the leader if another voter would do better.
func (m *monitor) superviseLeadership(voters []server) {
	n, j, l := m.node, m.judge, &m.leader
	l.inDoubt = false
	r := j.last.role
	if len(voters) < 2 || indexOf(voters, n.cfg.Name) < 0 {
		return
	}
	var reason string
	var mayFallSilent bool
	if r.leads {
		m.trackLeadership(r.term)
		reason, mayFallSilent = m.reasonToResign(voters)
	}
	late := j.lateness(n.cfg.MaxStall)
	if l.isSilentIn(r.term) || l.resigning.Load() {
		return
	}
	pause := l.pause
	if j.stuckAsLeader() { // No client gains anything if this leader stays.
		pause = min(pause, j.beats(stallBeats))
	}
	if j.now-l.resignedAt < pause {
		return
	}
	if reason == "" && (late.wait == 0 || j.now-l.triedAt < j.beats(trialBeats)) {
		return
	}
	l.triedAt = j.now
	l.resigning.Store(true)
	n.wg.Go(func() {
		defer l.resigning.Store(false)
		if reason != "" {
			m.resign(r.term, "", reason, mayFallSilent)
		} else if !m.replaceLateLeader(r, late) {
			return
		}
		l.backOff(m.beat)
	})
}

// trackLeadership updates the times from which reasonToResign counts.
func (m *monitor) trackLeadership(term uint64) {
	n, j, l := m.node, m.judge, &m.leader
	if l.term != term {
		l.term, l.openedAt, l.hadSpaceAt = term, j.now, j.now
		l.callers.reset()
	}
	if _, opened := n.LeaderTerm(); !opened {
		l.openedAt = j.now
	}
	if !n.disk.full.Load() {
		l.hadSpaceAt = j.now
	}
}

// backOff doubles the pause before this member may replace the leader again.
func (l *leaderHealth) backOff(beat time.Duration) {
	if l.triedAt-l.resignedAt > 2*maxResignPauseBeats*beat {
		l.pause = 0
	}
	l.resignedAt = l.triedAt
	l.pause = min(max(2*l.pause, hesitationBeats*beat), maxResignPauseBeats*beat)
}

// reasonToResign returns why this leader should be replaced although its commits may be on time, or "" if it should not or no
// voter could replace it. It also reports whether the other voters could hold an election without it.
func (m *monitor) reasonToResign(voters []server) (reason string, mayFallSilent bool) {
	n, j, l := m.node, m.judge, &m.leader
	quorum := len(voters)/2 + 1
	var fit, withSpace, cannotDial int
	for _, p := range m.otherVoters(voters) {
		if !p.UnfitToLead {
			fit++
		}
		if !p.UnfitToLead && !p.diskFull {
			withSpace++
		}
		if p.CannotDialLeader {
			cannotDial++
		}
	}
	silence := l.callers.silence(voters, n.cfg.Name, quorum-1)
	l.inDoubt = silence > m.beat*5/4 || l.hadSpaceAt != j.now
	othersAreQuorum := len(voters)-1 >= quorum
	applyStuck := j.fellBehind() && j.verdict.cause == command.CauseApplyStuck
	switch {
	case (applyStuck || j.stuckAsLeader()) && fit > 0:
		return string(j.verdict.cause), fit >= quorum
	case silence >= j.beats(reportBeats) && cannotDial > 0 && m.hasSettledSuccessor(voters):
		return "a quorum cannot dial this member", fit >= quorum
	case j.now-max(j.confirmedAt, l.openedAt) >= j.beats(unconfirmedBeats) && othersAreQuorum &&
		l.callers.silence(voters, n.cfg.Name, quorum) < j.beats(hesitationBeats):
		return "this member cannot dial a quorum", true
	case j.now-l.hadSpaceAt >= j.beats(lowSpaceBeats) && withSpace >= quorum:
		return "the disk is nearly full", false
	}
	return "", false
}

// hasSettledSuccessor reports whether another voter is fit to lead, and knows it. One whose probes have stopped arriving
// finds out whether it can dial anyone only when it reports CannotDialLeader.
func (m *monitor) hasSettledSuccessor(voters []server) bool {
	return slices.ContainsFunc(voters, func(s server) bool {
		p, reported := m.judge.peers[s.Name]
		if !reported || p.UnfitToLead {
			return false
		}
		return p.CannotDialLeader || m.leader.callers.silence([]server{s}, m.node.cfg.Name, 1) < m.judge.beats(hesitationBeats)
	})
}

// resign transfers leadership as handOver does. A transfer needs Raft's main loop, which a stuck Apply or disk may block. If it fails
// and mayFallSilent is set, this leader stops sending heartbeats instead, so that the others elect a new one.
func (m *monitor) resign(term uint64, to, reason string, mayFallSilent bool) {
	n := m.node
	n.log.Warn("giving up leadership", "reason", reason, "term", term)
	ctx, cancel := context.WithTimeout(n.ctx, m.beat*3/2)
	defer cancel()
	err := guard.ErrStalled
	if !mayFallSilent || n.cfg.Storage.Stall.Longest() < n.cfg.MaxStall {
		err = n.handOver(ctx, to)
	}
	if err == nil || n.ctx.Err() != nil || n.role() != (role{leads: true, term: term, leader: n.cfg.Name}) {
		return
	}
	n.log.Warn("failed to transfer leadership", "error", err, "stopping_heartbeats", mayFallSilent)
	if mayFallSilent {
		m.leader.silentTerm.Store(term)
	}
}

package raftfsm

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/peer"
	"holt/raftfsm/znode"
)

// This file derives the cluster's time from the wall clocks of the voters. docs/design/time.md explains the rules. Times
// and offsets are in milliseconds.

const (
	// clockCheckEvery is how often the leader reads the clocks. Once they have agreed, any other member reads them
	// only at every followerClockChecks-th check.
	clockCheckEvery     = time.Second
	followerClockChecks = 10
	// clockTolerance is by how much two clocks may differ and still agree.
	clockTolerance = 1000
	// ceilingMargin is how long before the clocks reach znode.State.TimeCeiling the leader removes it.
	ceilingMargin = 3000
	// earliestPlausibleTime is the start of 2025. A clock that goes back beyond it has been reset rather than corrected.
	earliestPlausibleTime = 1_735_689_600_000
)

// clockMember is what a clusterClock needs from its member.
type clockMember interface {
	servers() []server
	askReport(ctx context.Context, to peer.Target) (Report, error)
	leads() bool
	leadsWithCurrentState() (term uint64, leads bool)
	proposeLogCommand(term uint64, commands ...[]byte) (index uint64, err error)
}

// clusterClock is a member's estimate of the cluster's time. An offset is a time minus the member's uptime, which is
// monotonic. It therefore stays valid when the member's wall clock jumps.
type clusterClock struct {
	environment
	member  clockMember
	started time.Time

	offset   atomic.Int64
	compared atomic.Bool   // a quorum has reported its clocks at least once
	agreed   atomic.Bool   // the clocks of a quorum have agreed at least once
	checkNow chan struct{} // capacity 1

	checking chan struct{} // a semaphore that serializes checkTime
	checked  atomic.Int64  // the offset of the wall clock at the last completed check
}

func (c *clusterClock) init(env environment, member clockMember, started time.Time) {
	c.environment = env
	c.member = member
	c.started = started
	c.offset.Store(c.cfg.Now().UnixMilli())
	c.checked.Store(c.offset.Load())
	c.checking = make(chan struct{}, 1)
	c.checkNow = make(chan struct{}, 1)
}

// clockReading is the result of asking the voters for their clocks.
type clockReading struct {
	offset int64 // the new estimate
	// latest is an offset that the clocks of a quorum do not exceed. It is valid only if quorum is set.
	latest int64
	quorum bool
}

func (c *clusterClock) uptime() int64 { return time.Since(c.started).Milliseconds() }

// wallOffset returns the offset of this member's wall clock.
func (c *clusterClock) wallOffset() int64 { return c.cfg.Now().UnixMilli() - c.uptime() }

// Now returns the cluster's time, with which this member stamps log entries when it leads. That is its own wall clock,
// unless the clock disagrees with those of the other voters or has just jumped. Now does not block.
func (n *Node) Now() time.Time { return n.clock.now() }

func (c *clusterClock) now() time.Time {
	own, estimate := c.cfg.Now(), c.offset.Load()+c.uptime()
	if clocksAgree(own.UnixMilli(), estimate) {
		return own
	}
	return time.UnixMilli(estimate)
}

func clocksAgree(a, b int64) bool { return max(a-b, b-a) <= clockTolerance }

// askClocks returns the sorted offsets of the voters that report their clocks within a heartbeat timeout, and the size of
// a quorum. It stops waiting once a quorum agrees with own, the offset of this member.
func (c *clusterClock) askClocks(own int64) (offsets []int64, quorum int) {
	voters := slices.DeleteFunc(slices.Clone(c.member.servers()), func(s server) bool { return !s.Voter })
	quorum = len(voters)/2 + 1
	ctx, cancel := context.WithTimeout(c.ctx, c.cfg.Heartbeat)
	defer cancel()
	var agreeing atomic.Int64
	responses := askEach(voters, func(s server) (*int64, error) {
		offset := own
		if s.Name != c.cfg.Name {
			asked := c.uptime()
			r, err := c.member.askReport(ctx, s.target())
			took := c.uptime() - asked
			if err != nil || r.Clock == 0 || took > c.cfg.Heartbeat.Milliseconds() {
				return nil, err
			}
			offset = r.Clock - asked - took/2
		}
		if clocksAgree(offset, own) && agreeing.Add(1) >= int64(quorum) {
			cancel()
		}
		return &offset, nil
	})
	for _, offset := range responses {
		if offset != nil {
			offsets = append(offsets, *offset)
		}
	}
	slices.Sort(offsets)
	return offsets, quorum
}

// readClocks estimates the cluster's time. If the clocks of a quorum are right, the right time lies between the two
// bounds that it derives, whichever voters are silent. The estimate changes only as far as those bounds require.
func (c *clusterClock) readClocks() clockReading {
	own := c.wallOffset()
	offsets, quorum := c.askClocks(own)
	estimate := c.offset.Load()
	if !c.compared.Load() || clocksAgree(own, estimate) {
		estimate = own
	}
	if len(offsets) < quorum {
		return clockReading{offset: estimate}
	}
	c.compared.Store(true)
	earliest, latest := offsets[len(offsets)-quorum], offsets[quorum-1]
	switch {
	case clocksAgree(earliest, latest):
		c.agreed.Store(true)
	case c.agreed.Load(): // The estimate dates from that agreement.
	case c.stateIsAheadOf(earliest):
		estimate = latest
	default:
		estimate = earliest // A time that is too early expires nothing.
	}
	return clockReading{offset: min(max(estimate, earliest), latest), latest: latest, quorum: true}
}

// stateIsAheadOf reports whether the state's time is too far ahead of a clock to wait for it.
func (c *clusterClock) stateIsAheadOf(offset int64) bool {
	return c.progress.latest.Load().state.Time > offset+c.uptime()+znode.MaxTimeLead
}

// ensureClocksRead keeps a member that leads right after its start from stamping entries with an unchecked clock.
func (c *clusterClock) ensureClocksRead() {
	if !c.compared.Load() {
		c.offset.Store(c.readClocks().offset)
	}
}

// keepTime keeps the estimate of the cluster's time current, and corrects the state's time while this member leads.
func (c *clusterClock) keepTime() {
	tick := time.NewTicker(clockCheckEvery)
	defer tick.Stop()
	for check := 0; ; check++ {
		select {
		case <-tick.C:
		case <-c.checkNow:
		case <-c.ctx.Done():
			return
		}
		if c.member.leads() || !c.agreed.Load() || check%followerClockChecks == 0 {
			c.checkTime()
		} else {
			c.checkTimeAfterJump()
		}
	}
}

// checkTimeAfterJump keeps the first write after a sleep from being dated before that sleep.
func (c *clusterClock) checkTimeAfterJump() {
	if !clocksAgree(c.wallOffset(), c.checked.Load()) {
		c.checkTime()
	}
}

// checkTime reads the clocks and adopts their time.
func (c *clusterClock) checkTime() {
	c.checking <- struct{}{}
	defer func() { <-c.checking }()
	defer c.checked.Store(c.wallOffset())
	reading := c.readClocks()
	term, leads := c.member.leadsWithCurrentState()
	if !leads || c.progress.latest.Load().state.Rules < znode.TimeCorrectionRules {
		c.offset.Store(reading.offset)
	} else if err := c.correctTime(term, reading); err != nil {
		c.log.Debug("cannot correct the cluster's time yet", "error", err)
	}
}

// correctTime adopts a reading on the leader, and commits a correction if the state cannot simply follow it.
func (c *clusterClock) correctTime(term uint64, r clockReading) error {
	leap := r.offset - c.offset.Load()
	// An idle state first catches up with the time that the clocks are leaving, so that it can recognize their return.
	fellBack := leap < -znode.MaxTimeLead && c.progress.latest.Load().state.Rules >= znode.SleepRules && !c.stateIsAheadOf(c.offset.Load())
	if fellBack || leap > znode.MaxTimeLead && !c.stateIsAheadOf(r.offset) {
		// No entry may have the new time before the lifetimes in the state have been adjusted to it.
		if _, err := c.member.proposeLogCommand(term, command.TimeCorrection{Leap: max(leap, 0)}.Append(nil)); err != nil {
			return err
		}
	}
	c.offset.Store(r.offset)

	state, now := c.progress.latest.Load().state, c.now().UnixMilli()
	wasReset := now < earliestPlausibleTime && state.Time >= earliestPlausibleTime || now <= 0
	mustGoBack := r.quorum && c.stateIsAheadOf(r.latest) && !wasReset
	nearCeiling := state.TimeCeiling != 0 && now >= max(state.Time, state.TimeCeiling-ceilingMargin)
	if !mustGoBack && !nearCeiling {
		return nil
	}
	_, err := c.member.proposeLogCommand(term, command.TimeCorrection{}.Append(nil))
	return err
}

// applyTimeCorrection applies a TimeCorrection command. A stale command is ignored.
func (f *fsm) applyTimeCorrection(b []byte, stale bool) error {
	var c command.TimeCorrection
	if err := c.Decode(b); err != nil || stale {
		return err
	}
	from := f.machine.Now()
	f.machine.CorrectTime(f.entry.Time + c.Leap)
	switch to := f.machine.Now(); {
	case to < from:
		f.logEvent(slog.LevelWarn, "the cluster's time was corrected to match the clocks of a quorum",
			"from", time.UnixMilli(from), "to", time.UnixMilli(to), "zxid", f.machine.Zxid())
	case to > from:
		f.logEvent(slog.LevelInfo, "the clocks of a quorum have jumped forward, as they do after a sleep",
			"from", time.UnixMilli(from), "to", time.UnixMilli(to), "zxid", f.machine.Zxid())
	}
	return nil
}

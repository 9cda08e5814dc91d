package raftfsm

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"holt/raftfsm/command"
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

// clusterClock is a member's estimate of the cluster's time. An offset is a time minus the member's uptime, which is
// monotonic. It therefore stays valid when the member's wall clock jumps.
type clusterClock struct {
	offset   atomic.Int64
	compared atomic.Bool   // a quorum has reported its clocks at least once
	agreed   atomic.Bool   // the clocks of a quorum have agreed at least once
	checkNow chan struct{} // capacity 1

	checking chan struct{} // a semaphore that serializes checkTime
	checked  atomic.Int64  // the offset of the wall clock at the last completed check
}

// clockReading is the result of asking the voters for their clocks.
type clockReading struct {
	offset int64 // the new estimate
	// latest is an offset that the clocks of a quorum do not exceed. It is valid only if quorum is set.
	latest int64
	quorum bool
}

func (n *Node) uptime() int64 { return time.Since(n.started).Milliseconds() }

// wallOffset returns the offset of this member's wall clock.
func (n *Node) wallOffset() int64 { return n.cfg.Now().UnixMilli() - n.uptime() }

// Now returns the cluster's time, with which this member stamps log entries when it leads. That is its own wall clock,
// unless the clock disagrees with those of the other voters or has just jumped. Now does not block.
func (n *Node) Now() time.Time {
	own, estimate := n.cfg.Now(), n.clock.offset.Load()+n.uptime()
	if clocksAgree(own.UnixMilli(), estimate) {
		return own
	}
	return time.UnixMilli(estimate)
}

func clocksAgree(a, b int64) bool { return max(a-b, b-a) <= clockTolerance }

// askClocks returns the sorted offsets of the voters that report their clocks within a heartbeat timeout, and the size of
// a quorum. It stops waiting once a quorum agrees with own, the offset of this member.
func (n *Node) askClocks(own int64) (offsets []int64, quorum int) {
	voters := slices.DeleteFunc(slices.Clone(n.servers()), func(s server) bool { return !s.Voter })
	quorum = len(voters)/2 + 1
	ctx, cancel := context.WithTimeout(n.ctx, n.cfg.Heartbeat)
	defer cancel()
	var agreeing atomic.Int64
	responses := askEach(voters, func(s server) (*int64, error) {
		offset := own
		if s.Name != n.cfg.Name {
			asked := n.uptime()
			r, err := n.askReport(ctx, s.target())
			took := n.uptime() - asked
			if err != nil || r.Clock == 0 || took > n.cfg.Heartbeat.Milliseconds() {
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
func (n *Node) readClocks() clockReading {
	own := n.wallOffset()
	offsets, quorum := n.askClocks(own)
	estimate := n.clock.offset.Load()
	if !n.clock.compared.Load() || clocksAgree(own, estimate) {
		estimate = own
	}
	if len(offsets) < quorum {
		return clockReading{offset: estimate}
	}
	n.clock.compared.Store(true)
	earliest, latest := offsets[len(offsets)-quorum], offsets[quorum-1]
	switch {
	case clocksAgree(earliest, latest):
		n.clock.agreed.Store(true)
	case n.clock.agreed.Load(): // The estimate dates from that agreement.
	case n.stateIsAheadOf(earliest):
		estimate = latest
	default:
		estimate = earliest // A time that is too early expires nothing.
	}
	return clockReading{offset: min(max(estimate, earliest), latest), latest: latest, quorum: true}
}

// stateIsAheadOf reports whether the state's time is too far ahead of a clock to wait for it.
func (n *Node) stateIsAheadOf(offset int64) bool {
	return n.progress.latest.Load().state.Time > offset+n.uptime()+znode.MaxTimeLead
}

// ensureClocksRead keeps a member that leads right after its start from stamping entries with an unchecked clock.
func (n *Node) ensureClocksRead() {
	if !n.clock.compared.Load() {
		n.clock.offset.Store(n.readClocks().offset)
	}
}

// keepTime keeps the estimate of the cluster's time current, and corrects the state's time while this member leads.
func (n *Node) keepTime() {
	tick := time.NewTicker(clockCheckEvery)
	defer tick.Stop()
	for check := 0; ; check++ {
		select {
		case <-tick.C:
		case <-n.clock.checkNow:
		case <-n.stop:
			return
		}
		if n.leads() || !n.clock.agreed.Load() || check%followerClockChecks == 0 {
			n.checkTime()
		} else {
			n.checkTimeAfterJump()
		}
	}
}

// checkTimeAfterJump keeps the first write after a sleep from being dated before that sleep.
func (n *Node) checkTimeAfterJump() {
	if !clocksAgree(n.wallOffset(), n.clock.checked.Load()) {
		n.checkTime()
	}
}

// checkTime reads the clocks and adopts their time.
func (n *Node) checkTime() {
	n.clock.checking <- struct{}{}
	defer func() { <-n.clock.checking }()
	defer n.clock.checked.Store(n.wallOffset())
	reading := n.readClocks()
	term, leads := n.leadsWithCurrentState()
	if !leads || n.progress.latest.Load().state.Rules < znode.TimeCorrectionRules {
		n.clock.offset.Store(reading.offset)
	} else if err := n.correctTime(term, reading); err != nil {
		n.log.Debug("cannot correct the cluster's time yet", "error", err)
	}
}

// correctTime adopts a reading on the leader, and commits a correction if the state cannot simply follow it.
func (n *Node) correctTime(term uint64, r clockReading) error {
	leap := r.offset - n.clock.offset.Load()
	// An idle state first catches up with the time that the clocks are leaving, so that it can recognize their return.
	fellBack := leap < -znode.MaxTimeLead && n.progress.latest.Load().state.Rules >= znode.SleepRules && !n.stateIsAheadOf(n.clock.offset.Load())
	if fellBack || leap > znode.MaxTimeLead && !n.stateIsAheadOf(r.offset) {
		// No entry may have the new time before the lifetimes in the state have been adjusted to it.
		if _, err := n.proposeLogCommand(term, command.TimeCorrection{Leap: max(leap, 0)}.Append(nil)); err != nil {
			return err
		}
	}
	n.clock.offset.Store(r.offset)

	state, now := n.progress.latest.Load().state, n.Now().UnixMilli()
	wasReset := now < earliestPlausibleTime && state.Time >= earliestPlausibleTime || now <= 0
	mustGoBack := r.quorum && n.stateIsAheadOf(r.latest) && !wasReset
	nearCeiling := state.TimeCeiling != 0 && now >= max(state.Time, state.TimeCeiling-ceilingMargin)
	if !mustGoBack && !nearCeiling {
		return nil
	}
	_, err := n.proposeLogCommand(term, command.TimeCorrection{}.Append(nil))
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

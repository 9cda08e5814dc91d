package raftfsm_test

import (
	"context"
	"errors"
	"slices"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
)

// dayEvent is an event in a simulated day. It waits for its preconditions and may leave a fault in place.
type dayEvent struct {
	name string
	do   func(*day)
}

// dayEvents lists all events. An event that is listed twice occurs twice as often.
func dayEvents() []dayEvent {
	return []dayEvent{
		{"all faults are repaired", (*day).repair},
		{"a rolling restart", (*day).rollingRestart},
		{"a transfer", (*day).handOver},
		{"a crash", (*day).crashMember},
		{"a crash", (*day).crashMember},
		{"all members restart", (*day).powerCut},
		{"a member is cut off", func(d *day) { d.Isolate(d.randomMember()) }},
		{"a partition", func(d *day) { d.Partition(d.rng.Perm(d.Len())[:2+d.rng.IntN(2)]) }},
		{"a link is cut", func(d *day) { d.Cut(d.randomPair()) }},
		{"connections are closed", func(d *day) { d.HangUp(d.randomPair()) }},
		{"a slow disk", func(d *day) { d.Disk(d.randomMember()).Slow(time.Duration(d.rng.IntN(400)) * time.Millisecond) }},
		{"a disk hangs", func(d *day) { d.Disk(d.randomMember()).Slow(2 * time.Second) }},
		{"a clock jumps", (*day).jumpClock},
		{"a join", (*day).grow},
		{"a join", (*day).grow},
		{"a removal", (*day).shrink},
		{"a removal", (*day).shrink},
		{"a role change", (*day).toggleVoter},
	}
}

// runRandomEvent runs one event.
func (d *day) runRandomEvent() {
	if d.eventsSinceRepair++; d.eventsSinceRepair > dayMaxUnrepaired {
		d.repair()
	}
	if d.hasLeader() && len(d.voters()) < dayMembers {
		d.refill()
		return
	}
	all := dayEvents()
	h := all[d.rng.IntN(len(all))]
	d.counts[h.name]++
	h.do(d)
}

// running returns the current and prospective members, whether they are up or down.
func (d *day) running() (out []int) {
	for i := range d.Len() {
		if d.runs[i] {
			out = append(out, i)
		}
	}
	return out
}

// randomMember returns one of the running members. Half of the time, it is the leader.
func (d *day) randomMember() int {
	if l := d.Leader(); l >= 0 && d.rng.IntN(2) == 0 {
		return l
	}
	all := d.running()
	return all[d.rng.IntN(len(all))]
}

func (d *day) randomPair() (i, j int) {
	all := d.running()
	p := d.rng.Perm(len(all))
	return all[p[0]], all[p[1]]
}

// roster returns the leader's member list, or nil if there is no leader.
func (d *day) roster() []raftfsm.MemberStatus {
	l := d.Leader()
	if l < 0 {
		return nil
	}
	n := d.Node(l)
	if n == nil {
		return nil
	}
	return n.Status().Members
}

// hasLeader reports whether there is a leader.
func (d *day) hasLeader() bool { return d.roster() != nil }

// voters returns the names of the voters.
func (d *day) voters() (out []string) {
	for _, m := range d.roster() {
		if m.Voter {
			out = append(out, m.Name)
		}
	}
	return out
}

// repair repairs all faults.
func (d *day) repair() {
	d.eventsSinceRepair = 0
	d.Heal()
	for _, i := range d.running() {
		d.Disk(i).Slow(0)
		if d.Node(i) == nil {
			d.start(i)
		}
	}
}

// start starts a member, which must not have stopped by itself.
func (d *day) start(i int) {
	if err := d.Fatal(i); err != nil {
		d.t.Errorf("%s has stopped: %v", d.Name(i), err)
	}
	d.Start(i)
}

func (d *day) rollingRestart() {
	d.repair()
	for _, i := range d.running() {
		d.WaitReady()
		d.Stop(i)
		time.Sleep(time.Duration(d.rng.IntN(2000)) * time.Millisecond)
		d.start(i)
	}
	d.WaitReady()
}

func (d *day) crashMember() {
	i := d.randomMember()
	d.Crash(i)
	if d.rng.IntN(2) == 0 {
		time.Sleep(time.Duration(d.rng.IntN(10_000)) * time.Millisecond)
		d.start(i)
	}
}

func (d *day) powerCut() {
	for _, i := range d.running() {
		d.Crash(i)
	}
	time.Sleep(time.Duration(d.rng.IntN(60_000)) * time.Millisecond)
	d.repair()
}

func (d *day) jumpClock() {
	d.drift[d.randomMember()].Store(d.rng.Int64N(int64(2*dayDrift)) - int64(dayDrift))
}

// requestChange requests a membership change through some member and reports whether it was applied. Only known errors are
// allowed.
func (d *day) requestChange(what string, ask func(ctx context.Context, n *raftfsm.Node) error) bool {
	d.t.Helper()
	all := d.running()
	n := d.Node(all[d.rng.IntN(len(all))])
	if n == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	err := ask(ctx, n)
	var refused *command.ChangeError
	switch {
	case err == nil:
		d.counts[what]++
		return true
	case errors.As(err, &refused):
		d.counts[what+", refused"]++
	case slices.ContainsFunc(allowedErrors, func(k error) bool { return errors.Is(err, k) }):
		d.counts[what+", "+err.Error()]++
	default:
		d.t.Errorf("the request counted as %q failed with an unexpected error: %v", what, err)
	}
	return false
}

func (d *day) handOver() {
	to := ""
	if v := d.voters(); len(v) > 0 && d.rng.IntN(2) == 0 {
		to = v[d.rng.IntN(len(v))]
	}
	d.requestChange("transferred", func(ctx context.Context, n *raftfsm.Node) error { return n.Transfer(ctx, to) })
}

// grow enlarges the cluster. A joining member may crash and restart.
func (d *day) grow() {
	if d.rng.IntN(2) == 0 {
		d.repair()
	}
	if i := d.join(d.rng.IntN(3) > 0); i >= 0 && d.rng.IntN(3) == 0 {
		time.Sleep(time.Duration(d.rng.IntN(3000)) * time.Millisecond)
		d.Crash(i)
		d.start(i)
	}
}

// join starts a free machine with an empty disk and adds it to the cluster. It returns the machine's number, or -1 if
// none is free.
func (d *day) join(voter bool) int {
	i := slices.Index(d.runs[:d.Len()], false)
	if i < 0 {
		return -1
	}
	d.Wipe(i)
	d.Disk(i).Slow(0)
	d.start(i)
	added := d.requestChange("joined", func(ctx context.Context, n *raftfsm.Node) error { return n.AddMember(ctx, d.Spec(i, voter)) })
	d.runs[i] = true
	if added && d.rng.IntN(2) == 0 {
		d.until(d.Name(i)+" has its requested role", func() bool {
			m, exists := listedMember(d.Cluster, i)
			if exists && m.Voter == voter {
				return true
			}
			d.repair() // Another fault may be blocking the promotion.
			return false
		})
	}
	return i
}

// shrink removes a member, which may be down or the leader, provided that three voters remain. If a dead member is one
// of three voters, it is replaced.
func (d *day) shrink() {
	i := d.randomMember()
	if v := d.voters(); len(v) <= dayMembers && slices.Contains(v, d.Name(i)) {
		d.repair()
		d.WaitReady()
		d.Crash(i)
		d.WaitLeader(i)
	}
	d.remove(i)
}

// refill restores three voters, if that is possible quickly.
func (d *day) refill() {
	d.repair()
	d.WaitReady()
	all := d.roster()
	if !slices.ContainsFunc(all, func(m raftfsm.MemberStatus) bool { return !m.Voter && !m.Observer }) && d.join(true) < 0 {
		i := slices.IndexFunc(all, func(m raftfsm.MemberStatus) bool { return m.Observer })
		for k := range d.Len() {
			if i >= 0 && d.Name(k) == all[i].Name {
				d.requestChange("became a voter", func(ctx context.Context, n *raftfsm.Node) error { return n.AddMember(ctx, d.Spec(k, true)) })
			}
		}
	}
	for limit := time.Now().Add(dayMaxEventGap); len(d.voters()) < dayMembers && time.Now().Before(limit); {
		time.Sleep(100 * time.Millisecond)
	}
}

func (d *day) remove(i int) {
	if d.requestChange("removed", func(ctx context.Context, n *raftfsm.Node) error { return n.RemoveMember(ctx, d.Name(i)) }) {
		if d.rng.IntN(2) == 0 {
			time.Sleep(10 * time.Second) // The removed member keeps running, and must not disrupt the cluster.
		}
		d.Crash(i)
		d.runs[i] = false
	}
}

// toggleVoter turns a voter into an observer, or the reverse.
func (d *day) toggleVoter() {
	i := d.randomMember()
	m, exists := listedMember(d.Cluster, i)
	if !exists || m.Voter && len(d.voters()) <= dayMembers {
		return
	}
	what := "became a voter"
	if m.Voter {
		what = "became an observer"
	}
	d.requestChange(what, func(ctx context.Context, n *raftfsm.Node) error { return n.AddMember(ctx, d.Spec(i, !m.Voter)) })
}

// reconcile resolves membership changes with unknown outcomes. It frees the machines that are not members and starts
// those that are.
func (d *day) reconcile() {
	for i := range d.Len() {
		_, exists := listedMember(d.Cluster, i)
		switch {
		case d.runs[i] && !exists:
			d.Crash(i)
			d.runs[i] = false
		case !d.runs[i] && exists:
			d.t.Errorf("%s is still listed as a member after its removal", d.Name(i))
		}
	}
}

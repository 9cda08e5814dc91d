package raftfsm

import (
	"testing"
	"time"

	"holt/raftfsm/command"
)

// runJudge lets a follower observe itself for the given time, while the leader commits one entry per tick and a healthy
// member applies it. step changes the follower's state before each tick. runJudge returns when each level was entered.
func runJudge(length time.Duration, step func(now time.Duration, commit uint64, o *observation)) (levels []command.HealthLevel, times []time.Duration) {
	j, o := newJudge(DefaultHeartbeat), observation{role: role{term: 2, leader: "m0"}, ready: true}
	level := command.Healthy
	for commit := uint64(1); j.now < length; commit++ {
		step(j.now, commit, &o)
		j.observe(healthTick, o)
		j.probed(true, true, commit)
		j.reported("m0", &Report{Ready: true, AppliedIndex: commit, Health: command.HealthReport{}})
		if j.verdict.level != level {
			level = j.verdict.level
			levels, times = append(levels, level), append(times, j.now)
		}
	}
	return levels, times
}

func TestAMemberStaysHealthyWhileItReceivesOrRestoresASnapshot(t *testing.T) {
	for name, advance := range map[string]func(o *observation){
		"receiving": func(o *observation) { o.storeSteps++ },
		"restoring": func(o *observation) { o.applySteps++ },
	} {
		levels, _ := runJudge(time.Minute, func(now time.Duration, commit uint64, o *observation) {
			advance(o)
			if now > 8*time.Second {
				o.applied = commit
			}
		})
		if len(levels) > 0 {
			t.Errorf("%s a snapshot for 8 s: the member entered the health levels %v, want it to stay healthy", name, levels)
		}
	}
}

// A follower stores and applies nothing, although its probes of the leader show that entries are being committed. Its
// health level becomes Sick within five seconds and stays so.
func TestAMemberThatReceivesNothingIsSickWithinFiveSeconds(t *testing.T) {
	levels, times := runJudge(time.Minute, func(time.Duration, uint64, *observation) {})
	if len(levels) != 1 || levels[0] != command.Sick || times[0] > 5*time.Second {
		t.Errorf("the member entered the health levels %v at %v, want only %d (Sick), within 5s", levels, times, command.Sick)
	}
}

// Sick is the health level at which a member sends its clients to other members.
func TestAMemberThatFallsEverFurtherBehindIsSickUntilItHasCaughtUp(t *testing.T) {
	const recovery = 2 * time.Minute
	levels, times := runJudge(3*time.Minute, func(now time.Duration, commit uint64, o *observation) {
		o.applySteps++
		o.applied = commit / 2
		if now > recovery {
			o.applied = commit
		}
	})
	if len(levels) != 2 || levels[0] != command.Sick || times[0] > time.Minute || times[1] < recovery {
		t.Errorf("the member entered the health levels %v at %v, want %d (Sick) within a minute and a recovery after %v", levels, times, command.Sick, recovery)
	}
}

// If every sync takes three seconds, the member's health level changes only once. It does not return to healthy each
// time that a sync completes.
func TestADiskThatKeepsStallingDoesNotMakeTheMemberFlap(t *testing.T) {
	const sync = 3 * time.Second
	levels, times := runJudge(time.Minute, func(now time.Duration, commit uint64, o *observation) {
		o.storeWait = now%sync + time.Millisecond
		if now%sync == 0 {
			o.applied, o.storeSteps = commit, o.storeSteps+1
		}
	})
	if len(levels) != 1 {
		t.Errorf("the member entered the health levels %v at %v, want exactly one change", levels, times)
	}
}

// A member's pace is its longest recent wait for the disk. It stays steady between slow syncs, and drops to zero when
// the member is idle. Members compare their own waits with the pace of the others, so a pace that dipped between syncs
// would make an equally slow member look stalled.
func TestThePaceIsTheLongestRecentWait(t *testing.T) {
	const sync, busyFor = time.Second, time.Minute
	j := newJudge(DefaultHeartbeat)
	j.observe(healthTick, observation{storeWait: 2 * sync})
	for j.now < busyFor {
		j.observe(healthTick, observation{storeWait: j.now % sync})
		if j.pace < sync-healthTick {
			t.Fatalf("pace = %v after %v, want about %v, the duration of every sync", j.pace, j.now, sync)
		}
	}
	for j.now <= busyFor+j.beats(paceBeats) {
		j.observe(healthTick, observation{})
	}
	if j.pace != 0 {
		t.Errorf("pace of an idle member = %v, want 0", j.pace)
	}
}

// A follower stays healthy while one append waits for seven seconds, if the leader reports that its own disk needs a
// second for each sync.
func TestAnAppendThatWaitsForTheJournalIsNoStallOnEquallySlowDisks(t *testing.T) {
	const sync = time.Second
	j := newJudge(DefaultHeartbeat)
	for j.now < 7*sync {
		j.probed(true, true, 2)
		j.reported("m0", &Report{Ready: true, AppliedIndex: 2, Health: command.HealthReport{PaceMs: sync.Milliseconds()}})
		j.observe(healthTick, observation{role: role{term: 2, leader: "m0"}, ready: true, applied: 1, storeWait: j.now + healthTick})
		if j.verdict.level != command.Healthy {
			t.Fatalf("verdict = %+v after %v, want healthy", j.verdict, j.now)
		}
	}
}

// A leader that should add a log entry and does nothing for a minute gets the verdict CauseLeaderStuck. It does not get
// that verdict if no entry is due, if it waits for its disk, its followers or Apply, or if it makes any other progress.
func TestALeaderIsStuckOnlyIfItWaitsForNothing(t *testing.T) {
	for _, tt := range []struct {
		name  string
		step  func(o *observation)
		stuck bool
	}{
		{"nothing happens", func(*observation) {}, true},
		{"no entry is owed", func(o *observation) { o.owesEntry = false }, false},
		{"the disk is busy", func(o *observation) { o.storeWait = time.Second }, false},
		{"the followers have not responded", func(o *observation) { o.stored = 1 }, false},
		{"the log is being read", func(o *observation) { o.replaying = true }, false},
		{"an entry is being applied", func(o *observation) { o.applying = true }, false},
		{"Apply advances between the observations", func(o *observation) { o.applySteps++ }, false},
		{"entries commit between the observations", func(o *observation) { o.committed++ }, false},
		{"the term changes", func(o *observation) { o.role.term++ }, false},
	} {
		j := newJudge(DefaultHeartbeat)
		o := observation{role: role{leads: true, term: 2, leader: "m0"}, ready: true, owesEntry: true}
		for j.now < time.Minute {
			tt.step(&o)
			j.observe(healthTick, o)
		}
		if stuck := j.verdict.cause == command.CauseLeaderStuck; stuck != tt.stuck || j.wasStuck != tt.stuck {
			t.Errorf("%s: the verdict is %+v and wasStuck = %t, want stuck = %t", tt.name, j.verdict, j.wasStuck, tt.stuck)
		}
	}
}

// A sick member that loses the quorum goes on sending its clients away only while it knows a better member for them.
func TestASickMemberWithoutAQuorumIsDetachedUnlessAnotherIsAhead(t *testing.T) {
	for reachable, want := range map[bool]command.HealthLevel{true: command.Sick, false: command.Detached} {
		j := newJudge(DefaultHeartbeat)
		ahead := &Report{Ready: true, AppliedIndex: 2, Health: command.HealthReport{}}
		for j.now < 10*time.Second {
			j.probed(true, true, 2)
			j.reported("m0", ahead)
			j.observe(healthTick, observation{role: role{term: 2, leader: "m0"}, ready: true, applied: 1})
		}
		for j.now < time.Minute {
			if reachable && j.needsReports() {
				j.reported("m0", ahead)
			}
			j.observe(healthTick, observation{role: role{term: 2}, ready: true, applied: 1})
		}
		if j.verdict.level != want {
			t.Errorf("the other member is reachable = %t: the verdict is %+v, want the level %d", reachable, j.verdict, want)
		}
	}
}

package raftfsm

import (
	"slices"
	"time"

	"holt/raftfsm/command"
)

// The limits of health, in beats. A beat is Config.Heartbeat, but at least DefaultHeartbeat: a shorter heartbeat suits a
// fast network, and says nothing about disks or CPUs.
const (
	// hesitationBeats is the wait from which work counts as slow. The member is then no candidate for leadership.
	hesitationBeats = 2
	// stallBeats is how long the disk or Apply may keep work waiting while another member gets ahead. It is also how long
	// a leader may owe an entry without a known reason.
	stallBeats = 5
	// silenceBeats is how long a member may go without a confirmed probe, or without any of the entries that it lacks. It
	// exceeds an election or a handover, so that those do not disturb the clients of other members.
	silenceBeats = 8
	// lagBeats is how far a member that does make progress may fall behind. It is also how long work may wait if no other
	// member does better.
	lagBeats = 20
	// recoveryBeats is how long a member that stalled or lagged must keep up before it takes clients again.
	recoveryBeats = 4
	// paceBeats is how long a member remembers a slow operation.
	paceBeats = 20
	// reportBeats is how long another member's report counts as current.
	reportBeats = 4

	// paceFactor is how many times slower than another member this one may be. Equally slow disks differ that much,
	// because an append takes one sync, but up to seven if it has to wait for space in the journal.
	paceFactor = 8
	// electionPaces is how many slow store calls an election may take.
	electionPaces = 8
)

// judge decides a member's health from three questions:
//
//  1. Did a recent probe, which this member started, reach a leader that a quorum confirmed?
//  2. Has this member applied what that leader had committed at the time?
//  3. If work is waiting for Apply or the disk, has any of it finished recently?
//
// A bad answer to the last two makes a member sick only if a healthy member has got further, and its limit grows with that
// member's pace. Whatever slows all members alike therefore moves no client.
//
// A judge has no clock and does no I/O. Its time advances only through observe, so time for which the process was paused
// or starved of CPU does not count. Only the monitor's goroutine uses it.
type judge struct {
	beat time.Duration
	now  time.Duration
	last observation

	confirmedAt time.Duration // when a probe last succeeded
	answeredAt  time.Duration // when the leader last responded to a probe, or there was no leader to probe

	newest, awaited commitMark    // from the newest probe, and from an earlier one that this member has yet to reach
	reachedAt       time.Duration // the time of the newest mark that this member has reached

	waitsFor       command.HealthCause // what the oldest work is waiting for, or "" if there is no work
	stalledFor     time.Duration
	pace           time.Duration  // see command.HealthReport
	uncommittedFor time.Duration  // how long this leader has had entries without committing any
	slowest        []observedWait // the recent waits that no later one has reached, oldest and therefore longest first

	lateFor      time.Duration // how long all of this leader's commits have been late
	lastCommitAt time.Duration // when the commit index last changed
	forwarded    lateness      // how long this follower's writes have waited without a known reason

	owedFor   time.Duration // how long this leader has owed an entry while it waited for no disk, follower or Apply
	wasStuck  bool          // see command.HealthReport.WasStuckAsLeader
	stuckStep uint64        // the outbox's step that has not ended since this member was stuck as the leader, or 0

	peers    map[string]peerProgress
	keptUpAt time.Duration // since when this member has kept up without interruption

	verdict verdict
}

// commitMark is a commit index of the leader, and the time at which a probe returned it.
type commitMark struct {
	index uint64
	at    time.Duration
}

// observedWait is how long work had been waiting at some time.
type observedWait struct{ wait, at time.Duration }

// observation is the state of a member at one moment.
type observation struct {
	role               role
	ready              bool // it has caught up since it started
	alone              bool // the cluster has no other member
	disputed, outvoted bool // see lineages
	yielded            bool
	applied            uint64
	applying           bool
	replaying          bool          // Raft is reading committed entries for Apply
	owesEntry          bool          // it leads, and outbox.owesEntry is true
	completed          uint64        // see workCounters.completed
	outboxStep         uint64        // see outbox.currentStep
	applySteps         uint64        // grows whenever Apply advances
	storeSteps         uint64        // grows whenever entries or parts of a snapshot are stored
	storeWait          time.Duration // the age of the oldest store call in flight
	storeFailed        bool          // the latest append failed
	committed, stored  uint64        // the commit index and the last index of the log
	commits            lateness      // see commitTimes.latest
	pendingBytes       int           // see proposals.backlog
	decided            uint64
}

// peerProgress is the latest report of another member.
type peerProgress struct {
	command.HealthReport
	at       time.Duration
	pace     time.Duration
	ready    bool
	applied  uint64
	diskFull bool
}

// verdict is a command.Health on the judge's clock.
type verdict struct {
	level        command.HealthLevel
	cause        command.HealthCause
	since        time.Duration
	needsRestart bool
}

func newJudge(beat time.Duration) *judge {
	return &judge{beat: beat, peers: make(map[string]peerProgress)}
}

func (j *judge) beats(n int) time.Duration { return time.Duration(n) * j.beat }

// probed records the outcome of a probe. commit is valid if the leader is confirmed.
func (j *judge) probed(answered, confirmed bool, commit uint64) {
	if answered {
		j.answeredAt = j.now
	}
	if confirmed {
		if j.now-j.confirmedAt >= j.beats(silenceBeats) {
			j.awaited = commitMark{} // The time without a quorum does not count as lag.
		}
		j.confirmedAt, j.newest = j.now, commitMark{commit, j.now}
	}
}

// reported records another member's report.
func (j *judge) reported(name string, r *Report) {
	j.peers[name] = peerProgress{
		at: j.now, ready: r.Ready, applied: r.AppliedIndex, diskFull: r.DiskFull,
		HealthReport: r.Health, pace: time.Duration(r.Health.PaceMs) * time.Millisecond,
	}
}

// observe advances the clock by elapsed and updates the verdict.
func (j *judge) observe(elapsed time.Duration, o observation) {
	j.now += elapsed
	if o.role != j.last.role || o.role.leads || o.role.leader == "" {
		j.answeredAt = j.now
	}
	if o.ready && !j.last.ready {
		j.confirmedAt, j.reachedAt, j.awaited = j.now, j.now, commitMark{}
	}
	for name, p := range j.peers {
		if j.now-p.at > j.beats(reportBeats) {
			delete(j.peers, name)
		}
	}
	j.trackCommits(o.applied)
	j.trackWork(elapsed, o)
	j.trackLateness(elapsed, o)
	j.trackOwedEntry(elapsed, o)
	j.last = o
	if !j.keepsUp() {
		j.keptUpAt = j.now
	}
	next := j.decide()
	if j.stuckAsLeader() && next.level < command.Sick {
		// A leader without an entry of its term confirms no probe either, which is not the network's fault.
		next = verdict{level: max(next.level, command.Stalled), cause: command.CauseLeaderStuck, since: j.now - j.owedFor}
	}
	// The outbox also forwards a follower's writes, so the resignation has not helped this member's own clients.
	stillStuck := j.stuckStep != 0 && !o.role.leads && next.level == command.Healthy
	if stillStuck {
		next = verdict{level: command.Sick, cause: command.CauseLeaderStuck, since: j.now}
	}
	if next.cause == j.verdict.cause {
		next.since = j.verdict.since
	}
	stuck := j.waitsFor == command.CauseApplyStuck
	next.needsRestart = stuck && j.stalledFor >= j.applyLimit(next) || j.owedFor >= j.beats(lagBeats)
	if stillStuck && j.now-next.since >= j.beats(lagBeats) {
		next.needsRestart = true
	}
	j.verdict = next
}

// trackLateness measures how long writes wait for their commits.
func (j *judge) trackLateness(elapsed time.Duration, o observation) {
	committed := o.committed != j.last.committed
	if committed {
		j.lastCommitAt = j.now
	}
	j.uncommittedFor += elapsed
	if !o.role.leads || o.stored <= o.committed || committed {
		j.uncommittedFor = 0
	}
	j.lateFor += elapsed
	if !o.role.leads || o.commits.wait < lateCommit {
		j.lateFor = 0
	}
	// A leader that is itself waiting knows more about the cause, and decides alone.
	explained := j.stalledFor >= healthTick || j.lag() >= j.beat || j.peers[o.role.leader].CommitWaitMs >= j.beat.Milliseconds()
	if o.pendingBytes > 0 { // The waits add up, because clients give up and pause before they try again.
		j.forwarded = lateness{j.forwarded.wait + elapsed, max(j.forwarded.bytes, o.pendingBytes)}
	}
	if explained || j.stuckStep != 0 || o.decided != j.last.decided || o.role != j.last.role || !j.confirmed() {
		j.forwarded = lateness{}
	}
}

// trackOwedEntry measures how long a leader has made no progress for a reason that no other rule covers.
func (j *judge) trackOwedEntry(elapsed time.Duration, o observation) {
	waits := o.storeWait > 0 || o.stored > o.committed || o.replaying || o.applying
	advanced := o.committed != j.last.committed || o.applySteps != j.last.applySteps
	j.owedFor += elapsed
	if !o.owesEntry || !j.last.owesEntry || o.role != j.last.role || waits || advanced {
		j.owedFor = 0
	}
	j.wasStuck = j.stuckAsLeader() || j.wasStuck && o.completed == j.last.completed
	switch {
	case o.outboxStep != j.last.outboxStep:
		j.stuckStep = 0
	case j.stuckAsLeader():
		j.stuckStep = o.outboxStep
	}
}

// stuckAsLeader reports whether this member leads, but adds no entries.
func (j *judge) stuckAsLeader() bool { return j.owedFor >= j.beats(stallBeats) }

// writesHang reports whether a write is pending, and writes have waited for that many beats since the last one was decided.
func (j *judge) writesHang(beats int) bool {
	return j.last.pendingBytes > 0 && j.forwarded.wait >= j.beats(beats)
}

// lateness reports whether commits are late, as this member sees them. maxStall is Config.MaxStall.
func (j *judge) lateness(maxStall time.Duration) lateness {
	o := j.last
	switch {
	case !o.role.leads && j.writesHang(silenceBeats):
		return j.forwarded
	case !o.role.leads:
	case o.storeWait >= maxStall, j.uncommittedFor >= j.beats(stallBeats):
		return lateness{max(o.storeWait, j.uncommittedFor), o.commits.bytes}
	case j.lateFor >= j.beats(hesitationBeats) && j.now-j.lastCommitAt < j.beat: // An idle cluster runs no trials.
		return o.commits
	}
	return lateness{}
}

// applyLimit returns for how long Apply must be stuck for the process to need a restart.
func (j *judge) applyLimit(v verdict) time.Duration {
	if v.level == command.Sick && v.cause == command.CauseApplyStuck {
		return j.beats(stallBeats)
	}
	return j.beats(lagBeats)
}

// trackCommits answers the second question.
func (j *judge) trackCommits(applied uint64) {
	switch {
	case applied >= j.newest.index:
		j.reachedAt, j.awaited = max(j.reachedAt, j.newest.at), commitMark{}
	case applied >= j.awaited.index:
		j.reachedAt, j.awaited = max(j.reachedAt, j.awaited.at), j.newest
	}
}

// lag returns for how long this member has known of a commit without applying it.
func (j *judge) lag() time.Duration {
	if j.awaited.index == 0 || !j.confirmed() {
		return 0
	}
	return j.now - j.awaited.at
}

// confirmed reports whether the latest probes have succeeded.
func (j *judge) confirmed() bool { return j.now-j.confirmedAt <= j.beats(hesitationBeats+1) }

// trackWork answers the third question.
func (j *judge) trackWork(elapsed time.Duration, o observation) {
	before := j.waitsFor
	switch {
	case o.applying:
		j.waitsFor = command.CauseApplyStuck
	case o.storeWait > 0 || o.storeFailed:
		j.waitsFor = command.CauseDiskStalled
	case j.awaited.index > 0 && j.confirmed():
		j.waitsFor = command.CauseBehind
	default:
		j.waitsFor = ""
	}
	// A member whose Apply is stuck goes on storing entries, which is no progress.
	stored := !o.applying && o.storeSteps != j.last.storeSteps
	j.stalledFor += elapsed
	if j.waitsFor == "" || before == "" || stored || o.applySteps != j.last.applySteps {
		j.stalledFor = 0
	}
	wait := o.storeWait
	switch {
	case o.applying:
		wait = max(wait, j.stalledFor)
	case o.storeWait > 0 && !o.storeFailed:
		j.stalledFor = min(j.stalledFor, o.storeWait)
	}
	j.trackPace(wait)
}

// trackPace sets the pace to the longest wait of the last paceBeats. When that one is forgotten, the next longest must take
// its place. A pace that started again from the current wait would make a busy, slow disk look fast for a moment.
func (j *judge) trackPace(wait time.Duration) {
	// The waits of a sick member are not typical of the cluster, so they must not excuse another member later.
	sick := j.verdict.level == command.Sick
	j.slowest = slices.DeleteFunc(j.slowest, func(w observedWait) bool {
		return sick || w.wait <= wait || j.now-w.at > j.beats(paceBeats)
	})
	j.slowest = append(j.slowest, observedWait{wait, j.now})
	j.pace = j.slowest[0].wait
}

// betterPeer returns the pace of the fastest healthy member that has applied more than this one, if there is one.
func (j *judge) betterPeer() (pace time.Duration, found bool) {
	for _, p := range j.peers {
		isBetter := p.ready && p.Level == command.Healthy && p.applied > j.last.applied
		if isBetter && (!found || p.pace < pace) {
			pace, found = p.pace, true
		}
	}
	return pace, found
}

// keepsUp reports whether all three questions have a good answer, with a margin that keeps a member from flapping.
func (j *judge) keepsUp() bool {
	pace, _ := j.betterPeer()
	limit := j.beats(hesitationBeats) + paceFactor*pace
	return j.caughtUp() && j.stalledFor < limit
}

// caughtUp reports whether this member has applied the commit index of a recent probe.
func (j *judge) caughtUp() bool {
	pace, _ := j.betterPeer()
	return j.confirmed() && j.now-j.reachedAt < j.beats(stallBeats)+paceFactor*pace
}

// quorumLost reports whether probes have failed for longer than an election takes, which depends on the disks.
func (j *judge) quorumLost() bool {
	election := min(electionPaces*j.pace, j.beats(lagBeats))
	return j.now-j.confirmedAt >= max(j.beats(silenceBeats), election)
}

// stallLimit returns how long work may wait while a member with the given pace is ahead.
func (j *judge) stallLimit(pace time.Duration) time.Duration {
	limit := j.beats(stallBeats)
	if j.waitsFor == command.CauseBehind {
		limit = j.beats(silenceBeats - 1) // A probe takes up to one beat to reveal the missing entries.
	}
	return max(limit, j.beat+paceFactor*pace)
}

// decide returns the verdict for the latest observation.
func (j *judge) decide() verdict {
	switch {
	case j.last.yielded:
		return verdict{level: command.Sick, cause: command.CauseSecondCluster, since: j.now}
	case j.last.outvoted:
		return verdict{level: command.Sick, cause: command.CauseOtherCluster, since: j.now}
	case j.last.disputed && j.last.role.leader == "" && j.quorumLost():
		return verdict{level: command.Detached, cause: command.CauseLineageMismatch, since: j.now}
	}
	if j.last.ready {
		pace, outpaced := j.betterPeer()
		switch {
		case outpaced && j.stalledFor >= j.stallLimit(pace):
			return verdict{level: command.Sick, cause: j.waitsFor, since: j.now - j.stalledFor}
		case j.now-j.answeredAt >= j.beats(silenceBeats):
			return verdict{level: command.Sick, cause: command.CauseLeaderUnreachable, since: j.answeredAt}
		case j.quorumLost() && !(outpaced && j.recovering()):
			return verdict{level: command.Detached, cause: command.CauseNoQuorum, since: j.confirmedAt}
		case j.recovering():
			return j.verdict
		case outpaced && j.lag() >= j.beats(lagBeats)+paceFactor*pace:
			return verdict{level: command.Sick, cause: command.CauseBehind, since: j.awaited.at}
		case j.verdict.level >= command.Detached && !j.caughtUp():
			return verdict{level: command.Detached, cause: command.CauseBehind, since: j.verdict.since}
		}
	}
	limit := j.beats(lagBeats)
	if j.last.alone {
		limit = j.beats(silenceBeats) // There is no report to wait for.
	}
	if j.waitsFor != command.CauseBehind && j.stalledFor >= limit {
		return verdict{level: command.Stalled, cause: j.waitsFor, since: j.now - j.stalledFor}
	}
	if j.uncommittedFor >= max(limit, paceFactor*j.pace) {
		// A quorum confirms this leader, but stores none of its entries.
		return verdict{level: command.Stalled, cause: command.CauseNoQuorum, since: j.now - j.uncommittedFor}
	}
	return verdict{}
}

// recovering reports whether this member stalled or lagged, and has not kept up for long enough since.
func (j *judge) recovering() bool {
	return j.fellBehind() && j.now-j.keptUpAt < j.beats(recoveryBeats)
}

// fellBehind reports whether this member is sick because it stalled or lagged.
func (j *judge) fellBehind() bool {
	otherCauses := []command.HealthCause{
		command.CauseLeaderUnreachable, command.CauseOtherCluster, command.CauseSecondCluster, command.CauseLeaderStuck,
	}
	return j.verdict.level == command.Sick && !slices.Contains(otherCauses, j.verdict.cause)
}

// needsReports reports whether the next verdicts may depend on the progress of other members.
func (j *judge) needsReports() bool {
	slow := max(j.stalledFor, j.owedFor) >= j.beat || j.last.storeWait >= healthTick || j.lag() >= j.beats(stallBeats)
	unanswered := j.now-j.answeredAt >= j.beats(hesitationBeats)
	return slow || unanswered || j.writesHang(1) || j.verdict.level == command.Sick
}

// impaired reports whether this member's own disk or Apply would keep it from leading.
func (j *judge) impaired() bool {
	applySlow := j.waitsFor == command.CauseApplyStuck && j.stalledFor >= j.beats(hesitationBeats)
	return applySlow || j.fellBehind() || j.last.storeFailed
}

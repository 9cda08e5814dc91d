package diagnosis

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"holt/httpapi/wire"
	"holt/internal/base/background"
	"holt/internal/base/plural"
	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/peer"
)

const (
	// slowSync is the median duration of an append above which a disk is slow.
	slowSync = 100 * time.Millisecond
	// More than maxRecentElections elections within electionWindow are frequent. A rolling restart causes fewer.
	maxRecentElections = 4
	electionWindow     = 10 * time.Minute
	// maxClockSkew is by how much a clock may differ from the others.
	maxClockSkew = time.Second
	// reconnectTime is how long the other members may take to connect to one that has just started.
	reconnectTime = 5 * time.Second
	// maxTimeLead is by how much the time of the state may be ahead of the clocks.
	maxTimeLead = time.Minute
)

// voters returns the names of all voters, of those that did not respond, and of those that work.
func (e *Examination) voters() (all, silent, working []string) {
	for i := range e.Members {
		m := &e.Members[i]
		if !m.Voter {
			continue
		}
		all = append(all, m.Name)
		if m.Report == nil {
			silent = append(silent, m.Name)
		} else if m.Report.Ready && m.health().Level == command.Healthy {
			working = append(working, m.Name)
		}
	}
	return all, silent, working
}

// health returns the judgment of a reachable member.
func (m *Member) health() command.Health { return m.Report.Health.Health }

// hasQuorum reports whether the examining member knows a leader and reaches a quorum.
func (e *Examination) hasQuorum() bool {
	all, silent, _ := e.voters()
	return e.Status.Leader != "" && len(all)-len(silent) > len(all)/2
}

// onKubernetes reports whether the members are pods of the Helm chart, whose membership only 'helm upgrade' should change.
func (e *Examination) onKubernetes() bool {
	for m := range e.withFacts {
		if m.Facts.Settings["HOLT_REPLICAS_FILE"] != "" {
			return true
		}
	}
	return false
}

// undoScale is the advice for pods that may have been stopped without being removed.
const undoScale = "if 'kubectl scale' has shrunk the StatefulSet, scale it back, and then use 'helm upgrade' to change the replicas"

const (
	// lastResort is conditional, because a member that is cut off cannot tell whether the others have a leader.
	lastResort        = "only if they are lost for good, and 'holt doctor' with the endpoints of all members finds no leader, see 'holt recover --help'"
	checkPeerSettings = "compare HOLT_PEER_SECRET, the peer certificates and the Raft addresses of the members"
)

// rejects reports whether a process runs at the member's address, but does not accept the examining member.
func (m *Member) rejects() bool {
	_, refused := errors.AsType[*peer.RefusedError](m.Err)
	return refused || errors.Is(m.Err, peer.ErrAuth) && !errors.Is(m.Err, os.ErrDeadlineExceeded)
}

// othersMayHaveLeader reports whether there is a sign that the cluster works without the examining member.
func (e *Examination) othersMayHaveLeader() bool {
	return slices.ContainsFunc(e.Members, func(m Member) bool {
		return m.rejects() || m.Name != e.Status.Name && m.Facts != nil && m.Facts.HasLeader
	})
}

// ownCause returns the cause for which the examining member is unhealthy, or "".
func (e *Examination) ownCause() command.HealthCause {
	if self := e.member(e.Status.Name); self != nil && self.Report != nil {
		return self.health().Cause
	}
	return ""
}

// checkSecondCluster reports what any member has learned about a second cluster.
func checkSecondCluster(e *Examination, r *reporter) {
	seen := map[string]bool{}
	for m := range e.withFacts {
		for _, failure := range m.Facts.Failures {
			if failure.Name != raftfsm.SecondClusterTask || seen[failure.Problem] {
				continue
			}
			seen[failure.Problem] = true
			f := r.add(wire.Critical, cmp.Or(failure.Peer, m.Name), "%s", failure.Problem).advise("%s", failure.Action)
			f.subject = failure.Problem
			f.detail = failure.Error
			f.Since = m.localTime(failure.Since)
		}
	}
}

func checkQuorum(e *Examination, r *reporter) {
	all, silent, working := e.voters()
	switch self, quorum := e.Status.Name, len(all)/2+1; {
	case e.ownCause() == command.CauseOtherCluster:
		r.add(wire.Critical, self, "%s serves no clients, because a quorum of its voters belongs to another cluster, with a different lineage", self).
			advise(command.OtherClusterAdvice)
	case e.ownCause() == command.CauseLineageMismatch:
		r.add(wire.Critical, "", "%s has no leader, and the members' data directories belong to different clusters", self).
			advise(command.LineageMismatchAdvice)
	case e.onKubernetes() && (len(all) == 0 || e.Outside):
		r.add(wire.Critical, self, "%s is not a member of the cluster, so it serves no clients and cannot diagnose the cluster", self).
			advise("run 'helm upgrade' with the wanted replicas, which adds or deletes the pod; 'kubectl scale' does not change the membership")
	case len(all) == 0 || e.Outside && e.State == nil && e.Status.Leader != "":
		r.add(wire.Critical, self, "%s has not joined a cluster yet", self).
			advise("read the log of %s, and check that the members in its HOLT_JOIN are running", self)
	case e.Outside:
		r.add(wire.Critical, self, "%s has been removed from the cluster, so it serves no clients and cannot diagnose the cluster", self).
			advise("stop %s, take it out of HOLT_ENDPOINTS, and run 'holt doctor' again", self)
	case len(all)-len(silent) < quorum:
		f := r.add(wire.Critical, "", "%s reaches only %d of %d voters and needs %d, so its writes fail; %s cannot be reached",
			self, len(all)-len(silent), len(all), quorum, list(silent)).
			advise("start %s with the existing data directories, or repair the network; if they have moved, see 'holt readdress --help'; %s", list(silent), lastResort)
		if e.othersMayHaveLeader() {
			f.advise("other members seem to be running and may have a leader, so run 'holt doctor' with the endpoints of all members; %s", checkPeerSettings)
		} else if e.Status.Term == command.BootstrapTerm && !e.onKubernetes() {
			f.advise("start %s, or repair the network; %s", list(silent), command.BootstrapAdvice)
		} else if e.onKubernetes() {
			f.advise("%s; otherwise check the pods %s with 'kubectl describe pod'; %s", undoScale, list(silent), lastResort)
		}
	case e.member(self).lostFiles() != nil: // checkProgress names the cause.
	case e.Status.Leader == "" && !slices.Contains(working, self) && len(working) >= quorum:
		r.add(wire.Critical, self, "%s hears from no leader and serves no clients, although a quorum of the other voters works", self).
			advise("run 'holt cluster' against another member; if another process runs at the address that it shows for %[1]s, stop this one; "+
				"otherwise make that address reachable for the leader, or record the right one with 'holt cluster add'", self)
	case e.Status.Leader == "":
		r.add(wire.Critical, "", "there is no leader, so writes fail, although %s reaches a quorum of the voters", self).
			advise("if this lasts, check that every member can reach every other, and read their logs: 'holt doctor --bundle holt-bundle.tar.gz' collects them")
	}
}

func checkReachability(e *Examination, r *reporter) {
	for i := range e.Members {
		m := &e.Members[i]
		if m.Report != nil {
			continue
		}
		f := r.add(wire.Warning, m.Name, "%s does not respond to %s at %s", m.Name, e.Status.Name, m.RaftAddr).
			advise("start holt on %s with its existing data directory, and read its log", m.Name)
		if cause := e.dialError(m.Name); cause != "" {
			f.Summary += ": " + cause
		}
		switch refused, _ := errors.AsType[*peer.RefusedError](m.Err); {
		case refused != nil && refused.Reason == peer.NotServing:
			f.advise("%s is running but has not opened its data directory, so read its log; "+
				"if it has lost that directory, it founds no second cluster, and logs how to replace it", m.Name)
		case m.rejects():
			f.advise("that address accepts connections, so check that holt is behind it, and %s; "+
				"if it was started with an empty data directory, run 'holt doctor' with the endpoints of all members, "+
				"because it may have founded a second cluster", checkPeerSettings)
		case e.onKubernetes():
			f.advise("run 'kubectl describe pod %s'; %s; "+
				"only if the volume is lost and the other members have a leader, delete its claim and the pod, which then rejoins by itself", shellWord(m.Name), undoScale)
		case e.hasQuorum():
			f.Action += "; if its disk is lost, start it with an empty data directory and its usual variables, " +
				"but add HOLT_REPLACE=true and the URL of a running member in HOLT_JOIN; " +
				"if it is no longer needed, run 'holt cluster remove " + shellWord(m.Name) + "'"
		}
	}
}

// checkCoverage reports the checks that lacked their input, so that the absence of their findings is not taken for a pass.
// checkReachability covers the members that did not respond at all. The finding is only a note if another check names the cause.
func checkCoverage(e *Examination, r *reporter) {
	for m := range e.reachable {
		if m.Err != nil {
			r.add(wire.Warning, m.Name, "the tasks, certificates, backups, clock and settings of %s were not checked, because it did not report them to %s", m.Name, e.Status.Name).
				advise("run 'holt doctor' again; if this lasts, check the load of %s, and read its log", m.Name).detail = m.Err.Error()
		}
	}
	if e.State == nil && !e.Status.AwaitsData {
		r.add(wire.Info, e.Status.Name, "the size limit, quotas, sessions and tokens were not checked, because %s has not caught up since it started", e.Status.Name).
			advise("run 'holt doctor' again when 'holt status' shows %s as ready, or ask another member", e.Status.Name).subject = "state"
	}
}

// dialError returns why the examining member cannot connect to another, or "". It names only members and their addresses.
func (e *Examination) dialError(member string) string {
	if self := e.member(e.Status.Name); self != nil && self.Facts != nil {
		for _, failure := range self.Facts.Failures {
			if failure.Name == peer.ConnectionTask && failure.Peer == member {
				return failure.Error
			}
		}
	}
	return ""
}

// checkTasks reports the standing failures of all background tasks.
func checkTasks(e *Examination, r *reporter) {
	for m := range e.withFacts {
		if e.Outside && m.Name != e.Status.Name {
			continue
		}
		seen := map[background.Task]*finding{}
		for _, failure := range m.Facts.Failures {
			if f := seen[failure.Task]; f != nil {
				if failure.Peer == "" && !strings.Contains(f.detail, failure.Error) { // Such as the keys of a second issuer.
					f.detail += "; " + failure.Error
				}
			} else if !e.reportedElsewhere(failure) {
				f = r.add(wire.Warning, m.Name, "%s", describeFailure(m.Name, failure)).advise("%s", failure.Action)
				f.subject = failure.Problem
				f.detail = failure.Error
				f.Since = m.localTime(failure.Since)
				seen[failure.Task] = f
			}
		}
	}
}

// CrashLoopTask is the name under which a member reports that its process keeps crashing.
const CrashLoopTask = "process"

// describeFailure returns the summary of the finding for a member's failure.
func describeFailure(member string, failure background.Failure) string {
	if failure.Name == CrashLoopTask {
		return member + " keeps crashing or being killed"
	}
	return fmt.Sprintf("the task %s of %s fails: %s", failure.Name, member, failure.Problem)
}

// reportedElsewhere reports whether another check covers a failure.
func (e *Examination) reportedElsewhere(failure background.Failure) bool {
	if failure.Name == raftfsm.SecondClusterTask {
		return true
	}
	if failure.Peer == "" {
		return failure.Name == "backups"
	}
	other := e.member(failure.Peer)
	return e.Outside || other == nil || other.Report == nil || time.Duration(other.Report.UptimeMs)*time.Millisecond < reconnectTime
}

// remedies says what to do about each cause for which a member makes no progress.
var remedies = map[command.HealthCause]string{
	command.CauseNoQuorum:          "check the network between %s and the other members",
	command.CauseLeaderUnreachable: "check the firewall and the route from %s to the leader's Raft address",
	command.CauseBehind:            "check the disk, the CPU and the network of %s; it returns to service when it has caught up",
	command.CauseDiskStalled:       "repair the disk of %s or free space on it; the member returns to service by itself",
	command.CauseApplyStuck:        "run 'holt doctor --bundle holt-bundle.tar.gz' for a bug report, then restart %s",
	command.CauseLeaderStuck:       "run 'holt doctor --bundle holt-bundle.tar.gz' for a bug report, then restart %s",
}

// isStuckLeader reports whether a stuck member still leads. Once it has handed over, it is either healthy or sick.
func isStuckLeader(h command.Health) bool {
	return h.Cause == command.CauseLeaderStuck && h.Level < command.Sick
}

func checkProgress(e *Examination, r *reporter) {
	leaderIsStuck := slices.ContainsFunc(e.Members, func(m Member) bool {
		return m.Report != nil && isStuckLeader(m.health())
	})
	for m := range e.reachable {
		h := m.health()
		explainedElsewhere := h.Cause == command.CauseNoQuorum && (!e.hasQuorum() || leaderIsStuck)
		if h.Level == command.Healthy || explainedElsewhere {
			continue
		}
		severity, effect := wire.Warning, "has sent its clients to the other members"
		if h.Level == command.Stalled || isStuckLeader(h) {
			severity, effect = wire.Critical, "makes no progress, and no other member does better"
		}
		remedy, known := remedies[h.Cause]
		if !known {
			remedy = "read the log of %s"
		}
		f := r.add(severity, m.Name, "%s %s (%s)", m.Name, effect, h).advise(remedy, m.Name)
		f.Since = m.localTime(time.UnixMilli(h.Since))
		if lost := m.lostFiles(); lost != nil {
			f.Summary += ", because its data directory has been moved, deleted or replaced"
			f.advise("%s", lost.Action)
		}
	}
}

// lostFiles returns the failure that makes the member act as if its disk hung, or nil. m may be nil.
func (m *Member) lostFiles() *background.Failure {
	if m == nil || m.Report == nil || m.Facts == nil || m.health().Cause != command.CauseDiskStalled {
		return nil
	}
	i := slices.IndexFunc(m.Facts.Failures, func(f background.Failure) bool { return f.Name == raftfsm.DataFilesTask })
	if i < 0 {
		return nil
	}
	return &m.Facts.Failures[i]
}

func checkLag(e *Examination, r *reporter) {
	for m := range e.reachable {
		switch {
		case m.health().Level != command.Healthy || !e.hasQuorum(): // Other checks name the cause.
		case !m.Report.Ready:
			r.add(wire.Warning, m.Name, "%s has not caught up since it started, and serves no clients", m.Name).
				advise("wait until 'holt status' shows it as ready, and read its log if its zxid does not rise").
				Since = e.Now.Add(-time.Duration(m.Report.UptimeMs) * time.Millisecond)
		case m.Report.AppliedIndex < e.SettledIndex:
			r.add(wire.Warning, m.Name, "%s is more than %s behind the other members, so its local reads are stale", m.Name, roughly(maxLag)).
				advise("check the disk, the CPU and the network of %s; 'holt status' shows its lag", m.Name)
		}
	}
}

func checkFaultTolerance(e *Examination, r *reporter) {
	all, _, working := e.voters()
	const addVoter = "start another member with HOLT_JOIN"
	grow := addVoter
	if i := slices.IndexFunc(e.Members, func(m Member) bool { return m.Observer && m.Report != nil }); i >= 0 {
		grow = "run 'holt cluster promote " + shellWord(e.Members[i].Name) + "', or " + addVoter
	}
	if e.onKubernetes() {
		grow = "run 'helm upgrade' with replicas=3"
	}
	if i := slices.IndexFunc(e.Members, func(m Member) bool { return m.AwaitsVote() && m.Report != nil }); i >= 0 {
		grow = "wait for " + e.Members[i].Name + " to get its vote, and restart no other member until 'holt status' succeeds"
	}
	switch {
	case len(all) == 1:
		r.add(wire.Info, "", "the cluster has one voter, so it stops if %s fails", all[0]).advise("for production, grow it to three voters: %s", grow)
	case len(all) == 2:
		r.add(wire.Warning, "", "the cluster has two voters, so it stops if either fails").advise("%s", grow)
	case e.hasQuorum() && len(working) <= len(all)/2+1:
		others := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(working, name) })
		r.add(wire.Warning, "", "only %d of %d voters work, so one more failure stops the cluster", len(working), len(all)).
			advise("bring back %s, and restart no other member until 'holt status' succeeds", list(others))
	}
}

func checkDigests(e *Examination, r *reporter) {
	for m := range e.withFacts {
		if m.Facts.DigestDisputed {
			r.add(wire.Critical, "", "the members' states differ and no majority agrees, so clients may read different data from different members").
				advise("keep a copy of each data directory and run 'holt doctor --bundle holt-bundle.tar.gz' for a bug report; " +
					"then rebuild the cluster from a backup that was taken before the damage, with the steps in docs/runbooks/lost-cluster.md; " +
					"do not restore into the running cluster, because that can stop the intact member")
			return
		}
	}
}

func checkDiskSpace(e *Examination, r *reporter) {
	const remedy = "free space in the data directory's file system on %s, or enlarge it"
	for m := range e.reachable {
		switch free := m.Report.DiskFree; {
		case m.Report.DiskFull:
			r.add(wire.Critical, m.Name, "the disk of %s has only %s free, so only deletes are accepted while it leads", m.Name, byteSize(free)).advise(remedy, m.Name)
		case m.Facts != nil && free != 0 && free/2 < m.Facts.DiskReserve:
			r.add(wire.Warning, m.Name, "the disk of %s has %s free, and HOLT_DISK_RESERVE stops writes at %s", m.Name, byteSize(free), byteSize(m.Facts.DiskReserve)).
				advise(remedy, m.Name)
		}
	}
}

func checkSyncs(e *Examination, r *reporter) {
	for m := range e.withFacts {
		if m.Facts.TypicalSync > slowSync {
			r.add(wire.Warning, m.Name, "the disk of %s takes %s to sync an append to the log, which delays writes", m.Name, roughly(m.Facts.TypicalSync)).
				advise("find what else uses that disk, or move the data directory of %s to a faster one", m.Name)
		}
	}
}

func checkElections(e *Examination, r *reporter) {
	firstSeen := make(map[uint64]time.Time) // by term
	for m := range e.withFacts {
		for i, election := range m.Facts.Elections {
			at := m.localTime(election.Time)
			if i == 0 { // A member's first leader may have been elected long before it started.
				continue
			}
			if earlier, ok := firstSeen[election.Term]; !ok || at.Before(earlier) {
				firstSeen[election.Term] = at
			}
		}
	}
	maps.DeleteFunc(firstSeen, func(_ uint64, at time.Time) bool { return e.Now.Sub(at) > electionWindow })
	if len(firstSeen) > maxRecentElections {
		r.add(wire.Warning, "", "there were %s in the last %s, and each interrupts writes", plural.Count(len(firstSeen), "election"), roughly(electionWindow)).
			advise("look for restarts in the column UP of 'holt status', and for a starved CPU, a slow disk or a lossy network; on a slow network, raise HOLT_HEARTBEAT").
			Since = slices.MinFunc(slices.Collect(maps.Values(firstSeen)), time.Time.Compare)
	}
}

// checkClocks compares each clock with the median, because the wrong one may be the examining member's own.
func checkClocks(e *Examination, r *reporter) {
	members := slices.SortedFunc(e.withFacts, func(a, b *Member) int { return cmp.Compare(a.ClockOffset, b.ClockOffset) })
	for m := range e.withFacts {
		median := members[len(members)/2]
		skew, direction := m.ClockOffset-median.ClockOffset, "ahead of"
		if skew < 0 {
			direction = "behind"
		}
		if skew.Abs() > maxClockSkew+m.ClockError+median.ClockError {
			r.add(wire.Warning, m.Name, "the clock of %s is %s %s that of %s, which affects TTLs, tokens and timestamps", m.Name, roughly(skew.Abs()), direction, median.Name).
				advise("synchronize the clocks with NTP; 'timedatectl timesync-status' shows its state on %s", m.Name)
		}
	}
	if len(members) == 0 || e.State == nil {
		return
	}
	if lead := time.UnixMilli(e.State.Time).Sub(e.Now.Add(members[len(members)/2].ClockOffset)); lead > maxTimeLead {
		r.add(wire.Warning, "", "the cluster's time stands still %s ahead of the members' clocks, so TTLs do not expire", roughly(lead)).
			advise("check the members' clocks, from which the leader corrects the time")
	}
}

package member

import (
	"fmt"
	"time"

	"holt/httpapi"
	"holt/raftfsm"
	"holt/raftfsm/command"
)

// Checks returns the readiness checks. The peers, disk, snapshot and digest checks are informational and always pass:
// their problems are no reason to take traffic away from the member, and metrics and alerts report them.
func (a clusterAdapter) Checks() []httpapi.Check {
	s := a.Node.Stats()
	isMember, membership := a.registration.check()
	health, process := a.Node.Health(), "running"
	switch {
	case !health.NeedsRestart:
	case health.Cause == command.CauseLeaderStuck:
		process = string(health.Cause) + ": this member got stuck as the leader; the log has the stacks"
	default:
		process = string(command.CauseApplyStuck) + ": applying a log entry does not finish; the log has the stack"
	}
	checks := []httpapi.Check{
		{Name: "process", OK: !health.NeedsRestart, Live: true, Detail: process},
		{Name: "member", OK: isMember, Detail: membership},
		caughtUpCheck(a.Node.Status(), &s),
		{Name: "leader", OK: s.HasLeader, Detail: leaderDetail(a.Node.Status(), &s)},
		{Name: "peers", OK: true, Detail: fmt.Sprintf("connected to %d of %d other members", s.PeersUp, max(0, s.Members-1))},
		{Name: "disk", OK: true, Detail: diskDetail(&s)}, // a full disk still allows reads and deletes
		{Name: "snapshot", OK: true, Detail: snapshotDetail(s.Snapshot, time.Now())},
		{Name: "digest", OK: true, Detail: digestDetail(&s)},
		{Name: "progress", OK: health.Level == command.Healthy, Detail: progressDetail(health)},
	}
	if vote := voteCheck(a.Node.Status(), &s); a.registration.isPod || isMember && s.Ready && !vote.OK {
		checks = append(checks, vote)
	}
	return checks
}

// voteCheck fails until a member that is meant to vote counts towards the quorum. An operator, Kubernetes and systemd all take
// readiness as the signal that the next member may be stopped.
func voteCheck(status raftfsm.Status, stats *raftfsm.Stats) httpapi.Check {
	check := httpapi.Check{Name: "vote", Detail: "this member has no vote until it has caught up and the leader has promoted it"}
	for _, m := range status.Members {
		switch {
		case m.Name != status.Name, m.AwaitsVote():
		case m.Observer:
			check.OK, check.Detail = true, "this member is an observer"
		case !stats.NoVote:
			check.OK, check.Detail = true, "this member votes"
		}
	}
	return check
}

func progressDetail(h command.Health) string {
	if h.Level == command.Healthy {
		return h.String()
	}
	return h.String() + " since " + time.UnixMilli(h.Since).UTC().Format(time.RFC3339)
}

func caughtUpCheck(c raftfsm.Status, s *raftfsm.Stats) httpapi.Check {
	if c.AwaitsSeed {
		return httpapi.Check{Name: "caught_up", Detail: "waiting for the seed (HOLT_SEED)"}
	}
	return httpapi.Check{Name: "caught_up", OK: s.Ready, Detail: caughtUpDetail(s)}
}

func caughtUpDetail(s *raftfsm.Stats) string {
	at := fmt.Sprintf("applied up to zxid %d, log index %d of %d", s.Zxid, s.AppliedIndex, s.LastIndex)
	if s.NoVote {
		at += "; the data directory is new, so this member does not vote until it has caught up, " +
			"or until all members (or a majority, for ten seconds) report new data directories too"
	}
	return at
}

func leaderDetail(c raftfsm.Status, s *raftfsm.Stats) string {
	switch {
	case c.Leader == "":
		return fmt.Sprintf("no leader in term %d", c.Term)
	case s.Leader:
		return fmt.Sprintf("this member, in term %d", c.Term)
	default:
		return fmt.Sprintf("%s in term %d, last contact %v ago", c.Leader, c.Term, s.LastContact.Round(time.Millisecond))
	}
}

func diskDetail(s *raftfsm.Stats) string {
	switch {
	case s.DiskFull:
		return fmt.Sprintf("nearly full, only deletes are accepted: %d bytes free", s.DiskFree)
	case s.DiskFree == 0:
		return "not monitored because HOLT_DISK_RESERVE is 0"
	default:
		return fmt.Sprintf("%d bytes free", s.DiskFree)
	}
}

func snapshotDetail(mark raftfsm.SnapshotMark, now time.Time) string {
	if mark == (raftfsm.SnapshotMark{}) {
		return "none yet"
	}
	return fmt.Sprintf("at zxid %d, %v old", mark.Zxid, now.Sub(time.UnixMilli(mark.Time)).Round(time.Second))
}

func digestDetail(s *raftfsm.Stats) string {
	switch {
	case s.DigestDisputed:
		return "the members' states differ and no majority agrees; see the log"
	case s.DigestIndex == 0:
		return "not compared with the other members yet"
	default:
		return fmt.Sprintf("matches the majority at zxid %d", s.DigestZxid)
	}
}

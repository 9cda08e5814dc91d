package member

import (
	"testing"
	"time"

	"holt/raftfsm"
)

// The detail texts of the health checks for catching up, the leader, the disk, snapshots and the state digest match the
// member's statistics.
func TestHealthCheckDetailsDescribeTheState(t *testing.T) {
	now := time.UnixMilli(1_000_000_000_000)
	for _, tt := range []struct{ got, want string }{
		{caughtUpDetail(&raftfsm.Stats{Zxid: 3, AppliedIndex: 4, LastIndex: 5}), "applied up to zxid 3, log index 4 of 5"},
		{caughtUpDetail(&raftfsm.Stats{NoVote: true, LastIndex: 1}), "applied up to zxid 0, log index 0 of 1; the data directory is new, so this member does not vote until it has caught up, or until all members (or a majority, for ten seconds) report new data directories too"},
		{leaderDetail(raftfsm.Status{Term: 4}, &raftfsm.Stats{}), "no leader in term 4"},
		{leaderDetail(raftfsm.Status{Term: 4, Leader: "a"}, &raftfsm.Stats{Leader: true}), "this member, in term 4"},
		{leaderDetail(raftfsm.Status{Term: 4, Leader: "b"}, &raftfsm.Stats{LastContact: 12345 * time.Microsecond}), "b in term 4, last contact 12ms ago"},
		{diskDetail(&raftfsm.Stats{}), "not monitored because HOLT_DISK_RESERVE is 0"},
		{diskDetail(&raftfsm.Stats{DiskFree: 5}), "5 bytes free"},
		{diskDetail(&raftfsm.Stats{DiskFree: 5, DiskFull: true}), "nearly full, only deletes are accepted: 5 bytes free"},
		{snapshotDetail(raftfsm.SnapshotMark{}, now), "none yet"},
		{snapshotDetail(raftfsm.SnapshotMark{Zxid: 7, Time: now.UnixMilli() - 90_400}, now), "at zxid 7, 1m30s old"},
		{digestDetail(&raftfsm.Stats{}), "not compared with the other members yet"},
		{digestDetail(&raftfsm.Stats{DigestIndex: 9, DigestZxid: 7}), "matches the majority at zxid 7"},
		{digestDetail(&raftfsm.Stats{DigestIndex: 9, DigestDisputed: true}), "the members' states differ and no majority agrees; see the log"},
	} {
		if tt.got != tt.want {
			t.Errorf("the detail is %q, want %q", tt.got, tt.want)
		}
	}
}

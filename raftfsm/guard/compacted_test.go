package guard

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// followerAt returns the transport of a follower in term 3 with the given snapshot and applied indexes, and the
// transport of its leader. No library instance consumes the follower's requests.
func followerAt(t *testing.T, snapshot, applied uint64) (follower *Transport, leader *raft.InmemTransport) {
	t.Helper()
	logs := guardStores(t, Config{Raw: raft.NewInmemStore()}).Logs
	noError(t, logs.StoreLogs(entries(1, 30, 1)))
	noError(t, logs.Boundary(snapshot, 1))
	_, inner := raft.NewInmemTransport("follower")
	follower, err := NewTransport(TransportConfig{
		Inner: inner, Stall: &Stall{}, Logs: logs, Term: func() uint64 { return 3 }, Applied: func() uint64 { return applied },
	})
	noError(t, err)
	t.Cleanup(func() { noError(t, follower.Close()) })
	_, leader = raft.NewInmemTransport("leader")
	leader.Connect("follower", inner)
	return follower, leader
}

// A follower removes the entries that its snapshot covers from an incoming AppendEntries request, and keeps the later
// entries and the commit index. The request is unchanged if that snapshot has not been applied.
func TestAppendSkipsEntriesThatTheSnapshotCovers(t *testing.T) {
	for name, tt := range map[string]struct {
		applied, prev, last uint64 // the snapshot ends at 20, and the append has the entries after prev up to last
		wantPrev            uint64
		wantEntries         int
	}{
		"all covered":                {applied: 25, prev: 5, last: 15},
		"partly covered":             {applied: 25, prev: 15, last: 24, wantEntries: 4},
		"from the start of the log":  {applied: 25, prev: 0, last: 24, wantEntries: 4},
		"directly after it":          {applied: 25, prev: 20, last: 24, wantEntries: 4},
		"after it":                   {applied: 25, prev: 21, last: 24, wantPrev: 21, wantEntries: 3},
		"no entries":                 {applied: 25, prev: 10, last: 10},
		"snapshot was never applied": {applied: 4, prev: 5, last: 15, wantPrev: 5, wantEntries: 10},
	} {
		t.Run(name, func(t *testing.T) {
			follower, _ := followerAt(t, 20, tt.applied)
			got := follower.skipCompacted(&raft.AppendEntriesRequest{
				PrevLogEntry: tt.prev, PrevLogTerm: 1, Entries: entries(tt.prev+1, tt.last, 1), LeaderCommitIndex: tt.last,
			})
			if got.PrevLogEntry != tt.wantPrev || len(got.Entries) != tt.wantEntries || got.LeaderCommitIndex != tt.last {
				t.Errorf("skipCompacted() = previous entry %d, %d entries, commit index %d; want %d, %d, %d",
					got.PrevLogEntry, len(got.Entries), got.LeaderCommitIndex, tt.wantPrev, tt.wantEntries, tt.last)
			}
			if n := len(got.Entries); n > 0 && got.Entries[n-1].Index != tt.last {
				t.Errorf("the last entry is %d, want %d", got.Entries[n-1].Index, tt.last)
			}
		})
	}
}

// The transport itself acknowledges a snapshot of the current term that ends at or before the applied index. It does not
// acknowledge one with a later index or from another term.
func TestSnapshotOfAppliedEntriesIsAcknowledgedWithoutInstalling(t *testing.T) {
	for name, tt := range map[string]struct {
		term, index  uint64
		acknowledged bool
	}{
		"older than the local snapshot": {3, 10, true},
		"at the applied index":          {3, 25, true},
		"beyond the applied index":      {3, 26, false},
		"from a deposed leader":         {2, 10, false},
		"from a newer term":             {4, 10, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, leader := followerAt(t, 20, 25)
				req := &raft.InstallSnapshotRequest{Term: tt.term, LastLogIndex: tt.index}
				var resp raft.InstallSnapshotResponse
				// A request that is passed on to the library times out.
				err := leader.InstallSnapshot("follower", "follower", req, &resp, bytes.NewReader([]byte("state")))
				if got := err == nil && resp.Success; got != tt.acknowledged {
					t.Errorf("InstallSnapshot() was acknowledged: %t (error: %v), want %t", got, err, tt.acknowledged)
				}
			})
		})
	}
}

package raftfsm

import "testing"

// After a snapshot, the log keeps MinTrailingLogs entries of 1 MiB, but only 32 of 4 MiB or 8 of 16 MiB. Otherwise the
// log of a tiny tree could take 2 GiB.
func TestFewerLargeEntriesAreKeptAfterASnapshot(t *testing.T) {
	for entryBytes, want := range map[int64]uint64{1 << 20: MinTrailingLogs, 4 << 20: 32, 16 << 20: 8} {
		s := &logSize{limit: SnapshotBytes, entries: SnapshotBytes / entryBytes, bytes: SnapshotBytes}
		if got := s.trailing(); got != want {
			t.Errorf("for entries of %d bytes, trailing() = %d, want %d", entryBytes, got, want)
		}
	}
}

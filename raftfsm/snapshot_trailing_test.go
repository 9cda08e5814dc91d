package raftfsm

import "testing"

// With 128 entries of 16 MiB, the log of a tiny tree would take 2 GiB, and each append to a lagging member would read half.
func TestFewerLargeEntriesAreKeptAfterASnapshot(t *testing.T) {
	for entryBytes, want := range map[int64]uint64{1 << 20: MinTrailingLogs, 4 << 20: 32, 16 << 20: 8} {
		s := &logSize{limit: SnapshotBytes, entries: SnapshotBytes / entryBytes, bytes: SnapshotBytes}
		if got := s.trailing(); got != want {
			t.Errorf("entries of %d bytes: %d are kept, want %d", entryBytes, got, want)
		}
	}
}

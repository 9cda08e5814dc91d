package raftfsm

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"holt/raftfsm/znode"
)

func TestASnapshotIsDueAfterFewerEntriesIfTheStateGrows(t *testing.T) {
	for _, tt := range []struct{ growth, wantEntries int64 }{{0, 51}, {100, 35}} {
		state, entries, due := int64(10_000), int64(0), false
		s := &logSize{limit: 1000, due: func() { due = true }, state: func() int64 { return state }}
		for ; !due && entries < 100; entries++ {
			state += tt.growth
			s.applied([]*raft.Log{{Data: make([]byte, 100)}})
		}
		if entries != tt.wantEntries {
			t.Errorf("growing by %d bytes, a snapshot is due after %d entries, want %d", tt.growth, entries, tt.wantEntries)
		}
	}
}

// Overwritten values that the version history keeps let the log grow beyond its limit before a snapshot is due, up to
// three times the limit. A small history or little free disk space reduces that allowance.
func TestValuesDelayASnapshotOnlyAsFarAsTheyFillTheHistory(t *testing.T) {
	const limit, large = 1 << 20, 64 << 10
	for _, tt := range []struct {
		name          string
		value         int
		history       int64
		free          uint64
		least, atMost int64 // the size of the log when the snapshot is due
	}{
		{"small values", 1 << 10, 64 * limit, 1 << 40, 3 * limit, 3*limit + large},
		{"no history", large, 0, 1 << 40, limit, limit + large},
		{"a small history", large, limit, 1 << 40, limit + large, 2 * limit},
		{"a large history", large, 64 * limit, 1 << 40, 3 * limit, 3*limit + large},
		{"a small disk", large, 64 * limit, 16 * limit, 2 * limit, 2*limit + large},
		{"an unknown disk", large, 64 * limit, 0, limit, limit + large},
	} {
		m := znode.NewMachine()
		m.SetRules(znode.Version9Rules)
		m.SetSettings(znode.Settings{HistoryBytes: tt.history})
		path, data, due := znode.MustPath("/a"), strings.Repeat("x", tt.value), false
		m.Apply(&znode.Txn{Ops: []znode.Op{znode.CreateOp(path, data, znode.Persistent)}})
		s := &logSize{limit: limit, due: func() { due = true }, state: func() int64 { return 0 }, free: func() uint64 { return tt.free }}
		var logged int64
		for ; !due && logged < 20*limit; logged += int64(tt.value) {
			txn := &znode.Txn{Ops: []znode.Op{znode.SetOp(path, data)}}
			m.Apply(txn)
			s.discountBulk(txn, &m.State().Versions)
			s.applied([]*raft.Log{{Data: []byte(data)}})
		}
		if logged <= tt.least || logged > tt.atMost {
			t.Errorf("%s: a snapshot is due after %d bytes, want more than %d and at most %d", tt.name, logged, tt.least, tt.atMost)
		}
	}
}

// maxBulk lets the log grow with the size of the history, but by less if the snapshot threshold is below its default.
func TestALargeHistoryLengthensTheLogLessIfItsLimitWasLowered(t *testing.T) {
	const mib = 1 << 20
	for _, tt := range []struct{ limit, history, want int64 }{
		{SnapshotBytes, 32 * mib, 128 * mib},
		{SnapshotBytes, 256 * mib, 512 * mib},
		{1 << 62, 256 * mib, 1024 * mib},
		{16 * mib, 256 * mib, 32 * mib},
	} {
		if got := (&logSize{limit: tt.limit}).maxBulk(tt.history); got != tt.want {
			t.Errorf("with a limit of %d, maxBulk(%d) = %d, want %d", tt.limit, tt.history, got, tt.want)
		}
	}
}

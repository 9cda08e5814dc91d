package raftfsm

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"holt/raftfsm/guard"
	"holt/raftfsm/znode"
)

// Each disk is just inside its reserve, so that a cut of the history would let writes resume.
func TestTheHistoryIsNotCutForOtherFiles(t *testing.T) {
	const mib, history, reserve = 1 << 20, 2 << 20, 16 << 20
	random := func(size int) []byte { // A file system cannot compress it.
		b := make([]byte, size)
		rand.NewChaCha8([32]byte{}).Read(b)
		return b
	}
	m := znode.NewMachine()
	m.SetRules(znode.NewestRules)
	m.SetSettings(znode.Settings{QuotaBytes: 64 * mib, HistoryBytes: 16 * mib})
	for range 5 {
		m.Apply(&znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath("/a"), string(random(history/4)))}})
	}
	state := m.State()
	for name, tt := range map[string]struct {
		outside, inside int  // bytes of other files, outside and inside the data directory
		shrinks         bool // the file system gives space to the files outside
		compressed      bool // the next snapshot needs little space
		scheduled       bool // the files inside are scheduled backups
		wantCut         bool
	}{
		"a small volume of its own":              {wantCut: true},
		"a small volume with a few other files":  {outside: mib / 16, inside: mib / 16, wantCut: true},
		"a large file on a large disk":           {outside: 100 * mib},
		"a file that is larger than the history": {outside: history + mib/8},
		"a smaller file on a sufficient disk":    {outside: history - mib/8, compressed: true},
		"a backup in the data directory":         {inside: 3 * mib},
		"scheduled backups on the volume":        {inside: 3 * mib, scheduled: true, wantCut: true},
		"a file in another part of a pool":       {outside: 100 * mib, shrinks: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir, snapshotBytes := t.TempDir(), state.Size()
			if tt.compressed {
				snapshotBytes /= 2
			}
			noError(t, os.Mkdir(filepath.Join(dir, guard.SnapshotDir), 0o700))
			noError(t, os.WriteFile(filepath.Join(dir, guard.SnapshotDir, "state.bin"), random(int(snapshotBytes)), 0o600))
			noError(t, os.WriteFile(filepath.Join(dir, "nightly.snapshot"), random(tt.inside), 0o600))
			cfg := &Config{Storage: &Storage{Dir: dir}, DiskReserve: reserve, SnapshotBytes: mib / 16}
			d := &disk{cfg: cfg, progress: new(progress)}
			if tt.scheduled {
				cfg.BackupBytes = func() int64 { return int64(tt.inside) }
			}
			d.progress.space.latest.Store(&snapshotSize{state: state.Size(), file: snapshotBytes})
			free := int64(reserve - mib/16)
			d.free.Store(uint64(free))
			withoutOutside := uint64(free + snapshotBytes + int64(tt.inside))
			d.noteCapacity(withoutOutside + uint64(tt.outside))
			if tt.shrinks {
				d.noteCapacity(withoutOutside)
			}
			if got := d.onlyACutHelps(state); got != tt.wantCut {
				t.Errorf("onlyACutHelps() = %t with %d bytes of history and %d of other files, want %t",
					got, state.Versions.Bytes(), d.otherBytes(), tt.wantCut)
			}
		})
	}
}

package raftfsm

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"

	"holt/raftfsm/znode"
)

// writerFunc is an io.Writer that calls itself.
type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func compress(w io.Writer, data []byte) error {
	c, err := newCompressor(w)
	if err != nil {
		return err
	}
	for piece := range slices.Chunk(data, 300_000) {
		if _, err := c.Write(piece); err != nil {
			return err
		}
	}
	return c.Close()
}

// The compressor shrinks zeros, but switches to raw frames after a sample of random data. The output decodes to the
// input as ordinary zstd. If the destination fails, its error is returned.
func TestOnlyCompressibleSectionsOfASnapshotAreCompressed(t *testing.T) {
	const sample = compressionSample
	random, zeros := make([]byte, 3*sample), make([]byte, 3*sample)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	for _, tt := range []struct {
		name      string
		data      []byte
		rawFrames int
		maxBytes  int
	}{
		{"compressible", zeros, 0, sample / 100},
		{"ending with a sample", random[:sample], 0, sample * 101 / 100},
		{"ending with a raw frame", random[:2*sample], 1, sample * 201 / 100},
		{"ending within a raw frame", slices.Concat(random, random[:5]), 2, sample * 301 / 100},
		{"compressible after random", slices.Concat(random[:2*sample], zeros), 1, sample * 201 / 100},
	} {
		var out bytes.Buffer
		if err := compress(&out, tt.data); err != nil {
			t.Fatalf("%s: compress() = %v, want nil", tt.name, err)
		}
		if frames := bytes.Count(out.Bytes(), []byte(rawFrameHeader)); frames != tt.rawFrames || out.Len() > tt.maxBytes {
			t.Errorf("%s: %d bytes with %d raw frames, want at most %d with %d", tt.name, out.Len(), frames, tt.maxBytes, tt.rawFrames)
		}
		z, err := zstd.NewReader(&out, zstd.WithDecoderConcurrency(2))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(z); err != nil || !bytes.Equal(got, tt.data) {
			t.Errorf("%s: decompressing returned %d bytes and the error %v, want exactly the %d input bytes and nil", tt.name, len(got), err, len(tt.data))
		}
		z.Close()
	}

	errFull := errors.New("the disk is full")
	for _, capacity := range []int{sample / 2, sample * 3 / 2} {
		space := capacity
		disk := writerFunc(func(p []byte) (int, error) {
			if space -= len(p); space < 0 {
				return 0, errFull
			}
			return len(p), nil
		})
		if err := compress(disk, random[:2*sample]); !errors.Is(err, errFull) {
			t.Errorf("compress() to a disk that is full after %d bytes = %v, want %v", capacity, err, errFull)
		}
	}
}

// The snapshot writer pauses in proportion to its last write, up to maxSnapshotPause, if the applied index has
// advanced. It does not pause if the snapshot is overdue.
func TestASnapshotPausesOnlyWhileEntriesAreApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var work time.Duration
		applied := &progress{}
		p := &pacer{progress: applied, overdue: new(atomic.Bool), resumed: time.Now(), w: writerFunc(func(b []byte) (int, error) {
			time.Sleep(work)
			return len(b), nil
		})}
		for _, tt := range []struct {
			index       uint64
			work, pause time.Duration
			overdue     bool
		}{
			{0, time.Millisecond, 0, false},
			{1, time.Millisecond, snapshotPauseFactor * time.Millisecond, false},
			{2, time.Second, maxSnapshotPause, false},
			{2, time.Millisecond, 0, false},
			{3, time.Millisecond, 0, true},
		} {
			applied.publish(&view{index: tt.index, state: &znode.State{}})
			p.overdue.Store(tt.overdue)
			start := time.Now()
			work = tt.work
			if _, err := p.Write([]byte("x")); err != nil || time.Since(start)-work != tt.pause {
				t.Errorf("case %+v: Write() paused for %s and returned %v, want %s and nil", tt, time.Since(start)-work, err, tt.pause)
			}
		}
	})
}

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

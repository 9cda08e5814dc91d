package guard

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"
)

// faultyStore is an in-memory store that fails or panics on demand and records its deletions.
type faultyStore struct {
	*raft.InmemStore
	err      error  // returned by every write
	panics   string // if not empty, calls panic with this value
	calls    int    // number of writes that reached the store
	deleted  [][2]uint64
	onDelete func() // called within each deletion, may be nil
}

func (s *faultyStore) fault() error {
	s.calls++
	if s.panics != "" {
		panic(s.panics)
	}
	return s.err
}

func (s *faultyStore) StoreLogs(entries []*raft.Log) error {
	return errors.Join(s.fault(), s.InmemStore.StoreLogs(entries))
}

func (s *faultyStore) DeleteRange(lo, hi uint64) error {
	s.deleted = append(s.deleted, [2]uint64{lo, hi})
	if s.onDelete != nil {
		s.onDelete()
	}
	return errors.Join(s.fault(), s.InmemStore.DeleteRange(lo, hi))
}

func (s *faultyStore) Set(key, val []byte) error {
	return errors.Join(s.fault(), s.InmemStore.Set(key, val))
}

func (s *faultyStore) SetUint64(key []byte, val uint64) error {
	return errors.Join(s.fault(), s.InmemStore.SetUint64(key, val))
}

func (s *faultyStore) GetLog(index uint64, out *raft.Log) error {
	if s.panics != "" {
		panic(s.panics)
	}
	return s.InmemStore.GetLog(index, out)
}

// guarded holds the guarded stores and the fatal errors that they reported.
type guarded struct {
	*Logs
	stable *Stable
	fatal  []error
}

func guardStores(t *testing.T, c Config) *guarded {
	t.Helper()
	g := &guarded{}
	c.Stall = &Stall{}
	c.Fatal = func(err error) { g.fatal = append(g.fatal, err) }
	var err error
	g.Logs, g.stable, err = NewStores(c)
	noError(t, err)
	return g
}

// After a write fails with an I/O error, reads and writes return that error even if the disk recovers. No further write
// reaches the disk, and the error is reported as fatal once.
func TestAllCallsFailAfterTheFirstWriteError(t *testing.T) {
	syncFailed := errors.New("fdatasync: input/output error")
	writes := map[string]func(*guarded) error{
		"append":    func(g *guarded) error { return g.StoreLogs(entries(4, 4, 1)) },
		"append 1":  func(g *guarded) error { return g.StoreLog(entries(4, 4, 1)[0]) },
		"delete":    func(g *guarded) error { return g.DeleteRange(2, 3) },
		"set":       func(g *guarded) error { return g.stable.Set([]byte("k"), []byte("v")) },
		"set int":   func(g *guarded) error { return g.stable.SetUint64([]byte("k"), 1) },
		"vote term": func(g *guarded) error { return g.stable.SetUint64([]byte(keyVoteTerm), 1) },
		"read":      func(g *guarded) error { return g.GetLog(1, &raft.Log{}) },
		"first":     func(g *guarded) error { _, err := g.FirstIndex(); return err },
		"get":       func(g *guarded) error { _, err := g.stable.Get([]byte("k")); return err },
	}
	for _, first := range []string{"append", "append 1", "delete", "set", "set int"} {
		t.Run(first, func(t *testing.T) {
			raw := &faultyStore{InmemStore: raft.NewInmemStore()}
			noError(t, raw.InmemStore.StoreLogs(entries(1, 3, 1)))
			g := guardStores(t, Config{Raw: raw})
			raw.err = syncFailed
			if err := writes[first](g); !errors.Is(err, syncFailed) {
				t.Fatalf("the first write returned %v, want the disk's error", err)
			}
			raw.err = nil // The disk reports success again, as it does after a failed fsync.
			raw.calls = 0
			for name, write := range writes {
				if err := write(g); !errors.Is(err, syncFailed) {
					t.Errorf("after the failed write, the call %q returned %v, want the first error", name, err)
				}
			}
			if raw.calls != 0 {
				t.Errorf("%d writes reached the disk after the error, want 0", raw.calls)
			}
			if len(g.fatal) != 1 || !errors.Is(g.fatal[0], syncFailed) {
				t.Errorf("the fatal errors are %v, want the first error once", g.fatal)
			}
		})
	}
}

// A write that runs out of space or finds the store closed is not fatal. A failed sync and any other error are.
func TestStorageErrorsAreClassifiedAsFatalOrRecoverable(t *testing.T) {
	for _, c := range []struct {
		name  string
		err   error
		fatal bool
	}{
		{"disk full", &fs.PathError{Op: "write", Path: BoltFile, Err: syscall.ENOSPC}, false},
		{"quota used up", &fs.PathError{Op: "write", Path: BoltFile, Err: syscall.EDQUOT}, false},
		{"quota used up, reported by a sync", &fs.PathError{Op: "sync", Path: BoltFile, Err: syscall.EDQUOT}, true},
		{"quota used up, reported by fdatasync", syscall.EDQUOT, true},
		{"disk full, wrapped", fmt.Errorf("commit: %w", &fs.PathError{Op: "write", Path: BoltFile, Err: syscall.ENOSPC}), false},
		{"disk full, reported by a sync", &fs.PathError{Op: "sync", Path: BoltFile, Err: syscall.ENOSPC}, true},
		{"disk full, reported by fdatasync", syscall.ENOSPC, true},
		{"input/output error", &fs.PathError{Op: "write", Path: BoltFile, Err: syscall.EIO}, true},
		{"closed by its owner", bolterrors.ErrDatabaseNotOpen, false},
		{"unknown", errors.New("unknown"), true},
	} {
		t.Run(c.name, func(t *testing.T) {
			raw := &faultyStore{InmemStore: raft.NewInmemStore(), err: c.err}
			g := guardStores(t, Config{Raw: raw})
			if err := g.StoreLogs(entries(1, 1, 1)); !errors.Is(err, c.err) {
				t.Errorf("StoreLogs() = %v, want %v", err, c.err)
			}
			raw.err = nil
			again := g.StoreLogs(entries(1, 1, 1))
			if got := len(g.fatal) == 1; got != c.fatal || (again != nil) != c.fatal {
				t.Errorf("the fatal errors are %v and the next append returned %v, want both to be errors: %t", g.fatal, again, c.fatal)
			}
		})
	}
}

func TestALeadersFailureToStoreAConfigurationIsFatalUnlessTheStoreIsClosed(t *testing.T) {
	full := &fs.PathError{Op: "write", Path: BoltFile, Err: syscall.ENOSPC}
	for cause, want := range map[error]bool{full: true, bolterrors.ErrDatabaseNotOpen: false} {
		g := guardStores(t, Config{Raw: &faultyStore{InmemStore: raft.NewInmemStore(), err: cause}})
		g.GuardConfigurations(func() bool { return true })
		err := g.StoreLogs([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration}})
		if fatal := len(g.fatal) > 0; !errors.Is(err, cause) || fatal != want {
			t.Errorf("StoreLogs() = %v, fatal: %t; want %v, fatal: %t", err, fatal, cause, want)
		}
	}
}

func TestAPanicInTheRawStoreIsRecoveredAndReportedAsFatal(t *testing.T) {
	for name, call := range map[string]func(*guarded) error{
		"read":  func(g *guarded) error { return g.GetLog(1, &raft.Log{}) },
		"write": func(g *guarded) error { return g.StoreLogs(entries(1, 1, 1)) },
	} {
		raw := &faultyStore{InmemStore: raft.NewInmemStore(), panics: "page 7 is no leaf"}
		g := guardStores(t, Config{Raw: raw})
		if err := call(g); err == nil || len(g.fatal) != 1 {
			t.Errorf("the %s returned %v with the fatal errors %v, want an error and one fatal error", name, err, g.fatal)
		}
	}
}

// DeleteRange deletes a prefix of the log in steps of at most 5,000 entries. It deletes a suffix, a middle range or the
// whole log in one step.
func TestDeleteRangeSplitsOnlyAPrefixIntoChunks(t *testing.T) {
	const last = 12500
	for _, c := range []struct {
		name   string
		lo, hi uint64
		want   [][2]uint64
	}{
		{"long prefix", 1, 12000, [][2]uint64{{1, 5000}, {5001, 10000}, {10001, 12000}}},
		{"prefix of two whole chunks", 1, 10000, [][2]uint64{{1, 5000}, {5001, 10000}}},
		{"short prefix", 1, 10, [][2]uint64{{1, 10}}},
		{"suffix", 10, last, [][2]uint64{{10, last}}},
		{"middle", 10, 12000, [][2]uint64{{10, 12000}}},
		{"all", 1, last, [][2]uint64{{1, last}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			raw := &faultyStore{InmemStore: raft.NewInmemStore()}
			noError(t, raw.InmemStore.StoreLogs(entries(1, last, 1)))
			g := guardStores(t, Config{Raw: raw})
			noError(t, g.DeleteRange(c.lo, c.hi))
			if !slices.Equal(raw.deleted, c.want) {
				t.Errorf("the raw store deleted the ranges %v, want %v", raw.deleted, c.want)
			}
		})
	}
}

// DeleteRange deletes a prefix of large entries in steps of a few entries, which stay within deleteChunkBytes. It
// deletes the small entries that follow in one step.
func TestLargeEntriesAreDeletedInShorterChunks(t *testing.T) {
	raw := &faultyStore{InmemStore: raft.NewInmemStore()}
	g := guardStores(t, Config{Raw: raw})
	large, data := entries(1, 25, 1), make([]byte, deleteChunkBytes/10)
	for _, e := range large {
		e.Data = data
	}
	noError(t, g.StoreLogs(large))
	noError(t, g.DeleteRange(1, 24))
	noError(t, g.StoreLogs(entries(26, 100, 1)))
	noError(t, g.DeleteRange(25, 99))
	if want := [][2]uint64{{1, 8}, {9, 16}, {17, 24}, {25, 99}}; !slices.Equal(raw.deleted, want) {
		t.Errorf("the raw store deleted the ranges %v, want %v", raw.deleted, want)
	}
}

func TestAppendsProceedDuringAChunkedDeletion(t *testing.T) {
	raw := &faultyStore{InmemStore: raft.NewInmemStore()}
	noError(t, raw.InmemStore.StoreLogs(entries(1, 12500, 1)))
	g := guardStores(t, Config{Raw: raw})
	next := uint64(12501)
	raw.onDelete = func() { // no guard holds a lock while the raw store works
		if err := g.StoreLogs(entries(next, next, 1)); err != nil {
			t.Fatalf("StoreLogs() during the deletion = %v, want nil", err)
		}
		next++
	}
	noError(t, g.DeleteRange(1, 12000))
	if last, err := g.LastIndex(); err != nil || last != 12503 {
		t.Errorf("after three appends during the deletion, LastIndex() = %d, %v; want 12503", last, err)
	}
}

func TestALogThatASnapshotReplacesIsDeletedInChunks(t *testing.T) {
	raw := &faultyStore{InmemStore: raft.NewInmemStore()}
	noError(t, raw.InmemStore.StoreLogs(entries(1, 7000, 1)))
	g := guardStores(t, Config{Raw: raw})
	noError(t, g.Boundary(9000, 2))
	if want := [][2]uint64{{1, 5000}, {5001, 6999}, {7000, 9000}}; !slices.Equal(raw.deleted, want) {
		t.Errorf("the raw store deleted the ranges %v, want %v", raw.deleted, want)
	}
}

func TestASlowAppendIsReportedToObserveAndCountedAsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raw := &hangingStore{InmemStore: raft.NewInmemStore()}
		gate := make(chan struct{})
		raw.gate.Store(&gate)
		var took time.Duration
		var count, bytes int
		stall := &Stall{}
		logs, _, err := NewStores(Config{
			Raw: raw, Stall: stall, Fatal: func(err error) { t.Errorf("unexpected fatal error: %v", err) },
			Observe: func(d time.Duration, n, b int) { took, count, bytes = d, n, b },
		})
		noError(t, err)
		done := make(chan error)
		go func() {
			done <- logs.StoreLogs([]*raft.Log{{Index: 1, Data: make([]byte, 100)}, {Index: 2, Data: make([]byte, 20), Extensions: make([]byte, 3)}})
		}()
		<-time.After(3 * time.Second)
		if got := stall.Longest(); got != 3*time.Second {
			t.Errorf("Longest() = %v during the append, want 3s", got)
		}
		close(gate)
		noError(t, <-done)
		if took != 3*time.Second || count != 2 || bytes != 120 {
			t.Errorf("Observe received %v, %d entries and %d bytes, want 3s, 2 and 120", took, count, bytes)
		}
		if stall.Longest() != 0 {
			t.Errorf("Longest() = %v after the append finished, want 0", stall.Longest())
		}
	})
}

// If CheckEntry rejects a stored entry, GetLog returns no data and reports a fatal error. The check is needed because
// bbolt has no checksum over its values, so it returns a damaged entry without an error.
func TestFlippedBitInAnEntryIsNeverReturned(t *testing.T) {
	path := filepath.Join(t.TempDir(), BoltFile)
	db, err := openBolt(osFiles{}, path)
	noError(t, err)
	data := []byte("the value a client was promised")
	noError(t, db.StoreLogs([]*raft.Log{{Index: 1, Term: 1, Data: data}, {Index: 2, Term: 1, Data: []byte("fine")}}))
	noError(t, db.Close())
	damage(t, path, func(b []byte) []byte {
		i := slices.Index(b, data[0])
		for i >= 0 && !slices.Equal(b[i:i+len(data)], data) {
			i += 1 + slices.Index(b[i+1:], data[0])
		}
		b[i] ^= 1
		return b
	})

	db, err = openBolt(osFiles{}, path)
	noError(t, err)
	defer db.Close()
	var e raft.Log
	noError(t, db.GetLog(1, &e))
	if slices.Equal(e.Data, data) {
		t.Fatal("the setup failed to damage the entry")
	}
	g := guardStores(t, Config{Raw: db, CheckEntry: func(l *raft.Log) error {
		if s := string(l.Data); s != string(data) && s != "fine" {
			return errors.New("checksum differs")
		}
		return nil
	}})
	if err := g.GetLog(2, &e); err != nil {
		t.Fatalf("GetLog() of the intact entry = %v, want nil", err)
	}
	if err := g.GetLog(1, &e); err == nil || e.Data != nil || len(g.fatal) != 1 {
		t.Errorf("GetLog(1) returned %q, error %v, fatal %v; want no entry and one fatal error", e.Data, err, g.fatal)
	}
}

func TestConstructorsRejectAnInvalidConfig(t *testing.T) {
	valid := Config{Raw: raft.NewInmemStore(), Stall: &Stall{}, Fatal: func(error) {}}
	for name, invalidate := range map[string]func(*Config){
		"no raw":         func(c *Config) { c.Raw = nil },
		"no stall":       func(c *Config) { c.Stall = nil },
		"no fatal":       func(c *Config) { c.Fatal = nil },
		"negative cache": func(c *Config) { c.CacheBytes = -1 },
		"monotonic raw":  func(c *Config) { c.Raw = monotonicStore{raft.NewInmemStore()} },
	} {
		c := valid
		invalidate(&c)
		if _, _, err := NewStores(c); err == nil {
			t.Errorf("%s: NewStores() succeeded, want an error", name)
		}
	}
	if _, _, err := NewStores(valid); err != nil {
		t.Errorf("NewStores() with a valid config = %v, want nil", err)
	}
	if _, err := NewTransport(TransportConfig{Stall: &Stall{}}); err == nil {
		t.Error("NewTransport() without an inner transport succeeded, want an error")
	}
}

type monotonicStore struct{ *raft.InmemStore }

func (monotonicStore) IsMonotonic() bool { return true }

// After raft.db is truncated while it is open, GetLog fails and reports one fatal error. Without the guard, reading a
// mapped page beyond the end of the file would crash the process with a memory fault.
func TestTruncatingAnOpenFileIsReportedAsFatal(t *testing.T) {
	path := filepath.Join(t.TempDir(), BoltFile)
	db, err := openBolt(osFiles{}, path)
	noError(t, err)
	defer db.Close()
	noError(t, db.StoreLogs(entries(1, 5000, 1)))
	g := guardStores(t, Config{Raw: db})
	noError(t, os.Truncate(path, int64(4*os.Getpagesize())))
	failed := false
	for i := uint64(1); i <= 5000 && !failed; i++ {
		failed = g.GetLog(i, &raft.Log{}) != nil
	}
	if !failed || len(g.fatal) != 1 {
		t.Errorf("after the truncation, a read failed: %v, with the fatal errors %v; want true and one fatal error", failed, g.fatal)
	}
}

// Fatal normally exits the process, which can take a moment. Until it returns, no other call may return the error, because the
// library would panic if that call stored a term.
func TestNoCallReturnsAFatalErrorWhileItIsBeingReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raw := &faultyStore{InmemStore: raft.NewInmemStore(), err: syscall.EIO}
		exit := make(chan struct{})
		logs, stable, err := NewStores(Config{Raw: raw, Stall: &Stall{}, Fatal: func(error) { <-exit }})
		noError(t, err)
		calls := []func() error{
			func() error { return logs.StoreLogs(entries(1, 1, 1)) }, // This call meets the error.
			func() error { return logs.StoreLogs(entries(1, 1, 1)) },
			func() error { return logs.GetLog(1, new(raft.Log)) },
			func() error { return logs.Durable(1, nil) },
			func() error { return stable.SetUint64([]byte(keyCurrentTerm), 2) },
			func() error { return stable.SetUint64([]byte(keyVoteTerm), 2) },
			func() error { return stable.SetTermAndVote(2, []byte("b")) },
		}
		returned := make(chan error, len(calls))
		for _, call := range calls {
			go func() { returned <- call() }()
			time.Sleep(time.Second) // The clock would stop if a call waited for a mutex.
		}
		if len(returned) > 0 {
			t.Errorf("%d calls returned before Fatal did, want none", len(returned))
		}
		close(exit)
		for range calls {
			if err := <-returned; !errors.Is(err, syscall.EIO) {
				t.Errorf("after Fatal had returned, a call returned %v, want the disk's error", err)
			}
		}
	})
}

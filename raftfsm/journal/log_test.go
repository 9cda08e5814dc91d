package journal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/journal/journaltest"
)

// backingStore is the store to which a journal flushes. Tests can intercept its changes or make them fail.
type backingStore struct {
	*raft.InmemStore
	err      error       // if not nil, every change fails with this error
	onStore  func(n int) // optional; called with the number of entries before they are stored
	onDelete func()      // optional; called before a deletion
}

func (b *backingStore) StoreLogs(entries []*raft.Log) error {
	if b.onStore != nil {
		b.onStore(len(entries))
	}
	if b.err != nil {
		return b.err
	}
	return b.InmemStore.StoreLogs(entries)
}

func (b *backingStore) DeleteRange(lo, hi uint64) error {
	if b.onDelete != nil {
		b.onDelete()
	}
	if b.err != nil {
		return b.err
	}
	return b.InmemStore.DeleteRange(lo, hi)
}

// fixture holds a log's file, its backing store and the failures that it has reported.
type fixture struct {
	file         journaltest.File
	backingStore backingStore
	failed       []error
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	d := &fixture{backingStore: backingStore{InmemStore: raft.NewInmemStore()}}
	must(t, Make(&d.file, [IDBytes]byte{1}, simCapacity))
	return d
}

func (d *fixture) config() Config {
	return Config{
		File: &d.file, ID: [IDBytes]byte{1}, Below: &d.backingStore, Passing: func(err error) bool { return errors.Is(err, errFull) },
		Failed: func(err error) { d.failed = append(d.failed, err) },
	}
}

func (d *fixture) open(t *testing.T) *Log {
	t.Helper()
	l, err := Open(d.config())
	if err != nil {
		t.Fatalf("Open() = %v, want nil", err)
	}
	return l
}

// kill stops l without flushing it, as if its process had been killed.
func kill(l *Log) {
	close(l.stop)
	<-l.ended
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// entryRange returns the entries with the indexes from through to.
func entryRange(from, to uint64) (entries []*raft.Log) {
	for i := from; i <= to; i++ {
		entries = append(entries, &raft.Log{Index: i, Term: simTerm, Data: fmt.Append(nil, i)})
	}
	return entries
}

// checkEntries returns an error unless the log contains exactly entryRange(from, to).
func checkEntries(l raft.LogStore, from, to uint64) error {
	first, err1 := l.FirstIndex()
	last, err2 := l.LastIndex()
	if err := errors.Join(err1, err2); err != nil || first != from || last != to {
		return fmt.Errorf("the log has the entries %d to %d, error %v; want %d to %d", first, last, err, from, to)
	}
	for i := from; i <= to; i++ {
		var e raft.Log
		if err := l.GetLog(i, &e); err != nil || e.Index != i || string(e.Data) != fmt.Sprint(i) {
			return fmt.Errorf("GetLog(%d) = index %v, data %q, %v, want the stored entry", i, e.Index, e.Data, err)
		}
	}
	return nil
}

func TestAnEntryKeepsAllItsFieldsAcrossACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFixture(t)
		want := []*raft.Log{
			{Index: 9, Term: 3, Type: raft.LogConfiguration, Data: []byte("d"), Extensions: []byte("ext"), AppendedAt: time.Unix(5, 7)},
			{Index: 10, Term: 4, Type: raft.LogNoop},
		}
		l := d.open(t)
		must(t, l.StoreLogs(want))
		kill(l)
		l = d.open(t)
		for _, w := range want {
			var e raft.Log
			if err := l.GetLog(w.Index, &e); err != nil {
				t.Fatalf("GetLog(%d) after the crash = %v, want the stored entry", w.Index, err)
			}
			if !e.AppendedAt.Equal(w.AppendedAt) {
				t.Errorf("after the crash, entry %d has AppendedAt = %v, want %v", w.Index, e.AppendedAt, w.AppendedAt)
			}
			e.AppendedAt = w.AppendedAt
			if fmt.Sprint(e) != fmt.Sprint(*w) {
				t.Errorf("GetLog() = %+v, want %+v", e, *w)
			}
		}
		must(t, l.Close())
	})
}

// After a clean shutdown, one random bit of the file is flipped. Open must report the damage or recover every entry.
func TestAFlippedByteNeverShortensTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused, harmless := 0, 0
		rng := rand.New(rand.NewPCG(1, 0))
		for range 500 {
			d := newFixture(t)
			l := d.open(t)
			for i := uint64(1); i <= 5; i++ {
				must(t, l.StoreLogs(entryRange(i, i)))
			}
			must(t, l.Close())
			at := rng.Int64N(d.file.Size())
			if rng.IntN(2) == 0 { // Aim at the start of a block, which contains data.
				at = at/blockBytes*blockBytes + rng.Int64N(marksBytes)
			}
			d.file.Flip(at, byte(1<<rng.IntN(8)))
			l, err := Open(d.config())
			if errors.Is(err, ErrDamaged) {
				refused++
				continue
			}
			if err != nil {
				t.Fatalf("Open() after flipping a bit in byte %d = %v, want nil or ErrDamaged", at, err)
			}
			if err := checkEntries(l, 1, 5); err != nil {
				t.Fatalf("after flipping a bit in byte %d: %v", at, err)
			}
			must(t, l.Close())
			harmless++
		}
		if refused == 0 || harmless == 0 {
			t.Errorf("%d flips were detected and %d were harmless, want some of each", refused, harmless)
		}
	})
}

// Within 2*SealEvery of an append, the marks in the journal's header record it as durable (sealed), whether or not more
// appends follow. An idle log then rewrites the marks at most once.
func TestAcknowledgedAppendsAreSealedSoon(t *testing.T) {
	for name, more := range map[string]bool{"while more come": true, "when no more come": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newFixture(t)
				l := d.open(t)
				defer l.Close()
				must(t, l.StoreLogs(entryRange(1, 1)))
				end := l.tail.at
				for i := range uint64(10) {
					time.Sleep(2 * SealEvery / 10)
					if more {
						must(t, l.StoreLogs(entryRange(2+i, 2+i)))
					}
				}
				synctest.Wait()
				m, err := readMarks(&d.file)
				if err != nil || m.sealed.at < end {
					t.Errorf("after 2*SealEvery, the journal is sealed up to %d, %v; want at least %d", m.sealed.at, err, end)
				}
				time.Sleep(time.Hour)
				if later, err := readMarks(&d.file); err != nil || later.number > m.number+1 {
					t.Errorf("marks were written %d times more in an idle hour, %v, want at most once", later.number-m.number, err)
				}
			})
		})
	}
}

func TestAppendsContinueWhileOldEntriesAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFixture(t)
		l := d.open(t)
		defer l.Close()
		must(t, l.StoreLogs(entryRange(1, 10)))
		d.backingStore.onDelete = func() {
			if err := l.StoreLogs(entryRange(11, 12)); err != nil {
				t.Fatalf("StoreLogs() during a deletion = %v, want nil", err)
			}
		}
		must(t, l.DeleteRange(1, 5))
		must(t, checkEntries(l, 6, 12))
	})
}

// While the backing store is full, appends succeed until the journal is full too. They resume once there is free space.
func TestAppendsWithAFullBackingStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFixture(t)
		l := d.open(t)
		d.backingStore.err = errFull
		n, err := uint64(0), error(nil)
		for ; err == nil && n < 100; n++ {
			err = l.StoreLogs(entryRange(n+1, n+1))
		}
		n-- // the last was refused
		if !errors.Is(err, errFull) || n != simCapacity/blockBytes {
			t.Fatalf("after %d appends, StoreLogs() = %v, want errFull after %d", n, err, simCapacity/blockBytes)
		}
		must(t, checkEntries(l, 1, n))
		time.Sleep(time.Minute)
		synctest.Wait()
		d.backingStore.err = nil
		if err := l.StoreLogs(entryRange(n+1, n+1)); err != nil {
			t.Fatalf("StoreLogs() once the backing store has free space = %v, want nil", err)
		}
		time.Sleep(2 * RetryEvery)
		must(t, l.Close())
		l = d.open(t)
		must(t, checkEntries(l, 1, n+1))
		must(t, l.Close())
		if len(d.failed) > 0 {
			t.Errorf("the log reported the fatal failures %v, want none", d.failed)
		}
	})
}

// A member is killed and restarted on a full disk, so its acknowledged entries exist only in the journal.
func TestRestartOnAFullDiskKeepsAcknowledgedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFixture(t)
		l := d.open(t)
		d.backingStore.err = errFull
		must(t, l.StoreLogs(entryRange(1, 9)))
		kill(l)
		for last := uint64(9); last < 12; last++ {
			l = d.open(t)
			must(t, checkEntries(l, 1, last))
			if err := l.StoreLogs(entryRange(last+1, last+1)); err != nil {
				t.Fatalf("appending entry %d after a restart on a full disk = %v, want nil", last+1, err)
			}
			kill(l)
			d.file.LosePower(rand.New(rand.NewPCG(last, 0)))
		}
		d.backingStore.err = nil
		l = d.open(t)
		must(t, checkEntries(l, 1, 12))
		must(t, l.Close())
	})
}

// Appends that fill 1/FillShare of the journal ten times over reach the backing store in ten batches.
func TestEntriesAreFlushedToTheBackingStoreInBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFixture(t)
		l := d.open(t)
		defer l.Close()
		var steps []int
		d.backingStore.onStore = func(n int) { steps = append(steps, n) }
		const share = simCapacity / blockBytes / FillShare
		for i := uint64(1); i <= 10*share; i++ {
			must(t, l.StoreLogs(entryRange(i, i)))
			synctest.Wait()
		}
		if len(steps) != 10 {
			t.Errorf("%d appends were flushed in batches of %v, want 10 batches", 10*share, steps)
		}
	})
}

func TestAFailedFlushToTheBackingStoreIsReportedAndFailsTheNextAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFixture(t)
		l := d.open(t)
		d.backingStore.err = errors.New("input/output error")
		for i := uint64(1); i <= simCapacity/blockBytes/FillShare; i++ {
			must(t, l.StoreLogs(entryRange(i, i)))
		}
		synctest.Wait()
		if len(d.failed) != 1 || !strings.Contains(d.failed[0].Error(), d.backingStore.err.Error()) {
			t.Fatalf("reported failures = %v, want only the store's error", d.failed)
		}
		if err := l.StoreLogs(entryRange(9, 9)); !errors.Is(err, d.failed[0]) {
			t.Errorf("the next StoreLogs() = %v, want the reported failure", err)
		}
		_ = l.Close()
	})
}

// Open fails if the journal is missing, or if it or the backing store comes from another time or directory.
func TestMismatchedJournalAndStoreAreRejected(t *testing.T) {
	for name, c := range map[string]struct {
		change func(t *testing.T, d *fixture)
		want   error
	}{
		"the backing store is older": {func(t *testing.T, d *fixture) { must(t, d.backingStore.InmemStore.DeleteRange(3, 10)) }, ErrStoreDamaged},
		"the backing store is newer": {func(t *testing.T, d *fixture) {
			must(t, d.backingStore.InmemStore.StoreLogs(entryRange(11, 50)))
			must(t, d.backingStore.InmemStore.DeleteRange(1, 30))
		}, ErrDamaged},
		"the backing store has other entries": {func(t *testing.T, d *fixture) {
			for _, e := range entryRange(1, 20) {
				e.Term++
				must(t, d.backingStore.InmemStore.StoreLog(e))
			}
		}, ErrDamaged},
		"the journal of another directory":         {func(t *testing.T, d *fixture) { must(t, Make(&d.file, [IDBytes]byte{2}, simCapacity)) }, ErrForeign},
		"no journal":                               {func(t *testing.T, d *fixture) { d.file = journaltest.File{} }, ErrDamaged},
		"a record that is longer than the journal": {func(_ *testing.T, d *fixture) { d.file.Flip(ringOffset+4, 0x40) }, ErrDamaged},
		"an older program's header with a wrong checksum": {func(t *testing.T, d *fixture) {
			for at := int64(0); at < ringOffset; at += blockBytes {
				_, err := d.file.WriteAt(make([]byte, extensionBytes), at+marksBytes)
				must(t, err)
				d.file.Flip(at+marksBytes-1, 1)
			}
		}, ErrDamaged},
		"all zeros": {func(t *testing.T, d *fixture) {
			_, err := d.file.WriteAt(make([]byte, ringOffset), 0)
			must(t, err)
		}, ErrDamaged},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newFixture(t)
				must(t, d.backingStore.InmemStore.StoreLogs(entryRange(1, 5)))
				l := d.open(t)
				must(t, l.StoreLogs(entryRange(6, 10)))
				must(t, l.Close())
				c.change(t, d)
				if l, err := Open(d.config()); !errors.Is(err, c.want) {
					t.Errorf("Open() = %v, %v; want %v", l, err, c.want)
				}
			})
		})
	}
}

func TestClosedLogRejectsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFixture(t)
		l := d.open(t)
		must(t, l.Close())
		must(t, l.Close())
		for name, err := range map[string]error{"append": l.StoreLogs(entryRange(1, 1)), "delete": l.DeleteRange(1, 1)} {
			if !errors.Is(err, ErrClosed) {
				t.Errorf("%s after Close() = %v, want ErrClosed", name, err)
			}
		}
	})
}

// Every entry of a full journal is recovered, including one that ends on the last byte of the ring.
func TestACompletelyFullJournalIsRecovered(t *testing.T) {
	d := newFixture(t)
	d.backingStore.err = errFull
	l := d.open(t)
	const last = simCapacity / blockBytes
	for _, e := range entryRange(1, last) {
		e.Extensions = make([]byte, blockBytes-recordHead-entryHead-len(e.Data))
		must(t, l.StoreLog(e))
	}
	kill(l)
	l = d.open(t)
	defer l.Close()
	must(t, checkEntries(l, 1, last))
}

// A large entry goes directly to the backing store. Its loss is noticed once the log has been idle or closed.
func TestTheLossOfAnEntryThatBypassedTheJournalIsDetected(t *testing.T) {
	for _, closed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d := newFixture(t)
			l := d.open(t)
			_, err := l.WriteLogs([]*raft.Log{{Index: 1, Data: make([]byte, simCapacity)}})
			must(t, err)
			if closed {
				must(t, l.Close())
			} else {
				must(t, l.SyncTo(0))
				time.Sleep(3 * SealEvery)
				kill(l)
			}
			d.backingStore.InmemStore = raft.NewInmemStore()
			if _, err := open(d.config()); !errors.Is(err, ErrStoreDamaged) {
				t.Errorf("closed = %t: open() = %v, want ErrStoreDamaged", closed, err)
			}
		})
	}
}

// The header has a second copy, so damage to any one of its bytes is harmless.
func TestOneDamagedCopyOfTheHeaderIsHarmless(t *testing.T) {
	d := newFixture(t)
	l := d.open(t)
	must(t, l.MarkChecksummed())
	must(t, l.Close())
	want, err := readMarks(&d.file)
	must(t, err)
	for i := range uint64(marksBytes + extensionBytes) {
		at := int64(want.number%generations*copies*blockBytes + i)
		d.file.Flip(at, 1)
		if got, err := readMarks(&d.file); err != nil || got != want || !got.checksummed {
			t.Errorf("with byte %d damaged, readMarks() = %+v, %v, want %+v with the flag checksummed", i, got, err, want)
		}
		d.file.Flip(at, 1)
	}
}

// headerFaultFile is a journal file whose header cannot be written while err is set.
type headerFaultFile struct {
	File
	err error
}

func (f *headerFaultFile) WriteAt(p []byte, at int64) (int, error) {
	if f.err != nil && at < ringOffset {
		return 0, f.err
	}
	return f.File.WriteAt(p, at)
}

// While the header cannot be written, the space of flushed entries is not reused, so every acknowledged entry survives a crash.
// Any cause other than a full disk is fatal.
func TestAppendsStopWhenTheHeaderCannotBeWritten(t *testing.T) {
	for cause, fatal := range map[error]int{errFull: 0, errSync: 1} {
		synctest.Test(t, func(t *testing.T) {
			d := newFixture(t)
			file := &headerFaultFile{File: &d.file}
			cfg := d.config()
			cfg.File = file
			l, err := open(cfg)
			must(t, err)
			file.err = cause
			var last uint64
			for err == nil && last < 100 {
				last++
				err = l.StoreLogs(entryRange(last, last))
				l.maintain()
				time.Sleep(SealEvery)
			}
			if !errors.Is(err, cause) || len(d.failed) != fatal {
				t.Errorf("StoreLogs() = %v with the fatal errors %v, want %v and %d of them", err, d.failed, cause, fatal)
			}
			l = d.open(t)
			defer l.Close()
			if got, _ := l.LastIndex(); got < last-1 {
				t.Errorf("%v: the log ends at %d after a crash, want at least %d", cause, got, last-1)
			}
		})
	}
}

// Appends continue for as long as the backing store has space for one of them at a time.
func TestANearlyFullBackingStoreTakesSingleAppends(t *testing.T) {
	d := newFixture(t)
	d.backingStore.onStore = func(n int) {
		d.backingStore.err = nil
		if n > 1 {
			d.backingStore.err = errFull
		}
	}
	l := d.open(t)
	defer l.Close()
	for _, e := range entryRange(1, 40) {
		must(t, l.StoreLog(e))
	}
	must(t, checkEntries(l, 1, 40))
}

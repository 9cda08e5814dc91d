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

// below is a store behind a journal. What it is asked to do may be held up, or fail.
type below struct {
	*raft.InmemStore
	err      error       // of the next changes, nil: they are made
	onStore  func(n int) // called with how many entries are stored, before they are; nil: nobody
	onDelete func()      // called before a deletion; nil: nobody
}

func (b *below) StoreLogs(entries []*raft.Log) error {
	if b.onStore != nil {
		b.onStore(len(entries))
	}
	if b.err != nil {
		return b.err
	}
	return b.InmemStore.StoreLogs(entries)
}

func (b *below) DeleteRange(lo, hi uint64) error {
	if b.onDelete != nil {
		b.onDelete()
	}
	if b.err != nil {
		return b.err
	}
	return b.InmemStore.DeleteRange(lo, hi)
}

// desk is what a log in these tests stands on.
type desk struct {
	file   journaltest.File
	below  below
	failed []error
}

func newDesk(t *testing.T) *desk {
	t.Helper()
	d := &desk{below: below{InmemStore: raft.NewInmemStore()}}
	must(t, Make(&d.file, [IDBytes]byte{1}, simCapacity))
	return d
}

func (d *desk) config() Config {
	return Config{
		File: &d.file, ID: [IDBytes]byte{1}, Below: &d.below, Passing: func(err error) bool { return errors.Is(err, errFull) },
		Failed: func(err error) { d.failed = append(d.failed, err) },
	}
}

func (d *desk) open(t *testing.T) *Log {
	t.Helper()
	l, err := Open(d.config())
	must(t, err)
	return l
}

// kill ends the process that l is in.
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

// run gives entries from one index to another.
func run(from, to uint64) (entries []*raft.Log) {
	for i := from; i <= to; i++ {
		entries = append(entries, &raft.Log{Index: i, Term: simTerm, Data: fmt.Append(nil, i)})
	}
	return entries
}

// has says whether the log holds exactly the entries from one index to another, as run makes them.
func has(l raft.LogStore, from, to uint64) error {
	first, err1 := l.FirstIndex()
	last, err2 := l.LastIndex()
	if err := errors.Join(err1, err2); err != nil || first != from || last != to {
		return fmt.Errorf("entries %d to %d, %v; want %d to %d", first, last, err, from, to)
	}
	for i := from; i <= to; i++ {
		var e raft.Log
		if err := l.GetLog(i, &e); err != nil || e.Index != i || string(e.Data) != fmt.Sprint(i) {
			return fmt.Errorf("entry %d: %v, %q, %v", i, e.Index, e.Data, err)
		}
	}
	return nil
}

func TestAnEntryKeepsAllItsFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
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
			must(t, l.GetLog(w.Index, &e))
			if !e.AppendedAt.Equal(w.AppendedAt) {
				t.Errorf("appended at %v, want %v", e.AppendedAt, w.AppendedAt)
			}
			if e.AppendedAt = w.AppendedAt; fmt.Sprint(e) != fmt.Sprint(*w) {
				t.Errorf("%+v, want %+v", e, *w)
			}
		}
		must(t, l.Close())
	})
}

// One byte is another, anywhere in what a member that ended in order has left.
func TestAFlippedByteNeverShortensTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused, mended := 0, 0
		rng := rand.New(rand.NewPCG(1, 0))
		for range 500 {
			d := newDesk(t)
			l := d.open(t)
			for i := uint64(1); i <= 5; i++ {
				must(t, l.StoreLogs(run(i, i)))
			}
			must(t, l.Close())
			at := rng.Int64N(d.file.Size())
			if rng.IntN(2) == 0 { // where something is
				at = at/blockBytes*blockBytes + rng.Int64N(marksBytes)
			}
			d.file.Flip(at, byte(1<<rng.IntN(8)))
			l, err := Open(d.config())
			if errors.Is(err, ErrDamaged) {
				refused++
				continue
			}
			must(t, err)
			if err := has(l, 1, 5); err != nil {
				t.Fatalf("byte %d: %v", at, err)
			}
			must(t, l.Close())
			mended++
		}
		if refused == 0 || mended == 0 {
			t.Errorf("%d were refused, %d did no harm", refused, mended)
		}
	})
}

// What was acknowledged is sealed soon, be it that more comes or not, and then nothing more is written.
func TestAcknowledgedAppendsAreSealedSoon(t *testing.T) {
	for name, more := range map[string]bool{"while more come": true, "when no more come": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDesk(t)
				l := d.open(t)
				defer l.Close()
				must(t, l.StoreLogs(run(1, 1)))
				end := l.tail.at
				for i := range uint64(10) {
					time.Sleep(2 * SealEvery / 10)
					if more {
						must(t, l.StoreLogs(run(2+i, 2+i)))
					}
				}
				synctest.Wait()
				m, err := readMarks(&d.file)
				if err != nil || m.sealed.at < end {
					t.Errorf("sealed up to %d, %v; want %d", m.sealed.at, err, end)
				}
				time.Sleep(time.Hour)
				if later, err := readMarks(&d.file); err != nil || later.number > m.number+1 {
					t.Errorf("marks were written %d times more in an idle hour, %v", later.number-m.number, err)
				}
			})
		})
	}
}

func TestAppendsGoOnWhileOldEntriesAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		l := d.open(t)
		defer l.Close()
		must(t, l.StoreLogs(run(1, 10)))
		d.below.onDelete = func() { must(t, l.StoreLogs(run(11, 12))) }
		must(t, l.DeleteRange(1, 5))
		must(t, has(l, 6, 12))
	})
}

// Appends are taken until the journal is full, then refused, and taken again once there is room.
func TestAFullDiskBehindTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		l := d.open(t)
		d.below.err = errFull
		n, err := uint64(0), error(nil)
		for ; err == nil && n < 100; n++ {
			err = l.StoreLogs(run(n+1, n+1))
		}
		n-- // the last was refused
		if !errors.Is(err, errFull) || n != simCapacity/blockBytes {
			t.Fatalf("after %d appends: %v", n, err)
		}
		must(t, has(l, 1, n))
		time.Sleep(time.Minute)
		synctest.Wait()
		d.below.err = nil
		must(t, l.StoreLogs(run(n+1, n+1)))
		time.Sleep(2 * RetryEvery)
		must(t, l.Close())
		l = d.open(t)
		must(t, has(l, 1, n+1))
		must(t, l.Close())
		if len(d.failed) > 0 {
			t.Errorf("failed: %v", d.failed)
		}
	})
}

// A member is killed on a full disk, and starts there: what it has acknowledged is in the journal alone.
func TestAStartOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		l := d.open(t)
		d.below.err = errFull
		must(t, l.StoreLogs(run(1, 9)))
		kill(l)
		for last := uint64(9); last < 12; last++ {
			l = d.open(t)
			must(t, has(l, 1, last))
			must(t, l.StoreLogs(run(last+1, last+1)))
			kill(l)
			d.file.LosePower(rand.New(rand.NewPCG(last, 0)))
		}
		d.below.err = nil
		l = d.open(t)
		must(t, has(l, 1, 12))
		must(t, l.Close())
	})
}

func TestMuchGoesBelowAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		l := d.open(t)
		defer l.Close()
		var steps []int
		d.below.onStore = func(n int) { steps = append(steps, n) }
		const share = simCapacity / blockBytes / FillShare
		for i := uint64(1); i <= 10*share; i++ {
			must(t, l.StoreLogs(run(i, i)))
			synctest.Wait()
		}
		if len(steps) != 10 {
			t.Errorf("%d appends went below as %v", 10*share, steps)
		}
	})
}

func TestAFailureInTheBackgroundIsToldAndIsTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		l := d.open(t)
		d.below.err = errors.New("input/output error")
		for i := uint64(1); i <= simCapacity/blockBytes/FillShare; i++ {
			must(t, l.StoreLogs(run(i, i)))
		}
		synctest.Wait()
		if len(d.failed) != 1 || !strings.Contains(d.failed[0].Error(), d.below.err.Error()) {
			t.Fatalf("told: %v", d.failed)
		}
		if err := l.StoreLogs(run(9, 9)); !errors.Is(err, d.failed[0]) {
			t.Errorf("the next append: %v", err)
		}
		_ = l.Close()
	})
}

// The journal, or the store behind it, is a copy from another time or another folder.
func TestWhatDoesNotBelongTogetherIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		change func(t *testing.T, d *desk)
		want   error
	}{
		"the store below is older": {func(t *testing.T, d *desk) { must(t, d.below.InmemStore.DeleteRange(3, 10)) }, ErrStoreDamaged},
		"the store below is newer": {func(t *testing.T, d *desk) {
			must(t, d.below.InmemStore.StoreLogs(run(11, 50)))
			must(t, d.below.InmemStore.DeleteRange(1, 30))
		}, ErrDamaged},
		"the store below has other entries": {func(t *testing.T, d *desk) {
			for _, e := range run(1, 20) {
				e.Term++
				must(t, d.below.InmemStore.StoreLog(e))
			}
		}, ErrDamaged},
		"another folder's": {func(t *testing.T, d *desk) { must(t, Make(&d.file, [IDBytes]byte{2}, simCapacity)) }, ErrForeign},
		"no journal":       {func(t *testing.T, d *desk) { d.file = journaltest.File{} }, ErrDamaged},
		"all zeros": {func(t *testing.T, d *desk) {
			_, err := d.file.WriteAt(make([]byte, ringOffset), 0)
			must(t, err)
		}, ErrDamaged},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDesk(t)
				must(t, d.below.InmemStore.StoreLogs(run(1, 5)))
				l := d.open(t)
				must(t, l.StoreLogs(run(6, 10)))
				must(t, l.Close())
				c.change(t, d)
				if l, err := Open(d.config()); !errors.Is(err, c.want) {
					t.Errorf("%v, %v; want %v", l, err, c.want)
				}
			})
		})
	}
}

func TestAClosedLogTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		l := d.open(t)
		must(t, l.Close())
		must(t, l.Close())
		for name, err := range map[string]error{"append": l.StoreLogs(run(1, 1)), "delete": l.DeleteRange(1, 1)} {
			if !errors.Is(err, ErrClosed) {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

package journal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Open recovers the journal's entries into the backing store and returns the combined log. It returns ErrDamaged if
// acknowledged entries cannot be read, ErrStoreDamaged if the backing store has lost some, and ErrForeign if the journal
// belongs to another data directory. In these cases the file is left unchanged and open.
func Open(cfg Config) (*Log, error) {
	l, err := open(cfg)
	if err != nil {
		return nil, err
	}
	go l.run()
	return l, nil
}

// open is like Open, but does not start the background goroutine.
func open(cfg Config) (*Log, error) {
	l := &Log{
		cfg: cfg, appendMu: make(chanMutex, 1), flushMu: make(chanMutex, 1), syncMu: make(chanMutex, 1),
		wake: make(chan struct{}, 1), stop: make(chan struct{}), ended: make(chan struct{}), sealPause: SealEvery,
	}
	m, err := readMarks(cfg.File)
	if err != nil {
		return nil, err
	}
	if m.id != cfg.ID {
		return nil, ErrForeign
	}
	if err := l.checkStored(m); err != nil {
		return nil, err
	}
	l.ring = ring{cfg.File, m.capacity}
	f, err := l.readRecords(m)
	if err != nil {
		return nil, err
	}
	switch err = l.storeRecovered(entriesOf(f.appends)); {
	case err == nil:
		return l, l.startEmpty(m, f.end)
	case cfg.Passing(err):
		return l, l.startWithPending(m, f)
	}
	return nil, err
}

// checkStored checks that the backing store still reaches as far as it did when the marks were written. Nothing else would
// reveal that it has lost its last entries while the journal is empty.
func (l *Log) checkStored(m marks) error {
	last, err := l.cfg.Below.LastIndex()
	if err == nil && last < m.stored {
		return fmt.Errorf("%w: it ends at entry %d, but entry %d had been stored", ErrStoreDamaged, last, m.stored)
	}
	return err
}

// recovered holds the contents of the journal at startup.
type recovered struct {
	appends []pendingAppend
	end     position // end of the last record
	ring    []byte   // the whole ring, starting at filled
}

// readRecords reads and validates the records from m.filled onwards.
func (l *Log) readRecords(m marks) (*recovered, error) {
	b, err := l.ring.read(m.filled.at)
	if err != nil {
		return nil, err
	}
	f, sealed := &recovered{end: m.filled, ring: b}, m.filled == m.sealed
	for {
		entries, end, ok := readRecord(b[f.end.at-m.filled.at:], f.end)
		if !ok {
			break
		}
		f.appends, f.end = append(f.appends, pendingAppend{entries, end}), end
		sealed = sealed || end == m.sealed
	}
	if !sealed {
		return nil, fmt.Errorf("%w: acknowledged entries cannot be read", ErrDamaged)
	}
	all := entriesOf(f.appends)
	for i, e := range all {
		if want := all[0].Index + uint64(i); e.Index != want {
			return nil, fmt.Errorf("%w: found entry %d, expected entry %d", ErrDamaged, e.Index, want)
		}
	}
	return f, nil
}

// storeRecovered writes the recovered entries to the backing store, which may already have most of them.
func (l *Log) storeRecovered(all []*raft.Log) error {
	if len(all) == 0 {
		return nil
	}
	if err := l.checkContinuity(all); err != nil {
		return err
	}
	for batch := range slices.Chunk(all, FillEntries) {
		if err := l.cfg.Below.StoreLogs(batch); err != nil {
			return fmt.Errorf("move the journal's entries to the log store: %w", err)
		}
	}
	return nil
}

// checkContinuity checks that the entries continue the backing store's log or agree with it where they overlap. If they
// do not, one of the two files is a copy from another time.
func (l *Log) checkContinuity(all []*raft.Log) error {
	first, err1 := l.cfg.Below.FirstIndex()
	last, err2 := l.cfg.Below.LastIndex()
	if err := errors.Join(err1, err2); err != nil || last == 0 {
		return err
	}
	from, to := all[0].Index, all[len(all)-1].Index
	if from > last+1 || to+1 < first {
		return fmt.Errorf("%w: it has entries %d to %d, but the log store has entries %d to %d", ErrDamaged, from, to, first, last)
	}
	common := min(to, last)
	if common < max(from, first) {
		return nil
	}
	var e raft.Log
	if err := l.cfg.Below.GetLog(common, &e); err != nil {
		return fmt.Errorf("%w: compare entry %d: %w", ErrStoreDamaged, common, err)
	}
	if want := all[common-from].Term; e.Term != want {
		return fmt.Errorf("%w: entry %d has term %d in the journal, but term %d in the log store", ErrDamaged, common, want, e.Term)
	}
	return nil
}

// startEmpty continues with an empty journal. It restarts the checksum chain from a random value, so that no stale
// record after the end can be accepted.
func (l *Log) startEmpty(m marks, end position) error {
	m.filled = position{end.at, rand.Uint32()}
	return l.start(m, m.filled)
}

// startWithPending leaves the recovered entries in the journal, because the backing store's disk is full. It rewrites
// the unsealed records and zeroes the rest of the ring. This is the only write to blocks that may hold acknowledged
// entries, and it does not change their content.
func (l *Log) startWithPending(m marks, f *recovered) error {
	// The space before filled is zeroed too, so the marks that release it must be durable first.
	if err := m.writeNext(l.ring.file); err != nil {
		return err
	}
	clear(f.ring[f.end.at-m.filled.at:])
	if err := l.ring.write(f.ring[m.sealed.at-m.filled.at:], m.sealed.at); err != nil {
		return fmt.Errorf("rewrite the journal: %w", err)
	}
	if err := l.ring.file.Sync(); err != nil {
		return fmt.Errorf("sync the journal: %w", err)
	}
	l.pending = f.appends
	return l.start(m, f.end)
}

// start writes this process's first marks as the generation after m. Everything up to end must be durable.
func (l *Log) start(m marks, end position) error {
	stored, err := l.cfg.Below.LastIndex()
	if err != nil {
		return err
	}
	m.sealed, m.stored = end, stored
	l.stored, l.checksummed = stored, m.checksummed
	if err := m.writeNext(l.ring.file); err != nil {
		return err
	}
	l.tail, l.durable, l.filled = end, end, m.filled
	l.marked, l.markedAt = m, time.Now()
	l.reread = end.at
	return l.loadBounds()
}

// loadBounds sets the first and last index of the log.
func (l *Log) loadBounds() (err error) {
	first, err1 := l.cfg.Below.FirstIndex()
	last, err2 := l.cfg.Below.LastIndex()
	if n := len(l.pending); n > 0 {
		oldest, newest := l.pending[0].entries, l.pending[n-1].entries
		last = newest[len(newest)-1].Index
		if first == 0 {
			first = oldest[0].Index
		}
	}
	l.first, l.last = first, last
	return errors.Join(err1, err2)
}

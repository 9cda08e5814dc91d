package journal

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/journal/journaltest"
	"holt/tests/tier"
)

// Each seed simulates simSteps changes to one log. Kills, power losses and failed syncs can interrupt any change or
// start. HOLT_TEST_SEEDS sets the number of seeds in thousands, and HOLT_TEST_SEED selects one to repeat.
const (
	simSteps    = 120
	simSeeds    = 60
	simCapacity = 16 * blockBytes
	simTerm     = 7
)

var (
	errKilled = errors.New("the process was killed")
	errSync   = errors.New("input/output error")
	errFull   = errors.New("no space left on device")
	// errUnsynced means that an append was written but not acknowledged.
	errUnsynced = errors.New("not synced yet")
)

// modelLog is a naive model of a log, which maps indexes to data.
type modelLog map[uint64]string

func (w modelLog) bounds() (first, last uint64) {
	for i := range w {
		if first == 0 || i < first {
			first = i
		}
		last = max(last, i)
	}
	return first, last
}

// machine simulates a disk with a journal and a backing store, and a process that can be killed at any disk operation.
type machine struct {
	rng  *rand.Rand
	file *journaltest.File

	read, durable modelLog // the backing store's visible content, and the content that survives a power loss

	left    int  // steps until the process is killed, if it is not negative
	failing bool // if the last step is a sync, it fails
	full    bool // the backing store has no free space
}

// step counts one disk operation. It returns errKilled if the process is dead.
func (m *machine) step() error {
	if m.left == 0 {
		return errKilled
	}
	if m.left > 0 {
		m.left--
	}
	return nil
}

func (m *machine) ReadAt(p []byte, at int64) (int, error) { return m.file.ReadAt(p, at) }

func (m *machine) WriteAt(p []byte, at int64) (int, error) {
	if err := m.step(); err != nil {
		return 0, err
	}
	if m.left == 0 { // The kill interrupts this write.
		p = p[:m.rng.IntN(len(p)+1)]
	}
	n, err := m.file.WriteAt(p, at)
	if m.left == 0 {
		err = errKilled
	}
	return n, err
}

func (m *machine) Sync() error {
	if err := m.step(); err != nil {
		return err
	}
	if m.left == 0 && m.failing {
		m.file.FailSync(m.rng)
		return errSync
	}
	return m.file.Sync()
}

func (m *machine) Close() error { return nil }

// transact changes the backing store. The change becomes visible before it is durable.
func (m *machine) transact(do func(modelLog)) error {
	if err := m.step(); err != nil {
		return err
	}
	if m.full {
		return errFull
	}
	do(m.read)
	if err := m.step(); err != nil {
		return err
	}
	m.durable = maps.Clone(m.read)
	return nil
}

func (m *machine) FirstIndex() (uint64, error) { first, _ := m.read.bounds(); return first, nil }
func (m *machine) LastIndex() (uint64, error)  { _, last := m.read.bounds(); return last, nil }

func (m *machine) GetLog(index uint64, out *raft.Log) error {
	data, ok := m.read[index]
	if !ok {
		return raft.ErrLogNotFound
	}
	*out = raft.Log{Index: index, Term: simTerm, Data: []byte(data)}
	return nil
}

func (m *machine) StoreLog(e *raft.Log) error { return m.StoreLogs([]*raft.Log{e}) }

func (m *machine) StoreLogs(entries []*raft.Log) error {
	return m.transact(func(w modelLog) { put(w, entries) })
}

func (m *machine) DeleteRange(lo, hi uint64) error {
	return m.transact(func(w modelLog) { cut(w, lo, hi) })
}

func put(w modelLog, entries []*raft.Log) {
	for _, e := range entries {
		w[e.Index] = string(e.Data)
	}
}

func cut(w modelLog, lo, hi uint64) {
	maps.DeleteFunc(w, func(i uint64, _ string) bool { return lo <= i && i <= hi })
}

// losePower may keep a transaction that was written and not synced.
func (m *machine) losePower() {
	m.file.LosePower(m.rng)
	if m.rng.IntN(2) == 0 {
		m.read = maps.Clone(m.durable)
	}
	m.durable = maps.Clone(m.read)
}

func (m *machine) open() (*Log, error) {
	m.durable = maps.Clone(m.read) // The real backing store syncs when it is opened.
	return open(Config{File: m, Below: m, Passing: func(err error) bool { return errors.Is(err, errFull) }, Failed: func(error) {}})
}

// sim is a machine together with the expected content of its log.
type sim struct {
	*machine
	t     *testing.T
	seed  uint64
	log   *Log
	want  modelLog   // the current content
	older []modelLog // the states since the last acknowledgement, oldest first; a power loss may revert to any of them
	made  int
	sent  map[uint64][]*raft.Log // by first index, so that lost entries can be resent unchanged, as a leader would
}

func (s *sim) fail(err error) {
	s.t.Helper()
	s.t.Fatalf("HOLT_TEST_SEED=%d repeats it: %v", s.seed, err)
}

// scheduleCrash arranges, with a probability of 1/oneIn, for the process to die within the given number of steps.
func (s *sim) scheduleCrash(oneIn, steps int) {
	s.left = -1
	if s.rng.IntN(oneIn) == 0 {
		s.left, s.failing = s.rng.IntN(steps), s.rng.IntN(3) == 0
	}
}

// start retries until the log opens, and then compares it with the model.
func (s *sim) start() {
	for tries := 1; ; tries++ {
		var err error
		s.left = -1
		if tries < generations-1 {
			s.scheduleCrash(2, 12)
		}
		s.log, err = s.open()
		if err == nil {
			break
		}
		if s.left < 0 && !errors.Is(err, errFull) {
			s.fail(fmt.Errorf("opening the log failed: %w", err))
		}
		s.full = false
		if s.rng.IntN(2) == 0 {
			s.losePower()
		}
	}
	s.left = -1
	for _, w := range s.older {
		if s.checkContents(w) == nil {
			s.want = w
		}
	}
	s.older = nil // The recovered state must be durable from now on.
	s.compare()
}

func (s *sim) checkContents(want modelLog) error {
	first, last := want.bounds()
	if f, _ := s.log.FirstIndex(); f != first {
		return fmt.Errorf("the log begins at %d, want %d", f, first)
	}
	if l, _ := s.log.LastIndex(); l != last {
		return fmt.Errorf("the log ends at %d, want %d", l, last)
	}
	for i := max(first, 1) - 1; i <= last+1; i++ {
		var e raft.Log
		err := s.log.GetLog(i, &e)
		if data, ok := want[i]; ok != (err == nil) || string(e.Data) != data {
			return fmt.Errorf("entry %d of %d to %d is %.9q, %v, want %.9q", i, first, last, e.Data, err, data)
		}
	}
	return nil
}

func (s *sim) compare() {
	if err := s.checkContents(s.want); err != nil {
		s.fail(err)
	}
}

// change returns a random operation on the log and the content expected after it.
func (s *sim) change() (do func() error, then modelLog) {
	first, last := s.want.bounds()
	then = maps.Clone(s.want)
	remove := func(lo, hi uint64) func() error {
		cut(then, lo, hi)
		return func() error { return s.log.DeleteRange(lo, hi) }
	}
	at := last + 1
	switch what := s.rng.IntN(100); {
	case what < 4 && last > 0:
		return remove(first+s.rng.Uint64N(last-first+1), last), then
	case what < 8 && last > 0:
		return remove(first, first+s.rng.Uint64N(last-first+1)), then
	case what < 10 && last > 0:
		return remove(first, last), then
	case what < 12 && last > 0: // entries are replaced
		at = first + s.rng.Uint64N(last-first+1)
	case last == 0:
		at = 1 + s.rng.Uint64N(100)
	}
	entries := s.entries(at)
	put(then, entries)
	if s.rng.IntN(4) > 0 {
		return func() error { return s.log.StoreLogs(entries) }, then
	}
	return func() error { // Append without waiting for the sync.
		if _, err := s.log.add(entries); err != nil {
			return err
		}
		return errUnsynced
	}, then
}

func (s *sim) entries(at uint64) (entries []*raft.Log) {
	if again := s.sent[at]; again != nil && s.rng.IntN(2) == 0 {
		return again
	}
	size := 20
	switch s.rng.IntN(40) {
	case 0:
		size = simCapacity / 2 // too large for the journal
	case 1, 2, 3, 4:
		size = s.rng.IntN(simCapacity / 4)
	}
	for i := range 1 + s.rng.Uint64N(3) {
		s.made++
		data := append(fmt.Appendf(nil, "%d ", s.made), bytes.Repeat([]byte{'x'}, size)...)
		entries = append(entries, &raft.Log{Index: at + i, Term: simTerm, Data: data})
	}
	s.sent[at] = entries
	return entries
}

// runBackgroundWork randomly performs one of the tasks of the log's goroutine.
func (s *sim) runBackgroundWork() {
	switch s.rng.IntN(4) {
	case 0:
		s.log.maintain()
	case 1:
		s.log.flushMu.lock()
		_ = s.log.flush() // If the flush fails, the next operation fails too.
		s.log.flushMu.unlock()
	}
}

// act changes the log once. An error means that the process has died.
func (s *sim) act() error {
	s.runBackgroundWork()
	do, then := s.change()
	err := do()
	switch {
	case err == nil:
		s.older, s.want = nil, then
	case !errors.Is(err, errFull): // A full disk leaves the log unchanged.
		s.older, s.want = append(s.older, s.want), then
	}
	if errors.Is(err, errFull) || errors.Is(err, errUnsynced) {
		return nil
	}
	return err
}

func (s *sim) runSteps() {
	for range simSteps {
		time.Sleep(time.Duration(s.rng.IntN(30)) * time.Millisecond)
		s.full = s.rng.IntN(10) == 0
		s.scheduleCrash(8, 10)
		err := s.act()
		switch {
		case err != nil || s.left >= 0 || s.rng.IntN(30) == 0: // killed
		case s.rng.IntN(30) == 0:
			close(s.log.ended)
			if err := s.log.Close(); err != nil {
				s.fail(fmt.Errorf("closing the log failed: %w", err))
			}
			s.older = nil
		default:
			s.compare()
			continue
		}
		if s.rng.IntN(2) == 0 {
			s.losePower()
		}
		s.start()
	}
}

func simulate(t *testing.T, seed uint64) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{rng: rand.New(rand.NewPCG(seed, 0)), file: &journaltest.File{}, read: modelLog{}, left: -1}
		if err := Make(m, [IDBytes]byte{}, simCapacity); err != nil {
			t.Fatal(err)
		}
		s := &sim{machine: m, t: t, seed: seed, want: modelLog{}, sent: map[uint64][]*raft.Log{}}
		s.start()
		s.runSteps()
	})
}

// The log still opens after several consecutive starts fail to sync the journal's header (the marks) and the power is then
// lost.
func TestMarksSurviveStartsThatFail(t *testing.T) {
	for seed := range uint64(200) {
		m := &machine{rng: rand.New(rand.NewPCG(seed, 0)), file: &journaltest.File{}, read: modelLog{}, left: -1}
		must(t, Make(m, [IDBytes]byte{}, simCapacity))
		for range generations - 1 {
			m.left, m.failing = 3, true // two copies and a sync
			if _, err := m.open(); !errors.Is(err, errSync) {
				t.Fatalf("seed %d: open() = %v, want errSync", seed, err)
			}
		}
		m.losePower()
		m.left = -1
		if _, err := m.open(); err != nil {
			t.Fatalf("seed %d: open() after the power loss = %v, want nil", seed, err)
		}
	}
}

// Acknowledged entries survive this sequence: a sync of the journal's header (the marks) fails, the next start reads the
// unsynced header, finds the backing store full and is killed, and then the power is lost.
func TestStartOnAFullDiskDoesNotRelyOnUnsyncedMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(300) {
			m := &machine{rng: rand.New(rand.NewPCG(seed, 0)), file: &journaltest.File{}, read: modelLog{}, left: -1}
			must(t, Make(m, [IDBytes]byte{}, simCapacity))
			l, err := m.open()
			must(t, err)
			must(t, l.StoreLogs(entryRange(1, 1)))
			must(t, l.flush())
			must(t, l.StoreLogs(entryRange(2, 2)))
			time.Sleep(2 * SealEvery)
			m.left, m.failing = 4, true // the record, two copies and a sync
			if err := l.StoreLogs(entryRange(3, 3)); !errors.Is(err, errSync) {
				t.Fatalf("seed %d: StoreLogs() = %v, want errSync", seed, err)
			}
			m.left, m.failing, m.full = 1+int(seed%10), false, true
			_, _ = m.open()
			m.losePower()
			m.left, m.full = -1, false
			l, err = m.open()
			if err != nil {
				t.Fatalf("seed %d: open() after the power loss = %v, want nil", seed, err)
			}
			if last, _ := l.LastIndex(); last < 2 {
				t.Fatalf("seed %d: after the power loss, the log ends at %d, want at least the acknowledged entry 2", seed, last)
			}
		}
	})
}

// Random appends and deletions are interrupted by kills, power losses, failed syncs and a full backing store. After
// each change and each restart, the log matches a naive model in which only unacknowledged changes may be lost.
func TestAcknowledgedDataSurvivesKillsAndPowerLosses(t *testing.T) {
	for _, seed := range tier.SeedRange(t, max(simSeeds, 1000*tier.SeedCount(t))) {
		simulate(t, seed)
	}
}

package diagnosis

import (
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"holt/raftfsm"
)

// Memory holds the timeline of the cluster and the samples of its members, as far as one member knows them. It is safe for
// concurrent use, and no method waits.
//
// The member numbers its own records, so that the others can ask for those that they lack. It also keeps copies of theirs,
// which therefore outlast a member that dies or restarts.
type Memory struct {
	self string
	now  func() time.Time
	run  string // tells this process from earlier ones of the same member

	mu       sync.Mutex // guards the fields below
	sequence uint64     // the number of the latest own record
	events   []event    // sorted by Last
	samples  map[string]*sampleRing

	firstTerm uint64                 // the term of the first leader that this process has seen
	members   []raftfsm.MemberStatus // the membership when the member was last seen to be up to date
	backups   event                  // the current series of successes or of failures
}

// NewMemory returns the Memory of the member self, which reads its wall clock with now.
func NewMemory(self string, now func() time.Time) *Memory {
	return &Memory{self: self, now: now, run: rand.Text(), samples: map[string]*sampleRing{}}
}

// cursor says which own records of a member another member has received.
type cursor struct {
	Run      string
	Sequence uint64
}

// records is what one member sends to another. Like Facts, it is sent as JSON.
type records struct {
	Cursor  cursor
	Now     time.Time
	Events  []event
	Samples map[string][]sample
}

// recordsAfter returns the own records that follow a cursor. For a caller that has never heard from this process, it adds all
// copied events, and the copied samples of the members for which relay returns true.
func (m *Memory) recordsAfter(after cursor, relay func(member string) bool) *records {
	r := &records{Now: m.now(), Samples: map[string][]sample{}}
	first := after.Run != m.run
	m.mu.Lock()
	defer m.mu.Unlock()
	r.Cursor = cursor{m.run, m.sequence}
	for _, e := range m.events {
		if first || e.sequence > after.Sequence {
			r.Events = append(r.Events, e)
		}
	}
	for member, ring := range m.samples {
		if member != m.self && !(first && relay(member)) {
			continue
		}
		for _, s := range ring {
			if s.recentAt(slotAt(r.Now)) && (first || s.sequence > after.Sequence) {
				r.Samples[member] = append(r.Samples[member], s)
			}
		}
	}
	return r
}

// merge adds the records of another member, whose clock is ahead by offset.
func (m *Memory) merge(r *records, offset time.Duration) {
	shift := int64(offset.Round(SampleInterval) / SampleInterval)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range r.Events {
		if slices.Contains(timelineKinds, e.Kind) { // A later release may have more.
			m.mergeEvent(e)
		}
	}
	for member, samples := range r.Samples {
		for _, s := range samples {
			s.Slot -= shift
			m.mergeSample(member, s)
		}
	}
}

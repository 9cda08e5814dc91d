package diagnosis

import (
	"maps"
	"math"
	"slices"
	"time"

	"holt/httpapi/wire"
	"holt/raftfsm"
)

const (
	// SampleInterval is the time that one sample covers.
	SampleInterval = 5 * time.Second
	// keptSamples is the number of samples of each member, which cover 15 minutes.
	keptSamples = 180
	// maxSampledMembers leaves room for members that have recently been removed.
	maxSampledMembers = 2 * raftfsm.MaxMembers
)

// Counters holds the totals of a member since its process started.
type Counters struct {
	HTTP      Traffic
	ZooKeeper *Traffic // nil if the member has no such port
	// Current means that the member has a leader and has caught up. Otherwise it may be applying old transactions.
	Current      bool
	Transactions uint64
}

// Traffic holds the totals of one protocol.
type Traffic struct {
	Requests, Errors uint64
	// Timed is the number of requests that have a latency. Buckets maps a latency in seconds to the number of those that did
	// not exceed it.
	Timed   uint64
	Buckets map[float64]uint64
}

// sample describes one interval of one member.
type sample struct {
	// Slot is the end of the interval, counted in intervals since the Unix epoch. It is 0 in an unused element of a ring.
	Slot         int64
	HTTP         rates
	ZooKeeper    *rates   `json:",omitempty"`
	Transactions *float64 `json:",omitempty"`

	sequence uint64 // 0 in a copy of another member's record
}

// rates describes the requests of one protocol in one interval. The percentiles are 0 if no request had a latency.
type rates struct {
	Requests, Errors, P50Ms, P99Ms float64 `json:",omitempty"`
}

// sampleRing is indexed by the slot modulo its length. It has two spare elements, because a member whose clock is slightly ahead
// may send a sample before its slot has ended here.
type sampleRing [keptSamples + 2]sample

func (r *sampleRing) at(slot int64) *sample { return &r[uint64(slot)%uint64(len(r))] }

// slotAt returns the latest slot that has ended at t.
func slotAt(t time.Time) int64 { return t.UnixMilli() / SampleInterval.Milliseconds() }

func slotEnd(slot int64) time.Time { return time.UnixMilli(slot * SampleInterval.Milliseconds()) }

func (s *sample) recentAt(slot int64) bool { return s.Slot > slot-keptSamples && s.Slot <= slot+2 }

// newSample returns the rates between two readings of one process.
func newSample(slot int64, before, after *Counters, elapsed time.Duration) sample {
	s := sample{Slot: slot, HTTP: newRates(&before.HTTP, &after.HTTP, elapsed)}
	if before.ZooKeeper != nil && after.ZooKeeper != nil {
		s.ZooKeeper = new(newRates(before.ZooKeeper, after.ZooKeeper, elapsed))
	}
	if before.Current && after.Current {
		s.Transactions = new(perSecond(after.Transactions-before.Transactions, elapsed))
	}
	return s
}

func newRates(before, after *Traffic, elapsed time.Duration) rates {
	return rates{
		Requests: perSecond(after.Requests-before.Requests, elapsed), Errors: perSecond(after.Errors-before.Errors, elapsed),
		P50Ms: percentileMs(0.5, before, after), P99Ms: percentileMs(0.99, before, after),
	}
}

func perSecond(n uint64, elapsed time.Duration) float64 {
	return math.Round(100*float64(n)/elapsed.Seconds()) / 100
}

// percentileMs interpolates within a bucket, as Prometheus does. Beyond the last bucket, it returns that bucket's bound.
func percentileMs(q float64, before, after *Traffic) float64 {
	rank := q * float64(after.Timed-before.Timed)
	if rank == 0 {
		return 0
	}
	var seconds, below float64
	for _, bound := range slices.Sorted(maps.Keys(after.Buckets)) {
		within := float64(after.Buckets[bound] - before.Buckets[bound])
		if within >= rank {
			seconds += (bound - seconds) * (rank - below) / (within - below)
			break
		}
		seconds, below = bound, within
	}
	return math.Ceil(seconds*1e6-1e-6) / 1e3 // Rounding up to microseconds keeps it above 0.
}

// sampled adds an own sample, and forgets the members that have no recent one.
func (m *Memory) sampled(s sample) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sequence++
	s.sequence = m.sequence
	maps.DeleteFunc(m.samples, func(_ string, ring *sampleRing) bool {
		return !slices.ContainsFunc(ring[:], func(old sample) bool { return old.recentAt(s.Slot) })
	})
	m.mergeSample(m.self, s)
}

// mergeSample adds a sample, unless it is a copy of one that is already known. The caller holds m.mu.
func (m *Memory) mergeSample(member string, s sample) {
	if !s.recentAt(slotAt(m.now())) {
		return
	}
	ring := m.samples[member]
	if ring == nil {
		if len(m.samples) >= maxSampledMembers && member != m.self {
			return
		}
		ring = new(sampleRing)
		m.samples[member] = ring
	}
	if known := ring.at(s.Slot); known.Slot != s.Slot || s.sequence != 0 {
		*known = s
	}
}

// series returns the samples of the given members, followed by those of former members.
func (m *Memory) series(members []string) *wire.Samples {
	last := slotAt(m.now())
	all := &wire.Samples{End: slotEnd(last).UTC(), IntervalMs: SampleInterval.Milliseconds(), Members: []wire.MemberSamples{}}
	m.mu.Lock()
	defer m.mu.Unlock()
	former := slices.DeleteFunc(slices.Sorted(maps.Keys(m.samples)), func(name string) bool { return slices.Contains(members, name) })
	for _, name := range slices.Concat(members, former) {
		all.Members = append(all.Members, memberSeries(name, m.samples[name], last))
	}
	return all
}

// memberSeries converts a ring, which may be nil. The result shares nothing mutable with it.
func memberSeries(name string, ring *sampleRing, last int64) wire.MemberSamples {
	out := wire.MemberSamples{ID: name, HTTP: *newTrafficSeries(), Transactions: make(wire.Series, keptSamples)}
	for i := 0; ring != nil && i < keptSamples; i++ {
		slot := last - keptSamples + 1 + int64(i)
		s := ring.at(slot)
		if s.Slot != slot {
			continue
		}
		out.Transactions[i] = s.Transactions
		s.HTTP.storeAt(&out.HTTP, i)
		if s.ZooKeeper != nil {
			if out.ZooKeeper == nil {
				out.ZooKeeper = newTrafficSeries()
			}
			s.ZooKeeper.storeAt(out.ZooKeeper, i)
		}
	}
	return out
}

func newTrafficSeries() *wire.TrafficSamples {
	empty := func() wire.Series { return make(wire.Series, keptSamples) }
	return &wire.TrafficSamples{Requests: empty(), Errors: empty(), P50Ms: empty(), P99Ms: empty()}
}

func (r rates) storeAt(t *wire.TrafficSamples, i int) {
	t.Requests[i], t.Errors[i] = &r.Requests, &r.Errors
	if r.P50Ms != 0 {
		t.P50Ms[i], t.P99Ms[i] = &r.P50Ms, &r.P99Ms
	}
}

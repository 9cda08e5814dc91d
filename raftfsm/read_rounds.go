package raftfsm

import (
	"context"
	"sync"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm/command"
)

const (
	// minOverlappingRound is the duration from which rounds overlap. Below it, they would cost more CPU time than they save
	// in waiting.
	minOverlappingRound = 800 * time.Microsecond
	// immediateRounds is the number of rounds that may be in flight before further ones are spaced out.
	immediateRounds = 4
	// spacedRounds is the number of further rounds that may begin, at even intervals, within the duration of one. Without the
	// intervals, a burst of readers would use up all rounds at once, and the next reader would wait for a whole round.
	spacedRounds = 8
	// roundMemory is the shortest time for which the duration of a round is remembered.
	roundMemory = 10 * time.Second
)

// rounds batches read index requests, so that one round serves all readers that were waiting when it began. A read that
// arrives during a round waits for the next one, because the current result may predate the read.
//
// Across a network, the next round does not wait for the current one to end. Only the shortest recent round counts as evidence
// of a network, because load alone makes many rounds slow. These times decide when a round begins, and never which readers it
// serves.
type rounds struct {
	ask   func(ctx context.Context) (index uint64, err error)
	ctx   context.Context // cancels all rounds
	spawn func(func())

	mu        sync.Mutex    // guards the fields below
	runners   int           // the goroutines in run
	inFlight  int           // the rounds that have begun and not ended
	lastBegun time.Time     // when the latest round began
	shortest  recentMinimum // the durations of the rounds since the last failure
	closed    bool
	next      *round // the round that new readers join, or nil if none is waiting
}

type round struct {
	done  chan struct{}
	begun time.Time
	index uint64
	err   error
}

// index returns a read index that was requested after the call began.
func (rs *rounds) index(ctx context.Context) (uint64, error) {
	rs.mu.Lock()
	if rs.closed {
		rs.mu.Unlock()
		return 0, command.ErrShuttingDown
	}
	if rs.next == nil {
		rs.next = &round{done: make(chan struct{})}
		if rs.runners < rs.maxRunners() {
			rs.runners++
			rs.spawn(rs.run)
		}
	}
	r := rs.next
	rs.mu.Unlock()
	select {
	case <-r.done:
		return r.index, r.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// close prevents new requests. A running round ends when rs.ctx is canceled.
func (rs *rounds) close() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.closed = true
}

// maxRunners returns the number of rounds that may be in flight. The caller holds rs.mu.
func (rs *rounds) maxRunners() int {
	if rs.shortest.value < minOverlappingRound {
		return 1
	}
	return immediateRounds + spacedRounds
}

// run performs rounds until no reader is waiting, or until there are too many runners.
func (rs *rounds) run() {
	for r := rs.begin(); r != nil; r = rs.begin() {
		ctx, cancel := context.WithTimeout(rs.ctx, roundTimeout)
		r.index, r.err = rs.ask(ctx)
		cancel()
		rs.end(r)
	}
}

// begin waits until the next round is due, and closes it to further readers. It returns nil if the runner must exit.
func (rs *rounds) begin() *round {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for rs.next != nil && rs.runners <= rs.maxRunners() {
		pause := rs.shortest.value/spacedRounds - time.Since(rs.lastBegun)
		if rs.inFlight < immediateRounds || pause <= 0 || rs.ctx.Err() != nil {
			r := rs.next
			rs.next = nil
			r.begun = time.Now()
			rs.lastBegun = r.begun
			rs.inFlight++
			return r
		}
		rs.mu.Unlock()
		background.Sleep(rs.ctx, pause)
		rs.mu.Lock()
	}
	rs.runners--
	return nil
}

// end records the duration of a round and wakes its readers.
func (rs *rounds) end(r *round) {
	defer close(r.done)
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.inFlight--
	if r.err == nil {
		rs.shortest.record(time.Since(r.begun))
	} else {
		rs.shortest = recentMinimum{} // One round at a time is enough to wait for a leader.
	}
}

// recentMinimum tracks the shortest duration of the last two periods of roundMemory in which any was recorded.
type recentMinimum struct {
	value   time.Duration // the minimum of both periods, or 0 if nothing has been recorded
	current time.Duration // the minimum of the current period
	since   time.Time     // when the current period began
}

func (m *recentMinimum) record(d time.Duration) {
	switch now := time.Now(); {
	case m.since.IsZero():
		*m = recentMinimum{value: d, current: d, since: now}
	case now.Sub(m.since) >= roundMemory:
		*m = recentMinimum{value: min(m.current, d), current: d, since: now}
	default:
		m.value = min(m.value, d)
		m.current = min(m.current, d)
	}
}

package diagnosis

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holt/httpapi/wire"
	"holt/internal/base/background"
)

const (
	// copyEvery is the interval at which a member copies the others' records. If a member dies, those of at most that long are lost.
	copyEvery = 10 * time.Second
	// copyPause is how long a copy serves further callers, however many there are.
	copyPause = 250 * time.Millisecond
	// A member that has had no leader for quorumLossAfter, which is longer than an election, has lost the quorum.
	quorumLossAfter  = 3 * time.Second
	quorumCheckEvery = 500 * time.Millisecond
)

// TopicRecords begins the topics of Node.Inspect that Collector.Answer handles. The rest of the topic is its argument.
const TopicRecords = "records "

// recordsRequest is sent as JSON.
type recordsRequest struct {
	From  string
	After cursor
}

// Collector fills a Memory with this member's samples and expired sessions, and with the records of the other members. It
// implements httpapi.Activity.
type Collector struct {
	memory *Memory
	node   Node
	// responsive holds the members that responded to the latest round.
	responsive atomic.Pointer[[]string]

	turn     chan struct{} // holds a value during a round of copying, and guards the fields below
	copied   time.Time     // the end of the latest round
	cursors  map[string]cursor
	expiries expiryScanner
}

// NewCollector returns a Collector that takes no samples until Run is called.
func NewCollector(memory *Memory, node Node) *Collector {
	c := &Collector{memory: memory, node: node, turn: make(chan struct{}, 1)}
	c.responsive.Store(&[]string{})
	return c
}

// Run samples the counters that read returns and copies the other members' records, until ctx is done.
func (c *Collector) Run(ctx context.Context, read func() Counters) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.takeSamples(ctx, read) })
	wg.Go(func() { c.watchQuorum(ctx) })
	for {
		c.copyRecords(ctx)
		if !background.Sleep(ctx, copyEvery) {
			return
		}
	}
}

// watchQuorum records the periods without a quorum while they last.
func (c *Collector) watchQuorum(ctx context.Context) {
	var lost time.Time
	for {
		switch status := c.node.Status(); {
		case status.Leader != "" || status.Term <= 1 || !c.node.IsMember(): // A new cluster has not had a quorum yet.
			lost = time.Time{}
		case lost.IsZero():
			lost = c.memory.now()
		case c.memory.now().Sub(lost) >= quorumLossAfter:
			c.memory.lacksQuorum(lost)
		}
		if !background.Sleep(ctx, quorumCheckEvery) {
			return
		}
	}
}

// takeSamples reads the counters at the end of each slot, so that the samples of all members cover the same intervals.
func (c *Collector) takeSamples(ctx context.Context, read func() Counters) {
	// The first sample counts from the beginning of its slot, because a rate that is extrapolated from a moment could be a spike.
	started := c.memory.now()
	before, readAt := read(), time.Now().Add(-started.Sub(slotEnd(slotAt(started))))
	for {
		now := c.memory.now()
		slot := slotAt(now) + 1
		if !background.Sleep(ctx, slotEnd(slot).Sub(now)+time.Millisecond) {
			return
		}
		after, elapsed := read(), time.Since(readAt)
		readAt = readAt.Add(elapsed)
		if slotAt(c.memory.now()) == slot { // Otherwise the process was suspended or the clock was set, which leaves a gap.
			c.memory.sampled(newSample(slot, &before, &after, max(elapsed, SampleInterval/2)))
		}
		before = after
	}
}

// copyRecords asks all other members at once for their new records, unless that has just been done.
func (c *Collector) copyRecords(ctx context.Context) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return
	}
	if time.Since(c.copied) < copyPause {
		return
	}
	state, err := c.node.State()
	members := c.node.Status().Members
	if err == nil {
		c.memory.observed(members, c.expiries.scan(state.Sessions.NewestEnded()))
	}
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	received := make([]*records, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		if m.Name != c.memory.self {
			wg.Go(func() { received[i] = c.copyFrom(ctx, m.Name) })
		}
	}
	wg.Wait()
	if errors.Is(ctx.Err(), context.Canceled) { // The caller has left, which says nothing about the members.
		return
	}
	responsive, cursors := []string{c.memory.self}, map[string]cursor{}
	for i, m := range members {
		cursors[m.Name] = c.cursors[m.Name]
		if r := received[i]; r != nil {
			responsive, cursors[m.Name] = append(responsive, m.Name), r.Cursor
		}
	}
	c.responsive.Store(&responsive)
	c.cursors, c.copied = cursors, time.Now()
}

// copyFrom merges the new records of one member and returns them, or nil if it did not respond.
func (c *Collector) copyFrom(ctx context.Context, member string) *records {
	argument, _ := json.Marshal(recordsRequest{c.memory.self, c.cursors[member]}) // Strings and numbers always encode.
	b, err := c.node.Inspect(ctx, member, TopicRecords+string(argument))
	arrived := c.memory.now()
	var r records
	if err != nil || json.Unmarshal(b, &r) != nil {
		return nil
	}
	c.memory.merge(&r, r.Now.Sub(arrived))
	return &r
}

// Answer returns the records that another member asks for. Of the copied samples, it passes on only those that the caller
// cannot get from their source: the caller's own from before a restart, and those of silent and former members.
func (c *Collector) Answer(argument string) ([]byte, error) {
	var request recordsRequest
	if err := json.Unmarshal([]byte(argument), &request); err != nil {
		return nil, fmt.Errorf("invalid request for records: %w", err)
	}
	responsive := *c.responsive.Load()
	relay := func(member string) bool { return member == request.From || !slices.Contains(responsive, member) }
	return json.Marshal(c.memory.recordsAfter(request.After, relay))
}

// members returns the names of all members, and of those that did not respond to the latest round.
func (c *Collector) members() (all, silent []string) {
	responsive, silent := *c.responsive.Load(), []string{}
	for _, m := range c.node.Status().Members {
		all = append(all, m.Name)
		if !slices.Contains(responsive, m.Name) {
			silent = append(silent, m.Name)
		}
	}
	return all, silent
}

// Timeline implements httpapi.Activity.
func (c *Collector) Timeline(ctx context.Context, detailed bool) *wire.Timeline {
	c.copyRecords(ctx)
	_, silent := c.members()
	return &wire.Timeline{Entries: c.memory.timeline(detailed), Silent: silent}
}

// Samples implements httpapi.Activity.
func (c *Collector) Samples(ctx context.Context) *wire.Samples {
	c.copyRecords(ctx)
	all, silent := c.members()
	samples := c.memory.series(all)
	samples.Silent = silent
	return samples
}

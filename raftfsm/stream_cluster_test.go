package raftfsm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/tests/properties"
	"holt/tests/tier"
)

// The size of one run with streams.
const (
	streamSeeds         = 3
	streamFaultDuration = 3 * time.Second // for each of two rounds
	streamReaders       = 8
	streamHolders       = 4
	streamWriters       = 5
)

// Clients record the events of streams and session watches while members crash, restart, are partitioned and receive
// snapshots. Package properties compares the recordings with the committed transactions, to detect missing, repeated or
// reordered events.
func TestStreamsKeepTheirGuaranteesUnderFaults(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	for _, seed := range tier.Seeds(t, streamSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			cfg := raftfsmtest.Config{SnapshotBytes: historySnapshot, Network: raftfsmtest.RandomNetwork(seed)}
			withServedCluster(t, cfg, func(t *testing.T, c *servedCluster) { readAll(t, c, seed) })
		})
	}
}

func readAll(t *testing.T, c *servedCluster, seed uint64) {
	r := &streamWorkload{c: c}
	rng := func(k int) *rand.Rand { return rand.New(rand.NewPCG(seed, uint64(k))) }
	for k := range streamWriters {
		r.mutators.Go(func() { r.write(rng(10 + k)) })
	}
	for k := range streamReaders {
		r.readers.Go(func() { r.readMany(rng(30+k), k%4 == 0) })
	}
	for k := range streamHolders {
		r.mutators.Go(func() { r.hold(rng(50+k), seed) })
	}
	faults := rng(1)
	for round := range 2 {
		ctx, cancel := context.WithTimeout(context.Background(), streamFaultDuration)
		injectRandomFaults(ctx, c.Cluster, faults)
		cancel()
		leader := c.repair()
		if round == 0 {
			forceSnapshotTransfer(c, leader)
		}
	}
	time.Sleep(time.Second)
	r.finish(t)
}

// forceSnapshotTransfer partitions a follower until the leader has compacted its log past the follower's position and past any
// entries in flight.
func forceSnapshotTransfer(c *servedCluster, leader int) {
	f := c.Followers()[0]
	c.Isolate(f)
	last := c.Node(f).Stats().LastIndex
	c.Eventually("the leader compacts its log", func() bool {
		l := c.Leader()
		first, err := c.Disk(max(l, 0)).FirstIndex()
		return err == nil && l >= 0 && l != f && first > last+inFlight
	})
	before := c.SnapshotReads(f)
	c.Heal()
	c.Eventually("a snapshot being installed", func() bool { return c.SnapshotReads(f) > before })
	c.WaitReady()
}

// inFlight is the maximum number of entries in flight to a partitioned member.
const inFlight = 3 * 64

// flood writes until all earlier records are evicted from the event buffer.
func flood(t *testing.T, c *servedCluster, through int) {
	t.Helper()
	long := path("/" + strings.Repeat("x", 4000))
	mustPropose(t, c.Cluster, through, znode.PutOp(long, ""))
	ops := make([]znode.Op, znode.BatchOps)
	for i := range ops {
		ops[i] = znode.SetOp(long, "")
	}
	for range znode.MaxEventBufferBytes/(len(ops)*len(long.String())) + 2 {
		mustPropose(t, c.Cluster, through, ops...)
		time.Sleep(100 * time.Millisecond) // Let the active readers keep up.
	}
}

// expectedResets tracks streams that must be reset a known number of times.
type expectedResets struct {
	*streamWorkload
	t      *testing.T
	resets map[*properties.Recording]int
}

// begin subscribes on member i and returns a function that starts reading.
func (s *expectedResets) begin(i int, f properties.Filter, from znode.Zxid, resets int) (read func()) {
	s.t.Helper()
	rec := s.add(f)
	s.resets[rec] = resets
	sub, err := s.c.hubs[i].Load().Subscribe(watch.Filter(f), from)
	if err != nil {
		s.t.Fatalf("Subscribe(%v, %d) on %s = %v, want nil", f, from, s.c.Name(i), err)
	}
	rec.Resume(from, s.c.Name(i))
	never := time.Now().Add(time.Hour)
	return func() {
		s.readers.Go(func() { s.follow(rec, rand.New(rand.NewPCG(1, 1)), sub, false, never, never) })
	}
}

// check verifies the guarantees of all streams and counts their resets.
func (s *expectedResets) check() {
	s.t.Helper()
	s.finish(s.t)
	for rec, want := range s.resets {
		n := 0
		for _, step := range rec.Steps {
			if step.Kind == properties.Reset {
				n++
			}
		}
		if n != want {
			s.t.Errorf("%s was reset %d times, want %d; first steps: %v", rec.Name, n, want, rec.Steps[:min(len(rec.Steps), 5)])
		}
	}
}

// A stream that stalls until its events are evicted, or that is resumed too late, receives one reset and continues.
// Streams that keep up receive none. The same holds on a member that received a snapshot.
func TestAStreamBehindTheEventBufferIsReset(t *testing.T) {
	tier.Slow(t)
	withServedCluster(t, raftfsmtest.Config{SnapshotBytes: 64 << 10}, func(t *testing.T, c *servedCluster) {
		leader, f := c.Leader(), c.Followers()
		s := &expectedResets{&streamWorkload{c: c}, t, map[*properties.Recording]int{}}
		few := func() (last znode.Zxid) {
			for i := range 20 {
				last = mustPropose(t, c.Cluster, leader, znode.PutOp(path("/a"), fmt.Sprint(i))).Zxid
			}
			return last
		}
		few()
		old := few()
		c.Converge() // Otherwise the streams would start from the queue instead of the event buffer.
		filters := []properties.Filter{
			{Paths: []znode.Path{znode.Root}, Recursive: true, Data: true},
			{Paths: []znode.Path{path("/a")}, Data: true, Children: true},
		}
		var waiting []func()
		for _, filter := range filters {
			for i := range c.Len() {
				waiting = append(waiting, s.begin(i, filter, old-10, 1))
			}
			s.begin(leader, filter, old-10, 0)()
			s.begin(f[0], filter, old-10, 0)()
			s.begin(f[1], filter, old+1, 1)() // The member is partitioned before it reaches this zxid.
		}
		time.Sleep(time.Second)
		c.Isolate(f[1])
		flood(t, c, leader)
		catchUpFromSnapshot(t, c, leader, f[1])
		floors := c.truth().Floors
		floor := floors[len(floors)-1].Zxid
		for _, filter := range filters {
			for i := range c.Len() {
				s.begin(i, filter, old, 1)()
				s.begin(i, filter, floor-1, 1)()
				s.begin(i, filter, floor, 0)()
				s.begin(i, filter, floor+100, 0)()
				s.begin(i, filter, c.truth().Last+10, 0)()
			}
		}
		for _, read := range waiting {
			read()
		}
		few()
		s.check()
	})
}

// catchUpFromSnapshot writes until the log is compacted past a partitioned follower, and then lets it catch up from a
// snapshot.
func catchUpFromSnapshot(t *testing.T, c *servedCluster, leader, f int) {
	t.Helper()
	for last, first := c.Node(f).Stats().LastIndex, uint64(0); first <= last+1; {
		mustPropose(t, c.Cluster, leader, znode.PutOp(path("/a"), strings.Repeat("x", 1000)))
		var err error
		if first, err = c.Disk(leader).FirstIndex(); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(20 * time.Second) // Let the appends in flight time out.
	before := c.SnapshotReads(f)
	c.Heal()
	c.Converge()
	if c.SnapshotReads(f) == before {
		t.Error("the follower caught up without a snapshot, but the test needs one")
	}
}

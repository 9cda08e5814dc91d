package diagnosis_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/wire"
	"holt/internal/member/diagnosis"
	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
)

// requestRate is the number of requests per second that every member of an observedCluster serves while it runs.
const requestRate = 40

// observedCluster is a simulated cluster in which every member has a Collector.
type observedCluster struct {
	*raftfsmtest.Cluster
	t          *testing.T
	memories   [raftfsmtest.MaxMembers]atomic.Pointer[diagnosis.Memory]
	collectors [raftfsmtest.MaxMembers]atomic.Pointer[diagnosis.Collector]
	skew       [raftfsmtest.MaxMembers]atomic.Int64
}

func observe(t *testing.T, scenario func(*observedCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &observedCluster{t: t}
		c.Cluster = raftfsmtest.New(t, raftfsmtest.Config{Attach: c.attach})
		c.WaitReady()
		time.Sleep(21 * time.Second)
		scenario(c)
	})
}

func (c *observedCluster) attach(member int) raftfsmtest.Attachment {
	var collector atomic.Pointer[diagnosis.Collector]
	now := func() time.Time { return time.Now().Add(time.Duration(c.skew[member].Load())) }
	memory := diagnosis.NewMemory(fmt.Sprintf("m%d", member), now)
	ctx, cancel := context.WithCancel(context.Background())
	return raftfsmtest.Attachment{
		Elected: memory.Elected, Reconfigured: memory.Reconfigured, Closed: cancel,
		Inspect: func(_ context.Context, topic string) ([]byte, error) {
			if collector.Load() == nil {
				return nil, errors.New("starting")
			}
			return collector.Load().Answer(strings.TrimPrefix(topic, diagnosis.TopicRecords))
		},
		Opened: func(n *raftfsm.Node) {
			collector.Store(diagnosis.NewCollector(memory, n))
			c.memories[member].Store(memory)
			c.collectors[member].Store(collector.Load())
			started := time.Now()
			go collector.Load().Run(ctx, func() diagnosis.Counters {
				return diagnosis.Counters{HTTP: diagnosis.Traffic{Requests: uint64(requestRate * time.Since(started).Seconds())}}
			})
		},
	}
}

// summaries returns a member's timeline entries of the given kinds, the newest first.
func (c *observedCluster) summaries(member int, kinds ...wire.TimelineKind) (all []string) {
	time.Sleep(time.Second)
	for _, e := range c.collectors[member].Load().Timeline(c.t.Context(), true).Entries {
		if slices.Contains(kinds, e.Kind) {
			all = append(all, e.Summary)
		}
	}
	return all
}

// shape draws the requests of one member as another reports them: "#" for the full rate, "-" for less, "!" for more, and " "
// for no sample. It omits the time before the first sample.
func (c *observedCluster) shape(reporter, member int) string {
	all := c.collectors[reporter].Load().Samples(c.t.Context()).Members
	i := slices.IndexFunc(all, func(m wire.MemberSamples) bool { return m.ID == c.Name(member) })
	var shape strings.Builder
	for _, rate := range all[i].HTTP.Requests {
		switch {
		case rate == nil:
			shape.WriteByte(' ')
		case math.Abs(*rate-requestRate) < 0.5:
			shape.WriteByte('#')
		case *rate < requestRate:
			shape.WriteByte('-')
		default:
			shape.WriteByte('!')
		}
	}
	return strings.TrimLeft(shape.String(), " ")
}

// After the leader has crashed and returned a minute later, every member's timeline lists both elections once, and
// dates the second within ten seconds of the crash.
func TestAllMembersShowEachElectionOnceAndAtItsTime(t *testing.T) {
	observe(t, func(c *observedCluster) {
		first := c.Leader()
		crashed := time.Now()
		c.Crash(first)
		second := c.WaitLeader(first)
		time.Sleep(time.Minute)
		c.Start(first) // The member has lost its timeline, and learns of the second leader a minute late.
		time.Sleep(15 * time.Second)
		for member := range c.Len() {
			entries := c.collectors[member].Load().Timeline(c.t.Context(), true).Entries
			if len(entries) != 2 || entries[0].Member != c.Name(second) || entries[1].Member != c.Name(first) {
				t.Fatalf("member %d has the timeline %+v, want the elections of %s and %s", member, entries, c.Name(second), c.Name(first))
			}
			if late := entries[0].Time.Sub(crashed); late < 0 || late > 10*time.Second {
				t.Errorf("member %d dates the election %v after the crash, want 0 to 10s", member, late)
			}
		}
	})
}

// The timeline lists a member's demotion, promotion and removal. A member that restarts and replays the Raft log shows
// the same entries as the leader, without duplicates.
func TestMembershipChangesAppearOnceAlthoughTheyAreReplayed(t *testing.T) {
	observe(t, func(c *observedCluster) {
		leader, absent, changed := c.Leader(), c.Followers()[0], c.Followers()[1]
		name := c.Name(changed)
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		check(c.Node(leader).AddMember(c.t.Context(), c.Spec(changed, false)))
		check(c.Node(leader).AddMember(c.t.Context(), c.Spec(changed, true)))
		check(c.Node(leader).RemoveMember(c.t.Context(), name))
		c.Restart(absent)
		time.Sleep(30 * time.Second)
		got := c.summaries(leader, wire.TimelineMembership)
		if len(got) < 3 || got[0] != name+" was removed from the cluster" || got[1] != name+" became a voter" || got[len(got)-1] != name+" became an observer" {
			t.Errorf("the changes are %q, want the removal, promotion and demotion of %s, the newest first", got, name)
		}
		if replayed := c.summaries(absent, wire.TimelineMembership); !slices.Equal(replayed, got) || len(slices.Compact(slices.Clone(got))) != len(got) {
			t.Errorf("the member that restarted has %q, and the leader %q; want the same entries without duplicates", replayed, got)
		}
	})
}

// A member still shows the timeline events and load samples of a peer that has crashed, and lists the two peers that do
// not respond.
func TestASurvivingMemberKeepsTheEventsAndSamplesOfUnreachableMembers(t *testing.T) {
	observe(t, func(c *observedCluster) {
		for range 3 {
			c.memories[1].Load().BackupFailed(errors.New("the bucket is gone"))
			time.Sleep(11 * time.Second)
		}
		c.Crash(1)
		c.Freeze(2)
		defer c.Thaw(2)
		time.Sleep(time.Minute)
		want := []string{"3 backup attempts failed on " + c.Name(1) + ": the bucket is gone"}
		if got := c.summaries(0, wire.TimelineBackupFailure); !slices.Equal(got, want) {
			t.Errorf("the failures are %q, want %q", got, want)
		}
		if got := c.collectors[0].Load().Timeline(c.t.Context(), true).Silent; len(got) != 2 {
			t.Errorf("the silent members are %q, want two", got)
		}
		if got := c.shape(0, 1); !strings.Contains(got, "########") || !strings.HasSuffix(got, strings.Repeat(" ", 12)) {
			t.Errorf("the samples of the dead member are %q, want its load and then a gap", got)
		}
	})
}

// A member crashes and restarts 33 seconds later with a clock that is an hour ahead. As both it and a peer report them,
// its request rates show a gap, one partial interval and then the full rate, but never a higher rate.
func TestARestartLeavesAGapAndNoSpikeInAMembersLoadSamples(t *testing.T) {
	observe(t, func(c *observedCluster) {
		c.Crash(2)
		c.skew[2].Store(int64(time.Hour)) // The member's clock is wrong after the restart.
		time.Sleep(33 * time.Second)
		c.Start(2)
		time.Sleep(30 * time.Second)
		for _, reporter := range []int{0, 2} {
			got := c.shape(reporter, 2)
			parts := strings.Fields(got)
			if len(parts) != 2 || strings.Contains(got, "!") || !strings.Contains(parts[0], "##") || !strings.HasPrefix(parts[1], "-####") {
				t.Errorf("member %d reports %q, want the load before the restart, a gap, a partial interval and the full rate", reporter, got)
			}
		}
	})
}

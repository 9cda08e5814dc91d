package raftfsm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// selfRepairLimit is how long after the end of all faults a write must succeed.
const selfRepairLimit = 40 * time.Second

// Random faults strike during leadership transfers, removals, demotions and restores. Afterwards writes resume, each
// voter can be made the leader, and no leader has logged that it was stuck. Running members are never restarted,
// because that would hide a fault that is only in memory.
func TestEveryVoterLeadsAfterFaultsDuringMaintenance(t *testing.T) {
	tier.Slow(t)
	var longest time.Duration
	for _, seed := range tier.Seeds(t, 8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			cfg := raftfsmtest.Config{Members: 3, SnapshotBytes: 16 << 10, Network: raftfsmtest.RandomNetwork(seed)}
			if seed%4 == 0 {
				cfg.Members = 5
			}
			withFaultCluster(t, cfg, func(t *testing.T, w *faultCluster) {
				m := maintenance{w, rand.New(rand.NewPCG(seed, 0))}
				w.repeat(300*time.Millisecond, func() {
					if leader := w.Leader(); leader >= 0 {
						_, _ = w.proposeOp(leader, time.Second, largeWrite(2000))
					}
				})
				for range 4 {
					m.workDuringFaults()
					w.removeFaults()
					longest = max(longest, m.awaitWrite())
					m.awaitAllVoters()
				}
				time.Sleep(hungSync) // Requests that the faults have delayed may still change the leader or the membership.
				m.awaitAllVoters()
				requireEachToLead(t, w.Cluster)
				if w.Logged(string(command.CauseLeaderStuck)) {
					t.Error("a leader considered itself stuck")
				}
			})
		})
	}
	t.Logf("the longest recovery took %v", longest)
}

// maintenance makes random changes to a cluster that has random faults.
type maintenance struct {
	*faultCluster
	rng *rand.Rand
}

func (m maintenance) upTo(limit time.Duration) time.Duration {
	return time.Duration(m.rng.Int64N(limit.Milliseconds())) * time.Millisecond
}

// workDuringFaults gives one member a fault, starts an operator's request about that member, and then disturbs the leader.
func (m maintenance) workDuringFaults() {
	leader, victim := m.WaitLeader(), m.rng.IntN(m.Len())
	m.injectFault(victim, leader)
	time.Sleep(m.upTo(time.Second))
	var operator sync.WaitGroup
	defer operator.Wait()
	if request := m.chooseRequest(victim); request != nil {
		operator.Go(func() {
			for range 3 {
				ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
				err := request(ctx)
				cancel()
				if err == nil {
					return
				}
				time.Sleep(50 * time.Millisecond)
			}
		})
	}
	time.Sleep(m.upTo(3 * heartbeat))
	if m.rng.IntN(2) == 0 {
		m.Isolate(leader)
	} else {
		m.injectFault(leader, victim)
	}
	time.Sleep(heartbeat + m.upTo(3*time.Second))
}

// injectFault gives a fault to the victim, or to the link that leads to it from the other member.
func (m maintenance) injectFault(victim, other int) {
	if other == victim {
		other = (victim + 1) % m.Len()
	}
	delay := 100*time.Millisecond + m.upTo(3*time.Second)
	faults := []namedFault{
		{"slow disk", func() { m.Disk(victim).Slow(delay) }},
		{"hung disk", func() { m.Disk(victim).Slow(hungSync) }},
		{"full disk", func() { m.Disk(victim).Break(raftfsmtest.ErrNoSpace) }},
		{"low space", func() { m.Disk(victim).SetFree(0) }},
		{"slow disks everywhere", func() {
			for i := range m.Len() {
				m.Disk(i).Slow(delay / 4)
			}
		}},
		{"slow Apply", func() { m.applyDelay[victim].Store(int64(2 * delay)) }},
		{"slow link", func() { m.SlowLink(other, victim, delay/4) }},
		{"lost large packets", func() { m.LoseLargePackets(other, victim, 1400) }},
		{"lost response", func() { m.LoseResponse(victim, 1, m.rng.IntN(2) == 0) }},
		{"severed connections", func() { m.Sever(other, victim) }},
		{"freeze", func() { m.Freeze(victim) }},
		{"wrong clock", func() { m.clockSkew[victim].Store(int64(m.upTo(2 * time.Hour))) }},
	}
	fault := faults[m.rng.IntN(len(faults))]
	m.t.Logf("%s: %s on %s (%v, from %s)", time.Now().Format(time.TimeOnly), fault.name, m.Name(victim), delay, m.Name(other))
	fault.inject()
}

// chooseRequest returns a request about member i to a random member, or nil if the latter has exited.
func (m maintenance) chooseRequest(i int) func(context.Context) error {
	n, tree := m.Node(m.rng.IntN(m.Len())), backup(m.t, 0)
	requests := []string{"transfer", "transfer", "transfer", "transfer", "transfer to any", "remove", "demote", "restore"}
	kind := requests[m.rng.IntN(len(requests))]
	if n == nil {
		return nil
	}
	m.t.Logf("%s: %s, for %s", time.Now().Format(time.TimeOnly), kind, m.Name(i))
	return func(ctx context.Context) error {
		switch kind {
		case "transfer":
			return n.Transfer(ctx, m.Name(i))
		case "transfer to any":
			return n.Transfer(ctx, "")
		case "remove":
			return n.RemoveMember(ctx, m.Name(i))
		case "demote":
			return n.AddMember(ctx, m.Spec(i, false))
		}
		_, err := n.Restore(ctx, tree, true)
		return err
	}
}

// awaitWrite returns how long it takes until a write succeeds. Like a supervisor, it starts members that a full disk has stopped.
func (m maintenance) awaitWrite() time.Duration {
	start := time.Now()
	m.waitUntil(start.Add(selfRepairLimit), "a write succeeds", func() bool {
		startAllExcept(m.Cluster, -1)
		leader := m.Leader()
		return leader >= 0 && m.succeeds(leader, heartbeat, znode.PutOp(path("/probe"), ""))
	})
	return time.Since(start)
}

// awaitAllVoters adds the members that were removed or demoted, and waits until all are healthy voters.
func (m maintenance) awaitAllVoters() {
	m.waitUntil(time.Now().Add(selfRepairLimit), "all members are healthy voters", func() bool {
		time.Sleep(heartbeat)
		startAllExcept(m.Cluster, -1)
		for i := range m.Len() {
			if status, _ := listedMember(m.Cluster, i); status.Voter {
				continue
			}
			if leader := m.Leader(); leader >= 0 {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				_ = m.Node(leader).AddMember(ctx, m.Spec(i, true)) // The next round repeats a failed request.
				cancel()
			}
			return false
		}
		return m.allHealthy()
	})
}

// A bare majority of the voters keeps working links among its members, and disks that are no worse than all others. The
// other members and links get random faults that are never repaired. Writes through the majority must succeed, and a
// session that is renewed there must survive. In seeds 43 and 51, the leader is cut off from some voters and cannot
// commit with the rest.
func TestAHealthyMajorityWritesDespiteAllOtherFaults(t *testing.T) {
	tier.Slow(t)
	seeds := tier.Seeds(t, 4)
	if len(seeds) > 1 {
		seeds = append(seeds, 43, 51)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			cfg := raftfsmtest.Config{Members: 3 + 2*rng.IntN(2), NonVoters: rng.IntN(2), Network: raftfsmtest.RandomNetwork(seed)}
			withFaultCluster(t, cfg, func(t *testing.T, w *faultCluster) {
				m := maintenance{w, rng}
				// The faults are chosen by role, so that a seed means the same whichever member was elected.
				byRole := append([]int{w.Leader()}, w.Followers()...)
				sound := byRole[1:][:cfg.Members/2+1]
				if rng.IntN(4) == 0 {
					sound = byRole[:cfg.Members/2+1]
				}
				h := w.open(sound[0], 10*time.Second)
				w.keepRenewing(h, sound...)
				sync, stall := maintenance{w, rand.New(rand.NewPCG(seed, 2))}.slowAllDisks()
				m.breakAllBut(sound, byRole)
				m.checkWrites(sound, selfRepairLimit+stall+40*sync, 2*healthBound+10*sync)
				if !w.ended(h.owner).IsZero() {
					t.Errorf("the session expired although it was renewed through the majority\n%s%s", w.Describe(), w.describeHealth())
				}
			})
		})
	}
}

// slowAllDisks may make all disks slow for good, or stall them once. It returns the duration of a sync and that of the stall.
func (m maintenance) slowAllDisks() (sync, stall time.Duration) {
	switch m.rng.IntN(4) {
	case 0:
		sync = 100*time.Millisecond + m.upTo(3*time.Second)
	case 1:
		stall = time.Second + m.upTo(25*time.Second)
	}
	m.t.Logf("all disks: syncs of %v, and a stall of %v", sync, stall)
	for i := range m.Len() {
		m.Disk(i).Slow(sync)
		m.Disk(i).Stall(stall)
	}
	return sync, stall
}

// breakAllBut gives faults to some of the members and links outside the sound majority.
func (m maintenance) breakAllBut(sound, members []int) {
	m.t.Logf("the members by role are %v, and %v are sound", members, sound)
	for role, i := range members {
		if !slices.Contains(sound, i) && m.rng.IntN(3) == 0 {
			m.breakMember(i)
		}
		for _, j := range members[:role] {
			if inside := slices.Contains(sound, i) && slices.Contains(sound, j); !inside && m.rng.IntN(2) == 0 {
				m.breakLink(j, i)
			}
		}
	}
}

// namedFault is a fault that a seeded test may inject.
type namedFault struct {
	name   string
	inject func()
}

func (m maintenance) breakMember(i int) {
	faults := []namedFault{
		{"slow disk", func() { m.Disk(i).Slow(3 * time.Second) }},
		{"hung disk", func() { m.Disk(i).Stall(time.Hour) }},
		{"stuck Apply", func() { m.applyDelay[i].Store(int64(time.Hour)) }},
		{"freeze", func() { m.Freeze(i) }},
	}
	fault := faults[m.rng.IntN(len(faults))]
	m.t.Logf("%s on %s", fault.name, m.Name(i))
	fault.inject()
}

func (m maintenance) breakLink(from, to int) {
	if m.rng.IntN(2) == 0 {
		from, to = to, from
	}
	down := 100*time.Millisecond + m.upTo(3*time.Second)
	up := 100*time.Millisecond + m.upTo(3*time.Second)
	faults := []namedFault{
		{"cut", func() { m.Cut(from, to) }},
		{"one-way cut", func() { m.CutOneWay(from, to) }},
		{"blocked dials", func() {
			m.BlockDials(from, to)
			m.Sever(from, to)
		}},
		{fmt.Sprint("delay of ", down/3), func() { m.SlowLink(from, to, down/3) }},
		{"lost large packets", func() { m.loseLargePackets(from, to) }},
		{fmt.Sprint("down for ", down, " and up for ", up), func() {
			m.repeat(up, func() {
				m.Cut(from, to)
				time.Sleep(down)
				m.Mend(from, to)
			})
		}},
	}
	fault := faults[m.rng.IntN(len(faults))]
	m.t.Logf("from %s to %s: %s", m.Name(from), m.Name(to), fault.name)
	fault.inject()
}

// checkWrites writes through the given members. Once the cluster has had time to repair itself, it fails the test if no write
// succeeds for longer than maxGap.
func (m maintenance) checkWrites(members []int, repair, maxGap time.Duration) {
	var latest atomic.Pointer[time.Time]
	latest.Store(new(time.Now()))
	for _, i := range members {
		m.repeat(500*time.Millisecond, func() {
			if m.succeeds(i, maxGap, largeWrite(2000)) {
				latest.Store(new(time.Now()))
			}
		})
	}
	time.Sleep(repair)
	for begun := time.Now(); time.Since(begun) < 2*maxGap; time.Sleep(100 * time.Millisecond) {
		if gap := time.Since(*latest.Load()); gap > maxGap {
			m.t.Fatalf("no write has succeeded for %v, want at most %v\n%s%s", gap, maxGap, m.Describe(), m.describeHealth())
		}
	}
}

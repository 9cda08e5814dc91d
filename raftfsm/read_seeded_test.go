package raftfsm_test

// This file has the parts of TestRaftsRulesHoldUnderAMixtureOfFaults that check which states reach a client.

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"time"

	"holt/internal/service"
	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

const (
	// leaderlessLimit is how long a member may serve plain reads without a leader, however slow its disk has been.
	leaderlessLimit = 11 * time.Second
	// detachLimit is how long a member with a sound disk may serve plain reads after it has been cut off. A removed member needs
	// longest, because the leader confirms its probes until it misses the heartbeats.
	detachLimit = 7 * time.Second
	// calmTime is how long the members take to forget the slow disks that earlier faults have given them.
	calmTime = 12 * time.Second
	// readPause is the interval between the reads of a client that polls.
	readPause = 20 * time.Millisecond
	// wipedSteps is the number of steps between the loss of every directory and the initialization of the new cluster.
	wipedSteps = 40
)

// reader is the service of one process of a member.
type reader struct {
	node      *raftfsm.Node
	service   *service.Service
	lastLed   time.Time // when the process was last seen with a leader, or before it was ready
	lastIndex uint64    // its commit index at that time
}

// reader returns the reader of member i, or nil if the member is down.
func (m *mixture) reader(i int) *reader {
	n, hub, leases := m.Node(i), m.hubs[i].Load(), m.leases[i].Load()
	if n == nil || hub == nil || leases == nil {
		return nil
	}
	if m.readers[i].node != n {
		s, err := service.New(service.Config{
			Proposer: n, Reader: n, Monitor: n, AwaitsData: n.AwaitsData, Sessions: leases, Hub: hub, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			m.t.Fatal(err)
		}
		m.readers[i] = reader{node: n, service: s, lastLed: time.Now()}
	}
	return &m.readers[i]
}

// read reads through member i as a new client.
func (m *mixture) read(i int, consistency service.Consistency) (service.View, error) {
	r := m.reader(i)
	if r == nil {
		return service.View{}, command.ErrShuttingDown
	}
	return r.service.Read(m.t.Context(), &service.Caller{}, consistency)
}

// checkLeaderlessMembers checks that no member serves a plain read after leaderlessLimit without a leader. It goes by Raft's
// state, and not by the member's judgment of its health.
func (m *mixture) checkLeaderlessMembers() {
	for i := range m.Len() {
		r := m.reader(i)
		if r == nil {
			continue
		}
		index := r.node.Stats().CommitIndex
		if !r.node.Ready() || r.node.Status().Leader != "" || index != r.lastIndex {
			r.lastLed = time.Now()
			r.lastIndex = index
		}
		if alone := time.Since(r.lastLed); alone > leaderlessLimit {
			if v, err := m.read(i, service.Local); err == nil {
				m.t.Fatalf("%s serves zxid %d after %v without a leader\n%s", m.Name(i), v.Zxid, alone, m.Describe())
			}
		}
	}
}

// settle waits until every member is healthy and has forgotten earlier faults. It returns the voters, beginning with the leader.
func (m *mixture) settle() (voters []int) {
	m.Converge()
	time.Sleep(calmTime)
	leader := m.WaitReady()
	voters = []int{leader}
	for _, i := range m.Followers() {
		if listed, _ := listedMember(m.Cluster, i); listed.Voter {
			voters = append(voters, i)
		}
	}
	return voters
}

// wantReads checks that the members serve every plain read for the given time.
func (m *mixture) wantReads(members []int, length time.Duration, event string) {
	for begun := time.Now(); time.Since(begun) < length; time.Sleep(readPause) {
		for _, i := range members {
			if _, err := m.read(i, service.Local); err != nil {
				m.t.Fatalf("%v after %s, a plain read on %s = %v, want nil\n%s", time.Since(begun), event, m.Name(i), err, m.Describe())
			}
		}
	}
}

// checkReadsDuringAnElection replaces the leader. No plain read may fail on the other voters meanwhile.
func (m *mixture) checkReadsDuringAnElection() {
	voters := m.settle()
	if len(voters) < 3 {
		return // The others would be no quorum.
	}
	leader, others := voters[0], voters[1:]
	causes := []namedFault{
		{"the leader's crash", func() { m.Crash(leader) }},
		{"the leader's shutdown", func() { m.Stop(leader) }},
		{"the leader's isolation", func() { m.Isolate(leader) }},
		{"the leader's freeze", func() { m.Freeze(leader) }},
	}
	cause := causes[m.rng.IntN(len(causes))]
	cause.inject()
	m.wantReads(others, detachLimit, cause.name)
	if !slices.Contains(others, m.Leader()) {
		m.t.Fatalf("there was no election after %s\n%s", cause.name, m.Describe())
	}
	m.Heal()
	m.start(leader)
}

// checkReadsWhileDetached detaches one voter. It must refuse plain reads, serve its last state on request, and recover by itself.
func (m *mixture) checkReadsWhileDetached() {
	voters := m.settle()
	if len(voters) < 3 {
		return
	}
	victim := voters[m.rng.IntN(len(voters))]
	others := slices.DeleteFunc(slices.Clone(voters), func(i int) bool { return i == victim })
	bystanders := others
	causes := []namedFault{
		{"its isolation", func() { m.Isolate(victim) }},
		{"its removal", func() {
			if err := removeMember(m.t, m.Cluster, voters[0], victim); err != nil {
				m.t.Fatal(err)
			}
		}},
		{"the loss of the quorum", func() {
			m.LosePowerTogether(others...)
			bystanders = nil
		}},
	}
	cause := causes[m.rng.IntN(len(causes))]
	last, err := m.read(victim, service.Local)
	if err != nil {
		m.t.Fatalf("a plain read on %s before %s = %v, want nil", m.Name(victim), cause.name, err)
	}
	cause.inject()
	m.wantReads(bystanders, detachLimit, cause.name)
	for range 20 {
		if v, err := m.read(victim, service.Local); err == nil || service.ErrorOf(err).Code != service.Behind {
			m.t.Fatalf("a plain read on %s after %s = zxid %d, %v, want the code behind\n%s", m.Name(victim), cause.name, v.Zxid, err, m.Describe())
		}
		if v, err := m.read(victim, service.Stale); err != nil || v.Zxid < last.Zxid {
			m.t.Fatalf("a stale read on %s after %s = zxid %d, %v, want at least zxid %d", m.Name(victim), cause.name, v.Zxid, err, last.Zxid)
		}
		m.wantReads(bystanders, m.upTo(time.Second), cause.name)
	}

	m.Heal()
	for _, i := range others {
		m.start(i)
	}
	m.Eventually("a write succeeds", func() bool { return m.commits(m.Leader()) })
	want := m.Node(m.WaitLeader()).Status().Zxid
	m.Eventually(m.Name(victim)+" serves the new write", func() bool {
		if _, listed := listedMember(m.Cluster, victim); !listed && m.Leader() >= 0 {
			m.add(m.Leader(), m.Spec(victim, true))
		}
		time.Sleep(heartbeat)
		v, err := m.read(victim, service.Local)
		return err == nil && v.Zxid >= want
	})
}

// loseEveryDirectory empties all machines, which then start in any order and under faults. Until the operator initializes the new
// cluster, it must serve no client. Afterwards, it must still refuse the clients that have seen the old one.
func (m *mixture) loseEveryDirectory() {
	m.clients.Wait()
	seen := m.Converge().Zxid
	for i := range m.Len() {
		m.Crash(i)
	}
	for i := range m.Len() {
		m.Wipe(i)
		if i < m.founders {
			m.Empty(i)
			_, port, _ := net.SplitHostPort(m.addresses[i])
			m.Move(i, port)
		}
	}
	m.ForgetHistory()
	m.t.Logf("%s: every directory is lost", time.Now().Format("15:04:05.000"))
	m.wiped = true
	m.faults = m.machineFaults()
	m.repairs = nil
	m.triggers = nil
	m.isolated = false
	clear(m.held)
	for i := range m.Len() {
		m.keepDown(i, m.upTo(longestFault))
	}
	m.run(wipedSteps)
	for len(m.repairs) > 0 {
		m.repairNext()
	}
	m.triggers = nil
	m.Heal()
	m.Eventually("every founder is ready", func() bool {
		m.wait(m.upTo(time.Second))
		return !slices.ContainsFunc(m.readers[:m.founders], func(r reader) bool { return r.node == nil || !r.node.Ready() })
	})
	m.Restart(m.WaitLeader()) // The next leader must know that the cluster is waiting.
	m.settle()
	for i := range m.founders {
		m.wantWriteRefused(i)
	}
	m.checkNothingIsServed()
	m.clients.Wait()

	m.initialize()
	m.Converge()
	for i := range m.founders {
		if _, err := m.read(i, service.Local); err != nil {
			m.t.Errorf("a plain read on %s after the initialization = %v, want nil", m.Name(i), err)
		}
	}
	if v, err := m.reader(0).service.Read(m.t.Context(), &service.Caller{Seen: seen}, service.Stale); err == nil {
		m.t.Errorf("the new cluster serves zxid %d to a client that has seen zxid %d of the old one", v.Zxid, seen)
	}
}

// initialize does the write of 'holt cluster init'.
func (m *mixture) initialize() {
	mustPropose(m.t, m.Cluster, m.WaitLeader(), znode.SetOp(znode.Root, ""))
}

// checkNothingIsServed reads through each member of a wiped cluster, and wants every read to fail.
func (m *mixture) checkNothingIsServed() {
	for i := range m.Len() {
		r := m.reader(i)
		if r == nil {
			continue
		}
		s := r.service
		m.ask(i, func(ctx context.Context, _ *raftfsm.Node) {
			for _, consistency := range []service.Consistency{service.Local, service.Stale, service.Linearizable} {
				if _, err := s.Read(ctx, &service.Caller{}, consistency); err == nil {
					m.t.Errorf("member %d serves the empty tree of a wiped cluster with the consistency %d", i, consistency)
				}
			}
		})
	}
}

// wantWriteRefused writes through a member of a wiped cluster, and wants the write to fail.
func (m *mixture) wantWriteRefused(via int) {
	r := m.reader(via)
	if r == nil {
		return
	}
	s := r.service
	m.ask(via, func(ctx context.Context, _ *raftfsm.Node) {
		if _, err := s.Write(ctx, &service.Caller{}, "", znode.CreateOp(path("/lock"), "", znode.Persistent)); err == nil {
			m.t.Errorf("member %d of a wiped cluster accepts a write", via)
		}
	})
}

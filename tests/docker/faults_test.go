package docker

import (
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
)

const (
	// faultTime is the minimum duration of a pause or a network fault. It allows several elections, but is less than the
	// session timeout.
	faultTime = 2 * time.Second
	// faultWrites is the number of writes that must be acknowledged during a fault, and again after it.
	faultWrites = 30
)

// fault describes how to disrupt a container and how to repair it.
type fault struct {
	name   string
	begin  func(t *testing.T, service, id string)
	repair func(t *testing.T, service, id string) // nil if Docker restarts the container
	lasts  time.Duration
}

func faults() []fault {
	run := func(args ...string) func(*testing.T, string, string) {
		return func(t *testing.T, _, id string) { t.Helper(); must(t, append(args, id)...) }
	}
	firewall := func(args ...string) func(*testing.T, string, string) {
		return func(t *testing.T, _, id string) {
			t.Helper()
			if err := docker.Iptables(id, args...); err != nil {
				t.Fatal(err)
			}
		}
	}
	return []fault{
		{name: "killed", begin: run("kill"), repair: run("start")},
		{name: "crashed", begin: crash},
		{name: "restarted", begin: run("restart", "--time=30")},
		{name: "paused", begin: run("pause"), repair: run("unpause"), lasts: faultTime},
		{name: "off the network", begin: disconnect, repair: connect, lasts: faultTime},
		// These faults drop packets in one direction. They spare the loopback interface, which the health check uses.
		{name: "unable to send", begin: firewall("-A", "OUTPUT", "-o", "eth+", "-j", "DROP"), repair: firewall("-F", "OUTPUT"), lasts: faultTime},
		{name: "unable to receive", begin: firewall("-A", "INPUT", "-i", "eth+", "-j", "DROP"), repair: firewall("-F", "INPUT"), lasts: faultTime},
	}
}

// crash kills the container's process directly, so that Docker applies its restart policy.
func crash(t *testing.T, _, id string) {
	t.Helper()
	if err := syscall.Kill(pid(t, id), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
}

func disconnect(t *testing.T, _, id string) {
	t.Helper()
	must(t, "network", "disconnect", network, id)
}

func connect(t *testing.T, service, id string) {
	t.Helper()
	must(t, "network", "connect", "--alias="+service, network, id)
}

// The workload makes progress and loses nothing while each fault hits the leader. Long runs apply the faults to the
// followers too.
func aWorkloadSurvivesContainerFaults(t *testing.T, c *harness.Cluster) {
	s := startWorkload(t, c, "/besieged")
	s.awaitWrites(faultWrites)
	for _, f := range faults() {
		victims := leaderFirst(t, c)
		if !harness.Long() {
			victims = victims[:1]
		}
		for _, m := range victims {
			injectFault(t, m, s, f)
		}
	}
	s.verify()
}

// injectFault applies a fault to a member and repairs it. Writes must succeed both during and after the fault.
func injectFault(t *testing.T, m *harness.Member, s *workload, f fault) {
	t.Helper()
	id := container(t, m.Name)
	s.takeLongestGap()
	elapsed := time.After(f.lasts)
	f.begin(t, m.Name, id)
	s.awaitWrites(faultWrites)
	<-elapsed
	gap := s.takeLongestGap()
	if f.repair != nil {
		f.repair(t, m.Name, id)
	}
	awaitReady(t, m)
	s.awaitWrites(faultWrites)
	t.Logf("%s is %s: %v without a write, %v while it came back", m.Name, f.name, gap.Round(time.Millisecond), s.takeLongestGap().Round(time.Millisecond))
}

// leaderFirst returns all members, starting with the leader.
func leaderFirst(t *testing.T, c *harness.Cluster) []*harness.Member {
	t.Helper()
	leader := awaitLeader(t, c)
	all := []*harness.Member{leader}
	for _, m := range c.Members {
		if m != leader {
			all = append(all, m)
		}
	}
	return all
}

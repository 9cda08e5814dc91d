package diagnosis_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/wire"
	"holt/internal/member/diagnosis"
	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// diagnosedCluster is a simulated cluster in which every member has a Recorder and a Doctor.
type diagnosedCluster struct {
	*raftfsmtest.Cluster
	t       *testing.T
	doctors [raftfsmtest.MaxMembers]atomic.Pointer[diagnosis.Doctor]
	skew    [raftfsmtest.MaxMembers]atomic.Int64
	// configure, if not nil, changes how a member starts.
	configure func(member int, a *raftfsmtest.Attachment)
}

func runScenario(t *testing.T, cfg raftfsmtest.Config, configure func(int, *raftfsmtest.Attachment), scenario func(*diagnosedCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &diagnosedCluster{t: t, configure: configure}
		cfg.Attach = c.attach
		c.Cluster = raftfsmtest.New(t, cfg)
		c.WaitReady()
		time.Sleep(5 * time.Second)
		scenario(c)
	})
}

func (c *diagnosedCluster) attach(member int) raftfsmtest.Attachment {
	now := func() time.Time { return time.Now().Add(time.Duration(c.skew[member].Load())) }
	recorder := diagnosis.NewRecorder(now)
	ctx, cancel := context.WithCancel(context.Background())
	var node atomic.Pointer[raftfsm.Node]
	a := raftfsmtest.Attachment{
		Version: "v2", Now: now, Elected: recorder.Elected, Closed: cancel,
		Inspect: func(context.Context, string) ([]byte, error) {
			facts := recorder.Facts(0)
			if n := node.Load(); n != nil {
				facts.DigestDisputed = n.Stats().DigestDisputed
			}
			return json.Marshal(facts)
		},
		Opened: func(n *raftfsm.Node) {
			node.Store(n)
			doctor := diagnosis.NewDoctor(n, now)
			c.doctors[member].Store(doctor)
			go doctor.Run(ctx)
		},
	}
	if c.configure != nil {
		c.configure(member, &a)
	}
	return a
}

// want checks the findings of a member, other than notes. Each is given as the check, the severity and any member.
func (c *diagnosedCluster) want(member int, want ...string) []wire.Finding {
	c.t.Helper()
	findings := c.doctors[member].Load().Diagnose(context.Background(), true)
	findings = slices.DeleteFunc(findings, func(f wire.Finding) bool { return f.Severity == wire.Info })
	var got []string
	for _, f := range findings {
		got = append(got, strings.TrimSpace(fmt.Sprint(f.Check, " ", f.Severity, " ", f.Member)))
		if f.Summary == "" || f.Action == "" || f.Since.IsZero() || strings.Contains(f.Summary+f.Action, "%!") {
			c.t.Errorf("got the finding %+v, want a summary, an action and a start time, without formatting errors", f)
		}
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("the findings of %s are %+v, want %q\n%s", c.Name(member), findings, want, c.Describe())
	}
	return findings
}

func (c *diagnosedCluster) write(member int, op znode.Op) {
	c.t.Helper()
	if r, err := c.Node(member).Propose(c.t.Context(), &znode.Txn{Ops: []znode.Op{op}}); err != nil || r.Code != znode.OK {
		c.t.Fatalf("Propose(%s) = %+v, %v, want success", op.Kind, r, err)
	}
}

func (c *diagnosedCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// With one of three members down, the Doctor warns about that member and the fault tolerance. With two down, it reports
// the lost quorum as critical, even after a restart. The findings disappear when the members return.
func TestFindingsTrackTheLossAndReturnOfTheQuorum(t *testing.T) {
	runScenario(t, raftfsmtest.Config{}, nil, func(c *diagnosedCluster) {
		leader, followers := c.Leader(), c.Followers()
		first, second := c.Name(followers[0]), c.Name(followers[1])
		c.want(leader)

		crashed := time.Now()
		c.Crash(followers[0])
		time.Sleep(time.Minute)
		findings := c.want(leader, "member_unreachable warning "+first, "fault_tolerance warning")
		if late := findings[0].Since.Sub(crashed); late < -time.Second || late > 12*time.Second {
			c.t.Errorf("the finding is dated %s after the crash, want between -1s and 12s", late)
		}

		c.Crash(followers[1])
		time.Sleep(time.Minute)
		noQuorum := []string{"quorum critical", "member_unreachable warning " + first, "member_unreachable warning " + second}
		c.want(leader, noQuorum...)
		c.Crash(leader)
		c.Start(leader) // It has no state now.
		time.Sleep(time.Minute)
		c.want(leader, noQuorum...)

		c.Start(followers[0])
		c.Start(followers[1])
		time.Sleep(time.Minute)
		c.want(leader)
	})
}

// After one of three voters is demoted to an observer, the Doctor gives a fault_tolerance warning that advises
// promoting that observer. The promotion clears the warning.
func TestTwoVotersAreAWarningUntilAnObserverIsPromoted(t *testing.T) {
	runScenario(t, raftfsmtest.Config{}, nil, func(c *diagnosedCluster) {
		leader, observer := c.Leader(), c.Followers()[0]
		status := c.Node(leader).Status()
		m := status.Members[slices.IndexFunc(status.Members, func(m raftfsm.MemberStatus) bool { return m.Name == c.Name(observer) })]
		spec := command.MemberSpec{Name: m.Name, RaftAddr: m.RaftAddr, URL: m.URL}
		c.check(c.Node(leader).AddMember(c.t.Context(), spec))
		if f := c.want(leader, "fault_tolerance warning")[0]; !strings.Contains(f.Action, "'holt cluster promote "+m.Name+"'") {
			c.t.Errorf("action = %q, want the promotion of %s", f.Action, m.Name)
		}
		spec.Voter = true
		c.check(c.Node(leader).AddMember(c.t.Context(), spec))
		time.Sleep(time.Minute)
		c.want(leader)
	})
}

// Both the leader and the follower whose disk has stalled report member_sick, with the cause disk_stalled, and warn
// about the fault tolerance. The leader's findings disappear when the disk recovers.
func TestAMemberWithAStalledDiskIsReportedUntilTheDiskRecovers(t *testing.T) {
	runScenario(t, raftfsmtest.Config{}, nil, func(c *diagnosedCluster) {
		leader, sick := c.Leader(), c.Followers()[0]
		c.Disk(sick).Slow(30 * time.Second)
		c.write(leader, znode.PutOp(znode.Root, "x"))
		time.Sleep(20 * time.Second)
		for _, asked := range []int{leader, sick} {
			if f := c.want(asked, "member_sick warning "+c.Name(sick), "fault_tolerance warning")[0]; !strings.Contains(f.Summary, "disk_stalled") {
				c.t.Errorf("summary = %q, want the cause disk_stalled", f.Summary)
			}
		}
		c.Disk(sick).Slow(0)
		time.Sleep(time.Minute)
		c.want(leader)
	})
}

func TestFiveLeaderChangesCauseAWarningThatIsGoneAfterTenMinutes(t *testing.T) {
	tier.Slow(t)
	runScenario(t, raftfsmtest.Config{}, nil, func(c *diagnosedCluster) {
		for range 5 {
			c.want(0)
			c.check(c.Node(c.WaitLeader()).Transfer(c.t.Context(), ""))
			time.Sleep(10 * time.Second)
		}
		c.want(0, "frequent_elections warning")
		time.Sleep(10 * time.Minute)
		c.want(0)
	})
}

// If one member's clock is off by three seconds or an hour, both that member and another name it in a clock_skew
// warning. An offset of 900 ms gives no warning.
func TestTheWrongClockIsNamedEvenByItsOwnMember(t *testing.T) {
	runScenario(t, raftfsmtest.Config{}, nil, func(c *diagnosedCluster) {
		for _, skew := range []time.Duration{3 * time.Second, -time.Hour} {
			c.t.Logf("the clock of %s is off by %v", c.Name(1), skew)
			c.skew[1].Store(int64(skew))
			c.want(0, "clock_skew warning "+c.Name(1))
			c.want(1, "clock_skew warning "+c.Name(1))
		}
		c.skew[1].Store(int64(900 * time.Millisecond))
		c.want(0)
	})
}

// During a rolling upgrade, the Doctor reports mixed_versions. Once all members run the new release, it reports
// upgrade_held until the cluster version is raised.
func TestFindingsTrackEachStageOfAnUpgrade(t *testing.T) {
	var upgraded [3]atomic.Bool
	configure := func(member int, a *raftfsmtest.Attachment) {
		a.OldestVersion = command.LogVersion - 1
		if a.HoldUpgrade = upgraded[member].Load(); !a.HoldUpgrade {
			a.Version, a.LogVersion = "v1", command.LogVersion-1
		}
	}
	runScenario(t, raftfsmtest.Config{}, configure, func(c *diagnosedCluster) {
		for member := range upgraded {
			c.Crash(member)
			upgraded[member].Store(true)
			c.Start(member)
			time.Sleep(30 * time.Second)
			if member < 2 {
				c.want(0, "mixed_versions warning")
			}
		}
		c.want(0, "upgrade_held warning")
		c.check(c.Node(0).Upgrade(c.t.Context()))
		time.Sleep(time.Second)
		c.want(0)
	})
}

// The session_expiry warning appears when the eleventh session expires, and is gone five minutes later. Closed sessions
// do not count.
func TestAMassExpiryIsReportedForFiveMinutes(t *testing.T) {
	tier.Slow(t)
	runScenario(t, raftfsmtest.Config{}, nil, func(c *diagnosedCluster) {
		leader := c.Leader()
		for i := range 30 {
			c.write(leader, znode.OpenSessionOp(znode.SessionKey{byte(i + 1)}, 10_000))
		}
		state, err := c.Node(leader).State()
		c.check(err)
		for i, session := range slices.Collect(state.Sessions.All(0))[:21] {
			c.want(leader)
			if i < 10 {
				c.write(leader, znode.CloseSessionOp(session.Key))
			} else {
				c.write(leader, znode.ExpireSessionOp(session.Owner, session.Used, c.Node(leader).Status().Term))
			}
		}
		c.want(leader, "session_expiry warning")
		time.Sleep(5 * time.Minute)
		c.want(leader)
	})
}

// After the context of Doctor.Run is cancelled, Diagnose returns instead of waiting until its own deadline.
func TestADoctorThatStopsLeavesNoCallerWaiting(t *testing.T) {
	runScenario(t, raftfsmtest.Config{}, nil, func(c *diagnosedCluster) {
		doctor := diagnosis.NewDoctor(c.Node(0), time.Now)
		running, stop := context.WithCancel(c.t.Context())
		go doctor.Run(running)
		doctor.Diagnose(c.t.Context(), true)
		stop() // The Doctor is pausing after that examination.
		limited, cancel := context.WithTimeout(c.t.Context(), time.Minute)
		defer cancel()
		doctor.Diagnose(limited, true)
		if limited.Err() != nil {
			c.t.Error("Diagnose waited until its deadline, want it to return once the Doctor has stopped")
		}
	})
}

package process

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// skipTime moves the clock of every member's diagnosis forward, so that a test need not wait for a finding to become old.
func skipTime(t *testing.T, c *harness.Cluster, d time.Duration) {
	t.Helper()
	for _, m := range c.Members {
		injectFault(t, m, "skew", d.String())
	}
}

// All three members apply different data. holt doctor reports that no majority agrees, and the rebuild that it advises
// repairs the cluster.
func TestDoctorGuidesThroughDifferingStates(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, _ := startWithFaults(t, harness.Env{"HOLT_DIGEST_EVERY": "1s"})
	o := newOnCall(t, c.Followers()[0]) // Only the leader knows of the dispute.
	o.awaitSuccess("holt set /a before && holt snapshot save FILE")
	injectFault(t, c.Members[1], "damage", "wrong1")
	injectFault(t, c.Members[2], "damage", "wrong2")
	o.awaitSuccess("holt set /a " + damagedValue)
	f := o.awaitFinding(wire.Critical, "digest", "no majority agrees")
	if level := o.member.Sum(`holt_diagnosis_level\{check="digest"\}`); level != 3 {
		t.Errorf("while the states differ, holt_diagnosis_level of the digest check = %v, want 3", level)
	}

	o.must(o.advised(f, "holt doctor --bundle") + "; tar xzOf holt-bundle.tar.gz | grep -a 'there is no majority'")
	if !strings.Contains(f.Action, "rebuild the cluster") {
		t.Errorf("the advice is %q, want a rebuild", f.Action)
	}
	for _, m := range c.Members {
		m.Kill()
		m.Wipe()
		m.Env["HOLT_AWAIT_DATA"] = "true"
	}
	for _, m := range c.Members {
		m.Start()
	}
	o.awaitSuccess("holt snapshot restore FILE")
	o.awaitCleared("digest")
	c.Equal()
	if got := o.must("holt get /a"); got != "before" {
		t.Errorf("/a = %q after the rebuild, want the value in the backup", got)
	}
	if level := o.member.Sum(`holt_diagnosis_level\{check="digest"\}`); level != 0 {
		t.Errorf("after the rebuild, holt_diagnosis_level of the digest check = %v, want 0", level)
	}
}

// holt doctor warns about a follower that is slowed down until it is more than five seconds behind, and the holt status
// command that it advises shows the lag. The warning clears when the follower is fast again.
func TestDoctorReportsALaggingMember(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, _ := startWithFaults(t, nil)
	o, slow := newOnCall(t, c.Leader()), c.Followers()[0]
	l := startLoad(t, c.Of(o.member))
	injectFault(t, slow, "slow", "700ms")
	f := o.awaitFinding(wire.Warning, "member_lagging", slow.Name+" is more than 5.0 s behind")
	if _, out := o.run(o.advised(f, "holt status")); !strings.Contains(out, "LAG") {
		t.Errorf("holt status shows no lag:\n%s", out)
	}
	injectFault(t, slow, "slow", "")
	o.awaitCleared("member_lagging", "member_sick", "fault_tolerance")
	l.end()
}

// holt doctor warns about a restarted follower that is slow to catch up on 3,000 missed writes. The holt status command
// that it advises fails and names the follower. Once the follower is fast again, that command succeeds and the warning
// clears.
func TestDoctorReportsAMemberThatHasNotCaughtUp(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, variant := startWithFaults(t, nil)
	o, slow := newOnCall(t, c.Leader()), c.Followers()[0]
	slow.Kill()
	l := startLoad(t, c.Of(o.member))
	l.awaitWrites(3000)
	l.end()
	injectFault(t, slow, "slow", "700ms")
	slow.StartAs(nil, variant, "serve")
	f := o.awaitFinding(wire.Warning, "member_lagging", slow.Name+" has not caught up since it started")
	o.wantFailure(o.advised(f, "holt status"), slow.Name)
	injectFault(t, slow, "slow", "")
	o.awaitSuccess(o.advised(f, "holt status"))
	o.awaitCleared("member_lagging", "member_sick", "fault_tolerance")
}

// holt doctor reports a follower that has stopped applying entries, and the bundle that it advises shows the stuck
// goroutine. The findings clear after a restart.
func TestDoctorGuidesThroughAStuckMember(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, _ := startWithFaults(t, nil)
	o, stuck := newOnCall(t, c.Leader()), c.Followers()[0]
	l := startLoad(t, c.Of(o.member))
	injectFault(t, stuck, "stuck", "yes")
	f := o.awaitFinding(wire.Warning, "member_sick", stuck.Name+" has sent its clients to the other members")
	if !strings.Contains(f.Summary, "apply_stuck") {
		t.Errorf("the summary lacks the cause apply_stuck: %s", f.Summary)
	}
	newOnCall(t, stuck).awaitFinding(wire.Warning, "member_sick", "apply_stuck")
	o.must(fmt.Sprintf("%s; tar xzOf holt-bundle.tar.gz holt-bundle/member-%s/goroutines.pprof | zgrep -ac ApplyBatch", o.advised(f, "holt doctor --bundle"), stuck.Name))
	stuck.Signal(syscall.SIGTERM)
	stuck.Exit(harness.SettleTime)
	stuck.Start()
	o.awaitCleared("member_sick", "member_unreachable", "member_lagging", "fault_tolerance")
	l.end()
}

// On an isolated follower, holt doctor reports the lost quorum. On the leader, it reports that follower as unreachable.
// Both findings clear when the partition heals.
func TestDoctorShowsBothSidesOfAPartition(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := bin.NewSplit(t, 3, nil).Start()
	isolated := s.Followers()[0]
	s.Isolate(isolated)
	newOnCall(t, isolated).awaitFinding(wire.Critical, "quorum", isolated.Name+" reaches only 1 of 3 voters")
	o := newOnCall(t, s.Leader())
	o.awaitFinding(wire.Warning, "member_unreachable", isolated.Name+" does not respond")
	s.Heal()
	o.awaitCleared("member_unreachable", "member_sick", "fault_tolerance")
	newOnCall(t, isolated).awaitCleared("quorum", "member_unreachable", "member_sick")
}

// holt doctor warns that one member's clock is hours behind, whether it asks that member or another one. The warning
// clears when the clock is corrected.
func TestDoctorReportsClockSkew(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, _ := startWithFaults(t, nil)
	wrong := c.Members[1]
	for _, asked := range []*harness.Member{c.Members[0], wrong} {
		o := newOnCall(t, asked)
		injectFault(t, wrong, "skew", "-150m")
		o.awaitFinding(wire.Warning, "clock_skew", "the clock of b is 2 hours behind")
		injectFault(t, wrong, "skew", "")
		o.awaitCleared("clock_skew")
	}
}

// After five leadership transfers, holt doctor warns about frequent elections and advises holt status, which shows the
// members' uptimes. The warning clears ten minutes later.
func TestDoctorReportsFrequentElections(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, _ := startWithFaults(t, nil)
	o := newOnCall(t, c.Members[0])
	for range 5 {
		o.awaitSuccess("holt cluster transfer")
	}
	f := o.awaitFinding(wire.Warning, "frequent_elections", "elections in the last 10 minutes")
	if out := o.awaitSuccess(o.advised(f, "holt status")); !strings.Contains(out, " UP\n") {
		t.Errorf("holt status has no column UP:\n%s", out)
	}
	skipTime(t, c, 10*time.Minute)
	o.awaitCleared("frequent_elections")
}

// After twelve sessions expire, holt doctor warns and advises holt session ls, which lists a session that was opened
// afterwards. The warning has cleared six minutes later.
func TestDoctorReportsThatManySessionsHaveExpired(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, _ := startWithFaults(t, nil)
	o := newOnCall(t, c.Members[0])
	o.awaitSuccess("for i in $(seq 12); do holt session open --session-timeout 2s || exit; done")
	f := o.awaitFinding(wire.Warning, "session_expiry", "sessions expired in the last 5 minutes")
	o.must("holt session open --session-timeout 5m --session-name returned")
	if out := o.must(o.advised(f, "holt session ls")); !strings.Contains(out, "returned") {
		t.Errorf("holt session ls lacks the new session named \"returned\":\n%s", out)
	}
	skipTime(t, c, 6*time.Minute)
	o.awaitCleared("session_expiry")
}

// With two voters and an observer, holt doctor advises holt cluster promote, and that command clears the warning.
func TestDoctorAdvisesThePromotionOfAnObserver(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	o := newOnCall(t, c.Members[0])
	o.awaitSuccess("holt cluster demote c")
	var f wire.Finding
	harness.Eventually(t, harness.SettleTime, "the advice names the observer", func() bool {
		f = o.awaitFinding(wire.Warning, "fault_tolerance", "two voters")
		return strings.Contains(f.Action, "promote")
	})
	o.awaitSuccess(o.advised(f, "holt cluster promote"))
	o.awaitCleared("fault_tolerance")
}

// While a member's fsync calls hang, holt doctor reports the critical cause disk_stalled. When the calls return, the
// finding clears and writes succeed again.
func TestDoctorReportsAHungDisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	needs.Program(t, "strace")
	m := bin.NewMember(t, "a").Start().Ready()
	o := newOnCall(t, m)
	strace := bin.StartProgram(t, nil, "strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace=fdatasync,fsync",
		"-e", "inject=fdatasync,fsync:delay_enter=300s", "-p", strconv.Itoa(m.Pid))
	harness.Eventually(t, harness.SettleTime, "a write hangs", func() bool {
		status, _ := o.run("holt set /a 1 --timeout 2s")
		return status != 0 && m.Metric("holt_health_level") > 0
	})
	o.awaitFinding(wire.Critical, "member_sick", "disk_stalled")
	strace.Kill()
	o.awaitCleared("member_sick")
	o.awaitSuccess("holt set /a 2")
}

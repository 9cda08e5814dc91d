package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// findingsStatus is the exit status of holt doctor when it has printed a warning.
const findingsStatus = 11

// onCall diagnoses a cluster through one member, as the superuser root.
type onCall struct {
	*operator
	member *harness.Member
}

func newOnCall(t *testing.T, m *harness.Member) *onCall {
	o := newOperator(t, harness.Env{"HOLT_ENDPOINTS": m.URL, "HOLT_USER": "root", "HOLT_PASSWORD_FILE": "root.pw"})
	o.must("echo root >root.pw")
	return &onCall{o, m}
}

// describeExit describes the result of a command for a failure message.
func describeExit(status int, out string) string {
	return fmt.Sprintf("exit status %d and the output:\n%s", status, out)
}

// findings returns the findings of GET /v1/diagnosis.
func (o *onCall) findings() []wire.Finding {
	o.t.Helper()
	var d wire.Diagnosis
	harness.EventuallyObserved(o.t, harness.SettleTime, "GET /v1/diagnosis succeeds", func() (any, bool) {
		status, body := sendAsUser(o.t, o.member, "root", "root", "GET", "/v1/diagnosis", "")
		return fmt.Sprintf("status %d: %s", status, body), status == http.StatusOK && json.Unmarshal([]byte(body), &d) == nil
	})
	return d.Findings
}

// awaitFinding waits until both GET /v1/diagnosis and holt doctor report a finding of the check whose summary contains
// text.
func (o *onCall) awaitFinding(severity wire.Severity, check, text string) (found wire.Finding) {
	o.t.Helper()
	harness.EventuallyObserved(o.t, harness.SettleTime, fmt.Sprintf("the %s finding %s with %q is reported", severity, check, text), func() (any, bool) {
		all := o.findings()
		i := slices.IndexFunc(all, func(f wire.Finding) bool {
			return f.Severity == severity && f.Check == check && strings.Contains(f.Summary, text)
		})
		if i < 0 {
			return all, false
		}
		found = all[i]
		status, out := o.run("holt doctor")
		return describeExit(status, out), status == findingsStatus && strings.Contains(out, strings.ToUpper(string(severity))+" "+check+", since ") &&
			strings.Contains(out, text) && strings.Contains(out, "next: "+found.Action)
	})
	if found.Action == "" || found.Since.IsZero() || found.Since.After(time.Now()) {
		o.t.Errorf("the finding is %+v, want an action and a start time that is not in the future", found)
	}
	return found
}

// awaitCleared waits until neither GET /v1/diagnosis nor holt doctor warns of any of the checks. It ignores the other checks,
// because a busy machine can have a slow disk or frequent elections.
func (o *onCall) awaitCleared(checks ...string) {
	o.t.Helper()
	harness.EventuallyObserved(o.t, harness.SettleTime, fmt.Sprint(checks, " are no longer reported"), func() (any, bool) {
		all := o.findings()
		if slices.ContainsFunc(all, func(f wire.Finding) bool { return f.Severity != wire.Info && slices.Contains(checks, f.Check) }) {
			return all, false
		}
		status, out := o.run("holt doctor")
		return describeExit(status, out), (status == 0 || status == findingsStatus) &&
			!slices.ContainsFunc(checks, func(c string) bool { return strings.Contains(out, " "+c+", since ") })
	})
}

// advised returns the quoted command in the finding's action that begins with prefix.
func (o *onCall) advised(f wire.Finding, prefix string) string {
	o.t.Helper()
	_, rest, ok := strings.Cut(f.Action, "'"+prefix)
	if !ok {
		o.t.Fatalf("the action %q has no command that begins with %q", f.Action, prefix)
	}
	rest, _, _ = strings.Cut(rest, "'")
	return prefix + rest
}

// awaitSuccess repeats a command until it succeeds, and returns its output.
func (o *onCall) awaitSuccess(command string) (out string) {
	o.t.Helper()
	harness.EventuallyObserved(o.t, harness.SettleTime, command+" succeeds", func() (any, bool) {
		var status int
		status, out = o.run(command)
		return describeExit(status, out), status == 0
	})
	return out
}

// holt doctor reports a dead member, and its advised command removes the member. It then warns of having only two voters
// until a third joins.
func TestDoctorGuidesThroughTheLossOfAMember(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	o, dead := newOnCall(t, c.Members[0]), c.Members[2]
	dead.Kill()
	o.awaitFinding(wire.Warning, "fault_tolerance", "only 2 of 3 voters work")
	var unreachable wire.Finding
	harness.Eventually(t, harness.SettleTime, "the advice names the replacement", func() bool { // It does not during an election.
		unreachable = o.awaitFinding(wire.Warning, "member_unreachable", "c does not respond to a")
		return unreachable.Member == "c" && strings.Contains(unreachable.Action, "HOLT_REPLACE=true")
	})

	o.awaitSuccess(o.advised(unreachable, "holt cluster remove") + " || [ $? = 3 ]") // An attempt that timed out may have removed it.
	o.awaitCleared("member_unreachable")
	o.awaitFinding(wire.Warning, "fault_tolerance", "two voters")
	harness.Eventually(t, harness.SettleTime, "holt status succeeds and prints the warning", func() bool {
		status, out := o.run("holt status")
		return status == 0 && strings.Contains(out, "warning: the cluster has two voters")
	})

	dead.Wipe()
	dead.Env["HOLT_JOIN"] = c.Members[0].URL // HOLT_CLUSTER stays set.
	dead.Start()
	o.awaitCleared("fault_tolerance", "member_unreachable", "member_lagging", "quorum")
}

// On a member that has been removed from its cluster, the only finding of holt doctor is the removal itself.
func TestARemovedMemberDoesNotReportALostLeader(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	o := newOnCall(t, c.Members[2])
	o.must("holt cluster remove c --endpoints " + c.Members[0].URL)
	o.awaitFinding(wire.Critical, "quorum", "c has been removed")
	if all := o.findings(); len(all) != 1 {
		t.Errorf("the findings are %+v, want only the removal", all)
	}
}

// With two of three members dead, holt doctor reports the lost quorum and saves a bundle, even after the survivor
// restarts. If logins are required, a monitoring user's token works only until that restart, but the superuser can
// still log in. The findings clear when the two members return.
func TestDoctorWorksWithoutAQuorum(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, env := range map[string]harness.Env{
		"open":   {},
		"logins": {"HOLT_SUPER": rootDigest, "HOLT_REQUIRE_LOGIN": "true", "HOLT_MONITOR_GROUP": "oncall"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := bin.NewCluster(t, 3, env).Start()
			o := newOnCall(t, c.Members[0])
			o.env["HOLT_ENDPOINTS"] = strings.Join(c.URLs(1), ",") // The dead members come first.
			if name == "logins" {
				o.awaitSuccess("holt user add pager --group oncall --no-password && holt token create pager >pager.token")
				o.awaitSuccess("env -u HOLT_USER -u HOLT_PASSWORD_FILE holt status --token-file pager.token --endpoints " + c.Members[0].URL)
			}
			c.Members[1].Kill()
			c.Members[2].Kill()
			o.awaitFinding(wire.Critical, "quorum", "b and c cannot be reached")
			if name == "logins" {
				o.wantFailure("env -u HOLT_USER -u HOLT_PASSWORD_FILE holt doctor --token-file pager.token", "CRITICAL quorum")
			}

			c.Members[0].Restart().Listening()
			f := o.awaitFinding(wire.Critical, "quorum", "b and c cannot be reached")
			o.must(o.advised(f, "holt recover") + " && " + o.advised(f, "holt readdress"))
			if first := o.findings()[0]; first.Check != "quorum" {
				t.Errorf("the first finding is %+v, want the check quorum", first)
			}
			if _, out := o.run("holt doctor --bundle b.tar.gz >/dev/null; tar tzf b.tar.gz"); !strings.Contains(out, "member-a/recent.log") || !strings.Contains(out, "member-b/errors.txt") {
				t.Errorf("the bundle should contain a's log and b's errors, but contains:\n%s", out)
			}
			if name == "logins" {
				o.wantFailure("env -u HOLT_USER -u HOLT_PASSWORD_FILE holt doctor --token-file pager.token", "superuser")
				if status := c.Members[0].Status("/v1/diagnosis"); status != http.StatusUnauthorized {
					t.Errorf("an anonymous GET /v1/diagnosis returned status %d, want 401", status)
				}
			}

			c.Members[1].Start()
			c.Members[2].Start()
			o.awaitCleared("quorum", "member_unreachable", "member_lagging", "member_sick", "fault_tolerance")
		})
	}
}

// During 15 seconds of writes and ZooKeeper locks, holt doctor has no warning on any member. The metrics count the
// routine errors of the lock recipe as expected results, not as failures. The test does not run in parallel, because
// the others would make the disk slow.
func TestDoctorHasNoWarningForAHealthyClusterUnderLoad(t *testing.T) {
	tier.Long(t)
	c := zktest.Start(t, bin, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "262144", "HOLT_DIGEST_EVERY": "1s"})
	o := newOnCall(t, c.Members[0])
	l := startLoad(t, c.Cluster)
	lock := zk.NewLock(zktest.Connect(t, time.Minute, c.Addrs()...), "/locks/zookeeper", zk.WorldACL(zk.PermAll))
	o.awaitSuccess("holt doctor")
	for began := time.Now(); time.Since(began) < 15*time.Second; { // This is three times the lag that is reported.
		l.awaitWrites(50)
		for range 20 {
			if err := errors.Join(lock.Lock(), lock.Unlock()); err != nil {
				t.Fatalf("taking and releasing a ZooKeeper lock under load failed: %v, want both to succeed", err)
			}
		}
		for _, m := range c.Members {
			if status, out := o.run("holt doctor --endpoints " + m.URL); status != 0 || out != "all is well (--all shows 1 note)" {
				t.Fatalf("holt doctor on %s exited with %d, want 0 and only one note:\n%s", m.Name, status, out)
			}
		}
	}
	l.end()
	const failures = `holt_zookeeper_(?:errors_total\{class="(?:client|server)".*|disconnects_total.*)`
	var expected float64
	for _, m := range c.Members {
		expected += m.Sum(`holt_zookeeper_errors_total\{class="expected".*`)
		if n := m.Sum(failures); n != 0 {
			t.Errorf("member %s has counted %v failures of ZooKeeper clients, want none", m.Name, n)
		}
	}
	if expected == 0 {
		t.Error("no expected result was counted, although the lock's parent was missing at first")
	}
}

// One of three members has other values for six settings that should be the same everywhere. holt doctor names each
// setting and groups the two members that agree. The warnings clear when the third restarts with the same values.
func TestDoctorReportsDifferingSettings(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	jaas := t.TempDir() + "/jaas.conf"
	write(t, jaas, []byte(`Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="secret"; };`))
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SUPER": rootDigest, "HOLT_SASL_JAAS_FILE": jaas, "HOLT_ZOOKEEPER_ADDR": "127.0.0.1:0"})
	odd := c.Members[2]
	differences := harness.Env{
		"HOLT_MAX_DATA_BYTES": "4096", "HOLT_SASL_SUPERUSERS": "ann", "HOLT_KERBEROS_REMOVE_HOST": "true", "HOLT_KERBEROS_REMOVE_REALM": "true",
		"HOLT_KERBEROS_RULES": "RULE:[1:$1]\nDEFAULT", "HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX": "40s",
	}
	maps.Copy(odd.Env, differences)
	c.Start()
	o := newOnCall(t, c.Members[0])
	for variable := range differences {
		if f := o.awaitFinding(wire.Warning, "settings", variable); !strings.Contains(f.Summary, "on a and b") {
			t.Errorf("the summary for %s is %q, want it to group the agreeing members as \"on a and b\"", variable, f.Summary)
		}
		delete(odd.Env, variable)
	}
	restartGracefully(odd)
	o.awaitCleared("settings", "member_unreachable")
}

// Given all endpoints, holt doctor recognizes that a member with the wrong peer secret is running rather than dead.
// After that member is wiped and starts a cluster of its own, it reports that the endpoints belong to different
// clusters. It suggests holt recover in neither case.
func TestDoctorComparesTheEndpoints(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	odd := c.Members[0]
	o := newOnCall(t, odd)
	await := func(urls []string, texts ...string) (out string) {
		t.Helper()
		harness.EventuallyObserved(t, harness.SettleTime, fmt.Sprintf("holt doctor warns and prints %q", texts), func() (any, bool) {
			var status int
			status, out = o.run("holt doctor --endpoints " + strings.Join(urls, ","))
			return describeExit(status, out), status == findingsStatus &&
				!slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) })
		})
		t.Log(out)
		if strings.Contains(out, "holt recover") {
			t.Error("holt doctor suggests holt recover, although the cluster still has a quorum")
		}
		return out
	}

	odd.Env["HOLT_PEER_SECRET"] = "another secret of the tests"
	odd.Restart().Listening()
	await([]string{odd.URL}, "the same secret")
	if out := await(c.URLs(0), "a is running", "the same secret", "only 2 of 3 voters work"); strings.Contains(out, "start holt") {
		t.Errorf("holt doctor advises starting a member that is already running:\n%s", out)
	}
	harness.Eventually(t, harness.SettleTime, "the timeline has the loss of the quorum", func() bool {
		_, _, timeline := odd.Get("/v1/diagnosis/timeline")
		return strings.Contains(timeline, "a was without a quorum for")
	})

	odd.Kill()
	odd.Wipe()
	delete(odd.Env, "HOLT_CLUSTER")
	odd.Start().Ready()
	await(c.URLs(0), "CRITICAL endpoints", "different clusters", "next: first find out which cluster has the current data")
}

package diagnosis

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/peer"
	"holt/raftfsm/znode"
)

// healthy returns an examination of three members without any finding.
func healthy(machine *znode.Machine) *Examination {
	now := time.Unix(1_800_000_000, 0)
	e := &Examination{Now: now, Status: raftfsm.Status{Name: "m1", Leader: "m1", ClusterVersion: 9}, State: machine.State(), SettledIndex: 100}
	for _, name := range []string{"m1", "m2", "m3"} {
		e.Members = append(e.Members, Member{
			Name: name, Voter: true,
			Report: &raftfsm.Report{Ready: true, AppliedIndex: 100, DiskFree: 2000, Version: "v1", LogVersion: 9},
			Facts: &Facts{
				Now: now, DiskReserve: 1000, Backups: &Backups{Every: time.Hour, Current: now.Add(-2 * time.Hour)}, Superuser: "fingerprint",
				Settings: map[string]string{"HOLT_MAX_DATA_BYTES": "1024", "HOLT_USERS_FILE": "/etc/" + name, "HOLT_NAME": name},
			},
		})
	}
	return e
}

func describe(e *Examination, detailed bool) string {
	var lines []string
	for _, f := range publish(examine(e), detailed) {
		lines = append(lines, fmt.Sprintf("%s %s: %s", f.Severity, f.Check, f.Summary))
	}
	return strings.Join(lines, "\n")
}

// Each fault of one member, such as lag, a full or slow disk, an expiring certificate or a differing setting, gives
// exactly one finding with the right severity. Values within the thresholds give none.
func TestEachFaultOfAMemberProducesOneFinding(t *testing.T) {
	const day = 24 * time.Hour
	crashes := background.Failure{Name: "process", Problem: "it crashes", Action: "read the log", Error: "it has restarted"}
	sweep := background.Failure{Name: "sweep", Problem: "cannot sweep", Error: "no broom"}
	certificate := func(life, left time.Duration) func(*Member) {
		return func(m *Member) {
			m.Facts.Certificates = []Certificate{{Variable: "HOLT_TLS_CERT", NotBefore: m.Facts.Now.Add(left - life), NotAfter: m.Facts.Now.Add(left)}}
		}
	}
	for i, tt := range []struct {
		change func(*Member)
		want   string
	}{
		{func(*Member) {}, ""},
		{func(m *Member) { m.Facts, m.Err = nil, os.ErrDeadlineExceeded }, "warning skipped_checks: the tasks, certificates, backups, clock and settings of m2"},
		{func(m *Member) {
			certificate(365*day, time.Hour)(m)
			m.Facts.Certificates[0].CA = `"issuing"`
		}, `critical certificate: the CA "issuing" in the chain of HOLT_TLS_CERT of m2 expires in`},
		{func(m *Member) { m.Report.AppliedIndex = 99 }, "warning member_lagging: m2 is more than 5.0 s behind"},
		{func(m *Member) { m.Facts.DigestDisputed = true }, "critical digest: "},
		{func(m *Member) { m.Report.DiskFree = 1999 }, "warning disk_space: the disk of m2 has 2.0 KiB free"},
		{func(m *Member) { m.Report.DiskFull = true }, "critical disk_space: "},
		{func(m *Member) { m.Report.DiskFree = 0 }, ""},
		{func(m *Member) { m.Facts.TypicalSync = 250 * time.Millisecond }, "warning slow_disk: the disk of m2 takes 250 ms"},
		{func(m *Member) { m.ClockOffset, m.ClockError = 1400*time.Millisecond, 500*time.Millisecond }, ""},
		{func(m *Member) { m.Facts.Backups.Current = m.Facts.Now.Add(-3 * time.Hour) }, "warning backups: m2 has completed no backup for 3 hours"},
		{func(m *Member) { m.Facts.OpenAddresses = []string{":7070"} }, "warning open_cluster: "},
		{func(m *Member) { m.Facts.Throttling.Rejections = minRejections - 1 }, ""},
		{func(m *Member) { m.Report.LogVersion = 8 }, "warning mixed_versions: the members run different releases: v1 with cluster version 8 on m2;"},
		{func(m *Member) { m.Facts.Settings["HOLT_USERS_FILE"] = "" }, "warning settings: the members differ in HOLT_USERS_FILE: set on m1 and m3; unset on m2"},
		{func(m *Member) { delete(m.Facts.Settings, "HOLT_MAX_DATA_BYTES") }, ""},
		{func(m *Member) { m.Facts.Superuser = "other" }, "warning settings: the members differ in HOLT_SUPER: digest 1 on m1 and m3; digest 2 on m2"},
		{func(m *Member) { m.Facts.Failures = []background.Failure{sweep, sweep} }, "warning task_failing: the task sweep of m2 fails: cannot sweep: no broom"},
		{func(m *Member) { m.Facts.Failures = []background.Failure{crashes} }, "warning task_failing: m2 keeps crashing or being killed: it has restarted"},
		{certificate(day, 2*day), "critical certificate: the certificate in HOLT_TLS_CERT of m2 is not valid for another 24 hours"},
		{certificate(90*day, 15*day), ""},
		{certificate(90*day, 13*day), "warning certificate: the certificate in HOLT_TLS_CERT of m2 expires in 13 days"},
		{certificate(90*day, 20*time.Hour), "critical certificate: "},
		{certificate(day, 8*time.Hour), ""},
		{certificate(day, 5*time.Hour), "warning certificate: "},
		{certificate(day, -3*time.Hour), "critical certificate: the certificate in HOLT_TLS_CERT of m2 expired 3 hours ago"},
	} {
		e := healthy(znode.NewMachine())
		tt.change(&e.Members[1])
		if got := describe(e, true); !strings.HasPrefix(got, tt.want) || strings.Contains(got, "\n") || tt.want == "" && got != "" {
			t.Errorf("case %d: findings:\n%s\nwant exactly one that begins with %q, or none if that is empty", i, got, tt.want)
		}
	}
}

// The warnings of a check that is listed in Examination.Accepted get the severity info. Its critical findings, and the
// warnings of other checks, keep their severity.
func TestAcceptingACheckLowersItsWarningsToInfo(t *testing.T) {
	e := healthy(znode.NewMachine())
	e.Accepted = []string{"open_cluster", "disk_space"}
	e.Members[0].Facts.OpenAddresses = []string{":7070"}
	e.Members[0].Facts.TypicalSync = time.Second
	e.Members[1].Report.DiskFree = 1999
	e.Members[2].Report.DiskFull = true
	got := describe(e, true)
	for _, want := range []string{"info open_cluster", "warning slow_disk", "info disk_space: the disk of m2", "critical disk_space: the disk of m3"} {
		if !strings.Contains(got, want) {
			t.Errorf("findings:\n%s\nwant one that begins with %q", got, want)
		}
	}
}

func TestALoneMemberWithDataIsReportedIfItsSettingsNameOthers(t *testing.T) {
	e := healthy(znode.NewMachine())
	e.Status.AloneWithData = true
	if got, want := describe(e, true), "warning settings: m1 is a cluster of one"; !strings.HasPrefix(got, want) {
		t.Errorf("findings:\n%s\nwant the first to begin with %q", got, want)
	}
}

func TestChecksThatLackTheStateAreReportedAsSkipped(t *testing.T) {
	e := healthy(znode.NewMachine())
	e.State = nil
	if got, want := describe(e, true), "info skipped_checks: the size limit, quotas"; !strings.HasPrefix(got, want) {
		t.Errorf("findings:\n%s\nwant the first to begin with %q", got, want)
	}
}

// A restore into members whose states differ can stop the intact one, and a CA that is replaced at once cuts the members off.
func TestAdviceAvoidsStepsThatCauseAnOutage(t *testing.T) {
	for want, change := range map[string]func(*Facts){
		"rebuild the cluster": func(f *Facts) { f.DigestDisputed = true },
		"beside the old one": func(f *Facts) {
			f.Certificates = []Certificate{{Variable: "HOLT_PEER_TLS_CA", NotBefore: f.Now.Add(-1000 * time.Hour), NotAfter: f.Now.Add(time.Hour)}}
		},
	} {
		e := healthy(znode.NewMachine())
		change(e.Members[1].Facts)
		if action := examine(e)[0].Action; !strings.Contains(action, want) {
			t.Errorf("the advice is %q, want it to contain %q", action, want)
		}
	}
}

// If the time in the replicated state is an hour ahead of the members' clocks, there is a clock_skew warning.
func TestAClusterTimeAheadOfTheClocksIsReported(t *testing.T) {
	e := healthy(znode.NewMachine())
	e.State.Time = e.Now.Add(time.Hour).UnixMilli()
	if got, want := describe(e, true), "warning clock_skew: the cluster's time stands still"; !strings.HasPrefix(got, want) {
		t.Errorf("findings:\n%s\nwant the first to begin with %q", got, want)
	}
}

// Paths, client names, error texts and values of settings appear in the findings only if publish is asked for details,
// and never in the suggested action. The number of quota findings is limited.
func TestPublicFindingsOmitPrivateDetails(t *testing.T) {
	machine := znode.NewMachine()
	machine.SetRules(znode.NewestRules)
	for i := range maxQuotaFindings + 2 {
		path, err := znode.ParsePath(fmt.Sprintf("/planted'%d", i))
		if err != nil {
			t.Fatal(err)
		}
		machine.Apply(&znode.Txn{Ops: []znode.Op{znode.PutOp(path, "")}})
		machine.Apply(&znode.Txn{Ops: []znode.Op{znode.SetQuotaOp(path, znode.QuotaLimits{Count: 1, Bytes: znode.Unlimited, Hard: true})}})
	}
	e := healthy(machine)
	facts := e.Members[0].Facts
	facts.Throttling = Throttling{Rejections: minRejections, Clients: []string{"planted-user"}}
	facts.Backups.FailingSince, facts.Backups.Error = e.Now, "planted-bucket is full"
	facts.Failures = []background.Failure{{Error: "planted-file is missing"}}
	facts.Settings["HOLT_MAX_DATA_BYTES"] = "planted-value"
	if got := describe(e, true); strings.Count(got, "planted") != maxQuotaFindings+4 || !strings.Contains(got, "omits 2 more quotas") {
		t.Errorf("detailed findings:\n%s\nwant %d details with \"planted\", and a note about 2 more quotas", got, maxQuotaFindings+4)
	}
	if got := describe(e, false); strings.Contains(got, "planted") || strings.Count(got, "warning") != 5 || !strings.Contains(got, "warning quota") {
		t.Errorf("public findings:\n%s\nwant five, including one for all quotas, without details", got)
	}
	for _, f := range publish(examine(e), true) {
		if strings.Contains(f.Action, "planted") {
			t.Errorf("the action %q contains a private detail, want none, because a shell might interpret it", f.Action)
		}
	}
}

// The Recorder reports slow disk syncs, throttled requests and failing backups while they last, the latter two with
// their start time. It reports none of them after they have stopped.
func TestTheRecorderForgetsFaultsThatHaveEnded(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	r := NewRecorder(func() time.Time { return now })
	for range maxSyncs {
		r.Synced(time.Second)
	}
	r.Rejected(20)
	r.BackupFailed(errors.New("first"))
	began := now
	now = now.Add(throttleMemory)
	r.Rejected(25)
	r.BackupFailed(errors.New("second"))
	if f := r.Facts(time.Hour); f.TypicalSync != time.Second || f.Throttling.Rejections != 25 || f.Throttling.Since != began ||
		f.Backups.FailingSince != began || f.Backups.Error != "second" {
		t.Errorf("Facts() = %+v with the backups %+v, want a typical sync of 1s, and 25 rejections and the backup error \"second\" since %v",
			f, f.Backups, began)
	}
	now = now.Add(syncMemory)
	r.Rejected(25)
	r.BackedUp(now)
	if f := r.Facts(time.Hour); f.TypicalSync != 0 || f.Throttling.Rejections != 0 || !f.Backups.FailingSince.IsZero() {
		t.Errorf("after the faults have ended, Facts() = %+v with the backups %+v, want no fault", f, f.Backups)
	}
}

// RecentLog stays within its limits of lines and bytes, keeps the newest line, and omits request and debug lines.
func TestTheRecentLogIsBounded(t *testing.T) {
	var recent RecentLog
	log := slog.New(recent.Handler("request")).With("member", "m1")
	for _, padding := range []int{0, 2 * maxLogLineBytes} {
		for i := range maxLogLines + 10 {
			log.Info("kept", "n", i, "padding", strings.Repeat("x", padding/(1+i%50)))
		}
		log.Info("request")
		log.Debug("detail")
		text := string(recent.Bytes())
		if len(text) > maxLogBytes || strings.Count(text, "\n") > maxLogLines || !strings.Contains(text, fmt.Sprint("n=", maxLogLines+9)) {
			t.Errorf("with padding %d, the log has %d bytes in %d lines; want at most %d bytes and %d lines, including the line n=%d",
				padding, len(text), strings.Count(text, "\n"), maxLogBytes, maxLogLines, maxLogLines+9)
		}
		if strings.Contains(text, "request") || strings.Contains(text, "detail") {
			t.Errorf("the log has the request line: %t, and the debug line: %t; want neither",
				strings.Contains(text, "request"), strings.Contains(text, "detail"))
		}
	}
}

func TestTheManualDescribesEveryCheck(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/diagnosis.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range checks {
		if !strings.Contains(string(page), "\n| `"+c.name+"` |") {
			t.Errorf("docs/reference/diagnosis.md has no row for the check %s", c.name)
		}
	}
}

// A SASL, Kerberos, backup or similar setting that differs between members is reported, unless the feature is off on
// that member or the values are equivalent.
func TestSettingsAreComparedWhereTheyHaveAnEffect(t *testing.T) {
	for _, tt := range []struct {
		changes map[string]string
		want    string // the variable that is reported, if any
	}{
		{map[string]string{"HOLT_SASL_JAAS_FILE": "", "HOLT_SASL_SUPERUSERS": ""}, "HOLT_SASL_JAAS_FILE"},
		{map[string]string{"HOLT_SASL_SUPERUSERS": "ann"}, "HOLT_SASL_SUPERUSERS"},
		{map[string]string{"HOLT_KERBEROS_RULES": "RULE:[1:$1]"}, "HOLT_KERBEROS_RULES"},
		{map[string]string{"HOLT_KERBEROS_REMOVE_HOST": "true"}, "HOLT_KERBEROS_REMOVE_HOST"},
		{map[string]string{"HOLT_KERBEROS_REMOVE_REALM": "true"}, "HOLT_KERBEROS_REMOVE_REALM"},
		{map[string]string{"HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX": "40s"}, "HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX"},
		{map[string]string{"HOLT_BACKUP_RECIPIENTS": "age1,age3"}, "HOLT_BACKUP_RECIPIENTS"},
		{map[string]string{"HOLT_BACKUP_RECIPIENTS": "age2,age1", "HOLT_BACKUP_DIR": "/other"}, ""},
		{map[string]string{"HOLT_BACKUP_DIR": "s3://other"}, "info settings: the members differ in HOLT_BACKUP_DIR"},
		{map[string]string{"HOLT_ALLOWED_HOSTS": "holt.example"}, "info settings: the members differ in HOLT_ALLOWED_HOSTS"},
		{map[string]string{"HOLT_BACKUP_RECIPIENTS": ""}, "HOLT_BACKUP_RECIPIENTS"},
		{map[string]string{"HOLT_SASL_SUPERUSERS": "bob, ann", "HOLT_KERBEROS_RULES": "DEFAULT\n", "HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX": "1h0m0s"}, ""},
		{map[string]string{"HOLT_ZOOKEEPER_ADDR": "", "HOLT_SASL_JAAS_FILE": "", "HOLT_SASL_SUPERUSERS": ""}, ""},
		{map[string]string{"HOLT_BACKUP_DIR": "", "HOLT_BACKUP_RECIPIENTS": ""}, ""},
	} {
		e := healthy(znode.NewMachine())
		for m := range e.withFacts {
			m.Facts.Settings = map[string]string{
				"HOLT_ZOOKEEPER_ADDR": m.Name + ":2181", "HOLT_SASL_JAAS_FILE": "/etc/" + m.Name, "HOLT_SASL_SUPERUSERS": "ann,bob", "HOLT_KERBEROS_RULES": "",
				"HOLT_KERBEROS_REMOVE_HOST": "false", "HOLT_KERBEROS_REMOVE_REALM": "false", "HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX": "0s",
				"HOLT_SESSION_TIMEOUT_MAX": "1h0m0s", "HOLT_BACKUP_DIR": "/backups", "HOLT_BACKUP_RECIPIENTS": "age1,age2", "HOLT_ALLOWED_HOSTS": "",
			}
		}
		maps.Copy(e.Members[1].Facts.Settings, tt.changes)
		if got := strings.TrimPrefix(describe(e, false), "warning settings: the members differ in "); got != tt.want {
			t.Errorf("with %v on m2, the differing setting is reported as %q, want %q", tt.changes, got, tt.want)
		}
	}
}

// If the examining member knows no leader and is the only one that is not ready, the finding says that this member
// hears from no leader. While it is ready like the others, the finding says that there is no leader.
func TestAMemberWithoutALeaderDoesNotBlameAWorkingCluster(t *testing.T) {
	e := healthy(znode.NewMachine())
	e.Status.Leader = ""
	if got := describe(e, true); !strings.Contains(got, "there is no leader") {
		t.Errorf("during an election: %s, want a finding that there is no leader", got)
	}
	e.Members[0].Report.Ready = false
	if got := describe(e, true); !strings.Contains(got, "m1 hears from no leader") {
		t.Errorf("while only the others work: %s, want a finding that m1 hears from no leader", got)
	}
}

// A member without its files acts as if its disk hung. Neither the network nor the disk needs a repair.
func TestAMemberWithoutItsFilesIsAdvisedToSaveItsState(t *testing.T) {
	e := healthy(znode.NewMachine())
	e.Status.Leader = ""
	m := &e.Members[0]
	m.Report.Ready = false
	m.Report.Health = command.HealthReport{Level: command.Sick, Cause: command.CauseDiskStalled}
	m.Facts.Failures = []background.Failure{{Name: raftfsm.DataFilesTask, Problem: "a file is gone", Action: "save a backup"}}
	findings := fmt.Sprint(publish(examine(e), true))
	if !strings.Contains(findings, "data directory has been moved") || strings.Contains(findings, "hears from no leader") || strings.Contains(findings, "repair the disk") {
		t.Errorf("the findings are %s, want them to blame the data directory alone", findings)
	}
}

// While the cluster version is below the newest, the upgrade_held finding names an unreachable member as the cause
// instead of HOLT_UPGRADE. At the newest version, there is no such finding.
func TestAnUnreachableMemberIsNamedAsTheObstacleToAnUpgrade(t *testing.T) {
	e := healthy(znode.NewMachine())
	e.Status.ClusterVersion, e.Members[0].Report.HoldsUpgrade = 8, true
	if got := describe(e, true); !strings.Contains(got, "upgrade_held") {
		t.Errorf("with all members: %s, want upgrade_held", got)
	}
	e.Members[2].Report, e.Members[2].Facts = nil, nil
	if got := describe(e, true); !strings.Contains(got, "stays at version 8 without m3") || strings.Contains(got, "HOLT_UPGRADE") {
		t.Errorf("without m3: %s, want m3 as the obstacle instead of HOLT_UPGRADE", got)
	}
	e.Status.ClusterVersion = 9
	if got := describe(e, true); strings.Contains(got, "upgrade_held") {
		t.Errorf("at the newest version without m3: %s, want no upgrade_held", got)
	}
}

// A failing connection to a running member is a task_failing finding, unless that member has just started. If the
// member is down, the connection's error is shown without that finding.
func TestBrokenLinkIsReportedUnlessTheMemberIsDown(t *testing.T) {
	e := healthy(znode.NewMachine())
	broken := []background.Failure{{Name: peer.ConnectionTask, Peer: "m3", Error: "no route"}}
	e.Members[1].Facts.Failures = broken
	if got := describe(e, true); got != "" {
		t.Errorf("just after m3 has started: %s, want no findings", got)
	}
	e.Members[2].Report.UptimeMs = 60_000
	if got := describe(e, true); !strings.Contains(got, "peer_connection of m2") {
		t.Errorf("while m3 is running: %s, want a failing peer_connection of m2", got)
	}
	e.Members[0].Facts.Failures = broken
	e.Members[2].Report, e.Members[2].Facts = nil, nil
	if got := describe(e, false); strings.Contains(got, "task_failing") || !strings.Contains(got, "no route") {
		t.Errorf("while m3 is down: %s, want the connection's error, but no task_failing", got)
	}
}

// If the other members time out, the advice mentions holt recover. It does not if they reject this member's credentials
// or cluster ID.
func TestRecoveryIsNotAdvisedWhileOthersRejectTheMember(t *testing.T) {
	for err, want := range map[error]bool{os.ErrDeadlineExceeded: true, peer.ErrAuth: false, &peer.RefusedError{Reason: peer.WrongCluster}: false} {
		e := healthy(znode.NewMachine())
		for i := 1; i < 3; i++ {
			e.Members[i] = Member{MemberStatus: e.Members[i].MemberStatus, Err: err}
		}
		if action := examine(e)[0].Action; strings.Contains(action, "holt recover") != want {
			t.Errorf("after %q, the advice is: %s; want it to mention holt recover: %t", err, action, want)
		}
	}
}

// If a member accepts anonymous clients, there is an open_cluster finding with the severity info. It disappears once
// the root has a read-only policy.
func TestAnonymousWriteAccessIsAnInfoFindingUntilAPolicyForbidsIt(t *testing.T) {
	machine := znode.NewMachine()
	machine.SetRules(znode.NewestRules)
	findings := func() string {
		e := healthy(machine)
		e.Members[0].Facts.AnonymousAddresses = []string{":7070"}
		return describe(e, true)
	}
	if got := findings(); !strings.HasPrefix(got, "info open_cluster: anonymous clients") {
		t.Errorf("without a policy: %s, want an open_cluster note", got)
	}
	readOnly, err := acl.NewList([]acl.Entry{{Scheme: acl.World, Name: acl.Anyone, Perms: acl.Read}})
	if err != nil {
		t.Fatal(err)
	}
	super, err := acl.NewWho(acl.ID{Scheme: acl.Super})
	if err != nil {
		t.Fatal(err)
	}
	machine.Apply(&znode.Txn{Who: super, Ops: []znode.Op{znode.SetPolicyOp(znode.Root, readOnly)}})
	if got := findings(); got != "" {
		t.Errorf("with a read-only policy: %s, want no findings", got)
	}
}

// If a member reports that its data and that of its peers come from different clusters, that is the only finding,
// although the peers are also unreachable.
func TestALineageMismatchSuppressesOtherFindings(t *testing.T) {
	for cause, want := range map[command.HealthCause]string{command.CauseOtherCluster: "another cluster", command.CauseLineageMismatch: "different clusters"} {
		e := healthy(znode.NewMachine())
		e.Members[0].Report.Health = command.HealthReport{Level: command.Detached, Cause: cause}
		e.Members[1].Report = nil
		e.Members[2].Report = nil
		if got := describe(e, true); !strings.Contains(got, want) || strings.Contains(got, "\n") {
			t.Errorf("with %s, the findings are %q, want only one with %q", cause, got, want)
		}
	}
}

// If the leader reports leader_stuck and its followers report no_quorum, the first finding names the leader, and none
// repeats no_quorum.
func TestAStuckLeaderIsBlamedInsteadOfTheNetwork(t *testing.T) {
	e := healthy(znode.NewMachine())
	for i, cause := range []command.HealthCause{command.CauseLeaderStuck, command.CauseNoQuorum, command.CauseNoQuorum} {
		e.Members[i].Report.Health = command.HealthReport{Level: command.Detached, Cause: cause}
	}
	got := describe(e, true)
	if !strings.HasPrefix(got, "critical member_sick: m1 ") || !strings.Contains(got, "leader_stuck") || strings.Contains(got, "no_quorum") {
		t.Errorf("the findings are:\n%s\nwant leader_stuck for m1 first, and no_quorum for no member", got)
	}
}

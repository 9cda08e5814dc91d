package clustercmd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/wire"
)

// clusterProblems reports a missing leader, and a member that is unreachable, not ready, not yet a voter, more than
// 1000 transactions behind or short of disk space. The status table has four lines in each case.
func TestClusterProblemsDescribesUnhealthyMembers(t *testing.T) {
	member := func(id string, change func(*wire.MemberReport)) wire.MemberReport {
		m := wire.MemberReport{ID: id, Voter: true, Reachable: true, Ready: true}
		change(&m)
		return m
	}
	for _, c := range []struct {
		leader string
		change func(*wire.MemberReport)
		want   []string
	}{
		{"a", func(*wire.MemberReport) {}, nil},
		{"a", func(m *wire.MemberReport) { m.Lag = 1000 }, nil},
		{"a", func(m *wire.MemberReport) { m.Voter = false }, []string{"member b is waiting for its vote"}},
		{"a", func(m *wire.MemberReport) { m.Voter, m.Observer = false, true }, nil},
		{"", func(*wire.MemberReport) {}, []string{"there is no leader"}},
		{"a", func(m *wire.MemberReport) { m.Reachable, m.Ready = false, false }, []string{"member b is unreachable"}},
		{"a", func(m *wire.MemberReport) { m.Ready = false }, []string{"member b is not ready"}},
		{"a", func(m *wire.MemberReport) { m.Lag = 1001 }, []string{"member b is 1001 transactions behind"}},
		{"", func(m *wire.MemberReport) { m.DiskFull, m.DiskFreeBytes = true, 1000 }, []string{"there is no leader", "the disk of member b is nearly full (1000 B free)"}},
	} {
		r := &wire.ClusterReport{Leader: c.leader, Members: []wire.MemberReport{member("a", func(*wire.MemberReport) {}), member("b", c.change)}}
		if got := clusterProblems(r); !slices.Equal(got, c.want) {
			t.Errorf("with the leader %q and the member %+v, clusterProblems() = %q, want %q", c.leader, r.Members[1], got, c.want)
		}
		var out strings.Builder
		if err := writeStatus(&cli.Console{Out: &out}, r, time.Now()); err != nil || strings.Count(out.String(), "\n") != 4 {
			t.Errorf("writeStatus() = %v, want nil and 4 lines:\n%s", err, &out)
		}
	}
}

// When the quorum is lost, holt status says only once that writes fail, and omits the quorum finding and the cause
// no_quorum that would repeat it. It still prints the other findings and one hint to run holt doctor.
func TestStatusWithoutAQuorumGivesEachCauseOnce(t *testing.T) {
	report := &wire.ClusterReport{Name: "m1", Members: []wire.MemberReport{
		{ID: "m1", Voter: true, Reachable: true, Ready: true, Unhealthy: "no_quorum"},
		{ID: "m2", Voter: true, RaftAddr: "host:7071"},
		{ID: "m3", Observer: true},
	}}
	var stderr strings.Builder
	printStatusFindings(&cli.Console{Err: &stderr}, []wire.Finding{
		{Check: "quorum", Summary: "m2 cannot be reached"},
		{Check: "member_unreachable", Member: "m2", Summary: "m2 does not respond: authentication failed"},
		{Check: "backups", Summary: "the last backup failed"},
	}, quorumAdvice(report) != nil)
	got := stderr.String() + strings.Join(clusterProblems(report), "; ")
	for text, want := range map[string]int{
		"m2": 2, "authentication failed": 1, "writes fail": 1, "m3 is unreachable": 1, "no_quorum": 0, "backup failed": 1, "holt doctor": 1,
	} {
		if n := strings.Count(got, text); n != want {
			t.Errorf("%q appears %d times, want %d:\n%s", text, n, want, got)
		}
	}
}

// The quorum finding is suppressed because status reports the lost quorum itself.
func TestStatusPrintsNoDoctorHintIfItsOnlyFindingIsSuppressed(t *testing.T) {
	var stderr strings.Builder
	printStatusFindings(&cli.Console{Err: &stderr}, []wire.Finding{{Check: "quorum", Summary: "m2 cannot be reached"}}, true)
	if stderr.Len() > 0 {
		t.Errorf("standard error = %q, want nothing", &stderr)
	}
}

func TestAgesAndSizesAreFormattedWithUnits(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Hour: "0s", 59*time.Second + 999*time.Millisecond: "59s", time.Minute: "1m0s", time.Hour: "1h0m", 25*time.Hour + 59*time.Minute: "1d1h",
	} {
		if got := age(d); got != want {
			t.Errorf("age(%v) = %q, want %q", d, got, want)
		}
	}
	for n, want := range map[uint64]string{0: "0 B", 1023: "1023 B", 1024: "1.0 KiB", 1 << 40: "1.0 TiB", 1 << 63: "8192.0 PiB"} {
		if got := cli.FormatSize(n); got != want {
			t.Errorf("FormatSize(%d) = %q, want %q", n, got, want)
		}
	}
}

// If a member reports that its peers belong to another cluster, holt status names that cause and does not call the
// peers unreachable.
func TestStatusDoesNotCallMembersOfAnotherLineageUnreachable(t *testing.T) {
	for cause, want := range map[string]string{"other_cluster": "serves no clients", "lineage_mismatch": "different clusters"} {
		report := &wire.ClusterReport{Name: "observer", Members: []wire.MemberReport{
			{ID: "voter", Voter: true},
			{ID: "observer", Observer: true, Reachable: true, Ready: true, Unhealthy: cause},
		}}
		if got := strings.Join(clusterProblems(report), "; "); !strings.Contains(got, want) || strings.Contains(got, "reach") {
			t.Errorf("with %s, the problems are %q, want %q and no mention of unreachable members", cause, got, want)
		}
	}
}

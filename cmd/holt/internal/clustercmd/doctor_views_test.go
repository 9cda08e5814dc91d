package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

// The merged findings report unreachable endpoints and different clusters. They omit advice that another endpoint's
// response disproves, such as recovering a cluster that has a leader or starting a running member.
func TestTheDoctorMergesTheFindingsOfSeveralEndpoints(t *testing.T) {
	members := []wire.Member{{ID: "a", URL: "http://a", Voter: true}, {ID: "b", URL: "http://b", Voter: true}, {ID: "c", URL: "http://c", Voter: true}}
	of := func(name, leader, lineage string, findings ...wire.Finding) *view {
		return &view{url: "http://" + name, cluster: &wire.Cluster{Name: name, Leader: leader, Lineage: lineage, Members: members}, findings: findings}
	}
	lost := wire.Finding{Check: "quorum", Action: "see 'holt recover --help'"}
	down := func(name string) wire.Finding {
		return wire.Finding{Check: "member_unreachable", Member: name, Summary: "silent: no route to " + name, Action: "start " + name}
	}
	task := wire.Finding{Check: "task_failing", Member: "a", Summary: "a bad certificate"}
	removed := wire.Finding{Check: "quorum", Severity: wire.Critical, Member: "b", Summary: "b hears from no leader"}
	quota := wire.Finding{Check: "quota", Severity: wire.Warning, Summary: "a full quota"}
	silent := func(url string) *view { return &view{url: url, err: context.Canceled} }
	for name, tt := range map[string]struct {
		views        []*view
		want, absent string
	}{
		"one is cut off":       {[]*view{of("a", "", "1", lost, down("b")), of("b", "b", "1", down("a"))}, "no route to b", "start"},
		"its own failure":      {[]*view{of("a", "", "1", lost, task), of("b", "b", "1", down("a"))}, "a bad certificate", "recover"},
		"all are cut off":      {[]*view{of("a", "", "1", lost), of("b", "", "1", lost)}, "voters is running", "recover"},
		"one has a leader":     {[]*view{of("a", "c", "1", lost)}, "has the leader c", "recover"},
		"the others are off":   {[]*view{{url: "http://b", err: context.Canceled}, of("a", "", "1", lost, down("b"))}, "holt recover", "warning"},
		"a quoted error":       {[]*view{{url: "http://a", err: errors.New("behind; see 'holt recover'")}, of("b", "b", "1", down("a"))}, "a is running", "recover"},
		"two lineages":         {[]*view{of("a", "a", "1"), of("b", "b", "2")}, "endpoints critical", "warning"},
		"an old lineage":       {[]*view{of("a", "a", "1"), of("b", "", "2")}, "", "endpoints"},
		"a blocked port":       {[]*view{of("a", "a", "1"), {url: "http://b", err: context.Canceled}}, "endpoints warning b", "info"},
		"a discovered URL":     {[]*view{of("a", "a", "1"), {url: "http://b", discovered: true, err: context.Canceled}}, "endpoints info b", "warning"},
		"a hanging link":       {[]*view{of("a", "a", "1"), of("b", "a", "1", down("c"))}, "c is running", "start"},
		"a dead member":        {[]*view{of("a", "a", "1", down("c")), of("b", "a", "1", down("c"))}, "start c", "running"},
		"a former member":      {[]*view{of("a", "a", "1"), {url: "http://d", err: context.Canceled}}, "endpoints info", "warning"},
		"no scheme":            {[]*view{of("a", "a", "1"), silent("b")}, "endpoints warning b", "info"},
		"another spelling":     {[]*view{of("a", "a", "1"), silent("HTTP://B:80/")}, "endpoints warning b", "info"},
		"another address":      {[]*view{of("a", "a", "1"), of("b", "a", "1"), silent("192.0.2.3")}, "endpoints warning", "info"},
		"an additional URL":    {[]*view{of("a", "a", "1"), of("b", "a", "1"), of("c", "a", "1"), silent("d")}, "endpoints info", "warning"},
		"an old machine":       {[]*view{of("a", "a", "1"), of("b", "a", "1"), of("b", "", "1", removed)}, "quorum critical b", "info"},
		"one without peers":    {[]*view{of("a", "a", "1"), of("b", "a", "1"), of("b", "", "1", lost, down("a"))}, "former machine of b", "recover"},
		"one member's finding": {[]*view{of("a", "a", "1"), of("b", "a", "1", quota)}, "a full quota", "info"},
		"two URLs of a member": {[]*view{of("a", "a", "1", quota, task), of("a", "a", "1", quota, task)}, "a full quota", "according to"},
		"a rejection":          {[]*view{{url: "http://d", err: errors.New("wrong password")}, of("a", "a", "1")}, "wrong password", "info"},
	} {
		best := bestView(tt.views)
		best.merge(tt.views)
		if got := fmt.Sprint(best.findings); !strings.Contains(got, tt.want) || strings.Contains(got, tt.absent) {
			t.Errorf("%s: findings = %s, want %q and not %q", name, got, tt.want, tt.absent)
		}
	}
}

func TestAllIsWellOnlyIfEverythingWasChecked(t *testing.T) {
	for check, want := range map[string]string{
		"backups":            "all is well (--all shows 1 note)\n",
		"member_unreachable": "no problem was found, but not everything could be checked\n\nINFO member_unreachable",
		"endpoints":          "no problem was found, but not everything could be checked\n\nINFO endpoints",
		"skipped_checks":     "no problem was found, but not everything could be checked\n\nINFO skipped_checks",
	} {
		var out strings.Builder
		err := new(Doctor).printFindings(&cli.Console{Out: &out}, []wire.Finding{{Check: check, Severity: wire.Info}}, nil)
		if err != nil || !strings.HasPrefix(out.String(), want) {
			t.Errorf("with a note of the check %s, the doctor prints %q, %v, want %q first", check, &out, err, want)
		}
	}
}

func TestDescribeFailureAddsTheEndpointURLOnlyIfTheErrorLacksIt(t *testing.T) {
	const url = "http://127.0.0.1:1"
	for detail, want := range map[string]string{
		"no response from " + url: "no response from " + url + " (no_leader)",
		"there is no leader":      url + ": there is no leader (no_leader)",
	} {
		err := &client.Error{Op: "GET /v1/diagnosis", Problem: wire.Problem{Code: wire.NoLeader, Detail: detail}}
		if got := describeFailure(url, err); got != want {
			t.Errorf("describeFailure = %q, want %q", got, want)
		}
	}
}

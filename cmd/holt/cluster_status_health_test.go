package main

import (
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/raftfsm/command"
)

// holt status exits with 1 and names a member that is ready but reports a stalled disk. A rolling restart relies on
// that status, because stopping another member would lose the quorum.
func TestStatusFailsWhileAMemberMakesNoProgress(t *testing.T) {
	sick := command.HealthReport{Level: command.Sick, Cause: command.CauseDiskStalled}
	serve(t).Node.Fail(apitest.Faults{
		Others: []httpapi.Member{{ID: "n2", Voter: true}, {ID: "n3", Voter: true}},
		Reports: map[string]httpapi.Report{
			"n2": {Ready: true, Zxid: 3, Health: sick},
			"n3": {Ready: true, Zxid: 3, Health: command.HealthReport{}},
		},
	})
	exit, stdout, stderr := holt(t.Context(), "", "status")
	if want := "holt status: member n2 makes no progress (disk_stalled)\n"; exit != cli.ExitFailed || stderr != want {
		t.Errorf("exit status = %d and standard error = %q, want %d and %q", exit, stderr, cli.ExitFailed, want)
	}
	if got := strings.Count(stdout, "no progress"); got != 1 {
		t.Errorf("the table shows %d members without progress, want 1:\n%s", got, stdout)
	}
}

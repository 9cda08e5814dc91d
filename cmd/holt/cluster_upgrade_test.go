package main

import (
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/apitest"
	"holt/raftfsm/command"
)

func TestClusterUpgradePrintsTheVersionOrTheMemberThatBlocksIt(t *testing.T) {
	s := serve(t)
	if exit, out, err := holt(t.Context(), "", "cluster", "upgrade"); exit != 0 || out != "the cluster is at version 13\n" {
		t.Errorf("exit status %d, output %q, error %q; want 0 and version 13", exit, out, err)
	}
	s.Node.Fail(apitest.Faults{Change: command.Refuse(command.ChangeUpgradeBlocked, "member n2 supports only version 8")})
	if exit, _, err := holt(t.Context(), "", "cluster", "upgrade"); exit != cli.ExitRefused || !strings.Contains(err, "member n2 supports only version 8 (upgrade_blocked)") {
		t.Errorf("exit status %d, error %q; want 7 and upgrade_blocked because of n2", exit, err)
	}
}

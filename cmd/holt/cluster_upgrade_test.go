package main

import (
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
)

func TestClusterUpgradeReportsTheVersionOrTheObstacle(t *testing.T) {
	s := serve(t)
	if exit, out, err := holt(t.Context(), "", "cluster", "upgrade"); exit != 0 || out != "the cluster is at version 9\n" {
		t.Errorf("exit status %d, output %q, error %q", exit, out, err)
	}
	s.Node.Fail(apitest.Faults{Change: command.Refuse(command.ChangeUpgradeBlocked, "member n2 supports only version 8")})
	if exit, _, err := holt(t.Context(), "", "cluster", "upgrade"); exit != exitRefused || !strings.Contains(err, "member n2 supports only version 8 (upgrade_blocked)") {
		t.Errorf("exit status %d, error %q", exit, err)
	}
}

func TestStatusExplainsWhatHoldsTheClusterVersion(t *testing.T) {
	member := func(id string, version int, manual bool) wire.MemberReport {
		return wire.MemberReport{Member: wire.Member{ID: id}, MaxClusterVersion: version, ManualUpgrade: manual}
	}
	for want, members := range map[string][]wire.MemberReport{
		"cluster version 8": {member("n1", 8, true), member("n2", 0, false)},
		"cluster version 8; version 9 needs a newer release running on n2, n3": {member("n1", 9, true), member("n2", 8, false), member("n3", 0, false)},
		"cluster version 8; 'holt cluster upgrade' raises it to 9":             {member("n1", 9, true), member("n2", 9, false)},
		"cluster version 8; it is about to be raised to 9":                     {member("n1", 9, false)},
	} {
		if got := clusterVersionLine(&wire.ClusterReport{ClusterVersion: 8, Members: members}); got != want {
			t.Errorf("clusterVersionLine() = %q, want %q", got, want)
		}
	}
}

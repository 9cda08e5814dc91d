package clustercmd

import (
	"testing"

	"holt/httpapi/wire"
)

// If a member supports a higher cluster version, the version line of holt status says whether raising it needs a newer
// release on other members, a response from a member or 'holt cluster upgrade', or is about to happen. Otherwise, the
// line shows only the current version.
func TestStatusExplainsWhyTheClusterVersionHasNotBeenRaised(t *testing.T) {
	member := func(id string, version int, manual bool) wire.MemberReport {
		return wire.MemberReport{ID: id, Reachable: true, MaxClusterVersion: version, ManualUpgrade: manual}
	}
	for want, members := range map[string][]wire.MemberReport{
		"cluster version 8": {member("n1", 8, true), member("n2", 0, false)},
		"cluster version 8; version 9 needs a newer release running on n2, n3": {member("n1", 9, true), member("n2", 8, false), member("n3", 0, false)},
		"cluster version 8; 'holt cluster upgrade' raises it to 9":             {member("n1", 9, true), member("n2", 9, false)},
		"cluster version 8; version 9 needs a response from n2":                {member("n1", 9, false), {ID: "n2"}},
		"cluster version 8; it is about to be raised to 9":                     {member("n1", 9, false)},
	} {
		if got := clusterVersionLine(&wire.ClusterReport{ClusterVersion: 8, Members: members}); got != want {
			t.Errorf("clusterVersionLine() = %q, want %q", got, want)
		}
	}
}

package diagnosis

import (
	"strings"
	"testing"

	"holt/raftfsm/znode"
)

// If HOLT_REPLICAS_FILE shows that the members run on Kubernetes, the advice for missing, removed or too few members
// names helm upgrade, and no manual change of the membership.
func TestAdviceForPodsNamesHelmInsteadOfManualMembershipChanges(t *testing.T) {
	stop := func(m *Member) { m.Report, m.Facts = nil, nil }
	for name, change := range map[string]func(*Examination){
		"one pod is gone":   func(e *Examination) { stop(&e.Members[2]) },
		"two pods are gone": func(e *Examination) { stop(&e.Members[1]); stop(&e.Members[2]) },
		"removed":           func(e *Examination) { e.Outside = true },
		"one voter":         func(e *Examination) { e.Members = e.Members[:1] },
	} {
		e := healthy(znode.NewMachine())
		e.Members[0].Facts.Settings["HOLT_REPLICAS_FILE"] = "/etc/holt/replicas/replicas"
		change(e)
		var advice string
		for _, f := range publish(examine(e), true) {
			advice += f.Action + "\n"
		}
		if !strings.Contains(advice, "helm upgrade") {
			t.Errorf("%s: the advice lacks helm upgrade:\n%s", name, advice)
		}
		for _, wrong := range []string{"HOLT_JOIN", "HOLT_REPLACE", "cluster remove", "readdress"} {
			if strings.Contains(advice, wrong) {
				t.Errorf("%s: the advice mentions %s, want no manual change of the membership:\n%s", name, wrong, advice)
			}
		}
	}
}

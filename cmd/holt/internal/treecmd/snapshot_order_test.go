package treecmd

import (
	"strings"
	"testing"

	"holt/internal/member/backup"
	"holt/raftfsm/znode"
)

func TestAListWhoseLastBackupMayNotBeTheNewestHasAWarning(t *testing.T) {
	t.Parallel()
	info := func(name string, lineage znode.Lineage, zxid znode.Zxid) backup.Info {
		return backup.Info{Name: name, Lineage: lineage, Zxid: zxid}
	}
	var out strings.Builder
	warnAboutOrder(&out, []backup.Info{
		info("after-the-step", 1, 9), info("before-the-step", 1, 5),
		info("older", 2, 3), info("newer", 2, 3),
		info("unknown", 0, 8), info("another-unknown", 0, 7),
	})
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.HasPrefix(got, "warning: after-the-step ") {
		t.Errorf("warnings = %q, want one about after-the-step", got)
	}
}

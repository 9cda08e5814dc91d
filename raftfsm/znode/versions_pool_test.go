package znode

import (
	"fmt"
	"strings"
	"testing"
)

// If two subtrees have hard quotas, heavy writes in one do not evict the previous versions of the other. The protection
// needs both Version9Rules and hard quotas, and survives a restart. If either is missing, the writes evict the previous
// versions.
func TestHardQuotasProtectVersionsFromWritesInAnotherSubtree(t *testing.T) {
	setQuotas := func(r *rig) {
		r.setHardQuota("/pay", 1000, 1<<20)
		r.setHardQuota("/search", 1000, 1<<20)
	}
	upgrade := func(r *rig) { r.SetRules(Version9Rules) }
	restart := func(r *rig) { r.Machine = FromState(decode(r, r.encoded())) }
	removeQuotas := func(r *rig) {
		r.do(RemoveQuotaOp(path("/pay")))
		r.do(SetQuotaOp(path("/search"), QuotaLimits{Count: 1000, Bytes: 1 << 20}))
	}
	for name, c := range map[string]struct {
		steps []func(*rig) // between the writes of pay and those of search
		kept  bool
	}{
		"quotas, then the upgrade": {[]func(*rig){setQuotas, upgrade}, true},
		"the upgrade, then quotas": {[]func(*rig){upgrade, setQuotas}, true},
		"a restart":                {[]func(*rig){upgrade, setQuotas, restart}, true},
		"no upgrade":               {[]func(*rig){setQuotas}, false},
		"no more hard quotas":      {[]func(*rig){upgrade, setQuotas, removeQuotas}, false},
	} {
		r := newRig(t)
		r.SetRules(Version8Rules)
		r.SetSettings(Settings{HistoryBytes: 50_000})
		r.do(create("/pay"), create("/search"), createWith("/pay/config", "old"), createWith("/pay/key", "secret"))
		r.do(set("/pay/config", "new"), remove("/pay/key"))
		for _, step := range c.steps {
			step(r)
		}
		for i := range 200 {
			r.at(r.Now() + BusyGrace).do(createWith(fmt.Sprint("/search/gone-", i), strings.Repeat("x", 500)))
			r.do(remove(fmt.Sprint("/search/gone-", i)))
			r.do(put(fmt.Sprint("/search/busy-", i%50), strings.Repeat("x", 500)))
		}
		for _, p := range []string{"/pay/config", "/pay/key"} {
			timeline, found := r.State().Timeline(path(p))
			if kept := found && timeline.Len() == 2; kept != c.kept || r.VersionFaults() > 0 {
				t.Errorf("%s: the previous version of %s is kept: %t, want %t; %d faults, want 0", name, p, kept, c.kept, r.VersionFaults())
			}
		}
	}
}

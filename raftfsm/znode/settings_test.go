package znode

import "testing"

// The AwaitData setting marks an empty state that is waiting for its data. It survives snapshots, new quotas and
// changes of other settings. After the first write to the tree or a restore, SetSettings clears it, even if the new
// settings ask for it.
func TestAwaitDataLastsUntilTheStateHasData(t *testing.T) {
	for name, addData := range map[string]func(*rig){
		"a znode":         func(r *rig) { r.do(create("/a")) },
		"a deleted znode": func(r *rig) { r.do(create("/a"), Op{Kind: Delete, Path: path("/a")}) },
		"the root's data": func(r *rig) { r.do(PutOp(Root, "x")) },
		"an empty backup": func(r *rig) { r.Restore(NewMachine().State()) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRigWith(t, AwaitDataRules)
			r.SetSettings(Settings{AwaitData: true})
			r.wantReloadable()
			r.setHardQuota("/q", 10, 10)
			r.SetSettings(Settings{QuotaBytes: 1 << 20})
			if s := decode(t, r.encoded()); !s.Settings.AwaitData || s.HasData() {
				t.Fatalf("before any data, AwaitData = %t and HasData() = %t, want true and false", s.Settings.AwaitData, s.HasData())
			}
			addData(r)
			r.SetSettings(Settings{AwaitData: true})
			if s := decode(t, r.encoded()); s.Settings.AwaitData || !s.HasData() {
				t.Errorf("after adding data and setting AwaitData again, AwaitData = %t and HasData() = %t, want false and true", s.Settings.AwaitData, s.HasData())
			}
		})
	}
}

package backup

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// If one old backup cannot be deleted, the scheduler still prunes the others, and reports a backup_pruning failure
// without counting a failed backup. That failure clears once the file can be deleted.
func TestAnUndeletableBackupIsReportedAndTheOthersArePruned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		m := c.start(false, func(m *testMember) { m.heldZxid = 1 })
		time.Sleep(time.Minute)
		c.writeHourly(7)
		c.wantBackups(1, 5, 6, 7)
		if got := m.tasks.Failures(); len(got) != 1 || got[0].Name != "backup_pruning" || m.failures != 0 {
			t.Errorf("the current failures are %v after %d failed backups, want only backup_pruning", got, m.failures)
		}
		c.locked(func() { m.heldZxid = 0 })
		time.Sleep(time.Hour)
		c.wantBackups(5, 6, 7)
		if got := m.tasks.Failures(); len(got) != 0 {
			t.Errorf("the current failures are %v, want none", got)
		}
	})
}

// The three backups that the scheduler writes are kept, while older files with a higher or equal zxid and an empty file
// are pruned. A file dated in the future is kept, but neither counts towards the three nor delays a backup.
func TestMisdatedOrInvalidBackupsDoNotDisplaceGoodOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		future := Info{Lineage: 1, Zxid: 900, Time: time.Now().AddDate(1, 0, 0)}
		for odd, content := range map[Info]string{
			future: "from the future",
			{Lineage: 1, Zxid: 901, Time: time.Now().AddDate(0, 0, -2)}: "a higher zxid",
			{Lineage: 1, Zxid: 0, Time: time.Now().AddDate(0, 0, -3)}:   "another state with the current zxid",
			{Lineage: 1, Zxid: 0, Time: time.Now().Add(-time.Second)}:   "",
		} {
			if err := os.WriteFile(c.dir.Path(odd.scheduledName()), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		c.start(false, nil)
		time.Sleep(time.Minute)
		c.writeHourly(2)
		if err := os.Remove(c.dir.Path(future.scheduledName())); err != nil {
			t.Errorf("the backup dated in the future was pruned (%v), want it kept, because the clock may be behind", err)
		}
		c.wantBackups(0, 1, 2)
	})
}

package process

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/tests/harness"
)

// holt revert restores 60,000 deleted znodes under a size limit of 512 MiB, the default for 2 GiB of memory. If erased
// history prevents a revert, the error names the parts that can still be reverted and the newest suitable backup.
func TestALargeDeleteCanBeRevertedAndAnImpossibleRevertNamesTheOptions(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "m1")
	backups := t.TempDir()
	maps.Copy(m.Env, harness.Env{"HOLT_QUOTA_BYTES": "512MiB"})
	m.Start().Ready()
	o := newOperator(t, harness.Env{"HOLT_ENDPOINTS": m.URL})
	var tree strings.Builder
	line := func(path string) {
		fmt.Fprintf(&tree, `{"path":%q,"mode":"persistent","data":"leader=1 isr=1,2,3"}`+"\n", path)
	}
	line("/brokers")
	for topic := range 60 {
		line(fmt.Sprintf("/brokers/t%02d", topic))
		for partition := range 999 {
			line(fmt.Sprintf("/brokers/t%02d/partition-%03d", topic, partition))
		}
	}
	if err := os.WriteFile(filepath.Join(o.dir, "tree"), []byte(tree.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	o.must("holt import /brokers -i tree")
	before := m.Alone().Zxid()
	o.must(fmt.Sprintf("holt rm -r --batch /brokers --timeout 2m && holt revert /brokers -R --to %d --timeout 2m && holt diff tree /brokers", before))

	maps.Copy(m.Env, harness.Env{"HOLT_BACKUP_DIR": backups, "HOLT_BACKUP_EVERY": "1h", "HOLT_BACKUP_KEEP": "1"})
	o.must("holt set --parents /app/intact 1 && holt set /app/erased secret")
	m.Restart().Ready()
	newest := o.awaitBackup(backups)
	o.must("holt set /app/intact 2 && holt set /app/erased rotated && holt history erase /app/erased")
	revert := fmt.Sprintf("holt revert /app -R --to %d", newest.Zxid)
	o.wantFailure(revert, "can still be reverted: /app without its descendants; then the subtrees /app/intact;")
	harness.Eventually(t, harness.SettleTime, "the error names the backup, once the member has listed it", func() bool {
		_, out := o.run(revert)
		return strings.Contains(out, "the newest backup up to then is "+filepath.Base(newest.File))
	})
}

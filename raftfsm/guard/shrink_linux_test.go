package guard

import (
	"os"
	"path/filepath"
	"testing"

	"holt/tests/tier"
)

// The log's ACL admits one named user, so its mode is 640 although its group may not read it.
func TestShrinkDoesNotGiveTheMaskOfAnACLToTheGroup(t *testing.T) {
	tier.Slow(t)
	store, dir := compactedStore(t, osFiles{})
	defer store.Close()
	path := filepath.Join(dir, BoltFile)
	admitOneReader(t, path, accessACL)
	noError(t, guardStores(t, Config{Raw: store}).Shrink())
	info, err := os.Stat(path)
	noError(t, err)
	if info.Mode() != 0o600 {
		t.Errorf("after Shrink(), the mode is %o, want 600", info.Mode())
	}
}

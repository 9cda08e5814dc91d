package textfile

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Poll loads changed contents once two polls agree on them, so it skips a half-written file. It waits longer for a file
// that was emptied in place than for one replaced by an empty file. An oversized file is reported as an error and is not
// loaded.
func TestReloaderAppliesOnlySettledContents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "file")
		write := func(path, text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write(path, "ann bob")
		var loaded []string
		r, err := NewReloader(func(path string) ([]byte, error) { return Read(path, 10) }, func(read ReadFunc) error {
			contents, err := read(path)
			if err == nil {
				loaded = append(loaded, string(contents))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			name, text string
			replace    bool
			polls      int // one per second
			loaded     []string
			failures   int
		}{
			{name: "truncated", polls: 4},
			{name: "half written", text: "ann", polls: 1},
			{name: "as before", text: "ann bob", polls: 3},
			{name: "too large", text: "ann bob cid", polls: 5, failures: 4},
			{name: "changed", text: "bob", polls: 2, loaded: []string{"bob"}, failures: 1},
			{name: "too large again", text: "ann bob cid", polls: 2, failures: 1},
			{name: "put back", text: "bob", polls: 3, failures: 1},
			{name: "emptied for good", polls: 8, loaded: []string{""}},
			{name: "filled", text: "cid", polls: 5, loaded: []string{"cid"}},
			{name: "replaced with an empty file", replace: true, polls: 2, loaded: []string{""}},
		} {
			if step.replace {
				write(path+".new", step.text)
				if err := os.Rename(path+".new", path); err != nil {
					t.Fatal(err)
				}
			} else {
				write(path, step.text)
			}
			loaded = nil
			failures := 0
			for range step.polls {
				time.Sleep(time.Second)
				if _, err := r.Poll(); err != nil {
					failures++
				}
			}
			if !slices.Equal(loaded, step.loaded) || failures != step.failures {
				t.Errorf("%s: loaded %q with %d errors, want %q with %d", step.name, loaded, failures, step.loaded, step.failures)
			}
		}
	})
}

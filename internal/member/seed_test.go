package member

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/raftfsm/znode"
	"holt/tests/processtest"
)

// If the HOLT_SEED file contains item-0000000007, the parent's next sequence number is 8. The parser's warnings are
// logged.
func TestReadSeedRaisesCountersAndLogsWarnings(t *testing.T) {
	c := defaults()
	c.Seed = t.TempDir() + "/seed.yaml"
	if err := os.WriteFile(c.Seed, []byte("jobs:\n  item-0000000007: &x7\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	seed, err := c.readSeed(slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatalf("readSeed() = %v, want nil", err)
	}
	counter := 0
	for n := range seed.Tree.All() {
		if n.Name() == "jobs" {
			counter = int(n.Created())
		}
	}
	if counter != 8 {
		t.Errorf("the queue's counter is %d, want 8", counter)
	}
	if !strings.Contains(log.String(), "anchor") {
		t.Errorf("the log is %q, want a warning about the anchor", &log)
	}
}

// HOLT_SEED_VALUES and HOLT_SEED_SLASHES select typed values and escaped slashes. A key with a slash needs the latter.
func TestSeedTakesTheOptionsOfApply(t *testing.T) {
	c := defaults()
	c.Seed = t.TempDir() + "/seed.json"
	if err := os.WriteFile(c.Seed, []byte(`{"text/html": "1234"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := c.readSeed(slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(c.seedError(err).Error(), "HOLT_SEED_SLASHES") {
		t.Errorf("without the options, readSeed() = %v, want an error that leads to HOLT_SEED_SLASHES", err)
	}
	for _, tc := range []struct {
		values, slashes, path string
		want                  znode.Type
	}{
		{"text", "split", "/text/html", znode.NoType},
		{"typed", "escape", "/text%2Fhtml", znode.StringType.Declared()},
	} {
		c.SeedValues, c.SeedSlashes = tc.values, tc.slashes
		var log strings.Builder
		seed, err := c.readSeed(slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatalf("with %q and %q, readSeed() = %v, want nil", tc.values, tc.slashes, err)
		}
		if n := seed.Tree.Get(znode.MustPath(tc.path)); n == nil || n.Type() != tc.want {
			t.Errorf("with %q and %q, the seed has %s = %+v, want a znode of the type %q", tc.values, tc.slashes, tc.path, n, tc.want)
		}
		if got := strings.Count(log.String(), "HOLT_SEED_"); got != 0 {
			t.Errorf("with %q and %q, the log names %d settings, want none:\n%s", tc.values, tc.slashes, got, &log)
		}
	}
}

// readSeed builds the initial tree from the file or directory in HOLT_SEED. It rejects a missing path, an empty
// directory, an oversized value, and a nonempty seed on a member that awaits a restore or an import.
func TestReadSeedBuildsATreeOrReportsAnError(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("seed.yaml", []byte("a: 1\nb: {c: four}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name    string
		change  func(*Config)
		znodes  int
		wantErr string
	}{
		{"file", func(*Config) {}, 4, ""},
		{"directory", func(c *Config) { c.Seed = "." }, 2, ""},
		{"target of a mount", func(c *Config) { c.Seed = "absent/../seed.yaml" }, 4, ""},
		{"empty", func(c *Config) { c.Seed, c.AwaitData = os.DevNull, true }, 1, ""},
		{"missing", func(c *Config) { c.Seed = "sead.yaml" }, 0, "correct the path"},
		{"mistyped mount", func(c *Config) { c.Seed = t.TempDir() }, 0, "is an empty directory"},
		{"large value", func(c *Config) { c.MaxDataBytes = 3 }, 0, `seed.yaml: line 2: "/b/c" has 4 bytes`},
		{"awaits data", func(c *Config) { c.AwaitData = true }, 0, "unset HOLT_SEED"},
		{"awaits import", func(c *Config) { c.ZooKeeperAwaitImport = true }, 0, "unset HOLT_SEED"},
	} {
		c := defaults()
		c.Seed = "seed.yaml"
		tc.change(&c)
		seed, err := c.readSeed(slog.New(slog.DiscardHandler))
		switch err = c.seedError(err); {
		case err != nil && (tc.wantErr == "" || !strings.Contains(err.Error(), tc.wantErr)):
			t.Errorf("%s: the error is %q, want one with %q, or none if that is empty", tc.name, err, tc.wantErr)
		case err == nil && seed.Tree.Len() != tc.znodes:
			t.Errorf("%s: readSeed() succeeded with %d znodes, want %d znodes and the error %q", tc.name, seed.Tree.Len(), tc.znodes, tc.wantErr)
		}
	}
}

// A member with existing data logs that it ignores HOLT_SEED. The line is a warning with advice if the tree has none of
// the seed's top-level keys. It is only an info otherwise, or if the seed is empty, invalid or a pipe.
func TestIgnoredSeedWarnsOnlyIfTheTreeHasNoneOfItsKeys(t *testing.T) {
	t.Parallel()
	data := "HOLT_DATA_DIR=" + filepath.Join(t.TempDir(), "data")
	first := processtest.Serve(t, "", data, "HOLT_SEED="+os.DevNull)
	putZnode(t, first.Ready(), "/present")
	first.Stop()
	for create, want := range map[string]string{
		"echo 'app: {present: 1}' >seed":           "WARN",
		"mkdir seed && touch seed/app":             "WARN",
		"echo '{app: 1, present: {new: 2}}' >seed": "INFO",
		"echo '{invalid' >seed":                    "INFO",
		"touch seed":                               "INFO",
		"mkfifo seed":                              "INFO",
	} {
		s := processtest.Serve(t, create, data, "HOLT_SEED=seed")
		if got := s.Await(`level=(\w+) msg="HOLT_SEED is ignored`); got != want {
			t.Errorf("after %q, the level is %s, want %s", create, got, want)
		} else if want == "WARN" {
			s.Await("holt apply.*down -v")
		}
		s.Ready()
		s.Stop()
	}
}

package member

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"holt/tests/processtest"
)

// If open files, memory or disk space fall short of the estimated demand, the warning gives both amounts and the
// settings to change. Sufficient or unknown limits give no warning.
func TestResourceWarningsNameTheAmountsAndTheSettings(t *testing.T) {
	n := demand{files: 24352, memory: 900 << 20, disk: 600 << 20}
	for name, c := range map[string]struct {
		available machineLimits
		want      [3][]string
	}{
		"sufficient resources": {machineLimits{files: 24352, memory: 900 << 20, disk: 600 << 20}, [3][]string{}},
		"unknown limits":       {machineLimits{}, [3][]string{}},
		"files":                {machineLimits{files: 1024}, [3][]string{{"1024", "24352", "LimitNOFILE", "HOLT_MAX_STREAMS", "HOLT_MAX_REQUESTS"}}},
		"memory": {machineLimits{memory: 512 << 20, memorySource: "the cgroup limit"},
			[3][]string{nil, {"512 MiB", "900 MiB", "the cgroup limit", "HOLT_MAX_STREAMS"}}},
		"disk": {machineLimits{disk: 599 << 20}, [3][]string{nil, nil, {"599 MiB", "600 MiB", "HOLT_DATA_DIR", "HOLT_SNAPSHOT_BYTES", "HOLT_DISK_RESERVE"}}},
	} {
		for i, warning := range c.available.warnings(n) {
			if (warning == "") != (c.want[i] == nil) {
				t.Errorf("%s: got the warning %q, want one: %t", name, warning, c.want[i] != nil)
			}
			for _, part := range c.want[i] {
				if !strings.Contains(warning, part) {
					t.Errorf("%s: the warning %q lacks %q", name, warning, part)
				}
			}
		}
	}
}

// The estimated demand for memory and disk space grows with the tree. The demand for open files does not, and covers
// all streams and requests.
func TestResourceDemandGrowsWithTheTree(t *testing.T) {
	cfg := defaults()
	empty, full := cfg.demand(1, 0), cfg.demand(1_000_000, 256_000_000)
	if empty.files != full.files || empty.files < uint64(cfg.MaxStreams+cfg.MaxRequests) {
		t.Errorf("an empty tree needs %d files and a full one %d, want equal numbers that cover all %d streams and requests",
			empty.files, full.files, cfg.MaxStreams+cfg.MaxRequests)
	}
	// 637 bytes each were measured for such znodes.
	if grown := full.memory - empty.memory; grown < 637_000_000 || grown > 3*637_000_000 {
		t.Errorf("a million znodes add %d bytes to the memory demand, want 1 to 3 times the measured 637 MB", grown)
	}
	if full.disk <= empty.disk || empty.disk < cfg.DiskReserve+uint64(cfg.SnapshotBytes) {
		t.Errorf("an empty tree needs %d bytes of disk and a full one %d, want at least %d (the reserve plus SnapshotBytes), and more when full",
			empty.disk, full.disk, cfg.DiskReserve+uint64(cfg.SnapshotBytes))
	}
}

// memoryLimit returns the limit of the process's cgroup (v1 or v2) or of an ancestor, or the physical memory if that is
// lower. It returns zero if the files are missing or malformed.
func TestMemoryLimitComesFromTheCgroupOrTheMachine(t *testing.T) {
	const machine = "MemTotal:        8000000 kB\nMemFree: 1 kB\n"
	for name, c := range map[string]struct {
		files  map[string]string
		want   uint64
		source string
	}{
		"no files":      {nil, 0, ""},
		"the machine":   {map[string]string{"proc/meminfo": machine}, 8_000_000 << 10, "machine"},
		"cgroup v2":     {map[string]string{"proc/meminfo": machine, "proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "1000\n"}, 1000, "cgroup"},
		"parent cgroup": {map[string]string{"proc/meminfo": machine, "proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "max\n", "sys/fs/cgroup/a/memory.max": "2000\n"}, 2000, "cgroup"},
		"in a container": {map[string]string{"proc/meminfo": machine, "proc/self/cgroup": "0::/docker/of/the/host\n", "sys/fs/cgroup/memory.max": "3000\n"},
			3000, "cgroup"},
		"cgroup v1": {map[string]string{"proc/meminfo": machine, "proc/self/cgroup": "5:cpu:/x\n4:memory:/a\n", "sys/fs/cgroup/memory/a/memory.limit_in_bytes": "4000\n"}, 4000, "cgroup"},
		"cgroup v1 unlimited": {map[string]string{"proc/meminfo": machine, "proc/self/cgroup": "4:memory:/a\n",
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes": "9223372036854771712\n"}, 8_000_000 << 10, "machine"},
		"above physical memory": {map[string]string{"proc/meminfo": machine, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "99000000000000\n"}, 8_000_000 << 10, "machine"},
		"malformed files":       {map[string]string{"proc/meminfo": "?", "proc/self/cgroup": "what\n0:\n::\n0::/../..\n", "sys/fs/cgroup/memory.max": "much\n"}, 0, ""},
	} {
		root := t.TempDir()
		for path, text := range c.files {
			path = filepath.Join(root, path)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got, source := memoryLimit(root)
		if got != c.want || !strings.Contains(source, c.source) {
			t.Errorf("%s: memoryLimit() = %d, %q; want %d, %q", name, got, source, c.want, c.source)
		}
	}
}

// A member raises its soft limit of open files to the hard limit, and warns if its settings may need more than that. It
// starts in either case.
func TestAMemberWarnsAtStartupOnlyIfItsOpenFileLimitIsTooLow(t *testing.T) {
	s := processtest.Serve(t, "ulimit -S -n 300; ulimit -H -n 500", "HOLT_MAX_STREAMS=100000")
	s.Await(`level=WARN msg="this process may open (?:499|500) files, .* may require 104352; `) // the soft limit was raised
	s.Ready()
	enough := processtest.Serve(t, "ulimit -S -n 300; ulimit -H -n 600", "HOLT_MAX_STREAMS=200", "HOLT_MAX_REQUESTS=100")
	enough.Ready()
	enough.Signal(syscall.SIGTERM)
	if code, _ := enough.Exit(); code != 0 || strings.Contains(enough.Output(), "may open") {
		t.Errorf("with enough files: exit status %d, want 0 and no warning:\n%s", code, enough.Output())
	}
}

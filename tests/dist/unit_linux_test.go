package dist

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// scenarioTime limits one scenario, including the start of systemd.
const scenarioTime = 5 * time.Minute

// The systemd unit passes the production and upgrade scenarios of testdata/scenarios under a real systemd in a container.
func TestTheUnitUnderSystemd(t *testing.T) {
	tier.Long(t)
	needs.Program(t, "/lib/systemd/systemd")
	if os.Geteuid() != 0 {
		needs.Missing(t, "root, to run systemd in a container")
	}
	bin, err := harness.Build()
	if err != nil {
		t.Fatal(err)
	}
	defer bin.Close()
	for _, scenario := range []string{"production", "upgrade"} {
		t.Run(scenario, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), scenarioTime)
			defer cancel()
			cmd := exec.CommandContext(ctx, "unshare", "--cgroup", "bash", repository(t, "tests/dist/testdata/boot"), bin.Path, bin.Root, scenario)
			cmd.Dir = t.TempDir()
			cmd.SysProcAttr = &syscall.SysProcAttr{
				Cloneflags:  syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWIPC | syscall.CLONE_NEWUTS,
				UseCgroupFD: true,
				CgroupFD:    newCgroup(t),
			}
			out, err := cmd.CombinedOutput()
			log, _ := os.ReadFile(filepath.Join(cmd.Dir, "log")) // If it is missing, the output says why.
			if err != nil || !strings.Contains(string(log), "the scenario has passed") {
				t.Errorf("the container exited with %v, want success and a log that says the scenario has passed:\n%s%s", err, out, log)
			}
		})
	}
}

// newCgroup creates the cgroup to which systemd is confined, and returns its file descriptor.
func newCgroup(t *testing.T) int {
	t.Helper()
	mount, err := exec.Command("findmnt", "--types=cgroup2", "--options=rw", "--first-only", "--noheadings", "--output=TARGET").Output()
	if err != nil {
		needs.Missing(t, "a writable cgroup2 file system")
	}
	dir, err := os.MkdirTemp(strings.TrimSpace(string(mount)), "holt-unit-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { run(t, nil, "find", dir, "-type", "d", "-delete") })
	f, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	if err := f.Chmod(0o755); err != nil {
		t.Fatal(err)
	}
	return int(f.Fd())
}

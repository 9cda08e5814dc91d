package member

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"holt/tests/needs"
	"holt/tests/tier"
)

// The timeouts, restart policy and open file limit in holt.service suit the member, and the unit has the expected type,
// user, paths and credentials. It passes the validity and security checks of systemd-analyze.
func TestTheSystemdUnitIsValidAndFitsTheMember(t *testing.T) {
	tier.Integration(t)
	b, err := os.ReadFile("../../cmd/holt/dist/holt.service")
	if err != nil {
		t.Fatal(err)
	}
	unit := string(b)
	value := func(key string) string {
		found := regexp.MustCompile(`(?m)^` + key + `=(.*)$`).FindStringSubmatch(unit)
		if found == nil {
			t.Fatalf("the unit has no %s", key)
		}
		return found[1]
	}
	seconds := func(key string) time.Duration {
		n, err := strconv.Atoi(value(key))
		if err != nil {
			t.Fatalf("parsing %s failed: %v, want a number of seconds", key, err)
		}
		return time.Duration(n) * time.Second
	}
	if stop := seconds("TimeoutStopSec"); stop <= transferTimeout+drainTime+closeTime {
		t.Errorf("TimeoutStopSec is %v, want more than the %v that a shutdown may take", stop, transferTimeout+drainTime+closeTime)
	}
	if watchdog := seconds("WatchdogSec"); watchdog < 20*statusEvery {
		t.Errorf("WatchdogSec is %v, want at least 20 times the status interval of %v", watchdog, statusEvery)
	}
	if value("Type") != "notify" || value("RestartPreventExitStatus") != "2" {
		t.Errorf("the unit has Type=%s and RestartPreventExitStatus=%s, want notify and 2", value("Type"), value("RestartPreventExitStatus"))
	}
	// tests/dist runs the manual's settings under this unit, but only in the long tier.
	for key, want := range map[string]string{
		"User": "holt", "LogsDirectory": "holt", "ReadWritePaths": "-/var/backups/holt", "LoadCredential": "users:/etc/holt/users", "SetCredential": `users:\n`,
	} {
		if got := value(key); got != want {
			t.Errorf("the unit has %s=%s, want %s", key, got, want)
		}
	}
	starts, err := strconv.Atoi(value("StartLimitBurst"))
	if tried := time.Duration(starts) * seconds("RestartSec"); err != nil || tried < 10*time.Minute || seconds("StartLimitIntervalSec") < tried {
		t.Errorf("the unit retries a failed start for %v (%v), want at least 10 minutes and at most the %v of StartLimitIntervalSec",
			tried, err, seconds("StartLimitIntervalSec"))
	}
	files, err := strconv.ParseUint(value("LimitNOFILE"), 10, 64)
	if err != nil || files < defaults().demand(0, 0).files {
		t.Errorf("LimitNOFILE is %d (%v), want at least the %d that the default settings need", files, err, defaults().demand(0, 0).files)
	}

	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	needs.Program(t, "systemd-analyze")
	path := filepath.Join(t.TempDir(), "holt.service")
	if err := os.WriteFile(path, []byte(strings.Replace(unit, "/usr/local/bin/holt", self, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("systemd-analyze", "verify", path).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify returned %v, want success and no output:\n%s", err, out)
	}
	// The threshold is an exposure level of 1.5 out of 10.
	if out, err := exec.Command("systemd-analyze", "security", "--offline=true", "--threshold=15", "--no-pager", path).CombinedOutput(); err != nil {
		t.Errorf("systemd-analyze security returned %v, want an exposure level of at most 1.5:\n%s", err, out)
	}
}

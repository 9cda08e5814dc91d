package leash

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holt/tests/tier"
)

// In Red Hat's images, timeout is a script whose interpreter is the program coreutils. A copy of echo plays that program,
// because it accepts any arguments, and keeps running while its output is full.
func TestTimeoutIsRecognizedAsAScriptOfCoreutils(t *testing.T) {
	tier.Integration(t)
	install := exec.Command("sh", "-ec", `cp /bin/echo coreutils
		echo "#!$PWD/coreutils --coreutils-prog-shebang=timeout" >timeout
		chmod +x timeout`)
	install.Dir = t.TempDir()
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("installing the script: %v\n%s", err, out)
	}
	for options, want := range map[string]timeoutMode{"": timeoutOfGroup, "-k 1m": timeoutWithKill, "--foreground": timeoutOfChild} {
		args := append(strings.Fields(options), "1h", strings.Repeat("x", 100<<10))
		cmd := exec.CommandContext(t.Context(), filepath.Join(install.Dir, "timeout"), args...)
		output, stdout := newPipe(t)
		cmd.Stdout = stdout
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		if _, err := output.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if p, _ := readProcess(cmd.Process.Pid); p.timeoutMode() != want {
			t.Errorf("with the options %q, timeoutMode() = %d, want %d", options, p.timeoutMode(), want)
		}
	}
}

package harness

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"

	"holt/tests/needs"
)

// requireNamespaces calls needs.Missing if the namespaces selected by flags cannot be created on this machine.
func requireNamespaces(t testing.TB, flags uintptr) {
	t.Helper()
	needs.Program(t, "mount")
	if runtime.GOOS != "linux" {
		needs.Missing(t, "Linux")
	}
	cmd := exec.Command("true")
	cmd.SysProcAttr = Namespaces(flags)
	if err := cmd.Run(); err != nil {
		needs.Missing(t, fmt.Sprintf("namespaces of its own (run it as root, in a container with CAP_SYS_ADMIN, or allow user namespaces): %v", err))
	}
}

// StartOnSmallDisk starts the member with a tmpfs of the given size as its data directory. The file system disappears
// when the process exits, unless Disk has opened it.
func (m *Member) StartOnSmallDisk(bytes int64) *Member {
	m.t.Helper()
	requireNamespaces(m.t, MountNamespace)
	if err := os.MkdirAll(m.Dir, 0o700); err != nil {
		m.t.Fatal(err)
	}
	const script = `mount --make-rprivate / && mount -t tmpfs -o size="$2" tmpfs "$1" && exec "$3" serve`
	return m.StartAs(Namespaces(MountNamespace), "sh", "-c", script, "sh", m.Dir, fmt.Sprint(bytes), m.bin.Path)
}

// Disk opens the tmpfs of a running member and returns a path to it that remains valid after the process exits.
func (m *Member) Disk() string {
	m.t.Helper()
	f, err := os.Open(fmt.Sprintf("/proc/%d/root%s", m.Pid, m.Dir))
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { f.Close() })
	return fmt.Sprintf("/proc/self/fd/%d", f.Fd())
}

// Shell runs a bash script in new network, PID and mount namespaces. Every port is free there, and all processes that
// the script starts are killed when it exits. Like a user's shell, the script inherits the environment, except that
// HOLT_ variables are removed and those from GoEnv are added.
func (b *Binary) Shell(t testing.TB, log *Log, dir, script string) *Process {
	t.Helper()
	const flags = NetworkNamespace | PIDNamespace | MountNamespace
	requireNamespaces(t, flags)
	const prelude = "mount --make-rprivate / && mount -t proc proc /proc && ip link set lo up || exit 99\n"
	env := slices.DeleteFunc(os.Environ(), func(kv string) bool { return strings.HasPrefix(kv, "HOLT_") })
	return b.run(t, log, dir, append(env, GoEnv()...), Namespaces(flags), "bash", "-c", prelude+script)
}

package engine

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/processtest"
)

// insideVariable is the environment variable that is set for the process inside the namespaces. Its value is the
// engine's directory.
const insideVariable = "CONTAINER_STORIES_IN"

// Tools returns the required programs. Apart from go, they come from the Debian packages docker.io, docker-compose,
// iptables, iproute2, util-linux and bash.
func Tools() []string {
	return []string{"docker", "dockerd", "containerd", "docker-compose", "iptables", "ip", "nsenter", "mount", "bash", "go"}
}

// Main re-executes the current program with the same arguments in new namespaces, where it calls run with an engine. It
// returns the exit status. If a tool or a privilege is missing, the tests are skipped (see needs.Whole).
func Main(run func(*Engine) int) int {
	if dir := os.Getenv(insideVariable); dir != "" {
		return runInside(dir, run)
	}
	if err := checkRequirements(); err != nil {
		return needs.Whole(err.Error())
	}
	code, err := reexec()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// checkRequirements returns an error that names a missing requirement, or nil if an engine can run.
func checkRequirements() error {
	if os.Geteuid() != 0 {
		return errors.New("root, which an engine needs")
	}
	var missing []string
	for _, tool := range Tools() {
		if _, err := exec.LookPath(tool); err != nil {
			missing = append(missing, tool)
		}
	}
	if missing != nil {
		return fmt.Errorf("%s (tests/scripts/install installs them)", strings.Join(missing, ", "))
	}
	cmd := exec.Command("true")
	cmd.SysProcAttr = harness.Namespaces(namespaces)
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("namespaces (in a container: CAP_SYS_ADMIN): %w", err)
	}
	return nil
}

const namespaces = harness.MountNamespace | harness.PIDNamespace | harness.NetworkNamespace

// prelude is the script that prepares the namespaces. Bash keeps running as their init process: it reaps orphans, and
// all other processes are killed when it exits.
const prelude = `mount --make-rprivate / && mount -t proc proc /proc && mount -t tmpfs tmpfs /run && ip link set lo up || exit 99
"$0" "$@"
exit $?`

// reexec re-executes the current program in new namespaces and returns its exit status.
func reexec() (int, error) {
	// Keep the name short, because the length of a socket path is limited.
	dir, err := os.MkdirTemp("", "holt-docker-")
	if err != nil {
		return 0, err
	}
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	// Pdeathsig is sent when the thread that started the child exits, so keep that thread alive.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd := exec.Command("bash", append([]string{"-c", prelude, self}, os.Args[1:]...)...)
	cmd.Env = append(os.Environ(), insideVariable+"="+dir)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = harness.Namespaces(namespaces)
	processtest.KillWithParent(cmd.SysProcAttr)
	err = cmd.Run()
	err = errors.Join(ignoreExitStatus(err), os.RemoveAll(dir))
	removeGroups(filepath.Base(dir))
	return cmd.ProcessState.ExitCode(), err
}

// ignoreExitStatus returns nil if err only reports a nonzero exit status, and err otherwise.
func ignoreExitStatus(err error) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() >= 0 {
		return nil
	}
	return err
}

// removeGroups removes the cgroups of the engine's containers, which are empty by now. Errors are ignored because
// leftover cgroups are harmless.
func removeGroups(name string) {
	tops, _ := filepath.Glob("/sys/fs/cgroup/*/" + name)
	for _, top := range append(tops, "/sys/fs/cgroup/"+name) {
		below, _ := filepath.Glob(filepath.Join(top, "*"))
		for _, group := range below {
			_ = os.Remove(group)
		}
		_ = os.Remove(top)
	}
}

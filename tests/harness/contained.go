package harness

import (
	"os/exec"
	"testing"
)

// Contained starts cmd in new PID and mount namespaces, so that killing it also kills every process that it has started.
// It shares the network with the test. The caller sets the command's environment, directory, input and output; log is
// shown if the process does not exit in time. The process is killed when the test ends.
func (b *Binary) Contained(t testing.TB, log *Log, cmd *exec.Cmd) *Process {
	t.Helper()
	const flags = PIDNamespace | MountNamespace
	requireNamespaces(t, flags)
	// The shell stays as process 1, because a program in that position would ignore most signals.
	const script = `mount --make-rprivate / && mount -t proc proc /proc || exit 99; "$@"; exit $?`
	shell := exec.Command("sh", append([]string{"-c", script, "sh"}, cmd.Args...)...)
	shell.Dir, shell.Env, shell.Stdin, shell.Stdout, shell.Stderr = cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr
	return b.launch(t, log, Namespaces(flags), shell)
}

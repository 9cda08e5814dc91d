package harness

import (
	"os/exec"
	"testing"
)

// hostsScript runs its other arguments with the file in the first one as /etc/hosts.
const hostsScript = `mount --make-rprivate / && mount --bind "$1" /etc/hosts && shift && exec "$@"`

// StartWithHosts starts the member in a mount namespace in which the given file is /etc/hosts.
func (m *Member) StartWithHosts(hosts string) *Member {
	m.t.Helper()
	requireNamespaces(m.t, MountNamespace)
	return m.StartAs(Namespaces(MountNamespace), "sh", "-c", hostsScript, "sh", hosts, m.bin.Path, "serve")
}

// RunWithHosts runs a subcommand of holt in the same way, and returns its output and its exit status.
func (b *Binary) RunWithHosts(t testing.TB, hosts string, env Env, args ...string) (string, int) {
	t.Helper()
	requireNamespaces(t, MountNamespace)
	log := NewLog(t, "holt "+args[0])
	args = append([]string{"-c", hostsScript, "sh", hosts, b.Path}, args...)
	status := b.run(t, log, t.TempDir(), env.list(), Namespaces(MountNamespace), "sh", args...).Exit(3 * ReadyTime)
	return log.String(), status
}

// UseHosts makes a command that has not been started see the given file as /etc/hosts.
func UseHosts(t testing.TB, cmd *exec.Cmd, hosts string) {
	t.Helper()
	requireNamespaces(t, MountNamespace)
	cmd.Args = append([]string{"sh", "-c", hostsScript, "sh", hosts, cmd.Path}, cmd.Args[1:]...)
	cmd.Path = "/bin/sh"
	cmd.Env = append(cmd.Environ(), "RESOLV_MULTI=on") // Otherwise glibc returns only the first address of a name.
	cmd.SysProcAttr = Namespaces(MountNamespace)
}

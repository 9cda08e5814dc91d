package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/tests/processtest"
)

// A waitingCommand is a subcommand that waits for something that another client does.
type waitingCommand struct {
	line string
	// waiting is a shell condition that holds once the command is waiting. If it is empty, the command prints a line.
	waiting string
	release string // the shell command that ends the wait
	want    string // a pattern for the output that follows
}

// waitingCommands returns every subcommand that waits. $SESSION is the timeout of the sessions that holt replaces when
// they expire. The others must outlast the fault, which a slow fault ensures with $OUTLAST.
func waitingCommands() []waitingCommand {
	const twoChildren, session = ` | wc -l | grep -qx 2`, " --session-timeout $SESSION"
	return []waitingCommand{
		{"lock /lock" + session + " -- echo acquired", "holt ls /lock" + twoChildren, "touch unlock", "acquired"},
		// This leader stays, because an observer that is still reconnecting skips one that has already left.
		{"elect /leader --data second" + session + " -- sh -c 'echo elected; exec sleep 600'", "holt ls /leader" + twoChildren, "touch resign", "elected"},
		{"elect /leader --observe", "", "true", "second"},
		{"queue take /jobs --session-name jobs" + session, "holt session ls -l | grep -q jobs", "holt queue put /jobs sweep", "sweep"},
		{"queue take /tasks --session-name tasks" + session + " -- printenv HOLT_DATA", "holt session ls -l | grep -q tasks", "holt queue put /tasks water", "water"},
		{"barrier wait /barrier && echo lifted", "sleep 1", "holt barrier lift /barrier", "lifted"},
		{"barrier together /step 2 -- echo together", "holt ls /step | grep -q .", "holt barrier together /step 2 -- true", "together"},
		{"watch /barrier --initial", "", "true", "NodeDeleted"},
		{"watch /config --initial --exec 'holt get /config; echo'", "", "holt set /config changed", "changed"},
		{"register /web --data listed ${OUTLAST:+--session-timeout $OUTLAST} -- sh -c 'holt watch /web --data --json'", "", "holt rm /web", "NodeCreated.*listed"},
		{"register /db --data listed --keep-running" + session + " -- holt watch /db --data --json", "", "holt rm /db || true", "NodeCreated.*listed"},
	}
}

// commandHost runs shell commands in one directory, with holt on the PATH.
type commandHost struct {
	t   *testing.T
	dir string
	env []string
}

func newCommandHost(t *testing.T, urls ...string) *commandHost {
	return &commandHost{t: t, dir: t.TempDir(), env: []string{
		"PATH=" + filepath.Dir(bin.Path) + ":" + os.Getenv("PATH"), "HOLT_ENDPOINTS=" + strings.Join(urls, ","),
	}}
}

// start runs a script in the background. All of its processes are killed when the test ends.
func (h *commandHost) start(script string, env ...string) *processtest.Process {
	h.t.Helper()
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir, cmd.Env = h.dir, slices.Concat(h.env, env)
	p := processtest.Start(h.t, cmd)
	h.t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	return p
}

func (h *commandHost) run(script string) {
	h.t.Helper()
	cmd := exec.CommandContext(h.t.Context(), "timeout", "120", "sh", "-ec", script)
	cmd.Dir, cmd.Env = h.dir, h.env
	if out, err := cmd.CombinedOutput(); err != nil {
		h.t.Fatalf("the script %q failed: %v\n%s", script, err, out)
	}
}

func (h *commandHost) await(condition string) {
	h.t.Helper()
	h.run("until " + condition + "; do sleep 0.2; done")
}

// survivesFault starts every waiting subcommand with additional variables, causes a fault, and then checks that each of
// them still notices the change that it is waiting for.
func survivesFault(h *commandHost, env []string, fault func()) {
	h.run("holt barrier raise /barrier --timeout 1m; holt set /config original --timeout 1m")
	holder := h.start(`holt lock /lock --session-timeout 2m -- sh -c 'echo locked; until [ -e unlock ]; do sleep 0.2; done'`)
	leader := h.start(`holt elect /leader --session-timeout 2m -- sh -c 'echo leading; until [ -e resign ]; do sleep 0.2; done'`)
	holder.Await("locked")
	leader.Await("leading")
	commands := waitingCommands()
	var waiters []*processtest.Process
	for _, c := range commands {
		waiters = append(waiters, h.start("holt "+c.line, env...))
	}
	for i, c := range commands {
		if c.waiting == "" {
			waiters[i].Await("\n")
		} else {
			h.await(c.waiting)
		}
	}
	fault()
	for _, c := range commands {
		h.run(c.release)
	}
	for i, c := range commands {
		waiters[i].Await(c.want)
	}
	for _, p := range []*processtest.Process{holder, leader} {
		if status, _ := p.Exit(); status != 0 {
			h.t.Errorf("a command that held a lock during the fault exited with status %d, want 0:\n%s", status, p.Output())
		}
	}
}

// Subcommands that wait, such as holt lock, holt watch and holt queue take, still see the awaited change after the
// member at their first endpoint freezes for good.
func TestWaitingCommandsLeaveAFrozenMember(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	frozen := c.Followers()[0]
	frozenFirst := strings.Join(c.URLs(slices.Index(c.Members, frozen)), ",")
	survivesFault(newCommandHost(t, c.Leader().URL), []string{"HOLT_ENDPOINTS=" + frozenFirst, "SESSION=12s"}, func() {
		frozen.Signal(syscall.SIGSTOP)
	})
}

// The only member is down for longer than the shortest session timeout. Long-running subcommands must continue
// afterwards, with new sessions where necessary.
func TestWaitingCommandsSurviveARestart(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "alone").Start().Ready()
	survivesFault(newCommandHost(t, m.URL), []string{"SESSION=5s"}, func() {
		m.Kill()
		time.Sleep(6 * time.Second)
		m.Start().Ready()
	})
}

// Subcommands that wait, such as holt lock and holt watch, still see the awaited change after their member restarts with
// a new CA, new server and client certificates, and a new password.
func TestWaitingCommandsSurviveRotatedCredentials(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "alone")
	m.URL = "https://" + m.HTTPAddr
	h := newCommandHost(t, m.URL)
	file := func(name string) string { return filepath.Join(h.dir, name) }
	issueCredentials := func(password string) {
		address, _, _ := strings.Cut(m.HTTPAddr, ":")
		h.run("rm -rf new; holt certs new alone=" + address + " --client worker; echo " + password + " >new/password\n" +
			"holt user add bob --users-file users --password-file new/password; mv new/* .")
		m.TLS = clientTLSConfig(t, h.dir)
	}
	issueCredentials("first")
	m.Env["HOLT_TLS_CERT"], m.Env["HOLT_TLS_KEY"], m.Env["HOLT_TLS_CLIENT_CA"] = file("alone.crt"), file("alone.key"), file("ca.crt")
	m.Env["HOLT_USERS_FILE"], m.Env["HOLT_REQUIRE_LOGIN"] = file("users"), "true"
	h.env = append(h.env, "HOLT_CA=ca.crt", "HOLT_CERT=worker.crt", "HOLT_KEY=worker.key", "HOLT_USER=bob", "HOLT_PASSWORD_FILE=password")
	m.Start().Ready()
	survivesFault(h, []string{"SESSION=30s", "OUTLAST=2m"}, func() {
		m.Kill()
		issueCredentials("second")
		m.Start().Ready()
		// Every waiter first retries with the old password. The rate limit that follows can last longer than a holder
		// allows for closing its session.
		h.await("holt get /config")
	})
}

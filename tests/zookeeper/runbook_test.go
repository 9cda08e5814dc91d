package zookeeper

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"holt/tests/ensemble"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// runbookStandIns replace the programs with which the runbook reaches other machines. The directory HOST in the working
// directory stands for /var/lib/zookeeper on that host, and the test executes the systemctl commands that are recorded.
const runbookStandIns = `
ssh() {
	local host=$1; shift
	case $1 in
	systemctl) echo "$host $2" >>services ;;
	chown) test -d "${4/\/var\/lib\/zookeeper/$host}" ;;
	*) "${@/\/var\/lib\/zookeeper/$host}" ;;
	esac
}
rsync() {
	local from=${@: -2:1} to=${@: -1}
	if [[ " $* " == *" --delete "* ]]; then rm -rf "$to"; fi
	cp -a "${from/:\/var\/lib\/zookeeper/}." "${to/:\/var\/lib\/zookeeper/}"
}
`

// runbook runs the commands in docs/operations/from-zookeeper.md against three servers.
type runbook struct {
	t      *testing.T
	quorum *ensemble.Quorum
	dir    string
	env    []string
	// steps holds the commands of each step that has not run yet, by names such as "Switch to holt 2". Step 0 has the
	// definitions before the first step.
	steps       map[string]string
	definitions string
}

const switchSection, wayBackSection = "Switch to holt", "Switch back to ZooKeeper"

var runbookStep = regexp.MustCompile(`^(\d+)\. `)

// readRunbook returns the commands of each step of the switch to holt and of the way back.
func readRunbook(t *testing.T) map[string]string {
	var pages []byte
	for _, name := range []string{"docs/operations/from-zookeeper.md", "docs/operations/back-to-zookeeper.md"} {
		page, err := os.ReadFile(filepath.Join(bin.Root, name))
		check(t, err)
		pages = append(pages, page...)
	}
	steps := map[string]string{}
	section, step := "", "0"
	for line := range strings.Lines(string(pages)) {
		if strings.HasPrefix(line, "#") {
			section, step = strings.Trim(line, "# \n"), "0"
		} else if m := runbookStep.FindStringSubmatch(line); m != nil {
			step = m[1]
		} else if strings.HasPrefix(line, "    ") && (section == switchSection || section == wayBackSection) {
			steps[section+" "+step] += line
		}
	}
	return steps
}

// newRunbook reads the page, and replaces the addresses in its definitions.
func newRunbook(t *testing.T, q *ensemble.Quorum) *runbook {
	r := &runbook{t: t, quorum: q, dir: t.TempDir(), steps: readRunbook(t)}
	r.definitions = r.take(switchSection, 0) + "ZOOKEEPER=" + q.ConnectString() + "\n"
	r.env = []string{"PATH=" + filepath.Dir(bin.Path) + ":" + os.Getenv("PATH")}
	writeFile(t, r.dir, "root.pw", rootPassword)
	config, err := os.ReadFile(q.Servers[0].Config)
	check(t, err)
	writeFile(t, r.dir, "zoo.cfg", strings.ReplaceAll(string(config), q.Servers[0].Dir, filepath.Join(r.dir, "on-another-machine")))
	for i, s := range q.Servers {
		check(t, os.Symlink(s.Dir, filepath.Join(r.dir, fmt.Sprint("zk", i+1))))
	}
	return r
}

// take returns the commands of a step, and marks it as done.
func (r *runbook) take(section string, step int) string {
	name := fmt.Sprint(section, " ", step)
	commands, ok := r.steps[name]
	if !ok {
		r.t.Fatalf("the runbook has no commands in %q", name)
	}
	delete(r.steps, name)
	return commands
}

// run runs a step, which must succeed, and returns its output. Afterwards, it stops or starts the servers as the step has asked.
func (r *runbook) run(section string, step int) string {
	r.t.Helper()
	timeout := fmt.Sprintf("holt() { command holt \"$@\" --timeout %v; }\n", zktest.Patience)
	cmd := exec.CommandContext(r.t.Context(), "bash", "-eu", "-c", runbookStandIns+timeout+r.definitions+r.take(section, step))
	cmd.Dir, cmd.Env = r.dir, r.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s, step %d failed: %v, want it to succeed; it printed:\n%s", section, step, err, out)
	}
	r.t.Logf("%s, step %d:\n%s", section, step, out)
	services := filepath.Join(r.dir, "services")
	if asked, err := os.ReadFile(services); err == nil {
		check(r.t, os.Remove(services))
		switch n := len(r.quorum.Servers); {
		case strings.Count(string(asked), " disable\n") == n:
			r.quorum.Kill()
		case strings.Count(string(asked), " enable\n") == n:
			r.quorum.Start()
		default:
			r.t.Fatalf("%s, step %d does not treat all servers alike:\n%s", section, step, asked)
		}
	}
	return string(out)
}

// startMembers performs the first step: it starts a member beside each server, with the settings on the page.
func (r *runbook) startMembers() *zktest.Cluster {
	env := harness.Env{"HOLT_SUPER": rootDigest}
	for setting := range strings.FieldsSeq(r.take(switchSection, 1)) {
		name, value, _ := strings.Cut(setting, "=")
		env[name] = value
	}
	c := zktest.New(r.t, bin, bin.NewCluster(r.t, len(r.quorum.Servers), env))
	for i, m := range c.Members {
		m.Env["HOLT_ZOOKEEPER_ADDR"] = r.quorum.Servers[i].Addr
	}
	c.Start()
	trial, _ := startWithSuperuser(r.t, 1, nil)
	for _, cluster := range []*zktest.Cluster{c, trial} {
		harness.Eventually(r.t, zktest.Patience, "the cluster is at version 9", func() bool {
			status, err := cluster.Client(0).Cluster(r.t.Context())
			return err == nil && status.ClusterVersion >= 9
		})
	}
	r.definitions += fmt.Sprintf("HOLT_ENDPOINTS=%s TRIAL=%s\n", strings.Join(c.URLs(0), ","), trial.Members[0].URL)
	return c
}

// The commands in docs/operations/from-zookeeper.md move a randomly written tree from three ZooKeeper servers to three holt
// members, and back after further writes. Data, ACLs and stats survive each switch, and a lock's holder keeps its
// session on holt. Back on ZooKeeper, a quota is intact and sequential names continue.
func TestRunbookRoundTrip(t *testing.T) {
	tier.Long(t)
	q := ensemble.NewQuorum(t, 3, "zookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider").Start()
	r := newRunbook(t, q)
	runRandomSequences(t, q.Addrs(), 0)
	holder := zktest.Connect(t, zktest.Patience, q.Addrs()...)
	createUnusualZnodes(t, holder)
	lock := zk.NewLock(holder, "/lock", openACL)
	check(t, lock.Lock())
	session := holder.SessionID()
	for _, s := range q.Servers { // The rehearsal expects that no server is behind.
		conn := s.Client()
		_, err := conn.Sync("/")
		check(t, err)
		conn.Close()
	}

	c, cli := r.startMembers(), newSuperuserCLI(t)
	cli.connectTo(c)
	requireText(t, r.run(switchSection, 2), "the pause must be shorter than", "setting: clientPort")
	r.run(switchSection, 3)
	before := readTree(t, holder)
	r.run(switchSection, 4)
	r.run(switchSection, 5)
	harness.Eventually(t, zktest.Patience, "the lock's holder reaches holt", func() bool {
		_, _, err := holder.Exists("/")
		return err == nil
	})
	if holder.SessionID() != session {
		t.Fatalf("the lock's holder has session %#x, want %#x", holder.SessionID(), session)
	}
	r.run(switchSection, 6)
	for _, m := range c.Members {
		zktest.AwaitServing(t, m)
	}
	requireEqualTrees(t, "holt", readTree(t, holder), before)

	runRandomSequences(t, c.Addrs(), 1)
	r.run(wayBackSection, 1)
	if err := lock.Unlock(); err != nil {
		t.Fatalf("on holt, releasing the lock that was acquired on ZooKeeper failed: %v, want it to succeed", err)
	}
	after := readTree(t, holder)
	if maps.Equal(after, before) {
		t.Fatal("the sequences on holt changed nothing")
	}
	holder.Close()
	harness.Eventually(t, zktest.Patience, "all sessions are closed", func() bool { return cli.run(0, "session", "ls") == "" })
	r.run(wayBackSection, 2)
	r.run(wayBackSection, 3)
	r.run(wayBackSection, 4)
	for _, m := range c.Members {
		maps.DeleteFunc(m.Env, func(name, _ string) bool { return strings.HasPrefix(name, "HOLT_ZOOKEEPER_") })
		m.Restart()
	}
	r.run(wayBackSection, 5)
	r.run(wayBackSection, 6)
	for _, s := range q.Servers {
		requireEqualTrees(t, s.Mode(), readTree(t, s.Client()), after)
	}
	conn := q.Servers[0].Client()
	if limits, _, err := conn.Get("/zookeeper/quota/container/zookeeper_limits"); string(limits) != "count=5,bytes=-1" {
		t.Errorf("the quota came back as %q (%v), want count=5,bytes=-1", limits, err)
	}
	requireSequencesContinue(t, conn, after, c.Zxid())
	requireHealthyLogs(t, q, "3.8")
	if len(r.steps) > 0 {
		t.Errorf("the test does not run these steps: %q", r.steps)
	}
}

// requireSequencesContinue creates a sequential child of every znode that allows it. Its number must follow from the stat in
// tree, and its zxid must exceed the given one.
func requireSequencesContinue(t *testing.T, conn *zk.Conn, tree map[string]clientView, zxid uint64) {
	continued := 0
	for at, view := range tree {
		name, err := conn.Create(path.Join(at, "next-"), nil, zk.FlagSequence, openACL)
		if errors.Is(err, zk.ErrNoAuth) {
			continue
		}
		if err != nil {
			t.Fatalf("creating a sequential child of %s on ZooKeeper failed: %v, want success or NoAuth", at, err)
		}
		_, stat, err := conn.Exists(name)
		check(t, err)
		if want := fmt.Sprintf("next-%010d", (view.stat.Cversion+view.stat.NumChildren)/2); path.Base(name) != want || uint64(stat.Czxid) <= zxid {
			t.Errorf("ZooKeeper created %s at zxid %#x, want %s above %#x", name, stat.Czxid, want, zxid)
		}
		continued++
	}
	if continued < len(tree)/2 {
		t.Errorf("only %d of %d znodes accepted a sequential child, want at least half", continued, len(tree))
	}
	t.Logf("compared %d znodes and continued %d sequences", len(tree), continued)
}

// In bash, a step of the migration in docs/operations/from-zookeeper.md stops with an error when an ssh or holt command fails.
func TestARunbookStepStopsWhenOneServerFails(t *testing.T) {
	checkFailingSteps(t, "bash")
}

// In zsh, a step of the migration in docs/operations/from-zookeeper.md stops with an error when an ssh or holt command fails.
func TestARunbookStepStopsInZsh(t *testing.T) {
	tier.Integration(t)
	needs.Program(t, "zsh")
	checkFailingSteps(t, "zsh")
}

// checkFailingSteps runs steps of the runbook in a shell, with stand-ins that fail for one server.
func checkFailingSteps(t *testing.T, shell string) {
	const standIns = `ssh() { test "$1" != zk2; }; rsync() { :; }; holt() { echo "holt $1"; return 1; }; mkdir -p way-back/version-2` + "\n"
	steps := readRunbook(t)
	for step, want := range map[string]string{
		switchSection + " 3": "holt import\n", switchSection + " 4": "", switchSection + " 5": "", switchSection + " 6": "holt session\n",
		wayBackSection + " 4": "", wayBackSection + " 5": "",
	} {
		cmd := exec.CommandContext(t.Context(), shell, "-u", "-c", standIns+steps[switchSection+" 0"]+steps[step])
		cmd.Dir = t.TempDir()
		if out, err := cmd.Output(); err == nil || string(out) != want {
			t.Errorf("%s printed %q and returned %v, want %q and an error", step, out, err, want)
		}
	}
}

package clients

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/testutil"
	"holt/tests/tier"
)

// The tests in this file keep every timeout of the members and the clients at its default.

// cellPrefix begins the paths that a lagging member receives late.
const cellPrefix = "/cell"

// A memberFault makes one member go bad, and returns the function that repairs it.
type memberFault struct {
	name string
	// detectable is set if a balancer's check of the connection would notice the fault.
	detectable bool
	cause      func(*harness.Split, *harness.Member) (repair func())
}

var (
	cutOffMember = memberFault{"cut off", false, func(c *harness.Split, m *harness.Member) func() {
		c.Isolate(m)
		return c.Heal
	}}
	laggingMember = memberFault{"lagging", false, func(c *harness.Split, m *harness.Member) func() {
		c.Lag(m, cellPrefix, time.Second)
		return c.Heal
	}}
	memberFaults = []memberFault{cutOffMember, laggingMember,
		{"frozen", true, func(_ *harness.Split, m *harness.Member) func() {
			m.Signal(syscall.SIGSTOP)
			return func() { m.Signal(syscall.SIGCONT) }
		}},
		{"killed", true, func(c *harness.Split, m *harness.Member) func() {
			m.Kill()
			return func() { c.StartMember(m) }
		}},
	}
)

// scriptCluster is a cluster of three members on which shell scripts run.
type scriptCluster struct {
	*harness.Split
	t         *testing.T
	config    client.Config // without endpoints
	env       []string      // the login of the scripts
	functions string        // the manual's shell recipes

	unlisted atomic.Pointer[harness.Member] // the member that balancers skip, or nil
}

func startScriptCluster(t *testing.T, secure bool) *scriptCluster {
	requirePackages(t)
	needs.Program(t, "curl")
	needs.Program(t, "jq")
	c := &scriptCluster{Split: bin.NewSplit(t, 3, nil), t: t}
	c.functions = strings.ReplaceAll(readPage(t, "recipes.sh"), "/visitors", "$P/n")
	if secure {
		c.requireTLSAndLogins()
	}
	c.Start()
	return c
}

func (c *scriptCluster) requireTLSAndLogins() {
	dir := c.t.TempDir()
	ca, password := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "password")
	roots := x509.NewCertPool()
	for _, m := range c.Members {
		host, _, _ := net.SplitHostPort(m.HTTPAddr)
		if out, err := bin.Command(c.t.Context(), "certs", dir, m.Name+"="+host).CombinedOutput(); err != nil {
			c.t.Fatalf("holt certs: %v\n%s", err, out)
		}
		m.URL = "https://" + m.HTTPAddr
		m.TLS = &tls.Config{RootCAs: roots}
		m.Env["HOLT_CLUSTER"] = strings.ReplaceAll(m.Env["HOLT_CLUSTER"], "http://", "https://")
		m.Env["HOLT_TLS_CERT"] = filepath.Join(dir, m.Name+".crt")
		m.Env["HOLT_TLS_KEY"] = filepath.Join(dir, m.Name+".key")
		m.Env["HOLT_SUPER"] = superuser()
		m.Env["HOLT_REQUIRE_LOGIN"] = "true"
	}
	pem, err := os.ReadFile(ca)
	check(c.t, err)
	roots.AppendCertsFromPEM(pem)
	check(c.t, os.WriteFile(password, []byte(rootPassword), 0o600))
	check(c.t, os.WriteFile(filepath.Join(dir, ".curlrc"), fmt.Appendf(nil, "cacert = %q\nuser = %q\n", ca, "root:"+rootPassword), 0o600))
	c.config = client.Config{CAFile: ca, User: "root", Password: rootPassword}
	c.env = []string{"HOLT_CA=" + ca, "HOLT_USER=root", "HOLT_PASSWORD_FILE=" + password, "CURL_HOME=" + dir}
}

// connect returns the test's own client, which is more patient than those under test.
func (c *scriptCluster) connect(urls ...string) *client.Client {
	config := c.config
	config.Endpoints = urls
	config.Timeout = harness.SettleTime
	holt, err := client.New(config)
	check(c.t, err)
	c.t.Cleanup(holt.Close)
	return holt
}

// choose returns the index of the leader, or of a follower.
func (c *scriptCluster) choose(role string) (index int) {
	holt := c.connect(c.URLs(0)...)
	harness.Eventually(c.t, harness.SettleTime, "the cluster has a leader", func() bool {
		cluster, err := holt.Cluster(c.t.Context())
		check(c.t, err)
		index = slices.IndexFunc(c.Members, func(m *harness.Member) bool { return (m.Name == cluster.Leader) == (role == "leader") })
		return cluster.Leader != ""
	})
	return index
}

// disrupt causes a fault, and returns the function that repairs it.
func (c *scriptCluster) disrupt(fault memberFault, m *harness.Member) (repair func()) {
	if fault.detectable {
		c.unlisted.Store(m)
	}
	undo := fault.cause(c.Split, m)
	return func() {
		undo()
		m.Ready()
		c.unlisted.Store(nil)
	}
}

// startBalancer returns the URL of a round-robin TCP balancer whose first connection goes to the given member.
func (c *scriptCluster) startBalancer(first int) string {
	next := first
	address := testutil.Relay{Target: func() string {
		for {
			m := c.Members[next%len(c.Members)]
			next++
			if m != c.unlisted.Load() {
				return m.HTTPAddr
			}
		}
	}}.Start(c.t, "127.0.0.1:0")
	scheme, _, _ := strings.Cut(c.Members[0].URL, ":")
	return scheme + "://" + strings.Replace(address, "127.0.0.1", "localhost", 1) // The certificates name localhost.
}

// runScript runs a script until it exits or ctx is done, and then kills all of its processes.
func (c *scriptCluster) runScript(ctx context.Context, script string, stdout, stderr *testutil.Buffer, env ...string) error {
	env = slices.Concat(c.env, env, []string{pathWithHolt(), "PYTHON=" + python()})
	cmd := command(c.t, env, "sh", "-c", c.functions+script)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = time.Second
	if err := cmd.Start(); err != nil {
		return err
	}
	kill := func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // The processes may have exited.
	defer kill()
	defer context.AfterFunc(ctx, kill)()
	return cmd.Wait()
}

// A matrixRow is an operation on the subtree $P. After the fault, one transaction on a good member changes $P/d/v from "old"
// to "new", replaces $P/d/old with $P/d/new, frees the lock $P/l and fills the queue $P/q. The first of those two words that
// the operation prints must be "new".
type matrixRow struct {
	name   string
	script string
	// call replaces script for the Go client. The test reads $P/d/v with the same client afterwards.
	call      func(ctx context.Context, c *client.Client, path string) error
	firstSync client.FirstSync
	// waits is set if the operation starts before the fault, at zxid $Z. Otherwise, $Z is the zxid of the transaction.
	waits bool
}

func matrixRows() []matrixRow {
	const get, succeeds = "holt get $P/d/v", " >/dev/null && echo new"
	const curlGet = `for i in 1 2 3; do request "$H/znodes$P/d/v?consistency=linearizable" && [ "$body" = new ] || break; done; echo "$body"`
	const template = `echo '{{get "'$P'/d/v"}}' >$T; `
	rows := []matrixRow{
		{name: "get", script: get},
		{name: "ls", script: "holt ls $P/d"},
		{name: "export", script: "holt export $P/d --format yaml"},
		{name: "render", script: template + "holt render $T"},
		{name: "snapshot save", script: `holt snapshot save $T && if [ $(holt snapshot inspect $T --json | jq .zxid) -ge $Z ]; then echo new; else echo old; fi`},
		{name: "status", script: "holt status | grep -w leader" + succeeds},
		{name: "set", script: "holt set $P/x 1" + succeeds},
		{name: "create", script: "holt create $P/x" + succeeds},
		{name: "rm", script: "holt rm $P/d/new" + succeeds},
		{name: "rm -r", script: "holt rm -r $P/d" + succeeds},
		{name: "apply", script: "echo 'a: 1' | holt apply $P/a -" + succeeds},
		{name: "txn", script: `holt txn '[{"op":"create","path":"'$P'/x"}]'` + succeeds},
		{name: "pipeline", script: `echo '{"op":"create","path":"'$P'/x"}' | holt pipeline` + succeeds},
		{name: "queue put", script: "holt queue put $P/q x" + succeeds},
		{name: "queue take", script: "holt queue take $P/q --wait 0s" + succeeds},
		{name: "session open and close", script: "s=$(holt session open) && holt session close $s" + succeeds},
		{name: "session keepalive", script: "holt session keepalive $S" + succeeds},
		{name: "set and get", script: "holt set $P/own new && holt get $P/own"},
		{name: "lock", script: "holt lock $P/l -- " + get},
		{name: "once", script: "holt once $P/o$$ --every 1h -- " + get},
		{name: "register", script: "holt register $P/r$$ -- " + get},
		{name: "watch --initial", script: "holt watch $P/d/v --initial --data"},
		{name: "watch --document", script: "holt watch --document $P/d"},
		{name: "proxy get", script: "HOLT_ENDPOINTS=$PROXY " + get},
		{name: "proxy set and get", script: "export HOLT_ENDPOINTS=$PROXY; holt set $P/own new && holt get $P/own"},
		{name: "proxy counter recipe", script: "export HOLT_ENDPOINTS=$PROXY; increment && [ $(holt get $P/n) -ge 3 ] && echo new"},
		{name: "curl put and get", script: `request -X PUT -d 1 "$H/znodes$P/x" && ` + curlGet},
		{name: "curl pass", script: `pass $P/d/new && echo old & sleep 2; pass $P/d/old && echo new`},
		{name: "curl in a handler", script: `holt watch $P/d/v --since $((Z - 1)) --exec 'until curl -sfH "Holt-Zxid: $HOLT_ZXID" "$H/znodes$HOLT_PATH"; do sleep 1; done'`},
		{name: "go first sync", firstSync: client.TrySync, call: func(context.Context, *client.Client, string) error { return nil }},
		{name: "go put", call: func(ctx context.Context, c *client.Client, path string) error {
			_, err := c.Put(ctx, path+"/x", nil, client.Any())
			return err
		}},

		{waits: true, name: "get --wait", script: "holt get --wait 5m $P/d/new"},
		{waits: true, name: "watch", script: "holt watch $P/d/new --since $Z"},
		{waits: true, name: "watch --document", script: "holt watch --document $P/d | grep --line-buffered new"},
		{waits: true, name: "watch --exec", script: "holt watch $P/d/v --since $Z --exec '" + get + "'"},
		{waits: true, name: "render --watch", script: template + "holt render $T --watch -o $T.out --reload 'grep new $T.out; true' 2>&1 | grep --line-buffered -x new"},
		{waits: true, name: "lock", script: "holt lock $P/l -- " + get},
		{waits: true, name: "elect", script: "holt elect $P/l -- " + get},
		{waits: true, name: "queue work", script: "holt queue work $P/q -- " + get},
		{waits: true, name: "curl acquire", script: `request -X POST "$H/sessions?timeout=10m" && acquire "$(field .id)" $P/l me && ` + curlGet},
		{waits: true, name: "curl take", script: "job() { " + curlGet + "; }; until take $P/q job; do sleep 1; done"},
		{waits: true, name: "curl follow", script: "follow $P/d/new echo"},
		{waits: true, name: "go lock", call: func(ctx context.Context, c *client.Client, path string) error {
			session, err := c.OpenSession(ctx, 0)
			if err != nil {
				return err
			}
			defer session.Leave()
			_, err = session.Mutex(path + "/l").Lock(ctx)
			return err
		}},
		{waits: true, name: "go live", call: func(ctx context.Context, c *client.Client, path string) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			value, err := recipes.FollowValue(ctx, c, path+"/d/v", func(data []byte) (string, error) { return string(data), nil })
			for err == nil && value.Get() != "new" {
				time.Sleep(100 * time.Millisecond)
				err = ctx.Err()
			}
			return err
		}},
	}
	for language, program := range map[string]string{"python": "$PYTHON short_program.py ", "typescript": "node short_program.js "} {
		rows = append(rows,
			matrixRow{name: language + " sync", script: program + "sync"},
			matrixRow{name: language + " put", script: program + "put"},
			matrixRow{name: language + " with HOLT_SYNC", script: "HOLT_SYNC=required " + program + "get"},
			matrixRow{name: language + " under holt once", script: "holt once $P/o$$ --every 1h -- " + program + "get"},
			matrixRow{waits: true, name: language + " lock", script: program + "lock"},
			matrixRow{waits: true, name: language + " live", script: program + "live"},
			matrixRow{waits: true, name: language + " under holt lock", script: "holt lock $P/l -- " + program + "get"},
			matrixRow{waits: true, name: language + " under holt queue work", script: "holt queue work $P/q -- " + program + "get"},
		)
	}
	return rows
}

// A matrixCell is a row with its own subtree, in a cluster with one bad member.
type matrixCell struct {
	matrixRow
	cluster    *scriptCluster
	bad        int // the index of the bad member, which is the first endpoint
	path, lock string
	env        []string
	done       chan struct{}
}

var (
	oldOrNew     = regexp.MustCompile(`\b(old|new)\b`)
	requiresSync = regexp.MustCompile(`holt (lock|elect|once|queue work) |HOLT_SYNC`)
)

// start runs the cell in the background, and gives it a moment, so that a slow machine does not start all cells at once.
func (c *matrixCell) start(zxid uint64) {
	// On a busy machine, a sync can be too slow. The client then correctly warns of a stale read, which proves nothing. In the
	// short test the member stays partitioned, so another attempt meets the same old state. The long tests make one attempt.
	attempts := harness.Size(3, 1)
	if requiresSync.MatchString(c.script) {
		attempts = 1
	}
	t := c.cluster.t
	go func() {
		defer close(c.done)
		began := time.Now()
		word, log, err := c.run(zxid)
		for i := 1; i < attempts && word != "new" && strings.Contains(log, "may be stale"); i++ {
			t.Logf("%s is repeated after it printed %q: %s", c.name, word, log)
			word, log, err = c.run(zxid)
		}
		if word != "new" && t.Context().Err() == nil {
			t.Errorf("%s (waits: %t) printed %q, want \"new\": %v\n%s", c.name, c.waits, word, err, log)
		}
		t.Logf("%s (waits: %t) took %v", c.name, c.waits, time.Since(began).Round(time.Millisecond))
	}()
	select {
	case <-c.done:
	case <-time.After(100 * time.Millisecond):
	}
}

// run returns the first word that the operation prints, and its warnings.
func (c *matrixCell) run(zxid uint64) (word, log string, err error) {
	ctx, cancel := context.WithTimeout(c.cluster.t.Context(), 2*harness.SettleTime)
	defer cancel()
	var stdout, stderr testutil.Buffer
	if c.call != nil {
		word, err = c.runGo(ctx, &stderr)
		return word, stderr.String(), err
	}
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for ctx.Err() == nil && !oldOrNew.MatchString(stdout.String()) {
			time.Sleep(50 * time.Millisecond)
		}
		cancel()
	})
	proxy := c.cluster.startBalancer(c.bad) // Each attempt starts at the bad member.
	env := append(slices.Clip(c.env), fmt.Sprint("Z=", zxid), "PROXY="+proxy, "H="+proxy+"/v1")
	err = c.cluster.runScript(ctx, c.script, &stdout, &stderr, env...)
	cancel()
	watcher.Wait()
	return oldOrNew.FindString(stdout.String()), stderr.String(), err
}

func (c *matrixCell) runGo(ctx context.Context, log *testutil.Buffer) (string, error) {
	config := c.cluster.config
	config.Endpoints = c.cluster.URLs(c.bad)
	config.FirstSync = c.firstSync
	config.Logger = slog.New(slog.NewTextHandler(log, nil))
	holt, err := client.New(config)
	if err != nil {
		return "", err
	}
	defer holt.Close()
	if err := c.call(ctx, holt, c.path); err != nil {
		return "", err
	}
	z, err := holt.Get(ctx, c.path+"/d/v", client.Local)
	if err != nil {
		return "", err
	}
	return string(z.Data), nil
}

func (c *matrixCell) put(name, data string) wire.Op {
	return wire.Op{Op: "put", Path: c.path + name, Data: &data, Parents: true}
}

// change returns the transaction that follows the fault.
func (c *matrixCell) change() []wire.Op {
	return []wire.Op{
		c.put("/d/v", "new"), c.put("/d/new", "new"), c.put("/n", "2"),
		client.DeleteOp(c.path+"/d/old", client.Any()), client.DeleteOp(c.lock, client.Any()),
		client.CreateOp(c.path+"/q/item-", []byte("x"), client.Making{Mode: client.PersistentSequential, Parents: true}),
	}
}

func runMatrix(t *testing.T, fault memberFault, role string, secure bool) {
	cluster := startScriptCluster(t, secure)
	bad := cluster.choose(role)
	good := cluster.connect(cluster.URLs(bad)[1:]...)
	session, err := good.OpenSession(t.Context(), time.Hour)
	check(t, err)
	defer session.Leave()
	commit := func(ops ...wire.Op) uint64 {
		zxid, err := good.Commit(t.Context(), ops)
		check(t, err)
		return zxid
	}
	var cells []*matrixCell
	for i, row := range matrixRows() {
		c := &matrixCell{matrixRow: row, cluster: cluster, bad: bad, path: cellPrefix + strconv.Itoa(i), done: make(chan struct{})}
		c.env = []string{"P=" + c.path, "T=" + filepath.Join(t.TempDir(), "file"), "S=" + string(session.ID),
			"HOLT_ENDPOINTS=" + strings.Join(cluster.URLs(bad), ",")}
		commit(c.put("/d/v", "old"), c.put("/d/old", "old"), c.put("/own", "old"), c.put("/n", "1"))
		held, err := session.Mutex(c.path + "/l").Lock(t.Context())
		check(t, err)
		c.lock = held.Path
		cells = append(cells, c)
	}
	zxid, err := cluster.connect(cluster.Members[bad].URL).Sync(t.Context())
	check(t, err)
	var running []*matrixCell
	t.Cleanup(func() { // The test's context has ended, and with it every cell.
		for _, c := range running {
			<-c.done
		}
	})
	for _, c := range cells {
		if c.waits {
			c.start(zxid)
			running = append(running, c)
		}
	}
	cluster.disrupt(fault, cluster.Members[bad])
	// Each change immediately precedes its cell, so that a lagging member has not received it. The cells start at different
	// times, so some meet a member that still believes in its leader, and others meet one that does not.
	for _, c := range cells {
		zxid := commit(c.change()...)
		if !c.waits {
			c.start(zxid)
			running = append(running, c)
		}
	}
	for _, c := range cells {
		<-c.done
	}
}

// Subcommands, shell recipes and short programs see the latest write, although their first endpoint is a partitioned
// follower.
func TestScriptsBesideAFollowerThatIsCutOff(t *testing.T) {
	t.Parallel()
	runMatrix(t, cutOffMember, "follower", false)
}

// Subcommands, shell recipes and short programs see the latest write, although their first endpoint is a follower or a
// leader that is partitioned, lagging, frozen or killed. The case of a partitioned follower also runs with TLS and
// logins.
func TestScriptsBesideAnyBadMember(t *testing.T) {
	tier.Long(t)
	for _, fault := range memberFaults {
		for _, role := range []string{"follower", "leader"} {
			t.Run(fault.name+" "+role, func(t *testing.T) { runMatrix(t, fault, role, false) })
		}
	}
	t.Run("TLS and logins", func(t *testing.T) { runMatrix(t, cutOffMember, "follower", true) })
}

// Each script increments a counter under holt lock, and prints every value whose write was acknowledged. One script has each
// member as its first endpoint, and two use a balancer. Despite member faults, no value may be printed twice or exceed the
// final counter.
func TestNoIncrementUnderALockIsLost(t *testing.T) {
	t.Parallel()
	const counter = cellPrefix + "-counter"
	const script = `until [ -e "$STOP" ]; do
		holt lock /lock -- sh -c 'n=$(holt get ` + counter + `) && holt set ` + counter + ` $((n + 1)) && echo $((n + 1))' || sleep 1
	done; true`
	cluster := startScriptCluster(t, false)
	holt := cluster.connect(cluster.URLs(0)...)
	_, err := holt.Put(t.Context(), counter, []byte("0"), client.Any())
	check(t, err)
	endpoints := []string{cluster.startBalancer(0), cluster.startBalancer(1)}
	for first := range cluster.Members {
		endpoints = append(endpoints, strings.Join(cluster.URLs(first), ","))
	}
	stop := filepath.Join(t.TempDir(), "stop")
	outputs := make([]testutil.Buffer, len(endpoints))
	var stderr testutil.Buffer
	var scripts sync.WaitGroup
	t.Cleanup(scripts.Wait)
	for i, list := range endpoints {
		scripts.Go(func() {
			_ = cluster.runScript(t.Context(), script, &outputs[i], &stderr, "HOLT_ENDPOINTS="+list, "STOP="+stop)
		})
	}
	awaitIncrements := func(n int) {
		before := make([]int, len(outputs))
		for i := range outputs {
			before[i] = strings.Count(outputs[i].String(), "\n")
		}
		for i := range outputs {
			what := fmt.Sprintf("the script at %s has made %d more increments", endpoints[i], n)
			harness.EventuallyObserved(t, harness.SettleTime, what, func() (any, bool) {
				made := strings.Count(outputs[i].String(), "\n") - before[i]
				return fmt.Sprintf("%d increments; the scripts reported:\n%s", made, stderr.String()), made >= n
			})
		}
	}
	awaitIncrements(1)
	for _, role := range harness.Size([]string{"follower"}, []string{"follower", "leader"}) {
		for _, fault := range harness.Size([]memberFault{laggingMember}, memberFaults) {
			repair := cluster.disrupt(fault, cluster.Members[cluster.choose(role)])
			awaitIncrements(3)
			repair()
		}
	}
	check(t, os.WriteFile(stop, nil, 0o600))
	scripts.Wait()

	z, err := holt.Get(t.Context(), counter, client.Linearizable)
	check(t, err)
	final, err := strconv.Atoi(string(z.Data))
	check(t, err)
	written := map[int]bool{}
	for i := range outputs {
		for word := range strings.FieldsSeq(outputs[i].String()) {
			value, err := strconv.Atoi(word)
			check(t, err)
			if written[value] || value > final {
				t.Errorf("an increment to %d was acknowledged (twice: %t) and the final counter is %d, want each value once and none above the counter", value, written[value], final)
			}
			written[value] = true
		}
	}
	t.Logf("%d increments were acknowledged, and the counter is %d. The scripts reported:\n%s", len(written), final, cmp.Or(stderr.String(), "nothing"))
}

package zookeeper

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/tests/ensemble"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// After random requests on holt and an export, three ZooKeeper servers have the same tree. Further writes produce the
// same sequential names and versions on both systems.
func TestExportContinuesOnZooKeeper(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c, cli := startWithSuperuser(t, 3, nil)
	runRandomSequences(t, c.Addrs(), 0)
	requireExportMatches(t, c, cli, "3.8", "")
}

// ZooKeeper 3.9, with and without its digest check, loads an export and has the same tree as holt. Further writes
// produce the same sequential names and versions on both systems.
func TestExportContinuesOnZooKeeper39(t *testing.T) {
	tier.Long(t)
	classPath := zooKeeper39(t)
	for _, digest := range []string{"zookeeper.digest.enabled=true", "zookeeper.digest.enabled=false"} {
		t.Run(digest, func(t *testing.T) {
			c, cli := startWithSuperuser(t, 1, nil)
			runRandomSequences(t, c.Addrs(), 0)
			requireExportMatches(t, c, cli, "3.9", classPath, digest)
		})
	}
}

// runRandomSequences runs a sequence in each of several subtrees. Calls with different rounds use the same subtrees.
func runRandomSequences(t *testing.T, addrs []string, round uint64) {
	for i := range harness.Size[uint64](4, 30) {
		runRandomSequence(t, addrs, round<<32|i, fmt.Sprint("/tree-", i))
	}
}

// requireExportMatches exports a cluster to a new ensemble and compares the two. An empty classPath selects Debian's ZooKeeper.
func requireExportMatches(t *testing.T, c *zktest.Cluster, cli *superuserCLI, version, classPath string, properties ...string) {
	holt := zktest.Connect(t, roomyTimeout, c.Addrs()...)
	_, err := holt.Set("/", []byte("the root has data too"), anyVersion)
	check(t, err)
	want := readTree(t, holt)
	if len(want) < 10 {
		t.Fatalf("the sequences left only %d znodes, want at least 10", len(want))
	}
	dir := t.TempDir()
	q := newQuorumFor(t, cli.run(0, "export", "/", "--to-zookeeper", dir), properties...)
	installExport(t, dir, q.Servers...)
	for _, s := range q.Servers {
		s.ClassPath = cmp.Or(classPath, s.ClassPath)
	}
	q.Start()
	for _, s := range q.Servers {
		requireEqualTrees(t, s.Mode(), readTree(t, s.Client()), want)
	}
	cli.run(0, "diff", "/", "zk://"+q.ConnectString(), "--stats")

	zooKeeper, created := q.Servers[0].Client(), 0
	for _, at := range slices.Sorted(maps.Keys(want)) {
		onHolt, holtStat := continueZnode(t, holt, at, want[at].stat.Version)
		onZooKeeper, stat := continueZnode(t, zooKeeper, at, want[at].stat.Version)
		if onZooKeeper != onHolt {
			t.Errorf("writes to %s result in %s on ZooKeeper, and in %s on holt, want the same", at, onZooKeeper, onHolt)
		}
		if stat.Pzxid != want[at].stat.Pzxid {
			created++
			if stat.Pzxid <= holtStat.Pzxid {
				t.Errorf("ZooKeeper issued zxid %#x after holt issued %#x, want a higher one", stat.Pzxid, holtStat.Pzxid)
			}
		}
	}
	if created < len(want)/2 {
		t.Errorf("only %d of %d znodes accepted a sequential child, want at least half", created, len(want))
	}
	if harness.Long() {
		continued := readTree(t, zooKeeper)
		for _, s := range q.Start().Servers {
			requireEqualTrees(t, "a restarted server", readTree(t, s.Client()), continued)
		}
	}
	requireHealthyLogs(t, q, version)
	t.Logf("compared %d znodes and continued %d sequences", len(want), created)
}

// continueZnode creates a sequential child and overwrites the given version. An ACL may deny either. It describes the results.
func continueZnode(t *testing.T, conn *zk.Conn, at string, version int32) (string, *zk.Stat) {
	name, createErr := conn.Create(path.Join(at, "next-"), nil, zk.FlagSequence, openACL)
	_, setErr := conn.Set(at, []byte("continued"), version)
	for _, err := range []error{createErr, setErr} {
		if err != nil && !errors.Is(err, zk.ErrNoAuth) {
			t.Fatalf("writing to %s: %v", at, err)
		}
	}
	_, stat, err := conn.Exists(at)
	check(t, err)
	return fmt.Sprintf("%q (%v), version %d (%v), cversion %d", name, createErr, stat.Version, setErr, stat.Cversion), stat
}

// ZooKeeper enforces exported containers, TTLs and quotas, and loads a 5 MiB value. The export reports the znodes and
// quotas that it omits, and the parent's stat counts an omitted child as deleted.
func TestExportedLifetimesAndQuotasWorkOnZooKeeper(t *testing.T) {
	tier.Long(t)
	c, cli := startWithSuperuser(t, 1, harness.Env{"HOLT_MAX_DATA_BYTES": fmt.Sprint(5 << 20)})
	large := strings.Repeat("x", 5<<20) // By default, ZooKeeper cannot load a snapshot with such a znode.
	for _, command := range []string{
		"create /box --mode container", "create /box/item", "create /lasting --ttl 100h",
		"create /teams/hard/a 12345 --parents", "quota set /teams/hard --count 3 --hard", "quota set /teams/hard/a --count 1",
		"quota set /teams/soft --bytes 1", "quota set / --count 1000", "create /names/😀/below --parents",
		"create /zookeeper/ours --parents", "create /large @" + writeFile(t, t.TempDir(), "large", large), "create /lock",
	} {
		cli.run(0, strings.Fields(command)...)
	}
	holt := zktest.Connect(t, roomyTimeout, c.Addrs()...)
	_, err := holt.CreateTTL("/brief", nil, zk.FlagTTL, openACL, 5*time.Second)
	check(t, err)
	for _, create := range []struct {
		path  string
		flags int32
	}{{"/brief/keeper", 0}, {"/lock/n-", zk.FlagEphemeral | zk.FlagSequence}, {"/alive", zk.FlagEphemeral}} {
		_, err := holt.Create(create.path, nil, create.flags, openACL)
		check(t, err)
	}
	backup, dir := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	cli.run(0, "snapshot", "save", backup)
	report := cli.run(10, "export", "--from-snapshot", backup, "--to-zookeeper", dir)
	requireText(t, report, "1 open session with 2 ephemeral znodes", "/names/😀: ", "/zookeeper: ", "/teams/hard/a: ", "Quotas left out (2)", "-Djute.maxbuffer=")
	q := newQuorumFor(t, report, "znode.container.checkIntervalMs=100")
	installExport(t, dir, q.Servers...)
	conn := q.Start().Servers[0].Client()

	requireDifferences(t, cli.run(1, "diff", "/", "zk://"+q.ConnectString(), "--stats"),
		"~ / (cversion, pzxid, num_children)", "- /alive", "~ /lock (cversion, pzxid, num_children)", "- /lock/n-0000000000",
		"~ /names (cversion, pzxid, num_children)", "- /names/😀", "- /names/😀/below", "- /zookeeper", "- /zookeeper/ours")
	if _, stat, err := conn.Exists("/lock"); err != nil || stat.Cversion != 2 || stat.Pzxid <= int64(c.Zxid()) {
		t.Errorf("the parent of a dropped ephemeral has %+v (%v), want cversion 2 and a pzxid above holt's last zxid, as after a deletion", stat, err)
	}
	if name, err := conn.Create("/lock/n-", nil, zk.FlagSequence, openACL); name != "/lock/n-0000000001" {
		t.Errorf("the next lock entry is %q (%v), want number 1", name, err)
	}
	if _, err := conn.Set("/large", []byte(large[:1<<20]), 0); err != nil { // The client library cannot send much more.
		t.Errorf("Set(/large) with more than the default jute.maxbuffer = %v, want success", err)
	}

	for at, want := range map[string]string{
		"/zookeeper/quota/teams/hard/zookeeper_stats": "count=2,bytes=5", "/zookeeper/quota/teams/soft/zookeeper_limits": "count=-1,bytes=1",
		"/zookeeper/config": "server.3=",
	} {
		if data, _, err := conn.Get(at); !strings.Contains(string(data), want) {
			t.Errorf("%s has %q (%v), want %q", at, data, err, want)
		}
	}
	if _, err := conn.Set("/zookeeper/config", nil, anyVersion); !errors.Is(err, zk.ErrNoAuth) {
		t.Errorf("overwriting the configuration = %v, want %v", err, zk.ErrNoAuth)
	}
	for _, create := range []struct {
		path    string
		allowed bool
	}{{"/teams/soft", true}, {"/teams/hard/b", true}, {"/teams/hard/c", false}} {
		if _, err := conn.Create(create.path, []byte("data"), 0, openACL); (err == nil) != create.allowed {
			t.Errorf("creating %s = %v, want it to be allowed: %t", create.path, err, create.allowed)
		}
	}

	for _, child := range []string{"/brief/keeper", "/box/item"} {
		check(t, conn.Delete(child, anyVersion))
		harness.Eventually(t, zktest.Patience, "ZooKeeper deletes the parent of "+child, func() bool {
			exists, _, err := conn.Exists(path.Dir(child))
			return err == nil && !exists
		})
	}
	if exists, _, err := conn.Exists("/lasting"); !exists {
		t.Errorf("Exists(/lasting) = false, %v, want true, because its TTL is 100h", err)
	}
	requireHealthyLogs(t, q, "3.8")
}

// Exported digest and ip entries admit the same clients on ZooKeeper, and sasl entries are unchanged. A user entry
// makes the export fail, unless --passwords converts it or --force leaves that user without access.
func TestExportedACLsGuardZooKeeper(t *testing.T) {
	tier.Long(t)
	c, cli := startWithSuperuser(t, 1, nil)
	ann := zktest.Connect(t, roomyTimeout, c.Addrs()...)
	check(t, ann.AddAuth("digest", []byte("ann:secret")))
	for at, entries := range map[string][]zk.ACL{
		"/creator": zk.AuthACL(zk.PermAll), "/account": {{Perms: zk.PermAll, Scheme: "user", ID: "bob"}},
		"/local": {{Perms: zk.PermAll, Scheme: "ip", ID: "127.0.0.0/8"}},
		"/sasl":  {{Perms: zk.PermAll, Scheme: "sasl", ID: "kafka"}, {Perms: zk.PermRead, Scheme: "world", ID: "anyone"}},
	} {
		_, err := ann.Create(at, nil, 0, entries)
		check(t, err)
	}
	readers := func(status int, flags ...string) map[string]string {
		dir := t.TempDir()
		q := newQuorumFor(t, cli.run(status, append([]string{"export", "--to-zookeeper", dir}, flags...)...))
		defer q.Kill()
		installExport(t, dir, q.Servers...)
		q.Start()
		readable := map[string]string{}
		for _, login := range []string{"ann:secret", "bob:other", "ann:wrong"} {
			conn := q.Servers[0].Client()
			check(t, conn.AddAuth("digest", []byte(login)))
			for _, at := range []string{"/account", "/creator", "/local"} {
				if _, _, err := conn.Get(at); err == nil {
					readable[login] += at
				}
			}
			if entries, _, err := conn.GetACL("/sasl"); formatACL(entries) != "sasl:kafka:31,world:anyone:1" {
				t.Errorf("the ACL of /sasl is %v (%v), want its sasl and world entries unchanged", entries, err)
			}
		}
		return readable
	}
	requireText(t, cli.run(7, "export", "--to-zookeeper", t.TempDir()), "/account: user:bob:cdrwa")
	want := map[string]string{"ann:secret": "/creator/local", "bob:other": "/local", "ann:wrong": "/local"}
	if got := readers(0, "--force"); !maps.Equal(got, want) {
		t.Errorf("after a forced export, the logins can read %v, want %v", got, want)
	}
	want["bob:other"] = "/account/local"
	if got := readers(0, "--passwords", writeFile(t, t.TempDir(), "passwords", "ann:secret\nbob:other\n")); !maps.Equal(got, want) {
		t.Errorf("after an export with passwords, the logins can read %v, want %v", got, want)
	}
}

// If an export is installed on only two of three ZooKeeper servers, the third discards its old tree and takes the
// exported one from the other two.
func TestExportReplacesTheTreeOfAServerWithOldFiles(t *testing.T) {
	tier.Long(t)
	q := ensemble.NewQuorum(t, 3).Start()
	runRandomSequence(t, q.Addrs(), 0, "/old")
	q.Kill()
	c, cli := startWithSuperuser(t, 1, nil)
	runRandomSequence(t, c.Addrs(), 1, "/new")
	dir := t.TempDir()
	cli.run(0, "export", "--to-zookeeper", dir)
	installExport(t, dir, q.Servers[:2]...)
	for _, s := range q.Start().Servers {
		cli.run(0, "diff", "/", "zk://"+s.Addr, "--stats")
	}
}

func TestAForcedExportToZooKeeperWarnsIfTheClusterRequiresALogin(t *testing.T) {
	t.Parallel()
	_, cli := startWithSuperuser(t, 1, harness.Env{"HOLT_REQUIRE_LOGIN": "true"})
	requireText(t, cli.run(0, "export", "--to-zookeeper", t.TempDir(), "--force"), "WARNING: this cluster requires a login")
}

// holt diff compares a cluster or a backup with a live ZooKeeper at a zk:// address. It reports added and removed
// znodes and differences in data, ACLs, modes, counters and stats. It exits with status 2 if a znode is unreadable or
// the compared path does not exist.
func TestDiffWithARunningZooKeeper(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	server := ensemble.Start(t)
	c, cli := startWithSuperuser(t, 1, nil)
	zooKeeper, holt := server.Client(), zktest.Connect(t, roomyTimeout, c.Addrs()...)
	private := append(zk.DigestACL(zk.PermAll, "ann", "secret"), zk.ACL{Perms: zk.PermRead, Scheme: "ip", ID: "10.1.2.3/8"})
	for _, conn := range []*zk.Conn{zooKeeper, holt} {
		_, err := conn.Multi(&zk.CreateRequest{Path: "/app", Acl: openACL}, &zk.CreateRequest{Path: "/app/a", Data: []byte{0xff}, Acl: openACL},
			&zk.CreateRequest{Path: "/app/a/b", Acl: openACL}, &zk.CreateRequest{Path: "/app/a-b", Acl: openACL},
			&zk.CreateRequest{Path: "/app/e", Flags: zk.FlagEphemeral, Acl: openACL}, &zk.CreateRequest{Path: "/private", Acl: private})
		check(t, err)
		_, err = conn.CreateTTL("/app/ttl", nil, zk.FlagTTL, openACL, time.Hour)
		check(t, err)
	}
	all, app := "zk://"+server.Addr, "zk://"+server.Addr+"/app"
	login := []string{"--zookeeper-user", "ann", "--zookeeper-password-file", writeFile(t, t.TempDir(), "password", "secret\n")}
	cli.run(0, "diff", app, "/app", "--counters")
	cli.run(0, "diff", app, "zk://"+c.ConnectString()+"/app")
	cli.run(0, append([]string{"diff", "/", all + "/"}, login...)...)
	requireText(t, cli.run(2, "diff", "/", all), "denies permission to read /private", "--zookeeper-user")
	requireText(t, cli.run(2, "diff", "/", all, "--no-data", "--no-acls"), "denies permission to read /private")
	requireText(t, cli.run(2, "diff", "/app", all+"/missing"), "/missing does not exist")
	requireText(t, cli.run(1, "diff", "/app", app, "--stats"), "~ /app/a-b (czxid, mzxid, pzxid")
	backup := filepath.Join(t.TempDir(), "backup")
	cli.run(0, "snapshot", "save", backup)
	cli.run(0, "diff", "@"+backup, app)

	_, err := zooKeeper.Multi(&zk.SetDataRequest{Path: "/app/a", Data: []byte{0xfe}}, &zk.DeleteRequest{Path: "/app/a/b"}, &zk.DeleteRequest{Path: "/app/e"},
		&zk.CreateRequest{Path: "/app/e", Acl: openACL}, &zk.CreateRequest{Path: "/holt", Acl: openACL})
	check(t, err)
	_, err = zooKeeper.SetACL("/app/a-b", zk.WorldACL(zk.PermRead), anyVersion)
	check(t, err)
	requireDifferences(t, cli.run(1, append([]string{"diff", "/", all, "--counters"}, login...)...),
		"~ / (counter)", "~ /app (counter)", "~ /app/a (data)", "- /app/a/b", "~ /app/a-b (acl)", "~ /app/e (mode)", "+ /holt")
}

func requireText(t *testing.T, output string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(output, part) {
			t.Fatalf("the output lacks %q:\n%s", part, output)
		}
	}
}

func requireDifferences(t *testing.T, output string, lines ...string) {
	t.Helper()
	if want := strings.Join(lines, "\n") + "\n"; output != want {
		t.Errorf("holt diff printed:\n%swant:\n%s", output, want)
	}
}

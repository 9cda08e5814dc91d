package zookeeper

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/zookeeper/zktest"
)

const (
	// roomyTimeout is the timeout of sessions that must not expire however busy the machine is.
	roomyTimeout = time.Minute
	// freezeTime exceeds the session timeout of 15 seconds that the programs in the long tests request.
	freezeTime = 17 * time.Second
)

var openACL = zk.WorldACL(zk.PermAll)

// A client of the leader keeps its session, ephemeral and watch when the leader is killed, and every acknowledged write
// survives in order.
func testGoZooKeeper(t *testing.T, c *zktest.Cluster) {
	leader, conn := c.Leader(), zktest.Connect(t, roomyTimeout, c.Addrs()...)
	session := conn.SessionID()
	_, err := conn.Multi(&zk.CreateRequest{Path: "/queue", Acl: openACL}, &zk.CreateRequest{Path: "/me", Acl: openACL, Flags: zk.FlagEphemeral})
	check(t, err)
	_, _, changed, err := conn.GetW("/me")
	check(t, err)

	var (
		writer       sync.WaitGroup
		stop         atomic.Bool
		count        atomic.Int64
		acknowledged []string
	)
	finish := func() { stop.Store(true); writer.Wait() }
	defer finish()
	writer.Go(func() {
		for !stop.Load() {
			if path, err := conn.Create("/queue/n-", nil, zk.FlagSequence, openACL); err == nil {
				acknowledged = append(acknowledged, path)
				count.Add(1)
			}
		}
	})
	awaitWrites := func() {
		want := count.Load() + 20
		harness.Eventually(t, zktest.Patience, "writes are acknowledged", func() bool { return count.Load() >= want })
	}
	awaitWrites()
	leader.Kill()
	awaitWrites()
	finish()

	for i, path := range acknowledged {
		if exists, _, err := conn.Exists(path); !exists || i > 0 && path <= acknowledged[i-1] {
			t.Fatalf("Exists(%s) = %t, %v for acknowledged write %d, want true and a name that sorts after the previous one in %q",
				path, exists, err, i, acknowledged[max(0, i-1):i+1])
		}
	}
	if data, stat, err := conn.Get("/me"); err != nil || data != nil || stat.EphemeralOwner != session || conn.SessionID() != session {
		t.Fatalf("after the failover, Get(/me) in session %d = %#v, %+v, %v, want nil data, and %d as both the session and the owner",
			conn.SessionID(), data, stat, err, session)
	}
	setOverHTTP(t, c, "/me", "from HTTP")
	select {
	case e := <-changed:
		if e.Type != zk.EventNodeDataChanged {
			t.Errorf("the watch reported %+v, want a data change", e)
		}
	case <-time.After(zktest.Patience):
		t.Fatal("after the reconnect, a write to /me caused no event, want the earlier watch to report it")
	}
	conn.Close()
	awaitDeleted(t, c, "/me")
}

func setOverHTTP(t *testing.T, c *zktest.Cluster, path, data string) {
	t.Helper()
	_, err := c.Client(0).Put(t.Context(), path, []byte(data), client.Precondition{})
	if err != nil {
		t.Fatalf("writing %s over HTTP failed: %v, want it to succeed", path, err)
	}
}

func awaitDeleted(t *testing.T, c *zktest.Cluster, path string) {
	t.Helper()
	http := c.Client(0)
	harness.Eventually(t, zktest.Patience, path+" is deleted", func() bool {
		_, err := http.Stat(t.Context(), path, client.Linearizable)
		return errors.Is(err, client.NoNode)
	})
}

// python is Debian's interpreter, which finds Debian's modules even if another one comes first in PATH.
const python = "/usr/bin/python3"

func requireKazoo(t *testing.T) string {
	return requireFile(t, "/usr/lib/python3/dist-packages/kazoo", "python3-kazoo")
}

func runKazoo(t *testing.T, c *zktest.Cluster, scenario string) *zktest.Program {
	requireKazoo(t)
	return c.Run("kazoo", nil, python, "-u", testdata("kazoo_client.py"), c.ConnectString(), scenario)
}

func testKazoo(t *testing.T, c *zktest.Cluster) {
	kazoo := runKazoo(t, c, "failover")
	kazoo.Expect("ready")
	c.Leader().Kill()
	setOverHTTP(t, c, "/config", "from HTTP")
	kazoo.Ask("check", "passed")
	awaitDeleted(t, c, "/me")
}

func testKazooLock(t *testing.T, c *zktest.Cluster) { testSharedLock(t, c, runKazoo(t, c, "lock")) }

func testCuratorLock(t *testing.T, c *zktest.Cluster) { testSharedLock(t, c, runCurator(t, c, "lock")) }

// testSharedLock checks that a program and an HTTP client exclude each other from /lock, in both directions and across
// the loss of the leader. The program obeys the lines "lock" and "unlock".
func testSharedLock(t *testing.T, c *zktest.Cluster, program *zktest.Program) {
	ctx, http := t.Context(), c.Client(0)
	session, err := http.OpenSession(ctx, roomyTimeout)
	check(t, err)
	awaitTwoEntries := func() {
		program.Await("the queue has two entries", func() bool {
			lock, err := http.Stat(ctx, "/lock", client.Linearizable)
			return err == nil && lock.Stat.NumChildren == 2
		})
	}
	killLeader := func() { zktest.AwaitServing(t, c.Leader().Restart()) }

	program.Ask("lock", "acquired")
	if _, err := session.Mutex("/lock").TryLock(ctx); !errors.Is(err, client.Locked) {
		t.Fatalf("TryLock() while the program holds the lock = %v, want locked", err)
	}
	var held *client.Held
	granted := make(chan error, 1)
	go func() {
		var err error
		held, err = session.Mutex("/lock").Lock(ctx)
		granted <- err
	}()
	awaitTwoEntries()
	killLeader()
	if len(granted) > 0 {
		t.Fatalf("the HTTP client stopped waiting while the program held the lock: %v", <-granted)
	}
	program.Ask("unlock", "released")
	program.Await("the HTTP client acquires the lock", func() bool { return len(granted) > 0 })
	if err := <-granted; err != nil {
		t.Fatalf("the HTTP client's Lock() = %v after the program released the lock, want success", err)
	}

	program.Send("lock")
	awaitTwoEntries()
	killLeader()
	if program.Printed("acquired") {
		t.Fatal("the program acquired the lock while the HTTP client held it")
	}
	if err := held.Unlock(ctx); err != nil {
		t.Fatalf("the HTTP client's Unlock() = %v after the leader restarted, want success", err)
	}
	program.Expect("acquired")
}

// javaFlags make a JVM start quickly and stay small.
const javaFlags = "-Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1"

func testZkCli(t *testing.T, c *zktest.Cluster) {
	script := requireFile(t, "/usr/share/zookeeper/bin/zkCli.sh", "zookeeper")
	cli := c.Run("zkCli", []string{"CLIENT_JVMFLAGS=" + javaFlags}, script, "-timeout", "60000", "-server", c.ConnectString())
	cli.Expect("SyncConnected")
	cli.Send("create /app")
	cli.Ask("get /app", "null\n")
	cli.Send("create -e /app/me alive")
	cli.Send("create -s /app/job- first")
	cli.Ask("ls /app", "[job-0000000001, me]")
	cli.Ask("ls /", "[app, zookeeper]")
	cli.Ask("get -w /app/me", "alive")

	// zkCli picks a member at random, and exits if a command loses its connection. So the test finds its member, and
	// makes that the leader before killing it.
	var connected *harness.Member
	for _, m := range c.Members {
		if !strings.Contains(zktest.Word(zktest.Addr(m), "mntr"), "zk_watch_count\t0\n") {
			connected = m
		}
	}
	if connected == nil {
		t.Fatal("no member reports the watch of zkCli")
	}
	_, err := c.Client(0).Transfer(t.Context(), connected.Name)
	check(t, err)
	connected.Kill()
	setOverHTTP(t, c, "/app/me", "from HTTP")
	cli.Expect("type:NodeDataChanged path:/app/me")
	cli.Ask("get -s /app/me", "from HTTP")
	cli.Expect("dataVersion = 1")
	cli.Send("deleteall /app")
	cli.Ask("ls /", "[zookeeper]")
	cli.Send("quit")
	if status := cli.Exit(zktest.Patience); status != 0 {
		t.Errorf("zkCli exited with status %d, want 0", status)
	}
}

// checkUnderFaults has a program verify its own state during each fault.
func checkUnderFaults(c *zktest.Cluster, program *zktest.Program) {
	program.Expect("ready")
	c.Disrupt(freezeTime, func() { program.Ask("check", "passed") })
	program.Ask("stop", "stopped")
}

func testCClient(t *testing.T, c *zktest.Cluster) {
	requireFile(t, "/usr/share/doc/libzookeeper-mt-dev", "libzookeeper-mt-dev")
	needs.Program(t, "gcc")
	executable := filepath.Join(t.TempDir(), "client")
	compile := exec.Command("gcc", "-Wall", "-DTHREADED", "-o", executable, testdata("client.c"), "-lzookeeper_mt", "-lpthread")
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("compiling the C client failed: %v\n%s", err, out)
	}
	checkUnderFaults(c, c.Run("the C client", nil, executable, c.ConnectString()))
	awaitDeleted(t, c, "/me")
}

func curatorClassPath(t *testing.T) string {
	var jars []string
	for _, name := range []string{"curator-recipes", "curator-framework", "curator-client", "zookeeper", "guava", "slf4j-api", "slf4j-simple"} {
		jars = append(jars, requireFile(t, "/usr/share/java/"+name+".jar", "libcurator-recipes-java"))
	}
	return strings.Join(jars, ":")
}

func runCurator(t *testing.T, c *zktest.Cluster, scenario string) *zktest.Program {
	return c.Run("Curator", []string{"JDK_JAVA_OPTIONS=" + javaFlags + " -Dorg.slf4j.simpleLogger.defaultLogLevel=warn"},
		"java", "-cp", curatorClassPath(t), testdata("Recipes.java"), c.ConnectString(), scenario)
}

func testCuratorRecipes(t *testing.T, c *zktest.Cluster) {
	checkUnderFaults(c, runCurator(t, c, "recipes"))
}

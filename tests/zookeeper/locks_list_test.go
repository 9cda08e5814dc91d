package zookeeper

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// checkLockList compares the locks below a path with want. The data of each entry names its client. If a program is
// given, the listed holders must be exactly the clients that its library has let in.
func checkLockList(t *testing.T, c *zktest.Cluster, program *zktest.Program, path string, want ...string) {
	t.Helper()
	names := func(lock string, entries []wire.LockPlace, hold bool) (all []string) {
		for _, e := range entries {
			name := strings.TrimSuffix(strings.TrimPrefix(e.Data, "b'"), "'") // kazoo's semaphore queues with the repr of its name.
			if program != nil && program.Printed(fmt.Sprintln("holds", lock, name)) != hold {
				t.Errorf("the list says that %q holds %s: %t, but the client disagrees", name, lock, hold)
			}
			all = append(all, name)
		}
		return all
	}
	var got []string
	for l, err := range c.Client(0).Locks(t.Context(), client.LocksQuery{Path: path}) {
		if err != nil {
			t.Fatalf("listing the locks below %s failed: %v, want %q", path, err, want)
		}
		got = append(got, fmt.Sprint(l.Path, " ", l.Kind, " ", names(l.Path, l.Holders, true), names(l.Path, l.Waiting, false)))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the locks are\n%q, want\n%q", got, want)
	}
}

// awaitReady waits until a program has printed "ready", and leaves its earlier output available.
func awaitReady(program *zktest.Program) {
	program.Await("all clients hold or wait", func() bool { return program.Printed("ready\n") })
}

// The HTTP API lists kazoo's lock, election, read-write lock and semaphore, and go-zookeeper's lock, each with its
// kind, holders and waiters.
func TestTheLocksOfKazooAndGoZooKeeperAreListed(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	requireKazoo(t)
	c := zktest.Start(t, bin, 1, nil)
	kazoo := c.Run("kazoo", nil, python, "-u", testdata("kazoo_locks.py"), c.ConnectString())
	awaitReady(kazoo)
	checkLockList(t, c, kazoo, "/kazoo",
		"/kazoo/election lock [a] [b]", "/kazoo/lock lock [a] [b]", "/kazoo/rw read_write [a b] [c d]", "/kazoo/semaphore semaphore [a b] [c d]")

	check(t, zk.NewLock(zktest.Connect(t, roomyTimeout, c.Addrs()...), "/go/lock", openACL).LockWithData([]byte("a")))
	checkLockList(t, c, nil, "/go", "/go/lock lock [a] []")
}

// The HTTP API lists Curator's leader latch, leader selector, mutex, read-write lock and semaphore, each with its kind
// and with the holders and waiters that Curator itself reports.
func TestTheLocksOfCuratorAreListed(t *testing.T) {
	tier.Long(t)
	c := zktest.Start(t, bin, 1, nil)
	curator := c.Run("Curator", []string{"JDK_JAVA_OPTIONS=" + javaFlags + " -Dorg.slf4j.simpleLogger.defaultLogLevel=warn"},
		"java", "-cp", curatorClassPath(t), testdata("Locks.java"), c.ConnectString())
	awaitReady(curator)
	checkLockList(t, c, curator, "/", "/curator/latch election [a] [b]", "/curator/mutex lock [a] [b]", "/curator/rw read_write [a b] [c d]",
		"/curator/selector lock [a] [b]", "/curator/semaphore semaphore [a b] [c d]")
}

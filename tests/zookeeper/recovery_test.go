package zookeeper

import (
	"errors"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// After holt recover, each of ZooKeeper's clients learns that its session has ended, and takes its lock again.
func TestARecoveryEndsTheSessionsOfZooKeepersClients(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	programs := map[string]func(*testing.T, *zktest.Cluster, string) *zktest.Program{"kazoo": runKazoo}
	if harness.Long() {
		programs["Curator"] = runCurator
	}
	for name, run := range programs {
		t.Run(name, func(t *testing.T) {
			c := zktest.Start(t, bin, 1, nil)
			program := run(t, c, "recovery")
			program.Expect("acquired")
			recoverMember(t, c.Members[0], bin)
			program.Expect("lost")
			program.Expect("acquired")
		})
	}
	t.Run("go-zookeeper", func(t *testing.T) {
		c := zktest.Start(t, bin, 1, nil)
		conn := zktest.Connect(t, roomyTimeout, c.Addrs()...)
		check(t, zk.NewLock(conn, "/lock", zk.WorldACL(zk.PermAll)).Lock())
		former := conn.SessionID()
		recoverMember(t, c.Members[0], bin)
		harness.Eventually(t, zktest.Patience, "the client has another session", func() bool {
			return conn.State() == zk.StateHasSession && conn.SessionID() != former
		})
		check(t, zk.NewLock(conn, "/lock", zk.WorldACL(zk.PermAll)).Lock())
	})
}

// The previous release opens a data directory in which holt recover has ended a ZooKeeper session. It has the session's
// persistent znode, but not its ephemeral one.
func TestThePreviousReleaseOpensARecoveredDirectory(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	previous, err := harness.BuildPrevious()
	check(t, err)
	t.Cleanup(func() { check(t, previous.Close()) })
	c := zktest.New(t, bin, bin.NewCluster(t, 1, nil))
	zktest.AwaitServing(t, c.Members[0].StartAs(nil, previous.Path, "serve")) // The directory stays at that release's version.
	conn := zktest.Connect(t, roomyTimeout, c.Addrs()...)
	_, err = conn.Create("/persistent", nil, zk.FlagPersistent, zk.WorldACL(zk.PermAll))
	check(t, err)
	_, err = conn.Create("/ephemeral", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
	check(t, err)

	recoverMember(t, c.Members[0], previous)
	if _, err := c.Client(0).Stat(t.Context(), "/persistent", client.Linearizable); err != nil {
		t.Errorf("Stat(/persistent) = %v, want nil", err)
	}
	if _, err := c.Client(0).Stat(t.Context(), "/ephemeral", client.Linearizable); !errors.Is(err, client.NoNode) {
		t.Errorf("Stat(/ephemeral) = %v, want %v", err, client.NoNode)
	}
}

// recoverMember recovers a member that has one ZooKeeper session, starts it with the binary next, and checks that an HTTP
// session continues.
func recoverMember(t *testing.T, m *harness.Member, next *harness.Binary) {
	t.Helper()
	session, err := m.Client().OpenSession(t.Context(), roomyTimeout)
	check(t, err)
	_, err = session.Client().Create(t.Context(), "/http", nil, client.Ephemeral)
	check(t, err)
	m.Kill()
	for _, confirmed := range []string{"--yes=false", "--yes"} {
		out, err := bin.Command(t.Context(), "recover", "--data-dir", m.Dir, confirmed).CombinedOutput()
		if want := "1 session of ZooKeeper's clients"; err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("holt recover %s = %v, want it to say %q:\n%s", confirmed, err, want, out)
		}
	}
	zktest.AwaitServing(t, m.StartAs(nil, next.Path, "serve"))
	if _, err := session.Client().Put(t.Context(), "/http", nil, client.Exists()); err != nil {
		t.Errorf("a write to the ephemeral znode of the HTTP session = %v, want success", err)
	}
}

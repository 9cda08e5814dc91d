// Package smoke holds the only black-box test in make test. It needs no privileges and no program other than Go.
package smoke

import (
	"io/fs"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

// sessionTimeout is long enough for a session to survive an election on a loaded machine.
const sessionTimeout = time.Minute

// An HTTP client and a ZooKeeper client start on the leader, which is then killed. Both can write again, and the
// ZooKeeper session keeps its ephemeral znode and its watch. The restarted member catches up.
func TestBothProtocolsSurviveTheLossOfTheLeader(t *testing.T) {
	bin, err := harness.Build()
	check(t, "building holt", err)
	t.Cleanup(func() { check(t, "removing the binary", bin.Close()) })
	dependOnSources(t, bin.Root)
	cluster := zktest.Start(t, bin, 3, nil)
	leader := cluster.Leader()
	httpClient := cluster.Client(slices.Index(cluster.Members, leader))
	zkClient := zktest.Connect(t, sessionTimeout, cluster.Addrs()...)
	session := zkClient.SessionID()

	_, err = httpClient.Create(t.Context(), "/config", []byte("before"), client.Persistent)
	check(t, "creating /config over HTTP", err)
	_, err = zkClient.Create("/owner", []byte("zk"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
	check(t, "creating /owner through ZooKeeper's protocol", err)
	data, _, changed, err := zkClient.GetW("/config")
	if err != nil || string(data) != "before" {
		t.Fatalf(`GetW(/config) = %q, %v, want "before"`, data, err)
	}

	leader.Kill()

	_, err = httpClient.Put(t.Context(), "/config", []byte("after"), client.Any())
	check(t, "updating /config over HTTP after the kill", err)
	select {
	case event := <-changed:
		if event.Type != zk.EventNodeDataChanged {
			t.Fatalf("the watch on /config delivered %+v, want a data change", event)
		}
	case <-time.After(zktest.Patience):
		t.Fatal("the watch on /config did not fire")
	}
	// A ZooKeeper client does not retry by itself, and this write is safe to repeat.
	harness.Eventually(t, zktest.Patience, "the ZooKeeper client can write again", func() bool {
		_, err := zkClient.Set("/owner", []byte("still zk"), -1)
		return err == nil
	})
	if got := zkClient.SessionID(); got != session {
		t.Errorf("the ZooKeeper client has session %#x, want %#x", got, session)
	}

	restarted := leader.Start().Ready().Client()
	for path, want := range map[string]string{"/config": "after", "/owner": "still zk"} {
		got, err := restarted.Get(t.Context(), path, client.Linearizable)
		check(t, "reading "+path+" on the restarted member", err)
		if string(got.Data) != want {
			t.Errorf("%s on the restarted member = %q, want %q", path, got.Data, want)
		}
	}
	cluster.Equal()
}

// dependOnSources lists the binary's source files, because Go reuses a test's result until a file that the test
// has read or listed changes.
func dependOnSources(t *testing.T, root string) {
	t.Helper()
	for _, name := range []string{"go.mod", "cmd", "httpapi", "internal", "raftfsm", "sessions", "web"} {
		err := filepath.WalkDir(filepath.Join(root, name), func(_ string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Name() == "node_modules" && entry.IsDir() {
				return fs.SkipDir
			}
			return err
		})
		check(t, "listing the sources", err)
	}
}

func check(t *testing.T, step string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s failed: %v", step, err)
	}
}

package zookeeper

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/tests/ensemble"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// runImport runs holt import / with the given flags, and returns its output and whether it succeeded.
func runImport(t *testing.T, c *zktest.Cluster, flags ...string) (output string, ok bool) {
	args := append([]string{"import", "/", "--endpoints", c.Members[0].URL, "--timeout", zktest.Patience.String()}, flags...)
	out, err := bin.Command(t.Context(), args...).CombinedOutput()
	return string(out), err == nil
}

// After an import with --preserve from a live ZooKeeper, a transaction log or a snapshot, a ZooKeeper client sees the
// same data, versions and times, with zxids in a later epoch. A dry run reports the number of znodes to create. An
// anonymous import of a protected znode fails and suggests --zookeeper-user.
func TestImportPreservesWhatClientsSee(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	server := ensemble.Start(t)
	source := server.Client()
	check(t, source.AddAuth("digest", []byte("ann:secret")))
	for path, data := range map[string][]byte{"/null": nil, "/empty": {}, "/changed": nil, "/private": []byte("secret")} {
		_, err := source.Create(path, data, 0, openACL)
		check(t, err)
	}
	time.Sleep(2 * time.Millisecond) // The next write must get another time.
	_, err := source.Multi(&zk.SetDataRequest{Path: "/changed", Data: []byte("1"), Version: 0}, &zk.SetDataRequest{Path: "/changed", Data: []byte("2"), Version: 1})
	check(t, err)
	_, err = source.SetACL("/private", zk.AuthACL(zk.PermAll), 0)
	check(t, err)

	compare := func(name string, want map[string]znodeView, flags ...string) {
		t.Run(name, func(t *testing.T) {
			c := zktest.Start(t, bin, 1, nil)
			flags = append(flags, "--preserve")
			if output, ok := runImport(t, c, append(flags, "--dry-run")...); !ok || !strings.Contains(output, "4 created, 0 updated") {
				t.Errorf("the dry run succeeded: %t, want success and a report of 4 created znodes; it printed:\n%s", ok, output)
			}
			if output, ok := runImport(t, c, flags...); !ok {
				t.Fatalf("the import failed:\n%s", output)
			}
			conn := zktest.Connect(t, roomyTimeout, c.Addrs()...)
			check(t, conn.AddAuth("digest", []byte("ann:secret")))
			for path, got := range viewZnodes(t, conn) {
				if w := want[path]; got.preserved != w.preserved || !bytes.Equal(got.data, w.data) || got.czxid>>32 <= w.czxid>>32 {
					t.Errorf("%s is %+v in holt and %+v in ZooKeeper, want the same data, versions and times in a later epoch", path, got, w)
				}
			}
		})
	}
	want, password := viewZnodes(t, source), writeFile(t, t.TempDir(), "password", "secret\n")
	if output, ok := runImport(t, zktest.Start(t, bin, 1, nil), "--from-zookeeper", server.Addr); ok || !strings.Contains(output, "--zookeeper-user") {
		t.Errorf("an anonymous import of a protected znode succeeded: %t, want a failure that suggests --zookeeper-user; it printed:\n%s", ok, output)
	}
	compare("live", want, "--from-zookeeper", server.Addr, "--zookeeper-user", "ann", "--zookeeper-password-file", password)
	compare("transaction log", want, "--from-zookeeper", server.Copy())
	server.Restart()
	snapshots := server.Snapshots()
	compare("snapshot", want, "--from-zookeeper", snapshots[len(snapshots)-1])
}

// znodeView is a znode as a ZooKeeper client sees it.
type znodeView struct {
	data      []byte
	czxid     int64
	preserved preserved
}

type preserved struct {
	null              bool
	version, aversion int32
	ctime, mtime      int64
}

func viewZnodes(t *testing.T, conn *zk.Conn) map[string]znodeView {
	views := map[string]znodeView{}
	for _, path := range []string{"/null", "/empty", "/changed", "/private"} {
		data, s, err := conn.Get(path)
		if err != nil {
			t.Fatalf("Get(%s) from %s failed: %v, want the znode to be readable", path, conn.Server(), err)
		}
		views[path] = znodeView{data, s.Czxid, preserved{data == nil, s.Version, s.Aversion, s.Ctime, s.Mtime}}
	}
	return views
}

// If an HTTP client writes /zookeeper/config, it reads its own data back. A ZooKeeper client sees the empty system
// znode at that path instead, cannot delete it, and finds /zookeeper listed only once.
func TestZooKeeperZnodeStaysUsableOverHTTP(t *testing.T) {
	t.Parallel()
	c := zktest.Start(t, bin, 1, nil)
	setOverHTTP(t, c, "/zookeeper", "parent")
	setOverHTTP(t, c, "/zookeeper/config", "ours")
	conn := zktest.Connect(t, roomyTimeout, c.Addrs()...)
	if data, _, err := conn.Get("/zookeeper/config"); err != nil || len(data) > 0 {
		t.Errorf("Get(/zookeeper/config) over ZooKeeper's protocol = %q, %v, want the empty system znode", data, err)
	}
	if names, stat, err := conn.Children("/"); err != nil || len(names) != 1 || stat.NumChildren != 1 {
		t.Errorf("Children(/) = %q, %+v, %v, want one child", names, stat, err)
	}
	if conn.Delete("/zookeeper/config", -1) == nil {
		t.Error("a ZooKeeper client deleted /zookeeper/config, want an error")
	}
	if got, err := c.Client(0).Get(t.Context(), "/zookeeper/config", client.Linearizable); err != nil || string(got.Data) != "ours" {
		t.Errorf("Get(/zookeeper/config) over HTTP = %+v, %v, want the data written over HTTP", got, err)
	}
}

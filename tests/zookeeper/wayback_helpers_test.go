package zookeeper

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/tests/ensemble"
	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

// rootPassword is the password of the superuser root.
const rootPassword = "root's secret"

// rootDigest is the matching value of HOLT_SUPER.
const rootDigest = "root:f/SIHorAPwGbYNfgnKqMFGw9Ry9jKaWEqDnbvxNnsUA="

// superuserCLI runs holt's command line as the superuser of one cluster.
type superuserCLI struct {
	t   *testing.T
	env []string
}

// startWithSuperuser starts n members with a superuser and the variables in env.
func startWithSuperuser(t *testing.T, n int, env harness.Env) (*zktest.Cluster, *superuserCLI) {
	cli := newSuperuserCLI(t)
	all := harness.Env{"HOLT_SUPER": rootDigest}
	maps.Copy(all, env)
	c := zktest.Start(t, bin, n, all)
	cli.connectTo(c)
	return c, cli
}

func newSuperuserCLI(t *testing.T) *superuserCLI {
	return &superuserCLI{t, []string{"HOLT_USER=root", "HOLT_PASSWORD_FILE=" + writeFile(t, t.TempDir(), "root.pw", rootPassword)}}
}

func (c *superuserCLI) connectTo(cluster *zktest.Cluster) {
	c.env = append(c.env, "HOLT_ENDPOINTS="+strings.Join(cluster.URLs(0), ","))
}

// run runs a subcommand that must exit with the given status, and returns all of its output.
func (c *superuserCLI) run(status int, args ...string) string {
	c.t.Helper()
	args = append(args, "--timeout", zktest.Patience.String())
	cmd := bin.Command(c.t.Context(), args...)
	cmd.Env = c.env
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status {
		c.t.Fatalf("holt %s: %v, want status %d:\n%s", strings.Join(args, " "), err, status, out)
	}
	return string(out)
}

// zooKeeper39 returns the class path of ZooKeeper 3.9, which Solr includes.
func zooKeeper39(t *testing.T) string {
	server := requireFile(t, filepath.Join(bin.Root, ".cache/solr/libexec/apache-solr/server"), "apache-solr")
	libraries := filepath.Join(server, "solr-webapp/webapp/WEB-INF/lib")
	requireFile(t, filepath.Join(libraries, "zookeeper-3.9.4.jar"), "apache-solr")
	return strings.Join([]string{
		"/usr/share/java/slf4j-api.jar", "/usr/share/java/slf4j-simple.jar", libraries + "/*", filepath.Join(server, "lib/ext/*"),
	}, ":")
}

// requiredProperty matches a Java property in the report of an export.
var requiredProperty = regexp.MustCompile(`(?m)^  -D(\S+)`)

// newQuorumFor returns three unstarted servers that have only the properties in the report of an export, and more.
func newQuorumFor(t *testing.T, report string, more ...string) *ensemble.Quorum {
	properties := append([]string{"zookeeper.extendedTypesEnabled=false"}, more...) // The last value of a property counts.
	for _, m := range requiredProperty.FindAllStringSubmatch(report, -1) {
		properties = append(properties, m[1])
	}
	return ensemble.NewQuorum(t, 3, properties...)
}

// installExport replaces the data directories of stopped servers with copies of an export.
func installExport(t *testing.T, dir string, servers ...*ensemble.Server) {
	for _, s := range servers {
		check(t, os.RemoveAll(s.Dir))
		check(t, os.CopyFS(s.Dir, os.DirFS(dir)))
	}
}

// clientView is everything that a ZooKeeper client can read of a znode.
type clientView struct {
	data string
	null bool
	stat zk.Stat
	acl  string
}

// readTree reads the whole tree except /zookeeper, independently of holt diff.
func readTree(t *testing.T, conn *zk.Conn) map[string]clientView {
	t.Helper()
	_, err := conn.Sync("/")
	check(t, err)
	views := map[string]clientView{}
	for pending := []string{"/"}; len(pending) > 0; pending = pending[1:] {
		at := pending[0]
		data, stat, dataErr := conn.Get(at)
		entries, _, aclErr := conn.GetACL(at)
		names, _, childrenErr := conn.Children(at)
		if err := errors.Join(dataErr, aclErr, childrenErr); err != nil {
			t.Fatalf("reading %s: %v", at, err)
		}
		views[at] = clientView{string(data), data == nil, *stat, formatACL(entries)}
		for _, name := range names {
			if child := path.Join(at, name); child != "/zookeeper" {
				pending = append(pending, child)
			}
		}
	}
	return views
}

func formatACL(entries []zk.ACL) string {
	var texts []string
	for _, e := range entries {
		texts = append(texts, fmt.Sprintf("%s:%s:%d", e.Scheme, e.ID, e.Perms))
	}
	return strings.Join(texts, ",")
}

// requireEqualTrees stops the test at the first znode that differs.
func requireEqualTrees(t *testing.T, what string, got, want map[string]clientView) {
	t.Helper()
	for _, at := range slices.Sorted(maps.Keys(want)) {
		if view, ok := got[at]; !ok || view != want[at] {
			t.Fatalf("%s: %s is %+v (exists: %t), want %+v", what, at, view, ok, want[at])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("%s has %d znodes, want %d", what, len(got), len(want))
	}
}

// keepAwake pings each server until stop is called. A server in an ensemble of ZooKeeper 3.8.0 can miss a wakeup, and then
// sleeps until its next request, which a waiting rawClient never sends.
func keepAwake(t *testing.T, addrs []string) (stop func()) {
	var conns []*zk.Conn
	for _, addr := range addrs {
		conns = append(conns, zktest.Connect(t, 6*time.Second, addr))
	}
	return func() {
		for _, conn := range conns {
			conn.Close()
		}
	}
}

// runRandomSequence sends random requests for one subtree, and closes its sessions. All sessions use the same server,
// because a stale read would make the sequence depend on timing.
func runRandomSequence(t *testing.T, addrs []string, seed uint64, root string) {
	t.Helper()
	defer keepAwake(t, addrs)()
	side, random := newTarget(t, []string{addrs[seed%uint64(len(addrs))]}), newGenerator(seed, root)
	send := func(client int, requests ...rawRequest) {
		frames, err := side.clients[client].pipeline(requests...)
		if err != nil {
			t.Fatalf("in the sequence with seed %d, client %d got %v, want a response to each of %.300s", seed, client, err, fmt.Sprint(requests))
		}
		for _, f := range frames {
			if f.event == 0 {
				random.learn(f.request, &f.result)
			}
		}
	}
	for i := range numSessions {
		check(t, side.connect(i))
	}
	send(0, rawRequest{op: opCreate, path: root, perms: permAll})
	random.forget(root)
	for range stepsPerSeed {
		i := random.IntN(numSessions)
		send(i, random.pipeline(i)...)
	}
	for i := range numSessions {
		send(i, rawRequest{op: opCloseSession})
	}
}

// requireHealthyLogs fails if a server has found that its tree differs from the leader's, or has rejected a snapshot.
func requireHealthyLogs(t *testing.T, q *ensemble.Quorum, version string) {
	t.Helper()
	for _, s := range q.Servers {
		log := s.Log()
		if !strings.Contains(log, "zookeeper.version="+version) {
			t.Errorf("the log of %s does not mention version %s", s.Addr, version)
		}
		for _, complaint := range []string{"Digests are not matching", "digest mismatch", "problem reading snap file"} {
			if strings.Contains(log, complaint) {
				t.Errorf("the ZooKeeper server %s logged %q, want no complaint about its data", s.Addr, complaint)
			}
		}
	}
}

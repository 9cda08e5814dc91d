package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// drill follows the runbook "Rebuild a lost cluster" while holt render, holt register and the three clients keep running.
type drill struct {
	*zktest.Cluster
	t         *testing.T
	dir       string
	render    *zktest.Program
	drivers   []*driver
	lastToken int64 // the highest fencing token that the lost cluster gave to a driver
	emptyZxid int   // zxid of the rebuilt cluster before its restore
}

// startDrill starts a cluster of the given program and its clients, and saves a backup before they take their locks.
func startDrill(t *testing.T, server *harness.Binary, members int) *drill {
	requirePackages(t)
	d := &drill{Cluster: zktest.Start(t, server, members, nil), t: t, dir: t.TempDir()}
	put(t, d.Client(0), "/mode", "strict")
	put(t, d.Client(0), "/services", "")
	d.holt("snapshot", "save", "backup")

	template := filepath.Join(d.dir, "template")
	check(t, os.WriteFile(template, []byte(`{{get "/mode" "default"}}`+"\n"), 0o644))
	d.render = d.Run("render", d.env(), bin.Path, "render", template, "-o", "app.conf", "--watch", "--reload", "cat app.conf >>"+filepath.Join(d.dir, "reloads"))
	d.Run("register", d.env(), bin.Path, "register", "/services/command", "--keep-running", "--session-timeout", "5s", "--", "sleep", "3600")
	d.drivers = startDrivers(t, memberList, d.Members, time.Minute, 5*time.Second)
	for _, client := range d.drivers {
		client.send("live", "/mode")
		client.send("register", "/services/"+client.language)
		client.send("lock", "/lock-"+client.language)
	}
	for _, client := range d.drivers {
		client.await("registered", 1)
		d.lastToken = max(d.lastToken, number(t, client.await("held", 1)[0]))
	}
	d.awaitClients("strict")
	return d
}

func (d *drill) env() []string { return []string{"HOLT_ENDPOINTS=" + strings.Join(d.URLs(0), ",")} }

// holt runs a subcommand that must succeed, and returns its output.
func (d *drill) holt(args ...string) string {
	d.t.Helper()
	cmd := bin.Command(d.t.Context(), args...)
	cmd.Dir, cmd.Env = d.dir, d.env()
	out, err := cmd.CombinedOutput()
	if err != nil {
		d.t.Fatalf("holt %q failed with %v, want success:\n%s", args, err, out)
	}
	return string(out)
}

// reloads returns the values with which holt render has reloaded its service.
func (d *drill) reloads() []string {
	text, _ := os.ReadFile(filepath.Join(d.dir, "reloads")) // The first reload creates the file.
	return strings.Fields(string(text))
}

// awaitClients waits until every client is registered and has the given value.
func (d *drill) awaitClients(mode string) {
	d.t.Helper()
	d.render.Await("holt render has the value "+mode, func() bool { return slices.Contains(d.reloads(), mode) })
	for _, client := range d.drivers {
		client.awaitValue(mode, "current")
	}
	for _, name := range slices.Concat(languages, []string{"command"}) {
		harness.EventuallyObserved(d.t, zktest.Patience, "a read of the registration of "+name+" has the status 200", func() (any, bool) {
			status := d.Members[0].Status("/v1/znodes/services/" + name)
			return status, status == 200
		})
	}
}

// rebuild loses all data and starts the members again. It returns once the clients' sessions have expired, and the
// clients have been told to lock again.
func (d *drill) rebuild() {
	for _, m := range d.Members {
		m.Kill()
		check(d.t, os.RemoveAll(m.Dir))
	}
	d.Start()
	for _, client := range d.drivers {
		client.await("lost", 1)
		client.send("lock", "/lock-"+client.language)
	}
}

// restore checks that no client has used the empty tree, restores the backup, and checks that all of them continue.
func (d *drill) restore() {
	for _, client := range d.drivers {
		client.awaitValue("strict", "stale")
	}
	if status := d.holt("cluster", "--json"); !strings.Contains(status, fmt.Sprintf(`"zxid":%d,`, d.emptyZxid)) {
		d.t.Errorf("before the restore, holt cluster printed %s, want zxid %d because no client may write to the rebuilt cluster", status, d.emptyZxid)
	}
	d.holt("snapshot", "restore", "backup", "--with-access")
	d.holt("set", "/mode", "changed")
	d.awaitClients("changed")
	if got, want := d.reloads(), []string{"strict", "changed"}; !slices.Equal(got, want) {
		d.t.Errorf("the service was reloaded with %q, want %q", got, want)
	}
	for _, client := range d.drivers {
		if token := number(d.t, client.await("held", 2)[0]); token <= d.lastToken {
			d.t.Errorf("%s got the fencing token %d, want more than the lost cluster's %d", client.name, token, d.lastToken)
		}
	}
}

// A wiped member with HOLT_AWAIT_DATA reports that it awaits data and does not serve ZooKeeper clients. Running clients
// continue once the backup is restored, and the member can restart with the variable still set.
func TestClientsOutlastARebuild(t *testing.T) {
	t.Parallel()
	d := startDrill(t, bin, 1)
	m := d.Members[0]
	m.Env["HOLT_AWAIT_DATA"] = "true"
	d.rebuild()
	if status := d.holt("status"); !strings.Contains(status, "awaiting data") || !strings.Contains(status, "lineage") {
		t.Errorf("holt status printed the following, want the state \"awaiting data\" and a lineage:\n%s", status)
	}
	if zktest.Word(zktest.Addr(m), "isro") == "rw" {
		t.Error("the ZooKeeper port responds to isro with rw, although the member awaits data")
	}
	d.restore()
	m.Restart().Ready()
	d.holt("get", "/mode") // The variable can stay set.
}

// A member of this or the previous release is wiped and restarted, and is initialized by mistake. A running holt render logs
// the advice to restore the backup or restart the client. Running clients do not use the empty tree, and continue once
// the backup is restored.
func TestClientsOutlastARebuildWithoutAwaitData(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	previous, err := harness.BuildPrevious()
	check(t, err)
	t.Cleanup(func() { check(t, previous.Close()) })
	for name, server := range map[string]*harness.Binary{"this release": bin, "previous release": previous} {
		t.Run(name, func(t *testing.T) {
			d := startDrill(t, server, 1)
			d.rebuild()
			d.Init()
			d.emptyZxid = 1
			d.render.Await("holt render suggests a remedy", func() bool { return d.render.Log.Has("restore its backup", "restart the client") })
			d.restore()
		})
	}
}

// After a cluster is wiped, the clients' live values keep their old data and are marked stale, even when new writes
// take the cluster past the last zxid that the clients saw. The values update again after a restore, and keep updating
// after a restart and after holt recover.
func TestWatchesDoNotResumeInAWipedCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	d := startDrill(t, bin, 1)
	d.rebuild()
	d.Init()
	c := harness.NewClient(t, d.Members[0].URL)
	put(t, c, "/mode", "seeded")
	for range 100 {
		put(t, c, "/other", "")
	}
	d.render.Await("holt render suggests a remedy", func() bool { return d.render.Log.Has("restart the client") })
	for _, client := range d.drivers {
		client.awaitValue("strict", "stale")
	}
	d.holt("snapshot", "restore", "backup", "--replace")
	d.holt("set", "/mode", "changed")
	d.awaitClients("changed")

	d.Members[0].Restart().Ready() // The watches now resume with the new lineage.
	d.holt("set", "/mode", "resumed")
	d.awaitClients("resumed")

	d.Members[0].Kill() // A recovery changes the lineage too, but keeps the data.
	d.holt("recover", "--data-dir", d.Members[0].Dir, "--yes")
	d.Members[0].Start().Ready()
	d.holt("set", "/mode", "recovered")
	d.awaitClients("recovered")
}

// Clients, including Curator, wait for the restore of a rebuilt cluster of three. Only one member has HOLT_AWAIT_DATA,
// and it is restarted without it. Curator forgets its last zxid when it gives up its session, so only the cluster's state
// keeps it from the empty tree.
func TestDisasterDrill(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	var jars []string
	for _, name := range []string{"curator-recipes", "curator-framework", "curator-client", "zookeeper", "guava", "slf4j-api"} {
		jars = append(jars, "/usr/share/java/"+name+".jar")
	}
	if _, err := os.Stat(jars[0]); err != nil {
		needs.Missing(t, "Curator (tests/zookeeper/install installs it)")
	}
	d := startDrill(t, bin, 3)
	source := filepath.Join(bin.Root, "tests", "clients", "testdata", "Rebuild.java")
	curator := d.Run("Curator", nil, "java", "-XX:TieredStopAtLevel=1", "-cp", strings.Join(jars, ":"), source, d.ConnectString())
	curator.Expect("read strict")

	d.Members[0].Env["HOLT_AWAIT_DATA"] = "true"
	d.rebuild()
	curator.Expect("state LOST")
	delete(d.Members[0].Env, "HOLT_AWAIT_DATA")
	for _, m := range d.Members {
		m.Kill()
	}
	d.Start()
	d.Leader().Restart().Ready()
	time.Sleep(5 * time.Second) // Every client tries again in this time.
	d.restore()

	curator.Expect("read changed")
	curator.Kill()
	var last int64
	for line := range strings.Lines(curator.Log.String()) {
		if words := strings.Fields(line); len(words) == 3 && words[0] == "read" {
			token := number(t, words[2])
			if words[1] == "default" || token < last {
				t.Errorf("after the token %d, Curator printed %q, want restored data and no lower token", last, line)
			}
			last = token
		}
	}
}

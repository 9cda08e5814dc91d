package zookeeper

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"holt/tests/zookeeper/zktest"
)

const postgresBin = "/usr/lib/postgresql/15/bin"

const patroniConfig = `scope: test
name: %[1]s
restapi: {listen: "%[2]s", connect_address: "%[2]s"}
zookeeper: {hosts: ["%[3]s"]}
watchdog: {mode: "off"}
bootstrap:
  # kazoo may reconnect to the frozen member, and wait there for a third of ttl. retry_timeout must exceed that plus loop_wait.
  dcs: {ttl: 30, loop_wait: 2, retry_timeout: 14}
  initdb: [no-sync]
  pg_hba: [host all all 127.0.0.0/8 trust, host replication all 127.0.0.0/8 trust]
postgresql:
  listen: "%[4]s"
  connect_address: "%[4]s"
  bin_dir: %[5]s
  data_dir: %[6]s/data
  pgpass: %[6]s/pgpass
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: test}}
  parameters: {unix_socket_directories: "", fsync: "off"}
`

// patroni is a Patroni process with its PostgreSQL server.
type patroni struct {
	httpServer
	postgres string // host:port
}

func startPatroni(t *testing.T, c *zktest.Cluster, name string) patroni {
	requireFile(t, postgresBin+"/postgres", "postgresql-15")
	dir, err := os.MkdirTemp("", "holt-patroni-") // Another user cannot enter t.TempDir.
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	// PostgreSQL does not run as root. Within the test's namespaces even an ordinary user appears as root, and needs a
	// further namespace to get the real user ID back.
	command := []string{"unshare", "--map-user=" + strconv.Itoa(os.Getuid()), "--map-group=" + strconv.Itoa(os.Getgid())}
	if os.Geteuid() == 0 {
		const nobody = 65534
		check(t, os.Chown(dir, nobody, nobody))
		command = []string{"setpriv", "--reuid=" + strconv.Itoa(nobody), "--regid=" + strconv.Itoa(nobody), "--clear-groups"}
	}
	addrs := zktest.FreeAddrs(t, 2)
	config := writeFile(t, dir, "patroni.yaml", fmt.Sprintf(patroniConfig, name, addrs[0], strings.Join(c.Addrs(), `", "`), addrs[1], postgresBin, dir))
	command = append(command, "env", "--chdir="+dir, "HOME="+dir, requireFile(t, "/usr/bin/patroni", "patroni"), config)
	return patroni{httpServer{c.Run("Patroni "+name, nil, command...), "http://" + addrs[0]}, addrs[1]}
}

// sql runs a statement and returns its output.
func (p patroni) sql(statement string) (string, error) {
	out, err := exec.Command(postgresBin+"/psql", "--no-psqlrc", "--tuples-only", "--no-align", "--command="+statement,
		"postgresql://postgres@"+p.postgres+"/postgres?connect_timeout=30").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", statement, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

// Faults of holt's members cause no failover. When the primary dies together with holt's leader, the replica takes over.
func testPatroni(t *testing.T, c *zktest.Cluster) {
	primary := startPatroni(t, c, "first")
	primary.awaitResponse("/primary", "", "running")
	replica := startPatroni(t, c, "second")
	replica.awaitResponse("/replica", "", "running")
	_, err := primary.sql("CREATE TABLE numbers (n serial)")
	check(t, err)

	rows := 0
	insert := func(into patroni) {
		_, err := into.sql("INSERT INTO numbers DEFAULT VALUES")
		if err != nil {
			t.Fatalf("inserting row %d at %s failed: %v, want that server to be a writable primary", rows+1, into.postgres, err)
		}
		rows++
		replica.Await("the replica has every row", func() bool {
			time.Sleep(retryPause)
			count, _ := replica.sql("SELECT count(*) FROM numbers")
			return count == strconv.Itoa(rows)
		})
	}
	c.Disrupt(2*freezeTime, func() { // Its session is twice as long as those of the other programs.
		time.Sleep(3 * time.Second) // Patroni notices a fault only in its next loop.
		insert(primary)
	})
	if primary.Log.Has("demot") || replica.Log.Has("promoted self") {
		t.Fatalf("during the faults of single members, Patroni demoted the primary: %t, promoted the replica: %t, want neither",
			primary.Log.Has("demot"), replica.Log.Has("promoted self"))
	}

	primary.Kill()
	c.Leader().Kill()
	replica.awaitResponse("/primary", "", `"timeline": 2`)
	insert(replica)
}

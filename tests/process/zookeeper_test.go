package process

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/ensemble"
	"holt/tests/harness"
	"holt/tests/tier"
)

// importTimeout limits one run of holt import.
const importTimeout = time.Minute

// importFrom runs holt import --from-zookeeper, and returns its output and exit status.
func importFrom(t *testing.T, m *harness.Member, source, path string, flags ...string) (output string, code int) {
	t.Helper()
	var out bytes.Buffer
	cmd := bin.Command(t.Context(), append([]string{"import", path, "--from-zookeeper", source, "--endpoints", m.URL,
		"--timeout", importTimeout.String()}, flags...)...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &out, importTimeout
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}

// populateZooKeeper creates a znode of every mode, and a queue whose sequence numbers have gaps.
func populateZooKeeper(t *testing.T, c *zk.Conn) {
	t.Helper()
	must := func(_ string, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	open := zk.WorldACL(zk.PermAll)
	must(c.Create("/app", []byte("config"), 0, open))
	must(c.Create("/app/binary", []byte("\x00\xff\xfe"), 0, open))
	must(c.Create("/app/größe", []byte("ü"), 0, open))
	must(c.Create("/app/me", []byte("alive"), zk.FlagEphemeral, open))
	must(c.CreateContainer("/box", []byte("b"), zk.FlagContainer, open))
	must(c.Create("/box/in", nil, 0, open))
	must(c.CreateTTL("/mayfly", []byte("m"), zk.FlagTTL, open, 7*time.Hour))
	must(c.Create("/queue", nil, 0, open))
	for range 12 {
		must(c.Create("/queue/n-", []byte("x"), zk.FlagSequence, open))
	}
	for _, n := range []int{0, 5, 11} { // Without the highest child, the counter cannot be derived from the names.
		if err := c.Delete(fmt.Sprintf("/queue/n-%010d", n), -1); err != nil {
			t.Fatal(err)
		}
	}
	must(c.Create("/many", nil, 0, open))
	for i := range 1200 {
		must(c.Create(fmt.Sprintf("/many/%04d", i), fmt.Appendf(nil, "number %d", i), 0, open))
	}
}

// znodeOf reads a znode in the JSON format.
func znodeOf(t *testing.T, c *client.Client, path string) *wire.Znode {
	t.Helper()
	z, err := c.GetJSON(t.Context(), path, client.Local)
	if err != nil {
		t.Fatalf("GetJSON(%s) failed: %v, want the znode", path, err)
	}
	return z
}

// An import from ZooKeeper's data directory, a snapshot or a live server keeps data and sequence counters, and skips
// ephemeral znodes. Container and TTL modes are kept too, except from a live server. Repeating an import changes
// nothing.
func TestImportFromZooKeeperKeepsDataModesAndCounters(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	server := ensemble.Start(t)
	conn := server.Client()
	populateZooKeeper(t, conn)
	m := bin.NewMember(t, "a").Start().Ready()
	c := m.Client()

	dataDir := server.Copy()
	output, code := importFrom(t, m, dataDir, "/folder")
	if code != 0 || !strings.Contains(output, "skipped /folder/app/me") {
		t.Fatalf("importing the data directory exited with %d, want 0 and a note about the ephemeral znode:\n%s", code, output)
	}
	if output, code = importFrom(t, m, server.Addr, "/live"); code != 0 {
		t.Fatalf("importing from the live server exited with %d, want 0:\n%s", code, output)
	}
	if output, code = importFrom(t, m, server.Addr+"/queue", "/deep/er/queue", "--parents"); code != 0 {
		t.Fatalf("importing a subtree exited with %d, want 0:\n%s", code, output)
	}
	server.Restart()
	snapshots := server.Snapshots()
	if output, code = importFrom(t, m, snapshots[len(snapshots)-1], "/snapshot"); code != 0 {
		t.Fatalf("importing the snapshot exited with %d, want 0:\n%s", code, output)
	}
	// Repeating an import changes nothing.
	if output, code = importFrom(t, m, dataDir, "/folder"); code != 0 || !strings.Contains(output, "0 created, 0 updated") {
		t.Errorf("the repeated import exited with %d, want 0 and no changes:\n%s", code, output)
	}

	for _, at := range []string{"/folder", "/live", "/snapshot"} {
		for path, want := range map[string]string{"/app": "config", "/app/binary": "\x00\xff\xfe", "/app/größe": "ü", "/many/0007": "number 7"} {
			if _, _, got := m.Get("/v1/znodes" + at + path); got != want {
				t.Errorf("%s%s holds %q, want %q", at, path, got, want)
			}
		}
		if many := znodeOf(t, c, at+"/many"); many.Stat.NumChildren != 1200 {
			t.Errorf("%s/many has %d children, want 1200", at, many.Stat.NumChildren)
		}
		if status := m.Status("/v1/znodes" + at + "/app/me"); status != http.StatusNotFound {
			t.Errorf("reading the ephemeral znode under %s returned %d, want 404", at, status)
		}
		container, withTTL := znodeOf(t, c, at+"/box"), znodeOf(t, c, at+"/mayfly")
		modes := [2]string{"container", "persistent_with_ttl"}
		ttl := (7 * time.Hour).Milliseconds()
		if at == "/live" { // A live server does not reveal these modes.
			modes, ttl = [2]string{"persistent", "persistent"}, 0
		}
		if container.Mode != modes[0] || withTTL.Mode != modes[1] || withTTL.TTLMs != ttl {
			t.Errorf("%s: the modes are %s and %s with a TTL of %d ms, want %v with %d ms", at, container.Mode, withTTL.Mode, withTTL.TTLMs, modes, ttl)
		}
	}
	conn = server.Client()
	want, err := conn.Create("/queue/n-", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll))
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range []string{"/folder", "/live", "/snapshot", "/deep/er"} {
		got, err := c.Create(t.Context(), at+"/queue/n-", nil, client.PersistentSequential)
		if err != nil || got.Path != at+want {
			t.Errorf("a sequential Create() in %s/queue = %v, %v, want the same name as ZooKeeper's %s", at, got, err, want)
		}
	}
}

// An import keeps digest ACLs, so existing passwords still work. With --drop-acls, it drops and lists them.
func TestAZookeeperTreeMovesWithItsACLs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	server := ensemble.Start(t)
	conn := server.Client()
	if _, err := conn.Create("/secret", []byte("s"), 0, zk.DigestACL(zk.PermAll, "super", "test")); err != nil {
		t.Fatal(err)
	}
	m := bin.NewMember(t, "a").Start().Ready()
	if output, code := importFrom(t, m, server.Dir, "/to"); code != 0 {
		t.Fatalf("holt import exited with %d, want 0:\n%s", code, output)
	}
	for password, want := range map[string]error{"test": nil, "tesu": client.NoAuth} {
		c, err := client.New(client.Config{Endpoints: []string{m.URL}, User: "super", Password: password, Timeout: harness.Patience})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := c.Get(t.Context(), "/to/secret", client.Local); !errors.Is(err, want) || err == nil && string(got.Data) != "s" {
			t.Errorf("Get() with the password %s = %v, %v, want the error %v, or the data if that is nil", password, got, err, want)
		}
		c.Close()
	}
	output, code := importFrom(t, m, server.Dir, "/open", "--drop-acls")
	if _, _, got := m.Get("/v1/znodes/open/secret"); code != 0 || got != "s" || !strings.Contains(output, "/secret: digest:super:x:cdrwa") {
		t.Errorf("holt import --drop-acls exited with %d and an anonymous read returned %q, want 0, the data and a list of dropped ACLs:\n%s",
			code, got, output)
	}
}

package process

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

// With HOLT_MAX_DATA_BYTES=16MiB, values of that size pass intact through forwarding to the leader, the log, a
// snapshot, a revert, a watch stream, an export and a backup, and one more byte is rejected. The values stay readable
// after a restart with the default limit.
func TestTheLargestValuesSurviveEveryPath(t *testing.T) {
	tier.Long(t)
	const size = 16 << 20
	c := bin.NewCluster(t, 3, harness.Env{
		"HOLT_MAX_DATA_BYTES": "16MiB", "HOLT_HISTORY_BYTES": "256MiB", "HOLT_SNAPSHOT_BYTES": "32MiB", "HOLT_HEARTBEAT": "1500ms", "HOLT_WRITE_WAIT": "1m",
	}).Start()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("an operation with values of up to 16 MiB failed: %v, want it to succeed", err)
		}
	}
	follower, absent, ctx := c.Followers()[0], c.Followers()[1], t.Context()
	writer := follower.Client()
	holt := func(args ...string) []byte {
		t.Helper()
		cmd := bin.Command(ctx, append(args, "--endpoints", follower.URL, "--timeout", "2m")...)
		cmd.Stderr = os.Stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("holt %v failed: %v, want it to succeed", args, err)
		}
		return out
	}
	random := make([]byte, size)
	rand.Read(random)
	// In JSON, the zeros would take six times their size, and the quotes twice.
	values := map[string][]byte{"/v/zeros": make([]byte, size), "/v/quotes": bytes.Repeat([]byte(`"`), size), "/v/random": random}
	wantValues := func(m *harness.Member, prefix string) {
		t.Helper()
		for path, want := range values {
			got, err := m.Client().Get(ctx, prefix+path, client.Linearizable)
			if err != nil {
				t.Fatalf("reading %s on member %s failed: %v, want the value that was written", prefix+path, m.Name, err)
			}
			if !bytes.Equal(got.Data, want) {
				t.Fatalf("on member %s, %s differs from the value that was written", m.Name, prefix+path)
			}
		}
	}

	absent.Kill()
	start, err := writer.Put(ctx, "/v", nil, client.Any())
	must(err)
	for path, data := range values {
		_, err := writer.Txn(ctx, []wire.Op{client.CreateOp(path, data, client.Making{})})
		must(err)
	}
	if _, err := writer.Put(ctx, "/v", make([]byte, size+1), client.Any()); !strings.Contains(fmt.Sprint(err), "too_large") {
		t.Errorf("Put() of one more byte = %v, want too_large", err)
	}
	seen := 0
	for m, err := range writer.Watch(ctx, client.WatchOptions{Paths: []string{"/v"}, Recursive: true, Data: true, Since: &start.Zxid}) {
		must(err)
		for _, e := range m.Events {
			seen++
			if !bytes.Equal(e.Data, values[e.Path]) {
				t.Fatalf("the event for %s has %d bytes that differ from the value that was written", e.Path, len(e.Data))
			}
		}
		if seen == len(values) {
			break
		}
	}

	before := c.Leader().Metric("holt_zxid")
	_, err = writer.Put(ctx, "/v/random", []byte("small"), client.Any())
	must(err)
	_, err = writer.Revert(ctx, "/v/random", client.AtZxid(uint64(before)), client.RevertOptions{})
	must(err)
	export, backup := filepath.Join(t.TempDir(), "export"), filepath.Join(t.TempDir(), "backup")
	must(os.WriteFile(export, holt("export", "/v"), 0o600))
	holt("create", "/copy")
	holt("import", "/copy/v", "-i", export)
	holt("diff", "/v", "/copy/v")
	wantValues(follower, "/copy")

	harness.Eventually(t, harness.SettleTime, "the leader has taken a snapshot", func() bool { return c.Leader().Metric("holt_snapshot_zxid") > 0 })
	wantValues(absent.Start().Ready(), "")
	holt("snapshot", "save", backup)
	holt("rm", "--recursive", "/v")
	holt("snapshot", "restore", "--replace", backup)

	for _, m := range c.Members {
		m.Kill()
		delete(m.Env, "HOLT_MAX_DATA_BYTES") // The stored values stay readable.
	}
	for _, m := range c.Start().Members {
		wantValues(m, "")
	}
	if !bytes.Equal(holt("get", "/v/random"), random) {
		t.Error("after the restore and a restart, holt get /v/random did not print the value that was written")
	}
}

// While some members still run a release with cluster version 8, an upgraded member returns 503 for values, paths, ACLs
// and transactions that exceed that release's limits, whichever release leads. It also reports the old limit on a
// transaction's operations. The same writes succeed once all members are upgraded.
func TestLargeWritesAreRejectedUntilAllVersion8MembersAreUpgraded(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startVersion8Release(t, harness.Env{})
	repeated := func(n int, item string) string { return strings.Repeat(item+",", n-1) + item }
	var entries []string
	for i := range 65 {
		entries = append(entries, fmt.Sprintf(`{"scheme":"ip","id":"10.0.0.%d","perms":"r"}`, i))
	}
	large, long := strings.Repeat("x", 1<<20+1), "/"+strings.Repeat("p", 4096)
	writes := []struct{ method, target, body string }{
		{"PUT", "/v1/znodes/large", large},
		{"PUT", "/v1/znodes" + long, ""},
		{"PUT", "/v1/quotas" + long, `{"count":5}`},
		{"PUT", "/v1/acl/large", `{"acl":[` + strings.Join(entries, ",") + `]}`},
		{"POST", "/v1/txn", `{"ops":[` + repeated(1025, `{"op":"check","path":"/"}`) + `]}`},
		{"POST", "/v1/txn", `{"ops":[` + repeated(5, `{"op":"set","path":"/large","data":"`+large[1:]+`"}`) + `]}`},
	}
	upgrade := func(m *harness.Member) {
		m.Env["HOLT_MAX_DATA_BYTES"] = "16MiB"
		c.restart(m, syscall.SIGTERM, bin)
	}
	upgraded := c.Members[0]
	upgrade(upgraded)
	for _, leader := range c.Members[:2] {
		c.lead(leader)
		for _, w := range writes {
			status, body := sendAsUser(t, upgraded, "root", "root", w.method, w.target, w.body)
			if status != http.StatusServiceUnavailable || !strings.Contains(body, "cluster version 9") {
				t.Errorf("%s %.40s in a mixed cluster led by %s returned %d %.300s, want 503 with the required cluster version",
					w.method, w.target, leader.Name, status, body)
			}
		}
	}
	if limits := c.mustSend(upgraded, "GET", "/v1/limits", ""); !strings.Contains(limits, `"txn_ops":1024,`) {
		t.Errorf("the limits of a mixed cluster are %.200s, want txn_ops 1024", limits)
	}
	c.awaitComparison(c.Members[1:]...)

	upgrade(c.Members[1])
	upgrade(c.Members[2])
	harness.Eventually(t, harness.SettleTime, "the version is raised", func() bool { return c.stateFormat(upgraded) > 8 })
	for _, w := range writes {
		c.mustSend(upgraded, w.method, w.target, w.body)
	}
	c.awaitComparison(c.Members...)
}

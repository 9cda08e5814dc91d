package process

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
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

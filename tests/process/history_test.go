package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// A user deletes 5,000 znodes by mistake. Even after all members have been killed and restarted, holt history names
// that user. One holt revert restores the subtree with its ACLs, and leaves a later write elsewhere unchanged.
func TestADeletedSubtreeIsTracedAndRestored(t *testing.T) {
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SUPER": rootDigest}).Start()
	password, export := filepath.Join(t.TempDir(), "password"), filepath.Join(t.TempDir(), "export")
	as := func(user string, args ...string) string {
		t.Helper()
		return mustHolt(t, c, append(args, "--user", user, "--password-file", password)...)
	}
	var lines strings.Builder
	for i := range 5000 {
		path := "/app"
		if i > 0 {
			path += fmt.Sprintf("/team-%02d", (i-1)/100)
		}
		if i > 0 && i%100 != 1 {
			path += fmt.Sprintf("/key-%04d", i)
		}
		fmt.Fprintf(&lines, `{"path":%q,"mode":"persistent","data":"%0256d","acl":[{"scheme":"user","id":"bob","perms":"cdrwa"},{"scheme":"group","id":"g%d","perms":"r"}]}`+"\n", path, i, i/100)
	}
	if err := errors.Join(os.WriteFile(password, []byte("root\n"), 0o600), os.WriteFile(export, []byte(lines.String()), 0o600)); err != nil {
		t.Fatal(err)
	}
	awaitHistory(t, c)
	as("root", "user", "add", "bob", "--new-password-file", password)
	as("root", "import", "/app", "-i", export)
	as("bob", "rm", "-r", "/app")
	as("bob", "set", "/unrelated", "newer")
	for _, m := range c.Members {
		m.Kill()
	}
	c.Start()

	listed := as("root", "history", "/app", "--consistency", "linearizable")
	deletion := regexp.MustCompile(`(?m)^(\d+) +\S+ +delete +0 +bob +127\.\S+ +/app$`).FindStringSubmatch(listed)
	if deletion == nil {
		t.Fatalf("holt history printed:\n%s\nwant a deletion of /app by bob", listed)
	}
	zxid, _ := strconv.Atoi(deletion[1])
	if out := as("root", "revert", "/app", "-R", "--to", strconv.Itoa(zxid-1)); !strings.HasPrefix(out, "5000 created") {
		t.Errorf("holt revert printed %s, want 5000 created znodes", out)
	}
	as("root", "diff", "@"+export, "/app", "--consistency", "linearizable")
	if got := as("bob", "get", "/unrelated"); got != "newer" {
		t.Errorf("after the revert, /unrelated holds %q, want it unchanged at \"newer\"", got)
	}
}

// awaitHistory waits until every member keeps a history.
func awaitHistory(t *testing.T, c *harness.Cluster) {
	t.Helper()
	for _, m := range c.Members {
		harness.EventuallyObserved(t, harness.SettleTime, "/v1/history on member "+m.Name+" returns 200", func() (any, bool) {
			status := m.Status("/v1/history")
			return status, status == 200
		})
	}
}

// HOLT_HISTORY_BYTES=0 is removed from one member at a time, and no member serves the history of znodes until the last has
// restarted. Afterwards, new changes can be listed and read at their zxids, but a read at an earlier zxid fails with
// history_expired.
func TestTheHistoryStartsWhenTheLastMemberEnablesIt(t *testing.T) {
	c := bin.NewCluster(t, 3, nil)
	for _, m := range c.Members {
		m.Env["HOLT_HISTORY_BYTES"] = "0"
		m.Start()
	}
	put := func(m *harness.Member, value string) uint64 {
		t.Helper()
		written, err := m.Ready().Client().Put(t.Context(), "/config", []byte(value), client.Any())
		if err != nil {
			t.Fatalf("writing %q through member %s failed: %v, want it to succeed", value, m.Name, err)
		}
		return written.Zxid
	}
	early := put(c.Members[0], "early")
	for _, m := range c.Members {
		for _, other := range c.Members {
			put(other, "mixed")
			if _, err := other.Client().History(t.Context(), "/config", client.HistoryQuery{}); !errors.Is(err, client.HistoryExpired) {
				t.Fatalf("History() on %s before the last restart = %v, want history_expired", other.Name, err)
			}
		}
		m.Signal(syscall.SIGTERM)
		m.Exit(time.Minute)
		delete(m.Env, "HOLT_HISTORY_BYTES")
		m.Start().Ready()
	}
	awaitHistory(t, c)
	last := put(c.Members[1], "upgraded")
	c.Members[2].Restart().Ready()
	c.Equal()
	for _, m := range c.Members {
		history, err := m.Client().History(t.Context(), "/config", client.HistoryQuery{})
		if err != nil || len(history.Changes) != 2 || history.Changes[0].Address == "" || history.Changes[1].Address != "" {
			t.Errorf("History() on %s = %+v, %v, want two changes, only the newer one with an address", m.Name, history, err)
		}
		if z, err := m.Client().At(client.AtZxid(last-1)).Get(t.Context(), "/config", client.Local); err != nil || string(z.Data) != "mixed" {
			t.Errorf("on %s, a read just before the last write returned %+v, %v, want the value mixed", m.Name, z, err)
		}
		if _, err := m.Client().At(client.AtZxid(early)).Get(t.Context(), "/config", client.Local); !errors.Is(err, client.HistoryExpired) {
			t.Errorf("on %s, a read at a zxid before the upgrade returned %v, want history_expired", m.Name, err)
		}
	}
}

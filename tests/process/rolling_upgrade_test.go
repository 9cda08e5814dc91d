package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// newWrites holds requests that change accounts, policies, quotas, the history and the zxid.
var newWrites = []struct{ method, target, body string }{
	{"PUT", "/v1/users/ann", `{"password":"a long password","groups":["pay"]}`},
	{"POST", "/v1/users/ann/tokens", `{}`},
	{"PUT", "/v1/policies/pay", `{"acl":[{"scheme":"ip","id":"192.0.2.1","perms":"r"}]}`},
	{"DELETE", "/v1/policies/pay", ""},
	{"PUT", "/v1/policies/pay", `{"acl":[{"scheme":"group","id":"pay","perms":"cdrwa"}]}`},
	{"PUT", "/v1/znodes/pay/secret?parents=true&acl=user:ann:cdrwa", "x"},
	{"DELETE", "/v1/history/pay/secret", ""},
	{"PUT", "/v1/quotas/pay", `{"count":100}`},
	{"PUT", "/v1/tree/imported?preserve=true", `{"path":"/imported","mode":"persistent","data":"","null":true,"stat":{"version":3,"czxid":5,"mzxid":9000,"ctime":1,"mtime":2}}`},
}

// sendAsUser sends one request with a password and returns the status and the body.
func sendAsUser(t *testing.T, m *harness.Member, user, password, method, target, body string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, m.URL+target, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	r.SetBasicAuth(user, password)
	r.Header.Set("Content-Type", "application/json")
	if strings.HasPrefix(target, "/v1/tree") {
		r.Header.Set("Content-Type", "application/x-ndjson")
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatalf("%s %.100s on %s as %s failed: %v, want a response", method, target, m.Name, user, err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatalf("reading the response to %s %.100s on %s failed: %v", method, target, m.Name, err)
	}
	return res.StatusCode, string(text)
}

// The members are restarted with this binary one at a time under writes, and no acknowledged write is lost. The short
// variant also starts from this binary, and the long variant from the previous release. A new backup then restores a
// policy, and restoring an older backup removes the policy only if with_access is set.
func TestRollingUpgradeUnderWrites(t *testing.T) {
	t.Parallel()
	from := bin
	if harness.Long() {
		var err error
		if from, err = harness.BuildPrevious(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = from.Close() })
	}
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SUPER": rootDigest})
	for _, m := range c.Members {
		m.StartAs(nil, from.Path, "serve")
	}
	for _, m := range c.Members {
		m.Ready()
	}
	asRoot := func(m *harness.Member, method, target, body string) (int, string) {
		return sendAsUser(t, m, "root", "root", method, target, body)
	}
	var oldBackup string
	harness.Eventually(t, harness.SettleTime, "the cluster has saved a backup", func() bool {
		status, body := asRoot(c.Members[0], "GET", "/v1/snapshot", "")
		oldBackup = body
		return status == http.StatusOK
	})

	writer := c.Client(0)
	var acknowledged atomic.Int64
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for writing.Err() == nil { // A failed write is repeated, so that the acknowledged znodes have no gaps.
			if _, err := writer.Put(writing, fmt.Sprintf("/w%d", acknowledged.Load()), []byte("x"), client.Any()); err == nil {
				acknowledged.Add(1)
			}
			time.Sleep(5 * time.Millisecond)
		}
	}()
	awaitWrites := func() {
		goal := acknowledged.Load() + 20
		harness.Eventually(t, harness.SettleTime, "writes continue", func() bool { return acknowledged.Load() >= goal })
	}

	for _, m := range c.Members {
		awaitWrites()
		m.Signal(syscall.SIGTERM)
		m.Exit(time.Minute)
		m.Start().Ready()
	}
	for _, w := range newWrites {
		harness.Eventually(t, harness.SettleTime, w.method+" "+w.target+" is available", func() bool {
			status, body := asRoot(c.Members[0], w.method, w.target, w.body)
			if status >= 300 && status != http.StatusServiceUnavailable {
				t.Fatalf("%s %s after the upgrade: %d %s, want success or 503", w.method, w.target, status, body)
			}
			return status < 300
		})
	}
	awaitWrites()
	stop()
	<-stopped
	for i := range acknowledged.Load() {
		if _, err := writer.Get(t.Context(), fmt.Sprintf("/w%d", i), client.Local); err != nil {
			t.Fatalf("after the upgrade, Get(/w%d) = %v, want the acknowledged write", i, err)
		}
	}

	// The backup carries the policy and the account, and an older backup removes them only on request.
	_, backup := asRoot(c.Members[0], "GET", "/v1/snapshot?consistency=linearizable", "")
	for _, step := range []struct {
		query, backup    string
		owner, anonymous int
	}{{"", oldBackup, 404, 403}, {"&with_access=true", oldBackup, 404, 404}, {"", backup, 200, 403}} {
		if status, body := asRoot(c.Members[1], "PUT", "/v1/snapshot?replace=true"+step.query, step.backup); status != http.StatusOK {
			t.Fatalf("restoring a backup (the old one: %t) with replace=true%s returned %d %s, want 200", step.backup == oldBackup, step.query, status, body)
		}
		for _, m := range c.Members {
			const secret = "/v1/znodes/pay/secret?consistency=linearizable"
			anonymous := m.Status(secret)
			if owner, _ := sendAsUser(t, m, "ann", "a long password", "GET", secret, ""); owner != step.owner || anonymous != step.anonymous {
				t.Errorf("after the restore, member %s responds with %d to ann and %d to an anonymous caller, want %d and %d", m.Name, owner, anonymous, step.owner, step.anonymous)
			}
		}
	}
}

// After holt policy set restricts a subtree to a group, an anonymous caller cannot list, watch or observe it, or remove
// the policy. Even a superuser cannot move a znode out of the policy, but can copy it with --force. holt policy get,
// holt whoami and the denials name the policy or ACL that applies. After holt policy rm, anyone can read the subtree.
func TestPolicySubcommandsControlAccessToASubtree(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "m1")
	m.Env["HOLT_SUPER"] = rootDigest
	m.Start().Ready()
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("root\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(line string) (int, string) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		cmd := bin.Command(ctx, strings.Fields(strings.Replace(line, "ROOT", "--user root --password-file "+password, 1))...)
		cmd.Env = []string{"HOLT_ENDPOINTS=" + m.URL}
		out, err := cmd.CombinedOutput()
		if err != nil && !errors.As(err, new(*exec.ExitError)) {
			t.Fatalf("running holt %s failed: %v", line, err)
		}
		return cmd.ProcessState.ExitCode(), string(bytes.TrimSpace(out))
	}
	for _, step := range []struct {
		line string
		exit int
		want string
	}{
		{"policy set /pay group:pay:cdrwa ROOT", 0, "/pay  group:pay:cdrwa"},
		{"set /pay/db secret --parents ROOT", 0, ""},
		{"policy get /pay/db ROOT", 0, "/pay  group:pay:cdrwa"},
		{"policy get /open", 3, "no policy covers /open"},
		{"policy ls", 10, "you may not read 1 of the policies"},
		{"whoami /pay/db", 0, "permissions on /pay/db: none\n  the policy of /pay grants: none"},
		{"ls -R /", 10, "omitted 1 of the children of /"},
		{"watch /pay", 7, "according to the policy of /pay"},
		{"elect --observe /pay/leader", 7, "according to the policy of /pay"},
		{"mv /pay/db /open ROOT", 7, "/pay/db is under the policy of /pay, but /open would be under no policy"},
		{"cp /pay/db /pay/copy ROOT", 0, ""},
		{"cp /pay/db /open --force ROOT", 0, ""},
		{"create /open/x-lock-0000000000 --acl user:ann:r", 0, ""},
		{"elect --observe /open", 7, "according to the ACL of /open/x-lock-0000000000"},
		{"policy rm /pay", 7, "no admin permission"},
		{"policy rm /pay ROOT", 0, ""},
		{"get /pay/db", 0, "secret"},
	} {
		if exit, out := run(step.line); exit != step.exit || !strings.Contains(out, step.want) {
			t.Errorf("holt %s: exit status %d, want %d\n%s\nwant output that contains %q", step.line, exit, step.exit, out, step.want)
		}
	}
}

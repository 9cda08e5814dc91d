package process

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// endTime limits the wait for a process to exit, and most other waits in this package.
const endTime = 3 * time.Minute

// The exit statuses that these tests expect.
const (
	exitUsage   = 2
	exitStorage = 8
)

func TestASingleMemberKeepsAcknowledgedWritesAfterAKill(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "alone").Start().Ready()
	c := m.Client()
	acked := make(chan string, 1<<20) // large enough that the writer is still running at the kill
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() { // writes until the member is gone
		defer close(acked)
		for i := range cap(acked) {
			w, err := c.Create(ctx, "/n", fmt.Appendf(nil, "%d", i), client.PersistentSequential)
			if err != nil {
				return
			}
			acked <- w.Path
		}
	}()
	harness.Eventually(t, endTime, "a hundred writes", func() bool { return len(acked) >= 100 })
	m.Kill()
	stop() // Otherwise the write in flight would be retried after the restart, and more would follow.

	m.Start().Ready()
	i := 0
	for path := range acked {
		z, err := m.Client().Get(t.Context(), path, client.Local)
		if err != nil {
			t.Fatalf("after the restart, Get(%s) = %v, want the acknowledged write %d", path, err, i)
		}
		if string(z.Data) != fmt.Sprint(i) || z.Stat.Version != 0 {
			t.Fatalf("after the restart, %s holds %q at version %d, want %d at version 0", path, z.Data, z.Stat.Version, i)
		}
		i++
	}
	t.Logf("all %d writes survived", i)
}

func TestSIGTERMAndSIGINTStopAMemberCleanly(t *testing.T) {
	t.Parallel()
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		m := bin.NewMember(t, "orderly").Start().Ready()
		if _, err := m.Client().Put(t.Context(), "/kept", []byte("yes"), client.Any()); err != nil {
			t.Fatal(err)
		}
		m.Signal(s)
		if code := m.Exit(endTime); code != 0 {
			t.Errorf("after the signal %q, the member exited with status %d, want 0", s, code)
		}
		z, err := m.Start().Ready().Client().Get(t.Context(), "/kept", client.Local)
		if err != nil || string(z.Data) != "yes" {
			t.Errorf("after the signal %q and a restart, Get(/kept) = %v, %v, want the written data", s, z, err)
		}
	}
}

// A second process on a data directory that is in use exits with status 8 and advises stopping the first, which still
// accepts writes.
func TestTwoProcessesNeverShareADataDirectory(t *testing.T) {
	t.Parallel()
	first := bin.NewMember(t, "first").Start().Ready()
	second := bin.NewMember(t, "first")
	second.Env["HOLT_DATA_DIR"] = first.Dir
	if code := second.Start().Exit(endTime); code != exitStorage {
		t.Errorf("a second process on the data directory exited with status %d, want %d", code, exitStorage)
	}
	if !second.Log.Has(first.Dir, "what to do: stop the other process") {
		t.Errorf("the message lacks the directory or the remedy:\n%s", second.Log)
	}
	if _, err := first.Client().Put(t.Context(), "/still", nil, client.Any()); err != nil {
		t.Errorf("after the second process was refused, a write to the first member failed: %v", err)
	}
}

// A member restarts under its stored name if HOLT_NAME is empty, and refuses to start under another name.
func TestAMemberKeepsItsName(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "alpha").Start().Ready()
	m.Kill()
	m.Env["HOLT_NAME"] = ""
	m.Start().Ready()
	if cl, err := m.Client().Cluster(t.Context()); err != nil || cl.Name != "alpha" {
		t.Errorf("with an empty HOLT_NAME, Cluster() = %+v, %v, want the name alpha", cl, err)
	}
	m.Kill()
	m.Env["HOLT_NAME"] = "beta"
	if code := m.Start().Exit(endTime); code != exitStorage {
		t.Errorf("started under another name, the member exited with status %d, want %d", code, exitStorage)
	}
	if !m.Log.Has("alpha", "beta", "what to do") {
		t.Errorf("the message should contain both names and a remedy:\n%s", m.Log)
	}
}

// HOLT_JOIN and HOLT_CLUSTER apply only to a member's first start.
func TestARestartLogsThatBootstrapSettingsAreIgnored(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "later").Start().Ready()
	m.Kill()
	m.Env["HOLT_JOIN"] = "http://127.0.0.1:1"
	m.Start().Ready()
	m.AwaitLog("HOLT_JOIN applies only to the first start")
	m.Kill()
	delete(m.Env, "HOLT_JOIN")
	m.Env["HOLT_CLUSTER"] = "later=127.0.0.1:1=http://127.0.0.1:2"
	m.Start().Ready()
	m.AwaitLog("HOLT_CLUSTER applies only to the first start")
}

// For each invalid setting, the member exits with status 2 and a message that identifies the mistake without revealing
// the peer secret.
func TestAnInvalidConfigurationIsRefused(t *testing.T) {
	t.Parallel()
	const secret = "tooshort"
	for name, c := range map[string]struct {
		env         harness.Env
		wantMessage string
	}{
		"misspelt variable":     {harness.Env{"HOLT_DATADIR": "/nowhere"}, "HOLT_DATADIR"},
		"no secret, all hosts":  {harness.Env{"HOLT_RAFT_ADDR": "0.0.0.0:0"}, "HOLT_PEER_SECRET is required"},
		"no secret, advertised": {harness.Env{"HOLT_RAFT_ADVERTISE": "holt.example:7071"}, "HOLT_PEER_SECRET is required"},
		"no secret, members": {harness.Env{"HOLT_CLUSTER": "a=127.0.0.1:1=http://127.0.0.1:2,b=192.0.2.1:1=http://192.0.2.1:2"},
			"HOLT_PEER_SECRET is required"},
		"short secret":         {harness.Env{"HOLT_PEER_SECRET": secret}, "HOLT_PEER_SECRET must have"},
		"two secrets":          {harness.Env{"HOLT_PEER_SECRET": secret, "HOLT_PEER_SECRET_FILE": "/x"}, "both set"},
		"no secret file":       {harness.Env{"HOLT_PEER_SECRET_FILE": "/no/such/file"}, "HOLT_PEER_SECRET_FILE"},
		"address without port": {harness.Env{"HOLT_HTTP_ADDR": "localhost"}, "HOLT_HTTP_ADDR"},
		"not a number":         {harness.Env{"HOLT_MAX_REQUESTS": "many"}, "HOLT_MAX_REQUESTS"},
		"not a URL":            {harness.Env{"HOLT_URL": "localhost:7070"}, "HOLT_URL"},
		"log level":            {harness.Env{"HOLT_LOG_LEVEL": "loud"}, "loud"},
		"members":              {harness.Env{"HOLT_CLUSTER": "a,b,c"}, "HOLT_CLUSTER"},
	} {
		t.Run(name, func(t *testing.T) {
			m := bin.NewMember(t, "x")
			maps.Copy(m.Env, c.env)
			if code := m.Start().Exit(endTime); code != exitUsage {
				t.Errorf("the member exited with status %d, want %d", code, exitUsage)
			}
			if !m.Log.Has(c.wantMessage) || strings.Contains(m.Log.String(), secret) {
				t.Errorf("the log lacks %q or reveals the secret, want that message without the secret:\n%s", c.wantMessage, m.Log)
			}
		})
	}
}

// A member starts and becomes ready when several HOLT_ variables, including numbers and durations, are set to the empty
// string.
func TestAnEmptyVariableIsUnset(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "x")
	for _, k := range []string{"HOLT_CLUSTER", "HOLT_PEER_SECRET", "HOLT_MAX_REQUESTS", "HOLT_WRITE_WAIT", "HOLT_LOG_LEVEL",
		"HOLT_ALLOWED_HOSTS", "HOLT_REQUIRE_PRECONDITION", "HOLT_SNAPSHOT_BYTES"} {
		m.Env[k] = ""
	}
	m.Start().Ready()
}

// Of three founding members, the two that share a peer secret form the cluster. The third is not ready, and responds to
// reads with 503. The failed authentication is logged, but neither secret is.
func TestAMemberWithTheWrongPeerSecretCannotJoin(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	inside, outsider := c.Members[:2], c.Members[2]
	outsider.Env["HOLT_PEER_SECRET"] = "not what the others have"
	restartEmpty(c.Members[2:])
	if _, err := inside[0].Client().Put(t.Context(), "/secret", []byte("of two"), client.Any()); err != nil {
		t.Fatalf("a write to the two members that share the secret failed: %v, want it to succeed", err)
	}
	outsider.Listening()
	harness.Eventually(t, endTime, "a member logs the refusal", func() bool {
		for _, m := range c.Members {
			if m.Log.Has("authentication failed") {
				return true
			}
		}
		return false
	})
	if status, _, body := outsider.Get("/v1/znodes/secret"); status != http.StatusServiceUnavailable {
		t.Errorf("a read on the member with the wrong secret returned %d %q, want 503", status, body)
	}
	if status := outsider.Status("/readyz"); status == http.StatusOK {
		t.Error("the member with the wrong secret is ready")
	}
	for _, m := range c.Members {
		for _, s := range []string{outsider.Env["HOLT_PEER_SECRET"], inside[0].Env["HOLT_PEER_SECRET"]} {
			if strings.Contains(m.Log.String(), s) {
				t.Errorf("member %s logged a secret", m.Name)
			}
		}
	}
}

// /v1/limits has a positive value for every limit, and includes the limits on waiting writes and disk space.
func TestAMemberReportsItsLimits(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	_, _, body := m.Get("/v1/limits")
	var limits map[string]int64
	if err := json.Unmarshal([]byte(body), &limits); err != nil {
		t.Fatalf("decoding /v1/limits: %v: %s", err, body)
	}
	for name, value := range limits {
		if value <= 0 {
			t.Errorf("the limit %s is %d, want a positive value", name, value)
		}
	}
	if limits["waiting_writes"] == 0 || limits["disk_reserve_bytes"] == 0 {
		t.Errorf("/v1/limits lacks waiting_writes or disk_reserve_bytes: %s", body)
	}
}

// With the Go settings of holt.service, a crash exits with neither status 0 nor status 2, whereas an invalid setting
// exits with 2. The systemd unit restarts a member after any status except that of an invalid configuration.
func TestACrashUnderTheUnitDoesNotLookLikeAnInvalidConfiguration(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a")
	unit := string(readBytes(t, "../../cmd/holt/dist/holt.service"))
	for _, setting := range regexp.MustCompile(`(?m)^Environment=(GO\w+)=(.*)$`).FindAllStringSubmatch(unit, -1) {
		m.Env[setting[1]] = setting[2]
	}
	for _, signal := range []syscall.Signal{syscall.SIGABRT, syscall.SIGSEGV} {
		m.StartAs(nil, "/bin/sh", "-c", `ulimit -c 0 && exec "$0" serve`, bin.Path).Ready().Signal(signal)
		if status := m.Exit(endTime); status == exitUsage || status == 0 {
			t.Errorf("after the signal %q, the member exited with %d, want neither 0 nor 2, so that systemd restarts it", signal, status)
		}
	}
	m.Env["HOLT_HEARTBEAT"] = "never"
	if status := m.Start().Exit(endTime); status != exitUsage {
		t.Errorf("with an invalid setting, the member exits with %d, want %d", status, exitUsage)
	}
}

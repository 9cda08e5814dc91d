package process

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"holt/tests/harness"
)

// If file permissions deny access to a part of the data directory, holt serve, check and recover name its owner and a
// command that restores access. They mention neither damage nor backups.
func TestAMissingPermissionIsNotReportedAsDamage(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	m.Kill()
	o := newOperator(t, m.Env)
	o.env["HOLT_DATA_DIR"] = "data"
	o.must("cp -r " + m.Dir + " data")
	holt, forbid, remedy := "holt ", "chmod 0 ", "chmod -R u+rwX "
	if os.Geteuid() == 0 {
		holt, forbid, remedy = "setpriv --reuid=61234 --regid=61234 --clear-groups ./holt ", "chown 0:0 ", "chown -R 61234:61234 "
		o.must("chmod 755 . .. && cp " + bin.Path + " holt && " + remedy + "data")
	}
	for _, path := range []string{"data", "data/raft.db", "data/raft.journal", "data/identity.json", "data/snapshots"} {
		o.must(forbid + path)
		for _, command := range []string{"serve", "check data", "recover"} {
			_, out := o.run("timeout 60 " + holt + command)
			if !strings.Contains(out, path+" belongs to") || !strings.Contains(out, remedy) || strings.Contains(out, "damaged") || strings.Contains(out, "backup") {
				t.Errorf("holt %s without access to %s printed %q, want the owner and the remedy, and no mention of damage or backups", command, path, out)
			}
		}
		o.must(remedy + "data && " + holt + "check data")
	}
	o.must("ln -s data link && " + forbid + "data/raft.db")
	_, out := o.run(holt + "check link")
	_, advised, ok := strings.Cut(strings.TrimSpace(out), "run: ")
	if !ok {
		t.Fatalf("holt check through a symbolic link printed %q, want a command to run", out)
	}
	o.must(advised + " && " + holt + "check link")
}

// If a new cluster has no quorum because one member waits with HOLT_REPLACE, then holt doctor, a read and that member's log
// advise a start without HOLT_JOIN and HOLT_REPLACE. None of them suggests holt recover.
func TestRecoveryIsNotAdvisedForEmptyDirectories(t *testing.T) {
	t.Parallel()
	const advice = "without HOLT_JOIN and HOLT_REPLACE"
	c := bin.NewCluster(t, 3, nil)
	c.Members[1].Env["HOLT_REPLACE"] = "true"
	first := c.Members[0].Start().Listening()
	c.Members[1].Start().AwaitLog("waiting to replace", advice)
	o := newOperator(t, harness.Env{"HOLT_ENDPOINTS": first.URL})
	_, doctor := o.run("holt doctor")
	_, _, read := first.Get("/v1/znodes/a?consistency=local")
	for source, out := range map[string]string{"holt doctor": doctor, "the read": read, "the log": c.Members[1].Log.String()} {
		if !strings.Contains(out, advice) || strings.Contains(out, "holt recover") {
			t.Errorf("the advice of %s is %q, want it to suggest a start %s, and no recovery", source, out, advice)
		}
	}
}

// startAsSystemdDoes starts a member and waits for its notification that it is ready.
func startAsSystemdDoes(t *testing.T, m *harness.Member) {
	m.Env["NOTIFY_SOCKET"] = "@holt-test-" + m.HTTPAddr
	socket, err := net.ListenPacket("unixgram", m.Env["NOTIFY_SOCKET"])
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	_ = socket.SetDeadline(time.Now().Add(harness.ReadyTime))
	m.Start()
	for message := make([]byte, len("READY=1")); string(message) != "READY=1"; {
		if _, _, err := socket.ReadFrom(message); err != nil {
			t.Fatalf("waiting for a notification from member %s failed: %v, want READY=1", m.Name, err)
		}
	}
}

// A member with a new peer secret joins a cluster that has only the former one, after exactly one failed login, and a third
// member joins through it. Each is a voter when it reports readiness. After a restart without the former secret, the second
// member logs that its peers cannot be reached.
func TestMembersJoinDuringAPeerSecretRotationAndAreReadyOnlyAsVoters(t *testing.T) {
	t.Parallel()
	o := newOperator(t, harness.Env{"HOLT_USER": "root", "HOLT_PASSWORD_FILE": "root.pw"})
	c := bin.NewGrowing(t, 3, harness.Env{"HOLT_SUPER": "root", "HOLT_SUPER_PASSWORD_FILE": o.dir + "/root.pw", "HOLT_REQUIRE_LOGIN": "true"})
	rotated, last := c.Members[1], c.Members[2]
	write(t, o.dir+"/root.pw", []byte("root"))
	write(t, o.dir+"/former", []byte("\ufeff"+rotated.Env["HOLT_PEER_SECRET"]+"\r\n"))
	rotated.Env["HOLT_PEER_SECRET"] = "the new secret of the tests"
	rotated.Env["HOLT_PEER_FORMER_SECRET_FILE"] = o.dir + "/former"
	last.Env["HOLT_JOIN"] = rotated.URL
	for i, m := range c.Members {
		if m == last {
			startAsSystemdDoes(t, m)
		} else {
			m.Start().Ready()
		}
		if _, out := o.run("holt status --endpoints " + m.URL); !strings.Contains(out, fmt.Sprintf("of %d voters", i+1)) {
			t.Errorf("%s is ready, but its status does not count it as a voter, want %d voters:\n%s", m.Name, i+1, out)
		}
	}
	if out := o.must("curl -su root:root " + c.Members[0].URL + "/metrics"); !strings.Contains(out, `holt_http_logins_failed_total{why="wrong"} 1`+"\n") {
		t.Errorf("after %s joined, the failed logins are %q, want exactly one with a wrong secret", rotated.Name,
			regexp.MustCompile(`(?m)^holt_http_logins_failed_total.*`).FindAllString(out, -1))
	}
	delete(rotated.Env, "HOLT_PEER_FORMER_SECRET_FILE")
	rotated.Restart().AwaitLog("cannot be reached", "secret")
}

// If holt cluster resize, the Helm chart's upgrade hook, cannot log in, it decides by /readyz. It refuses a rolling update
// if only the first of three pods is not ready. It proceeds if the revision is unchanged, if all pods or none are ready, or
// if only the last pod, which restarts first, is not ready.
func TestTheResizeHookChecksReadinessWhenItCannotLogIn(t *testing.T) {
	t.Parallel()
	pod := func(readiness int) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Holt-Zxid", "0")
			if r.URL.Path == "/readyz" {
				w.WriteHeader(readiness)
				return
			}
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, `{"status":401,"code":"auth_failed","detail":"wrong password"}`)
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	o := newOperator(t, nil)
	o.must("echo holt=3 >replicas && echo old >revision")
	hook := func(revision string, readiness ...int) string {
		return fmt.Sprintf("holt cluster resize holt=3 --wait=0s --from=replicas --revision-from=revision --revision=%s --endpoints=%s,%s,%s",
			revision, pod(readiness[0]), pod(readiness[1]), pod(readiness[2]))
	}
	o.wantFailure(hook("new", 503, 200, 200), "repair holt-0 first")
	o.must(hook("old", 503, 200, 200))
	o.must(hook("new", 200, 200, 200))
	o.must(hook("new", 200, 200, 503))
	o.must(hook("new", 503, 503, 503))
}

// A voter restarts with a new advertised Raft address on which nothing listens, and fails to register it. It becomes
// ready all the same, because its peers still reach it at the address in the cluster's configuration.
func TestAVoterThatServesAtItsRecordedAddressStaysReady(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil)
	for _, m := range c.Members {
		m.Start()
	}
	for _, m := range c.Members {
		m.Ready()
	}
	m := c.Members[2]
	m.Env["HOLT_RAFT_ADVERTISE"] = bin.NewMember(t, "stopped").RaftAddr
	m.Restart().AwaitLog("failed to register")
	m.Ready()
}

// After the member that bootstrapped the cluster loses its data, holt doctor advises HOLT_REPLACE and HOLT_JOIN. With these,
// the member rejoins and serves the cluster's data. Without them, it would bootstrap a second cluster.
func TestDoctorAdvisesHowToReplaceTheWipedBootstrapMember(t *testing.T) {
	t.Parallel()
	first := bin.NewCluster(t, 1, nil).Start().Members[0]
	var survivor *harness.Member
	for _, name := range []string{"b", "c"} {
		survivor = bin.NewMember(t, name)
		survivor.Env["HOLT_JOIN"] = first.URL
		survivor.Env["HOLT_PEER_SECRET"] = first.Env["HOLT_PEER_SECRET"]
		survivor.Start().Ready()
	}
	o := newOnCall(t, survivor)
	o.awaitSuccess("holt status && holt set /config kept")
	first.Kill()
	if err := os.RemoveAll(first.Dir); err != nil {
		t.Fatal(err)
	}
	o.awaitSuccess("grep 'add HOLT_REPLACE=true and the URL of a running member in HOLT_JOIN;' <(holt doctor)")
	first.Env["HOLT_REPLACE"] = "true"
	first.Env["HOLT_JOIN"] = survivor.URL
	if status, _, data := first.Start().Ready().Get("/v1/znodes/config"); data != "kept" {
		t.Errorf("the replaced member responds with %d %q, want the cluster's data", status, data)
	}
}

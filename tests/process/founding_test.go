package process

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

const initCommand = "'holt cluster init'"

// explanations returns the texts in which a member explains that it awaits data, by their source.
func explanations(t *testing.T, m *harness.Member) map[string]string {
	t.Helper()
	m.AwaitLog("awaiting data")
	log := m.Log.String()
	_, _, refusal := m.Get("/v1/znodes/")
	_, status := holt(t, "status", "--endpoints", m.URL)
	_, doctor := holt(t, "doctor", "--endpoints", m.URL)
	return map[string]string{"log": log[strings.LastIndex(log, "awaiting data"):], "refusal": refusal, "status": status, "doctor": doctor}
}

func wantInitAdvice(t *testing.T, m *harness.Member, want bool) {
	t.Helper()
	for place, text := range explanations(t, m) {
		if !strings.Contains(text, "awaiting data") || strings.Contains(text, initCommand) != want {
			t.Errorf("the %s of %s must say that the cluster is awaiting data, and name %s: %t; it is:\n%s", place, m.Name, initCommand, want, text)
		}
	}
}

func wantExit(t *testing.T, want int, wantOutput string, args ...string) {
	t.Helper()
	if code, out := holt(t, args...); code != want || !strings.Contains(out, wantOutput) {
		t.Fatalf("holt %q exited with %d, want %d and %q:\n%s", args, code, want, wantOutput, out)
	}
}

// Provisioning starts each member and runs the command beside it. Later, all members lose their disks. They serve no empty
// tree, and a nightly job keeps its backup. A mistaken init keeps the zxid low, and a restore undoes it.
func TestAClusterServesAnEmptyTreeOnlyAfterInit(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).SkipInit()
	endpoints := "--endpoints=" + strings.Join(c.URLs(0), ",")
	var provisioning sync.WaitGroup
	for _, m := range c.Members {
		provisioning.Go(func() {
			if out, err := bin.Command(t.Context(), "cluster", "init", "--timeout=2m", "--endpoints", m.URL).CombinedOutput(); err != nil {
				t.Errorf("holt cluster init at %s: %v, want success:\n%s", m.Name, err, out)
			}
		})
	}
	c.Start()
	provisioning.Wait()
	wantExit(t, 0, "", "set", "/config", "kept", endpoints)
	backup := filepath.Join(t.TempDir(), "nightly")
	wantExit(t, 0, "", "snapshot", "save", backup, endpoints)

	restartEmpty(c.Members)
	for _, m := range c.Members {
		if status := m.Ready().Status("/v1/znodes/config"); status != http.StatusServiceUnavailable {
			t.Errorf("after the loss of all disks, a read at %s got %d, want 503", m.Name, status)
		}
	}
	first := c.Members[0]
	wantInitAdvice(t, first, true)
	if status := first.Status("/v1/snapshot"); status != http.StatusServiceUnavailable {
		t.Errorf("GET /v1/snapshot got %d, want 503", status)
	}
	for _, destination := range [][]string{{"-"}, {backup, "--force"}, {backup, "--force", "--consistency=local"}} {
		if code, out := holt(t, append([]string{"snapshot", "save", "--timeout=2s", endpoints}, destination...)...); code == 0 {
			t.Errorf("holt snapshot save %q succeeded, want a failure:\n%s", destination, out)
		}
	}
	wantExit(t, 0, "kept", "export", "/config", "--from-snapshot", backup)

	wantExit(t, 0, "initialized; the cluster serves clients", "cluster", "init", "--timeout=2m", endpoints)
	if zxid := c.Zxid(); zxid > 1 {
		t.Errorf("the initialized cluster is at zxid %d, want at most 1, so that the clients of the lost one reject it", zxid)
	}
	wantExit(t, 0, "", "snapshot", "restore", backup, endpoints)
	wantExit(t, 0, "kept", "get", "/config", endpoints)
}

// Two of three founders lose their disks while the third is down. The command refuses, also after the third has returned.
func TestInitRefusesWhileAMemberMayHaveTheData(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := founded(3, 0, nil)(t)
	first, survivor := c.Members[0], c.Members[2]
	survivor.Kill()
	restartEmpty(c.Members[:2])
	first.Ready()
	wantRefusal := func() {
		t.Helper()
		harness.EventuallyObserved(t, harness.SettleTime, "holt cluster init names the survivor", func() (any, bool) {
			code, out := holt(t, "cluster", "init", "--timeout=3s", "--endpoints", first.URL)
			if code == 0 || servesEmptyTree(first) {
				t.Fatalf("holt cluster init exited with %d, and the empty tree is served:\n%s", code, out)
			}
			return out, code == 7 && strings.Contains(out, "c may have the data")
		})
	}
	wantRefusal()
	survivor.Start().Listening()
	wantRefusal()
}

// Only one member announces a restore or an import. No member advises the command, which refuses.
func TestInitLeavesAClusterThatExpectsDataWaiting(t *testing.T) {
	t.Parallel()
	for _, variable := range []string{"HOLT_AWAIT_DATA", "HOLT_ZOOKEEPER_AWAIT_IMPORT"} {
		t.Run(variable, func(t *testing.T) {
			t.Parallel()
			c := bin.NewCluster(t, 2, harness.Env{"HOLT_ZOOKEEPER_ADDR": "127.0.0.1:0"})
			c.Members[1].Env[variable] = "true"
			c.Start()
			wantExit(t, 7, variable, "cluster", "init", "--timeout=2m", "--endpoints", c.Members[0].URL)
			for _, m := range c.Members {
				wantInitAdvice(t, m, false)
			}
		})
	}
}

// A member without peer credentials, and one with the compose file's empty seed, need no command.
func TestDevelopmentClustersServeWithoutInit(t *testing.T) {
	t.Parallel()
	for _, env := range []harness.Env{{"HOLT_PEER_SECRET": ""}, {"HOLT_SEED": os.DevNull}} {
		c := bin.NewCluster(t, 1, env).SkipInit().Start()
		wantExit(t, 0, "", "set", "/a", "1", "--timeout=2m", "--endpoints", c.Members[0].URL)
		restartEmpty(c.Members)
		wantExit(t, 0, "", "set", "/a", "1", "--timeout=2m", "--endpoints", c.Members[0].Ready().URL)
	}
}

// Provisioning may start a host's unit before it has written the settings, and restart the unit afterwards. Such a
// member has begun as a cluster of one. It must serve no client and name the remedy, after which the three hosts form
// one cluster.
func TestThreeHostsFormOneClusterInEveryOrderOfUnitAndSettings(t *testing.T) {
	t.Parallel()
	for _, secret := range []string{"a secret of the tests", ""} {
		// Each letter is a host: u for the unit first, and s for the settings first.
		for _, order := range []string{"uuu", "uus", "usu", "suu", "uss", "sus", "ssu", "sss"} {
			t.Run(fmt.Sprintf("%s,secret=%t", order, secret != ""), func(t *testing.T) {
				if order != "uuu" || secret == "" {
					tier.Long(t)
				}
				t.Parallel()
				testProvisioningOrder(t, order, secret)
			})
		}
	}
}

func testProvisioningOrder(t *testing.T, order, secret string) {
	c := bin.NewCluster(t, len(order), harness.Env{"HOLT_PEER_SECRET": secret}).SkipInit()
	var early []*harness.Member
	for i, m := range c.Members {
		if order[:i+1] == "ssu" { // The first two are a quorum, and form their cluster before the third host appears.
			c.Members[0].Ready()
		}
		if order[i] == 'u' {
			settings := maps.Clone(m.Env)
			delete(m.Env, "HOLT_CLUSTER")
			delete(m.Env, "HOLT_PEER_SECRET")
			m.Start().Ready().Kill()
			m.Env = settings
			early = append(early, m)
		}
		m.Start()
	}

	const remedy = "move its data directory aside"
	// If the other hosts have a cluster, its leader soon claims the member, whose refusals then refer to holt doctor.
	isClaimed := func(refusal string) bool {
		return order == "ssu" && strings.Contains(refusal, "formed a second cluster")
	}
	for _, m := range early {
		m.Ready().AwaitLog(remedy)
		if status, _, body := m.Get("/v1/znodes/"); status != http.StatusServiceUnavailable ||
			!strings.Contains(body, remedy) && !isClaimed(body) {
			t.Errorf("a read at %s got %d %s, want 503 with the remedy", m.Name, status, body)
		}
		status, out := holt(t, "cluster", "init", "--endpoints", m.URL)
		if refused := status == 7 && strings.Contains(out, remedy) || status == 6 && isClaimed(out); !refused {
			t.Errorf("holt cluster init at %s exited with %d and printed %q, want a refusal that leads to the remedy", m.Name, status, out)
		}
		for _, subcommand := range []string{"status", "doctor"} {
			_, out := holt(t, subcommand, "--endpoints", m.URL)
			if !strings.Contains(strings.Join(strings.Fields(out), " "), remedy) {
				t.Errorf("holt %s at %s does not name the remedy:\n%s", subcommand, m.Name, out)
			}
		}
	}
	for _, m := range c.Members {
		if len(early) > 0 && !slices.Contains(early, m) {
			harness.Eventually(t, harness.ReadyTime, m.Name+" is in a cluster, or says why it is not", func() bool {
				return m.Status("/readyz") == http.StatusOK || m.Log.Has("another cluster", "next=")
			})
		}
	}

	restartEmpty(early)
	for _, m := range c.Members {
		m.Ready()
	}
	wantExit(t, 0, "serves clients", "cluster", "init", "--timeout=2m", "--endpoints="+strings.Join(c.URLs(0), ","))
	wantExit(t, 0, "", "set", "/config", "shared", "--endpoints", c.Members[0].URL)
	for _, m := range c.Members {
		wantExit(t, 0, "shared", "get", "/config", "--endpoints", m.URL)
	}
}

// A single member without a peer secret normally serves at once. Its backups show that an empty data directory is a
// loss.
func TestAWipedMemberAwaitsDataBesideItsBackups(t *testing.T) {
	t.Parallel()
	m, backups := bin.NewMember(t, "a"), t.TempDir()
	m.Env["HOLT_BACKUP_DIR"], m.Env["HOLT_BACKUP_EVERY"] = backups, "1s"
	m.Start().Ready()
	wantExit(t, 0, "", "set", "/config", "kept", "--endpoints", m.URL)
	harness.Eventually(t, harness.SettleTime, "a backup is written", func() bool {
		files, _ := filepath.Glob(filepath.Join(backups, "holt-*"))
		return len(files) > 0
	})
	restartEmpty([]*harness.Member{m})
	if status := m.Ready().Status("/v1/znodes/config"); status != http.StatusServiceUnavailable {
		t.Errorf("after the loss of the disk, a read got %d, want 503", status)
	}
	wantExit(t, 0, "initialized", "cluster", "init", "--endpoints", m.URL)
}

// The members have data directories by the time that they first meet, but have never formed a cluster.
func TestBackupsStillCountAfterARestartBeforeTheFounding(t *testing.T) {
	t.Parallel()
	lost, backups := bin.NewMember(t, "lost").Start().Ready(), t.TempDir()
	wantExit(t, 0, "", "set", "/config", "kept", "--endpoints", lost.URL)
	wantExit(t, 0, "", "snapshot", "save", filepath.Join(backups, "a.snapshot"), "--endpoints", lost.URL)
	c := bin.NewCluster(t, 2, harness.Env{"HOLT_BACKUP_DIR": backups, "HOLT_BACKUP_EVERY": "1h"}).SkipInit()
	for _, m := range c.Members {
		delete(m.Env, "HOLT_PEER_SECRET")
		m.Start().Listening().Kill()
	}
	for _, m := range c.Members {
		m.Start()
	}
	if status := c.Members[0].Ready().Status("/v1/znodes/config"); status != http.StatusServiceUnavailable {
		t.Errorf("beside a backup, a read from the new cluster got %d, want 503", status)
	}
}

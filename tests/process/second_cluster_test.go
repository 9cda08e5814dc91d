package process

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// A clusterHistory builds a cluster. Its members are named a, b, c and so on, and a supervisor would restart each with unchanged settings.
type clusterHistory func(t *testing.T) *harness.Cluster

// founded returns the history of a cluster that began with founders, and to which joiners were added.
func founded(founders, joiners int, env harness.Env) clusterHistory {
	return func(t *testing.T) *harness.Cluster {
		c := bin.NewCluster(t, founders, env)
		if founders == 1 {
			delete(c.Members[0].Env, "HOLT_CLUSTER")
		}
		c.Start()
		for range joiners {
			c.Members = append(c.Members, c.NewJoiner(bin, string(rune('a'+len(c.Members))), env).Start())
		}
		for _, m := range c.Members {
			m.Ready()
		}
		if _, err := c.Client(0).Put(t.Context(), "/config", []byte("kept"), client.Any()); err != nil {
			t.Fatal(err)
		}
		c.Equal()
		return c
	}
}

// membersNamed returns the members whose names are the letters of names.
func membersNamed(c *harness.Cluster, names string) (members []*harness.Member) {
	for _, name := range names {
		members = append(members, c.Members[name-'a'])
	}
	return members
}

func killAll(members []*harness.Member) {
	for _, m := range members {
		m.Kill()
	}
}

func startAll(members []*harness.Member) {
	for _, m := range members {
		m.Start()
	}
}

func restartEmpty(members []*harness.Member) {
	killAll(members)
	for _, m := range members {
		m.Wipe()
	}
	startAll(members)
}

func servesEmptyTree(m *harness.Member) bool {
	return m.Status("/v1/znodes/config") == http.StatusNotFound
}

// watchTime exceeds both the time for which a founder listens for an existing cluster, and the time that the leader of
// that cluster takes to contact the founder.
const watchTime = 4 * time.Second

// watchFor calls check repeatedly for the given time.
func watchFor(d time.Duration, check func()) {
	for begun := time.Now(); time.Since(begun) < d; time.Sleep(100 * time.Millisecond) {
		check()
	}
}

// awaitDoctor waits until holt doctor prints text for the endpoint of m.
func awaitDoctor(t *testing.T, m *harness.Member, text string) {
	t.Helper()
	harness.EventuallyObserved(t, harness.SettleTime, "holt doctor fails on "+m.Name+" and prints "+text, func() (any, bool) {
		code, out := holt(t, "doctor", "--endpoints", m.URL)
		return fmt.Sprintf("exit status %d:\n%s", code, out), code != 0 && strings.Contains(out, text)
	})
}

// Members that bootstrapped a cluster, or on which holt recover was run, restart with empty disks and unchanged
// settings. They either catch up or log why they do not bootstrap again. No member serves an empty tree or exits.
func TestALostDiskStartsNoSecondCluster(t *testing.T) {
	t.Parallel()
	recovered := func(t *testing.T) *harness.Cluster {
		c := founded(1, 2, nil)(t)
		killAll(c.Members)
		survivor := c.Members[1]
		recoverDataDir(t, survivor)
		delete(survivor.Env, "HOLT_JOIN")
		survivor.Start().Ready()
		for _, m := range membersNamed(c, "ac") {
			m.Wipe()
			m.Env["HOLT_JOIN"] = survivor.URL
			m.Start().Ready()
		}
		return c
	}
	for _, tt := range []struct {
		name    string
		history clusterHistory
		empty   string // the members that restart with empty disks
		away    string // the members that are down until then
		logged  string // by the first of the empty members
		long    bool
	}{
		{"a sole founder", founded(1, 2, nil), "a", "", "founds no new one", false},
		{"a sole founder and a joiner", founded(1, 2, nil), "ab", "", "founds no new one", true},
		{"a sole founder of two voters", founded(1, 1, nil), "a", "", "founds no new one", true},
		{"all founders", founded(3, 2, nil), "abc", "", "founds no new one", true},
		{"a recovered member", recovered, "b", "", "founds no new one", true},
		{"a sole founder while the others are down", founded(1, 2, nil), "a", "bc", "msg=ready", true},
		{"one of three founders", founded(3, 0, nil), "a", "", "msg=ready", true},
		{"two of three founders", founded(3, 0, nil), "ab", "", "too many data directories are new", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.long {
				tier.Long(t)
			}
			t.Parallel()
			c := tt.history(t)
			empty := membersNamed(c, tt.empty)
			killAll(membersNamed(c, tt.away))
			restartEmpty(empty)
			check := func() {
				for _, m := range c.Members {
					if servesEmptyTree(m) {
						t.Fatalf("after the restart with empty disks, %s returns 404 for /config, want the data or a refusal", m.Name)
					}
				}
			}
			harness.Eventually(t, harness.SettleTime, "the member logs "+tt.logged, func() bool {
				check()
				return empty[0].Log.Has(tt.logged)
			})
			startAll(membersNamed(c, tt.away))
			watchFor(watchTime, check)
			for _, m := range c.Members {
				if m.Ended() {
					t.Errorf("after the restart with empty disks, %s has exited, want it to keep running", m.Name)
				}
			}
		})
	}
}

// Wiped founders bootstrap a second cluster while the other members are down, and a sole founder is even initialized.
// When the others return, the second cluster
// stops serving, and holt doctor reports it on every member. holt get with all endpoints returns the original data, and
// holt status suggests HOLT_REPLACE. In the long tier, the wiped members then rejoin that way, and holt doctor stops
// reporting the problem.
func TestASecondClusterGivesWayAndIsNamed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name        string
		history     clusterHistory
		empty, away string
		long        bool
	}{
		{"a sole founder", founded(1, 2, nil), "a", "bc", false},
		{"a sole founder without a secret", founded(1, 2, harness.Env{"HOLT_PEER_SECRET": ""}), "a", "bc", true},
		{"two of three founders", founded(3, 2, nil), "ab", "cde", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.long {
				tier.Long(t)
			}
			t.Parallel()
			c := tt.history(t)
			empty, away := membersNamed(c, tt.empty), membersNamed(c, tt.away)
			killAll(away)
			restartEmpty(empty)
			empty[0].Ready()
			if len(empty) == 1 { // Two of three founders would refuse it.
				c.Init()
			}
			startAll(away)
			for _, m := range empty {
				harness.Eventually(t, harness.SettleTime, m.Name+" refuses reads as a second cluster and is not ready", func() bool {
					status, _, body := m.Get("/v1/znodes/config")
					refuses := status == http.StatusServiceUnavailable && strings.Contains(body, "second cluster")
					return refuses && m.Status("/readyz") == http.StatusServiceUnavailable
				})
			}
			for _, m := range c.Members {
				awaitDoctor(t, m, "CRITICAL second_cluster")
			}
			if code, out := holt(t, "get", "/config", "--endpoints", strings.Join(c.URLs(0), ",")); code != 0 || out != "kept" {
				t.Errorf("holt get with all endpoints exited with %d and printed %q, want the data", code, out)
			}
			if code, out := holt(t, "status", "--endpoints", empty[0].URL); code != 1 || !strings.Contains(out, "HOLT_REPLACE") {
				t.Errorf("holt status exited with %d and printed %q, want 1 and the remedy", code, out)
			}
			if !tier.LongEnabled() {
				return
			}

			killAll(empty)
			for _, m := range empty {
				m.Wipe()
				m.Env["HOLT_JOIN"] = away[0].URL
				m.Env["HOLT_REPLACE"] = "true"
				m.Start().Ready()
			}
			c.Equal()
			harness.Eventually(t, harness.SettleTime, "holt doctor no longer reports second_cluster", func() bool {
				_, out := holt(t, "doctor", "--endpoints", away[0].URL)
				return !strings.Contains(out, "second_cluster")
			})
		})
	}
}

// A cluster that was rebuilt by a wipe, a recovery or a restore keeps accepting writes while members of the old cluster
// run. If two of those return, holt doctor reports them.
func TestADeliberateRebuildServesBesideOldMembers(t *testing.T) {
	t.Parallel()
	seeded := harness.Env{"HOLT_SEED": os.DevNull}
	for _, tt := range []struct {
		name    string
		history clusterHistory
		rebuild func(t *testing.T, c *harness.Cluster)
		strays  string // the old members that return afterwards
		long    bool
	}{
		{"a seeded wipe that misses a member", founded(3, 1, seeded), func(_ *testing.T, c *harness.Cluster) {
			restartEmpty(membersNamed(c, "abc"))
		}, "", false},
		{"a wipe", founded(1, 2, nil), func(_ *testing.T, c *harness.Cluster) {
			killAll(c.Members)
			restartEmpty(membersNamed(c, "a"))
			c.Init()
		}, "b", true},
		{"a recovery", founded(3, 0, nil), func(t *testing.T, c *harness.Cluster) {
			killAll(c.Members)
			recoverDataDir(t, c.Members[0])
			c.Members[0].Start()
		}, "bc", true},
		{"a restore", founded(1, 2, nil), func(t *testing.T, c *harness.Cluster) {
			first, file := c.Members[0], t.TempDir()+"/backup"
			if code, out := holt(t, "snapshot", "save", file, "--endpoints", first.URL); code != 0 {
				t.Fatalf("holt snapshot save exited with %d: %s", code, out)
			}
			killAll(c.Members)
			restartEmpty(membersNamed(c, "a"))
			if code, out := holt(t, "snapshot", "restore", file, "--endpoints", first.Ready().URL); code != 0 {
				t.Fatalf("holt snapshot restore exited with %d: %s", code, out)
			}
		}, "bc", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.long {
				tier.Long(t)
			}
			t.Parallel()
			c := tt.history(t)
			tt.rebuild(t, c)
			first := c.Members[0].Ready()
			strays := membersNamed(c, tt.strays)
			startAll(strays)
			if len(strays) > 1 {
				awaitDoctor(t, first, "counts member a as its voter")
			}
			watchFor(watchTime, func() {
				if _, err := first.Client().Put(t.Context(), "/new", nil, client.Any()); err != nil {
					t.Fatalf("a write to the rebuilt cluster failed: %v", err)
				}
			})
		})
	}
}

// Before it bootstraps, a member with peer credentials listens for members of an existing cluster. A restart, or a member
// without credentials, skips that wait.
func TestOnlyAFirstStartWithPeerCredentialsListens(t *testing.T) {
	t.Parallel()
	const listening = "listening for members of an existing cluster"
	if m := bin.NewMember(t, "plain").Start().Ready(); m.Log.Has(listening) {
		t.Error("a member without peer credentials waited for an existing cluster, want it to bootstrap at once")
	}
	m := bin.NewCluster(t, 1, nil).Start().Members[0]
	m.Signal(syscall.SIGTERM)
	m.Exit(harness.SettleTime)
	m.Start().Ready()
	if got := strings.Count(m.Log.String(), listening); got != 1 {
		t.Errorf("the member listened for an existing cluster %d times in two starts, want once", got)
	}
}

package docker

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/ui"
)

// scenario is one step of a test on the cluster of the compose file.
type scenario struct {
	name string
	run  func(*testing.T, *harness.Cluster)
}

// runScenarios starts the cluster as in a fresh clone and runs the scenarios in order. Each must leave all members
// running. The cluster's name and ports are fixed, so only one caller may be a parallel test.
func runScenarios(t *testing.T, scenarios []scenario) {
	up(t)
	for _, s := range scenarios {
		if !t.Run(s.name, func(t *testing.T) { s.run(t, cluster(t)) }) {
			break // A failed scenario may have left the cluster broken.
		}
	}
}

// The default cluster of docker-compose.yml serves HTTP clients, ZooKeeper clients and the web UI on its published
// ports. It loses no acknowledged write when the leader's container is killed, paused or cut off from the network, and
// it keeps its data across docker compose down and up.
func TestTheClusterOfTheComposeFile(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"a clean start is ready for development", aCleanStartIsReadyForDevelopment},
		{"members have the published URLs", membersHaveThePublishedURLs},
		{"the web UI shows the tree and survives the leader", theWebUIShowsTheTree},
		{"each member serves ZooKeeper clients", membersServeZooKeeperClients},
		{"a workload survives container faults", aWorkloadSurvivesContainerFaults},
		{"down and up keeps the data", downAndUpKeepsTheData},
	})
}

// In docker-compose.yml, the observer profile adds a member that does not vote, and the tls profile starts a cluster
// that accepts a write over HTTPS. When two of the three default members stop, the third is unhealthy but serves local
// reads, and it recovers when they return.
func TestComposeProfilesWorkAndALostQuorumIsRegained(t *testing.T) {
	tier.Long(t)
	runScenarios(t, []scenario{
		{"an observer joins by profile", anObserverJoins},
		{"the TLS profile accepts writes", theTLSProfileAcceptsWrites},
		{"quorum is lost and regained", quorumIsLostAndRegained},
	})
}

// The current version of Docker Compose starts the cluster, and the web UI shows the tree even after the leader stops. Most
// other tests use Debian's Compose 1. BuildKit is not covered, because Compose rejects the Buildx of conda-forge.
func TestTheCurrentComposeStartsTheCluster(t *testing.T) {
	tier.Long(t)
	useCurrentCompose(t)
	defer must(t, "compose", "down", "--volumes", "--rmi=local", "--timeout=1")
	must(t, "compose", "up", "--wait")
	theWebUIShowsTheTree(t, cluster(t))
}

// useCurrentCompose makes "docker compose" available until the test ends.
func useCurrentCompose(t *testing.T) {
	program := filepath.Join(docker.Root, ".cache/compose/bin/docker-compose")
	if _, err := os.Stat(program); err != nil {
		needs.Missing(t, "the current Compose (tests/scripts/install-compose installs it)")
	}
	plugin := filepath.Join(docker.PluginDir(), "docker-compose")
	if err := errors.Join(os.MkdirAll(docker.PluginDir(), 0o700), os.Symlink(program, plugin)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(plugin) })
}

func startBrowser(t *testing.T) *ui.Browser {
	browser, err := ui.Start()
	if errors.Is(err, exec.ErrNotFound) {
		needs.Missing(t, "Chromium (tests/scripts/install installs it)")
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(browser.Close)
	return browser
}

// A new user opens the web UI. It is served by the leader, which is the hardest case when that container stops.
func theWebUIShowsTheTree(t *testing.T, c *harness.Cluster) {
	browser := startBrowser(t)
	harness.EventuallyObserved(t, harness.ReadyTime, "holt doctor has no warning", func() (any, bool) {
		_, err := docker.Docker("exec", container(t, "holt-1"), "/holt", "doctor")
		return err, err == nil
	})
	leader := awaitLeader(t, c)
	p := browser.Open(t, leader.URL+"/ui/", ui.Options{NoRoute: true})
	p.Until("the findings have arrived", `performance.getEntriesByType("resource").some((e) => e.name.endsWith("/v1/diagnosis"))`)
	p.Until("all modules are loaded", `performance.getEntriesByName("whole").length > 0`)
	p.Find("tree", "Znodes")
	p.See("Live")
	p.NotSee("Warning", "Degraded", "Critical")

	id := container(t, leader.Name)
	must(t, "stop", id)
	survivor := c.Members[0]
	if survivor == leader {
		survivor = c.Members[1]
	}
	if _, err := survivor.Client().Put(t.Context(), "/without-the-leader", nil, client.Any()); err != nil {
		t.Fatalf("a write on %s after the leader stopped failed: %v, want it to succeed", survivor.Name, err)
	}
	p.Find("treeitem", "without-the-leader")
	p.See("Degraded: " + leader.Name + " is unreachable.")
	must(t, "start", id)
	awaitReady(t, leader)
}

// Each published port reaches the expected member, and every member lists all three as voters with those URLs.
func membersHaveThePublishedURLs(t *testing.T, c *harness.Cluster) {
	for _, m := range c.Members {
		status, err := m.Client().Cluster(t.Context())
		if err != nil {
			t.Fatalf("Cluster() at the published URL %s failed: %v, want a response from %s", m.URL, err, m.Name)
		}
		if status.Name != m.Name || len(status.Members) != len(c.Members) {
			t.Errorf("%s reaches %s with the members %+v, want %s with %d members", m.URL, status.Name, status.Members, m.Name, len(c.Members))
		}
		for i, other := range status.Members {
			if want := c.Members[i]; other.ID != want.Name || other.URL != want.URL || !other.Voter {
				t.Errorf("%s lists %+v, want the voter %s at %s", m.Name, other, want.Name, want.URL)
			}
		}
	}
}

// The data survives the replacement of all containers, and can be read from both the host and the Compose network.
func downAndUpKeepsTheData(t *testing.T, c *harness.Cluster) {
	if _, err := c.Client(1).Put(t.Context(), "/kept", []byte("in three volumes"), client.Any()); err != nil {
		t.Fatal(err)
	}
	before := c.Zxid()
	compose(t, "down")
	compose(t, "up", "--detach")
	for _, m := range c.Members {
		awaitReady(t, m)
		z, err := m.Client().Get(t.Context(), "/kept", client.Linearizable)
		if err != nil || string(z.Data) != "in three volumes" {
			t.Errorf("Get(/kept) on %s = %v, %v, want the data from before the restart", m.Name, z, err)
		}
	}
	if after := c.Zxid(); after < before {
		t.Errorf("the zxid fell from %d to %d across down and up", before, after)
	}
	c.Equal()

	// A client in the Compose network uses the service name.
	out, err := docker.Docker("run", "--rm", "--network="+network, "holt", "get", "--endpoints=http://holt-2:7070", "/kept")
	if err != nil || out != "in three volumes" {
		t.Errorf("holt get in a container returned %q, %v, want the data from before the restart", out, err)
	}
}

// Two of three members accept writes. A single member is unhealthy but live, and serves local reads. The cluster recovers
// when the others return.
func quorumIsLostAndRegained(t *testing.T, c *harness.Cluster) {
	cl := c.Members[0].Client()
	compose(t, "rm", "--stop", "--force", "holt-3")
	if _, err := cl.Put(t.Context(), "/two", []byte("of three"), client.Any()); err != nil {
		t.Errorf("a write with two of three members failed: %v", err)
	}
	compose(t, "stop", "holt-2")
	id := container(t, "holt-1")
	awaitHealth(t, id, "unhealthy")
	must(t, "exec", id, "/holt", "health", "--live")
	if status, _, body := c.Members[0].Get("/v1/znodes/two?consistency=local"); status != http.StatusOK || body != "of three" {
		t.Errorf("a local read on the last member returned %d %q, want 200 with the written data", status, body)
	}
	compose(t, "up", "--detach")
	awaitHealth(t, id, "healthy")
	for _, m := range c.Members {
		awaitReady(t, m)
		if z, err := m.Client().Get(t.Context(), "/two", client.Linearizable); err != nil || string(z.Data) != "of three" {
			t.Errorf("Get(/two) on %s = %v, %v, want the written data", m.Name, z, err)
		}
	}
	c.Equal()
}

// The observer profile adds a fourth member that serves clients but does not vote. Writes continue while it is down.
func anObserverJoins(t *testing.T, c *harness.Cluster) {
	s := startWorkload(t, c, "/observed")
	compose(t, "--profile", "observer", "up", "--detach")
	awaitHealthy(t, "holt-4")
	s.awaitWrites(faultWrites)
	observer := harness.Elsewhere(t, "holt-4", "http://localhost:7073")
	if _, err := observer.Client().Put(t.Context(), "/through", []byte("the observer"), client.Any()); err != nil {
		t.Errorf("a write through the observer failed: %v", err)
	}
	z, err := observer.Client().Get(t.Context(), "/through", client.Linearizable)
	if err != nil || string(z.Data) != "the observer" {
		t.Errorf("a linearizable read on the observer returned %v, %v, want the written data", z, err)
	}
	members, err := c.Client(0).Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range members.Members {
		if m.Voter == (m.ID == "holt-4") {
			t.Errorf("%s has Voter = %v, want true for every member except holt-4", m.ID, m.Voter)
		}
	}
	if len(members.Members) != 4 {
		t.Errorf("the members are %+v, want 4", members.Members)
	}
	id := container(t, "holt-4")
	must(t, "kill", id)
	s.awaitWrites(faultWrites)
	must(t, "start", id)
	awaitReady(t, observer)
	s.verify()
	harness.Together(t, append(c.Members, observer)...).Equal()
	compose(t, "--profile", "observer", "rm", "--stop", "--force", "holt-4")
}

// The members of the tls profile serve HTTPS with certificates that are generated at the first start.
func theTLSProfileAcceptsWrites(t *testing.T, _ *harness.Cluster) {
	services := []string{"tls-1", "tls-2", "tls-3"}
	compose(t, append([]string{"--profile", "tls", "up", "--detach"}, services...)...)
	for _, s := range services {
		awaitHealthy(t, s)
	}
	file := filepath.Join(t.TempDir(), "ca.crt")
	must(t, "cp", container(t, services[0])+":/certs/ca.crt", file)
	text, err := os.ReadFile(file)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(text) {
		t.Fatalf("reading the generated CA file returned %q, %v, want a PEM certificate", text, err)
	}
	c, err := client.New(client.Config{Endpoints: []string{"https://localhost:7441", "https://localhost:7442", "https://localhost:7443"}, TLS: &tls.Config{RootCAs: roots}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Put(t.Context(), "/encrypted", nil, client.Any()); err != nil {
		t.Errorf("a write over TLS failed: %v", err)
	}
	compose(t, append([]string{"--profile", "tls", "rm", "--stop", "--force", "certs"}, services...)...)
}

// With all profiles enabled, ports are published only on loopback. Every holt container has a read-only root, no
// capabilities and no way to gain privileges.
func TestTheComposeFileConfinesItsContainers(t *testing.T) {
	t.Parallel()
	out := compose(t, "--profile", "observer", "--profile", "metrics", "--profile", "tls", "config")
	if services := compose(t, "--profile", "observer", "--profile", "metrics", "--profile", "tls", "config", "--services"); len(strings.Fields(services)) != 9 {
		t.Errorf("the services are %s, want 9", services)
	}
	for _, line := range regexp.MustCompile(`(?m)^ +- .*/tcp$`).FindAllString(out, -1) {
		if !strings.Contains(line, "127.0.0.1:") {
			t.Errorf("a port is published beyond loopback: %s", line)
		}
	}
	for setting, want := range map[string]int{"read_only: true": 8, "no-new-privileges:true": 8, "- ALL": 8, "127.0.0.1:": 11, "image:": 1} {
		if n := strings.Count(out, setting); n != want {
			t.Errorf("%q appears in the configuration %d times, want %d:\n%s", setting, n, want, out)
		}
	}
}

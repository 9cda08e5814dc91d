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

func TestTheClusterOfTheComposeFile(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"a clean start is ready for development", aCleanStartIsReadyForDevelopment},
		{"its members are where it says", membersAreWhereItSays},
		{"the web UI shows the tree and survives the leader", theWebUIShowsTheTree},
		{"each member serves ZooKeeper clients", membersServeZooKeeperClients},
		{"a script goes on whatever happens to a member", aScriptGoesOn},
		{"down and up keeps the data", downAndUpKeepsTheData},
	})
}

func TestComposeProfilesAndLossOfQuorum(t *testing.T) {
	tier.Long(t)
	runScenarios(t, []scenario{
		{"an observer joins by profile", anObserverJoins},
		{"others speak TLS by profile", othersSpeakTLS},
		{"members are taken away one by one", membersAreTakenAway},
	})
}

// Most other tests use Debian's Compose 1. This one does not cover BuildKit, because Compose rejects the Buildx of conda-forge.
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
	harness.Eventually(t, harness.ReadyTime, "holt doctor has no warning", func() bool {
		_, err := docker.Docker("exec", container(t, "holt-1"), "/holt", "doctor")
		return err == nil
	})
	leader := leading(t, c)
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
		t.Fatal(err)
	}
	p.Find("treeitem", "without-the-leader")
	p.See("Degraded: " + leader.Name + " is unreachable.")
	must(t, "start", id)
	ready(t, leader)
}

// Each port is that of the member it is said to be, under the URL that all members tell clients.
func membersAreWhereItSays(t *testing.T, c *harness.Cluster) {
	for _, m := range c.Members {
		said, err := m.Client().Cluster(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if said.Name != m.Name || len(said.Members) != len(c.Members) {
			t.Errorf("at %s is %s, which knows %+v", m.URL, said.Name, said.Members)
		}
		for i, other := range said.Members {
			if want := c.Members[i]; other.ID != want.Name || other.URL != want.URL || !other.Voter {
				t.Errorf("%s says of %s: %+v", m.Name, want.Name, other)
			}
		}
	}
}

// down and up again, another container for each member: what was written is there, by all names.
func downAndUpKeepsTheData(t *testing.T, c *harness.Cluster) {
	if _, err := c.Client(1).Put(t.Context(), "/kept", []byte("in three volumes"), client.Any()); err != nil {
		t.Fatal(err)
	}
	before := c.Zxid()
	compose(t, "down")
	compose(t, "up", "--detach")
	for _, m := range c.Members {
		ready(t, m)
		z, err := m.Client().Get(t.Context(), "/kept", client.Linearizable)
		if err != nil || string(z.Data) != "in three volumes" {
			t.Errorf("on %s: %v, %v", m.Name, z, err)
		}
	}
	if after := c.Zxid(); after < before {
		t.Errorf("zxid %d, and %d after it", before, after)
	}
	c.Equal()

	// The names and addresses in the network of the containers are for their clients there.
	out, err := docker.Docker("run", "--rm", "--network="+network, "holt", "get", "--endpoints=http://holt-2:7070", "/kept")
	if err != nil || out != "in three volumes" {
		t.Errorf("asked from a container: %q, %v", out, err)
	}
}

// A member less: two of three go on. One alone serves what it has and takes nothing; it is not healthy, and lives.
func membersAreTakenAway(t *testing.T, c *harness.Cluster) {
	one := c.Members[0].Client()
	compose(t, "rm", "--stop", "--force", "holt-3")
	if _, err := one.Put(t.Context(), "/two", []byte("of three"), client.Any()); err != nil {
		t.Errorf("a write with two of three: %v", err)
	}
	compose(t, "stop", "holt-2")
	id := container(t, "holt-1")
	awaitHealth(t, id, "unhealthy")
	must(t, "exec", id, "/holt", "health", "--live")
	if status, _, body := c.Members[0].Get("/v1/znodes/two"); status != http.StatusOK || body != "of three" {
		t.Errorf("a local read of the last one: %d %q", status, body)
	}
	compose(t, "up", "--detach")
	awaitHealth(t, id, "healthy")
	for _, m := range c.Members {
		ready(t, m)
		if z, err := m.Client().Get(t.Context(), "/two", client.Linearizable); err != nil || string(z.Data) != "of three" {
			t.Errorf("on %s: %v, %v", m.Name, z, err)
		}
	}
	c.Equal()
}

// The fourth member joins by itself, serves, and decides nothing: without it all goes on, and with it alone nothing does.
func anObserverJoins(t *testing.T, c *harness.Cluster) {
	s := startScript(t, c, "/observed")
	compose(t, "--profile", "observer", "up", "--detach")
	healthy(t, "holt-4")
	s.goOn(faultWrites)
	observer := harness.Elsewhere(t, "holt-4", "http://localhost:7073")
	if _, err := observer.Client().Put(t.Context(), "/through", []byte("the observer"), client.Any()); err != nil {
		t.Errorf("a write that it passes on: %v", err)
	}
	z, err := observer.Client().Get(t.Context(), "/through", client.Linearizable)
	if err != nil || string(z.Data) != "the observer" {
		t.Errorf("a linearizable read: %v, %v", z, err)
	}
	members, err := c.Client(0).Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range members.Members {
		if m.Voter == (m.ID == "holt-4") {
			t.Errorf("%s votes: %v", m.ID, m.Voter)
		}
	}
	if len(members.Members) != 4 {
		t.Errorf("members: %+v", members.Members)
	}
	id := container(t, "holt-4")
	must(t, "kill", id)
	s.goOn(faultWrites)
	must(t, "start", id)
	ready(t, observer)
	s.holds()
	harness.Together(t, append(c.Members, observer)...).Equal()
	compose(t, "--profile", "observer", "rm", "--stop", "--force", "holt-4")
}

// The members of another profile speak TLS alone, with certificates that are made when they first come up.
func othersSpeakTLS(t *testing.T, _ *harness.Cluster) {
	services := []string{"tls-1", "tls-2", "tls-3"}
	compose(t, append([]string{"--profile", "tls", "up", "--detach"}, services...)...)
	for _, s := range services {
		healthy(t, s)
	}
	file := filepath.Join(t.TempDir(), "ca.crt")
	must(t, "cp", container(t, services[0])+":/certs/ca.crt", file)
	text, err := os.ReadFile(file)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(text) {
		t.Fatalf("the CA: %v", err)
	}
	c, err := client.New(client.Config{Endpoints: []string{"https://localhost:7441", "https://localhost:7442", "https://localhost:7443"}, TLS: &tls.Config{RootCAs: roots}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Put(t.Context(), "/encrypted", nil, client.Any()); err != nil {
		t.Errorf("a write: %v", err)
	}
	compose(t, append([]string{"--profile", "tls", "rm", "--stop", "--force", "certs"}, services...)...)
}

// What compose makes of the file, with all its profiles: nothing is published to other machines, and every member is confined.
func TestTheComposeFileIsCareful(t *testing.T) {
	t.Parallel()
	out := compose(t, "--profile", "observer", "--profile", "metrics", "--profile", "tls", "config")
	if services := compose(t, "--profile", "observer", "--profile", "metrics", "--profile", "tls", "config", "--services"); len(strings.Fields(services)) != 9 {
		t.Errorf("services: %s", services)
	}
	for _, line := range regexp.MustCompile(`(?m)^ +- .*/tcp$`).FindAllString(out, -1) {
		if !strings.Contains(line, "127.0.0.1:") {
			t.Errorf("a port that is not on loopback: %s", line)
		}
	}
	for setting, want := range map[string]int{"read_only: true": 8, "no-new-privileges:true": 8, "- ALL": 8, "127.0.0.1:": 11, "image:": 1} {
		if n := strings.Count(out, setting); n != want {
			t.Errorf("%q is there %d times, want %d:\n%s", setting, n, want, out)
		}
	}
}

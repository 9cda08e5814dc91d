package docker

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/tests/docker/engine"
	"holt/tests/harness"
)

// services are the members of docker-compose.yml, and where the host reaches them.
var services = []struct{ name, url string }{
	{"holt-1", "http://localhost:7070"}, {"holt-2", "http://localhost:7071"}, {"holt-3", "http://localhost:7072"},
}

// must runs a docker command that must succeed, and returns its output.
func must(t *testing.T, args ...string) string {
	t.Helper()
	out, err := docker.Docker(args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// version is the version of every image in these tests, so that one build serves them all.
const version = "1.2.3"

// buildOnce builds the image holt, once. Compose then finds the layers of its own images in the cache.
var buildOnce = sync.OnceValue(func() error {
	_, err := docker.Docker("build", "--build-arg=VERSION="+version, "--tag=holt", ".")
	return err
})

// build calls buildOnce and fails the test on an error.
func build(t *testing.T) {
	t.Helper()
	if err := buildOnce(); err != nil {
		t.Fatal(err)
	}
}

// compose runs a docker-compose command.
func compose(t *testing.T, args ...string) string {
	t.Helper()
	out, err := docker.Compose([]string{"HOLT_VERSION=" + version}, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// up starts the three members on empty volumes, as in a fresh clone, and waits until they are healthy. They are removed
// when the test ends.
func up(t *testing.T) {
	t.Helper()
	t.Cleanup(func() {
		if t.Failed() {
			out, err := docker.Compose(nil, "logs", "--no-color", "--tail=60")
			t.Log(out, err)
		}
		if _, err := docker.Compose(nil, "--profile", "observer", "down", "--volumes", "--timeout=1"); err != nil {
			t.Errorf("removing the containers: %v", err)
		}
	})
	build(t)
	compose(t, "up", "--detach")
	for _, s := range services {
		awaitHealthy(t, s.name)
	}
}

// cluster returns the three members as their clients on the host see them.
func cluster(t *testing.T) *harness.Cluster {
	var members []*harness.Member
	for _, s := range services {
		members = append(members, harness.Elsewhere(t, s.name, s.url))
	}
	return harness.Together(t, members...)
}

// container returns the ID of a service's container.
func container(t *testing.T, service string) string {
	t.Helper()
	id, err := docker.Container(service)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// awaitHealthy waits until a service passes its Docker health check.
func awaitHealthy(t *testing.T, service string) {
	t.Helper()
	awaitHealth(t, container(t, service), "healthy")
}

// healthPause is the interval for polling a container's health. Each poll starts a process, and the status changes only
// every few seconds.
const healthPause = time.Second

func awaitHealth(t *testing.T, id, want string) {
	t.Helper()
	harness.EventuallyObserved(t, harness.ReadyTime, "container "+id+" is "+want, func() (any, bool) {
		health := must(t, "inspect", "--format", "{{.State.Health.Status}}", id)
		if health != want {
			sleep(t.Context(), healthPause)
		}
		return health, health == want
	})
}

// awaitReady waits until a member accepts requests. Docker's health status follows some seconds later.
func awaitReady(t *testing.T, m *harness.Member) {
	t.Helper()
	harness.EventuallyObserved(t, harness.ReadyTime, "/readyz on "+m.Name+" returns 200", func() (any, bool) {
		status := m.Status("/readyz")
		return status, status == http.StatusOK
	})
}

// awaitLeader waits until a member reports that it is the leader, and returns it.
func awaitLeader(t *testing.T, c *harness.Cluster) *harness.Member {
	t.Helper()
	var leader *harness.Member
	harness.Eventually(t, harness.SettleTime, "there is a leader", func() bool {
		for _, m := range c.Members {
			if m.Metric("holt_raft_is_leader") == 1 {
				leader = m
			}
		}
		return leader != nil
	})
	return leader
}

// processStatus returns the lines of /proc/PID/status, by name.
func processStatus(t *testing.T, pid int) map[string]string {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for line := range strings.Lines(string(b)) {
		name, value, _ := strings.Cut(line, ":")
		out[name] = strings.Join(strings.Fields(value), " ")
	}
	return out
}

// imageInfo holds part of the output of docker image inspect.
type imageInfo struct {
	Size   int64
	RootFS struct{ Layers []string }
	Config struct {
		User, StopSignal      string
		Env, Entrypoint, Cmd  []string
		Volumes, ExposedPorts map[string]struct{}
		Labels                map[string]string
		Healthcheck           struct {
			Test              []string
			Interval, Timeout time.Duration
		}
	}
}

func inspect(t *testing.T, image string) imageInfo {
	t.Helper()
	var all []imageInfo
	if err := json.Unmarshal([]byte(must(t, "image", "inspect", image)), &all); err != nil || len(all) != 1 {
		t.Fatalf("inspecting %s returned %d images (decoding error: %v), want 1", image, len(all), err)
	}
	return all[0]
}

// pid returns the ID of a container's main process.
func pid(t *testing.T, id string) int {
	t.Helper()
	p, err := docker.Pid(id)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// network is the name of the Compose project's network.
const network = engine.Network

package docker

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// maxImage limits the size of the image, in bytes.
const maxImage = 36 << 20

// The Docker image is at most 36 MiB. It declares an unprivileged user, the command /holt serve, the /data volume, two
// ports, a health check and the OCI labels. Both its label and its binary report the version of the build.
func TestTheImageIsSmallAndHasTheRightMetadata(t *testing.T) {
	t.Parallel()
	build(t)
	image := inspect(t, "holt")
	if image.Size > maxImage {
		t.Errorf("the image has %d bytes, want at most %d", image.Size, maxImage)
	}
	t.Logf("%.1f MiB, %d layers", float64(image.Size)/(1<<20), len(image.RootFS.Layers))
	c := image.Config
	if c.User != "65532:65532" || c.StopSignal != "SIGTERM" || !slices.Equal(c.Entrypoint, []string{"/holt"}) || !slices.Equal(c.Cmd, []string{"serve"}) {
		t.Errorf("the image has user %q, stop signal %q, entry point %q and command %q, want 65532:65532, SIGTERM, /holt and serve",
			c.User, c.StopSignal, c.Entrypoint, c.Cmd)
	}
	if _, ok := c.Volumes["/data"]; !ok || len(c.Volumes) != 1 || len(c.ExposedPorts) != 2 {
		t.Errorf("the image has the volumes %v and ports %v, want only /data and two ports", c.Volumes, c.ExposedPorts)
	}
	if !slices.Equal(c.Healthcheck.Test, []string{"CMD", "/holt", "health"}) || c.Healthcheck.Timeout >= c.Healthcheck.Interval {
		t.Errorf("the health check is %+v, want /holt health with a timeout below its interval", c.Healthcheck)
	}
	for _, label := range []string{"title", "description", "licenses"} {
		if c.Labels["org.opencontainers.image."+label] == "" {
			t.Errorf("the image lacks the label %s: %v", label, c.Labels)
		}
	}
	if out := must(t, "run", "--rm", "--network=none", "holt", "version"); !strings.HasPrefix(out, "holt "+version+" go1.") ||
		c.Labels["org.opencontainers.image.version"] != version {
		t.Errorf("holt version printed %q and the labels are %v, want version %s in both", out, c.Labels, version)
	}
}

func TestImageHasItsLicences(t *testing.T) {
	t.Parallel()
	build(t)
	id := must(t, "create", "holt")
	t.Cleanup(func() { must(t, "rm", "--volumes", id) })
	for file, want := range map[string]string{"LICENSE": "Apache License", "THIRD_PARTY_LICENSES": "Mozilla Public License"} {
		if !strings.Contains(must(t, "cp", id+":/licenses/"+file, "-"), want) {
			t.Errorf("%s lacks the %s", file, want)
		}
	}
}

func TestTheImageBuildIsReproducible(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	build(t)
	first := inspect(t, "holt")
	// The copy has another path and other modification times, and lacks all files that the build must not depend on.
	sources := t.TempDir()
	for _, part := range []string{"Dockerfile", ".dockerignore", "LICENSE", "go.mod", "go.sum", "cmd", "httpapi", "internal", "raftfsm", "sessions", "web"} {
		copyAll(t, filepath.Join(docker.Root, part), filepath.Join(sources, part))
	}
	must(t, "build", "--no-cache", "--build-arg=VERSION="+version, "--tag", "holt:again", sources)
	second := inspect(t, "holt:again")
	if !slices.Equal(first.RootFS.Layers, second.RootFS.Layers) {
		t.Errorf("two builds of the same sources have different layers: %v and %v", first.RootFS.Layers, second.RootFS.Layers)
	}
	must(t, "rmi", "holt:again")
}

// copyAll copies a file or a directory.
func copyAll(t *testing.T, from, to string) {
	t.Helper()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		if strings.Contains(rel, "node_modules") { // The build ignores it.
			return nil
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, rel), 0o755)
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, rel), b, 0o644)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// docker run with only a port and a volume starts a healthy, unprivileged member that stops cleanly. A second, confined
// container finds the data in the volume.
func TestOneDockerRunStartsASingleMemberCluster(t *testing.T) {
	t.Parallel()
	build(t)
	id := must(t, "run", "--detach", "--publish=127.0.0.1:7090:7070", "--volume=one:/data", "holt")
	m := harness.Elsewhere(t, "one", "http://localhost:7090")
	awaitReady(t, m)
	if _, err := m.Client().Put(t.Context(), "/kept", []byte("in the volume"), client.Any()); err != nil {
		t.Fatalf("a write to the single container failed: %v, want it to succeed", err)
	}
	status := processStatus(t, pid(t, id))
	if status["Uid"] != "65532 65532 65532 65532" || status["Gid"] != "65532 65532 65532 65532" {
		t.Errorf("the member runs with the UIDs %s and GIDs %s, want 65532", status["Uid"], status["Gid"])
	}
	awaitHealth(t, id, "healthy")
	begun := time.Now()
	must(t, "stop", "--time=30", id)
	if code := must(t, "inspect", "--format", "{{.State.ExitCode}}", id); code != "0" {
		t.Errorf("after docker stop, the member exited with %s, want 0", code)
	}
	t.Logf("stopped within %v", time.Since(begun).Round(time.Millisecond))
	must(t, "rm", id)

	// The next container has another host name, a read-only root and no capabilities.
	id = must(t, "run", "--detach", "--read-only", "--cap-drop=ALL", "--security-opt=no-new-privileges", "--publish=127.0.0.1:7090:7070",
		"--volume=one:/data", "holt")
	awaitReady(t, m)
	z, err := m.Client().Get(t.Context(), "/kept", client.Linearizable)
	if err != nil || string(z.Data) != "in the volume" {
		t.Errorf("Get(/kept) in the new container = %v, %v, want the data from the volume", z, err)
	}
	status = processStatus(t, pid(t, id))
	if status["CapEff"] != "0000000000000000" || status["CapBnd"] != "0000000000000000" || status["NoNewPrivs"] != "1" {
		t.Errorf("the member has CapEff %s, CapBnd %s and NoNewPrivs %s, want 0, 0 and 1", status["CapEff"], status["CapBnd"], status["NoNewPrivs"])
	}
	if changed := must(t, "diff", id); changed != "" {
		t.Errorf("the member changed its root file system:\n%s", changed)
	}
	must(t, "rm", "--force", "--volumes", id)
	must(t, "volume", "rm", "one")
}

// A container that has a Raft address but no peer secret exits with status 2 and says that HOLT_PEER_SECRET is
// required.
func TestAMisconfiguredContainerExitsWithAnExplanation(t *testing.T) {
	t.Parallel()
	build(t)
	id := must(t, "create", "--env=HOLT_RAFT_ADDR=0.0.0.0:7071", "holt")
	t.Cleanup(func() { must(t, "rm", "--force", "--volumes", id) })
	_, err := docker.Docker("start", "--attach", id)
	if err == nil || !strings.Contains(err.Error(), "HOLT_PEER_SECRET is required") {
		t.Errorf("starting without a peer secret returned %v, want an error that asks for HOLT_PEER_SECRET", err)
	}
	if code := must(t, "inspect", "--format", "{{.State.ExitCode}}", id); code != "2" {
		t.Errorf("the container without a peer secret exited with status %s, want 2", code)
	}
}

package docker

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/processtest"
	"holt/tests/tour"
)

func readPage(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(docker.Root, name))
	check(t, err)
	return string(page)
}

func (p userProject) shell(script string) string {
	p.t.Helper()
	out, err := docker.Shell(p.dir, script)
	check(p.t, err)
	return out
}

// follow runs the indented commands in a part of a page, and returns the output of the last. Where a reader
// would leave the cluster running in a terminal, it detaches and waits until the members are ready.
func (p userProject) follow(text string) (output string) {
	p.t.Helper()
	for _, command := range regexp.MustCompile(`(?m)^    (docker|echo) .*`).FindAllString(text, -1) {
		if !strings.HasSuffix(command, " up") {
			output = p.shell(command)
			continue
		}
		output = p.shell(command + " --detach")
		for _, m := range cluster(p.t).Members {
			awaitReady(p.t, m)
		}
	}
	return output
}

// followReadme builds holt, takes the tour on a single member, starts the cluster, and takes the tour there.
func (p userProject) followReadme() {
	readme := readPage(p.t, "README.md")
	takeTour := func(where string) {
		steps := tour.Steps(readme)
		for _, fault := range tour.Compare(steps, p.shell(tour.Script(steps)+"true")) {
			p.t.Errorf("README.md on %s: %s", where, fault)
		}
	}
	start := regexp.MustCompile(`(?m)^(make build) && (.*)$`).FindStringSubmatch(readme)
	cmd := exec.Command("bash", "-c", start[1]+" && exec "+start[2])
	cmd.Dir, cmd.Env = p.dir, append(os.Environ(), "CGO_ENABLED=1")
	single := processtest.Start(p.t, cmd)
	single.Ready()
	if info := p.shell("go version -m holt"); !strings.Contains(info, "CGO_ENABLED=0") {
		p.t.Errorf("the README's binary was built with cgo:\n%s", info)
	}
	takeTour("one member")
	single.Stop()
	p.follow(readme)
	takeTour("the cluster")
}

// The commands in the README and the development guide work in a fresh clone. Each section starts in the state that the
// previous ones have left.
func TestTheReadmeAndTheDevelopmentGuideInOrder(t *testing.T) {
	p, first := newClone(t), cluster(t).Members[0]
	p.followReadme()
	for _, section := range strings.Split(readPage(t, "docs/guides/development.md"), "\n## ")[1:] {
		switch heading, _, _ := strings.Cut(section, "\n"); heading {
		case "Run your application beside the cluster":
			p.shell(`printf 'FROM holt\nCMD ["get", "/colour"]' | docker build --tag=my-app -`)
			p.write("docker-compose.override.yml", developmentExample(t, heading))
			p.compose("stop") // The reader has pressed Ctrl-C.
			if got := p.follow(section); !strings.HasSuffix(got, "green") {
				t.Errorf("the application printed %q, want it to end with the tour's value, green", got)
			}
		case "Seed the cluster":
			p.write("seed.yaml", developmentExample(t, heading))
			p.follow(section)
			wantOnlyTheSeed(t, first)
		case "Wipe the cluster":
			const startObserver = "docker compose --profile observer up --wait holt-4"
			p.compose("exec", "holt-1", "holt", "set", "/colour", "stale")
			p.shell(startObserver)
			p.follow(section)
			wantOnlyTheSeed(t, first)
			p.shell(startObserver)
			wantOnlyTheSeed(t, harness.Elsewhere(t, "holt-4", "http://localhost:7073"))
		case "Serve a front end on another port":
			p.follow(section)
			wantOnlyTheSeed(t, first)
			p.compose("run", "--rm", "app", "get", "/app/mode") // It must not recreate the members without their variables.
			p.shell("curl -si -H 'Origin: http://localhost:5173' localhost:7070/v1/znodes/app | grep ^Access-Control-Allow-Origin")
		case "Add holt to your own compose file or CI job":
			inClone, inProject, _ := strings.Cut(section, "```yaml")
			// The guide's build takes the tag of the image that the other tests share.
			shared := must(t, "image", "inspect", "--format={{.Id}}", "holt")
			t.Cleanup(func() { must(t, "tag", shared, "holt") })
			p.follow(inClone)
			own := userProject{t, t.TempDir()}
			own.write("compose.yaml", developmentExample(t, heading))
			own.write("seed.yaml", developmentExample(t, "Seed the cluster"))
			t.Cleanup(func() { own.compose("down", "--volumes") })
			own.follow(inProject)
			if got := must(t, "run", "--rm", "--network="+network, "holt", "get", "--endpoints=http://holt:7070", "/app/mode"); got != "strict" {
				t.Errorf("another container read %q from /app/mode, want the seed's value, strict", got)
			}
		case "Adapt the compose file": // It has no commands to follow.
		default:
			t.Errorf("the test does not know the section %q", heading)
		}
	}
}

func wantOnlyTheSeed(t *testing.T, m *harness.Member) {
	t.Helper()
	if _, _, got := m.Get("/v1/znodes/app/mode"); got != "strict" {
		t.Errorf("/app/mode on %s = %q, want the seed's value, strict", m.Name, got)
	}
	if status := m.Status("/v1/znodes/colour"); status != http.StatusNotFound {
		t.Errorf("reading the old data on %s returned status %d, want 404", m.Name, status)
	}
}

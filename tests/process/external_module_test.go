package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// elsewhere is a folder outside the checkout, with Go's own folders and a host that serves a local git repository.
type elsewhere struct {
	t       *testing.T
	folder  string
	environ []string
}

const gitHost = "git.example/team/"

func newElsewhere(t *testing.T) *elsewhere {
	t.Helper()
	modules, err := exec.Command("go", "env", "GOMODCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	environ := append(os.Environ(), harness.GoEnv()...)
	environ = append(environ,
		"GOMODCACHE="+filepath.Join(folder, "modules"), "GOBIN="+filepath.Join(folder, "bin"),
		"GOFLAGS=-modcacherw "+harness.GoFlags, "GOWORK=off", "GOGC=400",
		// Other modules are here already, and were compared with their sums then.
		"GOPROXY=file://"+filepath.Join(strings.TrimSpace(string(modules)), "cache", "download"), "GOSUMDB=off",
		"GOPRIVATE="+strings.TrimSuffix(gitHost, "/team/"),
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+folder+"/.insteadOf", "GIT_CONFIG_VALUE_0=https://"+gitHost,
		"GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@b.example", "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@b.example",
	)
	return &elsewhere{t: t, folder: folder, environ: environ}
}

// run runs a program in a folder below it and gives what it prints.
func (e *elsewhere) run(dir, program string, args ...string) string {
	e.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = filepath.Join(e.folder, dir), e.environ
	out, err := cmd.CombinedOutput()
	if err != nil {
		e.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// publish makes a folder below it a repository with one commit and a tag.
func (e *elsewhere) publish(dir string) {
	e.t.Helper()
	e.run(dir, "git", "init", "--quiet", "--initial-branch=main")
	e.run(dir, "git", "add", "--all", "--force")
	e.run(dir, "git", "commit", "--quiet", "--message=all")
	e.run(dir, "git", "tag", "v1.2.3")
}

// The lines of the manual make a program in a module of its own that uses the client, wherever the repository lies.
func TestAGoProgramElsewhereUsesTheClient(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	e := newElsewhere(t)
	copySources(t, bin.Root, filepath.Join(e.folder, "holt"))
	e.publish("holt")
	if err := os.Mkdir(filepath.Join(e.folder, "hello"), 0o755); err != nil {
		t.Fatal(err)
	}
	_, lines, ok := strings.Cut(readFile(t, "docs/go-client.md"), "```sh\n")
	if !ok {
		t.Fatal("the manual has no lines for go.mod")
	}
	lines, _, _ = strings.Cut(lines, "```")
	e.run("hello", "sh", "-ec", strings.ReplaceAll(lines, "HOST/PATH", gitHost+"holt.git"))

	m := bin.NewMember(t, "alone").Start().Ready()
	if _, err := m.Client().Create(t.Context(), "/colour", []byte("green"), client.Persistent); err != nil {
		t.Fatal(err)
	}
	writeProgram(t, strings.ReplaceAll(readFile(t, "docs/tutorial.md"), "127.0.0.1:7070", m.HTTPAddr), filepath.Join(e.folder, "hello", "cmd"))
	if out := e.run("hello", "go", "run", "./cmd"); out != "was green - changed: true\n" {
		t.Errorf("the tutorial's program printed %q", out)
	}
}

// After make module has renamed the module to a repository URL, go install builds holt from that URL.
func TestHoltIsInstalledFromAnAddress(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	e := newElsewhere(t)
	copySources(t, bin.Root, filepath.Join(e.folder, "sources"))
	e.publish("sources")
	e.run("sources", "make", "module", "NAME="+gitHost+"holt.git", "TO=../holt")
	e.publish("holt")
	const program = gitHost + "holt.git/cmd/holt@v1.2.3"
	e.run(".", "go", "install", program)
	if out := e.run(".", filepath.Join("bin", "holt"), "version"); !strings.HasPrefix(out, "holt v1.2.3 ") {
		t.Errorf("holt version: %q", out)
	}
}

// What the page on the client shows of Go stands in the package's examples, which run.
func TestTheGoOfTheManualIsInTheExamples(t *testing.T) {
	examples := unindented(readFile(t, "httpapi/client/example_test.go") + readFile(t, "httpapi/client/recipes/example_test.go") +
		readFile(t, "cmd/holt/demo/worker.go") + readFile(t, "cmd/holt/demo/master.go")) // which the demonstration runs
	pages := readFile(t, "docs/go-client.md") + readFile(t, "docs/locks.md") + readFile(t, "docs/recipes.md") + readFile(t, "docs/queues.md")
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(pages, -1)
	if len(blocks) < 5 {
		t.Fatalf("only %d pieces of Go", len(blocks))
	}
	for _, block := range blocks {
		if !strings.Contains(examples, unindented(block[1])) {
			t.Errorf("no example has\n%s", block[1])
		}
	}
}

// unindented is Go without the space before each line.
func unindented(text string) string {
	return regexp.MustCompile(`(?m)^\s+`).ReplaceAllString(text, "")
}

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

// externalWorkspace is a directory outside the checkout with its own module cache and GOBIN. Git maps gitHost to the
// repositories in it.
type externalWorkspace struct {
	t       *testing.T
	root    string
	environ []string
}

const gitHost = "git.example/team/"

func newExternalWorkspace(t *testing.T) *externalWorkspace {
	t.Helper()
	modules, err := exec.Command("go", "env", "GOMODCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	environ := append(os.Environ(), harness.GoEnv()...)
	environ = append(environ,
		"GOMODCACHE="+filepath.Join(root, "modules"), "GOBIN="+filepath.Join(root, "bin"),
		"GOFLAGS=-modcacherw "+harness.GoFlags, "GOWORK=off", "GOGC=400",
		// Dependencies come from the local module cache, which has already verified their checksums.
		"GOPROXY=file://"+filepath.Join(strings.TrimSpace(string(modules)), "cache", "download"), "GOSUMDB=off",
		"GOPRIVATE="+strings.TrimSuffix(gitHost, "/team/"),
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+root+"/.insteadOf", "GIT_CONFIG_VALUE_0=https://"+gitHost,
		"GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@b.example", "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@b.example",
	)
	return &externalWorkspace{t: t, root: root, environ: environ}
}

// run runs a program in a subdirectory of the workspace and returns its output.
func (e *externalWorkspace) run(dir, program string, args ...string) string {
	e.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = filepath.Join(e.root, dir), e.environ
	out, err := cmd.CombinedOutput()
	if err != nil {
		e.t.Fatalf("%s failed: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// publish turns a subdirectory into a git repository with one commit, tagged v1.2.3.
func (e *externalWorkspace) publish(dir string) {
	e.t.Helper()
	e.run(dir, "git", "init", "--quiet", "--initial-branch=main")
	e.run(dir, "git", "add", "--all", "--force")
	e.run(dir, "git", "commit", "--quiet", "--message=all")
	e.run(dir, "git", "tag", "v1.2.3")
}

// The commands in docs/guides/go.md set up a separate module that fetches holt from a git host. The page's program
// runs in that module.
func TestAnExternalModuleCanUseTheGoClient(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	e := newExternalWorkspace(t)
	copySources(t, bin.Root, filepath.Join(e.root, "holt"))
	e.publish("holt")
	if err := os.Mkdir(filepath.Join(e.root, "hello"), 0o755); err != nil {
		t.Fatal(err)
	}
	_, lines, ok := strings.Cut(readFile(t, "docs/guides/go.md"), "```sh\n")
	if !ok {
		t.Fatal("the manual has no lines for go.mod")
	}
	lines, _, _ = strings.Cut(lines, "```")
	e.run("hello", "sh", "-ec", strings.ReplaceAll(lines, "HOST/PATH", gitHost+"holt.git"))

	m := bin.NewMember(t, "alone").Start().Ready()
	if _, err := m.Client().Create(t.Context(), "/colour", []byte("green"), client.Persistent); err != nil {
		t.Fatal(err)
	}
	writeProgram(t, strings.ReplaceAll(readFile(t, "docs/guides/go.md"), "127.0.0.1:7070", m.HTTPAddr), filepath.Join(e.root, "hello", "cmd"))
	if out := e.run("hello", "go", "run", "./cmd"); out != "was green - changed: true\n" {
		t.Errorf("the page's program printed %q, want it to report that it changed the value green", out)
	}
}

// After make module has renamed the module to a repository URL, go install builds holt from that URL.
func TestHoltIsInstalledFromAnAddress(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	e := newExternalWorkspace(t)
	copySources(t, bin.Root, filepath.Join(e.root, "sources"))
	e.publish("sources")
	e.run("sources", "make", "module", "NAME="+gitHost+"holt.git", "TO=../holt")
	e.publish("holt")
	const program = gitHost + "holt.git/cmd/holt@v1.2.3"
	e.run(".", "go", "install", program)
	if out := e.run(".", filepath.Join("bin", "holt"), "version"); !strings.HasPrefix(out, "holt v1.2.3 ") {
		t.Errorf("holt version printed %q, want version v1.2.3", out)
	}
}

// Every Go snippet in the manual also appears in an example or in the demo, which other tests run. A complete program is
// no snippet, and TestAnExternalModuleCanUseTheGoClient runs it.
func TestTheManualsGoSnippetsAppearInExamples(t *testing.T) {
	examples := unindented(readFile(t, "httpapi/client/example_test.go") + readFile(t, "httpapi/client/recipes/example_test.go") +
		readFile(t, "cmd/holt/internal/demo/worker.go") + readFile(t, "cmd/holt/internal/demo/master.go"))
	var pages strings.Builder
	for _, name := range manualPages(t) {
		pages.WriteString(readFile(t, "docs/"+name))
	}
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(pages.String(), -1)
	if len(blocks) < 5 {
		t.Fatalf("found %d Go blocks in the manual, want at least 5", len(blocks))
	}
	for _, block := range blocks {
		if !strings.HasPrefix(block[1], "package main") && !strings.Contains(examples, unindented(block[1])) {
			t.Errorf("no example contains this block of the manual:\n%s", block[1])
		}
	}
}

// unindented removes indentation and blank lines.
func unindented(text string) string {
	return regexp.MustCompile(`(?m)^\s+`).ReplaceAllString(text, "")
}

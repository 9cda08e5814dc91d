// Package mutations shows that the tests guard the guarantees. It applies deliberate faults to the source, one at a
// time, without changing the working tree, and expects a particular test to catch each. "make mutate" runs it.
package mutations

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/build"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"holt/tests/tier"
)

const repository = "../.."

// A mutation replaces a snippet that occurs exactly once in the source of a package, or in a file that is not Go.
type mutation struct {
	name     string
	pkg      string
	file     string // the file to change instead of pkg, from the root of the repository
	old, new string
	test     string // the test that must fail
	testPkg  string // the package of that test, if it is not pkg
}

var (
	errStale    = errors.New("the mutation no longer applies")
	errControl  = errors.New("the test does not pass without the mutation")
	errBuild    = errors.New("the mutation does not compile")
	errSurvived = errors.New("the mutation survived")
)

// compileError matches the messages of TypeScript, JavaScript and Python, which are compiled only while a test runs.
var compileError = regexp.MustCompile(`: error TS\d+|SyntaxError|IndentationError`)

// apply returns the path of the file that contains the snippet, and its mutated source.
func (m mutation) apply(root string) (path, mutated string, err error) {
	dir, err := filepath.Abs(filepath.Join(root, m.pkg))
	if err != nil {
		return "", "", err
	}
	names := []string{m.file}
	if m.file == "" {
		pkg, err := build.ImportDir(dir, 0)
		if err != nil {
			return "", "", fmt.Errorf("%w: %w", errStale, err)
		}
		names = pkg.GoFiles
	}
	count := 0
	for _, name := range names {
		source, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return "", "", fmt.Errorf("%w: %w", errStale, err)
		}
		if n := strings.Count(string(source), m.old); n > 0 {
			count += n
			path, mutated = filepath.Join(dir, name), strings.Replace(string(source), m.old, m.new, 1)
		}
	}
	if count != 1 {
		return "", "", fmt.Errorf("%w: %s contains %q %d times, want once", errStale, cmp.Or(m.file, m.pkg), m.old, count)
	}
	return path, mutated, nil
}

// verify returns nil if the test passes without the mutation and fails with it. It keeps its files in scratch.
func (m mutation) verify(root, scratch string) error {
	if m.file != "" { // An overlay does not reach the files that a test reads.
		copied := filepath.Join(scratch, "tree")
		if err := copyWorkingTree(root, copied); err != nil {
			return err
		}
		root = copied
	}
	path, mutated, err := m.apply(root)
	if err != nil {
		return err
	}
	if err := m.checkControl(m.runTest(root)); err != nil {
		return err
	}
	var env []string
	if m.file != "" {
		err = writeWithin(root, m.file, mutated)
	} else {
		env, err = writeOverlay(scratch, map[string]string{path: mutated})
	}
	if err != nil {
		return err
	}
	return m.checkCaught(m.runTest(root, env...))
}

// checkControl returns nil if the result of a run without the mutation shows that the test passed.
func (m mutation) checkControl(out string, err error) error {
	if err != nil || !strings.Contains(out, "--- PASS: "+m.test+" ") {
		return fmt.Errorf("%w:\n%s", errControl, out)
	}
	return nil
}

// checkCaught returns nil if the result of a run with the mutation shows that the test failed.
func (m mutation) checkCaught(out string, err error) error {
	switch {
	case err == nil:
		return errSurvived
	case !strings.Contains(out, "=== RUN") || m.file != "" && compileError.MatchString(out):
		return fmt.Errorf("%w:\n%s", errBuild, out)
	case strings.Contains(out, "--- FAIL: "+m.test+" "):
		return nil
	}
	return fmt.Errorf("the test crashed or hung instead of failing:\n%s", out)
}

// writeOverlay returns the environment in which Go compiles the texts in files instead of the files at their paths.
func writeOverlay(scratch string, files map[string]string) ([]string, error) {
	sources := map[string]string{}
	for path, text := range files {
		sources[path] = filepath.Join(scratch, fmt.Sprintf("%d-%s", len(sources), filepath.Base(path)))
		if err := os.WriteFile(sources[path], []byte(text), 0o600); err != nil {
			return nil, err
		}
	}
	overlay := filepath.Join(scratch, "overlay.json")
	replacements, err := json.Marshal(map[string]any{"Replace": sources})
	err = errors.Join(err, os.WriteFile(overlay, replacements, 0o600))
	// In GOFLAGS, the overlay also reaches the binary that a black-box test builds.
	return []string{"GOFLAGS=" + os.Getenv("GOFLAGS") + " '-overlay=" + overlay + "'"}, err
}

// writeWithin replaces a file, unless a link leads out of dir and thus into the real working tree.
func writeWithin(dir, name, text string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	return errors.Join(root.WriteFile(name, []byte(text), 0o600), root.Close())
}

// copyWorkingTree copies the sources to a new directory, and links the ignored files, such as the installed tools.
func copyWorkingTree(root, dir string) error {
	const script = `
		mkdir "$1"
		git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read --files-from - | tar -x -C "$1"
		git ls-files -z --others --ignored --exclude-standard --directory | while read -r -d '' name; do
			[ -e "$1/$name" ] || [ ! -d "$1/$(dirname "$name")" ] || ln -sT "$PWD/$name" "$1/${name%/}"
		done`
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", script, "bash", dir)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot copy the working tree: %w\n%s", err, out)
	}
	return nil
}

// testDir returns the directory of the test, from the root of the repository.
func (m mutation) testDir() string {
	return cmp.Or(m.testPkg, m.pkg)
}

// testEnvironment selects the same tests as .ci/run does, so a long test cannot catch a mutation.
func testEnvironment(env ...string) []string {
	return slices.Concat(os.Environ(), []string{"HOLT_TEST_LONG=", "HOLT_TEST_INTEGRATION=1"}, env)
}

// runTest compiles and runs the test.
func (m mutation) runTest(root string, env ...string) (string, error) {
	cmd := exec.Command("go", "test", "-vet=off", "-count=1", "-v", "-run=^"+m.test+"$", "./"+m.testDir())
	cmd.Dir, cmd.Env = root, testEnvironment(env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// The snippet that each mutation replaces must still occur in its source. The test compiles nothing, so it reports outdated
// snippets at once.
func TestEveryMutationApplies(t *testing.T) {
	for _, list := range faults {
		for _, m := range list {
			if _, _, err := m.apply(repository); err != nil {
				t.Errorf("applying the mutation %q: %v", m.name, err)
			}
		}
	}
}

func TestEveryMutationNamesAnExistingTest(t *testing.T) {
	sources := map[string]string{} // the text of the test files, by package
	for _, m := range slices.Concat(slices.Collect(maps.Values(faults))...) {
		pkg := m.testDir()
		if sources[pkg] == "" {
			files, _ := filepath.Glob(filepath.Join(repository, pkg, "*_test.go")) // The pattern is valid.
			for _, file := range files {
				text, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				sources[pkg] += string(text)
			}
		}
		if function, _, _ := strings.Cut(m.test, "/"); !strings.Contains(sources[pkg], "func "+function+"(") {
			t.Errorf("the mutation %q names %s, which %s does not have", m.name, m.test, pkg)
		}
	}
}

func TestEverySectionOfTheGuaranteesHasAMutation(t *testing.T) {
	tier.Long(t)
	page, err := os.ReadFile(filepath.Join(repository, "docs/reference/guarantees.md"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.SplitSeq(string(page), "\n") {
		if section, ok := strings.CutPrefix(line, "## "); ok && len(faults[section]) == 0 {
			t.Errorf("the section %q has no mutation", section)
		}
	}
}

func TestOnlyAFailingTestCountsAsCatchingAMutation(t *testing.T) {
	tier.Long(t)
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{
		"go.mod":    {Data: []byte("module m")},
		"m.go":      {Data: []byte("package m; var tested, untested = 1, 2")},
		"m_test.go": {Data: []byte(`package m; import "testing"; func TestOne(t *testing.T) { if tested != 1 { t.Fail() } }`)},
		"m.txt":     {Data: []byte("12")},
		"file_test.go": {Data: []byte(`package m; import ("os"; "testing")
			func TestFile(t *testing.T) { if b, _ := os.ReadFile("m.txt"); b[0] != '1' { t.Fatal(string(b)) } }`)},
		".gitignore":      {Data: []byte("*.out")},
		"old/ignored.out": {Data: []byte("1")},
	}); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("git", "init", "--quiet", root).CombinedOutput(); err != nil {
		t.Fatalf("git init: %v\n%s", err, out)
	}
	for m, want := range map[mutation]error{
		{old: "1", new: "3", test: "TestOne"}:      nil,
		{old: "2", new: "3", test: "TestOne"}:      errSurvived,
		{old: "1", new: "x", test: "TestOne"}:      errBuild,
		{old: "4", new: "3", test: "TestOne"}:      errStale,
		{old: "tested", new: "x", test: "TestOne"}: errStale,
		{old: "1", new: "3", test: "TestRenamed"}:  errControl,

		{file: "m.txt", old: "1", new: "3", test: "TestFile"}:           nil,
		{file: "m.txt", old: "2", new: "3", test: "TestFile"}:           errSurvived,
		{file: "m.txt", old: "1", new: "SyntaxError", test: "TestFile"}: errBuild,
		{file: "renamed.txt", old: "1", new: "3", test: "TestFile"}:     errStale,
	} {
		if err := m.verify(root, t.TempDir()); !errors.Is(err, want) {
			t.Errorf("verify(%+v) = %v, want %v", m, err, want)
		}
	}
	ignored := mutation{file: "old/ignored.out", old: "1", new: "3", test: "TestFile"}
	verdict := ignored.verify(root, t.TempDir())
	if text, err := os.ReadFile(filepath.Join(root, ignored.file)); verdict == nil || string(text) != "1" {
		t.Errorf("verify(%+v) = %v and left %q, %v; want an error and an unchanged file", ignored, verdict, text, err)
	}
}

// For each mutation, which is a deliberate fault in the source, the test that it names passes without the fault and fails
// with it.
func TestEveryMutationIsCaught(t *testing.T) {
	tier.Long(t)
	var all []mutation
	for _, section := range slices.Sorted(maps.Keys(faults)) {
		all = append(all, faults[section]...)
	}
	together, err := combine(repository, t.TempDir(), all)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range all {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			err := together.verify(m)
			if errors.Is(err, errNotCombined) || errors.Is(err, errSurvived) {
				err = m.verify(repository, t.TempDir())
			}
			if err != nil {
				t.Errorf("checking that %s catches the mutation: %v", m.test, err)
			}
		})
	}
}

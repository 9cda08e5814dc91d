package process

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holt/tests/tier"
	"holt/tests/tour"
)

// tourTime limits the README's tour, which includes building holt.
const tourTime = 8 * time.Minute

// The README's first command builds and starts holt in a checkout, and its examples then print the output shown.
func TestTheTourOfTheReadme(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	checkout := filepath.Join(t.TempDir(), "holt")
	copySources(t, bin.Root, checkout)
	readme := readFile(t, "README.md")
	start := regexp.MustCompile(`(?m)^(make build) && (\./holt serve)$`).FindStringSubmatch(readme)
	if start == nil {
		t.Fatal("the README has no command that builds and starts holt")
	}
	steps := tour.Steps(readme)
	if len(steps) < 4 {
		t.Fatalf("the README has %d commands, want at least 4", len(steps))
	}
	runExamples(t, "README.md", checkout, start[1]+" || exit\n"+startMember(t, start[2]), steps, tourTime)
}

func TestTheReadmeTourWorksInZsh(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	setUp := fmt.Sprintf("ln -s %q holt\n", bin.Path) + startMember(t, "./holt serve")
	runExamplesInZsh(t, "README.md", t.TempDir(), setUp, tour.Steps(readFile(t, "README.md")), examplesTime)
}

// writeProgram writes the first Go block of a page to dir/main.go, if that block is a complete program.
func writeProgram(t *testing.T, page, dir string) {
	t.Helper()
	_, program, ok := strings.Cut(page, "\n```go\n")
	if !ok {
		return
	}
	program, _, _ = strings.Cut(program, "\n```")
	if !strings.HasPrefix(program, "package main") {
		return
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "main.go"), []byte(program+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

// copySources copies the working tree, except .git and the files that git ignores.
func copySources(t *testing.T, from, to string) {
	t.Helper()
	walkSources(t, from, func(name string, d fs.DirEntry) error {
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o755)
		}
		b, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, name), b, 0o644)
	})
}

// walkSources calls visit with the relative path of each source file and directory in a working tree.
func walkSources(t *testing.T, from string, visit func(name string, d fs.DirEntry) error) {
	t.Helper()
	skip := map[string]bool{".git": true, ".cache": true, "holt-data": true, "bin": true, "dist": true, "holt": true, "holt.log": true}
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		switch {
		case (skip[rel] || d.Name() == "node_modules" || filepath.Ext(rel) == ".egg-info") && d.IsDir():
			return filepath.SkipDir
		case skip[rel], !d.IsDir() && !d.Type().IsRegular():
			return nil
		}
		return visit(rel, d)
	})
	if err != nil {
		t.Fatal(err)
	}
}

package tests

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/tour"
)

// tourTime bounds the whole tour; it builds the program from nothing, as a newcomer does.
const tourTime = 8 * time.Minute

// The pages that show commands with what they print, each a tour of its own through one checkout.
func TestTheToursOfTheManual(t *testing.T) {
	t.Parallel()
	clone := filepath.Join(t.TempDir(), "holt")
	copySources(t, bin.Root, clone)
	build := exec.Command("go", "build", "-o", os.DevNull, "./cmd/holt")
	build.Dir, build.Env = clone, append(os.Environ(), harness.GoEnv()...)
	if out, err := build.CombinedOutput(); err != nil { // the tours would wait for their server for long
		t.Fatalf("building holt: %v\n%s", err, out)
	}
	for _, page := range []string{"README.md", "docs/tutorial.md", "docs/writes.md", "docs/locks.md", "docs/recipes.md"} {
		t.Run(page, func(t *testing.T) {
			text := readFile(t, page)
			steps, err := tour.Steps(text, 1)
			if err != nil {
				t.Fatal(err)
			}
			if len(steps) < 10 {
				t.Fatalf("%d commands: that is no tour", len(steps))
			}
			writeProgram(t, text, filepath.Join(clone, "hello"))
			log := harness.NewLog(t, page)
			shell := bin.Shell(t, log, clone, tour.Script(steps))
			if code := shell.Exit(tourTime); code == 99 {
				t.Fatal("the shell's own network could not be made")
			}
			for _, fault := range tour.Compare(steps, log.String()) {
				t.Errorf("%s, %s", page, fault)
			}
			t.Logf("%d commands, as printed", len(steps))
		})
	}
}

// writeProgram puts the Go program that a page shows, if it does, where the page says.
func writeProgram(t *testing.T, page, dir string) {
	t.Helper()
	_, program, ok := strings.Cut(page, "\n```go\n")
	if !ok {
		return
	}
	program, _, _ = strings.Cut(program, "\n```")
	if !strings.HasPrefix(program, "package main") {
		return // only a piece of one
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "main.go"), []byte(program+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

// copySources copies the repository as it is, without what git ignores or keeps for itself.
func copySources(t *testing.T, from, to string) {
	t.Helper()
	skip := map[string]bool{".git": true, ".cache": true, "holt-data": true, "bin": true, "dist": true, "holt": true, "holt.log": true,
		"tests/npm/node_modules": true, "web/codemirror/node_modules": true}
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		switch {
		case skip[rel] && d.IsDir():
			return filepath.SkipDir
		case skip[rel]:
			return nil
		case d.IsDir():
			return os.MkdirAll(filepath.Join(to, rel), 0o755)
		case !d.Type().IsRegular():
			return nil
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

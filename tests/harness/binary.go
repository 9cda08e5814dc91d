package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
)

// Binary is a holt executable. It starts the processes that the tests use.
type Binary struct {
	Path string // path of the executable
	Root string // repository root, or "" for an installed executable

	dir   string        // temporary directory that Close removes, or "" if there is none
	hosts atomic.Uint32 // number of loopback addresses allocated
}

// Build compiles holt into a new temporary directory, which Close removes. It inherits GOFLAGS, so it reuses the packages
// that were compiled for the tests.
func Build() (*Binary, error) {
	root, err := FindRoot()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "holt-black-box-")
	if err != nil {
		return nil, err
	}
	b := Installed(filepath.Join(dir, "holt"))
	b.Root, b.dir = root, dir
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", b.Path, "./cmd/holt")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return nil, errors.Join(fmt.Errorf("building holt: %w\n%s", err, out), b.Close())
	}
	return b, nil
}

// Installed returns a Binary for the existing executable at path. Close does not remove the file.
func Installed(path string) *Binary {
	discardIgnoredSignals()
	return &Binary{Path: path}
}

// Command returns an unstarted command that runs holt with args and is killed when ctx ends. Its Env is the test's
// environment without the HOLT_ variables, so that a developer's own endpoints and credentials do not affect the test.
func (b *Binary) Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, b.Path, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "HOLT_") })
	return cmd
}

// GoFlags matches the build flags in the Makefile. Only the first two affect the compiler.
const GoFlags = "-trimpath -gcflags=all=-dwarf=false -ldflags=-w -buildvcs=false"

// GoEnv returns the environment variables that let the unit tests, the black-box tests, the documentation examples and
// the image share a build cache, so that each package is compiled only once.
func GoEnv() []string { return []string{"GOFLAGS=" + GoFlags, "CGO_ENABLED=0"} }

// Close removes the files that Build created. No process may be started afterward.
func (b *Binary) Close() error {
	return os.RemoveAll(b.dir)
}

// discardIgnoredSignals replaces ignored signals, as under "nohup make test &", with a handler that discards them. Every
// child would inherit an ignored signal, whereas one that has a handler is reset.
func discardIgnoredSignals() {
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
}

// FindRoot returns the nearest directory at or above the working directory that contains a go.mod file.
func FindRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		up := filepath.Dir(dir)
		if up == dir {
			return "", fmt.Errorf("no go.mod above the working directory")
		}
		dir = up
	}
}

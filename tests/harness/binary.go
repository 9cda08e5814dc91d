package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync/atomic"
)

// Binary is the built program, and what starts it.
type Binary struct {
	Path string // of the program
	Root string // of the repository; "" where it was installed

	dir    string // its own, which goes with it; "": none
	starts chan func()
	hosts  atomic.Uint32 // addresses given to members
}

// Build builds the program into a folder of its own below the system's temporary one. Close removes it.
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
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", b.Path, "./cmd/holt")
	build.Dir, build.Env = root, append(os.Environ(), GoEnv()...)
	if out, err := build.CombinedOutput(); err != nil {
		return nil, errors.Join(fmt.Errorf("building holt: %w\n%s", err, out), b.Close())
	}
	return b, nil
}

// Installed is the program at a path, which Close leaves there.
func Installed(path string) *Binary {
	b := &Binary{Path: path, starts: make(chan func())}
	go b.starter()
	return b
}

// GoFlags are those of the Makefile: the Dockerfile's, and nothing for debuggers.
const GoFlags = "-trimpath -buildvcs=false -gcflags=all=-dwarf=false -ldflags=-w"

// GoEnv are variables by which each package is compiled once for the tests, the stories, the tours of the manual and the image.
func GoEnv() []string { return []string{"GOFLAGS=" + GoFlags, "CGO_ENABLED=0"} }

// Close removes what Build built. No process may be started any more.
func (b *Binary) Close() error {
	close(b.starts)
	return os.RemoveAll(b.dir)
}

// starter starts all processes on one thread that lives as long as this process: the kernel sends Pdeathsig when the
// thread that started a child ends, not when the process does.
func (b *Binary) starter() {
	runtime.LockOSThread()
	for start := range b.starts {
		start()
	}
}

// start is cmd.Start on the starter's thread.
func (b *Binary) start(cmd *exec.Cmd) error {
	result := make(chan error, 1)
	b.starts <- func() { result <- cmd.Start() }
	return <-result
}

// FindRoot is the nearest folder upwards from the working folder that has a go.mod.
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
			return "", fmt.Errorf("no go.mod above the working folder")
		}
		dir = up
	}
}

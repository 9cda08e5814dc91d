package engine

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"holt/tests/harness"
)

const (
	// startTime limits how long the engine may take to start responding.
	startTime = 60 * time.Second
	// stopTime limits how long the engine may take to exit.
	stopTime = 60 * time.Second
	// commandTime limits one docker or docker-compose command, including an image build.
	commandTime = 10 * time.Minute
	// shownLog is the number of bytes at the end of the engine's log that are shown when the engine fails.
	shownLog = 8 << 10
)

// Engine is a running Docker engine.
type Engine struct {
	// Root is the root directory of the repository.
	Root string

	dir     string
	env     []string
	dockerd *exec.Cmd
	ended   chan struct{} // closed when dockerd has exited
}

// runInside starts the engine in the current namespaces, calls run and stops the engine. It returns the exit status.
func runInside(dir string, run func(*Engine) int) int {
	e, err := start(dir)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	code := 1
	if err := e.importBase(); err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = run(e)
	}
	if err := e.stop(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = max(code, 1)
	}
	return code
}

func start(dir string) (*Engine, error) {
	root, err := harness.FindRoot()
	if err != nil {
		return nil, err
	}
	socket := "unix://" + filepath.Join(dir, "docker.sock")
	e := &Engine{Root: root, dir: dir, ended: make(chan struct{})}
	e.env = append(e.env, "PATH="+os.Getenv("PATH"), "HOME="+dir, "DOCKER_CONFIG="+filepath.Join(dir, "client"), "DOCKER_HOST="+socket,
		"COMPOSE_PROJECT_NAME="+Project)
	config := filepath.Join(dir, "daemon.json")
	if err := os.WriteFile(config, []byte("{}"), 0o600); err != nil {
		return nil, err
	}
	log, err := os.Create(e.logFile())
	if err != nil {
		return nil, err
	}
	defer log.Close()
	e.dockerd = exec.Command("dockerd", "--host="+socket, "--config-file="+config, "--data-root="+filepath.Join(dir, "data"),
		"--exec-root="+filepath.Join(dir, "run"), "--pidfile="+filepath.Join(dir, "docker.pid"), "--storage-driver=overlay2",
		"--exec-opt=native.cgroupdriver=cgroupfs", "--cgroup-parent=/"+filepath.Base(dir))
	e.dockerd.Env = append(os.Environ(), "HOME="+dir)
	e.dockerd.Stdout, e.dockerd.Stderr = log, log
	if err := e.dockerd.Start(); err != nil {
		return nil, err
	}
	go func() {
		_ = e.dockerd.Wait() // The log explains why dockerd exited.
		close(e.ended)
	}()
	return e, e.await()
}

// await waits until the engine responds.
func (e *Engine) await() error {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(startTime)
	for {
		_, err := e.Docker("version")
		if err == nil {
			return nil
		}
		select {
		case <-e.ended:
			return fmt.Errorf("the engine exited; its log ends with:\n%s", e.logTail())
		case <-deadline:
			return fmt.Errorf("the engine did not respond within %v: %w; its log ends with:\n%s", startTime, err, e.logTail())
		case <-tick.C:
		}
	}
}

// stop shuts down the engine. Any remaining containers are killed when the namespaces are destroyed.
func (e *Engine) stop() error {
	if err := e.dockerd.Process.Signal(os.Interrupt); err != nil {
		return fmt.Errorf("stopping the engine: %w; its log ends with:\n%s", err, e.logTail())
	}
	select {
	case <-e.ended:
		return nil
	case <-time.After(stopTime):
		return fmt.Errorf("the engine did not exit within %v; its log ends with:\n%s", stopTime, e.logTail())
	}
}

func (e *Engine) logFile() string { return filepath.Join(e.dir, "dockerd.log") }

// logTail returns the end of the engine's log.
func (e *Engine) logTail() string {
	b, err := os.ReadFile(e.logFile())
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-shownLog):])
}

// Docker runs a docker command in the repository and returns its standard output without trailing newlines. If the
// command fails, the error includes all of its output.
func (e *Engine) Docker(args ...string) (string, error) { return e.run(nil, "docker", args...) }

// Shell is like Docker for a bash script that runs in dir.
func (e *Engine) Shell(dir, script string) (string, error) {
	return e.run(nil, "bash", "-c", `cd "$1" || exit; `+script, "bash", dir)
}

// run runs a command with the additional environment variables in env.
func (e *Engine) run(env []string, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), commandTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env = e.Root, append(append([]string{}, e.env...), env...)
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, out.String(), stderr.String())
	}
	return strings.TrimRight(out.String(), "\n"), nil
}

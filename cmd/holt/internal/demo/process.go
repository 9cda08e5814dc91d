//go:build !windows

package demo

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
)

// process is a child process that runs the holt binary.
type process struct {
	name  string
	cmd   *exec.Cmd
	ended chan struct{} // closed when the process has exited
}

// starter starts processes from one long-lived OS thread, because Linux sends the parent-death signal when the parent
// thread exits.
type starter chan func()

func newStarter() starter {
	s := make(starter)
	go func() {
		runtime.LockOSThread()
		for start := range s {
			start()
		}
	}()
	return s
}

// start runs program with the given arguments and additional environment variables, and calls onLine for each line of
// its output.
func (s starter) start(program, name string, args, env []string, onLine func(line string)) (*process, error) {
	p := &process{name: name, cmd: exec.Command(program, args...), ended: make(chan struct{})}
	p.cmd.Env, p.cmd.SysProcAttr = append(environment(), env...), childAttrs()
	output, out := io.Pipe()
	p.cmd.Stdout, p.cmd.Stderr = out, out
	begun := make(chan error)
	s <- func() { begun <- p.cmd.Start() }
	if err := <-begun; err != nil {
		return nil, fmt.Errorf("starting %s: %w", name, err)
	}
	go func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			onLine(lines.Text())
		}
		_, _ = io.Copy(io.Discard, output) // Drain the pipe if a line was too long for the scanner.
	}()
	go func() {
		_ = p.cmd.Wait() // Most processes are killed, so the error is expected.
		out.Close()
		close(p.ended)
	}()
	return p, nil
}

// environment returns this process's environment without the user's HOLT_ variables.
func environment() (env []string) {
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "HOLT_") {
			env = append(env, v)
		}
	}
	return env
}

// kill sends SIGKILL and waits for the process to exit.
func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	<-p.ended
}

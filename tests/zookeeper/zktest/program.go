package zktest

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/needs"
)

// Program is a running program that a test controls through its standard input and output.
type Program struct {
	*harness.Process
	// Log holds the program's standard output and standard error.
	Log *harness.Log

	t      testing.TB
	stdin  *os.File
	stdout harness.Log
	seen   int // bytes of stdout that Expect has consumed
}

// Run starts a program in a new temporary directory. Its environment contains only PATH, HOME and env. The program and
// its children are killed when the test ends, and its output is shown under the given name if the test fails.
func (c *Cluster) Run(name string, env []string, args ...string) *Program {
	c.t.Helper()
	needs.Program(c.t, args[0])
	stdin, sender, err := os.Pipe()
	if err != nil {
		c.t.Fatal(err)
	}
	defer stdin.Close()
	c.t.Cleanup(func() { sender.Close() })
	p := &Program{Log: harness.NewLog(c.t, name), t: c.t, stdin: sender}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = c.t.TempDir()
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + cmd.Dir}, env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, io.MultiWriter(p.Log, &p.stdout), p.Log
	p.Process = c.bin.Contained(c.t, p.Log, cmd)
	return p
}

// Send writes a line to the program's standard input.
func (p *Program) Send(line string) {
	p.t.Helper()
	if _, err := fmt.Fprintln(p.stdin, line); err != nil {
		p.t.Fatalf("sending %q: %v", line, err)
	}
}

// Printed reports whether the program has printed text since the last match of Expect.
func (p *Program) Printed(text string) bool {
	return strings.Contains(p.stdout.String()[p.seen:], text)
}

// Expect waits until the program prints text after the previous match. The program must print less than 1 MiB in total.
func (p *Program) Expect(text string) {
	p.t.Helper()
	p.Await(fmt.Sprintf("the program prints %q", text), func() bool { return p.Printed(text) })
	p.seen += strings.Index(p.stdout.String()[p.seen:], text) + len(text)
}

// Ask sends a line and expects a response.
func (p *Program) Ask(line, response string) {
	p.t.Helper()
	p.Send(line)
	p.Expect(response)
}

// Await waits until done returns true. It fails the test as soon as the program exits before that.
func (p *Program) Await(what string, done func() bool) {
	p.t.Helper()
	harness.Eventually(p.t, Patience, what, func() bool {
		ended := p.Ended()
		if done() {
			return true
		}
		if ended {
			p.t.Fatalf("the program exited with status %d while the test waited until %s", p.Exit(Patience), what)
		}
		return false
	})
}

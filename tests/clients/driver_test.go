package clients

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
)

// A driver is a process that uses one client. Its arguments are the endpoints, the timeout of calls and the timeout of
// sessions, in milliseconds. It runs each line of its input concurrently, as one of these commands:
//
//	session PATH   creates an ephemeral znode. Prints "session", and "expired" if the session is lost.
//	watch PATH     watches a subtree. Prints "watching", "created PATH" for each new znode, and "reset".
//	append PATH    creates a sequential child. Prints "appended PATH".
//	submit KEY     creates a sequential child of /submitted, with a generated key if KEY is "new". Prints "submitted",
//	               or "unsettled KEY" after an unknown outcome.
//	get PATH       prints "got DATA".
//	write PATH     appends children with the data 0, 1, 2 and so on until "stop", and reads each one back. Prints
//	               "wrote N PATH" or "unknown N" for each, "stale N" if the read misses it, and finally "stopped".
//	lock PATH      acquires a lock. Prints "held TOKEN", and "lost TIME REASON" when it learns that the lock is lost.
//	held           prints "holding true" or "holding false" for that lock.
//	release PATH   acquires a lock in a session that stays open, and releases it. Prints "released", even after an error.
//	contend PATH   acquires and releases a lock until "stop". Prints "hold TOKEN START END" for each time in which it
//	               believed that it held the lock, and finally "stopped".
//	live PATH      follows a value. Prints "value DATA current" or "value DATA stale" whenever that changes.
//	document PATH  is like live for the number under the key a. Its parser prints "parsed A B", or "failed A B" if a and b differ.
//	many PATH      follows each child as a value. Prints "following", and "updated" once each has its path as its data.
//	               Only clients that share streams need this command.
//	register PATH  keeps a registration. Prints "registered".
//	elect PATH     waits as a standby. Prints "elected TOKEN START END" and steps down. Its data is the language.
//	lead PATH      is like lock for an election. Only asyncio needs this command.
//	leader PATH    follows an election. Prints "leader TOKEN DATA" for each leader, with 0 and no data if there is none.
//	members PATH   follows a group. Prints "members NAME=DATA ..." whenever it changes.
//	events PATH    watches a subtree. Prints "subscribed", and then "event ZXID TYPE PATH DATA" or "event ZXID reset".
//	               TYPE is created, changed or deleted, and DATA is "?" if the event has none.
//	put PATH DATA  creates a znode or replaces its data. Prints "done", as the next five commands do.
//	remove PATH    deletes a znode.
//	join PATH      creates an ephemeral znode in a new session.
//	leave          closes that session.
//	echo PATH      follows a value, whose parser writes each version to PATH-echo.
//	follow PATH    follows PATH/group as members, PATH/value as a value, and the key a of PATH/document.
//	peek KIND      prints "shown" and the current group, value or document of follow. A group has the form of members.
//	fresh KIND     is like peek, after catching up.
//	step KIND      is like peek, for the next step of one iteration. Go waits for a change and catches up.
//	first KIND     is like step for a new iteration. Go only peeks.
//	hurry KIND     is like fresh with a time limit of 100 ms. Prints "late" if it expires.
//	attempt PATH   waits 3 s for a lock that stays busy. Prints "late".
//	take PATH      waits for an item of a queue. Prints "took". Only the command line needs this command.
//	handle PATH    prints "handled DATA" from a handler of holt watch. Only the command line needs this command.
//	stop           ends write and contend.
//
// A command that fails prints "failed COMMAND CODE". Times are microseconds since the Unix epoch.
// The command line has the language "command". Its driver lacks the commands that need a library, and its CODE is an exit status.
type driver struct {
	language string
	proxies  proxies     // one for each member; the driver tries them in this order
	name     string      // the language and the access
	hosts    string      // a file that replaces /etc/hosts, or empty
	spread   atomic.Bool // whether a TCP balancer uses all members

	t     *testing.T
	cmd   *exec.Cmd
	log   *harness.Log
	stdin io.Writer
	mu    sync.Mutex // guards lines
	lines [][]string
}

// languages names the client libraries. "asyncio" is Python's AsyncClient.
var languages = []string{"go", "python", "asyncio", "typescript"}

// implementations adds the command line to the languages.
var implementations = append(slices.Clone(languages), "command")

// omitLayers leaves out "asyncio" except in the long tier. It is for tests of the code that AsyncClient shares with the
// blocking client, such as the handling of responses and documents.
func omitLayers(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "asyncio" && !harness.Long() })
}

// startDrivers starts a driver for each language.
func startDrivers(t *testing.T, way access, members []*harness.Member, timeout, sessionTimeout time.Duration) (drivers []*driver) {
	t.Helper()
	for _, language := range languages {
		drivers = append(drivers, startDriverVia(t, way, language, members, timeout, sessionTimeout))
	}
	return drivers
}

func startDriver(t *testing.T, language string, members []*harness.Member, timeout, sessionTimeout time.Duration) *driver {
	t.Helper()
	return startDriverVia(t, memberList, language, members, timeout, sessionTimeout)
}

func startDriverVia(t *testing.T, way access, language string, members []*harness.Member, timeout, sessionTimeout time.Duration) *driver {
	t.Helper()
	d := &driver{language: language, name: language + "-" + way.name, t: t}
	var addresses []string
	for _, m := range members {
		p := newProxy(t, m)
		d.proxies = append(d.proxies, p)
		addresses = append(addresses, strings.TrimPrefix(p.url, "http://"))
	}
	self, err := os.Executable()
	check(t, err)
	args := map[string][]string{
		"go":         {self},
		"python":     {python(), "driver.py"},
		"asyncio":    {python(), "driver_async.py"},
		"typescript": {"node", "driver.js"},
		"command":    {"bash", "driver.sh"},
	}[language]
	args = append(args, way.open(d, addresses), strconv.FormatInt(timeout.Milliseconds(), 10), strconv.FormatInt(sessionTimeout.Milliseconds(), 10))
	d.cmd = command(t, []string{goDriverVariable + "=1", "HOLT=" + bin.Path}, args[0], args[1:]...)
	if d.hosts != "" {
		harness.UseHosts(t, d.cmd, d.hosts)
	}
	if language == "command" { // Its subcommands must end with it.
		d.cmd.SysProcAttr = cmp.Or(d.cmd.SysProcAttr, &syscall.SysProcAttr{})
		d.cmd.SysProcAttr.Setpgid = true
		d.cmd.Cancel = func() error { return syscall.Kill(-d.cmd.Process.Pid, syscall.SIGKILL) }
	}
	d.log = harness.NewLog(t, d.name)
	d.cmd.Stderr = d.log
	d.stdin, err = d.cmd.StdinPipe() // The driver exits at the end of its input, even if this process is killed.
	check(t, err)
	stdout, err := d.cmd.StdoutPipe()
	check(t, err)
	check(t, d.cmd.Start())
	var reader sync.WaitGroup
	reader.Go(func() {
		for lines := bufio.NewScanner(io.TeeReader(stdout, d.log)); lines.Scan(); {
			d.mu.Lock()
			d.lines = append(d.lines, strings.Split(lines.Text(), " "))
			d.mu.Unlock()
		}
		_ = d.cmd.Wait() // It reports that the driver was killed.
	})
	t.Cleanup(reader.Wait)
	return d
}

func (d *driver) send(words ...string) {
	d.t.Helper()
	_, err := fmt.Fprintln(d.stdin, strings.Join(words, " "))
	requireSuccess(d.t, fmt.Sprintf("sending %q to %s", words, d.name), err)
}

// ask sends a command, waits for another line that begins with the given word, and returns the rest of that line.
func (d *driver) ask(first string, words ...string) string {
	d.t.Helper()
	n := len(d.printed(first))
	d.send(words...)
	return strings.Join(d.await(first, n+1), " ")
}

func (d *driver) signal(s syscall.Signal) {
	d.t.Helper()
	check(d.t, d.cmd.Process.Signal(s))
}

// printed returns the remaining words of each line that begins with the given word.
func (d *driver) printed(first string) (lines [][]string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, line := range d.lines {
		if line[0] == first {
			lines = append(lines, line[1:])
		}
	}
	return lines
}

// await waits for the nth line that begins with the given word and returns its remaining words. It fails the test as
// soon as a command fails, unless it is waiting for that failure.
func (d *driver) await(first string, n int) []string {
	d.t.Helper()
	patience := time.Minute
	if first == "hold" {
		// Each contender must have its turn. With one address, lost responses can lead each wait back to a frozen member.
		patience = 4 * time.Minute
	}
	harness.EventuallyObserved(d.t, patience, fmt.Sprintf("%s has printed %q %d times", d.name, first, n), func() (any, bool) {
		if failed := d.printed("failed"); first != "failed" && len(failed) > 0 {
			d.t.Fatalf("%s: a command failed while the test waited for %q: %v", d.name, first, failed)
		}
		count := len(d.printed(first))
		return fmt.Sprint(count, " times"), count >= n
	})
	return d.printed(first)[n-1]
}

// eventually waits for a condition, and fails the test as soon as a command fails.
func (d *driver) eventually(what string, holds func() bool) {
	d.t.Helper()
	harness.Eventually(d.t, 2*time.Minute, d.name+" "+what, func() bool { return holds() || d.stopAtFailure(what) })
}

// stopAtFailure fails the test if a command has failed. Otherwise, it returns false, so that a wait continues.
func (d *driver) stopAtFailure(awaited string) bool {
	d.t.Helper()
	if failed := d.printed("failed"); len(failed) > 0 {
		d.t.Fatalf("a command failed while the test waited until %s %s: %v", d.name, awaited, failed)
	}
	return false
}

// awaitLast waits until the last line that begins with the given word continues with the other words.
func (d *driver) awaitLast(first string, want ...string) {
	d.t.Helper()
	what := fmt.Sprintf("has printed %s %q", first, want)
	harness.EventuallyObserved(d.t, 2*time.Minute, d.name+" "+what, func() (any, bool) {
		lines := d.printed(first)
		return describeLast(lines), len(lines) > 0 && slices.Equal(lines[len(lines)-1], want) || d.stopAtFailure(what)
	})
}

// describeLast formats the last of a driver's lines for a failure message.
func describeLast(lines [][]string) string {
	if len(lines) == 0 {
		return "no such line"
	}
	return fmt.Sprintf("%.100q", lines[len(lines)-1])
}

// awaitFailedRead waits until the command "get" has ended, and checks that it has failed.
func (d *driver) awaitFailedRead(source string) {
	d.t.Helper()
	harness.Eventually(d.t, time.Minute, d.name+" has ended its read "+source, func() bool {
		return len(d.printed("failed"))+len(d.printed("got")) > 0
	})
	if got := d.printed("got"); len(got) > 0 {
		d.t.Errorf("%s read %q %s, want the read to fail", d.name, got, source)
	}
}

// forget discards the lines that the driver has printed.
func (d *driver) forget() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines = nil
}

func number(t testing.TB, word string) int64 {
	t.Helper()
	n, err := strconv.ParseInt(word, 10, 64)
	check(t, err)
	return n
}

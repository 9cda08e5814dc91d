//go:build !windows

package leash

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// witnessTimeout bounds the wait for a witness, which does not reply while it is stopped.
const witnessTimeout = time.Second

// witnessedSignals are the signals that witnessScript reports.
var witnessedSignals = []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM}

// witnessScript prints the number of each signal, and an empty line for each line of input. A signal makes read fail, just
// as the end of the input does.
const witnessScript = `for n in 1 2 3 15; do trap "echo $n; interrupted=1" $n; done
trap '' USR1 USR2 ALRM
while interrupted=; do
	if read -r line; then echo; elif [ -z "$interrupted" ]; then exit; fi
done`

// A witness finds out whether a signal was sent to the holder alone or to its whole process group, as Ctrl-C is. A
// command in the same group has then received it already, and many programs treat a second signal as an order to quit
// without cleaning up.
//
// Go does not reveal the sender of a signal. The witness is therefore a small process in the group that reports its
// signals. It handles a pending signal before it replies to a line, so a reply proves that the report is complete. If no
// witness is running, every signal is forwarded.
type witness struct {
	mu        sync.Mutex // guards the fields below, and serializes the requests to the process
	cmd       *exec.Cmd
	request   io.WriteCloser
	reply     io.ReadCloser
	lines     *bufio.Scanner // reads reply
	sightings []sighting     // oldest first
}

// A sighting is a signal that the witness has reported, and that the holder has not yet matched with one of its own.
type sighting struct {
	signal  syscall.Signal
	expires time.Time // zero if it does not expire
}

// maxSightings bounds the list of sightings. The oldest ones are dropped.
const maxSightings = 16

// start must be called before any other method, or with mu held.
func (w *witness) start() {
	cmd := exec.Command("/bin/sh", "-c", witnessScript)
	cmd.Env = []string{}
	var err error
	if w.request, err = cmd.StdinPipe(); err != nil {
		return
	}
	if w.reply, err = cmd.StdoutPipe(); err == nil && cmd.Start() == nil {
		w.cmd = cmd
		w.lines = bufio.NewScanner(w.reply)
	}
}

func (w *witness) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cmd != nil {
		w.kill()
	}
}

// kill ends the process, and returns the signal from which it died.
func (w *witness) kill() syscall.Signal {
	_ = w.cmd.Process.Kill()
	_ = w.cmd.Wait()
	status, _ := w.cmd.ProcessState.Sys().(syscall.WaitStatus)
	w.cmd = nil
	return status.Signal()
}

// poll calls report for each signal that the process group has received since the previous call. Concurrent calls take
// turns, so all earlier signals have been reported when any of them returns.
func (w *witness) poll(report func(syscall.Signal)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cmd == nil {
		return
	}
	record := func(sig syscall.Signal) {
		if slices.Contains(witnessedSignals, sig) {
			w.sightings = append(w.sightings[max(len(w.sightings)+1-maxSightings, 0):], sighting{signal: sig})
			report(sig)
		}
	}
	if f, ok := w.reply.(*os.File); ok {
		_ = f.SetReadDeadline(time.Now().Add(witnessTimeout))
	}
	_, _ = io.WriteString(w.request, "\n") // if the witness has exited, the read reports it
	for w.lines.Scan() {
		if w.lines.Text() == "" {
			return
		}
		n, _ := strconv.Atoi(w.lines.Text())
		record(syscall.Signal(n))
	}
	record(w.kill()) // A signal is fatal until the script has set its traps.
	w.start()
}

// claim reports whether a signal that the holder has received was sent to the whole group. Call poll first.
func (w *witness) claim(sig syscall.Signal) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.sightings = slices.DeleteFunc(w.sightings, func(s sighting) bool { return !s.expires.IsZero() && now.After(s.expires) })
	i := slices.IndexFunc(w.sightings, func(s sighting) bool { return s.signal == sig })
	if i < 0 {
		return false
	}
	w.sightings = slices.Delete(w.sightings, i, i+1)
	// Two signals in quick succession may have reached the holder as one. The spare sighting must not hide a later signal.
	for i, s := range w.sightings {
		if s.signal == sig {
			w.sightings[i].expires = now.Add(witnessTimeout)
		}
	}
	return true
}

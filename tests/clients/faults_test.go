package clients

import (
	"cmp"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

const (
	// callTimeout is shorter than the default, so that the Go client leaves a frozen member sooner.
	callTimeout = 6 * time.Second
	// steadySession is the timeout of sessions that must survive every fault, also on a busy machine.
	steadySession = 12 * time.Second
)

// A disruption takes one member out of service until the returned function is called.
type disruption struct {
	name  string
	begin func(*harness.Split, *harness.Member) (end func())
}

var (
	kill = disruption{"killed", func(s *harness.Split, m *harness.Member) func() {
		m.Kill()
		return func() { s.StartMember(m).Ready() }
	}}
	freeze = disruption{"frozen", func(_ *harness.Split, m *harness.Member) func() {
		m.Signal(syscall.SIGSTOP)
		return func() { m.Signal(syscall.SIGCONT); m.Ready() }
	}}
	cutOff = disruption{"cut off", func(s *harness.Split, m *harness.Member) func() {
		s.Isolate(m)
		return func() { s.Heal(); m.Ready() }
	}}
)

func create(t testing.TB, c *client.Client, paths ...string) {
	t.Helper()
	for _, path := range paths {
		_, err := c.Create(t.Context(), path, nil, client.Persistent)
		requireSuccess(t, "creating "+path, err)
	}
}

// checkWorkload stops the commands "write" and "contend", and verifies their results and those of "session" and "watch".
func checkWorkload(t *testing.T, c *client.Client, drivers []*driver) {
	for _, d := range drivers {
		d.send("stop")
	}
	for _, d := range drivers {
		d.await("stopped", 2)
	}
	checkOneHolder(t, drivers, "hold")
	log := readLog(t, c)
	for _, d := range drivers {
		checkWrites(t, d, log)
		checkEvents(t, d, log)
		if _, err := c.Stat(t.Context(), "/"+d.language, client.Linearizable); err != nil || len(d.printed("expired")) > 0 {
			t.Errorf("%s: Stat() of its ephemeral znode = %v after the session expiries %q, want nil and none while a quorum is reachable", d.language, err, d.printed("expired"))
		}
		dropped := d.proxies[0].dropped.Load() + d.proxies[1].dropped.Load() + d.proxies[2].dropped.Load()
		if dropped == 0 {
			t.Errorf("the proxies dropped no response to %s, want at least one", d.language)
		}
		t.Logf("%s: %d writes, %d unknown outcomes, %d holds, %d events, %d dropped responses",
			d.language, len(d.printed("wrote")), len(d.printed("unknown")), len(d.printed("hold")), len(d.printed("created")), dropped)
	}
}

// awaitProgress waits until every driver has made n more writes, held the lock n more times and seen n more events.
func awaitProgress(drivers []*driver, n int) {
	var waits []func()
	for _, d := range drivers {
		for _, word := range []string{"wrote", "hold", "created"} {
			want := len(d.printed(word)) + n
			waits = append(waits, func() { d.await(word, want) })
		}
	}
	for _, wait := range waits {
		wait()
	}
}

// checkOneHolder verifies that the holds printed after word follow each other in the order of their fencing tokens.
func checkOneHolder(t *testing.T, drivers []*driver, word string) {
	t.Helper()
	type hold struct {
		language          string
		token, start, end int64
	}
	var holds []hold
	for _, d := range drivers {
		for _, words := range d.printed(word) {
			holds = append(holds, hold{d.language, number(t, words[0]), number(t, words[1]), number(t, words[2])})
		}
	}
	slices.SortFunc(holds, func(a, b hold) int { return cmp.Compare(a.token, b.token) })
	for i, next := range holds[1:] {
		if previous := holds[i]; next.token == previous.token || next.start < previous.end {
			t.Errorf("two clients held the lock at once or with the same token: %+v and %+v", previous, next)
		}
	}
}

// logEntry is a znode that the command "write" has created.
type logEntry struct {
	language, path, data string
	czxid                uint64
}

// readLog returns the entries of all drivers in the order of their creation.
func readLog(t *testing.T, c *client.Client) (log []logEntry) {
	t.Helper()
	_, err := c.Stat(t.Context(), "/log", client.Linearizable)
	check(t, err)
	for _, language := range languages {
		for child, err := range c.AllChildren(t.Context(), "/log/"+language, client.ChildrenQuery{}) {
			check(t, err)
			z, err := c.Get(t.Context(), "/log/"+language+"/"+child.Name, client.Local)
			check(t, err)
			log = append(log, logEntry{language, "/log/" + language + "/" + child.Name, string(z.Data), z.Stat.Czxid})
		}
	}
	slices.SortFunc(log, func(a, b logEntry) int { return cmp.Compare(a.czxid, b.czxid) })
	return log
}

// checkWrites verifies that an acknowledged write was applied once, an unknown one at most once, and no other at all.
func checkWrites(t *testing.T, d *driver, log []logEntry) {
	t.Helper()
	applied := map[string][]string{}
	for _, e := range log {
		if e.language == d.language {
			applied[e.data] = append(applied[e.data], e.path)
		}
	}
	for _, words := range d.printed("wrote") {
		if n, path := words[0], words[1]; !slices.Equal(applied[n], []string{path}) {
			t.Errorf("%s: write %s created %v, want only %s", d.language, n, applied[n], path)
		}
		delete(applied, words[0])
	}
	for _, words := range d.printed("unknown") {
		if len(applied[words[0]]) <= 1 {
			delete(applied, words[0])
		}
	}
	if len(applied) > 0 {
		t.Errorf("%s: writes were applied twice, or applied and reported as failed: %v", d.language, applied)
	}
	if stale := d.printed("stale"); len(stale) > 0 {
		t.Errorf("%s: a read missed the client's own writes %v", d.language, stale)
	}
}

// checkEvents verifies that the watch has reported every entry once and in order.
func checkEvents(t *testing.T, d *driver, log []logEntry) {
	t.Helper()
	last := log[len(log)-1].path
	harness.EventuallyObserved(t, time.Minute, fmt.Sprintf("%s has seen the last entry, %s", d.language, last), func() (any, bool) {
		created := d.printed("created")
		return describeLast(created), slices.ContainsFunc(created, func(words []string) bool { return words[0] == last })
	})
	for i, words := range d.printed("created") {
		if i >= len(log) || words[0] != log[i].path {
			t.Fatalf("%s: event %d is for %s, want one event for each of the %d log entries in order, here %+v", d.language, i, words[0], len(log), log[i:min(i+1, len(log))])
		}
	}
	if len(d.printed("reset")) > 0 {
		t.Errorf("%s: the watch was reset although the history reaches back to its start", d.language)
	}
}

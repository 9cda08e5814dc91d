package demo

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/znode"
)

// newDemoServer starts a server with the demo's top-level znodes, and returns it with a client.
func newDemoServer(t *testing.T) (*clienttest.Server, *client.Client) {
	t.Helper()
	s := clienttest.New()
	t.Cleanup(s.Close)
	for _, path := range []string{workers, tasks, assign, status, ledger} {
		s.Apply(znode.CreateOp(znode.MustPath(path), "", znode.Persistent))
	}
	c, err := client.New(client.Config{Endpoints: []string{s.URL}, Timeout: Patience})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return s, c
}

// logRecorder collects the log lines of masters and workers.
type logRecorder struct {
	mu    sync.Mutex // guards lines
	lines []string
}

func (v *logRecorder) logf(format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.lines = append(v.lines, fmt.Sprintf(format, args...))
}

func (v *logRecorder) String() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return strings.Join(v.lines, "\n")
}

// ledgerEntries returns the names of the completed tasks in the ledger.
func ledgerEntries(t *testing.T, c *client.Client) (lines []string) {
	t.Helper()
	for line, err := range c.AllChildren(t.Context(), ledger, client.ChildrenQuery{WithData: true}) {
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, string(line.Data))
	}
	return lines
}

func await(t *testing.T, c *client.Client, task string) {
	t.Helper()
	if _, err := c.Await(t.Context(), status+"/"+task, "", time.Minute); err != nil {
		t.Fatalf("waiting for the task %s to be done: %v", task, err)
	}
}

func TestEachTaskIsRecordedAsDoneOnceWhileMastersAndWorkersRestart(t *testing.T) {
	_, c := newDemoServer(t)
	var v logRecorder
	var all sync.WaitGroup
	begin := func(role func(context.Context)) (end func()) {
		ctx, cancel := context.WithCancel(t.Context())
		all.Go(func() { role(ctx) })
		return cancel
	}
	master := func(name string) func() { return begin((&Master{name, c, v.logf}).Run) }
	worker := func(name string) func() { return begin((&Worker{name, c, v.logf}).Run) }
	masters, workers := []func(){master("ann"), master("bob")}, []func(){worker("w0"), worker("w1")}
	var put []string
	for round := range 4 {
		for range 5 {
			w, err := c.Create(t.Context(), tasks+"/task-", []byte("1ms"), client.PersistentSequential)
			if err != nil {
				t.Fatal(err)
			}
			put = append(put, strings.TrimPrefix(w.Path, tasks+"/"))
		}
		i := round % 2
		masters[i]()
		workers[i]()
		masters[i], workers[i] = master(fmt.Sprint("m", round)), worker(fmt.Sprint("w", i))
	}
	for _, task := range put {
		await(t, c, task)
	}
	times := map[string]int{}
	for _, line := range ledgerEntries(t, c) {
		times[line]++
	}
	for _, task := range put {
		if times[task] != 1 {
			t.Errorf("%s was done %d times, want once", task, times[task])
		}
	}
	for i := range masters {
		masters[i]()
		workers[i]()
	}
	all.Wait()
	t.Log(v.String())
}

// lockTask acquires the lock of the task t for a worker, in a new session.
func lockTask(t *testing.T, c *client.Client, w *Worker) (*client.Session, *client.Held) {
	t.Helper()
	s, err := c.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	lock, err := s.Lock(t.Context(), locks+"/t", client.LockOptions{Data: []byte(w.Name)})
	if err != nil {
		t.Fatal(err)
	}
	return s, lock
}

// If two workers acquire the lock of one task in turn, only the first records the task as done, and the second deletes
// its assignment. A lock alone would not prevent the duplicate.
func TestTheNextLockHolderDoesNotRepeatAFinishedTask(t *testing.T) {
	s, c := newDemoServer(t)
	var v logRecorder
	first, second := &Worker{"a", c, v.logf}, &Worker{"b", c, v.logf}
	for _, path := range []string{tasks + "/t", assign + "/a", assign + "/a/t", assign + "/b", assign + "/b/t"} {
		s.Apply(znode.CreateOp(znode.MustPath(path), "", znode.Persistent))
	}
	for _, w := range []*Worker{first, second} {
		_, lock := lockTask(t, c, w)
		if err := w.finish(t.Context(), lock, "t"); err != nil {
			t.Fatalf("worker %s: finish() = %v, want nil", w.Name, err)
		}
		if err := lock.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if lines := ledgerEntries(t, c); len(lines) != 1 || !strings.Contains(v.String(), "t was done before") {
		t.Errorf("the ledger is %q and the log is %q, want one entry and a skipped duplicate", lines, v.String())
	}
	if _, err := c.Get(t.Context(), assign+"/b/t", client.Local); client.CodeOf(err) != client.NoNode {
		t.Errorf("reading the second worker's assignment: %v, want no_node", err)
	}
}

// A worker whose session was killed during a task does not record the task as done, and logs that it was too late.
func TestAWorkerThatHasLostItsLockChangesNothing(t *testing.T) {
	s, c := newDemoServer(t)
	var v logRecorder
	late := &Worker{"a", c, v.logf}
	for _, path := range []string{tasks + "/t", assign + "/a", assign + "/a/t"} {
		s.Apply(znode.CreateOp(znode.MustPath(path), "", znode.Persistent))
	}
	session, lock := lockTask(t, c, late)
	if err := c.KillSession(t.Context(), session.Owner); err != nil {
		t.Fatal(err)
	}
	if err := late.finish(t.Context(), lock, "t"); err != nil {
		t.Fatalf("finish() = %v after the session was killed, want nil", err)
	}
	if lines := ledgerEntries(t, c); len(lines) != 0 || !strings.Contains(v.String(), "too late with t") {
		t.Errorf("the ledger is %q and the log is %q, want no entry and a message that the worker was too late", lines, v.String())
	}
}

//go:build !windows

package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"holt/httpapi/client"
	"holt/internal/base/background"
)

const (
	// quick and slow are task durations. A slow task leaves time to interrupt its worker.
	quick, slow = 50 * time.Millisecond, 2 * time.Second
	// interruptTries limits the attempts to interrupt a worker before it finishes its task.
	interruptTries = 10
	// MaxTasks is the maximum for Config.Tasks.
	MaxTasks = 1000
	// MaxRounds is the maximum for Config.Rounds.
	MaxRounds = 1000
	// stepTime is the timeout of one step.
	stepTime = 3 * time.Minute
)

// Config configures the demo.
type Config struct {
	Program string        // path of the holt binary
	Out     io.Writer     // receives a description of each step
	Tasks   int           // number of tasks submitted at a time
	Rounds  int           // number of times that the sequence of failures is repeated
	Pause   time.Duration // delay between steps, to give the user time to look at the tree
	Keep    bool          // keep running after the last step until the context is done
}

// Run runs the scenario in child processes and then stops them. It fails unless every task was completed exactly once.
func Run(ctx context.Context, cfg Config) error {
	b := newTranscript(cfg.Out)
	s, err := newSystem(cfg.Program, b)
	if err != nil {
		return err
	}
	t := &scenario{Config: cfg, system: s}
	for _, step := range t.steps() {
		if err = t.runStep(ctx, step); err != nil {
			break
		}
		background.Sleep(ctx, cfg.Pause)
	}
	if err == nil && cfg.Keep {
		t.narrate("The demo keeps running until you press Ctrl-C.")
		<-ctx.Done()
	}
	return errors.Join(err, s.close())
}

// scenario injects failures into a system.
type scenario struct {
	Config
	*system
	submitted []string // names of all tasks submitted so far
	repeated  int      // number of completed tasks that were assigned again
}

func (t *scenario) steps() []func(context.Context) error {
	all := []func(context.Context) error{t.startAll, t.work}
	for range t.Rounds {
		all = append(all, t.masterDies, t.workerDies, t.memberDies, t.workerIsCutOff, t.assignedTwice)
	}
	return append(all, t.verifyLedger)
}

// runStep runs one step with a timeout.
func (t *scenario) runStep(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	if err := step(ctx); err != nil {
		return err
	}
	return t.transcript.writeErr()
}

func (t *scenario) narrate(format string, args ...any) {
	t.transcript.print(fmt.Sprintf(format, args...))
}

// startAll starts the members, masters and workers.
func (t *scenario) startAll(ctx context.Context) error {
	if err := t.startMembers(ctx); err != nil {
		return err
	}
	t.narrate("A cluster of three holt members is running. Watch the tree in the web UI: http://%s/ui/", t.addrs[0])
	for _, path := range []string{workers, tasks, assign, status, ledger} {
		if _, err := t.holt.Create(ctx, path, nil, client.Persistent); err != nil {
			return err
		}
	}
	for _, name := range []string{"ann", "bob"} {
		if err := t.startMaster(name); err != nil {
			return err
		}
	}
	for _, name := range []string{"w1", "w2", "w3"} {
		if err := t.startWorker(name); err != nil {
			return err
		}
	}
	leader, err := t.holder(ctx, masters, "")
	if err != nil {
		return err
	}
	t.narrate("Two masters join the election at %s: %s is the leader and the other is on standby. Three workers register under %s.", masters, leader, workers)
	return nil
}

func (t *scenario) work(ctx context.Context) error {
	if err := t.submit(ctx, t.Tasks, quick); err != nil {
		return err
	}
	t.narrate("%d tasks are submitted under %s. The master assigns them under %s, and the workers run them.", t.Tasks, tasks, assign)
	return t.allDone(ctx)
}

func (t *scenario) masterDies(ctx context.Context) error {
	leader, err := t.holder(ctx, masters, "")
	if err != nil {
		return err
	}
	t.kill(leader)
	if err := t.submit(ctx, t.Tasks, quick); err != nil {
		return err
	}
	t.narrate("The master, %s, is killed, and %d new tasks are submitted. There is no master until its session expires.", leader, t.Tasks)
	next, err := t.holder(ctx, masters, leader)
	if err != nil {
		return err
	}
	t.narrate("%s takes over and recovers the state from the tree. %s restarts as the standby.", next, leader)
	return errors.Join(t.startMaster(leader), t.allDone(ctx))
}

func (t *scenario) workerDies(ctx context.Context) error {
	c, err := t.interruptWorker(ctx, func(c interruption) {
		t.kill(c.worker)
		t.narrate("%s is killed while it is running %s. Its registration and its lock are deleted when its session expires.", c.worker, c.task)
	}, t.startWorker)
	if err != nil {
		return err
	}
	t.narrate("The master reassigned %s to %s, which completed it. %s restarts.", c.task, c.by, c.worker)
	return nil
}

func (t *scenario) memberDies(ctx context.Context) error {
	cluster, err := t.holt.Cluster(ctx)
	if err != nil {
		return err
	}
	if err := t.submit(ctx, t.Tasks, quick); err != nil {
		return err
	}
	for i := range t.addrs {
		if memberName(i) != cluster.Leader {
			continue
		}
		t.kill(cluster.Leader)
		t.narrate("%s, the leader of the holt cluster, is killed while %d new tasks are pending. The other two members continue.", cluster.Leader, t.Tasks)
		if err := t.allDone(ctx); err != nil {
			return err
		}
		if err := t.startMember(i); err != nil {
			return err
		}
		t.narrate("%s restarts and catches up.", cluster.Leader)
		return t.ready(ctx, i)
	}
	return fmt.Errorf("the cluster reports an unknown leader, %q", cluster.Leader)
}

func (t *scenario) workerIsCutOff(ctx context.Context) error {
	c, err := t.interruptWorker(ctx, func(c interruption) {
		t.proxies[c.worker].setCut(true)
		t.narrate("%s is cut off from holt while it is running %s. It does not notice and keeps working.", c.worker, c.task)
	}, func(worker string) error {
		t.proxies[worker].setCut(false)
		return nil
	})
	if err != nil {
		return err
	}
	t.narrate("The master reassigned %s to %s, which completed it. Now %s reconnects and tries to record the same task as completed.", c.task, c.by, c.worker)
	_, err = t.transcript.waitFor(ctx, c.worker+": ", "too late with "+c.task)
	return err
}

// assignedTwice shows a case that a lock cannot prevent: a task is assigned again after its first worker has finished
// and released the lock.
func (t *scenario) assignedTwice(ctx context.Context) error {
	task, worker := t.submitted[t.repeated], "w1"
	t.repeated++
	if _, err := t.holt.Create(ctx, assign+"/"+worker+"/"+task, []byte(quick.String()), client.Persistent); err != nil {
		return err
	}
	t.narrate("%s is already complete. A master with stale information assigns it again, to %s, which acquires the free lock.", task, worker)
	_, err := t.transcript.waitFor(ctx, worker+": ", task+" was done before")
	return err
}

// verifyLedger checks that the ledger has exactly one entry for each task.
func (t *scenario) verifyLedger(ctx context.Context) error {
	times := map[string]int{}
	lines := 0
	for line, err := range t.holt.AllChildren(ctx, ledger, client.ChildrenQuery{WithData: true, Consistency: client.Linearizable}) {
		if err != nil {
			return err
		}
		times[string(line.Data)]++
		lines++
	}
	for _, task := range t.submitted {
		if times[task] != 1 {
			return fmt.Errorf("%s was done %d times", task, times[task])
		}
	}
	t.narrate("The demo submitted %d tasks, and there are %d entries in %s: each was done once.", len(t.submitted), lines, ledger)
	if lines != len(t.submitted) {
		return fmt.Errorf("the ledger has %d entries for %d tasks", lines, len(t.submitted))
	}
	return nil
}

// submit creates n tasks of the given duration.
func (t *scenario) submit(ctx context.Context, n int, takes time.Duration) error {
	for range n {
		w, err := t.holt.Create(ctx, tasks+"/task-", []byte(takes.String()), client.PersistentSequential)
		if err != nil {
			return err
		}
		t.submitted = append(t.submitted, strings.TrimPrefix(w.Path, tasks+"/"))
	}
	return nil
}

// allDone waits until all tasks have been completed.
func (t *scenario) allDone(ctx context.Context) error {
	for _, task := range t.submitted {
		if _, err := t.doneBy(ctx, task); err != nil {
			return err
		}
	}
	return nil
}

// doneBy waits until a task has been completed and returns the name of the worker that completed it.
func (t *scenario) doneBy(ctx context.Context, task string) (string, error) {
	for {
		z, err := t.holt.Await(ctx, status+"/"+task, "", Patience)
		if err == nil {
			return strings.TrimPrefix(string(z.Data), donePrefix), nil
		}
		if !errors.Is(err, client.NoNode) {
			return "", err
		}
	}
}

// interruption describes a worker that was interrupted during a task.
type interruption struct{ worker, task, by string } // by is the worker that eventually completed the task

// interruptWorker calls do while a worker is running a task, and undo once the task has been completed. It tries again
// if the worker finished before do took effect.
func (t *scenario) interruptWorker(ctx context.Context, do func(interruption), undo func(worker string) error) (interruption, error) {
	for range interruptTries {
		c, err := t.interruptOnce(ctx, do)
		if err == nil {
			err = undo(c.worker)
		}
		if err != nil || c.by != c.worker {
			return c, err
		}
		t.narrate("%s had already completed %s. Trying again with a new task.", c.worker, c.task)
	}
	return interruption{}, errors.New("could not interrupt a worker before it completed its task")
}

// interruptOnce submits a slow task, calls do when a worker starts it, and waits for its completion.
func (t *scenario) interruptOnce(ctx context.Context, do func(interruption)) (c interruption, err error) {
	if err := t.submit(ctx, 1, slow); err != nil {
		return c, err
	}
	c.task = t.submitted[len(t.submitted)-1]
	said, err := t.transcript.waitFor(ctx, ": "+worksOn+c.task)
	if err != nil {
		return c, err
	}
	c.worker, _, _ = strings.Cut(said, ":")
	do(c)
	c.by, err = t.doneBy(ctx, c.task)
	return c, err
}

// holder waits until the election at path has a leader that is not named other, and returns its name.
func (t *scenario) holder(ctx context.Context, path, other string) (string, error) {
	for leader, err := range t.holt.Leaders(ctx, path) {
		if err != nil {
			return "", err
		}
		if len(leader.Data) > 0 && string(leader.Data) != other {
			return string(leader.Data), nil
		}
	}
	return "", context.Cause(ctx)
}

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
)

const (
	// quick and slow are how long a task takes: slow ones are there for somebody to be killed in the middle.
	quick, slow = 50 * time.Millisecond, 2 * time.Second
	// catchTries is how often a worker may be done before it is killed.
	catchTries = 10
	// MaxTasks bounds Config.Tasks.
	MaxTasks = 1000
	// MaxRounds bounds Config.Rounds.
	MaxRounds = 1000
	// stepTime bounds a step: then something is wrong.
	stepTime = 3 * time.Minute
)

// Config is what the story needs.
type Config struct {
	Program string        // path of holt itself
	Out     io.Writer     // gets a sentence at each step
	Tasks   int           // that are put at a time
	Rounds  int           // how often everything is killed in turn
	Pause   time.Duration // between two steps, for who looks at the tree
	Keep    bool          // goes on behind the end, until ctx ends
}

// Run tells the story, with processes of its own, and ends them. It fails if a task was not done, or more than once.
func Run(ctx context.Context, cfg Config) error {
	b := newBoard(cfg.Out)
	s, err := newSystem(cfg.Program, b)
	if err != nil {
		return err
	}
	t := &story{Config: cfg, system: s}
	for _, step := range t.steps() {
		if err = t.take(ctx, step); err != nil {
			break
		}
		select {
		case <-time.After(cfg.Pause):
		case <-ctx.Done():
		}
	}
	if err == nil && cfg.Keep {
		t.tell("All of it goes on until you press Ctrl-C.")
		<-ctx.Done()
	}
	return errors.Join(err, s.close())
}

// story is a system to which things happen.
type story struct {
	Config
	*system
	put      []string // the names of all tasks so far
	repeated int      // how many of them were assigned again when they were done
}

func (t *story) steps() []func(context.Context) error {
	all := []func(context.Context) error{t.begin, t.work}
	for range t.Rounds {
		all = append(all, t.masterDies, t.workerDies, t.memberDies, t.workerIsCutOff, t.assignedTwice)
	}
	return append(all, t.count)
}

// take takes a step.
func (t *story) take(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	if err := step(ctx); err != nil {
		return err
	}
	return t.board.failed()
}

func (t *story) tell(format string, args ...any) { t.board.say(fmt.Sprintf(format, args...)) }

// begin starts everything.
func (t *story) begin(ctx context.Context) error {
	if err := t.startMembers(ctx); err != nil {
		return err
	}
	t.tell("Three members of holt keep the tree. Look at it while it changes: http://%s/ui/", t.addrs[0])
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
	t.tell("Two masters stand for election below %s: %s leads, the other is ready to. Three workers register below %s.", masters, leader, workers)
	return nil
}

func (t *story) work(ctx context.Context) error {
	if err := t.add(ctx, t.Tasks, quick); err != nil {
		return err
	}
	t.tell("%d tasks are put below %s. The master assigns them below %s, and the workers do them.", t.Tasks, tasks, assign)
	return t.allDone(ctx)
}

func (t *story) masterDies(ctx context.Context) error {
	leader, err := t.holder(ctx, masters, "")
	if err != nil {
		return err
	}
	t.kill(leader)
	if err := t.add(ctx, t.Tasks, quick); err != nil {
		return err
	}
	t.tell("The master, %s, is killed, and there are %d new tasks. Nobody leads until its session is over.", leader, t.Tasks)
	next, err := t.holder(ctx, masters, leader)
	if err != nil {
		return err
	}
	t.tell("%s leads, and finds all there is to know in the tree. %s comes back and is the one that is ready.", next, leader)
	return errors.Join(t.startMaster(leader), t.allDone(ctx))
}

func (t *story) workerDies(ctx context.Context) error {
	c, err := t.catch(ctx, func(c caught) {
		t.kill(c.worker)
		t.tell("%s is killed while it works on %s. Its znode and its lock go with its session.", c.worker, c.task)
	}, t.startWorker)
	if err != nil {
		return err
	}
	t.tell("The master gave %s to %s, which has done it. %s comes back.", c.task, c.by, c.worker)
	return nil
}

func (t *story) memberDies(ctx context.Context) error {
	cluster, err := t.holt.Cluster(ctx)
	if err != nil {
		return err
	}
	if err := t.add(ctx, t.Tasks, quick); err != nil {
		return err
	}
	for i := range t.addrs {
		if memberName(i) != cluster.Leader {
			continue
		}
		t.kill(cluster.Leader)
		t.tell("%s, which led the members of holt, is killed with %d new tasks to do. The other two go on.", cluster.Leader, t.Tasks)
		if err := t.allDone(ctx); err != nil {
			return err
		}
		if err := t.startMember(i); err != nil {
			return err
		}
		t.tell("%s comes back and catches up.", cluster.Leader)
		return t.ready(ctx, i)
	}
	return fmt.Errorf("%q leads, which is no member", cluster.Leader)
}

func (t *story) workerIsCutOff(ctx context.Context) error {
	c, err := t.catch(ctx, func(c caught) {
		t.cables[c.worker].set(true)
		t.tell("%s is cut off from holt while it works on %s. It does not notice, and works on.", c.worker, c.task)
	}, func(worker string) error {
		t.cables[worker].set(false)
		return nil
	})
	if err != nil {
		return err
	}
	t.tell("The master gave %s to %s, which has done it. Now %s is back, and wants to write down that it did it, too.", c.task, c.by, c.worker)
	_, err = t.board.heard(ctx, c.worker+": ", "too late with "+c.task)
	return err
}

// assignedTwice is the case in which no lock helps: one has it, works and gives it back, and then comes the next.
func (t *story) assignedTwice(ctx context.Context) error {
	task, worker := t.put[t.repeated], "w1"
	t.repeated++
	if _, err := t.holt.Create(ctx, assign+"/"+worker+"/"+task, []byte(quick.String()), client.Persistent); err != nil {
		return err
	}
	t.tell("%s was done long ago. A master that has not heard of it assigns it again, to %s, which gets the lock: nobody has it.", task, worker)
	_, err := t.board.heard(ctx, worker+": ", task+" was done before")
	return err
}

// count asks the resource what was done.
func (t *story) count(ctx context.Context) error {
	times := map[string]int{}
	lines := 0
	for line, err := range t.holt.AllChildren(ctx, ledger, client.ChildrenQuery{WithData: true, Consistency: client.Linearizable}) {
		if err != nil {
			return err
		}
		times[string(line.Data)]++
		lines++
	}
	for _, task := range t.put {
		if times[task] != 1 {
			return fmt.Errorf("%s was done %d times", task, times[task])
		}
	}
	t.tell("%d tasks, and %d lines in %s: each was done once.", len(t.put), lines, ledger)
	if lines != len(t.put) {
		return fmt.Errorf("there are %d lines for %d tasks", lines, len(t.put))
	}
	return nil
}

// add puts tasks that take so long each.
func (t *story) add(ctx context.Context, n int, takes time.Duration) error {
	for range n {
		w, err := t.holt.Create(ctx, tasks+"/task-", []byte(takes.String()), client.PersistentSequential)
		if err != nil {
			return err
		}
		t.put = append(t.put, strings.TrimPrefix(w.Path, tasks+"/"))
	}
	return nil
}

// allDone waits until all tasks are done.
func (t *story) allDone(ctx context.Context) error {
	for _, task := range t.put {
		if _, err := t.doneBy(ctx, task); err != nil {
			return err
		}
	}
	return nil
}

// doneBy waits until a task is done and gives who did it.
func (t *story) doneBy(ctx context.Context, task string) (string, error) {
	for {
		z, err := t.holt.Await(ctx, status+"/"+task, "", Patience)
		if err == nil {
			return strings.TrimPrefix(string(z.Data), doneWords), nil
		}
		if !errors.Is(err, client.NoNode) {
			return "", err
		}
	}
}

// caught is a worker to which something happened while it worked on a task.
type caught struct{ worker, task, by string } // by is who has done the task in the end

// catch has something happen to a worker in the middle of a task, and then undone when the task is done.
func (t *story) catch(ctx context.Context, do func(caught), undo func(worker string) error) (caught, error) {
	for range catchTries {
		c, err := t.interrupt(ctx, do)
		if err == nil {
			err = undo(c.worker)
		}
		if err != nil || c.by != c.worker {
			return c, err
		}
		t.tell("But %s had done %s just before. Once more.", c.worker, c.task)
	}
	return caught{}, errors.New("no worker was caught at work")
}

// interrupt has something happen to who works on a new task, and waits until that is done.
func (t *story) interrupt(ctx context.Context, do func(caught)) (c caught, err error) {
	if err := t.add(ctx, 1, slow); err != nil {
		return c, err
	}
	c.task = t.put[len(t.put)-1]
	said, err := t.board.heard(ctx, ": "+worksOn+c.task)
	if err != nil {
		return c, err
	}
	c.worker, _, _ = strings.Cut(said, ":")
	do(c)
	c.by, err = t.doneBy(ctx, c.task)
	return c, err
}

// holder waits until somebody else holds a lock, or leads, and gives its name.
func (t *story) holder(ctx context.Context, path, other string) (string, error) {
	for who, err := range t.holt.Leaders(ctx, path) {
		if err != nil {
			return "", err
		}
		if len(who.Data) > 0 && string(who.Data) != other {
			return string(who.Data), nil
		}
	}
	return "", context.Cause(ctx)
}

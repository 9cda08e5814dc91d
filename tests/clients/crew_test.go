package clients

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// crewPatience bounds each wait for the programs of docs/guides/master-worker.md.
const crewPatience = 5 * time.Minute

// buildCrew puts the guide's programs into project, once.
var buildCrew = sync.OnceValue(func() error {
	build := exec.Command("go", "build", "-o", filepath.Join(project, "crew"), "./docs/master-worker")
	build.Dir = bin.Root
	build.Env = append(os.Environ(), harness.GoEnv()...)
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("building the Go program: %w\n%s", err, out)
	}
	return shell(project, `
		cp "$ROOT"/docs/master-worker/*.{py,mts} .
		tools=$ROOT/httpapi/clients/typescript/node_modules
		"$tools/.bin/tsc" --strict --target es2022 --module nodenext --typeRoots "$tools/@types" --types node crew.mts`)
})

// A crew runs the guide's programs below /crew. It restarts each one that exits, as a supervisor would.
type crew struct {
	t         testing.TB
	c         *client.Client
	endpoints string
	submitted int
	exits     atomic.Int64 // of all programs

	mu       sync.Mutex // guards the fields below
	runs     map[string]int
	programs map[string]*os.Process // by role and language, such as "master go"
	started  []string               // the same names, in the order of their latest start
}

// newCrew returns a crew without programs, whose streams are delayed.
func newCrew(t testing.TB, cluster *harness.Cluster) *crew {
	t.Helper()
	requirePackages(t)
	check(t, buildCrew())
	var urls []string
	for _, m := range cluster.Members {
		p := newProxy(t, m)
		proxies{p}.intercept(new(streamGate).serve)
		urls = append(urls, p.url)
	}
	return &crew{t: t, c: cluster.Client(0), endpoints: strings.Join(urls, ","), runs: map[string]int{}, programs: map[string]*os.Process{}}
}

// start runs a program, and returns its standard error.
func (w *crew) start(role, language string) *harness.Log {
	name := role + " " + language
	args := map[string][]string{
		"go": {"./crew"}, "python": {python(), "crew.py"}, "asyncio": {python(), "crew_async.py"}, "typescript": {"node", "crew.mjs"},
	}[language]
	log := harness.NewLog(w.t, name)
	var supervisor sync.WaitGroup
	w.t.Cleanup(supervisor.Wait)
	supervisor.Go(func() {
		for ctx := w.t.Context(); ctx.Err() == nil; time.Sleep(goDriverPause) {
			cmd := command(w.t, []string{"HOLT_ENDPOINTS=" + w.endpoints}, args[0], append(args[1:], role, "/crew")...)
			cmd.Stderr = log
			fmt.Fprintln(log, "the program has ended:", w.run(name, cmd))
			w.exits.Add(1)
		}
	})
	return log
}

// run runs a program until it exits, and counts the tasks that it starts.
func (w *crew) run(name string, cmd *exec.Cmd) error {
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	w.mu.Lock()
	w.programs[name] = cmd.Process
	w.started = append(slices.DeleteFunc(w.started, func(other string) bool { return other == name }), name)
	w.mu.Unlock()
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		w.mu.Lock()
		w.runs[strings.TrimPrefix(lines.Text(), "running ")]++
		w.mu.Unlock()
	}
	return cmd.Wait()
}

// oldestMaster returns the name of the master that has run for the longest time, which is normally the one that leads.
func (w *crew) oldestMaster() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.started[slices.IndexFunc(w.started, func(name string) bool { return strings.HasPrefix(name, "master ") })]
}

func (w *crew) signal(name string, s syscall.Signal) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = w.programs[name].Signal(s) // It may have exited, which is a fault too.
}

func (w *crew) children(path string) (names []string) {
	for child, err := range w.c.AllChildren(w.t.Context(), path, client.ChildrenQuery{Consistency: client.Linearizable}) {
		if client.CodeOf(err) == client.NoNode {
			return nil
		}
		check(w.t, err)
		names = append(names, child.Name)
	}
	return names
}

func (w *crew) awaitChildren(path string, n int) {
	w.t.Helper()
	harness.EventuallyObserved(w.t, crewPatience, fmt.Sprintf("%s has %d children", path, n), func() (any, bool) {
		got := len(w.children(path))
		return got, got == n
	})
}

// startAll starts a worker and then a master in each language. The masters will lead in the given order.
func (w *crew) startAll(masters []string) {
	for _, language := range languages {
		w.start("worker", language)
	}
	for i, language := range masters {
		w.start("master", language)
		w.awaitChildren("/crew/master", i+1)
	}
	w.awaitChildren("/crew/workers", len(languages))
}

// submit adds tasks, each in a transaction of its own. A task's data is its name.
func (w *crew) submit(n int) {
	w.t.Helper()
	for range n {
		name := fmt.Sprint("task-", w.submitted)
		w.submitted++
		_, err := w.c.CreateAs(w.t.Context(), "/crew/tasks/"+name, []byte(name), client.Making{Parents: true})
		check(w.t, err)
	}
}

// checkResults waits until every task has a result, and checks that each was written once and that no task is left.
func (w *crew) checkResults() {
	w.t.Helper()
	w.awaitChildren("/crew/status", w.submitted)
	for result, err := range w.c.AllChildren(w.t.Context(), "/crew/status", client.ChildrenQuery{WithStat: true, WithData: true}) {
		check(w.t, err)
		if string(result.Data) != strings.ToUpper(result.Name) || result.Stat.Version != 0 {
			w.t.Errorf("%s has the result %q at version %d, want its name in capitals at version 0", result.Name, result.Data, result.Stat.Version)
		}
	}
	left := w.children("/crew/tasks")
	for _, worker := range w.children("/crew/assign") {
		left = append(left, w.children("/crew/assign/"+worker)...)
	}
	if len(left) > 0 {
		w.t.Errorf("the tasks %q have results, but are still waiting or assigned", left)
	}
}

// repeats returns how many runs there were in addition to the first of each task, once all tasks have been counted.
func (w *crew) repeats() (n int) {
	w.t.Helper()
	harness.Eventually(w.t, crewPatience, "a worker has reported each task", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		n = 0
		for _, runs := range w.runs {
			n += runs - 1
		}
		return len(w.runs) == w.submitted
	})
	return n
}

// A mistaken deletion ends the master and the workers, which their supervisors restart. A standby takes over without exiting.
func TestTheGuidesProgramsRecoverFromTheDeletionOfTheirSubtree(t *testing.T) {
	t.Parallel()
	w := newCrew(t, bin.NewSplit(t, 1, harness.Env{"HOLT_SESSION_TIMEOUT_MIN": "10m"}).Start().Cluster)
	w.startAll(languages)
	_, err := w.c.Txn(t.Context(), []wire.Op{{Op: "delete", Path: "/crew", Recursive: true}})
	check(t, err)
	w.awaitChildren("/crew/workers", len(languages))
	w.awaitChildren("/crew/master", len(languages))
	w.submit(2 * len(languages))
	w.checkResults()
	if n, want := w.exits.Load(), int64(len(languages)+1); n != want {
		t.Errorf("%d programs exited, want %d: the workers and the master", n, want)
	}
}

// Each language leads for a quarter of the tasks. A master is replaced only while it has nothing to do, by the deletion of its
// queue entry. The sessions are long, so that a busy machine causes no fault.
func TestTheGuidesProgramsRunEachTaskOnce(t *testing.T) {
	t.Parallel()
	w := newCrew(t, bin.NewSplit(t, harness.Size(1, 3), harness.Env{"HOLT_SESSION_TIMEOUT_MIN": "10m"}).Start().Cluster)
	w.startAll(languages)
	for i := range languages {
		if i > 0 {
			w.depose()
		}
		w.submit(harness.Size(50, 250))
		w.checkResults()
	}
	if n := w.repeats(); n != 0 {
		t.Errorf("%d tasks caused %d repeated runs, want none", w.submitted, n)
	}
	if n := w.exits.Load(); n != int64(len(languages)-1) {
		t.Errorf("%d programs exited, want only the %d deposed masters", n, len(languages)-1)
	}
}

// depose deletes the queue entry of the master, and waits until it has exited.
func (w *crew) depose() {
	w.t.Helper()
	exits := w.exits.Load()
	_, err := w.c.Delete(w.t.Context(), w.leader().Path, client.Any())
	check(w.t, err)
	harness.Eventually(w.t, crewPatience, "the deposed master has exited", func() bool { return w.exits.Load() > exits })
}

func (w *crew) leader() client.Leader {
	w.t.Helper()
	for leader, err := range w.c.Leaders(w.t.Context(), "/crew/master") {
		check(w.t, err)
		return leader
	}
	return client.Leader{}
}

// In each round, a master, a worker and the cluster's leader are killed or frozen while tasks are in flight. The frozen programs
// resume only after they have been replaced. The sessions are short, which a busy machine can only turn into more faults.
func TestTheGuidesProgramsLoseNoTaskUnderFaults(t *testing.T) {
	t.Parallel()
	cluster := bin.NewSplit(t, 3, harness.Env{"HOLT_SESSION_TIMEOUT_MAX": "4s"}).Start()
	w := newCrew(t, cluster.Cluster)
	w.startAll(languages)
	rounds := harness.Size(2, 8)
	perRound := harness.Size(60, 126)
	for round := range rounds {
		signal, disrupt := syscall.SIGKILL, kill
		if (round+round/len(languages))%2 == 1 {
			signal, disrupt = syscall.SIGSTOP, freeze
		}
		victims := []string{"worker " + languages[round%len(languages)], w.oldestMaster()}
		for _, name := range victims {
			w.submit(perRound / 3)
			w.signal(name, signal)
		}
		w.submit(perRound / 3)
		end := disrupt.begin(cluster, cluster.Leader())
		w.checkResults()
		end()
		for _, name := range victims {
			w.signal(name, syscall.SIGCONT)
		}
		w.awaitChildren("/crew/master", len(languages))
		w.awaitChildren("/crew/workers", len(languages))
		w.awaitChildren("/crew/assign", len(languages))
	}
	w.checkResults()
	t.Logf("%d tasks caused %d repeated runs, and %d programs exited", w.submitted, w.repeats(), w.exits.Load())
}

// The test plays a dead worker and a live one, so that the task stays where the master has put it. A task that the master may
// not read stops nothing.
func TestTheGuidesMastersKeepTheDataAndACLOfATask(t *testing.T) {
	t.Parallel()
	forEachLanguage(t, func(t *testing.T, language string) {
		w := newCrew(t, bin.NewMember(t, "a").Start().Ready().Alone())
		const acl, data = "world:anyone:r,ip:192.0.2.1:cdrwa", "\xff\x00binary"
		_, err := openSession(t, w.c).Client().Txn(t.Context(), []wire.Op{
			client.CreateOp("/crew/tasks", nil, client.Making{Parents: true}),
			client.CreateOp("/crew/assign/dead", nil, client.Making{Parents: true}),
			client.CreateOp("/crew/assign/dead/protected", []byte(data), client.Making{ACL: acl}),
			client.CreateOp("/crew/assign/dead/hidden", nil, client.Making{ACL: "ip:192.0.2.1:cdrwa"}),
			client.CreateOp("/crew/assign/live", nil, client.Making{}),
			client.CreateOp("/crew/workers/live", nil, client.Making{Mode: client.Ephemeral, Parents: true}),
		})
		check(t, err)
		want, err := w.c.ACL(t.Context(), "/crew/assign/dead/protected", client.Local)
		check(t, err)
		w.start("master", language)
		const moved = "/crew/assign/live/protected"
		z, err := w.c.Await(t.Context(), moved, "", crewPatience)
		check(t, err)
		got, err := w.c.ACL(t.Context(), moved, client.Local)
		check(t, err)
		if string(z.Data) != data || !slices.Equal(got.ACL, want.ACL) {
			t.Errorf("the reassigned task has the data %q and the ACL %v, want %q and %v", z.Data, got.ACL, data, want.ACL)
		}
	})
}

// A result gets the ACL of its task, but its directory does not. Both roles name a task that they may not read.
func TestTheGuidesProgramsProtectAResultAndReportAnUnreadableTask(t *testing.T) {
	t.Parallel()
	forEachLanguage(t, func(t *testing.T, language string) {
		w := newCrew(t, bin.NewMember(t, "a").Start().Ready().Alone())
		masterLog, workerLog := w.start("master", language), w.start("worker", language)
		w.awaitChildren("/crew/workers", 1)
		const hidden = "ip:192.0.2.1:cdrwa"
		_, err := w.c.Txn(t.Context(), []wire.Op{
			client.CreateOp("/crew/tasks", nil, client.Making{}),
			client.CreateOp("/crew/tasks/protected", nil, client.Making{ACL: "ip:127.0.0.0/8:r"}),
			client.CreateOp("/crew/tasks/waiting", nil, client.Making{ACL: hidden}),
			client.CreateOp("/crew/assign/"+w.children("/crew/workers")[0]+"/assigned", nil, client.Making{ACL: hidden}),
		})
		check(t, err)
		w.awaitChildren("/crew/status", 1)
		for path, want := range map[string]string{"/crew/status": "world", "/crew/status/protected": "ip"} {
			got, err := w.c.ACL(t.Context(), path, client.Local)
			check(t, err)
			if len(got.ACL) != 1 || got.ACL[0].Scheme != want {
				t.Errorf("%s has the ACL %v, want one entry with the scheme %s", path, got.ACL, want)
			}
		}
		harness.Eventually(t, crewPatience, "both programs have named their unreadable task", func() bool {
			return masterLog.Has("task waiting is stuck") && workerLog.Has("task assigned is stuck")
		})
	})
}

// The test plays the master. A result replaces an earlier one, and is protected if its task was, or a result that the worker may write.
func TestTheGuidesWorkersRunATaskWithAReusedNameOnce(t *testing.T) {
	t.Parallel()
	forEachLanguage(t, func(t *testing.T, language string) {
		w := newCrew(t, bin.NewMember(t, "a").Start().Ready().Alone())
		w.start("worker", language)
		w.awaitChildren("/crew/assign", 1)
		inbox := "/crew/assign/" + w.children("/crew/assign")[0]
		_, err := w.c.Txn(t.Context(), []wire.Op{
			client.CreateOp("/crew/status/reused", []byte("OLD"), client.Making{Parents: true}),
			client.CreateOp(inbox+"/reused", []byte("new"), client.Making{ACL: "ip:127.0.0.0/8:r"}),
			client.CreateOp("/crew/status/private", nil, client.Making{ACL: "ip:127.0.0.0/8:rw"}),
			client.CreateOp(inbox+"/private", []byte("open"), client.Making{}),
			client.CreateOp("/crew/status/read-only", nil, client.Making{ACL: "ip:127.0.0.0/8:r"}),
			client.CreateOp(inbox+"/read-only", []byte("again"), client.Making{}),
		})
		check(t, err)
		_, err = w.c.Create(t.Context(), inbox+"/ultimate", nil, client.Persistent)
		check(t, err)
		w.submitted = 4
		w.awaitChildren("/crew/status", w.submitted)
		for name, want := range map[string]string{"reused": "NEW", "private": "OPEN"} {
			result, err := w.c.Get(t.Context(), "/crew/status/"+name, client.Local)
			check(t, err)
			got, err := w.c.ACL(t.Context(), "/crew/status/"+name, client.Local)
			check(t, err)
			if string(result.Data) != want || len(got.ACL) != 1 || got.ACL[0].Scheme != "ip" {
				t.Errorf("the result of %s is %q with the ACL %v, want %s with an ACL of the scheme ip", name, result.Data, got.ACL, want)
			}
		}
		if left, repeats, exits := w.children(inbox), w.repeats(), w.exits.Load(); len(left) > 0 || repeats > 0 || exits > 0 {
			t.Fatalf("the tasks %q are left after %d repeated runs and %d exits, want none of each", left, repeats, exits)
		}
	})
}

// BenchmarkTheGuidesWorker measures the distinct tasks that one worker finishes per second. The benchmark plays the master, and
// assigns the next task whenever fewer than a given number are unfinished.
func BenchmarkTheGuidesWorker(b *testing.B) {
	const tasks = 300
	for _, language := range languages {
		for _, unfinished := range []int{1, 10} {
			b.Run(fmt.Sprint(language, "/unfinished=", unfinished), func(b *testing.B) {
				m := bin.NewMember(b, "a").Start().Ready()
				w := newCrew(b, m.Alone())
				w.endpoints = m.URL
				w.start("worker", language)
				w.awaitChildren("/crew/assign", 1)
				inbox := "/crew/assign/" + w.children("/crew/assign")[0]
				for b.Loop() {
					w.feed(b.Context(), inbox, tasks, unfinished)
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(float64(w.submitted)/b.Elapsed().Seconds(), "tasks/s")
				b.ReportMetric(100*float64(w.repeats())/float64(w.submitted), "%repeats")
			})
		}
	}
}

// feed assigns tasks to one worker, of which at most the given number are unfinished at a time, and waits for their results.
func (w *crew) feed(ctx context.Context, inbox string, tasks, unfinished int) {
	goal := w.submitted + tasks
	finished := w.submitted
	for m, err := range w.c.Watch(ctx, client.WatchOptions{Paths: []string{inbox}, Recursive: true}) {
		check(w.t, err)
		for _, e := range m.Events {
			if e.Type == "NodeDeleted" {
				finished++
			}
		}
		if finished == goal {
			return
		}
		var ops []wire.Op // One transaction keeps the benchmark ahead of the worker.
		for ; w.submitted < min(goal, finished+unfinished); w.submitted++ {
			ops = append(ops, client.CreateOp(fmt.Sprint(inbox, "/task-", w.submitted), nil, client.Making{}))
		}
		if len(ops) > 0 {
			_, err := w.c.Txn(ctx, ops)
			check(w.t, err)
		}
	}
}

// The guide's excerpts must be part of the program that the other tests run.
func TestTheGuideQuotesItsPythonProgram(t *testing.T) {
	t.Parallel()
	unindent := func(text string) string { return regexp.MustCompile(`(?m)^ +`).ReplaceAllString(text, "") }
	program := unindent(readPage(t, "master-worker/crew.py"))
	excerpts := codeBlocks(readPage(t, "guides/master-worker.md"), "python")
	if len(excerpts) == 0 {
		t.Error("the guide has no excerpts")
	}
	for _, excerpt := range excerpts {
		if !strings.Contains(program, unindent(excerpt)) {
			t.Errorf("crew.py lacks this excerpt of the guide:\n%s", excerpt)
		}
	}
}

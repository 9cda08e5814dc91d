package clients

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/processtest"
	"holt/tests/tier"
)

func TestThePythonQueueSuitePasses(t *testing.T) {
	t.Parallel()
	runSuite(t, bin, python(), "-X", "dev", "test_queues.py")
}

func TestTheTypeScriptQueueSuitePasses(t *testing.T) {
	t.Parallel()
	runSuite(t, bin, "node", "--test", "--test-reporter=spec", "--test-timeout=240000", "queues.test.js")
}

// wire.ItemUID derives the unique IDs of queue items that testdata/item_uids.json lists. The Python and TypeScript suites
// check the same file.
func TestItemUIDMatchesTheSharedVectors(t *testing.T) {
	text, err := os.ReadFile("testdata/item_uids.json")
	check(t, err)
	var vectors []wire.Enqueued
	check(t, json.Unmarshal(text, &vectors))
	for _, v := range vectors {
		if got := wire.ItemUID(v.ID, v.Path); got != v.UID {
			t.Errorf("ItemUID(%d, %q) = %q, want %q", v.ID, v.Path, got, v.UID)
		}
	}
}

// shellRecipes returns the definitions of the manual's shell functions.
func shellRecipes(t *testing.T) string {
	needs.Program(t, "curl")
	needs.Program(t, "jq")
	return readPage(t, "recipes.sh") + "H=${HOLT_ENDPOINTS%%,*}/v1\n"
}

// The Python and TypeScript examples in docs/guides/queues.md and docs/guides/partitions.md print the expected output.
// The shell recipes in docs/recipes.sh renew the claim of a long job, and can take an item from a queue that has reached
// its hard quota.
func TestTheQueuesPageExamplesRun(t *testing.T) {
	t.Parallel()
	env := []string{pathWithHolt(), "HOLT_ENDPOINTS=" + bin.NewMember(t, "a").Start().Ready().URL}
	pages := readPage(t, "guides/queues.md") + readPage(t, "guides/partitions.md")
	examples := func(language string) string { return strings.Join(codeBlocks(pages, language), "") }
	for want, args := range map[string][]string{
		"SWEEP\n3\n": {python(), "-c", "import holt, time\nclient, me = holt.Client(), 'a'\n" + examples("python") +
			"def process_batch(partition, offset, token): raise SystemExit(print(partition))\nserve(3)"},
		"SWEEP\n": {"node", "--input-type=module", "-e", `import { Client } from "holt-client"; const holt = new Client();` + examples("ts")},
		// The job lasts until its claim has been renewed.
		"renewed\n": {"sh", "-c", shellRecipes(t) + `claim_seconds=15
			job() { request -H 'If-None-Match: "0"' "$H/znodes/long/item-0000000000/taken?wait=40s" && [ $code = 200 ] && echo renewed; }
			put /long a && take /long job`},
		"a\nb": {"sh", "-c", shellRecipes(t) + `put /full a && put /full b && request -X PUT --json '{"count":3,"bytes":2,"hard":true}' $H/quotas/full &&
			! put /full c 2>/dev/null && [ "$error" = quota_exceeded ] &&
			take /full echo && holt queue work /full --wait 0s -- cat && holt ls /full`},
	} {
		if out, err := command(t, env, args[0], args[1:]...).CombinedOutput(); err != nil || string(out) != want {
			t.Errorf("%s ended with %v and printed %q, want %q", args[0], err, out, want)
		}
	}
}

// The worker of docs/guides/partitions.md serves its partition again after an operator has killed its sessions.
func TestThePartitionWorkerOutlastsALostSession(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	cmd := command(t, []string{"HOLT_ENDPOINTS=" + m.URL}, python(), "-c", `import holt, time
client, me, tokens = holt.Client(), "a", set()
def process_batch(partition, offset, token):
    if token not in tokens: print("serving")
    tokens.add(token)
    time.sleep(0.05)
    return offset + 1
`+codeBlocks(readPage(t, "guides/partitions.md"), "python")[0]+"while True: serve(0)")
	log := harness.NewLog(t, "worker")
	cmd.Stdout, cmd.Stderr = log, log
	check(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	for round := 1; round <= 2; round++ {
		harness.Eventually(t, time.Minute, fmt.Sprint("the worker has taken its partition for time number ", round), func() bool {
			return strings.Count(log.String(), "serving") >= round
		})
		killSessions(t, m)
	}
}

// killSessions ends all sessions, as an operator would.
func killSessions(t *testing.T, m *harness.Member) {
	t.Helper()
	_, _, listed := m.Get("/v1/sessions")
	for _, match := range regexp.MustCompile(`"owner":"(\w+)"`).FindAllStringSubmatch(listed, -1) {
		if err := m.Client().KillSession(t.Context(), match[1]); !errors.Is(err, client.SessionExpired) { // It may have been closed since.
			check(t, err)
		}
	}
}

const (
	// goWorkerVariable is the environment variable that turns the test binary into a worker.
	goWorkerVariable = "HOLT_TEST_WORKER"
	// The workers in all languages use these times, except that curl's claims last longer.
	claimTime = 3 * time.Second
	jobTime   = 300 * time.Millisecond
)

// runGoWorker works on /jobs until it is killed.
func runGoWorker() {
	ctx := context.Background()
	c, err := client.New(client.Config{Endpoints: strings.Split(os.Getenv("HOLT_ENDPOINTS"), ","), Timeout: 5 * time.Second})
	if err != nil {
		panic(err)
	}
	for {
		s, err := c.OpenSession(ctx, time.Minute) // The session outlasts a freeze, so only the token protects an item.
		for err == nil {
			var job *recipes.Item
			if job, err = recipes.NewQueue(s, "/jobs").Take(ctx, claimTime); err == nil {
				time.Sleep(jobTime)
				result := "/results/" + job.UID
				token := fmt.Sprint(result, "/", job.Token)
				err = job.DoneWith(ctx, client.CreateOp(result, nil, client.Making{}), client.CreateOp(token, nil, client.Making{}))
			}
		}
		say(err)
	}
}

// queueWorker is a worker process behind its own proxies, which log it in, note its writes and lose some responses.
type queueWorker struct {
	name      string
	library   bool // whether it writes the result /results/UID with the child TOKEN
	anonymous bool // whether it has no login, and so lacks the permission to delete items
	args      []string

	endpoints []string
	log       *harness.Log
	cmd       *exec.Cmd
	claims    atomic.Int64 // the successful claims whose responses were not dropped
	finishes  atomic.Int64
	refusing  atomic.Bool  // whether its proxies respond to finishes and returns with 404
	refusals  atomic.Int64 // the requests that a proxy has refused or a member has denied
	writes    sync.Map     // has the zxid of each successful claim and finish
}

var (
	claimRequest  = regexp.MustCompile(`^POST (/v1/claims/jobs 200|/v1/znodes/.*/taken 201)$`)
	finishRequest = regexp.MustCompile(`^(POST /v1/txn 200|DELETE /v1/queues/.* 204)$`)
)

func (w *queueWorker) relay(out http.ResponseWriter, r *http.Request, next http.Handler) {
	if !w.anonymous {
		r.SetBasicAuth("worker", "secret")
	}
	if w.refusing.Load() && (r.URL.Path == "/v1/txn" || strings.HasPrefix(r.URL.Path, "/v1/claims/jobs/") && r.Method == http.MethodDelete) {
		w.refusals.Add(1)
		http.NotFound(out, r)
		return
	}
	if r.Method == http.MethodGet {
		next.ServeHTTP(out, r)
		return
	}
	res := httptest.NewRecorder()
	next.ServeHTTP(res, r)
	exchange := fmt.Sprintf("%s %s %d", r.Method, r.URL.Path, res.Code)
	if claimRequest.MatchString(exchange) || finishRequest.MatchString(exchange) {
		w.writes.Store(res.Header().Get("Holt-Zxid"), true)
	}
	if res.Code == http.StatusForbidden {
		w.refusals.Add(1)
	}
	if rand.N(10) == 0 {
		panic(http.ErrAbortHandler)
	}
	if claimRequest.MatchString(exchange) {
		w.claims.Add(1)
	} else if finishRequest.MatchString(exchange) {
		w.finishes.Add(1)
	}
	maps.Copy(out.Header(), res.Header())
	out.WriteHeader(res.Code)
	out.Write(res.Body.Bytes())
}

func (w *queueWorker) wrote(zxid uint64) bool {
	_, ok := w.writes.Load(strconv.FormatUint(zxid, 10))
	return ok
}

func (w *queueWorker) start(t *testing.T) {
	cmd := command(t, []string{goWorkerVariable + "=1", "HOLT_ENDPOINTS=" + strings.Join(w.endpoints, ",")}, w.args[0], w.args[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Stdout, cmd.Stderr = w.log, w.log
	cmd.WaitDelay = 10 * time.Second // A guardian is outside the process group, and shares the output.
	ended, err := processtest.Launch(cmd)
	check(t, err)
	t.Cleanup(func() { <-ended })
	w.cmd = cmd
}

func (w *queueWorker) signal(t *testing.T, s syscall.Signal) {
	check(t, syscall.Kill(-w.cmd.Process.Pid, s))
}

// Queue workers that use curl, the command line and each library are frozen and killed in a random order, while leaders
// fail and responses are lost. Every job is still finished, and only by the worker that last claimed it. A worker
// without the permission to delete items claims none. HOLT_TEST_SEED selects the faults, although the timing still
// varies.
func TestWorkersUnderRandomFaults(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	check(t, err)
	const job = " /jobs --session-timeout 3s -- sleep 0.3"
	// On a busy machine, a short claim can expire before its first renewal, every time. Each lost claim doubles the next.
	const curlLoop = `claim_seconds=5; while :; do take /jobs sleep || [ -z "$error" ] || claim_seconds=$((2 * claim_seconds)); done`
	for _, seed := range tier.SeedRange(t, harness.Size[uint64](1, 3)) {
		workers := []*queueWorker{
			{name: "curl", args: []string{"sh", "-c", shellRecipes(t) + curlLoop}},
			{name: "command", args: append([]string{bin.Path}, strings.Fields("queue work"+job)...)},
			{name: "go", library: true, args: []string{self}},
			{name: "python", library: true, args: []string{python(), "worker.py"}},
			{name: "asyncio", library: true, args: []string{python(), "worker_async.py"}},
			{name: "typescript", library: true, args: []string{"node", "worker.js"}},
		}
		if harness.Long() {
			previous, err := harness.BuildPrevious()
			check(t, err)
			t.Cleanup(func() { previous.Close() })
			workers = append(workers, &queueWorker{name: "previous", args: []string{"sh", "-c", `while :; do "$0" queue take` + job + "; done", previous.Path}})
		}
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runWorkers(t, rand.New(rand.NewPCG(seed, 0)), workers) })
	}
}

func runWorkers(t *testing.T, random *rand.Rand, workers []*queueWorker) {
	cluster := bin.NewSplit(t, 3, nil).Start()
	c := cluster.Client(0)
	create(t, c, "/results")
	digest := sha256.Sum256([]byte("worker:secret"))
	list := "world:anyone:cr,digest:worker:" + base64.StdEncoding.EncodeToString(digest[:]) + ":cdr"
	_, err := c.CreateAs(t.Context(), "/jobs", nil, client.Making{ACL: list})
	check(t, err)
	_, err = recipes.Enqueue(t.Context(), c, "/jobs", nil, "world:anyone:r") // No worker can claim the first item.
	check(t, err)
	since := c.Zxid()
	limited := &queueWorker{name: "limited", anonymous: true, args: []string{python(), "worker.py"}}
	for _, w := range append(slices.Clip(workers), limited) {
		for _, m := range shuffled(random, slices.Clone(cluster.Members)) {
			p := newProxy(t, m)
			proxies{p}.intercept(w.relay)
			w.endpoints = append(w.endpoints, p.url)
		}
		w.log = harness.NewLog(t, w.name)
		w.start(t)
	}
	uids := map[string]string{}
	add := client.CreateOp("/jobs/item-", fmt.Append(nil, jobTime.Seconds()), client.Making{Mode: client.PersistentSequential})
	// feedUntil keeps a small backlog until a condition holds. The items of a batch share their ID.
	feedUntil := func(what string, done func() bool) {
		harness.EventuallyObserved(t, 2*time.Minute, what, func() (any, bool) {
			q, err := c.QueueStatus(t.Context(), "/jobs", "", client.Local)
			if err == nil && q.Ready <= int64(len(workers)) {
				batch, err := c.Txn(t.Context(), slices.Repeat([]wire.Op{add}, 3))
				check(t, err)
				for _, item := range batch.Results {
					uids[item.Path] = wire.ItemUID(batch.Zxid, item.Path)
				}
			}
			return fmt.Sprintf("QueueStatus() = %+v, %v", q, err), done()
		})
	}
	awaitClaim := func(w *queueWorker) {
		before := w.claims.Load()
		feedUntil(w.name+" claims an item", func() bool { return w.claims.Load() > before })
	}
	order := shuffled(random, slices.Clone(workers))
	for round, disrupt := range shuffled(random, []disruption{kill, freeze}) {
		for i, w := range order { // Each worker is frozen in one round and killed in the other, during a job.
			awaitClaim(w)
			if (i+round)%2 == 0 {
				w.signal(t, syscall.SIGSTOP)
			} else {
				w.signal(t, syscall.SIGKILL)
				w.start(t)
				awaitClaim(w)
			}
		}
		end := disrupt.begin(cluster, cluster.Leader())
		began := time.Now()
		feedUntil("the claims have expired", func() bool { return time.Since(began) > 2*claimTime })
		end()
		for _, w := range order {
			w.signal(t, syscall.SIGCONT)
		}
	}
	// No later fault ends a session, which would free an item that a worker has failed to return.
	libraries := slices.DeleteFunc(slices.Clone(order), func(w *queueWorker) bool { return !w.library })
	for _, w := range libraries {
		w.refusing.Store(true)
	}
	for _, w := range libraries {
		const waysToEndAClaim = 3 // a finish, a return with a delay, and one without
		feedUntil(w.name+" is refused", func() bool { return w.refusals.Load() >= waysToEndAClaim })
		w.refusing.Store(false)
	}
	for _, w := range order {
		before := w.finishes.Load()
		feedUntil(w.name+" works again", func() bool { return w.finishes.Load() > before })
	}
	feedUntil("the limited worker is denied", func() bool { return limited.refusals.Load() > 0 })
	if n := limited.claims.Load(); n > 0 {
		t.Fatalf("a worker that cannot finish an item claimed %d, want none", n)
	}
	checkJobs(t, c, since, uids, workers)
}

// checkJobs follows the events until every item has been finished, and compares them with the writes of the workers.
func checkJobs(t *testing.T, c *client.Client, since uint64, uids map[string]string, workers []*queueWorker) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	tokens := map[string]uint64{} // of the current claims
	finished := map[string]int{}
	claims, jobs := 0, len(uids)
	for m, err := range c.Watch(ctx, client.WatchOptions{Paths: []string{"/jobs", "/results"}, Recursive: true, Since: &since}) {
		if err != nil {
			t.Fatalf("the watch ended with %v while these jobs were unfinished, want all of them finished: %v", err, uids)
		}
		var results, want, released []string
		for _, e := range m.Events {
			switch item, isClaim := strings.CutSuffix(e.Path, "/taken"); {
			case strings.HasPrefix(e.Path, "/results/") && e.Type == "NodeCreated":
				results = append(results, e.Path)
			case isClaim && e.Type == "NodeCreated":
				tokens[item] = m.Zxid
				claims++
			case isClaim && e.Type == "NodeDeleted":
				released = append(released, item)
			case strings.HasPrefix(item, "/jobs/item-") && e.Type == "NodeDeleted":
				holder := slices.IndexFunc(workers, func(w *queueWorker) bool { return w.wrote(tokens[item]) })
				finisher := slices.IndexFunc(workers, func(w *queueWorker) bool { return w.wrote(m.Zxid) }) // It may be unknown.
				if uids[item] == "" || holder < 0 || !slices.Contains(released, item) || finisher >= 0 && finisher != holder {
					t.Fatalf("%s with UID %q was finished by worker %d with %v, and last claimed by worker %d (-1 means unknown); want a known item that its last claimant finishes and releases",
						item, uids[item], finisher, m.Events, holder)
				}
				if workers[holder].library {
					want = append(want, "/results/"+uids[item], fmt.Sprint("/results/", uids[item], "/", tokens[item]))
				}
				finished[workers[holder].name]++
				delete(uids, item)
			}
		}
		if !slices.Equal(results, want) {
			t.Errorf("transaction %d has the results %v, want %v", m.Zxid, results, want)
		}
		if len(uids) == 0 {
			break
		}
	}
	t.Logf("%d jobs had %d claims and delays, and were finished by %v", jobs, claims, finished)
	if len(uids) > 0 || claims == jobs || len(finished) < len(workers) {
		t.Errorf("%d of %d jobs are left after %d claims, and the workers finished %v; want none left, some repeated claims, and jobs for all %d workers",
			len(uids), jobs, claims, finished, len(workers))
	}
}

package clients

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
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
	"holt/httpapi/client/recipes"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// fastAPIProgram returns a program from the environment that has FastAPI, uvicorn and a recent Python.
func fastAPIProgram(t *testing.T, name string) string {
	t.Helper()
	path := filepath.Join(bin.Root, ".cache", "fastapi", "bin", name)
	if _, err := os.Stat(path); err != nil {
		needs.Missing(t, "FastAPI and uvicorn (tests/scripts/install installs them)")
	}
	return path
}

func TestTheAsyncioSuitePasses(t *testing.T) {
	if !harness.Long() { // The long suite keeps a session of 2 s in a busy process, which other tests would starve.
		t.Parallel()
	}
	runSuite(t, bin, "env", harness.Size("TEST_LONG=", "TEST_LONG=1"), python(), "-X", "dev", "test_async.py")
	runSuite(t, bin, fastAPIProgram(t, "python"), "-X", "dev", "test_async.py", "Losses")
}

// The package passes its suites with Python 3.10 and with the newest Python of conda-forge, which the test downloads.
// For each, it is installed from the wheel and from a git URL.
func TestThePythonPackageWorksWithTheOldestAndTheNewestPython(t *testing.T) {
	tier.Long(t)
	needs.Program(t, "micromamba")
	requirePackages(t)
	newest := filepath.Join(t.TempDir(), "python")
	check(t, shell(project, `micromamba create --quiet --yes --prefix "`+newest+`" --override-channels --channel conda-forge python pip setuptools`))
	sources := map[string]string{"wheel": "dist/*.whl", "git": `"git+file://` + cloneClients(t) + `#subdirectory=httpapi/clients/python"`}
	for name, interpreter := range map[string]string{"oldest": python(), "newest": filepath.Join(newest, "bin", "python")} {
		version, err := exec.Command(interpreter, "--version").Output()
		check(t, err)
		t.Logf("the %s version is %s", name, version)
		for source, argument := range sources {
			t.Run(name+" from "+source, func(t *testing.T) {
				site := t.TempDir()
				check(t, shell(project, interpreter+" -m pip install --quiet --no-index --no-build-isolation --target '"+site+"' "+argument))
				runSuite(t, bin, "env", "PYTHONPATH="+site, interpreter, "-m", "unittest", "test_queues.Queues", "test_async")
			})
		}
	}
}

// A leader is cut off at a random point between two renewals. Its body has been cancelled before its successor starts.
// If only the responses are lost, the margin is small, because the leader's close arrives right after its body has ended.
func TestACutOffAsyncioLeaderIsCancelledBeforeItsSuccessorStarts(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	cluster := bin.NewCluster(t, 3, nil).Start()
	const sessionTimeout = 5 * time.Second
	trial := func(t *testing.T, path string, f fault) {
		d := startDriver(t, "asyncio", cluster.Members, callTimeout, sessionTimeout)
		d.send("lead", path)
		d.await("held", 1)
		successor := openSession(t, cluster.Client(0))
		time.AfterFunc(rand.N(sessionTimeout/2), func() { d.proxies.set(f) })
		_, err := successor.Lock(t.Context(), path, client.LockOptions{})
		started := time.Now().UnixMicro()
		requireSuccess(t, "taking over the leadership", err)
		margin := time.Duration(started-number(t, d.await("lost", 1)[0])) * time.Microsecond
		t.Logf("the margin was %v", margin)
		if margin <= 0 {
			t.Errorf("the leader was cancelled %v after its successor had started, want before", -margin)
		}
	}
	// The trials mostly sleep, so several run concurrently and count as one parallel test.
	for round := range harness.Size(1, 10) {
		var trials sync.WaitGroup
		for i := range harness.Size(2, 5) {
			name := fmt.Sprintf("%d-%d", round, i)
			f := []fault{silent, swallowing, sick}[(round+i)%3]
			trials.Go(func() { t.Run(name, func(t *testing.T) { trial(t, "/"+name, f) }) })
		}
		trials.Wait()
	}
}

// Tasks are cancelled at random moments of every kind of call, while leaders fail and responses are lost. Afterwards, the
// cluster has only the two sessions that the program keeps open, and nothing that they own. HOLT_TEST_SEED selects the
// calls and the faults, although the timing still varies.
//
// Meanwhile, generators that hold locks are handed over, wrapped, left by break, or dropped after a cancellation or an
// exception. None of their steps runs after a rival's grant, and a dropped hold is free after a collection.
func TestCancelledAsyncioTasksLeaveNothingBehind(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	for _, seed := range tier.SeedRange(t, harness.Size[uint64](1, 3)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { cancelTasks(t, seed) })
	}
}

// cancelTasks runs testdata/cancel_async.py, which prints "round" whenever it has cancelled each kind of call and ended
// each kind of reader. After a line of input, it stops, waits for its threads to end, and prints "quiet". At the end of its
// input, it closes its client.
func cancelTasks(t *testing.T, seed uint64) {
	cluster := bin.NewSplit(t, 3, nil).Start()
	var all proxies
	var endpoints []string
	for _, m := range cluster.Members {
		p := newProxy(t, m)
		all = append(all, p)
		endpoints = append(endpoints, p.url)
	}
	// A keepalive waits for a frozen member for a quarter of the session's timeout, which is longer here than a whole call.
	// The one that confirms a replayed opening would then fail its caller, so the proxies end it sooner.
	all.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.HasSuffix(r.URL.Path, "/keepalive") {
			ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
			defer cancel()
			r = r.WithContext(ctx)
		}
		next.ServeHTTP(w, r)
	})
	cmd := command(t, []string{"HOLT_ENDPOINTS=" + strings.Join(endpoints, ",")}, python(), "-W", "error", "cancel_async.py", fmt.Sprint(seed))
	log := harness.NewLog(t, "cancel_async.py")
	cmd.Stdout, cmd.Stderr = log, log
	input, err := cmd.StdinPipe()
	check(t, err)
	check(t, cmd.Start())
	awaitLines := func(line string, count int) {
		t.Helper()
		harness.Eventually(t, 3*time.Minute, fmt.Sprintf("the program has printed %q %d times", line, count), func() bool {
			if log.Has("Traceback") {
				t.Fatal("the program printed a traceback, want none")
			}
			return strings.Count(log.String(), line+"\n") >= count
		})
	}
	awaitRounds := func() { awaitLines("round", strings.Count(log.String(), "round\n")+harness.Size(1, 3)) }

	awaitRounds()
	all.set(lossy)
	faults := shuffled(rand.New(rand.NewPCG(seed, 0)), []disruption{kill, freeze, cutOff})
	for _, disrupt := range faults[:harness.Size(1, len(faults))] {
		end := disrupt.begin(cluster, cluster.Leader())
		awaitRounds()
		end()
		awaitRounds()
	}
	all.set(healthy)
	_, err = fmt.Fprintln(input)
	check(t, err)
	awaitLines("quiet", 1)
	t.Logf("each kind of call was cancelled in %d rounds", strings.Count(log.String(), "round\n"))

	awaitLeftovers(t, cluster.Cluster, 2)
	check(t, input.Close())
	requireSuccess(t, "closing the client and ending its threads", cmd.Wait())
	awaitLeftovers(t, cluster.Cluster, 0)
}

// awaitLeftovers waits until the cluster has the given number of sessions, and no ephemeral znode, claim or stream.
func awaitLeftovers(t *testing.T, cluster *harness.Cluster, sessions int) {
	t.Helper()
	harness.EventuallyObserved(t, time.Minute, fmt.Sprintf("only %d empty sessions are left", sessions), func() (any, bool) {
		var streams float64
		for _, m := range cluster.Members {
			streams += m.Metric("holt_streams")
		}
		_, _, listed := cluster.Leader().Get("/v1/sessions?include=holds")
		_, _, queue := cluster.Leader().Get("/v1/queues/test/jobs?limit=1")
		empty := strings.Count(listed, `"owner"`) == sessions && strings.Count(listed, `"ephemerals":0`) == sessions
		return fmt.Sprintf("%s, %s and %v streams", listed, queue, streams), empty && strings.Contains(queue, `"running":0`) && streams == 0
	})
}

// The short examples of the guide run as one program. The worker continues after its session was killed during a job.
func TestTheAsyncioGuidesExamplesRun(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	program := "import logging, os, subprocess\nlogging.disable(logging.WARNING)\n"
	for _, block := range codeBlocks(readPage(t, "guides/asyncio.md"), "python") {
		if !strings.Contains(block, "fastapi") {
			program += block
		}
	}
	program += `
async def use_examples():
    async with holt.AsyncClient() as client:
        handled = asyncio.Queue()
        tasks = [asyncio.create_task(work(client, handled.put)), asyncio.create_task(show_changes(client))]
        await order(client, "a")
        await ship(client, ["b"], handled.put)
        print(*sorted([await handled.get(), await handled.get()]))
        while await client.children("/jobs"):
            await asyncio.sleep(0.01)
        tasks[0].cancel()
        async def get_killed(text):
            await handled.put(text)
            if not killed:
                claims = [f"/jobs/{name}/taken" for name in await client.children("/jobs")]
                killed.append((await client.get(claims[-1])).stat.ephemeral_owner)
                subprocess.run([os.environ["HOLT"], "session", "kill", killed[0]], check=True, capture_output=True)
                await asyncio.Future()
        killed = []
        tasks.append(asyncio.create_task(work(client, get_killed)))
        await order(client, "c")
        print(await handled.get(), await handled.get())
        while not changes:
            await client.put("/shop", "")
        for task in tasks:
            task.cancel()
asyncio.run(use_examples())
`
	// The watch starts at an unknown time, so the program writes until it has reported a change.
	program = strings.Replace(program, "print(event.type, event.path)", "changes.append((event.type, event.path))", 1)
	out, err := command(t, []string{"HOLT_ENDPOINTS=" + m.URL, "HOLT=" + bin.Path}, python(), "-c", "changes = []\n"+program).CombinedOutput()
	if want := "printing in blue\na b\nc c\n"; err != nil || string(out) != want {
		t.Errorf("the examples ended with %v and printed %q, want %q", err, out, want)
	}
}

// shop runs instances of the guide's FastAPI service, with the guide's commands.
type shop struct {
	t    *testing.T
	page string
	dir  string
	env  []string
}

// newShop saves the program and stores its first configuration.
func newShop(t *testing.T, endpoints ...string) *shop {
	t.Helper()
	needs.Program(t, "curl")
	s := &shop{t: t, page: readPage(t, "guides/asyncio.md"), dir: t.TempDir()}
	// On a busy machine, an instance could otherwise lose its session, and with it its place in the election.
	program := strings.Replace(codeBlocks(s.page, "python")[1], "session_timeout=10", "session_timeout=60", 1)
	check(t, os.WriteFile(filepath.Join(s.dir, "shop.py"), []byte(program), 0o644))
	s.env = []string{pathWithHolt() + ":" + filepath.Dir(fastAPIProgram(t, "uvicorn")), "HOLT_ENDPOINTS=" + strings.Join(endpoints, ",")}
	setUp := regexp.MustCompile(`echo .* holt apply .*`).FindString(s.page)
	requireSuccess(t, setUp, command(t, s.env, "sh", "-c", setUp).Run())
	return s
}

// start starts an instance. The returned function sends it SIGTERM and waits for its end.
func (s *shop) start(address string) (stop func()) {
	host, port, _ := net.SplitHostPort(address)
	line := regexp.MustCompile(`SHOP_ADDRESS=.* uvicorn .*`).FindString(strings.ReplaceAll(s.page, "\\\n", " "))
	line = strings.NewReplacer("127.0.0.1", host, "8081", port).Replace(line)
	cmd := command(s.t, s.env, "sh", "-c", "exec env UVICORN_HOST="+host+" "+line)
	cmd.Dir = s.dir
	cmd.Stderr = harness.NewLog(s.t, address)
	check(s.t, cmd.Start())
	s.t.Cleanup(func() { cmd.Wait() })
	return func() {
		check(s.t, cmd.Process.Signal(syscall.SIGTERM))
		_ = cmd.Wait() // After a clean stop, uvicorn raises the signal again.
	}
}

// fetch returns the body of a successful response, over a connection of its own.
func fetch(url string) (string, error) {
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}).Get(url)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

func awaitText(t *testing.T, url string, parts ...string) {
	t.Helper()
	harness.EventuallyObserved(t, 2*time.Minute, fmt.Sprintf("%s contains %q", url, parts), func() (any, bool) {
		body, err := fetch(url)
		return fmt.Sprint(body, err), err == nil && !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(body, part) })
	})
}

// A balancer sends requests to the registered instances of the guide's service, while each of them is restarted in turn.
func TestARollingRestartOfTheAsyncioGuidesServiceRefusesNoRequest(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	shop := newShop(t, m.URL)
	addresses := zktest.FreeAddrs(t, 2)
	stops := []func(){shop.start(addresses[0]), shop.start(addresses[1])}
	group, err := recipes.FollowMembers(t.Context(), m.Client(), "/shop/instances")
	check(t, err)
	defer group.Close()
	awaitBoth := func() {
		harness.Eventually(t, 2*time.Minute, "both instances are registered", func() bool { return len(group.List()) == 2 })
	}
	awaitBoth()

	loaded, endLoad := context.WithCancel(t.Context())
	var load sync.WaitGroup
	var served atomic.Int64
	for range 2 {
		load.Go(func() {
			for loaded.Err() == nil {
				time.Sleep(10 * time.Millisecond)
				instances := group.List()
				if len(instances) == 0 {
					t.Error("the balancer has no instance, want at least one")
					return
				}
				if _, err := fetch("http://" + string(instances[rand.N(len(instances))].Data)); err != nil {
					t.Errorf("a request failed after %d had been served: %v", served.Load(), err)
					return
				}
				served.Add(1)
			}
		})
	}
	defer load.Wait()
	defer endLoad()
	for i, stop := range stops {
		stop()
		shop.start(addresses[i])
		awaitText(t, "http://"+addresses[i], addresses...)
		awaitBoth()
	}
	t.Logf("%d requests were served", served.Load())
}

func TestTheAsyncioGuidesServiceStartsWithoutAQuorum(t *testing.T) {
	t.Parallel()
	cluster := bin.NewCluster(t, 3, nil).Start()
	shop := newShop(t, cluster.URLs(0)...)
	cluster.Equal()
	for _, m := range cluster.Members[1:] {
		m.Kill()
	}
	address := zktest.FreeAddrs(t, 1)[0]
	shop.start(address)
	awaitText(t, "http://"+address, "Hello")
}

// Two instances of the guide's FastAPI service follow their configuration and each other. A leader whose session is
// killed stands for election again, and an instance that gets SIGTERM closes its sessions.
func TestTheAsyncioGuidesServiceRuns(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	shop := newShop(t, m.URL)
	addresses := zktest.FreeAddrs(t, 2)
	report := m.URL + "/v1/znodes/shop/report"

	stopFirst := shop.start(addresses[0])
	awaitText(t, report, addresses[0])
	stopSecond := shop.start(addresses[1])
	awaitText(t, "http://"+addresses[0], "Hello", addresses[0], addresses[1])
	put(t, m.Client(), "/shop/config/greeting", "Welcome")
	awaitText(t, "http://"+addresses[1], "Welcome")

	standby := awaitWaiter(t, m, "/shop/leader")
	for entry, err := range m.Client().AllChildren(t.Context(), "/shop/leader", client.ChildrenQuery{WithStat: true}) {
		check(t, err)
		if entry.Stat.EphemeralOwner != standby.Owner {
			check(t, m.Client().KillSession(t.Context(), entry.Stat.EphemeralOwner))
		}
	}
	awaitText(t, report, addresses[1])
	awaitWaiter(t, m, "/shop/leader")

	stopSecond()
	awaitText(t, report, addresses[0])
	awaitText(t, "http://"+addresses[0], `["`+addresses[0]+`"]`)
	stopFirst()
	// An instance that exits waits only briefly for the response to a close, which a busy member may apply later.
	harness.EventuallyObserved(t, time.Minute, "no session is left", func() (any, bool) {
		_, _, sessions := m.Get("/v1/sessions")
		return sessions, !strings.Contains(sessions, `"owner"`)
	})
	if m.Log.Has("expiring sessions") {
		t.Error("a session has expired, want the instances to close theirs")
	}
}

// BenchmarkAsyncioReads compares the rate of one task's reads with that of the blocking client.
func BenchmarkAsyncioReads(b *testing.B) {
	env := []string{"HOLT_ENDPOINTS=" + bin.NewMember(b, "a").Start().Ready().URL}
	var blocking, awaited float64
	for b.Loop() {
		out, err := command(b, env, python(), "reads_async.py").Output()
		check(b, err)
		var rates [2]float64
		_, err = fmt.Sscan(string(out), &rates[0], &rates[1])
		check(b, err)
		blocking += rates[0]
		awaited += rates[1]
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(blocking/float64(b.N), "blocking-reads/s")
	b.ReportMetric(awaited/float64(b.N), "asyncio-reads/s")
	b.ReportMetric(awaited/blocking, "ratio")
}

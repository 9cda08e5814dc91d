package process

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/tour"
)

// scriptScenarios run the shell scripts under docs, each on three members. The longest come first.
var scriptScenarios = []struct {
	name string
	run  func(*testing.T, scriptTools)
}{
	{"50 tasks of a team under kills", testTasksUnderKills},
	{"frozen member", func(t *testing.T, tools scriptTools) { testFailedMember(t, tools, syscall.SIGSTOP) }},
	{"killed member", func(t *testing.T, tools scriptTools) { testFailedMember(t, tools, syscall.SIGKILL) }},
	{"stop and restart", testScriptRestarts},
	{"wipe", testScriptsAfterAWipe},
	{"lost responses", testLostResponses},
	{"replaced master and worker", testReplacedMasterAndWorker},
	{"lagging member", testLaggingMember},
	{"locks", testLockScripts},
	{"arguments and errors", testRequestArguments},
	{"values", testScriptValues},
	{"nightly job", testNightlyScript},
}

// runScriptScenarios runs each scenario in one shell. Consecutive values of round give it different shells.
func runScriptScenarios(t *testing.T, curl string, tls bool, round int) {
	shells := []string{"dash", "bash", "busybox"}
	for i, scenario := range scriptScenarios {
		tools := scriptTools{curl: curl, shell: shells[(i+round)%len(shells)], tls: tls}
		t.Run(scenario.name+" in "+tools.shell, func(t *testing.T) {
			t.Parallel()
			scenario.run(t, tools)
		})
	}
}

// With the curl on the PATH, the shell scripts in docs/ handle failed and lagging members, lost responses, restarts, a
// wiped cluster, lock contention and invalid input. scriptScenarios lists the cases.
func TestScriptsWithTheSystemsCurl(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	runScriptScenarios(t, "curl", false, 0)
}

// The scenarios of runScriptScenarios and the examples of recipePages pass with five versions of curl. 7.61 is the
// oldest supported version, and 7.81 still lacks --json and %header. Over HTTP/2, 8.7.1 has the wrong exit status after
// an error, and so has 8.14.1 with --retry.
func TestScriptsWithOtherCurls(t *testing.T) {
	tier.Long(t)
	for round, version := range []string{"7.61", "7.81", "8.7.1", "8.14.1", "newest"} {
		t.Run(version, func(t *testing.T) {
			curl := filepath.Join(bin.Root, ".cache", "curl", version, "bin", "curl")
			if _, err := os.Stat(curl); err != nil {
				needs.Missing(t, "other versions of curl (make install LONG=1 installs them)")
			}
			runScriptScenarios(t, curl, version == "8.7.1", round+1)
			t.Run("page", func(t *testing.T) {
				t.Parallel()
				runRecipePages(t, scriptTools{curl: curl, shell: "dash"}, bin, "")
			})
		})
	}
}

// The examples of recipePages print the output shown when they run in BusyBox, zsh, ksh93 and mksh.
// TestTheExamplesOfTheManual covers bash.
func TestTheRecipePagesWorkInOtherShells(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	// By default, zsh lowers the priority of background jobs, which starves them on a busy machine.
	const zshOptions = "-f -o extendedglob -o noclobber -o no_bg_nice"
	for shell, options := range map[string]string{"busybox": "", "zsh": zshOptions, "ksh93": "", "mksh": ""} {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			runRecipePages(t, scriptTools{curl: "curl", shell: shell}, bin, options)
		})
	}
}

// The examples of recipePages print the output shown when the server is the previous release.
func TestTheRecipePagesWorkWithThePreviousRelease(t *testing.T) {
	tier.Long(t)
	previous, err := harness.BuildPrevious()
	if err != nil {
		t.Fatal(err)
	}
	defer previous.Close()
	for _, page := range recipePages {
		if page != "guides/queues-with-curl.md" { // It moves an item, which the previous release cannot do.
			t.Run(filepath.Base(page), func(t *testing.T) {
				runRecipePage(t, page, scriptTools{curl: "curl", shell: "dash"}, previous, "")
			})
		}
	}
}

// runRecipePages runs the examples of each of recipePages against a new member of server.
func runRecipePages(t *testing.T, tools scriptTools, server *harness.Binary, shellOptions string) {
	for _, page := range recipePages {
		t.Run(filepath.Base(page), func(t *testing.T) { runRecipePage(t, page, tools, server, shellOptions) })
	}
}

func runRecipePage(t *testing.T, page string, tools scriptTools, server *harness.Binary, shellOptions string) {
	dir := tools.install(t)
	steps := tour.Steps(readFile(t, "docs/"+page))
	if err := os.WriteFile(filepath.Join(dir, "page"), []byte(tour.Script(steps)), 0o600); err != nil {
		t.Fatal(err)
	}
	script := startMember(t, server.Path+" serve") +
		fmt.Sprintf("PATH=$PWD/bin:%q:$PATH shell %s ./page; exit", filepath.Dir(bin.Path), shellOptions)
	log := harness.NewLog(t, filepath.Base(page))
	bin.Shell(t, log, dir, script).Exit(examplesTime)
	for _, fault := range tour.Compare(steps, log.String()) {
		t.Errorf("in %s, an example differs from docs/%s: %s", tools.shell, page, fault)
	}
}

// The stream functions in docs/recipes.sh return a complete message and reject a truncated one, 100 times in a row with
// a fake curl. The repetition covers a race in BusyBox, where a child's exit can interrupt the opening of a pipe.
func TestShellFunctionsRepeatedlyOpenAStreamAndReadOnlyCompleteMessages(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(_ *testing.T, s *recipeShell, m *harness.Member) {
		s.run(m.URL, `set -e
			curl() { read -r url; printf 'HTTP/1.1 200 OK\r\nHolt-Zxid: 1\r\n\r\ndata: whole\n\ndata: cut off\n'; }
			for round in $(seq 100); do
				holt_open_stream /watch
				holt_read_message
				[ "$holt_data" = whole ]
				if holt_read_message; then exit 1; fi
				holt_close_stream
			done`)
	})
}

// watch.sh, master.sh and worker.sh process tasks in a shell whose read unsets a variable instead of leaving it empty.
// This imitates the sh of macOS.
func TestScriptsRunIfReadLeavesVariablesUnset(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	r := newScriptRig(t, scriptTools{curl: "curl", shell: "dash"}, nil)
	const imitation = `
		read() {
			read_status=0
			command read "$@" || read_status=$?
			shift
			for read_name; do eval "[ -n \"\$$read_name\" ] || unset $read_name"; done
			return "$read_status"
		}
		. "$0"`
	r.write("position", "")
	watch := r.start("-c", imitation, "./watch.sh", "/crew", "position")
	r.await("the watch has a position or has exited", func() bool { return r.read("position") != "" || watch.hasExited() })
	master := r.start("-c", imitation, "./master.sh", "/crew")
	worker := r.start("-c", imitation, "./worker.sh", "/crew", "true")
	for _, task := range []string{"first", "second"} {
		r.put("/crew/tasks/"+task, "")
		watch.awaitOutput("/crew/status/" + task)
	}
	for _, script := range []*runningScript{watch, master, worker} {
		script.stop("TERM").wantExit(143, "")
	}
}

// A master without the admin permission cannot read the password hashes of a task's ACL, and keeps the other entries.
func TestTheMasterScriptAssignsATaskWithAHiddenHash(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	r := newScriptRig(t, scriptTools{curl: "curl", shell: "dash"}, nil)
	for _, path := range []string{"/crew/tasks", "/crew/workers/w", "/crew/assign/w"} {
		r.put(path, "")
	}
	r.start("master.sh", "/crew")
	digest := strings.Repeat("A", 27) + "%3D"
	r.send("PUT", "/znodes/crew/tasks/t?acl=world:anyone:r,digest:ann:"+digest+":cdrwa", "job")
	r.awaitChildren("/crew/assign/w", 1)
	const want = `"acl":[{"scheme":"world","id":"anyone","perms":"r"}]`
	if got := r.send("GET", "/acl/crew/assign/w/t", ""); !strings.Contains(got, want) {
		t.Errorf("the assigned task has %s, want %s", got, want)
	}
}

// nameServers is a Python program with a silent name server at 127.0.0.2, a healthy one at 127.0.0.3, and one at 127.0.0.4
// that takes 2.2 s. They resolve every name to 127.0.0.1, whereas the one at 127.0.0.5 knows no name.
// The program continues in the background once it is listening.
const nameServers = `
import os, select, socket, threading
delays = {}
for address, delay in ("127.0.0.2", None), ("127.0.0.3", 0), ("127.0.0.4", 2.2), ("127.0.0.5", 0):
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind((address, 53))
    delays[server] = delay
if os.fork():
    os._exit(0)
for _ in range(1000):
    server = select.select(list(delays), [], [])[0][0]
    query, sender = server.recvfrom(512)
    question = query[12:query.index(0, 12) + 5]
    code = 3 if server.getsockname()[0] == "127.0.0.5" else 0
    count = int(question[-3] == 1 and code == 0)  # Only a query of type A has an answer.
    header = query[:2] + bytes.fromhex(f"818{code} 0001 000{count} 0000 0000")
    answer = bytes.fromhex("c00c 0001 0001 00000000 0004 7f000001") * count
    if delays[server] is not None:
        threading.Timer(delays[server], server.sendto, (header + question + answer, sender)).start()
`

// The functions in docs/recipes.sh open a session and a stream by host name even if a DNS server is silent, is slow, or
// does not know the name.
func TestScriptsReachAMemberDespiteAFaultyNameServer(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	needs.Program(t, "python3")
	for name, servers := range map[string]string{
		"the first is silent":              "127.0.0.2 127.0.0.3",
		"the only one is slow":             "127.0.0.4",
		"only the slow one knows the name": "127.0.0.4 127.0.0.5",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := scriptTools{curl: "curl", shell: "bash"}.install(t)
			script := startMember(t, "HOLT_ALLOWED_HOSTS=m1.holt.test "+bin.Path+" serve") + `set -e
				python3 -c '` + nameServers + `'
				printf 'nameserver %s\n' ` + servers + ` >resolv.conf
				mount --bind resolv.conf /etc/resolv.conf
				unset H RES_OPTIONS
				export no_proxy='*' HOLT_ENDPOINTS=m1.holt.test:7070 holt_retry_seconds=20
				. ./recipes.sh
				holt_open_session
				for attempt in 1 2 3; do holt_open_stream /watch && exit; done`
			if status := bin.Shell(t, harness.NewLog(t, "script"), dir, script).Exit(harness.SettleTime); status != 0 {
				t.Errorf("a script that opens a session and a stream exited with status %d, want 0", status)
			}
		})
	}
}

// When the functions in docs/recipes.sh add DNS options for curl, the user's RES_OPTIONS come last and therefore take
// precedence. The script's own variable stays unchanged.
func TestScriptsPutTheUsersResolverOptionsLast(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		s.run(m.URL, `set -eu
			export RES_OPTIONS=timeout:4
			curl() {
				if [ "$1" != --version ]; then
					echo "$RES_OPTIONS" >>options
					[ "$(wc -l <options)" -gt 1 ] || return 6
				fi
				command curl "$@"
			}
			request /znodes/
			request "$H/znodes/"
			holt_open_stream /watch
			echo "$RES_OPTIONS" >>options`)
		if got, want := s.read("options"), strings.Repeat("timeout:4\ntimeout:1 attempts:5 timeout:4\n", 2)+"timeout:4\n"; got != want {
			t.Errorf("two lookups for a route, a full URL, a stream and then the script had the options %q, want %q", got, want)
		}
	})
}

// A curl that is built with c-ares resolves no name if RES_OPTIONS is set but empty.
func TestScriptsNeverGiveCurlEmptyResolverOptions(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		s.run(m.URL, `set -eu
			curl() {
				[ "$1" = --version ] || echo "[${RES_OPTIONS-unset}]" >>options
				command curl "$@"
			}
			unset RES_OPTIONS
			for round in unset empty; do
				request /znodes/
				request `+m.URL+`/v1/znodes/
				holt_open_stream /watch
				holt_close_stream
				export RES_OPTIONS=
			done`)
		if got := s.read("options"); strings.Count(got, "\n") < 4 || strings.Contains(got, "[]") {
			t.Errorf("curl had the options %q, want at least four values, none of them empty", got)
		}
	})
}

// If a write's response is lost, a retry that gets 403 or a proxy's error ends with outcome_unknown. The retry's own
// error is reported if it is bad_version, if the first attempt was certainly not applied, or if the request is a read.
func TestShellRequestReportsAnUnknownOutcomeOnlyIfAWriteMayHaveApplied(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	serve := func(status int, body string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if status == 0 {
				panic(http.ErrAbortHandler)
			}
			if body != "from a proxy" {
				w.Header().Set("Holt-Zxid", "0")
			}
			http.Error(w, body, status)
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	lost := serve(0, "")
	denied := serve(http.StatusForbidden, `{"code":"no_auth"}`)
	failedHandshake := strings.Replace(denied, "http:", "https:", 1)
	const script = `set -eu
		unset H
		sleep() { :; }
		request /znodes/a $1 || echo "error: $error"
		[ "$error" = "$2" ]`
	s := newRecipeShell(t)
	for _, tt := range []struct {
		members       []string
		options, want string
	}{
		{[]string{lost, denied}, "-d 1", "outcome_unknown"},
		{[]string{lost, failedHandshake, denied}, "-sXDELETE", "outcome_unknown"},
		{[]string{lost, serve(http.StatusNotFound, "from a proxy")}, "-d 1", "outcome_unknown"},
		{[]string{serve(http.StatusServiceUnavailable, "from a proxy"), denied}, "-d 1", "outcome_unknown"},
		{[]string{lost, serve(http.StatusPreconditionFailed, `{"code":"bad_version"}`)}, "-d 1", "bad_version"},
		{[]string{serve(http.StatusServiceUnavailable, `{"code":"no_leader"}`), denied}, "-d 1", "no_auth"},
		{[]string{failedHandshake, denied}, "-d 1", "no_auth"},
		{[]string{lost, denied}, "-H Accept:text/plain", "no_auth"},
	} {
		s.run(strings.Join(tt.members, ","), script, tt.options, tt.want)
	}
}

func TestScriptsPassShellcheck(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	needs.Program(t, "shellcheck")
	cmd := exec.Command("sh", "-c", "shellcheck --external-sources ./*.sh")
	cmd.Dir = filepath.Join(bin.Root, "docs")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("shellcheck failed with %v, want no findings:\n%s", err, out)
	}
}

// The scripts use paths that a shell, curl or a URL could misread.
const (
	scriptRoot    = "/a b#?%41 [1-2]*"
	scriptService = scriptRoot + "/service"
	scriptConfig  = scriptRoot + "/config"
	scriptOrders  = scriptRoot + "/orders"
)

// followingScripts are the scripts that keep running, apart from the master and the worker.
type followingScripts struct {
	r                                  *scriptRig
	register, instances, config, watch *runningScript
}

func (r *scriptRig) startFollowing() *followingScripts {
	f := &followingScripts{
		r:         r,
		register:  r.start("register.sh", scriptService, "@here:80"),
		instances: r.start("instances.sh", scriptService),
		config:    r.start("config.sh", scriptConfig, "config"),
		watch:     r.start("watch.sh", scriptOrders, "position"),
	}
	f.instances.awaitOutput("@here:80")
	r.await("the watch has a position", func() bool { return r.read("position") != "" })
	return f
}

// change makes a change for each script, and waits until all have reported it.
func (f *followingScripts) change(word string) {
	f.r.t.Helper()
	f.r.put(scriptService+"/other", word)
	f.r.put(scriptConfig, word)
	f.r.put(scriptOrders+"/"+word, "")
	f.instances.awaitOutput(`["@here:80","` + word + `"]`)
	harness.EventuallyObserved(f.r.t, harness.SettleTime, "the config file contains "+word, func() (any, bool) {
		config := f.r.read("config")
		return config, config == word
	})
	f.watch.awaitOutput("/orders/" + word)

	zxids := regexp.MustCompile(`"zxid":(\d+)`).FindAllStringSubmatch(f.watch.output(), -1)
	printed, _ := strconv.Atoi(zxids[len(zxids)-1][1])
	harness.EventuallyObserved(f.r.t, harness.SettleTime, fmt.Sprintf("the watch has saved the position %d", printed), func() (any, bool) {
		saved := f.r.savedPosition()
		return saved, saved >= printed
	})
}

func (r *scriptRig) savedPosition() int {
	text, _, _ := strings.Cut(r.read("position"), " ")
	position, _ := strconv.Atoi(text)
	return position
}

// wantOrders checks that the output of watch.sh has exactly these new orders and resets.
func wantOrders(t *testing.T, output string, want ...string) {
	t.Helper()
	var got []string
	for _, match := range regexp.MustCompile(`(?m)^(reset)|/orders/(\w+)`).FindAllStringSubmatch(output, -1) {
		got = append(got, match[1]+match[2])
	}
	if !slices.Equal(got, want) {
		t.Errorf("the watch reported %q, want %q; its output was:\n%s", got, want, output)
	}
}

// testFailedMember checks that the scripts continue after the signal has stopped the leader, which is their first endpoint.
func testFailedMember(t *testing.T, tools scriptTools, signal syscall.Signal) {
	r := newScriptRig(t, tools, nil)
	r.put("/counter", "0")
	r.start("master.sh", "/")
	r.start("worker.sh", "/", "true")
	r.awaitChildren("/workers", 1)
	f := r.startFollowing()
	f.change("before")
	registration := r.children(scriptService)[0]

	r.members[0].Signal(signal)
	counter := r.start("counter.sh", "/counter")
	f.change("during")
	counter.wantOutput("1")
	r.put("/tasks/one", "")
	r.awaitChildren("/status", 1)
	wantOrders(t, f.watch.output(), "before", "during")
	if got := r.children(scriptService)[0]; got != registration {
		t.Errorf("the registration is %+v, want it to remain %+v", got, registration)
	}
}

// testScriptRestarts checks that the scripts resume without a gap after they were stopped or their sessions expired.
func testScriptRestarts(t *testing.T, tools scriptTools) {
	r := newScriptRig(t, tools, nil)
	var output string
	var registration listedChild
	for _, signal := range []string{"TERM", "KILL"} {
		f := r.startFollowing()
		f.change("before" + signal)
		registration = r.children(scriptService)[0]
		for _, script := range []*runningScript{f.register, f.instances, f.config, f.watch} {
			script.stop(signal)
		}
		if left := r.children(scriptService); signal == "TERM" && len(left) != 1 {
			t.Errorf("the service has the instances %+v after SIGTERM, want only the other one", left)
		}
		output += f.watch.output()
		r.put(scriptOrders+"/after"+signal, "")
	}
	f := r.startFollowing()
	f.change("last")
	wantOrders(t, output+f.watch.output(), "beforeTERM", "afterTERM", "beforeKILL", "afterKILL", "last")

	// First the session of the killed script expires, and then that of the running one.
	r.expire(registration)
	r.expire(r.awaitChildren(scriptService, 2)[0])
	r.awaitChildren(scriptService, 2)
	f.register.stop("INT").wantExit(130, "(status 410)")
	r.send(http.MethodDelete, "/znodes"+escapeZnode(scriptService)+"?recursive=true", "")
	r.await("the list is empty", func() bool { return strings.HasSuffix(f.instances.output(), "[]\n") })
}

// testScriptsAfterAWipe checks that the scripts notice when the cluster is replaced by an empty one. The watch reports
// a reset, the other readers follow the new data, and the master and the worker exit.
func testScriptsAfterAWipe(t *testing.T, tools scriptTools) {
	r := newScriptRig(t, tools, nil)
	wipe := func() {
		for _, m := range r.members {
			m.Kill()
			if err := os.RemoveAll(m.Dir); err != nil {
				t.Fatal(err)
			}
		}
		r.cluster.Start()
		r.cluster.Init()
	}
	advance := func(zxids int) {
		for range zxids {
			r.put("/filler", "")
		}
	}
	advance(30)
	// A write that is in flight during the wipe is refused for as long as it is retried.
	const withShortRetries = `export holt_retry_seconds=20; exec shell "$@"`
	master := r.call(withShortRetries, "master.sh", scriptRoot)
	worker := r.call(withShortRetries, "worker.sh", scriptRoot, "true")
	r.put(scriptRoot+"/tasks/one", "")
	r.awaitChildren(scriptRoot+"/status", 1)
	f := r.startFollowing()
	f.change("old")

	// The new cluster stays behind the position of the watch.
	wipe()
	f.watch.awaitOutput("reset")
	f.change("new")
	wantOrders(t, f.watch.output(), "old", "reset", "new")
	master.wantExit(1, "holt: ")
	worker.wantExit(1, "holt: ")

	// The next cluster passes that position before the watch connects. The config and the list get the ETags that they had before.
	for _, script := range []*runningScript{f.register, f.instances, f.config, f.watch} {
		script.stop("KILL")
	}
	var isOpen atomic.Bool
	var refusedPaths sync.Map
	r.endpoints = []string{r.proxy(r.members[0], func(w http.ResponseWriter, req *http.Request, member http.Handler) {
		if !isOpen.Load() {
			refusedPaths.Store(req.URL.Path, true)
			panic(http.ErrAbortHandler)
		}
		member.ServeHTTP(w, req)
	})}
	r.start("config.sh", "/service/first", "first")
	instances := r.start("instances.sh", "/service")
	follower := r.call(`follow /service/first echo`)
	for _, value := range []string{"blue", "green"} {
		isOpen.Store(false)
		refusedPaths.Clear()
		wipe()
		r.put("/service/first", value)
		r.await("both polls have failed", func() bool {
			_, configFailed := refusedPaths.Load("/v1/znodes/service/first")
			_, listFailed := refusedPaths.Load("/v1/children/service")
			return configFailed && listFailed
		})
		isOpen.Store(true)
		r.await("the file contains "+value, func() bool { return r.read("first") == value })
		instances.awaitOutput(value)
		follower.awaitOutput(value)
	}
	advance(r.savedPosition())
	r.start("watch.sh", scriptOrders, "position").awaitOutput("reset")
}

// Each member applies every request, but the first response to each write is lost, and every other large one is cut off.
func testLostResponses(t *testing.T, tools scriptTools) {
	r := newScriptRig(t, tools, nil)
	var keys sync.Map
	var downloads atomic.Int32
	for i, m := range r.members {
		r.endpoints[i] = r.proxy(m, func(w http.ResponseWriter, req *http.Request, member http.Handler) {
			_, isRetry := keys.LoadOrStore(req.Header.Get("Idempotency-Key"), true)
			response := httptest.NewRecorder()
			switch {
			case req.Method != http.MethodGet && !isRetry:
				member.ServeHTTP(response, req)
				panic(http.ErrAbortHandler)
			case req.URL.Path == "/v1/znodes/large" && downloads.Add(1)%2 == 1:
				member.ServeHTTP(response, req)
				maps.Copy(w.Header(), response.Header())
				_, _ = w.Write(response.Body.Next(response.Body.Len() / 2))
				panic(http.ErrAbortHandler)
			}
			member.ServeHTTP(w, req)
		})
	}
	large := strings.Repeat("x", 200_000)
	r.put("/large", large)
	r.put("/counter", "0")
	r.put("/crew/tasks/one", "sweep")
	r.start("master.sh", "/crew")
	worker := r.start("worker.sh", "/crew", "echo")
	r.start("register.sh", "/service", "here:80")

	r.start("counter.sh", "/counter").wantOutput("1")
	r.wantData("/counter", "1")
	r.call(`put /jobs a; put /jobs b; take /jobs true; take /jobs echo`).wantOutput("b")
	r.call(`holt_retry_seconds=0; put /jobs c || echo "$error"`).wantOutput("outcome_unknown").wantExit(0, "is unknown")
	r.call(`request /znodes/large; echo "${#body}"`).wantOutput("200000")
	r.start("config.sh", "/large", "config")
	r.await("the config file exists", func() bool { return r.read("config") != "" })
	if got := r.read("config"); got != large {
		t.Errorf("the config file has %d bytes, want %d", len(got), len(large))
	}
	r.awaitChildren("/crew/status", 1)
	if got := worker.stop("TERM").output(); got != "sweep\n" {
		t.Errorf("the worker printed %q, want its task once", got)
	}
	r.awaitChildren("/service", 1)
}

// A script writes through one member, and must then move to a member that lacks the write.
func testLaggingMember(t *testing.T, tools scriptTools) {
	r := newScriptRig(t, tools, nil)
	lagging := r.members[1]
	r.put("/colour", "old")
	r.await("the member has the old value", func() bool { return lagging.Status("/v1/znodes/colour") == http.StatusOK })
	r.cluster.Isolate(lagging)
	r.endpoints[0] = r.proxy(r.members[0], func(w http.ResponseWriter, req *http.Request, member http.Handler) {
		if req.Method == http.MethodGet {
			panic(http.ErrAbortHandler)
		}
		member.ServeHTTP(w, req)
	})
	r.call(`request /znodes/colour -X PUT -d new; echo "$holt_zxid" >position; request /znodes/colour; echo "$body"`).wantOutput("new")

	r.endpoints = r.endpoints[1:]
	watch := r.start("watch.sh", "/orders", "position")
	r.put("/orders/one", "")
	watch.awaitOutput("/orders/one")
	wantOrders(t, watch.output(), "one")

	// Without another member, a script explains each 503, and succeeds once its member has a quorum again.
	r.endpoints = r.endpoints[:1]
	r.put("/counter", "0")
	counter := r.start("counter.sh", "/counter")
	r.await("the counter has explained a 503", func() bool { return counter.errors.Has("holt: ", "(status 503)") })
	r.cluster.Heal()
	counter.wantOutput("1")
}

// admitTeam closes the tree, and lets the scripts log in as a user who may use only /teams/pay. It returns the user's token.
func (r *scriptRig) admitTeam() string {
	const script = `
		PATH=$1:$PATH
		export HOLT_CA=ca.crt HOLT_USER=root HOLT_PASSWORD_FILE=root.pw
		holt policy set / group:superusers:cdrwa
		holt create /teams
		holt policy set /teams/pay group:pay:cdrwa
		holt user add billing --group pay --no-password
		holt token create billing >token`
	r.call(script, filepath.Dir(bin.Path)).wantExit(0, "")
	token := strings.TrimSpace(r.read("token"))
	line := manualText(r.t, "guides/shell-scripts.md", `(machine m1.*\n)`)
	for _, m := range r.members {
		host, _, _ := net.SplitHostPort(m.HTTPAddr)
		r.write("logins", r.read("logins")+strings.NewReplacer("m1.example.com", host, "TOKEN", token).Replace(line))
	}
	return token
}

// testTasksUnderKills checks that each task gets exactly one result although a master, a worker and a member are killed.
func testTasksUnderKills(t *testing.T, tools scriptTools) {
	const root = "/teams/pay/crew"
	const taskCount = 50
	tools.tls = true
	r := newScriptRig(t, tools, harness.Env{"HOLT_REQUIRE_LOGIN": "true"})
	token := r.admitTeam()
	r.start("master.sh", "/teams/search").wantExit(1, "permission denied")
	r.call(`mv bin/curl bin/real-curl; printf '#!/bin/sh\necho "$*" >>arguments\nexec real-curl "$@"\n' >bin/curl; chmod +x bin/curl`).wantExit(0, "")

	// Each task is its own exit status. The first worker never finishes a task.
	master := r.start("master.sh", root)
	r.awaitChildren(root+"/master", 1)
	stuck := r.start("worker.sh", root, "sh", "-c", "echo started; sleep 3600")
	survivors := []*runningScript{
		r.start("master.sh", root),
		r.start("worker.sh", root, "sh", "-c", `exit "$0"`),
		r.start("worker.sh", root, "sh", "-c", `until [ -e replaced ]; do sleep 1; done; exit "$0"`),
	}
	r.awaitChildren(root+"/workers", 3)
	r.awaitChildren(root+"/master", 2)
	want := map[string]string{}
	for i := range taskCount {
		if i == taskCount/2 {
			stuck.awaitOutput("started")
			master.stop("KILL")
			stuck.stop("KILL")
			r.members[0].Kill()
		}
		name := fmt.Sprint("task", i)
		if i < len(awkwardNames) {
			name = awkwardNames[i]
		}
		want[name] = strconv.Itoa(i)
		r.put(root+"/tasks/"+name, want[name])
	}
	r.awaitChildren(root+"/assign", 2)
	r.write("replaced", "") // By now, the last worker's task has outlasted a session timeout.

	for count := range taskCount {
		r.await(fmt.Sprintf("more than %d tasks have a result", count), func() bool { return len(r.children(root+"/status")) > count })
	}
	for _, result := range r.children(root + "/status") {
		if result.Data != want[result.Name] || result.Stat.Version != 0 {
			t.Errorf("a task's result is %+v, want the data %q at version 0", result, want[result.Name])
		}
	}
	for _, script := range survivors {
		script.stop("TERM").wantExit(143, "")
	}
	left := slices.Concat(r.children(root+"/tasks"), r.children(root+"/master"), r.children(root+"/workers"))
	for _, inbox := range r.children(root + "/assign") {
		left = append(left, r.children(root+"/assign/"+inbox.Name)...)
	}
	if len(left) > 0 {
		t.Errorf("the znodes %+v remain, want no task, candidate or worker", left)
	}
	secret := regexp.MustCompile(`(/sessions/|Holt-Session: )\w+|` + regexp.QuoteMeta(token))
	if arguments := r.read("arguments"); arguments == "" || secret.MatchString(arguments) {
		t.Errorf("%d bytes of curl's arguments include %q, want some arguments and no secret", len(arguments), secret.FindString(arguments))
	}
}

// testReplacedMasterAndWorker checks that a master that has lost its role and a worker whose session has expired both
// exit, and that their successors complete the tasks.
func testReplacedMasterAndWorker(t *testing.T, tools scriptTools) {
	r := newScriptRig(t, tools, nil)
	oldMaster := r.start("master.sh", "/crew")
	oldWorker := r.start("worker.sh", "/crew", "sh", "-c", "echo started; until [ -e continue ]; do sleep 0.2; done; exit 1")
	r.put("/crew/tasks/first", "")
	oldWorker.awaitOutput("started")

	// The master keeps its session, so only the fence can stop it.
	r.send(http.MethodDelete, "/znodes/crew/master/"+r.children("/crew/master")[0].Name, "")
	r.put("/crew/tasks/second", "text")
	oldMaster.wantExit(1, "no longer the master")
	r.wantData("/crew/tasks/second", "text")

	// The worker still has its assignment, because there is no master.
	r.expire(r.children("/crew/workers")[0])
	r.write("continue", "")
	oldWorker.wantExit(1, "not confirmed")

	r.put("/crew/tasks/a-large-one", strings.Repeat("x", 200_000))
	r.put("/crew/tasks/a-parent/child", "")
	r.put("/crew/tasks/binary", "a\x00b")
	master := r.start("master.sh", "/crew/")
	r.start("worker.sh", "/crew/", "true")
	for task, want := range map[string]string{"first": "0", "second": "0", "binary": "126"} {
		r.send(http.MethodGet, "/znodes/crew/status/"+task+"?wait=3m", "")
		r.wantData("/crew/status/"+task, want)
	}
	r.expire(r.children("/crew/master")[0])
	master.wantExit(1, "has children")
}

// testLockScripts runs the two lock scripts that exist only in docs/guides/shell-locks.md, with other jobs in place of theirs.
func testLockScripts(t *testing.T, tools scriptTools) {
	r := newScriptRig(t, tools, nil)
	for file, heading := range map[string]string{"try.sh": "Try a lock once", "steps.sh": "Hold a lock during a job"} {
		script := manualText(t, "guides/shell-locks.md", "(?s)# "+heading+"\n.*?(#!/bin/sh.*?)```")
		r.write(file, regexp.MustCompile(`echo .*`).ReplaceAllLiteralString(script, `eval "$1"`))
	}
	wantEntries := func(want int) {
		t.Helper()
		if entries := r.children("/backup"); len(entries) != want {
			t.Fatalf("the lock has the entries %+v, want %d", entries, want)
		}
	}
	r.start("try.sh", "echo ran").wantOutput("ran")
	r.start("try.sh", "sh -c 'exit 7'").wantExit(7, "")
	r.start("steps.sh", "true").wantExit(0, "")
	wantEntries(0)

	holder := r.start("steps.sh", "echo step; until [ -e continue ]; do sleep 0.2; done")
	holder.awaitOutput("step")
	r.start("try.sh", "exit 7").wantExit(1, "the lock is not free")
	wantEntries(1)
	r.expire(r.children("/backup")[0])
	r.write("continue", "")
	if got := holder.wantExit(1, "holt: ").output(); got != "step\n" {
		t.Errorf("the job printed %q, want no step after the loss of its lock", got)
	}
	r.wantData("/progress", "invoices")
}

// testNightlyScript runs the script of docs/guides/cron.md on three hosts at once, and then once more. In the next night,
// daylight saving time has begun, so the job's time falls on the same day in UTC.
func testNightlyScript(t *testing.T, tools scriptTools) {
	r := newScriptRig(t, tools, nil)
	script := manualText(t, "guides/cron.md", "(?s)# With curl alone\n.*?(#!/bin/sh.*?)```")
	r.write("nightly.sh", "export TZ=CET-1CEST,M3.5.0,M10.5.0/3\n"+strings.Replace(script, "+%F", `-d "@$1" +%F`, 1))
	const first, second = "1806193800", "1806276600" // 01:30 in Berlin on March 28 and 29, 2027
	var output string
	for _, nights := range [][]string{{first, first, first}, {first, second}} {
		var hosts []*runningScript
		for _, night := range nights {
			hosts = append(hosts, r.start("nightly.sh", night))
		}
		for _, host := range hosts {
			output += host.wantExit(0, "").output()
		}
	}
	if want := strings.Repeat("writing the report\n", 2); output != want {
		t.Errorf("the hosts printed %q in two nights, want %q", output, want)
	}
}

// testRequestArguments checks how the shell function request handles valid and invalid arguments and endpoints, and how
// it reports errors.
func testRequestArguments(t *testing.T, tools scriptTools) {
	r := newScriptRig(t, tools, nil)
	r.put("/a", "old")
	member := r.url(r.members[2])
	for _, arguments := range []string{
		"--data-binary @missing", "-sd@missing", "--data-urlencode name@missing", "-T missing", "-H @missing", "-K missing",
		"--data-binary @bin", "-d @-", "--no-such-option",
	} {
		for _, target := range []string{"/znodes/a", member + "/v1/znodes/a"} {
			r.call(`request "$1" -X PUT `+arguments+` || echo "$error"`, target).wantOutput("bad_arguments")
		}
	}
	for _, route := range []string{"/znodes/a b", "/znodes/a#b", "/znodes/a\nsilent"} {
		r.call(`request "$1" -X PUT`, route).wantExit(1, "escape_path")
	}
	r.wantData("/a", "old")
	r.call(`request "$1/v1/znodes/stray" -X PUT -d two '{words' || echo "$error"`, member).wantOutput("outcome_unknown")
	r.wantData("/stray", "two")
	for _, text := range []string{"hello @bob", "-Tuesday", "Holt-Session: abc", "a|200|b"} {
		r.call(`request /znodes/b -XPUT -d "$1"; request /znodes/b; printf '%s\n' "$body"`, text).wantOutput(text)
	}

	const read = `HOLT_ENDPOINTS=$1; request /znodes/a; echo "$body"`
	for _, list := range []string{r.members[2].HTTPAddr, " , " + member + "/ ,\n" + member + ","} {
		r.call(read, list).wantOutput("old")
	}
	for _, list := range []string{member + "/v1", "ann:secret@" + r.members[2].HTTPAddr, member + " " + member} {
		r.call(read, list).wantExit(1, "HOLT_ENDPOINTS")
	}

	// Neither H nor a URL ever leads to a member in HOLT_ENDPOINTS.
	broken := r.proxy(r.members[0], func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) })
	for _, call := range []string{`H=$1; request /znodes/a`, `H=$1; put /jobs a`, `request "$1/znodes/a"`} {
		r.call("holt_retry_seconds=2; "+call+` || echo "$error"`, broken+"/v1").wantOutput("outcome_unknown")
	}

	// follow calls holt_allow too.
	r.put("/binary", "a\x00b")
	r.call(`holt_allow no_auth follow /binary echo`).wantExit(1, "zero byte")
	r.call(`holt_allow bad_arguments follow /a//b echo 2>&1; echo accepted`).wantOutput("accepted")

	r.call(`holt_allow no_node true; request /znodes/none`).wantExit(1, "does not exist")
	r.call(`request "$1/v1/znodes/a?wrong=1"`, member).wantExit(1, "wrong")
	r.call(`holt_open_stream '/watch/?wrong=1'`).wantExit(1, "wrong")
	r.call(`request /znodes/none?wait=7s || echo "$error"`).wantOutput("no_node")
	r.call(`request /znodes/a -H 'Holt-Zxid: 1' -o copy; echo "$(cat copy) ${etag:+tagged}"`).wantOutput("old tagged")

	// These are the examples of release 0.16.0, and the errors after which its request was silent.
	r.put("/visitors", "42")
	const released = `H=$1/v1; exec 2>&1
		add_one /visitors && echo "$n"
		put /jobs sweep && take /jobs echo
		request -X POST "$H/sessions?timeout=60s" && S=$(field .id)
		acquire "$S" /printer ann && txn "$fence"',{"op":"create","path":"/page"}' && release "$S" /printer
		txn "$fence"',{"op":"delete","path":"/page"}' || echo "$error"
		request -X POST "$H/znodes/page" || echo "$code"
		request -X DELETE -H 'If-Match: 9' "$H/znodes/page" || echo "$code"
		request -X DELETE "$H/sessions/$S"
		acquire "$S" /printer ann || echo "$code"`
	r.call(released, member).wantOutput("43\nsweep\nno_node\n409\n412\n410")
}

// testScriptValues checks that the scripts reject invalid arguments, and neither alter nor execute stored values.
func testScriptValues(t *testing.T, tools scriptTools) {
	r := newScriptRig(t, tools, nil)
	for _, name := range []string{"register.sh", "instances.sh", "config.sh", "watch.sh", "counter.sh", "master.sh", "worker.sh"} {
		r.start(name).wantExit(1, "usage: "+name)
	}
	for _, args := range [][]string{
		{"register.sh", "/a//b", "here:80"}, {"instances.sh", "/a//b"}, {"config.sh", "/a//b", "file"}, {"watch.sh", "/a//b", "file"},
	} {
		r.start(args...).wantExit(1, "(status 400)")
	}
	r.start("worker.sh", "/crew", "no-such-program").wantExit(1, "command not found")
	r.start("config.sh", "/config", "bin").wantExit(1, "bin is a directory")
	r.start("watch.sh", "/orders", "bin").wantExit(1, "bin is a directory")

	r.start("config.sh", "/config", "config")
	for _, value := range []string{"a\x00b\n\n", "\xff\x00\xfe", "", "\ufeff" + awkwardValues[0]} {
		r.put("/config", value)
		r.await(fmt.Sprintf("the config file contains %q", value), func() bool { return r.read("config") == value })
	}
	last := r.read("config")
	r.send(http.MethodDelete, "/znodes/config", "")

	for _, text := range []string{"", "1.5", "4\x001", "a[$(echo ran >marker)]"} {
		r.put("/counter", text)
		r.start("counter.sh", "/counter").wantExit(1, "")
		r.wantData("/counter", text)
	}
	r.put("/counter", "-2\n")
	var counters []*runningScript
	for range 4 {
		counters = append(counters, r.start("counter.sh", "/counter"))
	}
	for _, counter := range counters {
		counter.wantExit(0, "")
	}
	r.wantData("/counter", "2")
	if r.read("marker") != "" {
		t.Error("a stored value was run as code")
	}
	if got := r.read("config"); got != last {
		t.Errorf("the config file contains %q after the deletion, want %q", got, last)
	}
}

// The master moves a task with its ACL. A worker that this ACL excludes records that it could not run the task, and takes the next.
func TestAWorkerSurvivesATaskThatItMayNotRead(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	r := newScriptRig(t, scriptTools{curl: "curl", shell: "dash"}, nil)
	r.put("/crew/status", "") // The worker gets its first task before the master has created this.
	r.put("/crew/tasks/a-read-only", "")
	r.send(http.MethodPut, "/acl/crew/tasks/a-read-only", `{"acl":[{"scheme":"world","id":"anyone","perms":"r"}]}`)
	r.start("worker.sh", "/crew", "sh", "-c", "until [ -e continue ]; do sleep 0.2; done")
	inbox := "/crew/assign/" + r.awaitChildren("/crew/assign", 1)[0].Name
	r.send(http.MethodPut, "/znodes"+inbox+"/0-hidden?acl=user:other:r", "")
	r.start("master.sh", "/crew")
	r.awaitChildren("/crew/tasks", 0)
	if got := r.send(http.MethodGet, "/acl"+inbox+"/a-read-only", ""); !strings.Contains(got, `"perms":"r"`) {
		t.Errorf("the assigned task has the ACL %s, want its read-only one", got)
	}
	r.write("continue", "")
	r.awaitChildren("/crew/status", 2)
	r.wantData("/crew/status/0-hidden", "126")
	r.wantData("/crew/status/a-read-only", "0")
}

// The test plays the master. A result replaces an earlier one, and is protected if its task was, or a result that the worker may write.
func TestAWorkerRunsATaskWithAReusedNameOnce(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	r := newScriptRig(t, scriptTools{curl: "curl", shell: "dash"}, nil)
	r.put("/crew/status/reused", "1")
	r.send(http.MethodPut, "/znodes/crew/status/ultimate?acl=ip:127.0.0.0/8:rw", "1")
	worker := r.start("worker.sh", "/crew", "echo")
	inbox := "/crew/assign/" + r.awaitChildren("/crew/assign", 1)[0].Name
	r.send(http.MethodPut, "/znodes"+inbox+"/reused?acl=ip:127.0.0.0/8:r", "first")
	r.put(inbox+"/ultimate", "second")
	r.send(http.MethodPut, "/znodes/crew/status/write-protected?acl=ip:127.0.0.0/8:r", "1")
	r.put(inbox+"/write-protected", "third")
	r.awaitChildren(inbox, 0)
	r.wantData("/crew/status/write-protected", "0")
	r.wantData("/crew/status/reused", "0")
	r.wantData("/crew/status/ultimate", "0")
	for _, name := range []string{"reused", "ultimate"} {
		if got := r.send(http.MethodGet, "/acl/crew/status/"+name, ""); strings.Contains(got, "world") {
			t.Errorf("the result of %s has the ACL %s, want it to be protected", name, got)
		}
	}
	if got := worker.stop("TERM").output(); got != "first\nsecond\nthird\n" {
		t.Errorf("the worker printed %q, want each task once", got)
	}
}

func TestTheRegisterScriptReturnsAfterItsZnodeIsDeleted(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	r := newScriptRig(t, scriptTools{curl: "curl", shell: "dash"}, nil)
	r.start("register.sh", "/service", "here:80")
	first := r.awaitChildren("/service", 1)[0]
	r.send(http.MethodDelete, "/znodes/service/"+first.Name, "")
	if second := r.awaitChildren("/service", 1)[0]; second.Name == first.Name || second.Data != "here:80" {
		t.Errorf("the service lists %+v, want a new znode with the address", second)
	}
}

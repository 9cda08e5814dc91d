package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/tour"
)

// recipeShell runs scripts that can call the shell functions of the manual and those of testdata/recipes.sh.
type recipeShell struct {
	t         *testing.T
	dir       string
	shell     []string // the command that runs a script
	functions string
	log       *harness.Log
}

func newRecipeShell(t *testing.T) *recipeShell {
	needs.Program(t, "curl")
	needs.Program(t, "jq")
	s := &recipeShell{t: t, dir: t.TempDir(), shell: []string{"sh"}, log: harness.NewLog(t, "recipes")}
	s.functions = readFile(t, "docs/recipes.sh") + readFile(t, "tests/process/testdata/recipes.sh")
	definition := regexp.MustCompile(`^\w+\(\) \{`)
	supervised := regexp.MustCompile(`^holt (lock /backup|elect /scheduler --data \S+) -- `)
	for _, step := range tour.Steps(readFile(t, "docs/guides/locks.md")) {
		if definition.MatchString(step.Command) {
			s.functions += step.Command + "\n"
		} else if command := supervised.FindString(step.Command); command != "" {
			s.functions += fmt.Sprintf("holt_%s() { %s \"$@\"; }\n", strings.Fields(command)[1], command)
		}
	}
	return s
}

// recipeShells are the commands that start the shells which the recipes support.
var recipeShells = [][]string{{"dash"}, {"bash"}, {"busybox", "sh"}, {"zsh", "-f"}, {"ksh93"}, {"mksh"}}

// inEveryShell runs a test in parallel for each of recipeShells, with a member of its own.
func inEveryShell(t *testing.T, test func(t *testing.T, s *recipeShell, m *harness.Member)) {
	for _, shell := range recipeShells {
		t.Run(shell[0], func(t *testing.T) {
			t.Parallel()
			needs.Program(t, shell[0])
			s := newRecipeShell(t)
			s.shell = shell
			test(t, s, bin.NewMember(t, "a").Start().Ready())
		})
	}
}

// start starts a script whose requests go to url. The arguments become its positional parameters.
func (s *recipeShell) start(url, script string, args ...string) *harness.Process {
	cmd := exec.Command(s.shell[0], slices.Concat(s.shell[1:], []string{"-c", s.functions + script, "recipe"}, args)...)
	cmd.Dir = s.dir
	cmd.Env = []string{"PATH=" + filepath.Dir(bin.Path) + ":" + os.Getenv("PATH"), "H=" + url + "/v1", "HOLT_ENDPOINTS=" + url}
	cmd.Stdout, cmd.Stderr = s.log, s.log
	return bin.Contained(s.t, s.log, cmd)
}

// run runs a script, which must succeed.
func (s *recipeShell) run(url, script string, args ...string) {
	s.t.Helper()
	if status := s.start(url, script, args...).Exit(harness.SettleTime); status != 0 {
		s.t.Fatalf("the script %s with the arguments %q exited with status %d, want 0", script, args, status)
	}
}

// read returns the contents of a file that the scripts have written, or "" if it does not exist.
func (s *recipeShell) read(file string) string {
	text, _ := os.ReadFile(filepath.Join(s.dir, file))
	return string(text)
}

// await waits until a file contains the text.
func (s *recipeShell) await(file, text string) {
	s.t.Helper()
	harness.EventuallyObserved(s.t, harness.SettleTime, fmt.Sprintf("the file %s contains %q", file, text), func() (any, bool) {
		got := s.read(file)
		return strconv.Quote(got), strings.Contains(got, text)
	})
}

// numbers returns the numbers that the scripts have recorded in a file, which need not exist yet.
func (s *recipeShell) numbers(file string) (numbers []int) {
	for word := range strings.FieldsSeq(s.read(file)) {
		n, err := strconv.Atoi(word)
		if err != nil {
			s.t.Fatalf("parsing the numbers in %s: %v", file, err)
		}
		numbers = append(numbers, n)
	}
	return numbers
}

// startBalancer starts a proxy that sends each request to a random member, whatever its health, and returns its URL. If
// alter returns an error, the client gets 502 instead of the response.
func startBalancer(t *testing.T, members []*harness.Member, edit func(*http.Request), alter func(*http.Response) error) string {
	server := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = members[rand.IntN(len(members))].HTTPAddr
			edit(r.Out)
		},
		Transport:      &http.Transport{DisableKeepAlives: true},
		ModifyResponse: alter,
		ErrorHandler:   func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	t.Cleanup(server.Close)
	return server.URL
}

// shortenWait makes long polls and lock requests time out.
func shortenWait(r *http.Request) {
	if query := r.URL.Query(); query.Has("wait") && strings.HasPrefix(r.UserAgent(), "curl") {
		query.Set("wait", "300ms")
		r.URL.RawQuery = query.Encode()
	}
}

// Three copies of each shell recipe in the manual run while members lag and restart, long polls time out and responses
// are lost. Each increment counts once, lock holders and leaders do not overlap, each queued item is completed once, and
// followed values only move forward.
func TestShellRecipesKeepTheirInvariantsUnderFaults(t *testing.T) {
	tier.Integration(t)
	const copies = 3
	s := newRecipeShell(t)
	c := bin.NewSplit(t, 3, nil).Start()
	url := startBalancer(t, c.Members, shortenWait, func(*http.Response) error {
		if rand.IntN(20) == 0 {
			return errors.New("the response is lost")
		}
		return nil
	})
	s.run(url, "holt create /visitors 0 && holt create /total 0")
	workers := map[string]*harness.Process{"configure": s.start(url, "ID=0; until_stopped configure")}
	for id := range copies {
		s.start(url, fmt.Sprintf("follow /settings echo >followed%d", id))
		for _, recipe := range []string{"counter", "lock", "election", "barrier", "queue"} {
			s.shell = recipeShells[len(workers)%len(recipeShells)]
			needs.Program(t, s.shell[0])
			script := fmt.Sprintf("ID=%d; until_stopped %s", id, recipe)
			workers[script] = s.start(url, script)
		}
	}
	awaitProgress := func() {
		before := map[string]int{}
		for _, file := range []string{"incremented", "fenced", "leaders", "passed", "completed", "configured"} {
			before[file] = len(s.numbers(file))
		}
		for file, n := range before {
			harness.Eventually(t, harness.SettleTime, "progress in "+file, func() bool {
				if s.log.Has("failed in copy") {
					t.Fatal(`a recipe has violated its invariant: see the line with "failed in copy" in the log of the recipes`)
				}
				return len(s.numbers(file)) > n
			})
		}
	}
	awaitProgress()
	for range harness.Size(1, 8) {
		c.Isolate(c.Followers()[0])
		time.Sleep(3 * time.Second)
		c.Heal()
		leader := c.Leader()
		leader.Kill()
		c.StartMember(leader).Ready()
		awaitProgress()
	}
	s.run(url, "touch stop")
	for script, worker := range workers {
		if status := worker.Exit(harness.SettleTime); status != 0 {
			t.Errorf("the script %q exited with status %d, want 0", script, status)
		}
	}
	s.run(c.Leader().URL, "collect")
	s.checkInvariants(copies)
}

func (s *recipeShell) checkInvariants(copies int) {
	t := s.t
	applied, unknown := len(s.numbers("incremented")), len(s.numbers("unknown"))
	if got := s.numbers("visitors")[0]; got < applied || got > applied+unknown {
		t.Errorf("the counter is %d after %d increments and %d unknown outcomes, want each increment to count once", got, applied, unknown)
	}
	if got, want := s.numbers("total")[0], len(s.numbers("fenced")); got != want {
		t.Errorf("the total is %d after %d updates under the lock, want the two to be equal", got, want)
	}
	for _, file := range []string{"holders", "leaders"} {
		if tokens := s.numbers(file); !slices.IsSorted(tokens) {
			t.Errorf("two %s overlapped: the tokens are %v, want ascending order", file, tokens)
		}
	}
	queued, completed := s.numbers("queued"), s.numbers("completed")
	slices.Sort(queued)
	slices.Sort(completed)
	if !slices.Equal(queued, completed) {
		t.Errorf("the items %v were queued, but %v were completed", queued, completed)
	}
	last := slices.Max(s.numbers("configured"))
	for id := range copies {
		file := fmt.Sprint("followed", id)
		harness.Eventually(t, harness.SettleTime, "the last value in "+file, func() bool { return slices.Contains(s.numbers(file), last) })
		if values := s.numbers(file); !slices.IsSorted(values) || len(slices.Compact(slices.Clone(values))) != len(values) {
			t.Errorf("in copy %d, follow reported the values %v, want them to increase strictly", id, values)
		}
	}
	t.Logf("%d increments, %d fenced updates, %d barriers, %d items, %d configurations",
		applied, len(s.numbers("fenced")), len(s.numbers("passed")), len(queued), last)
}

// The shell recipes of the manual report a failure in three cases: a transaction uses the fence of an earlier lock
// entry with the same path, the URL is wrong, or a proxy removes the ETag or If-None-Match header.
func TestShellRecipesFailSafely(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		s.run(m.URL, "reuse_entry_path")
		s.run(m.URL, "busy_lock")
		s.run(m.URL, `H=$H/wrong; ! pass /gate && ! follow /settings echo && ! acquire "" /lock me`)
		for _, header := range []string{"ETag", "If-None-Match"} {
			url := startBalancer(t, []*harness.Member{m}, func(r *http.Request) { r.Header.Del(header) }, func(r *http.Response) error {
				r.Header.Del(header)
				return nil
			})
			s.run(url, "follow / echo 2>&1 | grep 'a proxy removes ETags'")
		}
	})
}

// The shell function request refuses a body from standard input or a pipe, and accepts files and literal values. The
// first attempt would consume a body that comes from a pipe, and a retry would store an empty value.
func TestRequestRefusesABodyThatItCannotRepeat(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(_ *testing.T, s *recipeShell, m *harness.Member) {
		s.run(m.URL, "holt set /a old && mkfifo pipe && printf new >file")
		for _, body := range []string{
			"--data-binary @-", "-d@-", "--json @-", "--data-urlencode name@-", "-F 'name=<-'", "-d @/dev/stdin", "-d @/dev/fd/0",
			"-d @pipe", "-T -", "-T-", "-sT -", "-T .", "--upload-file /dev/stdin", "-T pipe", "-K -",
		} {
			refused := `! request -XPUT ` + body + ` "$H/znodes/a" && [ "$error" = bad_arguments ]`
			s.run(m.URL, `printf new | { `+refused+`; } && [ "$(holt get /a)" = old ]`)
		}
		for body, want := range map[string]string{
			"--data-binary @file": "new",
			"-T file":             "new",
			"--data-raw @-":       "@-",
			"-d -":                "-",
			"-d a@-":              "a@-",
			"-d @/dev/null":       "",
		} {
			s.run(m.URL, `holt set /a old && request -XPUT `+body+` "$H/znodes/a" && [ "$(holt get /a)" = '`+want+`' ]`)
		}
	})
}

// The manual's shell functions increment and add_one add 1 to a stored integer. For other text, they fail and leave the
// znode unchanged.
func TestCounterRecipesChangeOnlyIntegers(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(_ *testing.T, s *recipeShell, m *harness.Member) {
		const script = `holt set /visitors -- '%s' && %s && [ "$(holt get /visitors)" = '%s' ]`
		for _, recipe := range []string{"increment", "add_one /visitors"} {
			for old, want := range map[string]string{"-5": "-4", "-1": "0", "010": "11", "41\n": "42", "9007199254740992": "9007199254740993"} {
				s.run(m.URL, fmt.Sprintf(script, old, recipe, want))
			}
			for _, text := range []string{"", "abc", "null", "length", "1 2", "1.5", "a[$(echo 0)]"} {
				s.run(m.URL, fmt.Sprintf(script, text, "! "+recipe, text))
			}
		}
	})
}

// A script starts the background keepalive loop of docs/tutorial.md and exits, after which its session expires. A loop
// that outlived the script would keep the session's locks forever.
func TestTutorialKeepaliveLoopEndsWithItsScript(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	steps := tour.Steps(readFile(t, "docs/tutorial.md"))
	i := slices.IndexFunc(steps, func(step tour.Step) bool { return strings.HasSuffix(step.Command, "& worker=$!") })
	if i < 0 {
		t.Fatal("the tutorial has no keepalive loop")
	}
	s := newRecipeShell(t)
	functions := steps[i-2].Command + "\n" + steps[i-1].Command + "\n"
	script := strings.Replace(functions+steps[i].Command, "timeout=10s", "timeout=3s", 1) + "\necho $S; exit 1"
	if err := os.WriteFile(filepath.Join(s.dir, "worker"), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	m := bin.NewMember(t, "a").Start().Ready()
	s.run(m.URL, `S=$(sh worker); while request "$H/sessions/${S:?}"; do sleep 0.2; done; [ "$error" = session_expired ]`)
}

// manualText returns the first group of a pattern in a page of the manual.
func manualText(t *testing.T, page, pattern string) string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(readFile(t, "docs/"+page))
	if match == nil {
		t.Fatalf("docs/%s does not match %s", page, pattern)
	}
	return match[1]
}

// docs/instances.sh prints the list of instances once, and does not repeat it when a long poll times out.
func TestInstancesScriptPrintsNothingWhenItsPollTimesOut(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := newRecipeShell(t)
	m := bin.NewMember(t, "a").Start().Ready()
	var timeouts atomic.Int32
	url := startBalancer(t, []*harness.Member{m}, shortenWait, func(r *http.Response) error {
		if r.StatusCode == http.StatusNotModified {
			timeouts.Add(1)
		}
		return nil
	})
	s.run(m.URL, "holt set --parents /services/print/a 1")
	s.start(url, `"$1/docs/instances.sh" /services/print >>addresses`, bin.Root)
	harness.Eventually(t, harness.SettleTime, "two timeouts", func() bool { return timeouts.Load() >= 2 })
	if got, want := s.read("addresses"), `["1"]`+"\n"; got != want {
		t.Errorf("the loop printed %q, want %q", got, want)
	}
}

// The shell functions do not encode a percent-encoded path again, and do not overwrite the variables target and text.
// Scripts that were written for an older manual rely on both.
func TestRecipeFunctionsKeepEncodedPathsAndTheCallersVariables(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		for _, script := range []string{
			`acquire "$S" /my%20lock me && [ -n "$(holt ls '/my lock')" ] && release "$S" /my%20lock`,
			`holt create /café 1 && add_one /caf%c3%A9 && first() { [ "$1" = 2 ]; exit; } && (follow /caf%C3%A9 first)`,
			`put /50%25 job && [ -n "$(holt ls /50%)" ] && take /50% true`,
			`put '/guarded?acl=world:anyone:cdrw' job && [ "$(field .path)" = /guarded/item-0000000000 ]`,
			`holt create '/a gate' && request() { echo "$*" >url; error=no_node; false; } && pass /a%20gate && grep -q '/a%20gate?' url`,
		} {
			s.run(m.URL, `S=$(holt session open --session-timeout 10m) target=mine text=mine; `+script+` && [ "$target $text" = 'mine mine' ]`)
		}
	})
}

// docs/watch.sh prints each change once across a restart of its member, including a change made while it was
// disconnected.
func TestWatchScriptResumesWithoutAGap(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := newRecipeShell(t)
	m := bin.NewMember(t, "a").Start().Ready()
	var isUnreachable, isLagging atomic.Bool
	url := startBalancer(t, []*harness.Member{m}, func(*http.Request) {}, func(r *http.Response) error {
		if isLagging.Load() {
			r.Header.Del("Holt-Lineage") // A member that still waits for the position begins its stream without this header.
		}
		if isUnreachable.Load() {
			return errors.New("the member is unreachable")
		}
		return nil
	})
	s.start(url, `"$1/docs/watch.sh" /orders position >changes`, bin.Root)
	s.await("position", "\n")
	s.run(m.URL, "holt create /orders")
	s.await("changes", "/orders")
	isUnreachable.Store(true)
	m.Signal(syscall.SIGTERM) // The stream ends cleanly, as it does after an hour.
	m.Exit(harness.SettleTime)
	m.Start().Ready()
	s.run(m.URL, `holt create '/orders/$(touch marker)  "x"'`)
	isLagging.Store(true)
	isUnreachable.Store(false)
	s.await("changes", `/orders/$(touch marker)  \"x\"`)
	if changes := s.read("changes"); strings.Count(changes, "\n") != 2 {
		t.Errorf("the watch printed %q, want each of the two changes once", changes)
	}
}

// docs/instances.sh prints each new address of a service, and never returns to an earlier one, while a follower is
// isolated and the leader is killed. It prints an empty list after the service is deleted.
func TestInstancesScriptSurvivesLagAndFailover(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := newRecipeShell(t)
	c := bin.NewSplit(t, 3, nil).Start()
	url := startBalancer(t, c.Members, shortenWait, nil)
	s.start(url, `"$1/docs/instances.sh" /services/print >>addresses`, bin.Root)
	address := 0
	change := func(m *harness.Member) {
		address++
		s.run(m.URL, `request -X PUT -d "$1" "$H/znodes/services/print/a?parents=true"`, strconv.Itoa(address))
	}
	awaitAddress := func() { s.await("addresses", fmt.Sprintf(`["%d"]`, address)) }
	change(c.Leader())
	awaitAddress()

	leader := c.Leader()
	c.Isolate(c.Followers()[0])
	change(leader)
	awaitAddress()
	c.Heal()

	leader = c.Leader()
	survivor := c.Followers()[0]
	leader.Kill()
	change(survivor)
	awaitAddress()
	lists := slices.DeleteFunc(strings.Fields(s.read("addresses")), func(list string) bool { return list == "[]" })
	if !slices.IsSorted(lists) {
		t.Errorf("instances.sh printed the lists %q, want no older list after a newer one", lists)
	}
	s.run(survivor.URL, `: >addresses; request -X DELETE "$H/znodes/services?recursive=true"`)
	s.await("addresses", "[]")
}

// awkwardNames are valid names of znodes that a shell, curl or a URL could misread.
var awkwardNames = []string{
	"-n c#d?50%25 \u00a0'$(touch marker)' \"x[1-2]", "@file", "a b", "it's", "`touch marker`", "a;touch marker", "a+b", "*", `a\nb`, "größe", "007",
}

// awkwardValues are values that a shell or curl could change or run.
var awkwardValues = append([]string{"@file|200 $(touch marker) \\n größe\n\n", "-", "two\nlines", "\x1b[0m", "null", "1.10"}, awkwardNames...)

// The manual's shell recipes pass on names and values with special characters unchanged. They fail on binary values
// instead of altering them.
func TestRecipesNeitherAlterNorExecuteNamesAndValues(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	backticked := func(page, start string) string { return manualText(t, page, "`("+regexp.QuoteMeta(start)+"[^`]*)`") }
	// Each script gets a directory as $1, and a name or a value as $2. $P is the encoded path of that name.
	byName := []string{
		`holt set --parents "$1/$2" 1 && add_one "$(printf %s "$1/$2" | sed 's/%/%25/g')" && [ "$(holt get "$1/$2")" = 2 ]`,
		`holt set --parents "$1/$2" 1 && add_one "$P" && increment "$1/$2" && [ "$(holt get "$1/$2")" = 3 ]`,
		`holt set --parents "$1/$2" right && keep() { [ "$1" = right ]; exit; } && follow "$P" keep`,
		`put "$P" job && [ -n "$(holt ls "$1/$2")" ] && take "$P" true && [ -z "$(holt ls "$1/$2")" ]`,
		`S=$(holt session open --session-timeout 10m) && acquire "$S" "$P" me && [ -n "$(holt ls "$1/$2")" ] && release "$S" "$P"`,
		`holt set --parents "$1/$2" right && export HOLT_ZXID=1 HOLT_PATH="$1/$2" && [ "$(` + backticked("guides/reload.md", "curl -fH") + `)" = right ]`,
		manualText(t, "guides/queues-with-curl.md", `\$ (claimed\(\).*)`) + `
			put "$P" job && request -d me "$H/claims$P?ttl=1m" && printf %s "$body" >claim && request -X DELETE "$H/queues$(claimed)"`,
		`holt set --parents "$1/tmp-$2" x && holt create "$1/keep" && ` +
			strings.NewReplacer("ls /", "ls $1", "/NAME", "$1/NAME").Replace(backticked("runbooks/full-tree.md", "holt ls / --prefix")) + ` && [ "$(holt ls "$1")" = keep ]`,
		`holt set --parents "$1/$2/k" old && echo 'k: new' | holt apply "$1/$2" - >log && eval "$(tail -n 1 log)" && [ "$(holt get "$1/$2/k")" = old ]`,
	}
	const keep = `printf %s "$2" >want; keep() { printf %s "$1" | cmp want -; }; `
	byValue := []string{
		keep + `holt set "$1" - <want && first() { keep "$1"; exit; } && follow "$1" first`,
		keep + `put "$1" "$2" && take "$1" keep`,
		keep + `acquire "$(holt session open --session-timeout 10m)" "$1" "$2" && holt get "$(field .path)" | cmp want -`,
		keep + `holt create "$1" leaked && NEW_TOKEN=$2 && ` +
			strings.ReplaceAll(manualText(t, "runbooks/leaked-secret.md", `(.*NEW_TOKEN.*\n.*)`), "/app/token", "$1") + ` && holt get "$1" | cmp want -`,
	}
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		s.run(m.URL, "echo 'the contents of a local file' >file")
		count := 0
		try := func(scripts, inputs []string) {
			for _, input := range inputs[:harness.Size(1, len(inputs))] {
				for _, script := range scripts {
					count++
					s.run(m.URL, `P=$(escape_path "$1/$2"); (`+script+") && [ ! -e marker ]", fmt.Sprint("/t", count), input)
				}
			}
		}
		try(byName, awkwardNames)
		try(byValue, awkwardValues)
		s.run(m.URL, `ran() { touch marker; }; printf '4\0001' >zero && printf '\377' >binary && holt set /zero - <zero &&
			! follow /zero ran && ! add_one /zero &&
			request --data-binary @zero "$H/queues/a" && ! take /a ran && request --data-binary @binary "$H/queues/b" && ! take /b ran &&
			! put '' job && [ ! -e marker ] && [ -n "$(holt ls /b)" ]`)
	})
}

// No page of the manual pipes a command's output into a shell, because that output can contain stored values. The
// commands in docs/operations/scaling.md that move a subtree import nothing after a failed export, even if an older export file
// exists, and they succeed once the subtree exists.
func TestTheManualPipesNothingIntoAShellAndImportsNoFailedExport(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	intoShell := regexp.MustCompile(`\| *(sudo )?(ba|da|z)?sh( *$|\x60)`)
	for _, page := range allPages(t) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(string(text), "\n") {
			if intoShell.MatchString(line) {
				t.Errorf("%s pipes text into a shell: %s", filepath.Base(page), line)
			}
		}
	}
	s := newRecipeShell(t)
	m := bin.NewMember(t, "a").Start().Ready()
	runbook := strings.Replace(manualText(t, "operations/scaling.md", `(holt export /teams/pay.*)`), " --preserve", "", 1)
	s.run(m.URL, `OLD=$HOLT_ENDPOINTS NEW=$HOLT_ENDPOINTS; echo '{"path":"/","data":""}' >pay.ndjson; ! { `+runbook+`; } && ! holt stat /teams/pay`)
	s.run(m.URL, `OLD=$HOLT_ENDPOINTS NEW=$HOLT_ENDPOINTS; holt set --parents /teams/pay x && `+runbook)
}

func TestShellTakeRenewsALateClaimBeforeItRunsItsCommand(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		var renewed atomic.Bool
		url := startBalancer(t, []*harness.Member{m}, shortenWait, func(r *http.Response) error {
			switch r.Request.Method + " " + r.Request.URL.Path {
			case "POST /v1/claims/jobs":
				time.Sleep(4 * time.Second)
			case "PUT /v1/claims/jobs/item-0000000000":
				renewed.Store(true)
			}
			return nil
		})
		s.run(url, `claim_seconds=29; put /jobs sweep && take /jobs echo >done`)
		if got := s.read("done"); got != "sweep\n" || !renewed.Load() {
			t.Errorf("the command printed %q with a renewed claim = %t, want sweep after a renewal", got, renewed.Load())
		}
	})
}

// The process that renews the claim is not among the children for which the job waits.
func TestShellTakeFinishesAJobThatCallsWait(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		s.run(m.URL, `job() { echo "$1" & wait; }; put /jobs sweep && take /jobs job >done`)
		if got := s.read("done"); got != "sweep\n" {
			t.Errorf("the job printed %q, want sweep", got)
		}
	})
}

// The claim of a long job is renewed, and the process that renews it ends with the job.
func TestShellTakeRenewsItsClaimDuringAJob(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		url := startBalancer(t, []*harness.Member{m}, shortenWait, func(r *http.Response) error {
			if r.Request.Method != http.MethodPut || s.read("started") == "" {
				return nil
			}
			return os.WriteFile(filepath.Join(s.dir, "renewed"), nil, 0o600)
		})
		s.run(url, `set -e
			sleep() { command sleep 0.2; }
			job() { echo yes >started; until [ -e renewed ]; do sleep 1; done; }
			put /jobs sweep
			take /jobs job
			while grep -qs '^State:.[^Z]' "/proc/$renewer/status"; do sleep 1; done`)
	})
}

// The command of holt_on_exit runs once, and leaves the script's exit status alone.
func TestShellOnExitKeepsTheExitStatus(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		for ending, want := range map[string]int{"true": 0, "exit 3": 3, "set -e; false": 1, "kill $$; sleep 60": 143} {
			script := `rm -f ran; [ -z "${ZSH_VERSION-}" ] || setopt posix_traps; holt_on_exit 'echo yes >>ran'; ` + ending
			if got := s.start(m.URL, script).Exit(harness.SettleTime); got != want || s.read("ran") != "yes\n" {
				t.Errorf("after %q, the script exited with %d and its command wrote %q, want %d and one line", ending, got, s.read("ran"), want)
			}
		}
	})
}

// A zxid can have more than the 32 bits of mksh's arithmetic. The script requires the highest one that it has seen.
func TestShellRequestComparesWholeZxids(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(_ *testing.T, s *recipeShell, m *harness.Member) {
		s.run(m.URL, `set -e
			holt_curl_version='curl 8.0.0'
			curl() { cat >/dev/null; printf '|0|0|200||%s' "$sent"; }
			for sent in 9 2147483648 4294967301 10; do request /znodes/a; done
			[ "$holt_highest_zxid" = 4294967301 ]`)
	})
}

func TestShellFunctionsUseTLSForAnEndpointWithoutASchemeIfThereIsACA(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(_ *testing.T, s *recipeShell, m *harness.Member) {
		s.run(m.URL, `set -e
			H= HOLT_ENDPOINTS='a:7070,http://b:7070,[::1]:7070'
			[ "$(holt_list_members)" = 'a:7070/v1 http://b:7070/v1 http://[::1]:7070/v1 ' ]
			HOLT_CA=ca.crt
			[ "$(holt_list_members)" = 'https://a:7070/v1 http://b:7070/v1 https://[::1]:7070/v1 ' ]`)
	})
}

// The script replaces curl, to shorten each wait, and to let the holder release the lock before the third one.
func TestShellAcquireNamesTheHolderOnce(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		s.run(m.URL, `set -e
			request '/sessions?timeout=5m&name=nightly' -X POST
			holder=$(field .id)
			acquire "$holder" /a
			request '/sessions?timeout=5m' -X POST
			curl() {
				case $* in *wait=10s*) echo >>waits ;; esac
				if [ "$(wc -l <waits)" -eq 3 ]; then command curl -s -X DELETE "$H/sessions/$holder"; fi
				for argument; do
					shift
					case $argument in *wait=10s) argument=${argument%10s}0s ;; esac
					set -- "$@" "$argument"
				done
				command curl "$@"
			}
			acquire "$(field .id)" /a 2>messages`)
		if got := s.read("messages"); strings.Count(got, "\n") != 1 || !strings.Contains(got, `("nightly")`) {
			t.Errorf("acquire printed %q, want one line that names the holder", got)
		}
	})
}

// The script replaces date, so that each response about a claim seems to take 40 s of the claim's 60 s.
func TestShellTakeStartsNoCommandWithoutEnoughOfItsClaim(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		for queue, acl := range map[string]string{"/late": "cdrwa", "/refused": "cdr"} {
			s.run(m.URL, `H=$HOLT_ENDPOINTS/v1
				echo 0 >clock
				date() { cat clock; }
				curl() {
					case $* in */claims/*) plus "$(date)" 40 >next && mv next clock ;; esac
					for argument; do
						shift
						case $argument in *ttl=*) argument="$argument&acl=world:anyone:$permissions" ;; esac
						set -- "$@" "$argument"
					done
					command curl "$@"
				}
				permissions=$2
				put "$1" sweep && ! take "$1" echo >done 2>errors`, queue, acl)
			if got, errs := s.read("done"), s.read("errors"); got != "" || !strings.Contains(errs, "was not started") {
				t.Errorf("%s: the command printed %q and take %q, want the command not to start", queue, got, errs)
			}
		}
	})
}

// Before curl 7.84, request needs the option -D itself.
func TestShellRequestSharesTheHeadersWithItsCaller(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	inEveryShell(t, func(t *testing.T, s *recipeShell, m *harness.Member) {
		s.run(m.URL, `holt_curl_version='curl 7.81.0' holt_retry_seconds=0
			write() { request /znodes/a -X PUT --data-raw -Dvalue "$@" && [ -n "$etag" ]; }
			write -D a && write -Db && write -sD c && write --dump-header d && write -D /dev/null &&
				write -D - && printf %s "$body" >e && write && [ ! -e value ]`)
		for _, file := range []string{"a", "b", "c", "d", "e"} {
			if got := s.read(file); !strings.Contains(got, "Holt-Zxid: ") {
				t.Errorf("the file %s contains %q, want the headers", file, got)
			}
		}
	})
}

// Where the manual copies data before it discards the original, a member without a quorum must not supply that copy, which
// could lack acknowledged writes.
func TestTheManualDiscardsNoDataAfterAStaleCopy(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	cluster := bin.NewCluster(t, 3, nil).Start()
	survivor := cluster.Members[0].URL
	newRecipeShell(t).run(survivor, "holt set --parents /teams/pay x && holt set /app x")
	cluster.Members[1].Kill()
	cluster.Members[2].Kill()
	for page, pattern := range map[string]string{
		"operations/scaling.md": `(holt export /teams/pay .*?) &&`,
		"reference/releases.md": `(mkdir saved && holt export .*?) &&`,
		"runbooks/lost-data.md": `(holt snapshot save .*?) &&`,
	} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			newRecipeShell(t).run(survivor, "OLD=$HOLT_ENDPOINTS; "+manualText(t, page, pattern)+" --timeout 5s; [ $? = 6 ]")
		})
	}
}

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
	functions string
	log       *harness.Log
}

func newRecipeShell(t *testing.T) *recipeShell {
	needs.Program(t, "curl")
	needs.Program(t, "jq")
	s := &recipeShell{t: t, dir: t.TempDir(), functions: readFile(t, "tests/process/testdata/recipes.sh"), log: harness.NewLog(t, "recipes")}
	definition := regexp.MustCompile(`^\w+\(\) \{`)
	supervised := regexp.MustCompile(`^holt (lock /backup|elect /scheduler --data \S+) -- `)
	for _, step := range tour.Steps(readFile(t, "docs/recipes.md") + readFile(t, "docs/locks.md")) {
		if definition.MatchString(step.Command) {
			s.functions += step.Command + "\n"
		} else if command := supervised.FindString(step.Command); command != "" {
			s.functions += fmt.Sprintf("holt_%s() { %s \"$@\"; }\n", strings.Fields(command)[1], command)
		}
	}
	return s
}

// start starts a script whose requests go to url.
func (s *recipeShell) start(url, script string) *harness.Process {
	cmd := exec.Command("sh", "-c", s.functions+script)
	cmd.Dir = s.dir
	cmd.Env = []string{"PATH=" + filepath.Dir(bin.Path) + ":" + os.Getenv("PATH"), "H=" + url + "/v1", "HOLT_ENDPOINTS=" + url}
	cmd.Stdout, cmd.Stderr = s.log, s.log
	return bin.Contained(s.t, s.log, cmd)
}

// run runs a script, which must succeed.
func (s *recipeShell) run(url, script string) {
	s.t.Helper()
	if status := s.start(url, script).Exit(harness.SettleTime); status != 0 {
		s.t.Fatalf("%s: exit status %d", script, status)
	}
}

// numbers returns the numbers that the scripts have recorded in a file, which need not exist yet.
func (s *recipeShell) numbers(file string) (numbers []int) {
	text, _ := os.ReadFile(filepath.Join(s.dir, file))
	for word := range strings.FieldsSeq(string(text)) {
		n, err := strconv.Atoi(word)
		if err != nil {
			s.t.Fatalf("%s: %v", file, err)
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

// shortenWait makes long polls and lock requests run out of time.
func shortenWait(r *http.Request) {
	if query := r.URL.Query(); query.Has("wait") && strings.HasPrefix(r.UserAgent(), "curl") {
		query.Set("wait", "300ms")
		r.URL.RawQuery = query.Encode()
	}
}

// Three copies of each recipe run while members lag and restart, waits run out and responses are lost.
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
	workers := map[string]*harness.Process{"configure": s.start(url, "ID=0; repeat configure")}
	for id := range copies {
		s.start(url, fmt.Sprintf("follow /settings echo >followed%d", id))
		for _, recipe := range []string{"counter", "lock", "election", "barrier", "queue"} {
			script := fmt.Sprintf("ID=%d; repeat %s", id, recipe)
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
					t.Fatal("a recipe has violated its invariant")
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
			t.Errorf("%s: exit status %d", script, status)
		}
	}
	s.run(c.Leader().URL, "collect")
	s.checkInvariants(copies)
}

func (s *recipeShell) checkInvariants(copies int) {
	t := s.t
	applied, unknown := len(s.numbers("incremented")), len(s.numbers("unknown"))
	if got := s.numbers("visitors")[0]; got < applied || got > applied+unknown {
		t.Errorf("the counter is %d after %d increments and %d unknown outcomes", got, applied, unknown)
	}
	if got, want := s.numbers("total")[0], len(s.numbers("fenced")); got != want {
		t.Errorf("the total is %d after %d updates under the lock", got, want)
	}
	for _, file := range []string{"holders", "leaders"} {
		if tokens := s.numbers(file); !slices.IsSorted(tokens) {
			t.Errorf("two %s overlapped: the tokens are %v", file, tokens)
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
			t.Errorf("the configuration went back or was repeated: %v", values)
		}
	}
	t.Logf("%d increments, %d fenced updates, %d barriers, %d items, %d configurations",
		applied, len(s.numbers("fenced")), len(s.numbers("passed")), len(queued), last)
}

func TestShellRecipesFailSafely(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := newRecipeShell(t)
	m := bin.NewMember(t, "a").Start().Ready()
	s.run(m.URL, "reuse_entry_path")
	s.run(m.URL, `H=$H/wrong; ! pass /gate && ! follow /settings echo && ! acquire "" /lock me`)
	for _, header := range []string{"ETag", "If-None-Match"} {
		url := startBalancer(t, []*harness.Member{m}, func(r *http.Request) { r.Header.Del(header) }, func(r *http.Response) error {
			r.Header.Del(header)
			return nil
		})
		s.run(url, "follow / echo 2>&1 | grep 'a proxy removes ETags'")
	}
}

// The first attempt would use up such a body, and a retry would store an empty value.
func TestRequestRefusesABodyThatItCannotRepeat(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := newRecipeShell(t)
	m := bin.NewMember(t, "a").Start().Ready()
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
}

func TestCounterRecipesChangeOnlyIntegers(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := newRecipeShell(t)
	m := bin.NewMember(t, "a").Start().Ready()
	const script = `holt set /visitors -- '%s' && %s && [ "$(holt get /visitors)" = '%s' ]`
	for _, recipe := range []string{"increment", "add_one /visitors"} {
		for old, want := range map[string]string{"-5": "-4", "-1": "0", "010": "11", "41\n": "42", "9007199254740992": "9007199254740993"} {
			s.run(m.URL, fmt.Sprintf(script, old, recipe, want))
		}
		for _, text := range []string{"", "abc", "null", "length", "1 2", "1.5", "a[$(echo 0)]"} {
			s.run(m.URL, fmt.Sprintf(script, text, "! "+recipe, text))
		}
	}
}

// The loop would otherwise renew the session, and keep its locks, for ever.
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

package clients

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/testutil"
)

// No client takes another server's response for the result of a read, a write, a watch or a lock, or for a member's error.
func TestOnlyAMembersResponseCounts(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	responses := slices.Concat(testutil.ForeignSuccesses, testutil.ForeignErrors)
	var subtests sync.WaitGroup // They mostly sleep, so they count as one parallel test.
	defer subtests.Wait()
	for _, language := range omitLayers(implementations) {
		run := func(t *testing.T) {
			for _, response := range responses {
				rejectsForeignResponse(startDriver(t, language, []*harness.Member{m}, time.Second, shortSession), response)
			}
		}
		subtests.Go(func() { t.Run(language, run) })
	}
	t.Run("shell", func(t *testing.T) {
		for _, response := range responses {
			shellRejectsForeignResponse(t, response)
		}
	})
}

func rejectsForeignResponse(d *driver, response testutil.ForeignResponse) {
	d.proxies.intercept(func(w http.ResponseWriter, r *http.Request, _ http.Handler) { response.ServeHTTP(w, r) })
	commands := []string{"get", "append", "events", "elect"}
	for _, name := range commands {
		d.send(name, "/a")
	}
	d.await("failed", len(commands))
	for _, failure := range d.printed("failed") {
		if slices.Contains([]string{"no_node", "session_expired"}, failure[1]) {
			d.t.Errorf("%s: %s failed with %s, want no code of holt's", response.Name, failure[0], failure[1])
		}
	}
}

func shellRejectsForeignResponse(t *testing.T, response testutil.ForeignResponse) {
	needs.Program(t, "curl")
	needs.Program(t, "jq")
	gateway := httptest.NewServer(response)
	defer gateway.Close()
	const script = `. "$0"
		holt_retry_seconds=0
		holt_session=0123456789abcdef0123456789abcdef
		for call in 'request /znodes/a' 'request /znodes/a -d x' holt_renew_session "acquire $holt_session /a" \
			'pass /a' 'holt_open_stream /watch/a'; do
			if $call 2>/dev/null; then echo "$call succeeded"; fi
			case $error in no_node | session_expired) echo "$call failed with $error" ;; esac
		done`
	recipes := filepath.Join(bin.Root, "docs", "recipes.sh")
	out, err := command(t, []string{"HOLT_ENDPOINTS=" + gateway.URL}, "timeout", "240", "sh", "-c", script, recipes).CombinedOutput()
	if text := strings.TrimSpace(string(out)); text != "" || err != nil {
		t.Errorf("%s: the functions ended with %v and reported %q, want each to fail without a code of holt's", response.Name, err, text)
	}
}

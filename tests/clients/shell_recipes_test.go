package clients

import (
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
)

// The response to the second revert is lost, and a colleague deploys the same release again. A repetition would undo that.
func TestRequestRevertsButNeverRepeatsARevert(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	deploy := func(release string) uint64 {
		written, err := m.Client().Put(t.Context(), "/release", []byte(release), client.Any())
		if err != nil {
			t.Error(err)
			return 0
		}
		return written.Stat.Mzxid
	}
	var loseResponse atomic.Bool
	p := newProxy(t, m)
	proxies{p}.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Header.Get("Idempotency-Key") != "" || !loseResponse.CompareAndSwap(true, false) {
			next.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(httptest.NewRecorder(), r)
		deploy("two")
		panic(http.ErrAbortHandler)
	})
	deploy("one")
	for _, want := range []string{"0 one", "1outcome_unknown two"} {
		script := shellRecipes(t) + `request "/revert/release?transaction=$1" -X POST
			printf '%s%s ' $? "$error"; request /znodes/release; printf %s "$body"`
		zxid := strconv.FormatUint(deploy("two"), 10)
		if out, err := command(t, []string{"HOLT_ENDPOINTS=" + p.url}, "sh", "-c", script, "sh", zxid).Output(); err != nil || string(out) != want {
			t.Errorf("the script ended with %v and printed %q, want %q", err, out, want)
		}
		loseResponse.Store(true)
	}
}

// The script of docs/guides/barriers.md names the missing hosts, counts no host twice, and lets a slow host pass after the others
// have left. A host whose script is stopped by a signal no longer counts.
func TestTheScriptWaitsForAllHosts(t *testing.T) {
	t.Parallel()
	needs.Program(t, "curl")
	needs.Program(t, "jq")
	m := bin.NewMember(t, "a").Start().Ready()
	blocks := codeBlocks(readPage(t, "guides/barriers.md"), "sh")
	script := blocks[slices.IndexFunc(blocks, func(block string) bool { return strings.Contains(block, "await-hosts.sh") })]
	arrive := func(host string) (*exec.Cmd, *harness.Log) {
		cmd := command(t, []string{"H=" + m.URL + "/v1"}, "sh", "-c", script, "sh", "/rounds/1", host, "web-1", "web-2", "web-3")
		log := harness.NewLog(t, host)
		cmd.Stderr = log
		check(t, cmd.Start())
		return cmd, log
	}
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		canceled, log := arrive("web-3")
		harness.Eventually(t, time.Minute, "web-3 waits", func() bool { return log.Has("waiting for web-1 web-2\n") })
		check(t, canceled.Process.Signal(signal))
		err := canceled.Wait()
		if status := m.Status("/v1/znodes/rounds/1/web-3"); err == nil || status != http.StatusNotFound {
			t.Fatalf("after the signal %q, the script ended with %v and its znode has the status %d, want an error and 404", signal, err, status)
		}
	}
	first, log := arrive("web-1")
	harness.Eventually(t, time.Minute, "web-1 waits for two hosts", func() bool { return log.Has("waiting for web-2 web-3\n") })
	if again, _ := arrive("web-1"); again.Wait() == nil {
		t.Error("a second script with the name web-1 has passed, want an error")
	}
	second, _ := arrive("web-2")
	harness.Eventually(t, time.Minute, "web-1 waits for one host", func() bool { return log.Has("waiting for web-3\n") })
	third, _ := arrive("web-3")
	for _, cmd := range []*exec.Cmd{first, second, third} {
		check(t, cmd.Wait())
	}
	late, _ := arrive("web-2")
	check(t, late.Wait())
}

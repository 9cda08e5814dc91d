package clients

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
)

// On SIGTERM, the Python and Node.js election examples of the manual exit with status 0 and leave the election, both as
// leader and as standby.
func TestTheManualsProgramsStopCleanly(t *testing.T) {
	t.Parallel()
	block := func(page, heading, language string) string {
		_, section, _ := strings.Cut(readPage(t, page), "# "+heading+"\n")
		return codeBlocks(section, language)[0]
	}
	inPython := "import holt\nclient = holt.Client(session_timeout=600)\ndef run_next_job(): return True\n" +
		block("guides/python.md", "Stop cleanly", "python") + block("guides/python.md", "Leader election", "python")
	inNode := `import { Client } from "holt-client";
import { setTimeout as sleep } from "node:timers/promises";
const holt = new Client({ sessionTimeout: 600_000 });
const runJobs = (signal) => sleep(600_000, null, { signal });
` + block("guides/typescript.md", "Stop cleanly", "js")
	m := bin.NewMember(t, "a").Start().Ready()
	awaitCandidates := func(n int) {
		t.Helper()
		harness.EventuallyObserved(t, time.Minute, fmt.Sprintf("the election has %d candidates", n), func() (any, bool) {
			_, _, body := m.Get("/v1/children/scheduler")
			return body, strings.Count(body, "-lock-") == n
		})
	}
	for _, args := range [][]string{{python(), "-c", inPython}, {"node", "--input-type=module", "-e", inNode}} {
		start := func(ahead int) (stop func()) {
			cmd := command(t, []string{"HOLT_ENDPOINTS=" + m.URL}, args[0], args[1:]...)
			cmd.Stderr = harness.NewLog(t, "candidate")
			check(t, cmd.Start())
			awaitCandidates(ahead + 1)
			return func() {
				check(t, cmd.Process.Signal(syscall.SIGTERM))
				requireSuccess(t, fmt.Sprintf("the shutdown on SIGTERM of the %s candidate with %d others ahead of it", args[0], ahead), cmd.Wait())
				awaitCandidates(ahead)
			}
		}
		stopLeader := start(0)
		stopStandby := start(1)
		stopStandby()
		stopLeader()
	}
}

// With the shuffle option, 60 Python or Node.js clients together use all three endpoints. By default, they use only the
// first.
func TestShuffleSpreadsClients(t *testing.T) {
	t.Parallel()
	const inPython = `import holt, random, sys
for _ in range(60):
    random.seed(1)
    with holt.Client(**({"shuffle": True} if sys.argv[1] == "shuffle" else {})) as client:
        client.document("/")`
	const inNode = `import { Client } from "holt-client";
for (let i = 0; i < 60; i++) {
  const client = new Client(process.argv[1] === "shuffle" ? { shuffle: true } : {});
  await client.document("/").finally(() => client.close());
}`
	var used atomic.Int32 // has one bit for each endpoint
	var urls []string
	for i := range 3 {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			used.Or(1 << i)
			w.Header().Set("Holt-Zxid", "1")
			w.Header().Set("Content-Type", "application/json")
			w.Write([]byte("{}"))
		}))
		defer s.Close()
		urls = append(urls, s.URL)
	}
	for order, want := range map[string]int32{"default": 0b001, "shuffle": 0b111} {
		for _, args := range [][]string{{python(), "-c", inPython, order}, {"node", "--input-type=module", "-e", inNode, order}} {
			out, err := command(t, []string{"HOLT_ENDPOINTS=" + strings.Join(urls, ",")}, args[0], args[1:]...).CombinedOutput()
			if got := used.Swap(0); err != nil || got != want {
				t.Errorf("%s with the order %s used the endpoints %03b (one bit each), want %03b; error: %v\n%s", args[0], order, got, want, err, out)
			}
		}
	}
}

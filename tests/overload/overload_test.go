package overload

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

// scale holds the resources of a member and the length of a test.
type scale struct {
	index  int   // selects the sizes of a bug
	memory int64 // the cap on a member's memory, in bytes
	files  int
	env    harness.Env
	// lasts is how long the buggy client keeps running after it has been named and, if it must be, rejected.
	lasts time.Duration
	// session is the session timeout of the modest clients.
	session time.Duration
}

var (
	// scaledDown has a long session timeout, because it runs beside other tests that may stall the whole machine.
	scaledDown = scale{index: 0, memory: 512 << 20, files: 1000, lasts: time.Second, session: 20 * time.Second, env: harness.Env{
		"HOLT_MAX_REQUESTS": "128", "HOLT_MAX_STREAMS": "200", "HOLT_QUOTA_BYTES": "24MiB",
	}}
	// fullSize has the memory limit of docs/kubernetes.yaml and the default configuration.
	fullSize = scale{index: 1, memory: 2 << 30, files: 16_384, lasts: 5 * time.Second, session: 4 * time.Second}
)

// patience limits every wait. It allows for a heavily loaded machine.
const patience = 5 * time.Minute

// In each case, one client overloads a member in a different way. Five well-behaved clients see no rejection, the
// member stays within its memory limit, and holt top lists the overloading client first. If the client has filled the
// storage quota, the member must also restart within the limit and accept writes again after a delete.
func TestOneBuggyClientOnOneMember(t *testing.T) {
	s := scaledDown
	if harness.Long() {
		s = fullSize
	}
	for _, b := range selectedBugs() {
		t.Run(b.name, func(t *testing.T) {
			if !harness.Long() {
				t.Parallel()
			}
			tryBug(t, b, s, 1)
		})
	}
}

// While one client overloads the leader or a follower, five well-behaved clients see no rejection, no election happens, the
// members stay within their memory limit, and holt top lists the overloading client first.
func TestOneBuggyClientOnThreeMembers(t *testing.T) {
	s, selected := scaledDown, bugs[:1]
	if harness.Long() {
		s.lasts, s.session, selected = fullSize.lasts, fullSize.session, selectedBugs()
	} else {
		s.env = maps.Clone(s.env)
		s.env["HOLT_HEARTBEAT"] = "1500ms" // The load of other tests must not cause an election.
	}
	for _, b := range selected {
		t.Run(b.name, func(t *testing.T) { tryBug(t, b, s, 3) })
	}
}

// A member that sees many CPUs stays within its memory limit while a fleet writes a large document.
func TestBurstOfDocumentsOnManyCPUs(t *testing.T) {
	env := harness.Env{"GOMAXPROCS": "128", "GOMEMLIMIT": strconv.FormatInt(scaledDown.memory/10*9, 10)}
	member := bin.NewCluster(t, 1, env).Members[0]
	scaledDown.start(member)
	peak := watchMemory(t, member.Ready())
	text := "ports: [" + strings.Repeat("1,", 250_000) + "1]"
	var applied atomic.Int64
	var writers sync.WaitGroup
	for range 24 {
		writers.Go(func() {
			request, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, member.URL+"/v1/documents/app", strings.NewReader(text))
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				t.Errorf("writing the document: %v", err)
				return
			}
			defer response.Body.Close()
			if response.StatusCode == http.StatusOK {
				applied.Add(1)
			}
		})
	}
	writers.Wait()
	if applied.Load() == 0 || peak() > scaledDown.memory {
		t.Errorf("%d writes succeeded with %d MiB, want at least one within %d MiB", applied.Load(), peak()>>20, scaledDown.memory>>20)
	}
}

func tryBug(t *testing.T, b bug, s scale, members int) {
	if b.largestValues && s.index == scaledDown.index {
		s.memory *= 2
	}
	cluster := newCluster(t, b, s, members)
	target := cluster.Leader()
	if index := slices.IndexFunc(bugs, func(other bug) bool { return other.name == b.name }); members > 1 && index%2 == 0 {
		target = cluster.Followers()[0]
	}
	admin := target.Client()
	b.prepare(t, admin, s)
	endCalm := cluster.ExpectCalm()
	var modest []*modestClient
	var stops []func()
	for i := range 5 {
		m, stop := startModestClient(t, i+1, cluster.Members[i%members].URL, s.session)
		modest, stops = append(modest, m), append(stops, stop)
	}
	peak := watchMemory(t, cluster.Members...)

	stopBug := startBuggyClient(t, b, b.workers[s.index], target)
	awaitCulprit(t, cluster, b)
	time.Sleep(s.lasts)
	var stopping sync.WaitGroup
	for _, stop := range stops { // Each client finishes its round while the buggy client is still running.
		stopping.Go(stop)
	}
	stopping.Wait()
	if !b.unthrottled && !target.Log.Has("client", buggyAddress, "WARN") {
		t.Errorf("the log of member %s has no warning that names the buggy client %s", target.Name, buggyAddress)
	}
	stopBug()

	endCalm()
	for _, m := range cluster.Members {
		if failures := m.Metric("holt_snapshot_failures_total"); failures != 0 {
			t.Errorf("member %s failed to take %v snapshots during the overload, want no failures", m.Name, failures)
		}
		if failing := m.Sum("holt_task_failing.*"); failing != 0 {
			t.Errorf("member %s has %v failing tasks after the overload, want none", m.Name, failing)
		}
	}
	slowest := slices.MaxFunc(modest, func(a, b *modestClient) int { return cmp.Compare(a.slowest.Load(), b.slowest.Load()) }).slowest.Load()
	t.Logf("peak memory %d MiB, slowest modest response %v", peak()>>20, time.Duration(slowest).Round(time.Millisecond))
	if peak() > s.memory {
		t.Errorf("a member used %d MiB, but the cap is %d MiB", peak()>>20, s.memory>>20)
	}
	if b.fillsTree {
		restartAndCleanUp(t, target, s)
	}
}

// newCluster starts a cluster. A test cannot rely on being allowed to create cgroups, so the members learn of their cap
// through GOMEMLIMIT, at the value that they would derive from a cgroup limit.
func newCluster(t *testing.T, b bug, s scale, members int) *harness.Cluster {
	env := harness.Env{"GOMEMLIMIT": strconv.FormatInt(s.memory/10*9, 10)}
	maps.Copy(env, s.env)
	if s.index == scaledDown.index && b.smallQuota != "" {
		env["HOLT_QUOTA_BYTES"] = b.smallQuota
	}
	if b.largestValues {
		env["HOLT_MAX_DATA_BYTES"] = "16MiB"
		delete(env, "HOLT_QUOTA_BYTES")
	}
	cluster := zktest.New(t, bin, bin.NewCluster(t, members, env)).Cluster
	for _, m := range cluster.Members {
		s.start(m)
	}
	for _, m := range cluster.Members {
		harness.Eventually(t, patience, "the size limit is in force", func() bool { return m.Ready().Metric("holt_quota_bytes") > 0 })
	}
	return cluster
}

func (s scale) start(m *harness.Member) {
	m.StartAs(nil, "sh", "-c", `ulimit -n "$1" && exec "$2" serve`, "sh", strconv.Itoa(s.files), bin.Path)
}

// holt runs a subcommand and returns its standard output and exit status.
func holt(t *testing.T, endpoints []string, args ...string) (out string, status int) {
	t.Helper()
	cmd := bin.Command(t.Context(), args...)
	cmd.Env = []string{"HOLT_ENDPOINTS=" + strings.Join(endpoints, ",")}
	b, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		return string(b) + string(failed.Stderr), failed.ExitCode()
	} else if err != nil {
		t.Fatal(err)
	}
	return string(b), 0
}

// awaitCulprit waits until holt top lists the buggy client first, with rejections if the bug must cause them. The command
// must work throughout the overload.
func awaitCulprit(t *testing.T, cluster *harness.Cluster, b bug) {
	for deadline := time.Now().Add(patience); ; {
		time.Sleep(200 * time.Millisecond)
		out, status := holt(t, cluster.URLs(0), "top", "--json", "--sort", b.sort)
		var report struct{ Clients []wire.Client }
		if err := json.Unmarshal([]byte(out), &report); status != 0 || err != nil || len(report.Clients) == 0 {
			t.Fatalf("holt top exited with status %d, want 0 and a JSON list of clients: %s", status, out)
		}
		if first := report.Clients[0]; first.Client == buggyAddress && (b.unthrottled || first.Rejections > 0) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("holt top lists %+v, want %s first, with rejections if the bug must cause them", report.Clients, buggyAddress)
		}
	}
}

// watchMemory samples the members' anonymous memory until the test ends, and returns a function that gives the highest
// value in bytes. Pages of files do not count, because the kernel reclaims them before it kills a process.
func watchMemory(t *testing.T, members ...*harness.Member) (peak func() int64) {
	var highest atomic.Int64
	var files []string
	for _, m := range members {
		files = append(files, fmt.Sprintf("/proc/%d/status", m.Pid))
	}
	go func() {
		for ctx := t.Context(); ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			for _, file := range files {
				status, _ := os.ReadFile(file) // The member may have exited.
				_, rest, _ := strings.Cut(string(status), "RssAnon:")
				var kib int64
				if _, err := fmt.Sscan(rest, &kib); err == nil {
					highest.Store(max(highest.Load(), kib<<10))
				}
			}
		}
	}()
	return func() int64 {
		harness.Eventually(t, patience, "the memory has been sampled", func() bool { return highest.Load() > 0 })
		return highest.Load()
	}
}

// restartAndCleanUp kills a member whose tree is full. It must start within its cap, report the full tree, and accept
// writes again after a delete.
func restartAndCleanUp(t *testing.T, m *harness.Member, s scale) {
	m.Kill()
	s.start(m)
	peak := watchMemory(t, m)
	c := m.Ready().Client()
	if peak() > s.memory {
		t.Errorf("the restart used %d MiB, but the cap is %d MiB", peak()>>20, s.memory>>20)
	}
	out, status := holt(t, []string{m.URL}, "status")
	t.Logf("the restart used %d MiB", peak()>>20)
	if status != 1 || !strings.Contains(out, "the state is full") {
		t.Errorf("holt status exited with status %d, want 1 and a report that the state is full:\n%s", status, out)
	}
	data := []byte(megabyte[:300<<10])
	if _, err := c.Put(t.Context(), "/more", data, client.Any()); !errors.Is(err, client.QuotaExceeded) {
		t.Errorf("a write to the full tree returned %v, want quota_exceeded", err)
	}
	if out, status := holt(t, []string{m.URL}, "rm", "-r", "--batch", "/junk"); status != 0 {
		t.Fatalf("holt rm exited with status %d, want 0: %s", status, out)
	}
	if _, err := c.Put(t.Context(), "/more", data, client.Any()); err != nil {
		t.Errorf("a write after the clean-up returned %v, want success", err)
	}
}

func TestAnOversizedTransactionIsRejectedWithLittleCPUAndMemory(t *testing.T) {
	m := bin.NewMember(t, "a").Start().Ready()
	peak := watchMemory(t, m)
	memory, cpu := peak(), m.Metric("process_cpu_seconds_total")
	res, err := http.Post(m.URL+"/v1/txn", "application/json", strings.NewReader(string(emptyOps())))
	if err != nil {
		t.Fatalf("posting the oversized transaction failed: %v, want a 4xx response", err)
	}
	discard(res)
	memory, cpu = peak()-memory, m.Metric("process_cpu_seconds_total")-cpu
	t.Logf("status %d after %.2f CPU seconds and %d MiB", res.StatusCode, cpu, memory>>20)
	if res.StatusCode/100 != 4 || cpu > 1 || memory > 256<<20 {
		t.Errorf("the oversized transaction returned %d after %.2f CPU seconds and %d MiB, want 4xx within 1 second and 256 MiB",
			res.StatusCode, cpu, memory>>20)
	}
}

// A member that restarts with a storage quota below the size of its data reports this in holt status, and rejects new
// data until a subtree has been deleted. Reads, locks and the session and quota subcommands keep working.
func TestAMemberAboveItsStorageQuotaStartsAndCanBeCleanedUp(t *testing.T) {
	m := bin.NewMember(t, "a").Start().Ready()
	bug{needsBig: true}.prepare(t, m.Client(), scaledDown)
	m.Env["HOLT_QUOTA_BYTES"] = "1MiB"
	m.Restart().Ready()
	for _, step := range []struct {
		args   string
		status int
		out    string
	}{
		{"status", 1, "state size 9.0 MiB of 1.0 MiB (900% of the quota)"},
		{"set /new data", 7, "HOLT_QUOTA_BYTES"},
		{"ls /big", 0, "7"},
		{"lock /locks/job -- /bin/sh -c true", 0, ""},
		{"session open --session-name leak", 0, ""},
		{"session open --session-name leak", 0, ""},
		{"session kill --name leak --from 10.0.0.0/8", 0, "sessions killed: 0"},
		{"session kill --name leak", 0, "sessions killed: 2"},
		{"session kill --name= --from 127.0.0.1", 2, "must not be empty"},
		{"quota set /big --count 1 --hard", 0, "exceeded"},
		{"rm -r /big", 0, ""},
		{"set /new data", 0, ""},
		{"quota get /big --json", 0, `"used_count":0`},
		{"quota get /new", 3, "no quota is attached to /new"},
		{"status", 0, "(0% of the quota)"},
	} {
		if out, status := holt(t, []string{m.URL}, strings.Fields(step.args)...); status != step.status || !strings.Contains(out, step.out) {
			t.Errorf("holt %s exited with status %d, want %d and %q:\n%s", step.args, status, step.status, step.out, out)
		}
	}
}

package ui

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

func TestTwoTabsStayLiveThroughARollingRestart(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SUPER": rootDigest(), "HOLT_REQUIRE_LOGIN": "true"}).Start()
	home := site{Member: c.Members[0], t: t, user: "root"}
	home.put("/app/mode", "initial")
	first := home.open("/app", Options{})
	first.Until("the first tab knows the members", knowsMembers)
	second := first.Tab(first.URL(), Options{})
	signInAs(second, "root")
	second.Until("the second tab knows the members", knowsMembers)
	tabs := []*Page{first, second}
	for i, m := range c.Members {
		do(tabs[i%2], page.BringToFront, struct{}{})
		for j, tab := range tabs { // A headless browser may treat every tab as visible.
			Eval[bool](tab, fmt.Sprintf(`Object.defineProperty(document, "hidden", {value: %t, configurable: true}),
				document.dispatchEvent(new Event("visibilitychange"))`, j != i%2))
		}
		m.Signal(syscall.SIGTERM)
		m.Exit(Patience)
		value := "written without " + m.Name
		site{Member: c.Members[(i+1)%3].Ready(), t: t, user: "root"}.put("/app/mode", value)
		for _, tab := range tabs {
			tab.See(value, "Live")
		}
		m.Start().Ready()
	}
}

// A hung member is not mistaken for an idle one, and the UI fails over.
func TestAMemberThatHangs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	at := c.Followers()[0]
	put(t, at, "/app/one", "before")
	p := chromium.Open(t, at.URL+"/ui/#/tree/app/one?open=/app", Options{})
	p.See("before", "Live")
	awaitMembers(p)
	at.Signal(syscall.SIGSTOP)
	put(t, c.Leader(), "/app/one", "after")
	awaitFailover(p, at.Name)
	p.See("after")
	at.Signal(syscall.SIGCONT)
}

// Without a quorum, the UI says that it is read-only and has no live updates. The delete dialog explains that writes
// are unavailable.
func TestAQuorumIsLost(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	at := c.Followers()[0]
	put(t, at, "/one", "before")
	p := chromium.Open(t, at.URL+"/ui/#/tree/one", Options{})
	p.See("before", "Live")
	for _, m := range c.Members {
		if m != at {
			m.Kill()
		}
	}
	p.See("No leader: read-only", "No live updates")
	p.AxeInBoth("no leader")
	p.Click("button", "Delete")
	d := p.Within("dialog", "Delete a znode")
	d.See("The cluster has no leader, so writes are unavailable.")
}

// A member that refuses plain reads still shows its last tree, which the page marks as possibly old. That holds for pages that are
// open and for those that are loaded during the outage, with and without an account.
func TestThePageShowsTheTreeWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := startClusterWithAnn(t)
	at := c.Members[0]
	put(t, at, "/app/one", "before")
	put(t, at, "/unopened/two", "first read in the outage")
	openPages := func(users []string) (pages []*Page) {
		for _, user := range users {
			p := chromium.Open(t, at.URL+"/ui/#/tree/app/one?open=/app", Options{})
			if user != "" {
				signInAs(p, user)
			}
			pages = append(pages, p)
		}
		return pages
	}
	both := []string{"", "ann"}
	early := openPages(harness.Size(both[:1], both))
	for _, p := range early {
		p.See("before", "Live")
	}
	for _, m := range c.Members[1:] {
		m.Kill()
	}
	harness.Eventually(t, Patience, "the member refuses a plain read", func() bool {
		return at.Status("/v1/znodes/app") == http.StatusServiceUnavailable
	})
	late := openPages(harness.Size(both[1:], both))
	for _, p := range append(late, early...) {
		p.Find("treeitem", "one")
		p.See("before", "No leader: read-only", "this may be out of date")
		p.Go(at.URL + "/ui/#/tree/unopened")
		p.See("first read in the outage", "this may be out of date")
	}
	early[0].Click("button", "More actions")
	early[0].Click("menuitem", "Export")
	if got := string(early[0].Downloaded(".ndjson")); !strings.Contains(got, "first read in the outage") {
		t.Errorf("the export is %s, want the member's last data", got)
	}
}

// startClusterWithAnn starts three members with the superuser root and the account ann. They do not require a login.
func startClusterWithAnn(t *testing.T) *harness.Cluster {
	t.Helper()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SUPER": rootDigest()}).Start()
	harness.Eventually(t, Patience, "the account is created", func() bool {
		status, _ := request(t, c.Members[0], "root", "secret-of-root", "PUT", "/v1/users/ann", `{"password":"secret-of-ann"}`)
		return status < http.StatusMultipleChoices
	})
	return c
}

// All members stop, and one starts before the others. Events reports no wipe, and lists no old change as a live one, neither in a
// tab that was open nor in one that is loaded from the waiting member. The tabs of a user share a stream.
func TestEventsReplayNothingAfterARestartOfAllMembers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startClusterWithAnn(t)
	at := c.Members[0]
	put(t, at, "/app/old", "x")
	url := at.URL + "/ui/#/events?path=/app"
	anonymous, ann := chromium.Open(t, url, Options{}), chromium.Open(t, url, Options{})
	signInAs(ann, "ann")
	for _, p := range []*Page{anonymous, ann} {
		p.See("0 events, 2 earlier changes.")
		p.Within("banner", "").See("Live")
	}
	for _, m := range c.Members {
		m.Kill()
	}
	at.Start().Listening()
	late := anonymous.Tab(url, Options{})
	late.See("Starting to follow /app")
	harness.Eventually(t, Patience, "the member has refused a stream", func() bool {
		return at.Sum(`holt_http_requests_total\{.*(?:"503".*watch|watch.*"503").*\}`) > 0
	})
	for _, m := range c.Members[1:] {
		m.Start()
	}
	pages := []*Page{anonymous, ann, late}
	for _, p := range pages {
		p.See("Following /app")
		p.Within("banner", "").See("Live")
	}
	put(t, at.Ready(), "/app/new", "x")
	for _, p := range pages {
		p.See("Created /app/new", "1 event, 2 earlier changes.")
		p.NotSee("may be missing")
	}
}

// A large directory is emptied, deleted and recreated while it is expanded and scrolled. The tree then shows only its
// new children.
func TestALargeDirectoryIsRecreated(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	const n = 20_000
	if err := Children(context.Background(), m.Client(), "/big", n); err != nil {
		t.Fatal(err)
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/big?open=/big", Options{})
	p.See("Live", "20,000")
	p.Click("treeitem", "big")
	p.Press("End")
	p.Find("treeitem", "c019999")
	for first := 0; first < n; first += 1000 {
		var ops []wire.Op
		for i := first; i < first+1000; i++ {
			ops = append(ops, wire.Op{Op: "delete", Path: fmt.Sprintf("/big/c%06d", i)})
		}
		if first == n-1000 {
			ops = append(ops, wire.Op{Op: "delete", Path: "/big"})
		}
		if _, err := m.Client().Txn(context.Background(), ops); err != nil {
			t.Fatal(err)
		}
	}
	p.Gone("treeitem", "big")
	p.See("Its last known value is shown")
	if err := Children(context.Background(), m.Client(), "/big", 3); err != nil {
		t.Fatal(err)
	}
	p.Find("treeitem", "big 3 children")
	p.NotSee("Its last known value is shown")
	p.Click("treeitem", "big")
	p.Press("ArrowRight", "End")
	p.Find("treeitem", "c000002")
	if names := strings.Join(p.Names("treeitem"), ","); strings.Contains(names, "c000003") || strings.Contains(names, "c019999") {
		t.Errorf("the rows are %s, want none of the deleted children", names)
	}
}

// During up to a thousand changes per second in expanded directories, the user can still navigate, pause and resume.
// Afterwards, the heap is at most 50 MiB and the UI shows the final state.
func TestAThousandChangesPerSecond(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/storm", "")
	if err := Children(context.Background(), m.Client(), "/storm/rows", 300); err != nil {
		t.Fatal(err)
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/storm/rows/c000002?open=/storm&open=/storm/rows", Options{})
	p.See("Live")
	p.Find("treeitem", "c000010")
	Eval[bool](p, `window.slowest = 0, window.last = performance.now(), setInterval(() => {
		let now = performance.now(); slowest = Math.max(slowest, now - last); last = now }, 10), true`)
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan int)
	go func() {
		n := 0
		pipeline := m.Client().Pipeline(context.Background())
		defer pipeline.Close()
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for ctx.Err() == nil || n < 3000 {
			for range 10 {
				data := fmt.Sprint(n)
				op := wire.Op{Op: "set", Path: fmt.Sprintf("/storm/rows/c%06d", n%30), Data: &data}
				if n%7 == 0 {
					op = wire.Op{Op: "create", Path: "/storm/rows/b", Data: &data, Mode: "persistent_sequential"}
				}
				if pipeline.Send(wire.PipelineLine{Op: op}) != nil {
					break
				}
				n++
			}
			for range 10 {
				if _, err := pipeline.Receive(); err != nil {
					break
				}
			}
			<-tick.C
		}
		done <- n
	}()
	p.Click("treeitem", "storm") // The writes are still running.
	p.See("storm persistent")
	p.Press("End", "Home", "PageDown")
	for range 5 {
		p.Option("Pause updates")
		p.See("changes waiting")
		p.Click("button", "Resume")
		p.See("Live")
	}
	stop()
	n := <-done
	p.Until("the busy directory is listed", fmt.Sprintf(`[...document.querySelectorAll('[role=treeitem]')].some(r => r.textContent.includes("%s"))`, "rows"))
	heap, slowest := p.Metric("JSHeapUsedSize"), Eval[float64](p, "slowest")
	t.Logf("%d writes, %.1f MiB of heap, longest stall of the page: %.0f ms", n, heap/(1<<20), slowest)
	if heap > 50<<20 {
		t.Errorf("the heap has %.1f MiB, want at most 50", heap/(1<<20))
	}
	if _, err := m.Client().Delete(context.Background(), "/storm/rows/c000001", client.Any()); err != nil {
		t.Fatal(err)
	}
	p.Go(m.URL + "/ui/#/tree/storm/rows/c000002?open=/storm&open=/storm/rows")
	p.Gone("treeitem", "c000001")
	_, _, body := m.Get("/v1/znodes/storm/rows/c000002")
	p.See(body)
}

// When the shared worker dies, the tab reports that it is reconnecting, becomes live again, and shows a later write.
func TestTheWorkerDies(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "before")
	p := chromium.Open(t, m.URL+"/ui/#/tree/one", Options{})
	p.See("before", "Live")
	Eval[bool](p, `window.said = "", new MutationObserver(() => { said += document.body.innerText }).observe(document.body, { childList: true, subtree: true, characterData: true }), true`)
	n := 0
	for _, info := range do(p, target.GetTargets, target.GetTargetsParams{Filter: target.Filter{{Type: "shared_worker"}}}).TargetInfos {
		if strings.HasPrefix(info.URL, m.URL) {
			n++
			bounded, end := context.WithTimeout(p.ctx, 5*time.Second) // The worker may exit before it responds.
			worker, leave := chromedp.NewContext(bounded, chromedp.WithTargetID(info.TargetID), chromedp.WithDetachOnCancel())
			_, _ = chromedp.Run(worker, chromedp.Evaluate[bool]("close(), true"))
			leave()
			end()
		}
	}
	if n != 1 {
		t.Fatalf("the page has %d shared workers, want 1", n)
	}
	put(t, m, "/one", "after")
	p.See("after", "Live")
	for _, wanted := range []string{"Reconnecting", "No live updates"} { // These may have appeared only briefly.
		if !Eval[bool](p, "said.includes("+quote(wanted)+")") {
			t.Errorf("after its shared worker died, the page never said %q", wanted)
		}
	}
}

// When the whole cluster dies, every view says that it is out of date, and none shows a state of health.
func TestNoViewShowsItsLastHealthAsCurrent(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	at := c.Members[0]
	put(t, at, "/app/key", "value")
	session := holdEphemerals(t, at, "/app/lock-0000000000")
	views := []struct{ route, online, offline string }{
		{"cluster", "All members are healthy", "The state of the members is unknown"},
		{"tree/app", "value", "No live updates"},
		{"sessions/" + session.Owner, "without a renewal it expires in", "it expires in unknown"},
		{"locks", ", as of", "Not refreshed since"},
		{"watches", "Member a serves", "Not refreshed since"},
		{"events", "Following /", "Disconnected."},
		{"access", "Policies", "Not refreshed since"},
		{"compare?a=/app&b=/app", "No differences", "Offline: as of"},
	}
	var pages []*Page
	for _, view := range views {
		p := chromium.Open(t, at.URL+"/ui/#/"+view.route, Options{})
		p.See(view.online, "Live")
		awaitMembers(p)
		pages = append(pages, p)
	}
	cluster := pages[0]
	cluster.Click("DisclosureTriangle", "Readiness of this member")
	cluster.See("The member is ready to serve requests.")
	for _, m := range c.Members {
		m.Kill()
	}
	for i, p := range pages {
		p.See("Offline: as of", "No member responds", views[i].offline)
		p.NotSee("healthy", "Nothing needs attention", "is the leader in", "is ready", "passing", "Continue on", "· Live")
	}
	cluster.See("The current findings are unknown.")
	cluster.Within("table", "Members").NotSee("ready", "leader")
	checkAppearance(cluster, "the overview of a dead cluster")
}

package ui

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// After a pause, each event shows the value that it wrote, even if that was replaced since. A large value shows only
// its size, an unreadable one is hidden, and markup is shown as text.
func TestEventsShowTheValuesOfEachTransaction(t *testing.T) {
	tier.Long(t)
	byMouseAndKeyboard(t, func(t *testing.T, o Options) {
		m := serveWithAccounts(t, harness.Env{"HOLT_UI_READ_ONLY": "true"})
		p := chromium.Open(t, m.URL+"/ui/#/events", o)
		p.See("Following / and below", "Live")

		// The pause makes the page read each value only after it has been replaced.
		p.Click("button", "Pause")
		send(t, m, "", "POST", "/v1/txn", `{"ops":[{"op":"create","path":"/a","data":"first"},{"op":"create","path":"/a ","data":`+quote(attack)+`}]}`)
		send(t, m, "root", "PUT", "/v1/znodes/secret?acl=group:pay:cdrwa", "hunter2")
		put(t, m, "/a", "second")
		put(t, m, "/a", strings.Repeat("x", 20<<10))
		deleteZnode(t, m, "/a")
		p.See("changes waiting.")
		p.NotSee("Created /a")
		p.Click("button", "Resume")
		holdEphemerals(t, m, "/worker")
		p.See("Created /a first Created /a␣ <", "Changed /a second zxid", "Changed /a 20 KiB zxid", "Deleted /a zxid", "Created /worker empty")
		p.NotSee("hunter2")
		checkNothingExecuted(p)
		checkAppearance(p, "events")
	})
}

// In the Events view, typing a path filters the list and its export, and Enter follows only that subtree. Events can
// also be filtered by type and cleared, and are recorded while another view is open.
func TestOnePathFieldFiltersAndFollowsEvents(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/events", Options{})
	action := func(item string) {
		p.Click("button", "More actions")
		p.Click("menuitem", item)
	}
	p.See("Following / and below")
	put(t, m, "/app/one", "1")
	put(t, m, "/app/one", "2")
	put(t, m, "/other", "3")
	p.See("Created /app/one", "Changed /app/one", "Created /other")
	p.Choose("Event type", "Changed")
	p.NotSee("Created /other")
	p.Choose("Event type", "All types")
	p.Fill("Path", "oth")
	p.NotSee("/app/one")
	action("Export")
	if got := string(p.Downloaded(".ndjson")); strings.Count(got, "\n") != 1 || !strings.Contains(got, `"path":"/other"`) {
		t.Errorf("the export is %s, want one line for /other", got)
	}

	p.Fill("Path", "/app")
	p.Press("Enter")
	p.See("Following /app and below")
	p.Fill("Path", "")
	put(t, m, "/elsewhere", "")
	put(t, m, "/app/two", "")
	p.See("Created /app/two")
	p.NotSee("/elsewhere")

	// Recording continues in other views.
	p.Click("link", "Cluster")
	put(t, m, "/app/three", "3")
	p.Click("link", "Events")
	p.See("Created /app/three 3")
	action("Stop following")
	action("Clear")
	p.See("Not following any path. 0 events")
}

// The Events view loads earlier changes and their values with one history request, and lists them below the live
// events. It starts at the team's subtree, because a team member cannot read the history of the root.
func TestEventsOpenWithTheRecentPast(t *testing.T) {
	t.Parallel()
	s := securedSite(t)
	s.put("/app/mode", "slow")
	s.put("/app/mode", "fast")
	send(t, s.Member, "root", "PUT", "/v1/znodes/secret", "hunter2")
	var historyReads, valueReads atomic.Int64
	release := make(chan struct{})
	b := startProxy(t, s.Member)
	b.intercept(func(_ http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if r.URL.Path == "/v1/znodes/app/mode" {
			valueReads.Add(1)
		}
		// If the stream reconnects and replays the live event, the view also reads its time, which is not recursive.
		if strings.HasPrefix(r.URL.Path, "/v1/history") && r.URL.Query().Has("recursive") {
			historyReads.Add(1)
			select {
			case <-release:
			case <-r.Context().Done():
			}
		}
		return false
	})
	p := chromium.Open(t, b.URL+"/ui/#/events", Options{})
	p.See("This cluster requires a login")
	// On a slow machine, the proxy may hold the request for longer than the page would wait.
	Eval[bool](p, `AbortSignal.timeout = () => new AbortController().signal, true`)
	signInAs(p, s.user)
	p.See("Following /app and below", "Live")
	s.put("/app/fresh", "new")
	p.See("Created /app/fresh new")
	close(release)
	p.See("Changed /app/mode fast", "Created /app/mode slow", "1 event, 3 earlier changes.")
	p.Until("a mark separates the live events from the past", `/fresh.*Live events since.*omits ephemeral znodes.*fast.*slow/s.test(document.querySelector(".transactions").innerText)`)
	p.NotSee("hunter2")
	if historyReads.Load() != 1 || valueReads.Load() != 0 {
		t.Errorf("the past took %d requests for the history and %d for values, want 1 and 0", historyReads.Load(), valueReads.Load())
	}
	checkAppearance(p, "events with their past")
}

// With HOLT_HISTORY_BYTES=0, the Events view shows no earlier changes, but still shows new ones.
func TestEventsOpenEmptyWithoutAHistory(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, harness.Env{"HOLT_HISTORY_BYTES": "0"})
	put(t, m, "/old", "")
	p := chromium.Open(t, m.URL+"/ui/#/events", Options{})
	p.See("Following / and below", "Changes appear here as they happen", "Live")
	put(t, m, "/new", "value")
	p.See("Created /new value")
	p.NotSee("/old", "history")
}

// The URL names the followed path again when the user returns to the view, so that a reload keeps it.
func TestEventsKeepTheFollowedPathInTheURL(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app", "")
	p := chromium.Open(t, m.URL+"/ui/#/events?path=/app", Options{})
	p.See("Following /app", "Live")
	put(t, m, "/app/one", "")
	p.See("1 event,")
	p.Click("link", "Locks")
	p.NotSee("Following /app")
	p.Click("link", "Events")
	p.Until("the URL names the path", `decodeURIComponent(location.hash).endsWith("path=/app")`)
	p.Go(m.URL + "/ui/#/events?path=/other")
	p.See("Now following /other", "0 events.") // Neither the note nor the event of /app counts.
}

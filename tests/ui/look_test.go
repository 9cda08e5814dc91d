package ui

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// openCurl expands the curl commands of the open dialog, or else those of the view.
func openCurl(p *Page) {
	p.t.Helper()
	p.Until("the curl commands are expanded", `{
		const drawer = document.querySelector("dialog[open] details:has(> .commands)") || document.querySelector("footer .curl")
		!!drawer && (drawer.open = true)
	}`)
}

// The curl drawer starts closed, and the browser remembers that the user has opened it.
func TestTheCurlDrawerStartsClosed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/watches", Options{})
	p.See("No session watches", "Equivalent curl commands")
	p.NotSee("/v1/watches")
	openCurl(p)
	p.Until("the choice is stored", `localStorage.getItem("holt.curl_drawer") === "open"`)
	p.Reload()
	p.See("/v1/watches")
}

// Several lists that cannot be refreshed share one warning above the view, which is removed when the user leaves them.
func TestAFailedRefreshIsReportedOnceAtTheTop(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/watches", Options{})
	p.See("No session watches", "serves 1 stream")
	awaitPreload(p)
	m.Kill()
	p.Until("both lists are marked", `document.querySelectorAll("main .outdated").length === 2`)
	p.Until("there is one warning above the view", `{
		const warnings = [...document.querySelectorAll(".notice")].filter((e) => e.textContent.includes("Not refreshed since"))
		warnings.length === 1 && warnings[0].getBoundingClientRect().bottom <= document.querySelector("main").getBoundingClientRect().top + 1
	}`)
	p.Click("link", "Events")
	p.NotSee("Not refreshed since")
}

// On a phone, the Sessions, Locks, Watches, Events, Cluster and Access views and a znode's Lock, ACL and Stat tabs are
// neither cut off nor scroll sideways. The tree still shows the mode and number of a deeply nested lock entry.
func TestEveryViewFitsAPhone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const lock = "/teams/payments/production/locks/nightly-settlement"
	m := serveWithAccounts(t, nil)
	send(t, m, "root", "PUT", "/v1/users/deploy-bot", `{"password":"secret-of-deploy-bot","groups":["payments","on-call"]}`)
	send(t, m, "root", "PUT", "/v1/policies/teams/search/production", `{"acl":[{"scheme":"group","id":"search","perms":"cdrwa"}]}`)
	joinLockQueue(t, m, "billing-6d4cf56db6-x7k2p", lock+"/_c_7c9e6679-7425-40de-944b-e07fc1f90ae7-__READ__")
	p := chromium.Open(t, m.URL+"/ui/", Options{Size: Phone})
	signInAs(p, "root")
	for _, view := range []struct{ route, text string }{
		{"sessions", lock}, {"locks", "read-write lock"}, {"watches", "No session watches"}, {"events", "Following /"}, {"cluster", "leader"},
		{"access", "deploy-bot"}, {"tree" + lock + "?tab=lock", "Holder"}, {"tree" + lock + "?tab=access", "Everyone"}, {"tree" + lock + "?tab=stat", "Data version"},
	} {
		p.Go(m.URL + "/ui/#/" + view.route)
		p.See(view.text)
		if cut := p.Overflowing(); cut != "" {
			t.Errorf("on a phone, the view %s overflows in %s, want it to fit", view.route, cut)
		}
	}
	p.Go(m.URL + "/ui/#/tree?open=/teams&open=/teams/payments&open=/teams/payments/production&open=/teams/payments/production/locks&open=" + lock)
	p.Reload()
	p.Until("the mode and the number of the lock entry are visible", `{
		const ends = document.querySelector(".trow .parts:has(.kept[data-text^=READ])")
		!!ends && ends.clientWidth > 0 && ends.scrollWidth <= ends.clientWidth + 1
	}`)
}

// The times left, a dead letter, a type and a gap in the history fit a phone and a wide window in both themes, and work
// with the keyboard alone.
func TestQueuesTypesAndGapsWorkInEveryLook(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	wide := Size{1400, 900}
	for name, o := range map[string]Options{
		"light-390": {Size: Phone}, "dark-390": {Size: Phone, Dark: true},
		"light-1400": {Size: wide}, "dark-1400": {Size: wide, Dark: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o.Keyboard = true
			s := site{Member: serve(t, harness.Env{"HOLT_HISTORY_BYTES": "1MiB"}), t: t}
			fillQueueAndHistory(s)
			p := s.open("/jobs", o)
			p.See("Running attempt 1 by web-1, ", " left", "Delayed for")
			checkAppearance(p, "the times left")

			p.Go(s.URL + "/ui/#/tree/failed")
			p.See("Dead letter:")
			checkAppearance(p, "a dead letter")
			p.Click("button", "Retry /failed/item-0000000000")
			p.Value("Queue", "/jobs")
			checkAppearance(p, "the retry of a dead letter")
			p.Click("button", "Retry")
			p.See("Moved /failed/item-0000000000 to /jobs.")

			p.Go(s.URL + "/ui/#/tree/app/port")
			p.See("No type, and read as: number.")
			moreAction(p, "Change the type")
			p.Choose("Type", "number")
			checkAppearance(p, "the choice of a type")
			p.Click("button", "Change")
			p.See("Type: number.")
			typed := s.mzxid("/app/port")

			p.Go(s.URL + "/ui/#/tree/app?tab=history")
			p.See("This list may be incomplete.", "The key gets the type number")
			checkAppearance(p, "a gap in the history")
			p.Click("button", "Undo this change, zxid "+typed)
			p.Within("dialog", "Undo a transaction").See("The key no longer has a type")
			checkAppearance(p, "the undo of a type")
		})
	}
}

// fillQueueAndHistory creates a dead letter, a running and a delayed job, a key, and a busy znode that overflows the history.
func fillQueueAndHistory(s site) {
	s.t.Helper()
	// claim adds a job and claims it. It returns the item's path with the token as a query.
	claim := func(job, worker string) string {
		s.send("POST", "/v1/queues/jobs", job)
		var c struct {
			Path  string
			Token int64 `json:"fencing_token"`
		}
		if err := json.Unmarshal([]byte(s.send("POST", "/v1/claims/jobs?ttl=30m", worker)), &c); err != nil {
			s.t.Fatal(err)
		}
		return fmt.Sprintf("%s?fencing_token=%d", c.Path, c.Token)
	}
	const reason = "the mail server at smtp.example.com:587 refused the connection after 3 attempts"
	s.send("DELETE", "/v1/queues"+claim("send the invoices", "web-2")+"&to=/failed", reason)
	claim("resize the images", "web-1")
	s.send("DELETE", "/v1/claims"+claim("write the report", "web-3")+"&delay=1h", "exit status 3")
	for i := range 30 {
		s.put("/app/checkpoint", fmt.Sprint(i, strings.Repeat("x", 50_000)))
	}
	s.put("/app/port", "80")
}

package ui

import (
	"fmt"
	"syscall"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// JavaScript expressions about the page's member.
const (
	shownMember  = `document.querySelector("header .member").textContent`
	knowsMembers = `performance.getEntriesByType("resource").some((r) => r.name.includes("/v1/diagnosis"))`
)

func currentMember(t *testing.T, c *harness.Cluster, name string) *harness.Member {
	t.Helper()
	for _, m := range c.Members {
		if m.Name == name {
			return m
		}
	}
	t.Fatalf("the page names the member %q, want one of the cluster", name)
	return nil
}

// anyBrowser has the gestures that the tests can make in every browser. visitor describes them.
type anyBrowser interface {
	open(url string)
	click(name string)
	replaceText(text string)
	see(text string)
	await(expression string) any
}

// chromiumVisitor makes those gestures in Chromium.
type chromiumVisitor struct{ *Page }

func (v chromiumVisitor) open(url string) { v.Go(url) }
func (v chromiumVisitor) see(text string) { v.See(text) }

func (v chromiumVisitor) click(name string) { v.Click("button menuitem", name) }

func (v chromiumVisitor) replaceText(text string) {
	v.Press("Control+a")
	v.Type(text)
}

func (v chromiumVisitor) await(expression string) any {
	v.Until(expression, "!!(window.awaited = ("+expression+"))")
	return Eval[any](v.Page, "window.awaited")
}

// failureMoment says how far a write has come when its member dies.
type failureMoment string

const (
	beforeTheRequest  failureMoment = "before the request"
	beforeTheCommit   failureMoment = "before the commit"
	beforeTheResponse failureMoment = "before the response"
)

// holdNextWrite is a script that sets window.isHeld at the next write, and delays it until window.release is called. If its argument
// is true, the write is applied first, and its response is then lost.
const holdNextWrite = `((isApplied) => {
	const send = window.fetch.bind(window)
	const released = new Promise((resolve) => { window.release = resolve })
	window.isHeld = false
	window.fetch = async (url, init) => {
		if (!new Headers(init.headers).has("Idempotency-Key")) return send(url, init)
		window.fetch = send
		if (isApplied) await send(url, init)
		window.isHeld = true
		await released
		if (isApplied) throw new TypeError("the connection broke")
		return send(url, init)
	}
	return true
})`

// The page's member is the leader, and dies in the middle of a move, and again in the middle of an undo. Each is applied atomically
// and once, and the page says so.
func TestAFailoverDuringAMoveAndAnUndoInChromiumAndOtherBrowsers(t *testing.T) {
	tier.Long(t)
	for name, start := range map[string]func(*testing.T) anyBrowser{
		"Chromium": func(t *testing.T) anyBrowser { return chromiumVisitor{chromium.Open(t, serveHTML(t, ""), Options{})} },
		"Firefox":  func(t *testing.T) anyBrowser { return visitor{t, startFirefox(t)} },
	} {
		t.Run(name, func(t *testing.T) {
			c := bin.NewCluster(t, 3, nil).Start()
			v := start(t)
			for i, moment := range []failureMoment{beforeTheRequest, beforeTheCommit, beforeTheResponse} {
				t.Logf("the member dies %s", moment)
				moveAndUndo(t, c, v, fmt.Sprint("/app", i), moment)
			}
		})
	}
}

func moveAndUndo(t *testing.T, c *harness.Cluster, v anyBrowser, root string, moment failureMoment) {
	wantDocument := func(want string) {
		t.Helper()
		harness.EventuallyObserved(t, Patience, root+" is "+want, func() (any, bool) {
			_, _, got := c.Leader().Get("/v1/documents" + root + "?consistency=linearizable")
			return got, got == want+"\n"
		})
	}
	put(t, c.Leader(), root+"/kept", "yes")
	put(t, c.Leader(), root+"/old/host", "db")
	put(t, c.Leader(), root+"/old/pool/size", "8")
	v.open(c.Leader().URL + "/ui/?" + root + "#/tree" + root + "/old") // The query makes the browser load the page again.
	v.see("Live")
	v.see("pool")
	v.await(knowsMembers)

	v.click("More actions")
	v.click("Move")
	v.see("4 znodes with")
	v.replaceText(root + "/new")
	killLeaderDuring(t, c, v, moment, "Move")
	v.see(root + "/old was moved to " + root + "/new.")
	wantDocument(`{"kept":"yes","new":{"host":"db","pool":{"size":8}}}`)

	v.await(`location.hash.includes("/new")`)
	v.see("pool")
	v.click("Delete")
	v.see("Type new to delete")
	v.await(`document.querySelector("dialog input").focus() || true`)
	v.replaceText("new")
	v.click("Delete")
	v.see(root + "/new and all descendants deleted.")
	wantDocument(`{"kept":"yes"}`)
	v.click("Undo…")
	killLeaderDuring(t, c, v, moment, "Undo")
	v.see("4 znodes restored")
	wantDocument(`{"kept":"yes","new":{"host":"db","pool":{"size":8}}}`)
}

// killLeaderDuring makes the page's member the leader, clicks a button, and kills that member during the button's write. It starts
// the member again once the page has left it.
func killLeaderDuring(t *testing.T, c *harness.Cluster, v anyBrowser, moment failureMoment, button string) {
	t.Helper()
	leader := currentMember(t, c, fmt.Sprint(v.await(shownMember)))
	harness.EventuallyObserved(t, Patience, leader.Name+" is the leader", func() (any, bool) {
		_, err := leader.Client().Transfer(t.Context(), leader.Name)
		return err, c.Leader() == leader
	})
	followers := c.Followers()
	v.await(fmt.Sprintf("%s(%t)", holdNextWrite, moment == beforeTheResponse))
	v.click(button)
	v.await("window.isHeld")
	if moment == beforeTheCommit {
		lastIndex := leader.Metric("holt_raft_last_index")
		for _, m := range followers {
			m.Signal(syscall.SIGSTOP)
		}
		v.await("window.release() || true")
		harness.Eventually(t, Patience, "the leader has appended the write, or lost its lease first", func() bool {
			return leader.Metric("holt_raft_last_index") > lastIndex || leader.Metric("holt_raft_is_leader") == 0
		})
	}
	leader.Kill()
	for _, m := range followers {
		m.Signal(syscall.SIGCONT)
	}
	v.await("window.release() || true")
	v.await(shownMember + " !== " + quote(leader.Name))
	leader.Start().Ready()
}

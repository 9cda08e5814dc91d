package ui

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

// Another client's update, create and delete appear without a reload, and the tree labels the updated and created rows
// as "changed" and "new".
func TestChangesByOtherClientsAreShown(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/one", "old")
	ann := chromium.Open(t, m.URL+"/ui/#/tree/app/one?open=/app", Options{})
	bob := chromium.Open(t, m.URL+"/ui/#/tree/app?open=/app", Options{})
	ann.See("old", "Live")
	ann.AwaitZnode()
	bob.Find("treeitem", "one")

	recordRowLabels(ann)
	recordRowLabels(bob)
	put(t, m, "/app/one", "new")
	ann.See("new")
	awaitRowLabel(ann, "/app/one ● changed")
	awaitRowLabel(bob, "/app/one ● changed")

	// A change that one user makes in the UI reaches the other.
	bob.Click("button", "Create child")
	d := bob.Within("dialog", "Create a znode")
	d.Fill("Name", "two")
	d.Click("button", "Create")
	awaitRowLabel(ann, "/app/two ● new")
	ann.Find("treeitem", "app 2 children")
	if _, err := m.Client().DeleteTree(context.Background(), "/app", client.Any()); err != nil {
		t.Fatal(err)
	}
	ann.Gone("treeitem", "app")
	ann.See("Its last known value is shown")
}

// While updates are paused, a new znode is counted as a waiting change but not shown. It appears when the user resumes.
func TestTheLiveViewIsPaused(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/one", "")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app?open=/app", Options{})
	p.See("Live")
	p.Find("treeitem", "one")
	p.Option("Pause updates")
	p.See("Paused: 0 changes waiting")
	p.AxeInBoth("paused")
	put(t, m, "/app/two", "")
	p.See("Paused: 1 change waiting")
	if p.Has("treeitem", "two") {
		t.Error("a znode that was created during the pause is already shown")
	}
	recordRowLabels(p)
	p.Press("p") // This shortcut resumes the updates.
	p.See("Live")
	awaitRowLabel(p, "/app/two ● new")
}

// Seven tabs of a browser share one event stream. When the first tab leaves the UI, the stream still delivers changes,
// and it ends when the last tab leaves.
func TestTabsShareOneStream(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/one", "")
	streams := func() float64 { return m.Metric("holt_streams") }
	p := chromium.Open(t, m.URL+"/ui/#/tree/app?open=/app", Options{})
	p.See("Live")
	var tabs []*Page
	for range 6 { // Seven tabs exceed a browser's six connections to one host.
		tab := p.Tab(m.URL+"/ui/#/tree/app?open=/app", Options{})
		tab.See("Live")
		tab.Find("treeitem", "one")
		tabs = append(tabs, tab)
	}
	one := func() bool { return streams() == 1 } // There are briefly two while a stream is replaced.
	harness.Eventually(t, Patience, "all tabs share one stream", one)
	put(t, m, "/app/two", "")
	for _, tab := range tabs {
		tab.Find("treeitem", "two")
	}
	p.Go("about:blank")
	put(t, m, "/app/three", "")
	tabs[0].Find("treeitem", "three")
	harness.Eventually(t, Patience, "the remaining tabs share one stream", one)
	for _, tab := range tabs {
		tab.Go("about:blank")
	}
	harness.Eventually(t, Patience, "the stream ends with the last tab", func() bool { return streams() == 0 })
}

// awaitMembers waits until the UI has fetched the members to which it can fail over.
func awaitMembers(p *Page) {
	p.t.Helper()
	p.Until("the page knows the members", `performance.getEntriesByType("resource").some(r => r.name.includes("/v1/cluster") && r.responseEnd > 0)`)
}

// awaitFailover waits until the UI has failed over to another member.
func awaitFailover(p *Page, gone string) {
	p.t.Helper()
	p.Until("a member other than "+gone+" responds", `document.querySelector("header .member").textContent !== `+quote(gone))
	p.See("Live")
}

// When its member is killed, the UI fails over, keeps the view and the typed text, and misses no change.
func TestAnotherMemberTakesOver(t *testing.T) { eachVariant(t, onDesktop, anotherMemberTakesOver) }

func anotherMemberTakesOver(t *testing.T, o Options) {
	c := bin.NewCluster(t, 3, nil).Start()
	at, other := c.Members[0], c.Members[1]
	put(t, other, "/app/one", "before")
	p := chromium.Open(t, at.URL+"/ui/#/tree/app/one?open=/app", o)
	p.See("before", "Live")
	p.Click("button", "Edit")
	p.Fill("Data of /app/one", "typed before it died")
	awaitMembers(p)
	awaitPreload(p)
	at.Kill()
	put(t, other, "/app/during", "")
	awaitFailover(p, "a")
	// This notice may come one poll after the failover. It moves the view down, so a click at that moment would miss.
	p.See("a is unreachable")
	checkAppearance(p, "after another took over")
	p.Value("Data of /app/one", "typed before it died")
	p.Press("Control+s")
	p.Within("dialog", "Save changes?").Click("button", "Save")
	p.See("Saved: version 1 of ")
	put(t, other, "/app/later", "")
	p.Focused("button", "Edit")
	toTree(p)
	p.Find("treeitem", "during")
	p.Find("treeitem", "later")
	p.Click("link", "Sessions")
	p.See("No sessions")
}

// While its only member is down, the UI says that it is offline and keeps its data. It recovers after a restart.
func TestTheUIIsOfflineWhileItsMemberIsDown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/one", "data")
	p := chromium.Open(t, m.URL+"/ui/#/tree/one", Options{})
	p.See("data", "Live")
	awaitPreload(p)
	m.Kill()
	p.See("Offline: as of")
	p.AxeInBoth("offline")
	p.See("data", "No live updates")
	p.Click("link", "Sessions")
	p.See("The server is not responding.")
	p.AxeInBoth("a view that cannot be read")
	m.Start().Ready()
	p.See("Live", "No sessions, as of")
}

// While the UI's member is down, more changes occur than the event buffer holds. When the member returns, the UI reads
// its data again, and shows the update and the delete that it missed.
func TestTheUIReloadsAfterMissingTooManyEvents(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	at, other := c.Members[0], c.Members[1]
	put(t, other, "/app/one", "before")
	put(t, other, "/app/two", "")
	put(t, other, "/counter", "")
	p := chromium.Open(t, at.URL+"/ui/#/tree/app/one?open=/app", Options{})
	p.See("before", "Live")
	p.Find("treeitem", "two")
	Eval[bool](p, `window.fetch = (real => (url, ask) => String(url).startsWith(location.origin) ? real(url, ask) : Promise.reject(new TypeError("no way there")))(fetch), true`)
	at.Kill() // The script above prevents a failover.
	put(t, other, "/app/one", "after")
	if _, err := other.Client().Delete(context.Background(), "/app/two", client.Any()); err != nil {
		t.Fatal(err)
	}
	setRepeatedly(t, other, "/counter", 110_000)
	at.Start().Ready()
	p.See("after")
	awaitZxid(p, "110")
	p.Gone("treeitem", "two")
}

// setRepeatedly sets a znode's data the given number of times.
func setRepeatedly(t *testing.T, m *harness.Member, path string, n int) {
	t.Helper()
	pipeline := m.Client().Pipeline(context.Background())
	defer pipeline.Close()
	go func() {
		for i := range n {
			data := strconv.Itoa(i)
			if pipeline.Send(wire.PipelineLine{Op: wire.Op{Op: "set", Path: path, Data: &data}}) != nil {
				return // Receive reports the same error.
			}
		}
		pipeline.CloseSend()
	}()
	for i := range n {
		if _, err := pipeline.Receive(); err != nil {
			t.Fatalf("the pipeline failed after %d of %d writes: %v", i, n, err)
		}
	}
}

// After 1,000 consecutive writes and a delete, the UI shows the final value and the remaining children.
func TestManyChanges(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	if err := Children(context.Background(), m.Client(), "/busy", 500); err != nil {
		t.Fatal(err)
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/busy/c000003?open=/busy", Options{})
	p.See("Live")
	p.Find("treeitem", "c000010")
	c := m.Client()
	begun := time.Now()
	for i := range 1000 {
		if _, err := c.Put(context.Background(), fmt.Sprintf("/busy/c%06d", i%20), fmt.Appendf(nil, "round %d", i), client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Delete(context.Background(), "/busy/c000015", client.Any()); err != nil {
		t.Fatal(err)
	}
	t.Logf("1,000 writes in %v", time.Since(begun).Round(time.Millisecond))
	p.See("round 983")
	p.Gone("treeitem", "c000015")
	p.Find("treeitem", "busy 499 children")
}

// When its member is wiped and restarted at the same address, the UI replaces the old tree with the new one and follows
// the lower zxid. The open znode is shown as deleted, with its last known value.
func TestAnotherClusterAtTheSameAddress(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	for i := range 20 {
		put(t, m, fmt.Sprintf("/old%02d", i), "of the first")
	}
	p := chromium.Open(t, m.URL+"/ui/#/tree/old03", Options{})
	p.See("of the first")
	awaitZxid(p, "20")
	m.Kill()
	if err := os.RemoveAll(m.Dir); err != nil {
		t.Fatal(err)
	}
	m.Start().Ready()
	put(t, m, "/new", "of the second")
	p.Find("treeitem", "new")
	p.Gone("treeitem", "old00")
	p.See("Its last known value is shown")
	awaitZxid(p, "1")
	p.Click("treeitem", "new")
	p.See("of the second")
}

// Reloading the page with unsaved changes asks for confirmation. Cancelling keeps the text, and confirming discards it.
func TestAReloadIsGuarded(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/config", "old")
	p := chromium.Open(t, m.URL+"/ui/#/tree/config", Options{})
	p.Click("button", "Edit")
	p.Fill("Data of /config", "new")
	p.Answer(false)
	Eval[bool](p, "setTimeout(() => location.reload()), true")
	p.Asked(1)
	p.Value("Data of /config", "new")
	p.Answer(true)
	Eval[bool](p, "setTimeout(() => location.reload()), true")
	p.Asked(2)
	p.Find("button", "Edit")
	p.See("old")
}

// The UI's own session holds ephemeral znodes while the page is open, and can be inspected and closed.
func TestThePagesOwnSession(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app", "")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app?open=/app", Options{})
	p.Click("button", "Create child")
	d := p.Within("dialog", "Create a znode")
	d.Fill("Name", "me")
	d.Choose("Mode", "ephemeral")
	d.Click("button", "Create")
	p.Find("treeitem", "me ephemeral")
	p.Click("button", "Session s")
	p.AxeInBoth("the page's own session")
	p.Within("dialog", "Session s").Click("link", "Show the session")
	p.See("1 ephemeral znode", "/app/me")
	p.Click("button", "Session s")
	p.Within("dialog", "Session s").Click("button", "Close the session")
	p.Gone("dialog", "Session")
	p.Gone("button", "Session")
	p.Click("link", "Tree")
	p.Find("treeitem", "app")
	p.Gone("treeitem", "me")
}

// When its member is wiped and restarted, and the open znode is created again, the UI shows the new value and is live
// without a reload.
func TestTheUIRecoversWhenTheClusterIsWiped(t *testing.T) {
	tier.Long(t)
	eachVariant(t, onPhone, func(t *testing.T, o Options) {
		m := bin.NewMember(t, "a").Start().Ready()
		for range 10 {
			put(t, m, "/app/one", "before")
		}
		p := chromium.Open(t, m.URL+"/ui/#/tree/app/one?open=/app", o)
		p.See("before", "Live")
		awaitPreload(p)
		m.Kill()
		if err := os.RemoveAll(m.Dir); err != nil {
			t.Fatal(err)
		}
		put(t, m.Start().Ready(), "/app/one", "after the wipe")
		p.See("after the wipe", "Live")
	})
}

package ui

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// joinLockQueue opens a named session that joins the queue of a lock, as a ZooKeeper client would.
func joinLockQueue(t *testing.T, m *harness.Member, name, entryPrefix string) *client.Session {
	t.Helper()
	s, err := m.Client().OpenNamedSession(t.Context(), name, 5*time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Leave)
	if _, err := s.Client().CreateAs(t.Context(), entryPrefix, []byte("pid 4711"), client.Making{Mode: client.EphemeralSequential, Parents: true}); err != nil {
		t.Fatal(err)
	}
	return s
}

// awaitTable waits until the rows of the table start with the given texts.
func awaitTable(p *Page, want ...string) {
	p.t.Helper()
	p.until("the rows begin with "+strings.Join(want, "; "), func() (bool, string) {
		got := Eval[[]string](p, `[...document.querySelectorAll("main tbody tr")].map(r => r.innerText.replace(/\s+/g, " ").trim())`)
		return slices.EqualFunc(got, want, strings.HasPrefix), strings.Join(got, "; ")
	})
}

// The UI shows the holder and the waiters of a lock in order, and updates them when the holder leaves. They link to the
// Sessions view, which can be sorted by name and filtered by lock.
func TestLockHoldersAndTheirSessionsAreShown(t *testing.T) {
	eachVariant(t, zoomedWithKeyboard, func(t *testing.T, o Options) {
		const id = "7c9e6679-7425-40de-944b-e07fc1f90ae7-lock-"
		m := serve(t, nil)
		holder := joinLockQueue(t, m, "web-2", "/deploy/z"+id)
		joinLockQueue(t, m, "billing-in-a-pod-with-a-long-name-6d4cf56db6-x7k2p", "/deploy/m"+id)
		joinLockQueue(t, m, "web-1", "/deploy/a"+id)
		p := chromium.Open(t, m.URL+"/ui/#/tree?open=/deploy", o)
		awaitRows(p, "/ 1 child", "deploy 3 children", "z"+id+"0000000000 ephemeral, owner s1", "m"+id+"0000000001 ephemeral, owner s3", "a"+id+"0000000002 ephemeral, owner s5")
		p.Until("the end of a name and its mark are seen", `{
			const ends = document.querySelector(".trow .parts"), row = ends.closest(".trow")
			ends.scrollWidth <= ends.clientWidth + 1 && row.querySelector("a.mark").getBoundingClientRect().right < row.getBoundingClientRect().right
		}`)
		checkAppearance(p, "a lock in the tree")
		p.Click("treeitem", "deploy")
		p.Click("tab", "Lock")
		awaitTable(p, "Holder s1 127.0.0.1 web-2", "Next s3", "Waiting, no. 2 s5")
		p.See("1 holding, 2 waiting.", "billing-in-a-pod-with-a-long-name-6d4cf56db6-x7k2p", "pid 4711")
		p.Until("each entry shows its age", `document.querySelectorAll("main tbody time").length === 3`)
		checkAppearance(p, "a queue")
		if err := holder.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		awaitTable(p, "Holder s3", "Next s5")

		joinLockQueue(t, m, "api", "/backup/-lock-")
		p.Within("table", "Lock queue").Click("link", "s5")
		p.See("Session s5", " from 127.", "1 ephemeral znode")
		p.Click("button", "Hide")
		p.NotSee("Session s5")
		awaitTable(p, "s3 billing", "s5 web-1 127.", "s8 api")
		checkAppearance(p, "named sessions")
		p.Choose("Sort by", "Name")
		awaitTable(p, "s8", "s3", "s5")
		p.Fill("Filter", "/BACKUP")
		awaitTable(p, "s8")
		p.Reload()
		p.Value("Filter", "/BACKUP")
		p.Click("link", "/backup")
		awaitTable(p, "Holder s8")
	})
}

// The Locks view lists locks and elections with their holders and waiters, and updates when a holder leaves. It can be
// filtered by path, keeps the filter after a reload, and links to the sessions and znodes.
func TestTheLocksView(t *testing.T) {
	tier.Long(t)
	eachVariant(t, onPhone, func(t *testing.T, o Options) {
		const long = "/teams/payments/production/eu-central/locks/nightly-settlement-report"
		m := serve(t, nil)
		holder := joinLockQueue(t, m, "web-1", long+"/_c_1-lock-")
		waiter := joinLockQueue(t, m, "web-2", long+"/_c_2-lock-")
		leader := joinLockQueue(t, m, "<b>scheduler", "/leader/_c_3-latch-")
		p := chromium.Open(t, m.URL+"/ui/#/locks", o)
		awaitTable(p, "/leader election "+leader.Owner+" <b>scheduler", long+" lock "+holder.Owner+" web-1")
		p.See(waiter.Owner+" web-2", "pid 4711")
		p.Until("no name is cut", `!document.querySelector("main .short") && [...document.querySelectorAll("main .scroll")].every((e) => e.scrollWidth <= e.clientWidth + 1)`)
		checkAppearance(p, "all locks")
		if err := holder.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		p.Fill("Filter by path", "SETTLE")
		awaitTable(p, long+" lock "+waiter.Owner+" web-2")
		p.Reload()
		p.Value("Filter by path", "SETTLE")
		p.Click("link", waiter.Owner)
		p.See("Session "+waiter.Owner, "1 held lock")
		p.Back()
		p.See("1 lock, as of")
		p.Click("link", long)
		awaitTable(p, "Holder "+waiter.Owner)
	})
}

// The Lock tab appears once a znode has a lock entry as a child. For other znodes, "Show lock queue" in the menu
// reports that there are no holders or waiters.
func TestOnlyALockHasTheLockTab(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/app/config", "plain")
	p := chromium.Open(t, m.URL+"/ui/#/tree/app", Options{})
	awaitTable(p, "config plain")
	p.Gone("tab", "Lock")
	joinLockQueue(t, m, "solr", "/app/72057594037927936-core_node3-n_")
	p.Click("tab", "Lock")
	awaitTable(p, "Holder")
	p.Click("tab", "Stat")
	p.Reload()
	p.Find("tab", "Lock")

	p.Go(m.URL + "/ui/#/tree/app/config")
	p.See("plain")
	p.Gone("tab", "Lock")
	p.Click("tab", "ACL")
	p.Press("ArrowRight")
	p.Focused("tab", "Data")
	moreAction(p, "Show lock queue")
	p.See("no lock holders or waiters")
}

// The filter of the Sessions view and the URL of a session both accept a session ID in ZooKeeper's hexadecimal form.
// Where the session's watches are unknown, the view says so instead of showing "0 watches".
func TestASessionIsFoundByItsHexadecimalID(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	for range 6 { // The sessions are s1, s3 and so on, up to s11.
		joinLockQueue(t, m, "zookeeper", "/deploy/lock-")
	}
	p := chromium.Open(t, m.URL+"/ui/#/sessions", Options{})
	for id, row := range map[string]string{"0x1": "s1 ", "0xb": "s11 ", "0X0000000000000009": "s9 "} {
		p.Fill("Filter", id)
		awaitTable(p, row)
	}
	p.Go(m.URL + "/ui/#/sessions/0xb")
	p.See("Session s11", "Only the member that it is connected to can list its watches.")
	p.NotSee("0 watches")
}

// The table of a znode's descendants shows lock holders, leaders, waiters and service instances. Elections, services
// and queues have no "Edit as YAML" button, and the delete dialog warns about live sessions.
func TestAnOutlineShowsHoldersWaitersAndInstances(t *testing.T) {
	eachVariant(t, onPhone, func(t *testing.T, o Options) {
		s := securedSite(t)
		c, err := client.New(client.Config{Endpoints: []string{s.URL}, User: s.user, Password: "secret-of-" + s.user})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		var sessions []*client.Session
		for i, prefix := range []string{"z", "m", "a"} {
			session, err := c.OpenNamedSession(t.Context(), fmt.Sprint("web-", i+1), 5*time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(session.Leave)
			sessions = append(sessions, session)
			for path, data := range map[string]string{
				"/app/leader/_c_" + prefix + "-latch-":                                  "",
				"/app/rw/" + prefix + []string{"__rlock__", "__rlock__", "__lock__"}[i]: "",
				"/app/api/" + prefix: fmt.Sprintf(`{"name":"checkout","zone":"eu-central","host":"10.0.1.%d","port":8080}`, i+1),
			} {
				making := client.Making{Mode: client.EphemeralSequential, Parents: true}
				if _, err := session.Client().CreateAs(t.Context(), path, []byte(data), making); err != nil {
					t.Fatal(err)
				}
			}
		}
		p := s.open("/app", o)
		p.See("3 live ephemerals.", "Election: led by web-1. Next: web-2, then 1 more.", "Read-write lock: held by web-1, web-2. Next: web-3.")
		p.Find("button", "Edit as YAML")
		p.Until("each instance is marked, and its whole value is visible", `{
			const rows = [...document.querySelectorAll(".children tbody tr")].filter((row) => row.textContent.includes("10.0.1."))
			const fits = (e) => e.scrollWidth <= e.clientWidth && e.scrollHeight <= e.clientHeight + 1
			rows.length === 3 && rows.every((row) => row.querySelector(".mark").checkVisibility() && (innerWidth > 600 || fits(row.querySelector(".preview"))))
		}`)
		checkAppearance(p, "coordination in an outline")

		p.Click("link", "leader")
		awaitTable(p, "Leader _c_z", "Next _c_m", "Waiting 2 _c_a")
		p.See("web-1 " + sessions[0].Owner)
		p.Gone("button", "Edit as YAML")
		checkAppearance(p, "an election")
		if err := sessions[0].Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		awaitTable(p, "Leader _c_m", "Next _c_a")
		p.See("Election: led by web-2. Next: web-3.")

		s.send("POST", "/v1/queues/app/jobs", "sweep")
		for path, headline := range map[string]string{"/app/api": "2 live ephemerals.", "/app/jobs": "Queue: 1 ready"} {
			p.Go(s.URL + "/ui/#/tree" + path)
			p.See(headline)
			p.Gone("button", "Edit as YAML")
		}
		p.Go(s.URL + "/ui/#/tree/app")
		p.Find("button", "Edit as YAML")
		p.Within("group", "Actions").Click("button", "Delete")
		p.See("This deletes 6 ephemeral znodes of 2 live sessions.")
		p.Until("the word to type is marked", `document.querySelector("dialog label kbd").textContent === "app"`)
		checkAppearance(p, "deleting ephemerals")
	})
}

// The start page shows lock holders and live ephemeral znodes, but no nested configuration values. It sends no request
// for an individual lock.
func TestTheStartPageShowsLeadersAndInstancesWithoutARequestForEachLock(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	const locks = 12
	for i := range locks {
		joinLockQueue(t, m, fmt.Sprint("master-", i), fmt.Sprintf("/shard-%d/lock-", i))
	}
	holdEphemerals(t, m, "/workers/w1", "/workers/w2")
	put(t, m, "/config/password", "hunter2")
	p := chromium.Open(t, m.URL+"/ui/", Options{})
	p.See("shard-11 Lock: held by master-11 (pid 4711).", "workers 2 live ephemerals.", "w2 empty")
	p.NotSee("hunter2")
	if n := Eval[int](p, `performance.getEntriesByType("resource").filter((r) => r.name.includes("shard-")).length`); n > 0 {
		t.Errorf("%d requests name one of the locks, want none", n)
	}

	holdEphemerals(t, m, "/late/first")
	p.See("late 1 live ephemeral.", "first empty")

	const host = "ip-10-0-1-23.eu-central-1.compute.internal"
	joinLockQueue(t, m, host+":29547 backup.sh", "/nightly/lock-")
	joinLockQueue(t, m, host+":1202 backup.sh", "/nightly/lock-")
	p.Until("a folded lock shows its next waiter in full", `[...document.querySelectorAll(".children td > small")]
		.some((e) => e.textContent.includes("Next:") && e.scrollWidth <= e.clientWidth)`)
}

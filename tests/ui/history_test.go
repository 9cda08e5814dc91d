package ui

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// unrestoredFields matches the fields of an export that a restore changes: the stat, and the sequence counter, which
// also counts the recreated children.
var unrestoredFields = regexp.MustCompile(`"stat":\{[^}]*\}|"created":\d+`)

// After one user deletes a subtree, a second user sees in the UI who deleted it. The second user previews a restore in
// the parent's History tab, and restores the subtree with its data and ACLs.
func TestRestoreADeletedSubtree(t *testing.T) {
	t.Parallel()
	znodes, transactions := 50, "This is one atomic transaction."
	if harness.Long() {
		znodes, transactions = 5000, "transactions, so it is not atomic."
	}
	m := serveWithAccounts(t, nil)
	send(t, m, "root", "PUT", "/v1/users/bob", `{"password":"secret-of-bob","groups":["pay"]}`)
	send(t, m, "root", "PUT", "/v1/users/ann", `{"password":"secret-of-ann","groups":["pay"]}`)
	send(t, m, "ann", "PUT", "/v1/znodes/shop/orders?parents=true", "all orders")
	var ops []string
	for i := 1; i < znodes; i++ {
		ops = append(ops, fmt.Sprintf(`{"op":"create","path":"/shop/orders/n%04d","data":"order %d","acl":[{"scheme":"group","id":"pay","perms":"cdrwa"}]}`, i, i))
		if len(ops) == 1000 || i == znodes-1 {
			send(t, m, "ann", "POST", "/v1/txn", `{"ops":[`+strings.Join(ops, ",")+`]}`)
			ops = nil
		}
	}
	export := func() string {
		var kept []string
		for line := range strings.Lines(send(t, m, "root", "GET", "/v1/tree/shop/orders?include=data,acl", "")) {
			kept = append(kept, unrestoredFields.ReplaceAllString(line, ""))
		}
		return strings.Join(kept, "")
	}
	before := export()
	if n := strings.Count(before, `"id":"pay"`); n != znodes-1 {
		t.Fatalf("the export has %d ACLs, want %d", n, znodes-1)
	}

	p := chromium.Open(t, m.URL+"/ui/#/tree/shop/orders", Options{})
	signInAs(p, "bob")
	p.See("all orders", "by ann from 127.")
	p.Within("group", "Actions").Click("button", "Delete")
	d := p.Within("dialog", "Delete a znode")
	d.Fill("Type orders to delete", "orders")
	d.Click("button", "Delete")
	p.See("/shop/orders and all descendants deleted.")

	p = chromium.Open(t, m.URL+"/ui/#/tree/shop/orders/n0001", Options{})
	signInAs(p, "ann")
	p.See("Deleted by bob from 127.", "Its ancestor /shop/orders is missing too")
	p.Go(m.URL + "/ui/#/tree/shop/orders")
	p.Find("button", "Restore…")
	p.AxeInBoth("a deleted znode")
	p.Go(m.URL + "/ui/#/tree/shop?tab=history")
	p.Within("list", "Recently deleted children").See("orders was deleted", "by bob from 127.")
	p.AxeInBoth("deleted children")
	p.Click("button", "Restore orders")
	d = p.Within("dialog", "Restore a znode")
	d.See(" znodes created, 0 updated, 0 deleted.", transactions, "Create /shop/orders/n0001", "+ all orders")
	p.AxeInBoth("the preview of a restore")
	if status := m.Status("/v1/znodes/shop/orders"); status != http.StatusNotFound {
		t.Errorf("after the preview, the status of the deleted znode is %d, want 404", status)
	}
	d.Click("button", "Restore")
	p.See("/shop/orders is back to its state")
	p.NotSee("Recently deleted children")
	if after := export(); after != before {
		same := 0
		for same < min(len(after), len(before)) && after[same] == before[same] {
			same++
		}
		line := strings.LastIndexByte(before[:same], '\n') + 1
		t.Errorf("from its first differing line, the export of the restored subtree is:\n%.600s\nwant:\n%.600s", after[line:], before[line:])
	}
	if status := m.Status("/v1/znodes/shop/orders/n0001"); status != http.StatusForbidden {
		t.Errorf("an anonymous read of a restored znode has the status %d, want 403", status)
	}
}

// The History tab shows diffs, and a revert does not overwrite a change that was made after its preview. A second
// attempt succeeds. The tab also loads older changes, and reports an erased version.
func TestRevertAValue(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/db", "host=one\nport=1")
	_, header, _ := m.Get("/v1/znodes/db")
	created := header.Get("Znode-Czxid")
	put(t, m, "/db", "host="+attack+"\nport=1")
	p := chromium.Open(t, m.URL+"/ui/#/tree/db?tab=history", Options{})
	p.See("Data changed by an anonymous client from 127.", "- host=one", "+ host=", "Live")
	checkNothingExecuted(p)
	p.AxeInBoth("the history")
	p.Option("Read-only")
	p.Gone("button", "Return to this state, zxid "+created)
	p.Option("Read-only")
	p.Click("button", "Return to this state, zxid "+created)
	d := p.Within("dialog", "Return to an earlier state")
	d.See("0 znodes created, 1 updated, 0 deleted.", "+ host=one")

	put(t, m, "/db", "host=three\nport=1")
	d.Click("button", "Return to this state")
	d.See("A znode changed after the preview, so nothing was written.", "- host=three")
	if _, _, data := m.Get("/v1/znodes/db"); data != "host=three\nport=1" {
		t.Errorf("the rejected revert left %q, want the concurrent write", data)
	}
	d.Click("button", "Return to this state")
	p.See("/db is back to its state", "version 3, zxid")
	if _, _, data := m.Get("/v1/znodes/db"); data != "host=one\nport=1" {
		t.Errorf("the revert left %q, want the first version", data)
	}

	for i := range 20 {
		put(t, m, "/db", fmt.Sprint("value ", i))
	}
	p.See("version 23, zxid")
	p.Click("button", "Older")
	p.See("Created by an anonymous client")
	send(t, m, "", "DELETE", "/v1/history/db", "")
	p.Click("button", "Diff at zxid "+created)
	p.See("it has been erased from the history")
}

func TestTheHistoryTabSaysThatTheHistoryIsOff(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, harness.Env{"HOLT_HISTORY_BYTES": "0"})
	put(t, m, "/db", "value")
	chromium.Open(t, m.URL+"/ui/#/tree/db?tab=history", Options{}).See("No history is available.")
}

// "Return to this state" in the History tab reverts only the znode's own data by default. With "Include descendants",
// it also recreates a deleted descendant and deletes a newer one.
func TestDescendantsAreRevertedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := securedSite(t)
	s.put("/app/jobs/finished", "1")
	s.put("/app", "good")
	action := "Return to this state, zxid " + s.mzxid("/app")
	s.put("/app", "bad")
	s.send("DELETE", "/v1/znodes/app/jobs/finished", "")
	s.put("/app/jobs/waiting", "2")
	p := s.open("/app?tab=history", Options{})
	p.Click("button", action)
	d := p.Within("dialog", "Return to an earlier state")
	d.See("0 znodes created, 1 updated, 0 deleted.")
	checkAppearance(p, "the preview of a revert")
	d.Click("button", "Return to this state")
	p.See("/app is back to its state")
	s.wantDocument("/app", `{".":"good","jobs":{"waiting":2}}`)

	p.See("· zxid " + s.mzxid("/app")) // The new row moves the others.
	p.Click("button", action)
	d.See("There is nothing to change in this znode itself.")
	d.Click("checkbox", "Include descendants")
	d.See("1 znode created, 0 updated, 1 deleted.")
	d.Click("button", "Return to this state")
	p.Gone("dialog", "Return to an earlier state")
	s.wantDocument("/app", `{".":"good","jobs":{"finished":1}}`)
}

// The History tab lists ten large versions of a znode with one small response. It reads only the two versions of the
// expanded diff in full.
func TestTheHistoryReadsOnlyTheSizesOfLargeVersions(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const versions, kibibytes = 10, 100
	s := site{Member: serve(t, nil), t: t}
	for i := range versions {
		s.send("PUT", "/v1/znodes/large", strings.Repeat("x", (kibibytes+i)<<10))
	}
	p := chromium.Open(t, s.URL+"/ui/#/tree/large?tab=history", Options{})
	p.See("108 KiB → 109 KiB", "100 KiB → 101 KiB")
	p.NotSee("Loading…")
	const reads = `performance.getEntriesByType("resource").filter((e) => e.name.includes("/v1/history/large?before"))`
	// The expanded difference of the newest change reads two versions in full.
	if n := Eval[int](p, reads+`.filter((e) => e.decodedBodySize > 16384).length`); n != 2 {
		t.Errorf("%d versions were read in full, want 2", n)
	}
	if n := Eval[int](p, reads+`.length`); n != 3 {
		t.Errorf("the page read versions with %d requests, want 3: one for the list and two for the difference", n)
	}
}

// Each page of the History tab reads its values with one request, and the preview of an undo with two. These responses
// omit a large value, which is shown when its details are opened.
func TestAPageOfHistoryAndItsPlanTakeFewRequests(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	for _, age := range []string{"old", "new"} {
		document := "big: " + age + strings.Repeat("x", 20<<10) + "\n"
		for i := range 24 {
			document += fmt.Sprintf("key%02d: %s-%d\n", i, age, i)
		}
		s.send("PUT", "/v1/documents/app", document)
	}
	p := s.open("/app?tab=history", Options{})
	wantReads := func(want int) {
		t.Helper()
		p.NotSee("Loading…")
		sizes := Eval[[]int](p, `performance.getEntriesByType("resource")
			.filter((e) => /history.*include=|[?&]at=/.test(e.name)).map((e) => e.decodedBodySize)`)
		if len(sizes) != want || slices.Max(sizes) > 20<<10 {
			t.Errorf("the responses with values have %v bytes, want %d responses of at most 20 KiB", sizes, want)
		}
	}
	p.See("old-18 string → new-18", "20 KiB → 20 KiB")
	wantReads(1)
	checkAppearance(p, "a page of history")
	p.Click("button", "Older")
	p.See("old-23 string → new-23")
	wantReads(2)
	p.Click("button", "Undo this change, zxid "+s.mzxid("/app/big"))
	d := p.Within("dialog", "Undo a transaction")
	d.See("new-23 string → old-23", "20 KiB → 20 KiB")
	wantReads(4)
	Eval[bool](p, `document.querySelector(".plan details").open = true`)
	d.See("oldxxx")
}

// The History tab opens the diff of the newest change for a value of several lines, but not for a short value that fits
// into its row.
func TestTheNewestChangeIsExpandedOnlyIfItsSummaryIsAbridged(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	put(t, m, "/pool", "60")
	put(t, m, "/pool", "80")
	p := chromium.Open(t, m.URL+"/ui/#/tree/pool?tab=history", Options{})
	p.See("60 number → 80 number")
	p.Until("no diff is expanded", `!document.querySelector(".changes [aria-expanded=true]")`)
	put(t, m, "/pool", "min: 1\nmax: 80\n")
	p.Reload()
	p.See("Compared with version 1")
}

func TestARevertOffersToIncludeDescendantsIfOnlyTheyDiffer(t *testing.T) {
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	s.put("/app/pool", "60")
	action := "Return to this state, zxid " + s.mzxid("/app/pool")
	s.put("/app/pool", "80")
	p := s.open("/app?tab=history", Options{})
	p.Click("button", action)
	d := p.Within("dialog", "Return to an earlier state")
	d.See("Only its descendants differ")
	d.NotSee("will return")
	p.Until("the main button is disabled", `document.querySelector("dialog .main").ariaDisabled === "true"`)
	checkAppearance(p, "only descendants differ")
	d.Click("button", "Include descendants")
	d.See("/app will return", "1 updated")
	s.wantData("/app/pool", "80")
	d.Click("button", "Return to this state")
	p.See("/app is back to its state")
	s.wantData("/app/pool", "60")

	p.See("· zxid " + s.mzxid("/app/pool")) // The new row moves the others.
	p.Click("button", action)
	d.See("the current state is the same")
	d.NotSee("will return", "descendants differ")
}

// Each history row highlights the part of a value or ACL that changed, and keeps it visible in long values and on a
// phone. The test also checks that the JSON viewer shows empty arrays and objects.
func TestTheHistoryShowsWhereValuesDiffer(t *testing.T) {
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	for _, port := range []string{"5432", "6543"} {
		s.put("/app/port", "db:"+port)
		s.put("/app/url", "postgres://orders-primary.eu-west.database.internal:"+port+"/orders?sslmode=verify-full")
		s.put("/app/json", `{"note":"`+strings.Repeat("unchanged ", 20)+`","port":`+port+`,"tags":[],"options":{}}`)
	}
	s.send("POST", "/v1/znodes/app/acl?acl=world:anyone:cdrwa,ip:127.0.0.11:r", "")
	s.grantReadTo("/app/acl", "127.0.0.12")
	p := s.open("/app?tab=history", Options{})
	p.See("db:5432 string → db:6543")
	p.Click("button", "Diff at zxid "+s.mzxid("/app/json"))
	p.Until("the diff marks the port", `document.querySelector(".diff ins mark")?.textContent === "6543"`)
	for _, size := range []Size{Phone, Desktop} {
		p.Resize(size)
		p.Until(fmt.Sprint("each row shows both addresses or ports at width ", size.Width), `[...document.querySelectorAll(".read-values mark")]
			.filter((e) => e.getBoundingClientRect().right <= e.closest("del, ins").getBoundingClientRect().right)
			.map((e) => e.textContent).join("") === "1112" + "54326543".repeat(3)`)
		checkAppearance(p, fmt.Sprint("differences at width ", size.Width))
	}
	p.Go(s.URL + "/ui/#/tree/app/json")
	p.See(`"tags": [] "options": {}`)
	checkAppearance(p, "empty JSON containers")
}

// The preview of an undo shows the changed entries at both ends of a long ACL, even in a plan that has too many rows to
// list them all.
func TestAPlanShowsEveryChangedEntryOfAnACL(t *testing.T) {
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	kept := `{"scheme":"ip","id":"127.0.0.1","perms":"cdrwa"}`
	for i := range 8 {
		kept += fmt.Sprintf(`,{"scheme":"group","id":"payments-team-%d","perms":"r"}`, i)
	}
	exposed := `{"scheme":"group","id":"auditors","perms":"r"},` + kept + `,{"scheme":"world","id":"anyone","perms":"r"}`
	s.put("/app", "")
	for _, step := range []struct{ op, aclOp, acl string }{{"create", "create", exposed}, {"delete", "set_acl", kept}} {
		ops := ""
		for i := range 200 {
			ops += fmt.Sprintf(`{"op":%q,"path":"/app/key%d"},`, step.op, i)
		}
		s.send("POST", "/v1/txn", fmt.Sprintf(`{"ops":[%s{"op":%q,"path":"/app/secret","acl":[%s]}]}`, ops, step.aclOp, step.acl))
	}
	p := s.open("/app?tab=history", Options{})
	p.See("Undo this change…")
	Eval[bool](p, `document.querySelector("[aria-label^='Undo this change']").click(), true`)
	for _, size := range []Size{Phone, Desktop} {
		p.Resize(size)
		p.Within("dialog", "Undo a transaction").See("+ Group auditors r", "+ Everyone r", "9 unchanged", "and 1 more")
	}
}

// The last listed row of a long plan shows its ACL without a click, and the plan counts the ACLs that it omits.
func TestALongPlanShowsOrCountsEveryACL(t *testing.T) {
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	const admin = `{"scheme":"ip","id":"127.0.0.1","perms":"cdrwa"}`
	for _, test := range []struct{ root, undone, want string }{
		{"/deleted", `"op":"delete"`, "ACL: Group team199 r"},
		{"/closed", `"op":"set_acl","acl":[` + admin + `]`, "+ Group team199 r"},
	} {
		var creates, changes []string
		for i := range 202 {
			path := fmt.Sprintf("%s/key%03d", test.root, i)
			team := fmt.Sprintf(`{"scheme":"group","id":"team%d","perms":"r"}`, i)
			creates = append(creates, fmt.Sprintf(`{"op":"create","path":%q,"acl":[%s,%s]}`, path, team, admin))
			changes = append(changes, fmt.Sprintf(`{%s,"path":%q}`, test.undone, path))
		}
		s.put(test.root+"/kept", "") // With a child, the history includes descendants.
		s.send("POST", "/v1/txn", `{"ops":[`+strings.Join(creates, ",")+`]}`)
		s.send("POST", "/v1/txn", `{"ops":[`+strings.Join(changes, ",")+`]}`)
		p := s.open(test.root+"?tab=history", Options{})
		p.See("Undo this change…")
		Eval[bool](p, `document.querySelector("[aria-label^='Undo this change']").click(), true`)
		p.Within("dialog", "Undo a transaction").See(test.want, "and 2 more, including 2 new or changed ACLs")
	}
}

// misplacedCharacters lists the values in the history that have a character outside its row, or at another position
// than in the same string rendered as plain text.
const misplacedCharacters = `[...document.querySelectorAll(".read-values :is(del, ins) > bdi")].filter((value) => {
	function boxes(element) {
		const all = [], range = new Range(), walker = document.createTreeWalker(element, NodeFilter.SHOW_TEXT)
		while (walker.nextNode()) {
			for (let i = 0; i < walker.currentNode.length; i++) {
				range.setStart(walker.currentNode, i)
				range.setEnd(walker.currentNode, i + 1)
				all.push(range.getBoundingClientRect())
			}
		}
		return all
	}
	const plain = value.cloneNode()
	plain.textContent = value.textContent
	plain.style.cssText = "position: fixed; left: 0; white-space: pre"
	value.after(plain)
	const want = boxes(plain)
	plain.remove()
	const frames = [value.parentElement, value.closest(".read-values")].map((e) => e.getBoundingClientRect())
	return boxes(value).some((box, i) => Math.abs(box.left - value.getBoundingClientRect().left - want[i].left) > 1.5 ||
		frames.some((frame) => box.left < frame.left || box.right > frame.right))
}).map((value) => value.textContent).join(" | ")`

// At window widths from 320 to 2400 px, highlighting a difference neither moves nor clips the displayed characters,
// even in right-to-left text. A shortened value still shows the digit that changed.
func TestHistoryRowsShowEveryCharacterInItsPlace(t *testing.T) {
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	const url = "jdbc:postgresql://db-primary.internal.example.com:5432/orders"
	formats := []string{
		"0 %d * * *", "replicas:  %d", "(-1.%d)", url + "?pool=10000%d", `{"url":"` + url + `","retries":%d}`,
		"שלום עולם %d סוף", url + " שלום, %d!", strings.Repeat("مرحبا ", 20) + "%d end", "cafe\u0301 %d " + url,
	}
	for _, digit := range []int{7, 8} {
		for i, format := range formats {
			s.put(fmt.Sprint("/app/", i), fmt.Sprintf(format, digit))
		}
	}
	p := s.open("/app?tab=history", Options{})
	p.See("→")
	p.NotSee("Loading…")
	for _, width := range []int64{320, 390, 601, 800, 1023, 1280, 2400} {
		p.Resize(Size{width, 900})
		p.until(fmt.Sprint("every character is in its place at width ", width), func() (bool, string) {
			misplaced := Eval[string](p, misplacedCharacters)
			return misplaced == "", misplaced
		})
		p.Until(fmt.Sprint("each row shows both digits at width ", width), `[...document.querySelectorAll(".read-values mark")]
			.map((e) => e.textContent.at(-1)).join("") === `+quote(strings.Repeat("78", len(formats))))
		if width == 390 || width == 1280 {
			checkAppearance(p, fmt.Sprint("characters at width ", width))
		}
	}
	p.See("/orders?pool=100008") // A wider row shows the omitted text again.
}

func TestARevertDoesNotOfferDescendantsThatTheUserMayNotChange(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := site{Member: serve(t, nil), t: t}
	s.put("/app/pool", "60")
	action := "Return to this state, zxid " + s.mzxid("/app/pool")
	s.put("/app/pool", "80")
	s.grantEveryone("/app/pool", "r")
	p := s.open("/app?tab=history", Options{})
	p.Click("button", action)
	p.See("Its descendants could not be compared.", "permission")
	p.Gone("button", "Include descendants")
}

// A busy child has lost versions. The list says so, unless that child is left out.
func TestTheHistoryNamesItsGapsAndLeavesOutABusyChild(t *testing.T) {
	t.Parallel()
	s := site{Member: serve(t, harness.Env{"HOLT_HISTORY_BYTES": "1MiB"}), t: t}
	s.put("/app/release", "v1")
	for i := range 30 {
		s.put("/app/checkpoint", fmt.Sprint(i, strings.Repeat("x", 50_000)))
	}
	p := s.open("/app", Options{})
	p.Click("tab", "History")
	p.See("This list may be incomplete.", "of /app/checkpoint up to")
	checkAppearance(p, "a history with a gap")
	p.Choose("Period", "Last hour")
	p.Fill("Leave out", "checkpoint")
	p.Press("Enter")
	p.See("Created /app/release")
	p.NotSee("This list may be incomplete.", "Data changed")
}

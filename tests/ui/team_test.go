package ui

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"holt/tests/tier"
)

// teamSite is a securedSite whose user also has the subtree /teams/pay. The policy of /later precedes its znode.
func teamSite(t *testing.T) site {
	t.Helper()
	s := securedSite(t)
	for _, path := range []string{"/teams/pay", "/later"} {
		send(t, s.Member, "root", "PUT", "/v1/policies"+path, `{"acl":[{"scheme":"group","id":"pay","perms":"cdrw"}]}`)
	}
	for _, path := range []string{"/app/greeting", "/teams/pay/greeting", "/teams/search/greeting"} {
		send(t, s.Member, "root", "PUT", "/v1/znodes"+path+"?parents=true", "hello")
	}
	return s
}

// denial matches the messages about a request that was denied.
var denial = regexp.MustCompile(`Permission denied|no permission to (read this|list)|no_auth`)

// A user who may access only their team's subtrees visits the views in random order. Each view shows a new write, as a
// value or a notification, and none shows a denial or asks for a login.
func TestEveryViewStaysLiveForATeamMember(t *testing.T) {
	t.Parallel()
	for _, seed := range tier.SeedRange(t, 1) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { visitEveryView(t, seed) })
	}
}

func visitEveryView(t *testing.T, seed uint64) {
	const first, second = "/app/greeting", "/teams/pay/greeting"
	type view struct {
		route, text string
		shows       []string // the znodes whose new values appear in the view
	}
	views := []view{
		{"tree", "Your subtrees /app /later /teams/pay", nil},
		{"tree/teams", "Your subtrees /teams/pay", nil},
		{"tree/app", "Name Value", []string{first}},
		{"tree/teams/pay", "Name Value", []string{second}},
		{"tree" + second, "Version", []string{second}},
		{"tree/teams/pay?tab=history", "Show descendants", nil},
		{"events", "Following /app, /later, /teams/pay and below", []string{first, second}},
		{"compare?a=/app&b=/teams/pay", "Swap A and B", nil},
		{"sessions", "Sessions", nil},
		{"locks", "Locks, elections", nil},
		{"watches", "including the web UI's", nil},
		{"cluster", "Subtree quotas", nil},
		{"access", "Only a superuser can list", nil},
	}
	random := rand.New(rand.NewPCG(seed, 0))
	random.Shuffle(len(views), func(i, j int) { views[i], views[j] = views[j], views[i] })
	views = append(views, view{"tree/teams/pay", "Name Value", []string{second}}) // This follows Events in any order.

	s := teamSite(t)
	p := s.open(first, Options{})
	p.AwaitZnode()
	moreAction(p, "Notify me") // The views without values show a change as a notification.
	for step, v := range views {
		t.Log("visiting", v.route)
		Eval[bool](p, `location.hash = `+quote("#/"+v.route)+`, document.querySelector(".toasts").replaceChildren(), true`)
		main := p.Within("main", "")
		main.See(v.text)
		main.NotSee("Loading…")
		p.See("Live")
		for i, path := range v.shows {
			value := fmt.Sprintf("value %d.%d", step, i)
			send(t, s.Member, "root", "PUT", "/v1/znodes"+path, value)
			main.See(value)
		}
		if v.shows == nil {
			send(t, s.Member, "root", "PUT", "/v1/znodes"+first, fmt.Sprint("step ", step))
			p.See(first + " changed")
		}
		if text, err := p.Text(); err != nil || denial.MatchString(text) || p.Has("button", "Sign in") {
			t.Errorf("%s shows %q (error %v), want neither a denial nor a Sign in button", v.route, text, err)
		}
	}
}

// For a user who cannot read the root, the tree and the search cover their team's subtrees, and the create dialog
// proposes one of those as the parent.
func TestATeamMemberIsOfferedTheirOwnSubtreesAtTheRoot(t *testing.T) {
	t.Parallel()
	s := teamSite(t)
	p := s.open("", Options{})
	p.See("Your subtrees", "Live")
	checkAppearance(p, "the start page of a team")
	send(t, s.Member, "root", "PUT", "/v1/znodes/later", "")
	p.Find("treeitem", "later")
	send(t, s.Member, "root", "DELETE", "/v1/znodes/later", "")

	search(p, "/te")
	p.Find("option", "teams")
	p.Fill("Path or words", "greet")
	p.Within("dialog", "Go to a path").See("2 znodes found.", "/app/greeting", "/teams/pay/greeting")
	p.Press("Escape")

	p.Click("button", "Create a znode")
	p.Value("Parent", "/app")
	p.Within("dialog", "Create a znode").See("The policy of /app decides who can read")
}

// Without a reload, a newly granted subtree appears on the user's start page. A revoked subtree hides its data, and the
// Events view stops following it.
func TestViewsUpdateWhenATeamsPoliciesChange(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := teamSite(t)
	grant := func(path, group, perms string) {
		t.Helper()
		send(t, s.Member, "root", "PUT", "/v1/policies"+path, fmt.Sprintf(`{"acl":[{"scheme":"group","id":%q,"perms":%q}]}`, group, perms))
	}
	p := s.open("", Options{})
	p.See("Your subtrees /app /later", "Live")
	grant("/announcements", "pay", "r")
	p.See("Your subtrees /announcements /app /later")
	p.Click("button", "Create a znode")
	p.Value("Parent", "/app")
	p.Press("Escape")

	p.Go(s.URL + "/ui/#/tree/teams/pay")
	p.See("greeting hello")
	grant("/teams/pay", "search", "r")
	p.See("You have no permission to read this znode.")
	p.NotSee("greeting hello")

	p.Go(s.URL + "/ui/#/events")
	p.See("Following /announcements, /app, /later and below")
	grant("/later", "search", "r")
	p.See("Following /announcements, /app and below")
}

// A user who has no access to the parent of their team's subtree can edit the subtree's root, delete the subtree, undo
// the delete and import into it. The page shows no denial at the end.
func TestATeamEditsDeletesUndoesAndImportsAtTheRootOfItsSubtree(t *testing.T) {
	t.Parallel()
	s := teamSite(t)
	send(t, s.Member, "root", "PUT", "/v1/znodes/teams/pay", "original")
	p := s.open("/teams/pay", Options{})
	p.See("original")
	p.Click("button", "Edit")
	p.Fill("Data of /teams/pay", "edited")
	p.Press("Control+s")
	p.Within("dialog", "Save changes?").Click("button", "Save")
	p.See("Saved: version 2 of ")

	p.Click("button", "Delete")
	d := p.Within("dialog", "Delete a znode")
	d.Fill("Type pay to delete", "pay")
	d.Click("button", "Delete")
	p.See("/teams/pay and all descendants deleted.")
	p.Click("button", "Undo…")
	p.Within("dialog", "Undo a delete").Click("button", "Undo")
	p.See("2 znodes restored")

	p.Go(s.URL + "/ui/#/tree/teams/pay")
	p.See("greeting hello", "edited")
	p.Click("button", "Import")
	d = p.Within("dialog", "Import")
	chooseFile(p, "dialog", "pay.ndjson", `{"path":"/teams/pay/imported","mode":"persistent","data":"new"}`)
	d.See("1 new")
	d.Click("button", "Import")
	p.See("1 created")
	// While the subtree was deleted, the tree had nothing to show below /teams, and it may not have been read again yet.
	p.See("teams no access any other children are hidden pay")
	if text, err := p.Text(); err != nil || denial.MatchString(text) {
		t.Errorf("after the import, the page shows %q (error %v), want no denial", text, err)
	}
}

// The team's policy lacks the admin permission, so a read-only znode cannot get its ACL after the raise of its counter.
func TestAReadOnlyZnodeIsDuplicatedAndRestoredWithoutItsCounter(t *testing.T) {
	t.Parallel()
	s := teamSite(t)
	send(t, s.Member, "root", "POST", "/v1/txn", `{"ops":[
		{"op":"create","path":"/app/old"},
		{"op":"create","path":"/app/old/frozen","acl":[{"scheme":"world","id":"anyone","perms":"r"}]},
		{"op":"raise","path":"/app/old/frozen","created":5}]}`)
	p := s.open("/app/old", Options{})
	p.AwaitZnode()
	copyTo(p, "Duplicate", "/app/new")
	p.See("/app/old was copied to /app/new.", "no permission to raise the sequence counter of /app/new/frozen")

	p.Go(s.URL + "/ui/#/tree/app/old")
	p.Find("heading", "old")
	deleteSubtree(p, "old")
	p.Within("log", "Messages").Click("button", "Undo")
	p.See("2 znodes restored", "no permission to raise the sequence counter of /app/old/frozen")
}

// A counter of 2^31 or more needs the write permission.
func TestALargeCounterIsCopiedOnlyWithTheWritePermission(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := teamSite(t)
	send(t, s.Member, "root", "PUT", "/v1/policies/inbox", `{"acl":[{"scheme":"group","id":"pay","perms":"cr"}]}`)
	send(t, s.Member, "root", "POST", "/v1/txn", `{"ops":[
		{"op":"create","path":"/inbox/q","parents":true}, {"op":"raise","path":"/inbox/q","created":3000000000},
		{"op":"create","path":"/app/q"}, {"op":"raise","path":"/app/q","created":3000000000}]}`)
	for dir, want := range map[string]string{"/app": "item-3000000000", "/inbox": "item-0000000000"} {
		p := s.open(dir+"/q", Options{})
		p.AwaitZnode()
		copyTo(p, "Duplicate", dir+"/copy")
		p.See("was copied to " + dir + "/copy.")
		if dir == "/inbox" {
			p.See("no permission to raise the sequence counter of /inbox/copy")
		}
		next := send(t, s.Member, "root", "POST", "/v1/znodes"+dir+"/copy/item-?mode=persistent_sequential", "")
		if !strings.Contains(next, want) {
			t.Errorf("the next item of %s/copy is %s, want %s", dir, next, want)
		}
	}
}

func TestAnImportOfAnItemNeedsNoReadPermissionOnItsQueue(t *testing.T) {
	t.Parallel()
	s := teamSite(t)
	send(t, s.Member, "root", "PUT", "/v1/znodes/app/inbox?acl=world:anyone:c", "")
	p := s.open("/app", Options{})
	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	chooseFile(p, "dialog", "item.ndjson", `{"path":"/app/inbox/item-0000000007","mode":"persistent","data":"job"}`)
	d.See("1 new")
	d.Fill("To", "/app/inbox/item-0000000007")
	d.See("1 new")
	d.Click("button", "Import")
	p.See("1 created")
	next := send(t, s.Member, "root", "POST", "/v1/znodes/app/inbox/item-?mode=persistent_sequential", "")
	if !strings.Contains(next, "item-0000000009") {
		t.Errorf("the next item is %s, want item-0000000009", next)
	}
}

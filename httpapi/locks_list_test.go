package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// kazooID is a name of the form that kazoo generates, without its last digit.
const kazooID = "3f2b8c1d9e7a4b6c8d0e1f2a3b4c5d6"

// join creates an ephemeral for a session. It is sequential unless its name is that of a lease of kazoo.
func (s *server) join(o wire.SessionOpened, path, login string) {
	s.t.Helper()
	mode := "ephemeral_sequential"
	if strings.Contains(path, "/"+kazooID) {
		mode = "ephemeral"
	}
	s.do("POST /v1/znodes" + path + "?parents=true&mode=" + mode + as(o) + login).is(201)
}

// describeLocks returns one line for each lock, in which the sessions have the given names.
func describeLocks(locks []wire.LockSummary, names *strings.Replacer) (lines []string) {
	owners := func(entries []wire.LockPlace) (all []string) {
		for _, e := range entries {
			all = append(all, names.Replace(e.Owner+";"))
		}
		return all
	}
	for _, l := range locks {
		lines = append(lines, fmt.Sprint(l.Path, " ", l.Kind, " ", l.Limit, " ", owners(l.Holders), owners(l.Waiting)))
	}
	return lines
}

// lockPages follows the cursor through all pages. It returns the paths of the locks, and the bodies of the responses.
func (s *server) lockPages(query, login string) (paths []string, bodies string) {
	s.t.Helper()
	for after, more := "", true; more; more = after != "" {
		page := read[wire.Locks](s.do("GET /v1/locks?all=true&" + query + "&after=" + url.QueryEscape(after) + login).is(200))
		for _, l := range page.Locks {
			paths = append(paths, l.Path)
		}
		body, _ := json.Marshal(page)
		bodies, after = bodies+string(body), page.Next
	}
	return paths, bodies
}

// GET /v1/locks recognizes the locks, semaphores and elections of holt, Curator and kazoo by the names of their znodes,
// and reports the holders and waiters of each.
func TestTheLockListFollowsTheRulesOfEachRecipe(t *testing.T) {
	for _, c := range []struct {
		name    string
		data    string   // of the znode /l
		entries []string // each is the letter of a session and a path
		want    []string
	}{
		{"the number decides the order", "", []string{"a/l/z-lock-", "b/l/m__lock__", "c/l/a-"}, []string{"/l lock 0 [a] [b c]"}},
		{"a lock at the root", "", []string{"a/lock-", "b/lock-"}, []string{"/ lock 0 [a] [b]"}},
		{"other ephemerals", "", []string{"a/l/web-", "b/l/" + kazooID + "1", "c/l/_c_1-lease-"}, nil},
		{"readers before a writer", "", []string{"a/l/__READ__", "b/l/__READ__", "c/l/__WRIT__", "a/l/__READ__"}, []string{"/l read_write 0 [a b] [c a]"}},
		{"a writer before readers", "", []string{"a/l/__lock__", "b/l/__rlock__"}, []string{"/l read_write 0 [a] [b]"}},
		{"holt waits for a foreign reader", "", []string{"a/l/__rlock__", "b/l/s2.shared-lock-"}, []string{"/l read_write 0 [a] [b]"}},
		{"holt's semaphore", "", []string{"a/l/s1.shared2-lock-", "b/l/s2.shared2-lock-", "c/l/s3.shared2-lock-"}, []string{"/l semaphore 2 [a b] [c]"}},
		{"a reader after a waiter", "", []string{"a/l/s1.shared1-lock-", "b/l/s2.shared1-lock-", "c/l/__READ__"}, []string{"/l semaphore 1 [a] [b c]"}},
		{"only a writer", "", []string{"a/l/__WRIT__"}, []string{"/l read_write 0 [a] []"}},
		{"only a shared holder", "", []string{"a/l/s1.shared-lock-"}, []string{"/l read_write 0 [a] []"}},
		{"a lock beside another ephemeral", "", []string{"a/l/" + kazooID + "1", "a/l/lock-"}, []string{"/l lock 0 [a] []"}},
		{"leases without waiters", "", []string{"a/l/leases/lease-", "b/l/leases/lease-"}, []string{"/l semaphore 0 [a b] []"}},
		{"a lease of another session", "", []string{"a/l/leases/lease-", "c/l/locks/lock-", "b/l/leases/lease-"}, []string{"/l semaphore 0 [a b] [c]"}},
		{"a latch", "", []string{"b/l/_c_2-latch-", "a/l/_c_1-latch-"}, []string{"/l election 0 [b] [a]"}},
		{"a lease that Curator waits with", "", []string{"a/l/leases/lease-", "b/l/locks/lock-", "b/l/leases/lease-", "c/l/locks/lock-"}, []string{"/l semaphore 0 [a] [b c]"}},
		{"a lease from before the wait", "", []string{"a/l/leases/lease-", "b/l/leases/lease-", "b/l/locks/lock-"}, []string{"/l semaphore 0 [a b] [b]"}},
		{"a lock that is named locks", "", []string{"a/l/locks/lock-", "b/l/leases/web-"}, []string{"/l/locks lock 0 [a] []"}},
		{"a mutex and a semaphore on one path", "", []string{"a/l/lock-", "b/l/leases/lease-"}, []string{"/l lock 0 [a] []", "/l semaphore 0 [b] []"}},
		{"kazoo's semaphore", "2", []string{"b/l/" + kazooID + "2", "a/l/" + kazooID + "1", "c/l-__lock__/__lock__"}, []string{"/l semaphore 2 [b a] [c]"}},
		{"only waiters of kazoo's semaphore", "2", []string{"c/l-__lock__/__lock__"}, []string{"/l semaphore 2 [] [c]"}},
		{"a lock that is named like a gate", "text", []string{"c/l-__lock__/__lock__"}, []string{"/l-__lock__ lock 0 [c] []"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := start(t)
			sessions := map[byte]wire.SessionOpened{'a': s.open(), 'b': s.open(), 'c': s.open()}
			names := strings.NewReplacer(sessions['a'].Owner+";", "a", sessions['b'].Owner+";", "b", sessions['c'].Owner+";", "c")
			s.do("PUT /v1/znodes/l\n\n" + c.data).is(201)
			for _, e := range c.entries {
				s.join(sessions[e[0]], e[1:], "")
			}
			locks := read[wire.Locks](s.do("GET /v1/locks?all=true").is(200)).Locks
			if got := describeLocks(locks, names); !slices.Equal(got, c.want) {
				t.Errorf("the locks are %q, want %q", got, c.want)
			}
			if paged, _ := s.lockPages("limit=1", ""); len(paged) != len(locks) {
				t.Errorf("pages of one lock list %q, want %d locks", paged, len(locks))
			}
		})
	}
}

// GET /v1/locks?all=true lists the same locks in path order at any page size, and filters them by subtree or by text. A
// missing or invalid parameter gets 400.
func TestTheLockListIsPagedAndFiltered(t *testing.T) {
	s := start(t)
	sessions := []wire.SessionOpened{s.open(), s.open(), s.open()}
	var all []string
	for i := range 20 {
		all = append(all, fmt.Sprintf("/team%d/Job-%02d", i%2, i*7%20))
		for j := range 2 {
			s.lock(sessions[(i+j)%3], all[i][1:])
		}
	}
	slices.Sort(all)
	for query, want := range map[string][]string{
		"limit=1": all, "limit=3": all, "limit=20": all, "limit=3&path=/team1": all[10:], "path=/team": nil,
		"limit=2&text=M0/job-0": all[:5], "path=" + all[4]: all[4:5], "text=/team1&entries=1": all[10:], "entries=100": all,
	} {
		if got, _ := s.lockPages(query, ""); !slices.Equal(got, want) {
			t.Errorf("%s lists %q, want %q", query, got, want)
		}
	}
	s.do("GET /v1/locks?all=true&limit=1").has("Link", `</v1/locks?after=%2Fteam0%2FJob-00&all=true&limit=1>; rel="next"`)
	for _, query := range []string{"", "all=false", "all=true&path=x", "all=true&limit=1001", "all=true&entries=0", "all=true&entries=101", "all=true&after=x", "all=true&text="} {
		s.do("GET /v1/locks?"+query).fails(400, wire.BadArguments)
	}
}

func TestTheLockListShowsReadersAndLeasesAsShared(t *testing.T) {
	s := start(t)
	o := s.open()
	for _, entry := range []string{"/a/s1.shared-lock-", "/b/__READ__", "/c/leases/lease-"} {
		s.join(o, entry, "")
		l := read[wire.Locks](s.do("GET /v1/locks?all=true&path=" + entry[:2]).is(200)).Locks[0]
		if mode := l.Holders[0].Mode; mode != "shared" {
			t.Errorf("the mode of %s is %s, want shared", entry, mode)
		}
	}
}

func TestALockListLimitsTheEntriesOfALockButCountsThemAll(t *testing.T) {
	f := newLockFixture(t, 300, ".shared120")
	var page wire.Locks
	if err := json.Unmarshal(f.request("GET /v1/locks?all=true&entries=7").Body.Bytes(), &page); err != nil || len(page.Locks) != 1 {
		t.Fatalf("the list is %+v, %v; want one lock", page, err)
	}
	l := page.Locks[0]
	got, want := fmt.Sprint(l.HolderCount, l.WaiterCount, len(l.Holders), len(l.Waiting), " ", l.Waiting[0].Holder), "120 180 7 7 h120"
	if got != want {
		t.Errorf("the holder count, waiter count, listed holders, listed waiters and first waiter are %s, want %s", got, want)
	}
}

// A page of the lock list ends at about 1 MiB, before its requested number of locks, and the next page has the rest.
// The list omits a holder's data of 257 bytes.
func TestAPageOfLocksEndsAtItsSizeLimit(t *testing.T) {
	const locks = 700
	f := newLockFixture(t, 1, "")
	f.openLocks(locks, "/"+strings.Repeat("x", 900), strings.Repeat("d", 257))
	listed, pages := 0, 0
	for after, more := "", true; more; more = after != "" {
		body := f.request("GET /v1/locks?all=true&limit=1000&after=" + after).Body
		var page wire.Locks
		if err := json.Unmarshal(body.Bytes(), &page); err != nil || body.Len() > 1<<20+8<<10 || strings.Contains(body.String(), "ddd") {
			t.Fatalf("page %d has %d bytes (decoding error: %v, includes the data: %t), want about 1 MiB at most and no data", pages+1, body.Len(), err, strings.Contains(body.String(), "ddd"))
		}
		listed, pages, after = listed+len(page.Locks), pages+1, page.Next
	}
	if listed != locks+1 || pages != 2 {
		t.Errorf("%d pages list %d locks, want 2 pages and %d locks", pages, listed, locks+1)
	}
}

// openLocks creates n locks below a directory. Each has one holder, with the given data.
func (f *lockFixture) openLocks(n int, dir, data string) {
	const locksPerSession = 4
	var key znode.SessionKey
	for i := range n {
		if i%locksPerSession == 0 {
			copy(key[:], fmt.Sprint(dir[:2], i))
			f.apply(nil, znode.OpenSessionOp(key, 60_000))
		}
		f.apply(&key, znode.QueueOp(znode.Prefix(znode.MustPath(fmt.Sprintf("%s/%d/lock-", dir, i*7919%n))), data))
	}
}

// The responses to a team member are the same, byte for byte, with and without the locks of another team.
func TestTheLockListRevealsNothingAboutAnotherTeam(t *testing.T) {
	hidden := []string{"/a/" + secretMarker, "/bob/2-" + secretMarker, "/bob/3/leases", "/bob/4/locks", "/bob/5", "/bob/6-__lock__", "/z/" + secretMarker}
	for name, protect := range map[string]func(*server, string){
		"policies": func(s *server, path string) { s.setPolicy(path, modelGrants{"ann": "cdrwa"}) },
		"ACLs":     func(s *server, path string) { s.setACL(path, onlyCaller, basic("ann")) },
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, withSuperuser)
			ann, bob := s.open(), s.open()
			for _, path := range append(hidden, "/bob/6") {
				s.do("PUT /v1/znodes" + path + "?parents=true\n\n2").is(201)
			}
			for _, path := range hidden {
				protect(s, path)
			}
			// Each of the last four is one half of a semaphore whose other half is hidden.
			for _, entry := range []string{"/bob/1/lock-", "/bob/3/locks/lock-", "/bob/4/leases/lease-", "/bob/5-__lock__/__lock__", "/bob/6/" + kazooID + "1"} {
				s.join(bob, entry, basic("bob"))
			}
			observe := func() (all string) {
				for _, query := range []string{"limit=1", "limit=2", "limit=5", "text=" + secretMarker, "path=/z"} {
					_, bodies := s.lockPages(query, basic("bob"))
					all += bodies + "\n"
				}
				return all
			}
			before := observe()
			for i, name := range []string{"lock-", "lock-", "lease-", "lock-", kazooID + "1", "__lock__", "latch-"} {
				s.join(ann, hidden[i]+"/"+name, basic("ann"))
			}
			if after := observe(); after != before {
				t.Errorf("the locks of ann changed the responses to bob from\n%s\nto\n%s", before, after)
			}
			if got, _ := s.lockPages("limit=2", basic("bob")); len(got) != 5 {
				t.Errorf("bob sees %q, want his five locks", got)
			}
			want := []string{hidden[0], "/bob/1", hidden[1], "/bob/3", "/bob/4", "/bob/5", "/bob/6", hidden[6]}
			if got, _ := s.lockPages("limit=2", basic("ann")); !slices.Equal(got, want) {
				t.Errorf("ann sees %q, want %q", got, want)
			}
		})
	}
}

func TestTheLockListOmitsDataThatTheCallerMayNotRead(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/l?acl=world:anyone:cdr").is(201)
	s.do("POST /v1/locks/l?acl=auth::cdrwa" + as(s.open()) + basic("ann") + "\n\n" + secretMarker).is(200)
	for user, want := range map[string]string{"ann": secretMarker, "bob": ""} {
		if got := read[wire.Locks](s.do("GET /v1/locks?all=true" + basic(user)).is(200)).Locks[0].Holders[0].Data; got != want {
			t.Errorf("%s reads the data %q, want %q", user, got, want)
		}
	}
}

// BenchmarkLockList reads pages from 200,000 ephemerals: a queue of 50,000, and 150,000 locks with one holder each.
func BenchmarkLockList(b *testing.B) {
	f := newLockFixture(b, 50_000, "")
	f.openLocks(150_000, "/jobs", "")
	for name, query := range map[string]string{"long queue": "limit=100", "short queues": "limit=1000&after=/jobs/5", "filter": "text=14999"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				f.expect(200, "GET /v1/locks?all=true&"+query)
			}
		})
	}
}

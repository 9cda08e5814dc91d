package clients

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// wrongAnswerTime gives a client that fails to wait the time to print a stale value. A longer time never fails a test.
const wrongAnswerTime = 300 * time.Millisecond

// iterating names the clients whose live values can be iterated.
var iterating = []string{"python", "asyncio", "typescript"}

// A follower is a driver that follows a group, a value and a document below its root, through a streamGate.
type follower struct {
	*driver
	root string
	gate streamGate
}

// startFollower starts a follower whose group has the member a, and whose data is all "old". Each iteration has made one step.
func startFollower(t *testing.T, language string, members ...*harness.Member) *follower {
	t.Helper()
	f := &follower{root: "/" + language}
	for _, path := range []string{"/group/a", "/value", "/document/a"} {
		_, err := members[0].Client().CreateAs(t.Context(), f.root+path, []byte("old"), client.Making{Parents: true})
		check(t, err)
	}
	f.driver = startDriver(t, language, members, time.Minute, time.Hour)
	f.proxies.intercept(f.gate.serve)
	f.ask("done", "follow", f.root)
	f.want("step", "group", "a=old")
	f.want("step", "value", "old")
	f.want("step", "document", "old")
	return f
}

// forFollowers runs a scenario with a follower for each of the given clients, on one member.
func forFollowers(t *testing.T, names []string, scenario func(*testing.T, *harness.Member, *follower)) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forLanguages(t, names, func(t *testing.T, language string) { scenario(t, m, startFollower(t, language, m)) })
}

func (f *follower) put(path, data string) {
	f.t.Helper()
	f.ask("done", "put", f.root+path, data)
}

// want reads one of the live values with a command, and checks the result.
func (f *follower) want(command, kind, want string) {
	f.t.Helper()
	if got := f.ask("shown", command, kind); got != want {
		f.t.Errorf("%s: %q shows %q, want %q", f.name, command+" "+kind, got, want)
	}
}

// wantAfter is like want, but calls release only after the command has had the time to return too early.
func (f *follower) wantAfter(release func(), command, kind, want string) {
	f.t.Helper()
	n := len(f.printed("shown"))
	f.send(command, kind)
	time.Sleep(wrongAnswerTime)
	release()
	if got := strings.Join(f.await("shown", n+1), " "); got != want {
		f.t.Errorf("%s: %q shows %q, want %q", f.name, command+" "+kind, got, want)
	}
}

func (f *follower) hold()    { f.gate.held.Store(true) }
func (f *follower) release() { f.gate.held.Store(false) }

// awaitPeek waits until a plain read shows a value.
func (f *follower) awaitPeek(kind, want string) {
	f.t.Helper()
	f.eventually("shows "+want, func() bool { return f.ask("shown", "peek", kind) == want })
}

// holdAfterChange lets another client change the group, and holds the streams back once the follower has that change. The
// next step of the iteration is then due, whether or not the group shows the later writes.
func (f *follower) holdAfterChange(m *harness.Member, data string, others ...string) {
	f.t.Helper()
	put(f.t, m.Client(), f.root+"/group/a", data)
	f.awaitPeek("group", strings.Join(append([]string{"a=" + data}, others...), " "))
	f.hold()
}

func TestLiveValuesShowTheirClientsWrites(t *testing.T) {
	forFollowers(t, languages, func(_ *testing.T, m *harness.Member, f *follower) {
		for _, tt := range []struct{ kind, path, prefix string }{{"group", "/group/a", "a="}, {"value", "/value", ""}, {"document", "/document/a", ""}} {
			f.hold()
			f.put(tt.path, "first")
			f.wantAfter(f.release, "fresh", tt.kind, tt.prefix+"first")
			f.hold()
			f.put(tt.path, "second")
			f.wantAfter(f.release, "step", tt.kind, tt.prefix+"second")
		}

		f.hold()
		put(f.t, m.Client(), f.root+"/value", "seen")
		f.ask("got", "get", f.root+"/value")
		f.wantAfter(f.release, "fresh", "value", "seen")
	})
}

// The last good value would pass for the client's write.
func TestCatchingUpFailsIfTheValueCannotShowTheWrite(t *testing.T) {
	forFollowers(t, languages, func(t *testing.T, _ *harness.Member, f *follower) {
		f.ask("done", "remove", f.root+"/value")
		f.ask("failed", "fresh", "value")
		harness.Eventually(t, time.Minute, "the error names the znode", func() bool { return f.log.Has(f.root + "/value") })
	})
}

// Closing a session and acquiring a lock change znodes too.
func TestAStepShowsTheClientsSessionsAndLocks(t *testing.T) {
	forFollowers(t, languages, func(t *testing.T, m *harness.Member, f *follower) {
		f.ask("done", "join", f.root+"/group/e")
		f.holdAfterChange(m, "1", "e=")
		f.ask("done", "leave")
		f.wantAfter(f.release, "step", "group", "a=1")

		f.holdAfterChange(m, "2")
		put(t, m.Client(), f.root+"/group/a", "3") // The lock's entry is no member, but a step that waits for it shows this too.
		f.ask("held", "lock", f.root+"/group")
		f.wantAfter(f.release, "step", "group", "a=3")
	})
}

// The streams stay held back throughout, so a client that waited for an event or a bookmark would never continue.
func TestAStalledStreamDelaysOnlyTheWaitForItsOwnChanges(t *testing.T) {
	forFollowers(t, languages, func(_ *testing.T, _ *harness.Member, f *follower) {
		f.hold()
		f.put("/elsewhere", "1")
		f.want("fresh", "group", "a=old")
		f.put("/elsewhere", "2")
		f.want("first", "group", "a=old")
		f.put("/value/child", "1")
		f.want("fresh", "value", "old")
		f.ask("done", "join", f.root+"/document/e")
		f.want("fresh", "document", "old")

		f.put("/group/b", "new")
		f.put("/value", "new")
		f.put("/document/a", "new")
		f.want("peek", "group", "a=old")
		f.want("peek", "value", "old")
		f.want("peek", "document", "old")
		f.ask("late", "hurry", "value")
	})
}

func TestAnIterationWithoutWritesMakesNoRequests(t *testing.T) {
	forFollowers(t, languages, func(t *testing.T, m *harness.Member, f *follower) {
		c := m.Client()
		f.want("fresh", "group", "a=old")
		before := f.gate.requests.Load()
		for i := range 5 {
			put(t, c, f.root+"/elsewhere", "")
			put(t, c, f.root+"/group/a", fmt.Sprint(i))
			f.want("step", "group", fmt.Sprint("a=", i))
		}
		// Go's CatchUp covers the client's highest zxid, and a bookmark of another stream can raise that.
		allowed := map[string]int64{"go": 4}[f.language]
		if n := f.gate.requests.Load() - before; n > allowed {
			t.Errorf("five steps made %d requests, want at most %d", n, allowed)
		}
	})
}

func TestAParserMayWrite(t *testing.T) {
	forFollowers(t, languages, func(t *testing.T, m *harness.Member, f *follower) {
		c := m.Client()
		f.ask("done", "echo", f.root+"/value")
		awaitEcho := func(data string) {
			f.eventually("has echoed "+data, func() bool {
				z, err := c.Get(t.Context(), f.root+"/value-echo", client.Local)
				return err == nil && string(z.Data) == data
			})
		}
		awaitEcho("old")
		for _, data := range []string{"one", "two"} {
			f.put("/value", data)
			f.want("fresh", "value", data)
			awaitEcho(data)
		}
	})
}

// If a proxy blocks the route, a step cannot know whether to wait, and does not. After a refusal that may pass,
// or if the member no longer knows, it must wait.
func TestAStepWaitsUnlessAProxyBlocksTheRoute(t *testing.T) {
	forFollowers(t, iterating, func(_ *testing.T, m *harness.Member, f *follower) {
		respond := func(handler http.HandlerFunc) { f.gate.refusal.Store(&handler) }
		refusals := []http.HandlerFunc{
			func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Retry-After", "3600") // The call fails after one round.
				refuse(w, http.StatusTooManyRequests, "throttled", "")
			},
			func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Holt-Zxid", "1")
				fmt.Fprint(w, `{"zxid":1}`)
			},
		}
		for i, refusal := range refusals {
			respond(refusal)
			f.holdAfterChange(m, fmt.Sprint("other", i))
			f.put("/group/a", "own")
			f.wantAfter(f.release, "step", "group", "a=own")
		}

		respond(http.NotFound)
		f.holdAfterChange(m, "last")
		f.put("/elsewhere", "1")
		f.want("step", "group", "a=last")
	})
}

// A program that starts to iterate during an outage gets the last known value. A later step would repeat finished work.
func TestOnlyTheFirstStepYieldsAStaleValueInAnOutage(t *testing.T) {
	forFollowers(t, iterating, func(_ *testing.T, m *harness.Member, f *follower) {
		f.holdAfterChange(m, "other")
		f.put("/group/a", "own")
		f.proxies.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.URL.Path == "/v1/watch" {
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			next.ServeHTTP(w, r)
		})
		f.proxies.set(healthy) // It breaks the streams.
		f.want("first", "group", "a=other")
		f.wantAfter(func() { f.proxies.intercept(nil) }, "step", "group", "a=own")
	})
}

// The event of the client's write lacks its data, because a later write has superseded it.
func TestCatchingUpContinuesPastAnEventWithoutData(t *testing.T) {
	forFollowers(t, omitLayers(languages), func(t *testing.T, m *harness.Member, f *follower) {
		c, path := m.Client(), f.root+"/value"
		f.hold()
		f.put("/value", "own")
		own, err := c.Get(t.Context(), path, client.Local)
		check(t, err)
		var scripted atomic.Bool
		f.proxies.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.URL.Query().Get("path") != path || r.Header.Get("Last-Event-ID") == "" {
				next.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Holt-Zxid", fmt.Sprint(own.Stat.Mzxid))
			fmt.Fprintf(w, "event: open\nid: %s\ndata: {\"zxid\":%[1]s,\"leader\":\"a\"}\n\n", r.Header.Get("Last-Event-ID"))
			fmt.Fprintf(w, "id: %d\n"+`data: {"zxid":%[1]d,"events":[{"type":"NodeDataChanged","path":%q,"superseded":true}]}`+"\n\n", own.Stat.Mzxid, path)
			if http.NewResponseController(w).Flush() == nil {
				scripted.Store(true)
				<-r.Context().Done()
			}
		})
		f.proxies.set(healthy)
		f.eventually("has received the event", scripted.Load)
		f.wantAfter(func() {
			put(t, c, path, "later")
			f.proxies.intercept(nil)
			f.proxies.set(healthy)
		}, "fresh", "value", "later")
	})
}

// catchUpDespiteFaults lets each client change its own group while its streams are held back. After a fault, and another write,
// its list must equal the group.
func catchUpDespiteFaults(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 2))
	cluster := bin.NewSplit(t, 3, nil).Start()
	c := cluster.Client(0)
	groups := map[*follower]map[string]string{}
	var followers []*follower
	for _, language := range languages {
		f := startFollower(t, language, cluster.Members...)
		followers = append(followers, f)
		groups[f] = map[string]string{"a": "old"}
	}
	var backup bytes.Buffer
	_, _, err := c.Backup(t.Context(), &backup)
	check(t, err)

	faults := []temporaryFault{
		{"no fault", func() func() { return func() {} }},
		{"the first member is killed", func() func() { return kill.begin(cluster, cluster.Members[0]) }},
		{"the leader is killed", func() func() { return kill.begin(cluster, cluster.Leader()) }},
		{"the event buffer overflows", func() func() {
			overflowEventBuffer(t, cluster.Cluster)
			return func() {}
		}},
		{"a backup is restored", func() func() {
			_, err := c.Restore(t.Context(), bytes.NewReader(backup.Bytes()), true)
			check(t, err)
			for _, f := range followers {
				groups[f] = map[string]string{"a": "old"}
			}
			return func() {}
		}},
	}
	writes := 0
	change := func(f *follower) {
		writes++
		name := string(rune('a' + random.IntN(4)))
		if groups[f][name] != "" && random.IntN(2) == 0 {
			f.ask("done", "remove", f.root+"/group/"+name)
			delete(groups[f], name)
			return
		}
		groups[f][name] = fmt.Sprint(writes)
		f.put("/group/"+name, groups[f][name])
	}
	for _, fault := range shuffled(random, faults) {
		t.Log(fault.name)
		for _, f := range followers {
			f.hold()
			for range 1 + random.IntN(4) {
				change(f)
			}
		}
		end := fault.begin()
		for _, f := range followers {
			writes++
			groups[f]["z"] = fmt.Sprint(writes) // A step is due only if the group differs from the last one.
			f.put("/group/z", groups[f]["z"])
			var want []string
			for _, name := range slices.Sorted(maps.Keys(groups[f])) {
				want = append(want, name+"="+groups[f][name])
			}
			f.wantAfter(f.release, []string{"fresh", "step"}[random.IntN(2)], "group", strings.Join(want, " "))
		}
		end()
	}
}

// overflowEventBuffer writes until no member can resume a stream from the zxid at which it began.
func overflowEventBuffer(t *testing.T, cluster *harness.Cluster) {
	t.Helper()
	c := cluster.Client(0)
	since := cluster.Zxid()
	var ops []wire.Op
	for i := range 500 {
		ops = append(ops, client.PutOp(fmt.Sprint("/", i, strings.Repeat("x", 900)), nil, client.Making{}))
	}
	const maxTransactions = 200
	for range maxTransactions {
		_, err := c.Txn(t.Context(), ops)
		check(t, err)
		last, err := c.LastChange(t.Context(), client.WatchOptions{Paths: []string{"/absent"}}, since)
		check(t, err)
		if last.Changed == nil {
			return
		}
	}
	t.Fatalf("zxid %d is still in the event buffer after %d large transactions", since, maxTransactions)
}

// A new client has no zxid, so it reads the previous program's write only if both start at the same member.
func TestClientsStartWithTheFirstEndpoint(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	put(t, m.Client(), "/a", "data")
	forEachLanguage(t, func(t *testing.T, language string) {
		d := startDriver(t, language, slices.Repeat([]*harness.Member{m}, 16), time.Minute, time.Minute)
		d.ask("got", "get", "/a")
		if d.proxies[0].received.Load() == 0 {
			t.Error("the first of 16 endpoints served nothing, want it to serve the first read")
		}
	})
}

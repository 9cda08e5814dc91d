package clients

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/harness"
	"holt/tests/tier"
)

// A live value is a client's copy of a znode that a watch keeps current. Adding more of them to a client does not download
// an existing one again.
func TestNewLiveValueDoesNotDownloadTheOthers(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forLanguages(t, omitLayers(languages), func(t *testing.T, language string) {
		c, large := m.Client(), strings.Repeat("x", 50_000)
		d := startDriver(t, language, []*harness.Member{m}, time.Minute, steadySession)
		put(t, c, "/"+language, large)
		d.send("live", "/"+language)
		d.awaitValue(large, "current")
		for i := range 4 {
			path := fmt.Sprintf("/%s-%d", language, i)
			put(t, c, path, "old")
			d.send("live", path)
			d.awaitValue("old", "current")
			put(t, c, path, "new")
			d.awaitValue("new", "current")
		}
		if received := d.proxies[0].received.Load(); received >= 2*int64(len(large)) {
			t.Errorf("the client received %d bytes for a value of %d, want the value downloaded only once", received, len(large))
		}
	})
}

// While a client may not read a znode, its live value keeps the old data and is marked stale. It becomes current once
// reading is allowed again. Another live value of the same client keeps updating.
func TestLiveValueOutlastsADenial(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forLanguages(t, omitLayers(languages), func(t *testing.T, language string) {
		c, path := m.Client(), "/"+language
		allow := func(perms string) {
			_, err := c.SetACL(t.Context(), path, []wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: perms}}, client.Any())
			check(t, err)
		}
		put(t, c, path, "old")
		put(t, c, path+"-other", "first")
		d := startDriver(t, language, []*harness.Member{m}, 15*time.Second, steadySession)
		d.send("live", path)
		d.awaitValue("old", "current")
		d.send("live", path+"-other")
		d.awaitValue("first", "current")
		allow("wa")
		put(t, c, path, "new")
		d.awaitValue("old", "stale")
		put(t, c, path+"-other", "second")
		d.awaitValue("second", "current")
		allow("rwa")
		d.awaitValue("new", "current")
	})
}

// followMany starts a driver with n live values, and returns once all of them have followed a change.
func followMany(t *testing.T, language string, n int, f fault) *driver {
	t.Helper()
	requirePackages(t)
	m := bin.NewMember(t, language).Start().Ready()
	c := m.Client()
	const parent = "/configuration/of/the/billing/service/tenants"
	writeAll := func(op func(path string) wire.Op) {
		const perTransaction = 100
		for first := 0; first < n; first += perTransaction {
			var ops []wire.Op
			for i := range perTransaction {
				ops = append(ops, op(parent+"/"+strconv.Itoa(first+i)))
			}
			_, err := c.Txn(t.Context(), ops)
			check(t, err)
		}
	}
	writeAll(func(path string) wire.Op { return client.CreateOp(path, nil, client.Making{Parents: true}) })
	d := startDriver(t, language, []*harness.Member{m}, 2*time.Minute, steadySession)
	d.proxies.set(f)
	d.send("many", parent)
	harness.Eventually(t, 5*time.Minute, "the values have been read", func() bool { return len(d.printed("following"))+len(d.printed("failed")) > 0 })
	writeAll(func(path string) wire.Op { return client.SetOp(path, []byte(path), client.Any()) })
	d.await("updated", 1)

	const limit = 20
	process := fmt.Sprintf("/proc/%d/", d.cmd.Process.Pid)
	threads, err := os.ReadDir(process + "task")
	check(t, err)
	files, err := os.ReadDir(process + "fd")
	check(t, err)
	connections := 0
	for _, file := range files {
		if target, _ := os.Readlink(process + "fd/" + file.Name()); strings.HasPrefix(target, "socket:") {
			connections++
		}
	}
	t.Logf("%d live values use %d threads and %d connections", n, len(threads), connections)
	if len(threads) > limit || connections > limit {
		t.Errorf("%d live values use %d threads and %d connections, want at most %d of each", n, len(threads), connections, limit)
	}
	return d
}

// In Python and TypeScript, 700 live values (watched copies of znodes) all receive an update, and use at most 20
// threads and 20 connections. The proxy would reject a single URL with all their paths as too long.
func TestLiveValuesShareStreams(t *testing.T) {
	t.Parallel()
	for _, language := range []string{"python", "typescript"} {
		t.Run(language, func(t *testing.T) { followMany(t, language, 700, shortURLs) })
	}
}

// In Python and TypeScript, 2,000 live values all receive an update, and use at most 20 threads and 20 connections. The
// test then logs the client's CPU usage during an idle minute, but sets no limit on it.
func TestCostOfIdleLiveValues(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, language := range []string{"python", "typescript"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			d := followMany(t, language, 2000, healthy)
			ticks := func() int64 { // of 10 ms, in user and kernel mode
				stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", d.cmd.Process.Pid))
				check(t, err)
				fields := strings.Fields(string(stat))
				return number(t, fields[13]) + number(t, fields[14])
			}
			before := ticks()
			time.Sleep(time.Minute)
			t.Logf("they use %.2f %% of a core", float64(ticks()-before)/time.Minute.Seconds())
		})
	}
}

// A client downloads a live document once at the start and once for an update, but not when locks in its subtree are
// acquired and released. After a reset of the watch stream, it downloads the document again without sending an ETag.
func TestLiveDocumentIsFetchedOnlyAfterAChangeOrAReset(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forLanguages(t, omitLayers(languages), func(t *testing.T, language string) {
		c, path, large := m.Client(), "/"+language, strings.Repeat("x", 50_000)
		release := func(n int) {
			_, err := c.PutDocument(t.Context(), path, map[string]any{"a": n, "b": n, "lock": large}, client.DocumentOptions{})
			check(t, err)
		}
		release(0)
		d := startDriver(t, language, []*harness.Member{m}, time.Minute, steadySession)
		var reads, conditionalReads atomic.Int64
		var resetNext atomic.Bool
		d.proxies.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if strings.HasPrefix(r.URL.Path, "/v1/documents") {
				conditionalReads.Add(int64(len(r.Header["If-None-Match"])))
				reads.Add(1)
			} else if r.URL.Path == "/v1/watch" && resetNext.Swap(false) {
				r.Header.Set("Last-Event-ID", "invalid")
			}
			next.ServeHTTP(w, r)
		})
		d.send("document", path)
		d.awaitLast("value", "0", "current")
		if received := d.proxies[0].received.Load(); received >= 2*int64(len(large)) {
			t.Errorf("the client received %d bytes for a document of %d, want the document downloaded only once", received, len(large))
		}

		session := openSession(t, c)
		for range 20 {
			held, err := session.Lock(t.Context(), path+"/lock", client.LockOptions{})
			check(t, err)
			check(t, held.Unlock(t.Context()))
		}
		release(1)
		d.awaitLast("value", "1", "current")
		if got := reads.Swap(0); got != 2 {
			t.Errorf("two versions of the document and 20 locks caused %d reads, want 2", got)
		}

		// ETags repeat after a wipe, so the first read after a reset must be unconditional.
		conditionalReads.Store(0)
		resetNext.Store(true)
		d.proxies.set(healthy)
		d.eventually("has read again after a reset", func() bool { return reads.Load() > 0 })
		if conditionalReads.Load() > 0 {
			t.Error("the read after a reset sent If-None-Match, want an unconditional read")
		}
	})
}

// A live document becomes stale while one of its keys is unreadable, and current again once that key is deleted. Another
// document of the same client keeps updating.
func TestLiveDocumentReportsAnUnreadableKey(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forLanguages(t, omitLayers(languages), func(t *testing.T, language string) {
		c, path := m.Client(), "/"+language
		release := func(path, n string) {
			_, err := c.PutDocument(t.Context(), path, fmt.Sprintf("{a: %s, b: %[1]s, secret: x}", n), client.DocumentOptions{})
			check(t, err)
		}
		d := startDriver(t, language, []*harness.Member{m}, 15*time.Second, steadySession)
		for path, n := range map[string]string{path: "1", path + "-other": "2"} {
			release(path, n)
			d.send("document", path)
			d.awaitLast("value", n, "current")
		}
		_, err := c.SetACL(t.Context(), path+"/secret", []wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: "a"}}, client.Any())
		check(t, err)
		d.awaitValue("1", "stale")
		release(path+"-other", "3")
		d.awaitValue("3", "current")
		_, err = c.Delete(t.Context(), path+"/secret", client.Any())
		check(t, err)
		d.awaitLast("value", "1", "current")
	})
}

// Ephemerals push the subtree above MaxDocumentZnodes, which makes the document stale. Closing a session removes enough
// of them.
func TestALiveDocumentRecoversOnceItsSubtreeIsWithinTheZnodeLimit(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forLanguages(t, omitLayers(languages), func(t *testing.T, language string) {
		c, path := m.Client(), "/"+language
		_, err := c.PutDocument(t.Context(), path, "{a: 1, b: 1}", client.DocumentOptions{})
		check(t, err)
		d := startDriver(t, language, []*harness.Member{m}, 15*time.Second, steadySession)
		d.send("document", path)
		d.awaitLast("value", "1", "current")
		ops := slices.Repeat([]wire.Op{client.CreateOp(path+"/e-", nil, client.Making{Mode: client.EphemeralSequential})}, 1000)
		var session *client.Session
		for range znode.MaxDocumentZnodes / len(ops) {
			session = openSession(t, c)
			_, err := session.Client().Txn(t.Context(), ops)
			check(t, err)
		}
		put(t, c, path+"/a", "1")
		d.awaitLast("value", "1", "stale")
		check(t, session.Close(t.Context()))
		d.awaitLast("value", "1", "current")
	})
}

// groupHistory changes a group of ephemerals, and remembers each of its states in the form that a driver prints.
type groupHistory struct {
	t       *testing.T
	session *client.Session
	path    string
	members map[string]string
	states  []string
}

// apply commits one transaction, which sets the data of members, or removes those whose data is empty.
func (g *groupHistory) apply(changes map[string]string) {
	var ops []wire.Op
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		path, data := g.path+"/"+name, changes[name]
		switch {
		case data == "":
			ops = append(ops, client.DeleteOp(path, client.Any()))
		case g.members[name] == "":
			ops = append(ops, client.CreateOp(path, []byte(data), client.Making{Mode: client.Ephemeral, Parents: true}))
		default:
			ops = append(ops, client.SetOp(path, []byte(data), client.Any()))
		}
	}
	_, err := g.session.Client().Txn(g.t.Context(), ops)
	check(g.t, err)
	maps.Copy(g.members, changes)
	maps.DeleteFunc(g.members, func(_, data string) bool { return data == "" })
	var words []string
	for _, name := range slices.Sorted(maps.Keys(g.members)) {
		words = append(words, name+"="+g.members[name])
	}
	g.states = append(g.states, strings.Join(words, " "))
}

// requireShownBy waits until a driver shows the current group, and checks that it has shown only earlier states, in order.
func (g *groupHistory) requireShownBy(d *driver) {
	g.t.Helper()
	d.awaitLast("members", strings.Fields(g.states[len(g.states)-1])...)
	remaining := g.states
	for _, words := range d.printed("members") {
		i := slices.Index(remaining, strings.Join(words, " "))
		if i < 0 {
			g.t.Errorf("%s showed the group %q after %q, want one that existed then or later", d.name, words, remaining[0])
			return
		}
		remaining = remaining[i:]
	}
}

// Transactions replace and update the members of a group, while each client's connection is cut at random. The events that
// a client has missed then lack their data, because the history has no ephemerals. HOLT_TEST_SEED selects the changes and the
// outages, although the timing still varies. Another group changes steadily, and is followed over a slow link. Finally, each
// client changes a group of its own, whose list must show those writes after catching up.
func TestMemberListsShowOnlyGroupsThatExisted(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	for _, seed := range tier.SeedRange(t, harness.Size[uint64](1, 10)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			group := &groupHistory{t: t, session: openSession(t, m.Client()), path: fmt.Sprint("/group-", seed), members: map[string]string{}}
			group.apply(map[string]string{"a": "0", "b": "0"})
			drivers := startDrivers(t, memberList, []*harness.Member{m}, time.Minute, steadySession)
			for _, d := range drivers {
				d.send("members", group.path)
				d.await("members", 1)
			}
			for round := range harness.Size(3, 10) {
				for _, d := range drivers {
					d.proxies.set([]fault{badGateway, badGateway, lossy, healthy}[random.IntN(4)])
				}
				for step := range 60 {
					data := fmt.Sprint(round*100 + step + 1)
					name := slices.Sorted(maps.Keys(group.members))[random.IntN(len(group.members))]
					if random.IntN(4) == 0 {
						group.apply(map[string]string{name: "", "m" + data: data})
					} else {
						group.apply(map[string]string{name: data})
					}
				}
				for _, d := range drivers {
					d.proxies.set(lossy)
				}
				for _, d := range drivers {
					group.requireShownBy(d)
				}
			}
		})
		t.Run(fmt.Sprint("seed ", seed, " on a slow link"), func(t *testing.T) {
			forLanguages(t, omitLayers(languages), func(t *testing.T, language string) { followOverASlowLink(t, m, language, seed) })
		})
		t.Run(fmt.Sprint("seed ", seed, " with own writes"), func(t *testing.T) { catchUpDespiteFaults(t, seed) })
	}
}

// followOverASlowLink changes a group steadily, using about half of the capacity of its client's link. Reading the group takes
// several seconds, and the changes of that time take longer than the client waits for a hidden event. The list must catch
// up without further reads. Its age is counted in transactions, which a busy machine slows down too.
func followOverASlowLink(t *testing.T, m *harness.Member, language string, seed uint64) {
	const (
		size, busy     = 200, 8 // the members, and those of them that change
		bytesPerSecond = 8000
		interval       = 100 * time.Millisecond
		maxAge         = 20 // A list that has just been read is about three times as old.
		maxReads       = 2
	)
	random := rand.New(rand.NewPCG(seed, 1))
	group := &groupHistory{t: t, session: openSession(t, m.Client()), path: fmt.Sprintf("/%.2s%d", language, seed), members: map[string]string{}}
	all := map[string]string{}
	for i := range size {
		all[fmt.Sprint("m", i)] = "0"
	}
	group.apply(all)
	d := startDriver(t, language, []*harness.Member{m}, time.Minute, steadySession)
	var reads atomic.Int64
	d.proxies.intercept(slowWatches(m, bytesPerSecond, &reads))
	d.send("members", group.path)

	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for step, current := 1, 0; current < 50; step++ { // current counts the steps in a row at which the list was young.
		<-ticker.C
		changes := map[string]string{}
		for _, i := range random.Perm(busy)[:busy/2] {
			changes[fmt.Sprint("m", i)] = fmt.Sprint(step)
		}
		group.apply(changes)
		age := step + maxAge
		if shown := d.printed("members"); len(shown) > 0 {
			age = step - slices.Index(group.states, strings.Join(shown[len(shown)-1], " "))
		}
		current++
		if age > maxAge {
			current = 0
		}
		if reads.Load() > maxReads || step > 1200 {
			t.Fatalf("after %d transactions and %d reads of the group, the list is %d transactions old; want at most %d reads and an age of at most %d",
				step, reads.Load(), age, maxReads, maxAge)
		}
	}
	t.Logf("the list caught up after %d transactions and %d reads", len(group.states), reads.Load())
	group.requireShownBy(d)
}

// slowWatches returns a script that passes a member's streams on at a limited rate, and counts those that read a state. It ends
// such a stream after the state, because the kernel's buffers would hide from the member that the client has fallen behind.
func slowWatches(m *harness.Member, bytesPerSecond int, reads *atomic.Int64) script {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.URL.Path != "/v1/watch" {
			next.ServeHTTP(w, r)
			return
		}
		request, _ := http.NewRequestWithContext(r.Context(), http.MethodGet, m.URL+r.RequestURI, nil)
		request.Header = r.Header.Clone()
		request.Header.Del("Accept-Encoding")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		defer response.Body.Close()
		var body io.Reader = response.Body
		if r.Header.Get("Last-Event-ID") == "" {
			reads.Add(1)
			body = readState(response.Body)
			response.Body.Close()
		}
		maps.Copy(w.Header(), response.Header)
		w.WriteHeader(response.StatusCode)
		const packetsPerSecond = 20
		packet := make([]byte, bytesPerSecond/packetsPerSecond)
		for free := time.Now(); ; {
			n, err := body.Read(packet)
			if time.Since(free) > time.Second/packetsPerSecond { // An idle link saves no capacity for later.
				free = time.Now()
			}
			free = free.Add(time.Duration(n) * time.Second / time.Duration(bytesPerSecond))
			time.Sleep(time.Until(free))
			w.Write(packet[:n])
			if http.NewResponseController(w).Flush() != nil || err != nil {
				return
			}
		}
	}
}

// readState returns the messages of a stream up to and including its open event.
func readState(stream io.Reader) io.Reader {
	var state bytes.Buffer
	open := false
	for lines := bufio.NewScanner(stream); lines.Scan(); {
		state.WriteString(lines.Text() + "\n")
		if open && lines.Text() == "" {
			break
		}
		open = open || lines.Text() == "event: open"
	}
	return &state
}

// scriptResumedStreams makes the driver reconnect, and responds to each stream that resumes at a position with an open event
// and the given text. The stream then ends, or with stay remains silent. Streams without a position reach the member.
func (d *driver) scriptResumedStreams(text string, stay bool) {
	d.proxies.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		position := r.Header.Get("Last-Event-ID")
		if position == "" {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Holt-Zxid", position)
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprintf(w, "event: open\nid: %s\ndata: {\"zxid\":%[1]s,\"leader\":\"a\"}\n\n%s", position, text)
		if stay && http.NewResponseController(w).Flush() == nil {
			<-r.Context().Done()
		}
	})
	d.proxies.set(healthy)
}

// If the event that would bring a new member's data never arrives, as when an ACL hides it, the client reads the group again.
// An outage before its first read is no part of that read, and does not prolong the wait.
func TestAMemberListDoesNotWaitForAHiddenEvent(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forLanguages(t, omitLayers(languages), func(t *testing.T, language string) {
		group := &groupHistory{t: t, session: openSession(t, m.Client()), path: "/" + language, members: map[string]string{}}
		group.apply(map[string]string{"old": "1"})
		d := startDriver(t, language, []*harness.Member{m}, time.Minute, steadySession)
		const outage = 10 * time.Second
		d.proxies.set(sick)
		d.send("members", group.path)
		time.Sleep(outage)
		d.proxies.set(healthy)
		d.await("members", 1)
		began := time.Now()
		d.proxies.set(badGateway)
		group.apply(map[string]string{"old": "", "new": "2"})
		zxid := group.session.Client().Zxid()
		d.scriptResumedStreams(fmt.Sprintf(`id: %d`+"\n"+`data: {"zxid":%[1]d,"events":[{"type":"NodeDeleted","path":"%s/old"},`+
			`{"type":"NodeCreated","path":"%[2]s/new","superseded":true}]}`+"\n\n", zxid, group.path), true)
		group.requireShownBy(d)
		if waited := time.Since(began); waited > 2*outage {
			t.Errorf("the list was held back for %v after an outage of %v, want about 2s", waited, outage)
		}
	})
}

// A proxy cuts every resumed stream within its first message, so each connection opens but brings no change.
func TestALiveValueGetsPastAMessageThatAlwaysBreaksItsStream(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forLanguages(t, omitLayers(languages), func(t *testing.T, language string) {
		path := "/" + language
		put(t, m.Client(), path, "old")
		d := startDriver(t, language, []*harness.Member{m}, time.Minute, steadySession)
		d.send("live", path)
		d.awaitValue("old", "current")
		d.proxies.set(badGateway)
		put(t, m.Client(), path, "new")
		d.scriptResumedStreams(`data: {"zxid":`, false)
		d.awaitValue("new", "current")
	})
}

// The only endpoint of a watch is a member that is cut off. It accepts each connection, but names no leader.
func TestAWatchWarnsOfAMemberWithoutALeader(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forLanguages(t, omitLayers(languages), func(t *testing.T, language string) {
		d := startDriver(t, language, []*harness.Member{m}, callTimeout, steadySession)
		d.proxies.intercept(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
			w.Header().Set("Holt-Zxid", "1")
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, "event: open\nid: 1\ndata: {\"zxid\":1,\"leader\":\"\"}\n\n")
		})
		d.send("watch", "/")
		d.eventually("has warned", func() bool { return d.log.Has("may be missing changes, because its member has no leader") })
	})
}

package clients

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

// The libraries and the command line run through random member failures, outages and restores. They must report only
// events, values and leaders that existed, in order, apply each write once, and never hold a lock at the same time.
// HOLT_TEST_SEED selects the writes and the faults, although the timing still varies.
func TestClientsUnderRandomFaults(t *testing.T) {
	t.Parallel()
	for _, seed := range tier.SeedRange(t, harness.Size[uint64](1, 2)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runTrial(t, memberList, seed) })
	}
}

// This is TestClientsUnderRandomFaults for clients that reach the cluster through a TCP balancer or one DNS name.
func TestClientsWithOneAddressUnderRandomFaults(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, way := range []access{tcpBalancer, dnsName} {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			runTrial(t, way, tier.SeedRange(t, 1)[0])
		})
	}
}

const (
	valuePath    = "/data/value"
	groupPath    = "/data/group"
	electionPath = "/election"
	handledPath  = "/handled"
	// longOutage outlasts a session and the first attempt to open another.
	longOutage = steadySession + callTimeout + 3*time.Second
)

// A trial is one run of the random test. It is the only writer below /data, so it knows the truth.
type trial struct {
	t         *testing.T
	random    *rand.Rand
	cluster   *harness.Split
	direct    *client.Client  // bypasses the proxies
	session   *client.Session // owns the members of the group and the trial's own candidates
	backup    []byte
	libraries []*driver
	drivers   []*driver // the libraries and the command line

	writes     int               // also the latest data, so that all data is unique
	events     []trueEvent       // in order
	values     []string          // in order
	group      map[string]string // the current members
	written    map[string]bool   // each NAME=DATA that the group has had
	candidates map[string]string // the data of the trial's own candidates, by fencing token
	campaigned string            // the data of the latest of them
	elections  int
	handled    string // the current data at handledPath
}

type trueEvent struct {
	zxid             int64
	kind, path, data string
}

// A temporaryFault lasts until the returned function is called.
type temporaryFault struct {
	name  string
	begin func() (end func())
}

func runTrial(t *testing.T, way access, seed uint64) {
	requirePackages(t)
	r := &trial{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), cluster: bin.NewSplit(t, 3, harness.Env{"HOLT_SUPER": superuser()}).Start(),
		written: map[string]bool{}, candidates: map[string]string{},
	}
	r.start(way)
	r.surviveSingleFailures()
	r.repeatUnknownWrites()
	r.fallBehind()
	outages := shuffled(r.random, []temporaryFault{
		r.proxyOutage("responds with 502", badGateway), r.proxyOutage("responds with 404", unrouted),
		r.proxyOutage("is silent", silent), r.proxyOutage("drops all responses", dropping), {"two members are frozen", r.freezeQuorum},
	})
	temporaryFaults := []temporaryFault{
		outages[0], {"a backup is restored", r.restoreUnnoticed},
		outages[1], outages[2], {"policies deny reads", r.deny}, {"all members restart", r.restartAll},
	}
	for _, next := range shuffled(r.random, temporaryFaults[:harness.Size(2, len(temporaryFaults))]) {
		r.electDespite(next)
	}

	create(t, r.direct, "/jobs/item-0000000000")
	r.drivers[len(r.libraries)].await("took", 1)
	r.awaitChildren(electionPath, 0)
	checkOneHolder(t, r.drivers, "elected")
	for _, d := range r.drivers {
		r.checkEvents(d)
		r.checkValues(d)
		r.checkLeaders(d)
	}
}

func shuffled[T any](random *rand.Rand, list []T) []T {
	random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

// start saves the backup and starts the applications.
func (r *trial) start(way access) {
	var err error
	r.direct, err = client.New(client.Config{Endpoints: r.cluster.URLs(0), User: "root", Password: rootPassword, Timeout: harness.Patience})
	check(r.t, err)
	r.t.Cleanup(r.direct.Close)
	create(r.t, r.direct, "/log", "/data", groupPath, "/jobs", "/services")
	for _, language := range languages {
		create(r.t, r.direct, "/log/"+language)
	}
	put(r.t, r.direct, valuePath, "0")
	r.handled = "0"
	put(r.t, r.direct, handledPath, r.handled)
	var backup bytes.Buffer
	_, _, err = r.direct.Backup(r.t.Context(), &backup)
	check(r.t, err)
	r.backup = backup.Bytes()
	r.session = openSession(r.t, r.direct)
	r.libraries = startDrivers(r.t, way, r.cluster.Members, callTimeout, steadySession)
	commandLine := startDriverVia(r.t, way, "command", r.cluster.Members, callTimeout, steadySession)
	r.drivers = append(slices.Clone(r.libraries), commandLine)
	for _, d := range r.drivers {
		r.startObserver(d)
	}
	r.awaitMembers()
	commandLine.send("take", "/jobs")
	commandLine.send("handle", handledPath)
	for _, d := range r.drivers {
		d.send("events", "/data")
		d.send("live", valuePath)
		d.send("members", groupPath)
		d.send("register", "/services/"+d.language)
		d.await("subscribed", 1)
	}
	commandLine.eventually("has asked for an item", func() bool {
		return slices.ContainsFunc(r.cluster.Members, func(m *harness.Member) bool { return m.Sum(`holt_http_requests_total.*/v1/claims.*`) > 0 })
	})
	r.converge()
}

// startObserver follows the leader. A client that reads the leader separately gets one that its stream never mentions,
// because a restore removes it before the response arrives.
func (r *trial) startObserver(d *driver) {
	var step atomic.Int64
	await := func(req *http.Request, n int64) {
		for step.Load() < n && req.Context().Err() == nil {
			time.Sleep(goDriverPause)
		}
	}
	const requested, elected, read, removed = 1, 2, 3, 4
	d.proxies.intercept(func(w http.ResponseWriter, req *http.Request, next http.Handler) {
		if req.URL.Path != "/v1/locks"+electionPath || !step.CompareAndSwap(0, requested) {
			next.ServeHTTP(w, req)
			return
		}
		await(req, elected)
		query := req.URL.Query()
		query.Set("consistency", "linearizable")
		req.URL.RawQuery = query.Encode()
		respondAfter(w, req, next, func() {
			step.Store(read)
			await(req, removed)
		})
	})
	defer d.proxies.intercept(nil)
	d.send("leader", electionPath)
	d.eventually("has looked for a leader", func() bool { return step.Load() > 0 || len(d.printed("leader")) > 0 })
	if step.Load() > 0 {
		r.campaign()
		step.CompareAndSwap(requested, elected)
		d.eventually("has read the leader", func() bool { return step.Load() == read })
		r.restore()
		r.awaitMembers()
		step.Store(removed)
	}
	d.awaitLast("leader", "0", "")
}

// surviveSingleFailures takes out one member at a time, while the proxies drop responses. The libraries also write and
// contend for a lock, and must keep their sessions. In the long version, each failure outlasts a session's timeout.
func (r *trial) surviveSingleFailures() {
	for _, d := range r.libraries {
		d.send("session", "/"+d.language)
		d.send("watch", "/log")
		d.await("session", 1)
		d.await("watching", 1)
	}
	for _, d := range r.libraries {
		d.send("write", "/log/"+d.language)
		d.send("contend", "/lock")
		d.await("hold", 1)
	}
	for _, d := range r.drivers {
		d.spread.Store(true)
	}
	r.setProxies(lossy)
	awaitProgress(r.libraries, 20)
	for round := range harness.Size(1, 2) {
		for _, disrupt := range shuffled(r.random, []disruption{kill, freeze, cutOff}) {
			victim := r.cluster.Leader()
			if round > 0 {
				victim = r.cluster.Followers()[r.random.IntN(2)]
			}
			r.t.Logf("%s: member %s is %s", time.Now().Format(time.TimeOnly), victim.Name, disrupt.name)
			r.write()
			end := disrupt.begin(r.cluster, victim)
			time.Sleep(harness.Size(0, steadySession+2*time.Second))
			awaitProgress(r.libraries, 2)
			end()
		}
	}
	r.setProxies(healthy)
	checkWorkload(r.t, r.direct, r.libraries)
	r.awaitChildren("/lock", 0)
	r.converge()
}

// repeatUnknownWrites loses a write or its response, and repeats the write with its key from a new process. The outcome
// must stay unknown during the outage, and the write must be applied once in the end.
func (r *trial) repeatUnknownWrites() {
	create(r.t, r.direct, "/submitted")
	submit := func(language, key string, forward bool, status int, code string) (*driver, string) {
		d := startDriver(r.t, language, r.cluster.Members, harness.Patience, steadySession)
		d.proxies.intercept(func(w http.ResponseWriter, req *http.Request, next http.Handler) {
			if forward {
				next.ServeHTTP(httptest.NewRecorder(), req)
			}
			w.Header().Set("Retry-After", "3600") // The client gives up after one round.
			refuse(w, status, code, "")
		})
		d.send("submit", key)
		return d, d.await("unsettled", 1)[0]
	}
	for _, language := range implementations {
		_, key := submit(language, "new", r.random.IntN(4) > 0, http.StatusGatewayTimeout, "outcome_unknown")
		d, key := submit(language, key, false, http.StatusServiceUnavailable, "no_leader")
		d.proxies.intercept(nil)
		d.send("submit", key)
		d.await("submitted", 1)
	}
	r.awaitChildren("/submitted", len(implementations))
}

// fallBehind disconnects the applications briefly. Ephemeral znodes have no history, so their events then lack data.
func (r *trial) fallBehind() {
	r.setProxies(unrouted)
	check(r.t, r.campaign().Unlock(r.t.Context()))
	r.changeMember("visitor", "created")
	r.write()
	r.write()
	r.changeMember("visitor", "deleted")
	time.Sleep(2 * time.Second) // Every stream tries to reconnect in this time.
	r.setProxies(healthy)
	r.converge()
}

// electDespite queues a standby of each application, and checks that each gets its turn after the fault.
func (r *trial) electDespite(next temporaryFault) {
	r.awaitChildren(electionPath, 0)
	leader := r.campaign()
	for _, d := range r.drivers {
		d.awaitLast("leader", strconv.FormatUint(leader.Token, 10), strconv.Itoa(r.writes))
		d.send("elect", electionPath)
	}
	r.awaitChildren(electionPath, 1+len(r.drivers))
	r.t.Logf("%s: %s", time.Now().Format(time.TimeOnly), next.name)
	r.write()
	r.changeHandled()
	end := next.begin()
	r.write()
	end()
	_ = leader.Unlock(r.t.Context()) // A restore has already released it.
	r.elections++
	for _, d := range r.drivers {
		d.await("elected", r.elections)
	}
	r.converge()
}

func (r *trial) setProxies(f fault) {
	for _, d := range r.drivers {
		d.proxies.set(f)
	}
}

func (r *trial) heal() { r.setProxies(healthy) }

func (r *trial) proxyOutage(name string, f fault) temporaryFault {
	return temporaryFault{"the proxy " + name, func() func() {
		last := r.awaitValue()
		r.setProxies(f)
		time.Sleep(longOutage)
		for _, d := range r.libraries {
			d.awaitValue(last, "stale")
		}
		return r.heal
	}}
}

func (r *trial) freezeQuorum() func() {
	frozen := shuffled(r.random, slices.Clone(r.cluster.Members))[:2]
	for _, m := range frozen {
		m.Signal(syscall.SIGSTOP)
	}
	time.Sleep(longOutage)
	for _, m := range frozen {
		m.Signal(syscall.SIGCONT)
	}
	return r.heal
}

func (r *trial) restartAll() func() {
	for _, m := range r.cluster.Members {
		m.Kill()
	}
	r.cluster.Start()
	return r.heal
}

func (r *trial) deny() func() {
	allow := func(perms string) {
		for _, path := range []string{valuePath, groupPath} {
			_, err := r.direct.SetPolicy(r.t.Context(), path, []wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: perms}})
			check(r.t, err)
		}
	}
	last := r.awaitValue()
	allow("cdwa")
	return func() {
		for _, d := range r.libraries {
			d.awaitValue(last, "stale")
		}
		allow("cdrwa")
	}
}

// restoreUnnoticed restores the backup while some of the applications are disconnected.
func (r *trial) restoreUnnoticed() func() {
	for _, d := range shuffled(r.random, slices.Clone(r.drivers))[:2] {
		d.proxies.set(badGateway)
	}
	r.restore()
	return r.heal
}

func (r *trial) restore() {
	restored, err := r.direct.Restore(r.t.Context(), bytes.NewReader(r.backup), true)
	check(r.t, err)
	// A candidate of the trial keeps leading with a new token, until its session is closed.
	r.candidates[strconv.FormatUint(restored.Zxid, 10)] = r.campaigned
	if err := r.session.Close(r.t.Context()); client.CodeOf(err) != client.SessionExpired {
		r.t.Fatalf("Close() after a restore = %v, want session_expired", err)
	}
	r.session = openSession(r.t, r.direct)
	r.values = append(r.values, "0")
	r.handled = "0"
	r.group = map[string]string{}
}

func (r *trial) nextData() string {
	r.writes++
	return strconv.Itoa(r.writes)
}

func (r *trial) campaign() *client.Held {
	data := r.nextData()
	held, err := r.session.Election(electionPath).Campaign(r.t.Context(), []byte(data))
	check(r.t, err)
	r.candidates[strconv.FormatUint(held.Token, 10)] = data
	r.campaigned = data
	return held
}

// write makes random changes to the group and the value.
func (r *trial) write() {
	changes := [][]string{{"changed"}, {"deleted"}, {"deleted", "created"}}
	for range 5 + r.random.IntN(10) {
		if name := string(rune('a' + r.random.IntN(4))); r.group[name] == "" {
			r.changeMember(name, "created")
		} else {
			r.changeMember(name, changes[r.random.IntN(len(changes))]...)
		}
		r.changeValue()
	}
}

func (r *trial) changeValue() { r.values = append(r.values, r.commit(valuePath, "changed")) }

// changeHandled changes the data at handledPath and then its children, so that the last event carries no data.
func (r *trial) changeHandled() {
	r.handled = r.nextData()
	put(r.t, r.direct, handledPath, r.handled)
	create(r.t, r.direct, handledPath+"/"+r.handled)
}

func (r *trial) changeMember(name string, kinds ...string) {
	data := r.commit(groupPath+"/"+name, kinds...)
	delete(r.group, name)
	if kinds[len(kinds)-1] != "deleted" {
		r.group[name] = data
		r.written[name+"="+data] = true
	}
}

// commit causes events of the given kinds in one transaction, and returns the new data.
func (r *trial) commit(path string, kinds ...string) string {
	data := r.nextData()
	opFor := map[string]wire.Op{
		"created": client.CreateOp(path, []byte(data), client.Making{Mode: client.Ephemeral}),
		"changed": client.SetOp(path, []byte(data), client.Any()),
		"deleted": client.DeleteOp(path, client.Any()),
	}
	var ops []wire.Op
	for _, kind := range kinds {
		ops = append(ops, opFor[kind])
	}
	done, err := r.session.Client().Txn(r.t.Context(), ops)
	check(r.t, err)
	for _, kind := range kinds {
		r.events = append(r.events, trueEvent{int64(done.Zxid), kind, path, data})
	}
	return data
}

// awaitMembers waits until every member of the cluster has applied all writes.
func (r *trial) awaitMembers() {
	for _, m := range r.cluster.Members {
		_, err := m.Client().Sync(r.t.Context())
		check(r.t, err)
	}
}

func (r *trial) awaitChildren(path string, n int) {
	r.t.Helper()
	harness.EventuallyObserved(r.t, 2*time.Minute, fmt.Sprintf("%s has %d children", path, n), func() (any, bool) {
		z, err := r.direct.Stat(r.t.Context(), path, client.Linearizable)
		if err != nil {
			return err, n == 0 && client.CodeOf(err) == client.NoNode
		}
		return z.Stat.NumChildren, z.Stat.NumChildren == int64(n)
	})
}

// awaitValue waits until every application has the current value, and returns it.
func (r *trial) awaitValue() string {
	current := r.values[len(r.values)-1]
	for _, d := range r.drivers {
		d.awaitValue(current, "current")
	}
	return current
}

// converge waits until every application knows the current state and is registered.
func (r *trial) converge() {
	r.t.Helper()
	r.changeValue()
	r.awaitValue()
	r.drivers[len(r.libraries)].awaitLast("handled", r.handled)
	var members []string
	for _, name := range slices.Sorted(maps.Keys(r.group)) {
		members = append(members, name+"="+r.group[name])
	}
	for _, d := range r.drivers {
		d.awaitLast("members", members...)
		d.awaitLast("leader", "0", "")
		d.eventually("has seen the last event", func() bool {
			seen := d.printed("event")
			return len(seen) > 0 && number(r.t, seen[len(seen)-1][0]) >= r.events[len(r.events)-1].zxid
		})
	}
	r.awaitChildren("/services", len(r.drivers))
}

// checkEvents verifies that each event was reported once and in order, unless a reset announced the gap.
func (r *trial) checkEvents(d *driver) {
	remaining := r.events
	for _, got := range d.printed("event") {
		zxid := number(r.t, got[0])
		if got[1] == "reset" {
			for len(remaining) > 0 && remaining[0].zxid <= zxid {
				remaining = remaining[1:]
			}
			continue
		}
		if len(remaining) == 0 {
			r.t.Fatalf("%s reported the event %q after the last one", d.name, got)
		}
		if want := remaining[0]; zxid != want.zxid || got[1] != want.kind || got[2] != want.path || got[3] != want.data && got[3] != "?" {
			r.t.Fatalf("%s reported the event %q, want %+v", d.name, got, want)
		}
		remaining = remaining[1:]
	}
}

// checkValues verifies that the value and the members had only data that was written, and never went backwards.
func (r *trial) checkValues(d *driver) {
	remaining := r.values
	for _, got := range d.printed("value") {
		i := slices.Index(remaining, got[0])
		if i < 0 {
			r.t.Fatalf("%s reported the value %q after %q, want the same value or one that was written later", d.name, got[0], remaining[0])
		}
		remaining = remaining[i:]
	}
	latest := map[string]int64{}
	for _, member := range slices.Concat(d.printed("members")...) {
		name, data, _ := strings.Cut(member, "=")
		if !r.written[member] || number(r.t, data) < latest[name] {
			r.t.Errorf("%s reported the member %q, which was never written or is older than %d", d.name, member, latest[name])
			return
		}
		latest[name] = number(r.t, data)
	}
}

// checkLeaders verifies that the leaders were reported in order, each with its own data.
func (r *trial) checkLeaders(d *driver) {
	candidates := maps.Clone(r.candidates)
	for _, standby := range r.drivers {
		for _, words := range standby.printed("elected") {
			candidates[words[0]] = standby.language
		}
	}
	var latest int64
	for _, got := range d.printed("leader") {
		token := number(r.t, got[0])
		// The entry of a session that its standby has given up can lead until the session expires.
		want, known := candidates[got[0]]
		if token != 0 && (token <= latest || known && got[1] != want || !known && !slices.Contains(implementations, got[1])) {
			r.t.Errorf("%s reported the leader %q after the token %d, want a higher token with the data %q (or, if that is empty, the name of an implementation)", d.name, got, latest, want)
		}
		latest = max(latest, token)
	}
}

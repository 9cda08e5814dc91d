package clients

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// longFault is the duration of a fault that outlasts every session that is not renewed.
const longFault = defaultSession + 10*time.Second

// A recovery is a fault that the instances of a service must outlast.
type recovery struct {
	name      string
	viaLeader bool // whether the instances try the Raft leader first, rather than a follower
	run       func(*fleet)
}

var recoveries = []recovery{
	{name: "dead holder", run: (*fleet).loseHolders},
	{name: "dead waiter", run: (*fleet).loseWaiters},
	{name: "frozen member", run: func(f *fleet) { f.loseMember(freeze) }},
	{name: "cut-off leader", viaLeader: true, run: func(f *fleet) { f.loseMember(cutOff) }},
	{name: "outage", run: (*fleet).loseCluster},
	{name: "dead name server", run: (*fleet).loseNameServer},
}

// Services in every library and on the command line recover by themselves with the default settings from a dead holder
// or waiter, a frozen member, a partitioned leader, a full outage and a dead name server. No two running instances hold
// the same role (a leadership, a lock or a queue claim), and none loses a role while it can reach a healthy quorum.
func TestServicesRecoverWithTheDefaults(t *testing.T) {
	tier.Long(t)
	// The subtests mostly sleep, so they run together. Their many processes leave no capacity for other tests.
	var subtests sync.WaitGroup
	for _, r := range recoveries {
		subtests.Go(func() {
			t.Run(r.name, func(t *testing.T) { t.Log(r.measure(t)) })
		})
	}
	subtests.Wait()
}

// BenchmarkRecovery reports the longest time that each implementation takes to recover. Run it with -benchtime=1x.
func BenchmarkRecovery(b *testing.B) {
	for _, r := range recoveries {
		b.Run(r.name, func(b *testing.B) {
			for name, took := range r.measure(b) {
				b.ReportMetric(took.Seconds(), name+"-s")
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

func (r recovery) measure(t testing.TB) map[string]time.Duration {
	f := startFleet(t, r.viaLeader)
	r.run(f)
	f.awaitService("after")
	f.checkHolds()
	return f.took
}

// fleetStart lets one fleet start at a time. Starting all processes at once could starve the clusters of a small machine.
var fleetStart sync.Mutex

// startFleet returns a fleet in which each service has a holder of all roles and a standby.
func startFleet(t testing.TB, viaLeader bool) *fleet {
	fleetStart.Lock()
	defer fleetStart.Unlock()
	f := newFleet(t, viaLeader)
	f.holders = f.start("holder")
	for _, in := range f.holders {
		for _, role := range roles {
			f.awaitBegin(in.implementation, role, time.Time{})
		}
	}
	f.standbys = f.start("standby")
	f.awaitService("before")
	return f
}

// A fleet is a cluster, two name servers, and a service in each implementation.
type fleet struct {
	t          testing.TB
	cluster    *harness.Split
	members    []*harness.Member // in the order in which the instances try them
	endpoints  []string          // their URLs, with host names
	resolvConf string
	dnsFault   atomic.Bool    // whether the first name server is silent
	observer   *client.Client // of the last member, which only an outage affects

	all, holders, standbys []*instance
	outage                 [2]time.Time // the period in which instances may lose their roles
	took                   map[string]time.Duration
}

func newFleet(t testing.TB, viaLeader bool) *fleet {
	requirePackages(t)
	f := &fleet{t: t, took: map[string]time.Duration{}}
	f.cluster = bin.NewSplit(t, 3, harness.Env{"HOLT_ALLOWED_HOSTS": "a.holt.test,b.holt.test,c.holt.test"}).Start()
	leader := f.cluster.Leader()
	followers := slices.DeleteFunc(slices.Clone(f.cluster.Members), func(m *harness.Member) bool { return m == leader })
	f.members = []*harness.Member{followers[0], leader, followers[1]}
	if viaLeader {
		f.members = []*harness.Member{leader, followers[0], followers[1]}
	}
	hosts := map[string]netip.Addr{}
	for _, m := range f.members {
		address := netip.MustParseAddrPort(m.HTTPAddr)
		hosts[m.Name] = address.Addr()
		f.endpoints = append(f.endpoints, fmt.Sprintf("http://%s.holt.test:%d", m.Name, address.Port()))
	}
	serveNames(t, hosts["a"], hosts, &f.dnsFault)
	serveNames(t, hosts["b"], hosts, new(atomic.Bool))
	f.resolvConf = filepath.Join(t.TempDir(), "resolv.conf")
	check(t, os.WriteFile(f.resolvConf, fmt.Appendf(nil, "nameserver %s\nnameserver %s\n", hosts["a"], hosts["b"]), 0o644))

	f.observer = f.members[2].Client()
	for _, implementation := range implementations {
		root := "/" + implementation
		create(t, f.observer, root, root+"/config")
		_, err := recipes.Put(t.Context(), f.observer, root+"/claim", nil)
		check(t, err)
	}
	f.cluster.Equal()
	return f
}

// serveNames runs a name server at a loopback address. It finds a name's first label in hosts, unless silent is set.
func serveNames(t testing.TB, at netip.Addr, hosts map[string]netip.Addr, silent *atomic.Bool) {
	conn, err := net.ListenPacket("udp", netip.AddrPortFrom(at, 53).String())
	if err != nil {
		needs.Missing(t, fmt.Sprintf("the port of a name server (run it as root): %v", err))
	}
	var server sync.WaitGroup
	server.Go(func() {
		query := make([]byte, 1500)
		for {
			_, peer, err := conn.ReadFrom(query)
			if err != nil {
				return
			}
			if !silent.Load() {
				_, _ = conn.WriteTo(dnsResponse(query, hosts), peer) // The resolver repeats an unanswered query.
			}
		}
	})
	t.Cleanup(func() {
		conn.Close()
		server.Wait()
	})
}

// dnsResponse responds to a query in the format of RFC 1035. Only the type A has records.
func dnsResponse(query []byte, hosts map[string]netip.Addr) []byte {
	const (
		headerSize  = 12
		answerCount = 7 // the offset of its low byte
		typeA       = "\x00\x01\x00\x01"
		// A success with one question.
		flagsAndCounts = "\x81\x80\x00\x01\x00\x00\x00\x00\x00\x00"
		// The name of the question, a TTL of zero, and four bytes of data.
		record = "\xc0\x0c" + typeA + "\x00\x00\x00\x00\x00\x04"
	)
	question := query[headerSize:]
	question = question[:bytes.IndexByte(question, 0)+1+len(typeA)]
	response := slices.Concat(query[:2], []byte(flagsAndCounts), question)
	address, known := hosts[string(question[1:1+question[0]])]
	if known && strings.HasSuffix(string(question), typeA) {
		response[answerCount] = 1
		response = slices.Concat(response, []byte(record), address.AsSlice())
	}
	return response
}

func (f *fleet) await(what string, holds func() (observed any, ok bool)) {
	f.t.Helper()
	harness.EventuallyObserved(f.t, 4*defaultSession, what, holds)
}

// note records a duration, unless a longer one has that name.
func (f *fleet) note(name string, took time.Duration) {
	f.took[name] = max(f.took[name], took.Round(time.Millisecond))
}

// entries returns the holder and the waiters of a lock.
func (f *fleet) entries(path string) []wire.LockPlace {
	var lock struct{ Holders, Waiting []wire.LockPlace }
	_, _, body := f.members[2].Get("/v1/locks" + path)
	if json.Unmarshal([]byte(body), &lock) != nil {
		return nil
	}
	return append(lock.Holders, lock.Waiting...)
}

// start adds an instance in each implementation, and waits until it has queued behind the earlier ones.
func (f *fleet) start(name string) (started []*instance) {
	for _, implementation := range implementations {
		started = append(started, startInstance(f.t, implementation, name, f.endpoints, f.resolvConf))
	}
	f.all = append(f.all, started...)
	want := len(f.all) / len(implementations)
	for _, in := range started {
		f.await(fmt.Sprintf("%s has queued, so that the election and the lock have %d entries each", in, want), func() (any, bool) {
			election, lock := len(f.entries(in.path("election"))), len(f.entries(in.path("lock")))
			return fmt.Sprintf("%d and %d entries", election, lock), election == want && lock == want
		})
		in.queuedAt = time.Now()
	}
	return started
}

// awaitBegin waits until an instance has taken a role after the given time, and returns when it did.
func (f *fleet) awaitBegin(implementation, role string, after time.Time) (began time.Time) {
	f.t.Helper()
	f.await(fmt.Sprintf("the %s of %s has a new holder", role, implementation), func() (last any, ok bool) {
		for _, h := range f.holds(implementation, role) {
			last = h.holder
			if h.began.After(after) {
				began = h.began
				return last, true
			}
		}
		return last, false
	})
	return began
}

// awaitValue waits until an instance has printed a value.
func (f *fleet) awaitValue(in *instance, value string) {
	f.t.Helper()
	f.await(in.String()+" has the value "+value, func() (any, bool) { return in.output.String(), len(in.times("value "+value)) > 0 })
}

// awaitService waits until exactly the running instances are registered, have seen a new value, and have finished a new job.
func (f *fleet) awaitService(value string) {
	f.t.Helper()
	awaitExistence := func(path string, want bool) {
		f.await(fmt.Sprintf("the existence of %s is %t", path, want), func() (any, bool) {
			_, err := f.observer.Stat(f.t.Context(), path, client.Linearizable)
			return fmt.Sprintf("Stat() = %v", err), want && err == nil || !want && client.CodeOf(err) == client.NoNode
		})
	}
	var items []string
	for _, in := range f.holders {
		put(f.t, f.observer, in.path("config"), value)
		item, err := recipes.Put(f.t.Context(), f.observer, in.path("jobs"), nil)
		check(f.t, err)
		items = append(items, item)
	}
	for _, item := range items {
		awaitExistence(item, false)
	}
	for _, in := range f.all {
		awaitExistence(in.path("instances/"+in.name), in.diedAt.IsZero())
		if in.diedAt.IsZero() {
			f.awaitValue(in, value)
		}
	}
}

// A tenure is a period in which an instance has held a role.
type tenure struct {
	holder *instance
	began  time.Time
	ended  time.Time // zero if the instance has not reported an end
}

// holds returns the tenures of a role in the order of their beginning.
func (f *fleet) holds(implementation, role string) (holds []tenure) {
	for _, in := range f.all {
		if in.implementation != implementation {
			continue
		}
		for i, began := range in.times("began " + role) {
			hold := tenure{holder: in, began: began}
			if ends := in.times("ended " + role); i < len(ends) {
				hold.ended = ends[i]
			}
			holds = append(holds, hold)
		}
	}
	slices.SortFunc(holds, func(a, b tenure) int { return a.began.Compare(b.began) })
	return holds
}

// checkHolds verifies that only a death or an outage has ended a tenure, and always before the next one began.
func (f *fleet) checkHolds() {
	for _, implementation := range implementations {
		for _, role := range roles {
			holds := f.holds(implementation, role)
			for i, hold := range holds {
				end := hold.holder.diedAt
				if !hold.ended.IsZero() && (end.IsZero() || hold.ended.Before(end)) {
					end = hold.ended
					if end.Before(f.outage[0]) || end.After(f.outage[1]) {
						f.t.Errorf("%s lost the %s at %v, although it could reach a quorum", hold.holder, role, end)
					}
				}
				if i+1 < len(holds) && (end.IsZero() || holds[i+1].began.Before(end)) {
					f.t.Errorf("%s took the %s at %v while %s held it, want one holder at a time", holds[i+1].holder, role, holds[i+1].began, hold.holder)
				}
			}
		}
	}
}

// dieAfterRenewal stops each instance soon after its first renewal, when its sessions have the most time left.
func (f *fleet) dieAfterRenewal(instances []*instance) {
	for _, in := range instances {
		time.Sleep(time.Until(in.queuedAt.Add(defaultSession/3 + 200*time.Millisecond)))
		in.die()
	}
}

func (f *fleet) loseHolders() {
	f.dieAfterRenewal(f.holders)
	for _, in := range f.holders {
		for _, role := range roles {
			f.note(in.implementation, f.awaitBegin(in.implementation, role, in.diedAt).Sub(in.diedAt))
		}
	}
}

// loseWaiters lets each lock pass to a dead waiter, whose session must not gain time from that.
func (f *fleet) loseWaiters() {
	f.start("successor")
	f.dieAfterRenewal(f.standbys)
	time.Sleep(defaultSession * 11 / 20) // Less than half of the lease is left, but the long poll still waits.
	granted := time.Now()
	for _, in := range f.holders {
		in.die()
		for _, role := range lockRoles {
			check(f.t, f.observer.KillSession(f.t.Context(), f.entries(in.path(role))[0].Owner))
		}
	}
	for _, in := range f.standbys {
		for _, role := range lockRoles {
			began := f.awaitBegin(in.implementation, role, granted)
			f.note(in.implementation, began.Sub(in.diedAt))
			if began.Sub(granted) >= defaultSession {
				f.t.Errorf("%s died before it was granted the %s and kept it for %v, want less than the session timeout of %v", in, role, began.Sub(granted), defaultSession)
			}
		}
	}
}

// loseMember disrupts the member that all instances use, for longer than their sessions.
func (f *fleet) loseMember(d disruption) {
	urls := []string{f.members[0].URL, f.members[1].URL, f.members[2].URL}
	newWriter := func() *client.Client {
		c, err := client.New(client.Config{Endpoints: urls})
		check(f.t, err)
		put(f.t, c, "/written", "")
		return c
	}
	// The first write may have to wait for an election. The second finds a healthy quorum beside its member.
	writers := []*client.Client{newWriter(), newWriter()}
	end := d.begin(f.cluster, f.members[0])
	failed := time.Now()
	for i, name := range []string{"first-write", "later-write"} {
		began := time.Now()
		put(f.t, writers[i], "/written", name)
		f.note(name, time.Since(began))
	}
	f.awaitService("during")
	for _, in := range f.all {
		f.note(in.implementation, in.times("value during")[0].Sub(failed))
	}
	time.Sleep(time.Until(failed.Add(longFault)))
	end()
}

func (f *fleet) loseCluster() {
	f.outage[0] = time.Now()
	for _, m := range f.members {
		m.Kill()
	}
	time.Sleep(longFault)
	restarted := time.Now()
	for _, m := range f.members {
		f.cluster.StartMember(m)
	}
	f.cluster.Leader()
	f.outage[1] = time.Now()
	for _, implementation := range implementations {
		for _, role := range lockRoles {
			took := f.awaitBegin(implementation, role, restarted).Sub(restarted)
			f.note(implementation, took)
			// A command has exited, so nothing closes its session.
			if implementation != "command" && took >= defaultSession {
				f.t.Errorf("the %s of %s had a new holder %v after the restart, want less than the %v in which the lost session expires", role, implementation, took, defaultSession)
			}
		}
		f.note(implementation+"-claim", f.awaitBegin(implementation, "claim", restarted).Sub(restarted))
	}
}

// loseNameServer silences the first name server. The instances then need new connections, and new instances start.
func (f *fleet) loseNameServer() {
	f.dnsFault.Store(true)
	restart := kill.begin(f.cluster, f.members[0])
	restart()
	began := time.Now()
	for _, in := range f.start("newcomer") {
		f.awaitValue(in, "before")
		f.note(in.implementation, in.times("value before")[0].Sub(began))
	}
	time.Sleep(time.Until(began.Add(longFault)))
}

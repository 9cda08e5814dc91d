package raftfsm_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
	"holt/tests/tier"
)

// Parameters of a simulated day, with a few continuous clients and every kind of cluster event. HOLT_TEST_DAY sets its
// length. A whole day takes minutes to simulate, so the default is shorter.
const (
	dayLength        = 15 * time.Minute
	dayMembers       = 3
	daySpares        = 3
	dayWriters       = 3
	dayPause         = 3 * time.Second // mean pause between two writes of one writer
	dayLongSessions  = 4               // sessions that are renewed all day
	dayTimeout       = 20 * time.Second
	dayMaxEventGap   = 40 * time.Second // longest time between two events
	dayVisit         = 30 * time.Second // longest time for which a short-lived client is active
	dayCheckEvery    = 10               // number of events between two checks of the state
	dayMaxUnrepaired = 4                // most events between two repairs
	dayDigest        = time.Minute
	// dayDrift is how far a member's clock is off, at most. Outcomes are kept for ten minutes by the leader's clock.
	dayDrift = 2 * time.Minute
)

// day holds the cluster and the clients of a simulated day.
type day struct {
	*servedCluster
	rng    *rand.Rand
	age    atomic.Int64                         // offset of all members' clocks from virtual time, in ns
	drift  [raftfsmtest.MaxMembers]atomic.Int64 // additional offset of each member's clock, in ns
	over   chan struct{}                        // closed when the simulation ends
	wg     sync.WaitGroup                       // tracks the writers and the long-lived clients
	visits sync.WaitGroup                       // tracks the short-lived clients
	held   atomic.Bool                          // set while writers must not start a write
	busy   atomic.Int32                         // number of writers with a write in flight

	// Only the test's goroutine uses the fields below.
	runs              [raftfsmtest.MaxMembers]bool // whether each machine is a member or is joining
	eventsSinceRepair int
	writers           []*dayWriter
	longLived         []*longLivedClient
	visitors          []*sessionClient
	counts            map[string]int // how often each event and outcome occurred
}

// Clients write and hold sessions during random faults and membership changes. Every write must be applied exactly once,
// renewed sessions must survive, abandoned ones must expire, and the members' states must agree.
func TestADayInTheLifeOfACluster(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	length := dayLength
	if s := os.Getenv("HOLT_TEST_DAY"); s != "" {
		var err error
		if length, err = time.ParseDuration(s); err != nil || length < time.Minute {
			t.Fatalf("HOLT_TEST_DAY = %q, want a duration of at least a minute, such as 24h", s)
		}
	}
	for _, seed := range tier.Seeds(t, 1) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newDay(t, seed).live(length) })
		})
	}
}

func newDay(t *testing.T, seed uint64) *day {
	d := &day{
		servedCluster: &servedCluster{t: t, ends: map[znode.Owner]time.Time{}}, rng: rand.New(rand.NewPCG(seed, 1)), over: make(chan struct{}),
		counts: map[string]int{},
	}
	d.Cluster = raftfsmtest.NewStopped(t, raftfsmtest.Config{
		Members: dayMembers, SnapshotBytes: 16 << 10, DigestEvery: dayDigest, Network: raftfsmtest.RandomNetwork(seed),
		Attach: func(i int) raftfsmtest.Attachment {
			a := d.attach(i)
			a.Now = func() time.Time { return time.Now().Add(time.Duration(d.age.Load() + d.drift[i].Load())) }
			return a
		},
	})
	for range daySpares {
		d.AddHost() // Add all machines before any client goroutine calls Len.
	}
	for i := range dayMembers {
		d.Start(i)
		d.runs[i] = true
	}
	d.WaitReady()
	for _, p := range []string{"/e", "/w"} {
		mustPropose(t, d.Cluster, 0, znode.CreateOp(path(p), "", znode.Persistent))
	}
	for k := range dayWriters {
		w := &dayWriter{d: d, at: fmt.Sprintf("/w/%d", k), rng: rand.New(rand.NewPCG(seed, uint64(100+k)))}
		mustPropose(t, d.Cluster, 0, znode.CreateOp(path(w.at), "0", znode.Persistent))
		d.writers = append(d.writers, w)
		d.wg.Go(w.write)
	}
	for k := range dayLongSessions {
		g := &longLivedClient{holder: d.open(k%dayMembers, dayTimeout)}
		d.mustProposeAs(g.holder, 0, ephemeral(fmt.Sprintf("/e/%s", g.owner)))
		d.longLived = append(d.longLived, g)
		d.wg.Go(func() { g.keepRenewing(d, rand.New(rand.NewPCG(seed, uint64(200+k)))) })
	}
	return d
}

// live runs the simulation for the given duration.
func (d *day) live(length time.Duration) {
	began := time.Now()
	for n := 1; time.Since(began) < length; n++ {
		time.Sleep(time.Duration(d.rng.Int64N(int64(dayMaxEventGap))))
		d.startVisitor()
		d.runRandomEvent()
		if n%dayCheckEvery == 0 {
			d.repairAndCheck()
		}
	}
	d.repairAndCheck()
	close(d.over)
	d.held.Store(false)
	d.wg.Wait()
	d.check(d.Converge())
	d.t.Logf("simulated %v (%v by the members' clocks); counts: %v", time.Since(began).Round(time.Second),
		(time.Since(began) + time.Duration(d.age.Load())).Round(time.Minute), d.counts)
}

// hold waits for the writes in flight and blocks new ones.
func (d *day) hold() {
	d.held.Store(true)
	d.until("nothing is being written", func() bool { return d.busy.Load() == 0 })
}

// until is like Eventually, for conditions that take seconds.
func (d *day) until(what string, ok func() bool) {
	d.t.Helper()
	poller := testutil.Poller{Timeout: raftfsmtest.Patience, Interval: 100 * time.Millisecond}
	if !poller.Until(ok) {
		d.t.Fatalf("timed out waiting until %s (limit %v)\n%s", what, poller.Timeout, d.Describe())
	}
}

// startVisitor starts a short-lived client that leaves before the next call of repairAndCheck.
func (d *day) startVisitor() {
	n := &sessionClient{rng: rand.New(rand.NewPCG(d.rng.Uint64(), 1))}
	n.timeout = time.Second + time.Duration(d.rng.IntN(int(dayTimeout/time.Millisecond)))*time.Millisecond
	d.visitors = append(d.visitors, n)
	quiet := time.Now().Add(time.Duration(d.rng.Int64N(int64(dayVisit))))
	d.visits.Go(func() { n.live(d.servedCluster, quiet, d.over) })
}

// repairAndCheck repairs all faults, waits until departed clients must have expired, and compares the state with the expected
// one. It then advances the members' clocks by at least an hour.
func (d *day) repairAndCheck() {
	d.repair()
	d.visits.Wait()
	d.hold()
	d.WaitReady()
	d.reconcile()
	time.Sleep(dayTimeout + time.Second + 2*grace)
	// The zxid may keep rising, because clocks that disagree can cause corrections of the time.
	written := d.Converge().Zxid
	d.until(fmt.Sprint("the members have compared their states at or after zxid ", written), func() bool {
		for i := range d.Len() {
			if n := d.Node(i); n != nil && n.IsMember() && (n.Stats().DigestZxid < written || n.Stats().DigestDisputed) {
				return false
			}
		}
		return true
	})
	s := d.Converge()
	for _, v := range d.visitors {
		if v.owner != 0 && d.ended(v.owner).IsZero() {
			d.t.Errorf("session %s with timeout %v was last renewed %v ago, want it to have ended", v.owner, v.timeout, time.Since(v.tried))
		}
	}
	for _, g := range d.longLived {
		if s.Sessions.Get(g.owner) == nil {
			d.t.Errorf("session %s ended although it was renewed continuously", g.owner)
		}
	}
	if s.Sessions.Len() != dayLongSessions || s.Sessions.NumEphemerals() != dayLongSessions || orphans(s) != nil {
		d.t.Errorf("%d sessions, %d ephemerals and orphans %v remain, want %d, %d and none", s.Sessions.Len(), s.Sessions.NumEphemerals(), orphans(s), dayLongSessions, dayLongSessions)
	}
	d.counts["state checks"]++
	d.age.Add(int64(time.Hour) + d.rng.Int64N(int64(time.Hour)))
	d.held.Store(false)
}

// check verifies the state against the clients' records.
func (d *day) check(s *znode.State) {
	for _, w := range d.writers {
		w.check(s)
		d.counts["writes"] += w.sets + w.created + w.deleted
		d.counts["retried writes"] += w.retries
		d.counts["replayed writes"] += w.replayed
	}
	ends := d.truth().Ends()
	for _, v := range d.visitors {
		end, over := ends[v.owner]
		switch at := d.ended(v.owner); {
		case v.owner == 0:
			d.counts["visitors that opened no session"]++
		case !over || at.IsZero():
			d.t.Errorf("the short-lived session %s has not ended", v.owner)
		case end.Reason == znode.Closed && (v.closing.IsZero() || at.Before(v.closing)):
			d.t.Errorf("session %s was closed before its client asked for that", v.owner)
		case end.Reason == znode.Expired && at.Before(v.renewed.Add(v.timeout)):
			d.t.Errorf("session %s with timeout %v expired only %v after an acknowledged renewal", v.owner, v.timeout, at.Sub(v.renewed))
		default:
			d.counts["visitors"]++
		}
	}
	for _, g := range d.longLived {
		d.counts["renewals"] += g.acks
	}
	for _, what := range []string{"writes", "retried writes", "visitors", "renewals", "state checks"} {
		if d.counts[what] == 0 {
			d.t.Errorf("the simulation had no %s, want at least one", what)
		}
	}
}

// longLivedClient is a client with a long-lived session.
type longLivedClient struct {
	holder
	acks int
}

// keepRenewing renews the session all day. Several times per timeout, it tries the members in turn until one confirms the
// renewal.
func (g *longLivedClient) keepRenewing(d *day, rng *rand.Rand) {
	for {
		for _, k := range rng.Perm(d.Len()) {
			l, err := d.keepalive(g.holder, k, g.timeout/20)
			if err == nil && !l.Alive {
				d.t.Errorf("session %s ended (%s) although it was renewed continuously", g.owner, l.Reason)
				return
			}
			if err == nil {
				g.acks++
				break
			}
		}
		select {
		case <-d.over:
			return
		case <-time.After(g.timeout/8 + time.Duration(rng.Int64N(int64(g.timeout/8)))):
		}
	}
}

// dayWriter is a client that writes all day and retries each write with an idempotency key until it knows the outcome. It
// is the only writer of its subtree, so it knows the expected contents.
type dayWriter struct {
	d         *day
	at        string
	rng       *rand.Rand
	sets      int // number of sets, which is the znode's expected version
	created   int // number of children created
	deleted   int // number of children deleted, oldest first
	keys      int
	retries   int
	replayed  int
	abandoned bool // set after a write was rejected or never got a result
}

func (w *dayWriter) child(n int) znode.Path { return path(fmt.Sprintf("%s/%d", w.at, n)) }

func (w *dayWriter) write() {
	for !w.abandoned {
		select {
		case <-w.d.over:
			return
		case <-time.After(dayPause/2 + time.Duration(w.rng.Int64N(int64(dayPause)))):
		}
		w.d.busy.Add(1)
		if !w.d.held.Load() {
			w.writeNext()
		}
		w.d.busy.Add(-1)
	}
}

// writeNext performs the next operation.
func (w *dayWriter) writeNext() {
	switch w.rng.IntN(4) {
	case 0:
		if w.writeWithRetries(znode.CreateOp(w.child(w.created), "", znode.Persistent)) != nil {
			w.created++
		}
	case 1:
		if w.created-w.deleted > 5 && w.writeWithRetries(znode.DeleteOp(w.child(w.deleted))) != nil {
			w.deleted++
		}
	default:
		r := w.writeWithRetries(znode.SetOp(path(w.at), fmt.Sprint(w.sets+1)))
		if r == nil {
			return
		}
		if w.sets++; r.Ops[0].Stat().Version != int64(w.sets) {
			w.d.t.Errorf("set number %d of %s returned version %d, want the same number", w.sets, w.at, r.Ops[0].Stat().Version)
		}
		w.read()
	}
}

// read reads back the client's writes through any member.
func (w *dayWriter) read() {
	i := w.rng.IntN(w.d.Len())
	if w.d.Node(i) == nil {
		return
	}
	s, err := linearizable(w.d.t, w.d.Cluster, i, time.Second)
	if err == nil && data(s, w.at) != fmt.Sprint(w.sets) {
		w.d.t.Errorf("after %s was set to %d, a linearizable read returned %s, want the value that was set", w.at, w.sets, data(s, w.at))
	}
}

// writeWithRetries sends a write through the members in turn until it gets a definite result.
func (w *dayWriter) writeWithRetries(op znode.Op) *znode.Result {
	w.keys++
	for limit := time.Now().Add(znode.OutcomeTime * time.Millisecond / 2); time.Now().Before(limit); w.retries++ {
		txn := &znode.Txn{Ops: []znode.Op{op}}
		txn.Once = znode.NewOnce(fmt.Sprint(w.at, " ", w.keys), txn)
		r, err := w.d.do(w.rng.IntN(w.d.Len()), time.Duration(50+w.rng.IntN(3000))*time.Millisecond, txn)
		if err != nil {
			time.Sleep(time.Duration(50+w.rng.IntN(200)) * time.Millisecond)
			continue
		}
		if r.Replayed {
			w.replayed++
		}
		if r.Code != znode.OK {
			w.d.t.Errorf("write %d under %s returned %s, want OK", w.keys, w.at, r.Code)
			w.abandoned = true
			return nil
		}
		return r
	}
	w.d.t.Errorf("write %d under %s got no result despite retries\n%s", w.keys, w.at, w.d.Describe())
	w.abandoned = true
	return nil
}

func (w *dayWriter) check(s *znode.State) {
	n := s.Tree.Get(path(w.at))
	if n == nil || n.Version() != int64(w.sets) || n.Data() != fmt.Sprint(w.sets) {
		w.d.t.Errorf("after %s was set %d times, it is %+v, want that number as its version and data", w.at, w.sets, n)
		return
	}
	var have, want []string
	for c := range s.Tree.Children(path(w.at), "") {
		have = append(have, c.Path().String())
	}
	for k := w.deleted; k < w.created; k++ {
		want = append(want, w.child(k).String())
	}
	slices.Sort(want)
	if !slices.Equal(have, want) {
		w.d.t.Errorf("the children of %s are %v, want %v", w.at, have, want)
	}
}

// allowedErrors lists the errors that clients may receive during the simulation.
var allowedErrors = []error{command.ErrNoLeader, command.ErrUnknown, command.ErrShuttingDown}

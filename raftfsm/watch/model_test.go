package watch

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// The naive model keeps every record and scans them all to find a subscription's expected messages. Transactions,
// filters, starting points, delays and lifetimes are random. One writer and many subscribers run concurrently.

// Concurrent subscribers with random filters and starting points receive exactly the messages that a scan of all
// records selects, both live and from the event buffer. The positions that Take reports never go back or pass an
// undelivered message.
func TestHubMatchesNaiveModel(t *testing.T) {
	for _, seed := range tier.SeedRange(t, 4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runModelTest(t, seed, 2500, 40) })
	}
}

// Random subscriptions receive the messages that the naive model expects, even if the writer rarely waits, so that they
// mostly read from the event buffer.
func TestHubMatchesNaiveModelWithAFastWriter(t *testing.T) { runModelTest(t, 99, 15_000, 12) }

func runModelTest(t *testing.T, seed uint64, txns, subscribers int) {
	w := &simulation{rig: newRig(t), rng: rand.New(rand.NewPCG(seed, 1)), fastWriter: txns > 10_000}
	w.moved.L = &w.mu
	w.populate()
	w.published(w.publish(), false)

	var all sync.WaitGroup
	results := make([]*subscriber, subscribers)
	for i := range subscribers {
		sub := &subscriber{simulation: w, rng: rand.New(rand.NewPCG(seed, uint64(i)+10)), final: make(chan znode.Zxid, 1)}
		results[i] = sub
		begin := znode.Zxid(sub.rng.IntN(txns / 4)) // about a third of the transactions change anything
		all.Go(func() { sub.run(begin) })
	}
	for i := range txns {
		w.step()
		if w.fastWriter && i >= txns/2 && i%(txns/10) == 0 {
			w.stepUntilLive()
		}
	}
	w.saveRecords()
	last := w.publish()
	w.published(last, true)
	for _, sub := range results {
		sub.final <- last
	}
	all.Wait()

	for i, sub := range results {
		for _, d := range sub.deliveries {
			if err := d.check(w.records, last); err != nil {
				t.Errorf("subscriber %d, filter %+v after zxid %d: %v", i, d.filter, d.after, err)
			}
		}
	}
	live, behind := w.live.Load(), w.behind.Load()
	t.Logf("%d records; messages taken live %d, from the event buffer %d", len(w.records), live, behind)
	if behind == 0 || live == 0 {
		t.Errorf("%d messages were delivered live and %d from the event buffer, want some of each", live, behind)
	}
	if n, _ := w.hub.Streams(); n != 0 || w.hub.pending.Load() != 0 {
		t.Errorf("%d subscriptions and %d bytes are left, want none", n, w.hub.pending.Load())
	}
}

// simulation holds the rig, its sessions and every record that it has produced.
type simulation struct {
	*rig
	rng        *rand.Rand
	fastWriter bool
	sessions   []*znode.SessionKey
	owners     []znode.Owner
	records    []znode.Record
	seen       znode.Zxid

	mu       sync.Mutex // guards the fields below
	moved    sync.Cond
	at       znode.Zxid // the last published zxid
	finished bool       // no more states will be published

	live, behind atomic.Int64
}

var modelPaths = []string{"/", "/a", "/ab", "/a/b", "/a/b/c", "/a/bc", "/b", "/b/a", "/b/a/b"}

func (w *simulation) populate() {
	for i := range 4 {
		k, o := w.open(byte(i + 1))
		w.sessions, w.owners = append(w.sessions, k), append(w.owners, o)
		for _, p := range []string{"/a", "/b", "/a/b"}[:i%3+1] {
			w.doAs(k, znode.AddWatchOp(znode.MustPath(p), znode.PersistentRecursive-znode.WatchMode(i%2)))
		}
	}
	w.saveRecords()
}

// step applies one random transaction, which may fail, and sometimes publishes the state.
func (w *simulation) step() {
	txn := &znode.Txn{}
	if w.rng.IntN(3) == 0 {
		txn.Session = w.sessions[w.rng.IntN(len(w.sessions))]
	}
	for range 1 + w.rng.IntN(3)*w.rng.IntN(2) {
		p := znode.MustPath(modelPaths[w.rng.IntN(len(modelPaths))])
		switch n := w.rng.IntN(20); {
		case n < 5 && txn.Session != nil && len(p.String()) > 4:
			txn.Ops = append(txn.Ops, znode.CreateOp(p, "", znode.Ephemeral))
		case n < 8:
			txn.Ops = append(txn.Ops, znode.CreateOp(p, "", znode.Persistent))
		case n < 12:
			txn.Ops = append(txn.Ops, znode.DeleteOp(p))
		case n == 12 && txn.Session != nil && len(txn.Ops) == 0:
			w.Apply(&znode.Txn{Session: txn.Session, Ops: []znode.Op{znode.AddWatchOp(p, znode.ExistsWatch)}})
			fallthrough
		default:
			txn.Ops = append(txn.Ops, znode.SetOp(p, "d"))
		}
	}
	w.Apply(txn)
	if w.rng.IntN(5) == 0 {
		w.saveRecords()
		w.hub.Publish(w.State())
		w.published(w.Zxid(), false)
		if !w.fastWriter && w.rng.IntN(2) == 0 {
			w.awaitDispatch(w.Zxid())
		}
	}
}

// stepUntilLive keeps writing and yielding until a subscriber receives a live message. A fast writer could otherwise
// finish before any subscriber catches up.
func (w *simulation) stepUntilLive() {
	before := w.live.Load()
	delivered := eventually(func() bool {
		w.step()
		return w.live.Load() > before
	})
	if !delivered {
		w.Fatalf("timed out at zxid %d with the hub at %d, want a subscriber to receive a live message", w.Zxid(), w.hub.upTo())
	}
}

func (w *simulation) published(z znode.Zxid, last bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.at, w.finished = z, last
	w.moved.Broadcast()
}

// await waits until z is published or the writer has finished, and returns the last published zxid.
func (w *simulation) await(z znode.Zxid) znode.Zxid {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.at < z && !w.finished {
		w.moved.Wait()
	}
	return w.at
}

// saveRecords copies the new records from the event buffer.
func (w *simulation) saveRecords() {
	h := w.State().Events
	records, whole := h.After(w.seen)
	if !whole {
		w.Fatal("the event buffer dropped records before the model saved them")
	}
	for r := range records {
		w.records = append(w.records, znode.Record{Zxid: r.Zxid, Events: slices.Clone(r.Events), Told: slices.Clone(r.Told)})
	}
	w.seen = w.Zxid()
}

// delivery records the messages that one subscription received.
type delivery struct {
	filter    Filter
	after     znode.Zxid
	messages  []*Message
	positions []position
	ended     bool // before the last transaction
}

// position is the upTo that Take reported after n messages.
type position struct {
	n    int
	upTo znode.Zxid
}

// subscriber opens a series of subscriptions, each of which resumes where the previous one ended.
type subscriber struct {
	*simulation
	rng        *rand.Rand
	final      chan znode.Zxid
	deliveries []*delivery
}

func (sub *subscriber) run(begin znode.Zxid) {
	f := sub.filter()
	after := int64(sub.await(begin)) + int64(sub.rng.IntN(201)) - 100
	next, final := znode.Zxid(max(after, 0)), znode.Zxid(0)
	for final == 0 {
		next, final = sub.subscription(f, next)
	}
}

// subscription reads for a random number of calls or until the writer finishes, and returns its position.
func (sub *subscriber) subscription(f Filter, after znode.Zxid) (upTo, final znode.Zxid) {
	s, err := sub.hub.Subscribe(f, after)
	if err != nil {
		sub.Errorf("Subscribe() failed: %v", err)
		return 0, 1
	}
	defer s.Close()
	p := &delivery{filter: f, after: after}
	sub.deliveries = append(sub.deliveries, p)
	takes, buf := 1+sub.rng.IntN(300), make([]*Message, 1+sub.rng.IntN(9))
	slow := sub.rng.IntN(2) == 0
	for range takes {
		select {
		case <-s.Ready():
		case final = <-sub.final:
			return sub.finish(s, p, buf, final), final
		}
		if slow && sub.rng.IntN(4) == 0 { // Pause long enough for the queue to fill.
			sub.await(sub.await(0) + znode.Zxid(sub.rng.IntN(400)))
		}
		upTo = sub.take(s, p, buf)
	}
	p.ended = true
	return max(upTo, after), 0
}

func (sub *subscriber) finish(s *Subscription, p *delivery, buf []*Message, final znode.Zxid) (upTo znode.Zxid) {
	for upTo < final {
		upTo = sub.take(s, p, buf)
	}
	if n, _, _ := s.Take(buf); n > 0 {
		sub.Errorf("Take() returned a message after the last transaction")
	}
	return upTo
}

func (sub *subscriber) take(s *Subscription, p *delivery, buf []*Message) znode.Zxid {
	s.mu.Lock()
	from := &sub.live
	if s.behind && len(s.pending) == 0 {
		from = &sub.behind
	}
	s.mu.Unlock()
	n, upTo, lost := s.Take(buf)
	if lost {
		sub.Errorf("Take() reported a loss at %d although the event buffer is complete", upTo)
	}
	from.Add(int64(n))
	p.messages = append(p.messages, buf[:n]...)
	p.positions = append(p.positions, position{len(p.messages), upTo})
	if sub.rng.IntN(3) > 0 {
		s.Sent(upTo)
	}
	return upTo
}

func (sub *subscriber) filter() (f Filter) {
	if sub.rng.IntN(5) == 0 {
		return Filter{Session: sub.owners[sub.rng.IntN(len(sub.owners))]}
	}
	for range 1 + sub.rng.IntN(3) {
		f.Paths = append(f.Paths, znode.MustPath(modelPaths[sub.rng.IntN(len(modelPaths))]))
	}
	f.Recursive, f.Data, f.Children = sub.rng.IntN(2) == 0, sub.rng.IntN(4) > 0, sub.rng.IntN(2) == 0
	f.Batched = sub.rng.IntN(4) == 0
	return f
}

// check compares the received messages and positions with the model.
func (p *delivery) check(records []znode.Record, last znode.Zxid) error {
	upTo := p.after
	if len(p.positions) > 0 {
		upTo = p.positions[len(p.positions)-1].upTo
	}
	if !p.ended && upTo < last {
		return fmt.Errorf("the subscription ended at zxid %d, want %d", upTo, last)
	}
	want := naive(records, p.filter, p.after, upTo)
	for i, m := range p.messages {
		if i >= len(want) || text(m) != text(want[i]) {
			expected := "no more"
			if i < len(want) {
				expected = text(want[i])
			}
			return fmt.Errorf("message %d of %d is %s; the model has %d messages and expects %s", i, len(p.messages), text(m), len(want), expected)
		}
	}
	if len(want) > len(p.messages) {
		return fmt.Errorf("got %d messages, want %d; the first missing one is %s", len(p.messages), len(want), text(want[len(p.messages)]))
	}
	before := p.after
	for _, s := range p.positions {
		switch {
		case s.upTo < before:
			return fmt.Errorf("upTo went back from %d to %d", before, s.upTo)
		case s.n > 0 && p.messages[s.n-1].Zxid > s.upTo:
			return fmt.Errorf("upTo = %d is before the delivered message %s", s.upTo, text(p.messages[s.n-1]))
		case s.n < len(want) && want[s.n].Zxid <= s.upTo:
			return fmt.Errorf("upTo = %d has passed the undelivered message %s", s.upTo, text(want[s.n]))
		}
		before = s.upTo
	}
	return nil
}

// naive returns the messages that f selects from the records in (after, upTo].
func naive(records []znode.Record, f Filter, after, upTo znode.Zxid) (want []*Message) {
	for _, r := range records {
		if r.Zxid <= after || r.Zxid > upTo {
			continue
		}
		m := &Message{Zxid: r.Zxid}
		for i, e := range r.Events {
			if naiveMatch(f, e, slices.Contains(r.Told, znode.Told{Owner: f.Session, Event: i})) {
				m.Events = append(m.Events, e)
			}
		}
		if len(m.Events) > 0 {
			want = append(want, m)
		}
	}
	return want
}

func naiveMatch(f Filter, e znode.Event, notified bool) bool {
	if f.Session != 0 {
		return notified
	}
	at, below := false, false
	for _, p := range f.Paths {
		at = at || p.String() == e.Path.String()
		below = below || strings.HasPrefix(e.Path.String()+"/", strings.TrimSuffix(p.String(), "/")+"/")
	}
	switch e.Type {
	case znode.NodeChildrenChanged:
		return at && f.Children && !f.Recursive
	case znode.NodeDeleted:
		return at && f.Children || f.Data && (at || f.Recursive && below)
	case znode.NodeCreated, znode.NodeDataChanged:
		return f.Data && (at || f.Recursive && below)
	}
	return false
}

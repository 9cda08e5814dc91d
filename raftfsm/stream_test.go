package raftfsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/tests/properties"
)

// streamWorkload tracks all streams that are read from a cluster and the events that they received.
type streamWorkload struct {
	c        *servedCluster
	mutators sync.WaitGroup
	stop     atomic.Bool // set to stop the mutators
	readers  sync.WaitGroup
	end      atomic.Uint64 // the final zxid, once it is known; readers then read up to it without delay, and stop

	mu         sync.Mutex // guards the fields below
	recordings []*properties.Recording
	holders    []*watcher
}

// randomFilter returns a random stream filter.
func randomFilter(rng *rand.Rand) properties.Filter {
	some := watchedPaths[rng.IntN(len(watchedPaths)):]
	some = some[:1+rng.IntN(len(some))]
	f := properties.Filter{Paths: some}
	switch rng.IntN(6) {
	case 0:
		f.Data = true
		return f
	case 1:
		f.Children = true
		return f
	case 2:
		f.Data, f.Children = true, true
		return f
	case 3:
		f.Paths, f.Recursive, f.Data = []znode.Path{znode.Root}, true, true
		return f
	case 4:
		f.Paths, f.Recursive, f.Data, f.Children = some[:1], true, true, true
		return f
	default:
		f.Paths, f.Children, f.Data = append(slices.Clone(some), znode.Root), true, true
		return f
	}
}

var watchedPaths = []znode.Path{path("/a"), path("/a/b"), path("/a/b/c"), path("/a/bb"), path("/a/bb/c"), path("/d"), path("/d/e")}

// begin returns a start position near the cluster's current zxid.
func (r *streamWorkload) begin(rng *rand.Rand) znode.Zxid {
	now := int64(0)
	for _, s := range r.c.States() {
		if s != nil {
			now = max(now, int64(s.Zxid))
		}
	}
	return znode.Zxid(max(now-100+int64(rng.IntN(201)), 0))
}

// add creates a recording.
func (r *streamWorkload) add(f properties.Filter) *properties.Recording {
	r.mu.Lock()
	defer r.mu.Unlock()
	rec := &properties.Recording{Name: fmt.Sprintf("%d of %v", len(r.recordings), f), Filter: f}
	r.recordings = append(r.recordings, rec)
	return rec
}

// readMany reads one stream after another, each for a while.
func (r *streamWorkload) readMany(rng *rand.Rand, slow bool) {
	for r.end.Load() == 0 {
		rec := r.add(randomFilter(rng))
		r.read(rec, rng, r.begin(rng), slow, time.Duration(200+rng.IntN(6000))*time.Millisecond)
	}
}

// read follows a stream for the given duration or to its end, moving between the members that are up.
func (r *streamWorkload) read(rec *properties.Recording, rng *rand.Rand, from znode.Zxid, slow bool, long time.Duration) {
	for over := time.Now().Add(long); time.Now().Before(over); time.Sleep(5 * time.Millisecond) {
		i := rng.IntN(r.c.Len())
		if hub := r.c.hubs[i].Load(); hub != nil {
			if sub, err := hub.Subscribe(watch.Filter(rec.Filter), from); err == nil {
				rec.Resume(from, r.c.Name(i))
				cut := time.Now().Add(time.Duration(20+rng.IntN(3000)) * time.Millisecond)
				if r.follow(rec, rng, sub, slow, cut, over) {
					return
				}
				from = rec.Position()
			}
		}
	}
}

// follow follows a subscription until it is disconnected, and reports whether the stream is complete.
//
// Deadlines are passed as times, not as channels. Under the race detector, Go 1.26 can crash when goroutines in one
// bubble simultaneously find expired timers that had no waiter.
func (r *streamWorkload) follow(rec *properties.Recording, rng *rand.Rand, sub *watch.Subscription, slow bool, cut, over time.Time) bool {
	defer sub.Close()
	reason := properties.ReasonHistory
	buf := make([]*watch.Message, 16)
	for {
		n, upTo, lost := sub.Take(buf[:1+rng.IntN(len(buf))])
		for _, m := range buf[:n] {
			rec.Message(m.Zxid, slices.Clone(m.Events))
		}
		end := znode.Zxid(r.end.Load())
		all := end > 0 && upTo >= end
		switch {
		case lost:
			rec.Reset(upTo, reason)
		case upTo < rec.Position(), upTo > rec.Position() && (all || rng.IntN(3) == 0):
			rec.Bookmark(upTo)
		}
		reason = properties.ReasonLagged
		sub.Sent(upTo)
		if slow && end == 0 {
			time.Sleep(time.Duration(rng.IntN(400)) * time.Millisecond)
		}
		switch now := time.Now(); {
		case all || now.After(over):
			return true
		case end == 0 && now.After(cut):
			return false
		}
		look := time.NewTimer(50 * time.Millisecond)
		select {
		case <-sub.Done():
			return false
		case <-sub.Ready():
		case <-look.C:
		}
		look.Stop()
	}
}

// finish waits until all sessions have ended and all readers have reached the final state, and then checks the received
// events against every guarantee.
func (r *streamWorkload) finish(t *testing.T) {
	t.Helper()
	r.stop.Store(true)
	r.mutators.Wait()
	r.c.Eventually("the end of all sessions", func() bool { return r.c.Node(0).Stats().Sessions == 0 })
	last := r.c.Converge().Zxid
	r.end.Store(uint64(last))
	r.readers.Wait()
	truth := r.c.truth()
	if truth.Last != last {
		t.Fatalf("the witness is at zxid %d, want the members' %d", truth.Last, last)
	}
	messages, bookmarks, reconnects, resets := 0, 0, 0, 0
	for _, rec := range r.recordings {
		if err := properties.All(truth, rec); err != nil {
			t.Errorf("a stream violated a guarantee: %v", err)
		}
		for i, s := range rec.Steps {
			switch {
			case s.Kind == properties.Message:
				messages++
			case s.Kind == properties.Bookmark:
				bookmarks++
			case s.Kind == properties.Reset:
				resets++
			case i > 0:
				reconnects++
			}
		}
	}
	fired := 0
	for _, h := range r.holders {
		if h.outcomesKnown {
			fired++
			if err := properties.Fired(truth, h.owner, h.watches); err != nil {
				t.Errorf("a session's watches fired incorrectly: %v", err)
			}
		}
	}
	t.Logf("%d transactions; %d recordings with %d messages, %d bookmarks, %d reconnects, %d resets; %d of %d sessions know all their watches",
		truth.Last, len(r.recordings), messages, bookmarks, reconnects, resets, fired, len(r.holders))
	if messages < 1000 || len(r.holders) > 0 && fired == 0 {
		t.Errorf("the workload had %d messages and %d sessions whose watches could be checked, want at least 1000 and, if there are sessions, 1", messages, fired)
	}
}

// watcher is a session that sets watches and whose stream is read.
type watcher struct {
	holder
	watches       []properties.Watch
	outcomesKnown bool // the outcome of every watch request is known
}

// hold opens sessions one after another, each with its own watches and stream.
func (r *streamWorkload) hold(rng *rand.Rand, seed uint64) {
	for !r.stop.Load() {
		h := &watcher{outcomesKnown: true}
		h.key, h.timeout = r.c.newKey(), time.Duration(800+rng.IntN(2000))*time.Millisecond
		res, err := r.c.proposeOp(rng.IntN(r.c.Len()), time.Second, znode.OpenSessionOp(h.key, h.timeout.Milliseconds()))
		if err != nil || res.Code != znode.OK {
			time.Sleep(10 * time.Millisecond)
			continue
		}
		h.owner = res.Ops[0].Session.Owner
		r.mu.Lock()
		r.holders = append(r.holders, h)
		r.mu.Unlock()
		rec := r.add(properties.Filter{Session: h.owner})
		slow, own := rng.IntN(3) == 0, rand.New(rand.NewPCG(seed, uint64(h.owner)))
		r.readers.Go(func() {
			r.read(rec, own, znode.Zxid(h.owner), slow, time.Hour)
		})
		r.watch(h, rng)
		if rng.IntN(2) == 0 {
			_, _ = r.c.proposeOp(rng.IntN(r.c.Len()), time.Second, znode.CloseSessionOp(h.key))
		}
	}
}

// watch adds and removes watches for a while, until the session ends or stops renewing.
func (r *streamWorkload) watch(h *watcher, rng *rand.Rand) {
	for range 10 + rng.IntN(60) {
		if r.stop.Load() {
			return
		}
		time.Sleep(time.Duration(rng.IntN(200)) * time.Millisecond)
		i := rng.IntN(r.c.Len())
		if rng.IntN(3) == 0 {
			if l, err := r.c.keepalive(h.holder, i, 300*time.Millisecond); err == nil && !l.Alive {
				return
			}
			continue
		}
		p, mode := watchedPaths[rng.IntN(len(watchedPaths))], znode.WatchMode(1+rng.IntN(5))
		if rng.IntN(5) == 0 {
			p = znode.Root
		}
		op, remove := znode.AddWatchOp(p, mode), rng.IntN(5) == 0
		if remove {
			op = znode.RemoveWatchOp(p, mode)
		}
		res, err := r.c.proposeAs(h.holder, i, time.Minute, op)
		switch {
		case err != nil:
			h.outcomesKnown = h.outcomesKnown && err != command.ErrUnknown
		case res.Code == znode.SessionExpired:
			return
		case res.Code == znode.OK && !remove:
			h.watches = append(h.watches, properties.Watch{Path: p, Mode: mode, Set: res.Zxid})
		case res.Code == znode.OK:
			for k := len(h.watches) - 1; k >= 0; k-- {
				if w := &h.watches[k]; w.Path == p && w.Mode == mode {
					w.Removed = res.Zxid
					break
				}
			}
		}
	}
}

// write makes random changes with single-op and multi-op transactions, including ephemerals.
func (r *streamWorkload) write(rng *rand.Rand) {
	var h holder
	for !r.stop.Load() {
		time.Sleep(time.Duration(rng.IntN(25)) * time.Millisecond)
		i := rng.IntN(r.c.Len())
		if h.owner == 0 {
			h.key = r.c.newKey()
			if res, err := r.c.proposeOp(i, time.Second, znode.OpenSessionOp(h.key, 1000)); err == nil && res.Code == znode.OK {
				h.owner = res.Ops[0].Session.Owner
			}
			continue
		}
		txn := &znode.Txn{}
		for range 1 + rng.IntN(3)*rng.IntN(3) {
			txn.Ops = append(txn.Ops, randomOp(rng))
		}
		if rng.IntN(4) == 0 {
			txn.Session = &h.key
			p := watchedPaths[rng.IntN(len(watchedPaths))].Parent()
			txn.Ops = append(txn.Ops, znode.CreateOp(p.Child(fmt.Sprintf("e%d", rng.IntN(5))), "", znode.Ephemeral))
		}
		res, err := r.c.do(i, time.Duration(50+rng.IntN(1000))*time.Millisecond, txn)
		if err == nil && res.Code == znode.SessionExpired || rng.IntN(200) == 0 {
			h.owner = 0 // Open a new session, and let the old one expire.
		}
	}
}

func randomOp(rng *rand.Rand) znode.Op {
	p := watchedPaths[rng.IntN(len(watchedPaths))]
	switch rng.IntN(6) {
	case 0:
		return znode.DeleteOp(p)
	case 1:
		return znode.CreateOp(p, "", znode.Persistent)
	case 2:
		return znode.SetOp(p, "x")
	default:
		return znode.PutOp(p, "y")
	}
}

package reaper

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// fake is a member with a state machine but no log. It applies proposals immediately unless a test injects a fault.
type fake struct {
	testing.TB
	reaper *Reaper
	tasks  *background.List

	mu         sync.Mutex // guards the fields below
	machine    *znode.Machine
	state      *znode.State
	term       uint64
	leads      bool
	behind     bool          // State returns ErrBehind
	ahead      time.Duration // offset of this member's clock, which its entries and its reaper use
	late       time.Duration // how far the log's clock lags behind the reaper's
	latency    time.Duration // how long a batch is in flight before it is applied
	before     func()        // called once, just before a batch is applied
	stuck      func(p znode.Path) bool
	failing    error // returned without applying the batch
	lost       error // returned after applying the batch
	stateReads int
	batches    []batch
	busy       bool
	reaped     map[znode.Mode]int
}

// batch records one call of ProposeAll.
type batch struct {
	at    time.Time
	paths []string
	codes []znode.Code
}

// runReaperTest runs test in virtual time, with a reaper on a member that has been the leader for LeaderGrace.
func runReaperTest(t *testing.T, test func(f *fake)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fake{TB: t, machine: znode.NewMachine(), term: 7, leads: true, reaped: map[znode.Mode]int{}}
		f.state = f.machine.State()
		f.tasks = background.NewList()
		f.reaper = Start(Config{
			Member: f, Now: f.now, Logger: f.tasks.Logger(slog.DiscardHandler),
			Reaped: func(m znode.Mode, n int) { f.reaped[m] += n },
		})
		defer func() {
			if err := f.reaper.Close(); err != nil {
				t.Errorf("Close() failed: %v", err)
			}
		}()
		time.Sleep(LeaderGrace)
		synctest.Wait()
		test(f)
	})
}

func (f *fake) now() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Now().Add(f.ahead)
}

// set changes the fields, under the lock.
func (f *fake) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *fake) State() (*znode.State, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stateReads++
	if f.behind {
		return nil, command.ErrBehind
	}
	return f.state, nil
}

func (f *fake) LeaderTerm() (uint64, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.leads {
		return 0, false
	}
	return f.term, true
}

func (f *fake) ProposeAll(ctx context.Context, txns []znode.Txn) ([]*znode.Result, error) {
	cmd := command.Command{Txns: txns}
	if err := cmd.Validate(); err != nil {
		f.Errorf("the reaper proposed an invalid command: %v", err)
	}
	f.mu.Lock()
	if f.busy {
		f.Error("two batches are in flight, want at most one")
	}
	f.busy = true
	latency, before, failing := f.latency, f.before, f.failing
	f.before = nil
	at := time.Now()
	f.mu.Unlock()
	if latency > 0 {
		select {
		case <-ctx.Done():
			failing = command.ErrUnknown
		case <-time.After(latency):
		}
	}
	if before != nil {
		before()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.busy = false
	b := batch{at: at}
	var results []*znode.Result
	for i := range txns {
		b.paths = append(b.paths, txns[i].Ops[0].Path.String())
		if failing == nil {
			results = append(results, f.apply(&txns[i]))
			b.codes = append(b.codes, results[i].Code)
		}
	}
	f.batches = append(f.batches, b)
	if failing != nil {
		return nil, failing
	}
	return results, f.lost
}

// apply applies one transaction; mu is held.
func (f *fake) apply(txn *znode.Txn) *znode.Result {
	if p := txn.Ops[0].Path; f.stuck != nil && txn.Ops[0].Kind == znode.Reap && f.stuck(p) {
		r := &znode.Result{Code: znode.BadVersion, Ops: []znode.OpResult{{Code: znode.BadVersion, Znode: f.state.Tree.Get(p)}}}
		return r
	}
	f.machine.Advance(time.Now().Add(f.ahead-f.late).UnixMilli(), f.term)
	r := f.machine.Apply(txn)
	f.state = f.machine.State()
	return r
}

// do applies a client's transaction, which must succeed.
func (f *fake) do(ops ...znode.Op) {
	f.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.apply(&znode.Txn{Ops: ops}); r.Code != znode.OK {
		f.Fatalf("Apply(%v) = %s, want ok", ops, r.Code)
	}
}

// advance moves virtual time forward and waits until the reaper is idle.
func (f *fake) advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// reapDelay is the longest time that a znode may exist after its deadline.
const reapDelay = CheckEvery + 2*batchPause

// wantPaths fails the test unless the tree contains exactly these paths and the root.
func (f *fake) wantPaths(want ...string) {
	f.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	var got []string
	for n := range f.state.Tree.Subtree(znode.Root) {
		if !n.Path().IsRoot() {
			got = append(got, n.Path().String())
		}
	}
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		f.Fatalf("the tree contains %q, want %q", got, want)
	}
}

// proposed returns and clears the recorded batches.
func (f *fake) proposed() (all []batch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all, f.batches = f.batches, nil
	return all
}

func container(p string) znode.Op {
	return znode.CreateOp(znode.MustPath(p), "", znode.Container)
}

func persistent(p string) znode.Op { return znode.CreateOp(znode.MustPath(p), "", znode.Persistent) }

func withTTL(p string, ttl time.Duration) znode.Op {
	op := znode.CreateOp(znode.MustPath(p), "", znode.PersistentWithTTL)
	op.TTL = ttl.Milliseconds()
	return op
}

func setData(p string) znode.Op { return znode.SetOp(znode.MustPath(p), "x") }

func remove(p string) znode.Op { return znode.DeleteOp(znode.MustPath(p)) }

// numbered returns n ops, for paths that consist of the prefix and a number.
func numbered(prefix string, n int, op func(p string) znode.Op) (ops []znode.Op) {
	for i := range n {
		ops = append(ops, op(fmt.Sprintf("%s%05d", prefix, i)))
	}
	return ops
}

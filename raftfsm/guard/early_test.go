package guard

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// manualSyncStore is an in-memory store whose syncs block until the test sends their result.
type manualSyncStore struct {
	*faultyStore
	synced chan error // a result for each sync
}

func (s *manualSyncStore) WriteLogs(entries []*raft.Log) (uint64, error) {
	return entries[len(entries)-1].Index, s.faultyStore.StoreLogs(entries)
}

func (s *manualSyncStore) SyncTo(uint64) error { return <-s.synced }

func newEarlyStores(t *testing.T) (*guarded, *manualSyncStore) {
	t.Helper()
	raw := &manualSyncStore{&faultyStore{InmemStore: raft.NewInmemStore()}, make(chan error)}
	g := guardStores(t, Config{Raw: raw})
	g.StoreEarly(func() bool { return true })
	return g, raw
}

// startDurableWait calls Durable in a goroutine, and returns the channel that receives its result.
func startDurableWait(g *guarded, index uint64, stop chan struct{}) chan error {
	result := make(chan error, 1)
	go func() { result <- g.Durable(index, stop) }()
	synctest.Wait()
	return result
}

// An early append is one that returns before its sync has finished. GetLog returns its entries at once, but Durable blocks
// until they are synced.
func TestAnEarlyAppendIsReadAtOnceAndDurableLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, raw := newEarlyStores(t)
		noError(t, g.StoreLogs(entries(1, 3, 1)))
		noError(t, g.StoreLogs(entries(4, 5, 1)))
		var e raft.Log
		if err := g.GetLog(5, &e); err != nil || e.Index != 5 {
			t.Errorf("GetLog(5) before the sync = %+v, %v, want entry 5", e, err)
		}
		second, third := startDurableWait(g, 4, nil), startDurableWait(g, 3, nil)
		if len(second)+len(third) != 0 {
			t.Fatalf("%d of 2 calls of Durable() returned before the sync, want both to wait", len(second)+len(third))
		}
		raw.synced <- nil
		raw.synced <- nil
		if err := errors.Join(<-second, <-third, g.Durable(9, nil)); err != nil {
			t.Errorf("Durable() after the syncs = %v, want nil", err)
		}
	})
}

// An early append returns before its sync has finished. No call of the store is running while that sync hangs, but it
// counts as a disk stall, so that the leader stops its heartbeats.
func TestAnEarlyAppendCountsAsAStallUntilItIsDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raw := &manualSyncStore{&faultyStore{InmemStore: raft.NewInmemStore()}, make(chan error)}
		stall := &Stall{}
		logs, _, err := NewStores(Config{Raw: raw, Stall: stall, Fatal: func(err error) { t.Errorf("unexpected fatal error: %v", err) }})
		noError(t, err)
		logs.StoreEarly(func() bool { return true })
		noError(t, logs.StoreLogs(entries(1, 1, 1)))
		time.Sleep(2 * time.Second)
		if !stall.Stalled(time.Second) {
			t.Error("Stalled(1s) = false during a sync of 2s, want true")
		}
		raw.synced <- nil
		synctest.Wait()
		if stall.Longest() != 0 {
			t.Errorf("Longest() = %v after the sync finished, want 0", stall.Longest())
		}
	})
}

// If the sync fails after StoreLogs has returned, the error is reported as fatal, and both Durable and the next append
// return it.
func TestAnEarlyAppendThatCannotBeSyncedIsFatal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, raw := newEarlyStores(t)
		noError(t, g.StoreLogs(entries(1, 1, 1)))
		result, failed := startDurableWait(g, 1, nil), errors.New("input/output error")
		raw.synced <- failed
		if err := <-result; !errors.Is(err, failed) {
			t.Errorf("Durable() = %v, want %v", err, failed)
		}
		if len(g.fatal) != 1 || !errors.Is(g.fatal[0], failed) {
			t.Errorf("the fatal errors are %v, want only %v", g.fatal, failed)
		}
		if err := g.StoreLogs(entries(2, 2, 1)); !errors.Is(err, failed) {
			t.Errorf("the next StoreLogs() = %v, want %v", err, failed)
		}
	})
}

// A call of Durable that is waiting for a sync returns errStopped when its stop channel is closed.
func TestDurableReturnsWhenTheMemberStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, raw := newEarlyStores(t)
		noError(t, g.StoreLogs(entries(1, 1, 1)))
		stop := make(chan struct{})
		result := startDurableWait(g, 1, stop)
		close(stop)
		if err := <-result; !errors.Is(err, errStopped) {
			t.Errorf("Durable() = %v, want errStopped", err)
		}
		raw.synced <- nil
	})
}

// An early append is one that returns before its sync has finished. An append is not early if it contains a
// configuration, if the member is a follower, or if StoreEarly has not been called. Durable then returns at once.
func TestAppendsThatMayNotBeEarlyAreDurableOnReturn(t *testing.T) {
	members := entries(1, 2, 1)
	members[1].Type = raft.LogConfiguration
	for name, c := range map[string]struct {
		entries []*raft.Log
		may     func() bool
	}{
		"members":         {members, func() bool { return true }},
		"follower":        {entries(1, 2, 1), func() bool { return false }},
		"not yet started": {entries(1, 2, 1), nil},
	} {
		t.Run(name, func(t *testing.T) {
			raw := &manualSyncStore{&faultyStore{InmemStore: raft.NewInmemStore()}, nil} // The sync of an early append would block forever.
			g := guardStores(t, Config{Raw: raw})
			if c.may != nil {
				g.StoreEarly(c.may)
			}
			noError(t, g.StoreLogs(c.entries))
			if err := g.Durable(2, nil); err != nil {
				t.Fatalf("Durable() after a synchronous append = %v, want nil", err)
			}
		})
	}
}

// Up to MaxEarly appends may return before their sync has finished. The next append is stored synchronously.
func TestAtMostMaxEarlyAppendsAwaitTheirSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, raw := newEarlyStores(t)
		for i := range uint64(MaxEarly + 1) {
			noError(t, g.StoreLogs(entries(i+1, i+1, 1)))
		}
		synctest.Wait()
		for range MaxEarly { // If the last append were early too, Durable would block forever.
			raw.synced <- nil
		}
		if err := g.Durable(MaxEarly+1, nil); err != nil {
			t.Fatalf("Durable() after MaxEarly syncs = %v, want nil", err)
		}
	})
}

// A leader counts a follower's success only once the entries are on its own disk. Appends without entries renew its lease,
// and do not wait.
func TestAppendEntriesReturnsOnlyAfterTheLeadersSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, raw := newEarlyStores(t)
		_, a := raft.NewInmemTransport("a")
		_, b := raft.NewInmemTransport("b")
		a.Connect("b", b)
		go func() {
			for range 2 {
				rpc := <-b.Consumer()
				rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
			}
		}()
		tr, err := NewTransport(TransportConfig{Inner: a, Stall: &Stall{}, Logs: g.Logs})
		noError(t, err)
		defer tr.Close()
		noError(t, g.StoreLogs(entries(1, 2, 1)))
		returned := make(chan error, 1)
		go func() {
			returned <- tr.AppendEntries("b", "b", &raft.AppendEntriesRequest{Entries: entries(1, 2, 1)}, &raft.AppendEntriesResponse{})
		}()
		synctest.Wait()
		if err := tr.AppendEntries("b", "b", &raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{}); err != nil {
			t.Fatalf("AppendEntries() without entries during the leader's sync = %v, want nil", err)
		}
		if len(returned) != 0 {
			t.Fatal("AppendEntries() returned before the leader's own sync")
		}
		raw.synced <- nil
		if err := <-returned; err != nil {
			t.Fatalf("AppendEntries() after the leader's sync = %v, want nil", err)
		}
	})
}

// While a member has entries that it appended as leader and has not yet synced, its transport withholds an incoming append
// from Raft. The next leader may resend those entries, and Raft would acknowledge them at once.
func TestAnIncomingAppendWaitsUntilEarlyEntriesAreDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, raw := newEarlyStores(t)
		_, a := raft.NewInmemTransport("a")
		tr, err := NewTransport(TransportConfig{Inner: a, Stall: &Stall{}, Logs: g.Logs})
		noError(t, err)
		defer tr.Close()
		noError(t, g.StoreLogs(entries(1, 2, 1)))
		noError(t, tr.Inject(&raft.AppendEntriesRequest{Term: 2, Entries: entries(1, 2, 1)}))
		synctest.Wait()
		select {
		case <-tr.Consumer():
			t.Fatal("Raft received the append before the entries were durable")
		default:
		}
		raw.synced <- nil
		<-tr.Consumer()
	})
}

// If an incoming append has new entries and also commits earlier ones, the follower's transport first passes that
// commit index to Raft in an empty append. The earlier entries can then be applied without waiting for the new ones to
// reach the disk.
func TestCommitsDoNotWaitForTheNextEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newEarlyStores(t)
		_, a := raft.NewInmemTransport("a")
		tr, err := NewTransport(TransportConfig{Inner: a, Stall: &Stall{}, Logs: g.Logs})
		noError(t, err)
		defer tr.Close()
		var got []string
		for _, req := range []*raft.AppendEntriesRequest{
			{Entries: entries(1, 2, 1)},
			{PrevLogEntry: 2, PrevLogTerm: 1, LeaderCommitIndex: 2, Entries: entries(3, 3, 1)},
			{PrevLogEntry: 3, PrevLogTerm: 1, LeaderCommitIndex: 4, Entries: entries(4, 4, 1)}, // Entry 4 is committed but not yet stored.
			{PrevLogEntry: 4, PrevLogTerm: 1, LeaderCommitIndex: 3, Entries: entries(5, 5, 1)},
			{PrevLogEntry: 5, PrevLogTerm: 1, LeaderCommitIndex: 5},
		} {
			noError(t, tr.Inject(req))
			for range 2 {
				synctest.Wait()
				select {
				case rpc := <-tr.Consumer():
					r := rpc.Command.(*raft.AppendEntriesRequest)
					got = append(got, fmt.Sprint(r.PrevLogEntry, r.LeaderCommitIndex, len(r.Entries)))
				default:
				}
			}
		}
		if want := []string{"0 0 2", "2 2 0", "2 2 1", "3 3 0", "3 4 1", "4 3 1", "5 5 0"}; !slices.Equal(got, want) {
			t.Errorf("Raft received the appends %q, want %q (previous index, commit index, entries)", got, want)
		}
	})
}

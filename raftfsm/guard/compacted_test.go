package guard

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// followerAt returns the transport of a follower in term 3 with the given snapshot and applied indexes, and the
// transport of its leader. No library instance consumes the follower's requests.
func followerAt(t *testing.T, snapshot, applied uint64) (follower *Transport, leader *raft.InmemTransport) {
	t.Helper()
	logs := guardStores(t, Config{Raw: raft.NewInmemStore()}).Logs
	noError(t, logs.StoreLogs(entries(1, 30, 1)))
	noError(t, logs.Boundary(snapshot, 1))
	_, inner := raft.NewInmemTransport("follower")
	follower, err := NewTransport(TransportConfig{
		Inner: inner, Stall: &Stall{}, Logs: logs, Term: func() uint64 { return 3 }, Applied: func() uint64 { return applied },
	})
	noError(t, err)
	t.Cleanup(func() { noError(t, follower.Close()) })
	_, leader = raft.NewInmemTransport("leader")
	leader.Connect("follower", inner)
	return follower, leader
}

// A follower removes the entries that its snapshot covers from an incoming AppendEntries request, and keeps the later
// entries and the commit index. The request is unchanged if that snapshot has not been applied.
func TestAppendSkipsEntriesThatTheSnapshotCovers(t *testing.T) {
	for name, tt := range map[string]struct {
		applied, prev, last uint64 // the snapshot ends at 20, and the append has the entries after prev up to last
		wantPrev            uint64
		wantEntries         int
	}{
		"all covered":                {applied: 25, prev: 5, last: 15},
		"partly covered":             {applied: 25, prev: 15, last: 24, wantEntries: 4},
		"from the start of the log":  {applied: 25, prev: 0, last: 24, wantEntries: 4},
		"directly after it":          {applied: 25, prev: 20, last: 24, wantEntries: 4},
		"after it":                   {applied: 25, prev: 21, last: 24, wantPrev: 21, wantEntries: 3},
		"no entries":                 {applied: 25, prev: 10, last: 10},
		"snapshot was never applied": {applied: 4, prev: 5, last: 15, wantPrev: 5, wantEntries: 10},
	} {
		t.Run(name, func(t *testing.T) {
			follower, _ := followerAt(t, 20, tt.applied)
			got := follower.skipCompacted(&raft.AppendEntriesRequest{
				PrevLogEntry: tt.prev, PrevLogTerm: 1, Entries: entries(tt.prev+1, tt.last, 1), LeaderCommitIndex: tt.last,
			})
			if got.PrevLogEntry != tt.wantPrev || len(got.Entries) != tt.wantEntries || got.LeaderCommitIndex != tt.last {
				t.Errorf("skipCompacted() = previous entry %d, %d entries, commit index %d; want %d, %d, %d",
					got.PrevLogEntry, len(got.Entries), got.LeaderCommitIndex, tt.wantPrev, tt.wantEntries, tt.last)
			}
			if n := len(got.Entries); n > 0 && got.Entries[n-1].Index != tt.last {
				t.Errorf("the last entry is %d, want %d", got.Entries[n-1].Index, tt.last)
			}
		})
	}
}

// The transport itself acknowledges a snapshot of the current term whose last entry it has applied or holds, and needs no main loop
// for that. It does not acknowledge any other.
func TestSnapshotOfAppliedEntriesIsAcknowledgedWithoutInstalling(t *testing.T) {
	for name, tt := range map[string]struct {
		term, index, lastTerm uint64
		acknowledged          bool
	}{
		"older than the local snapshot": {3, 10, 1, true},
		"at the applied index":          {3, 25, 1, true},
		"within the log":                {3, 30, 1, true},
		"in conflict with the log":      {3, 26, 2, false},
		"beyond the log":                {3, 31, 1, false},
		"from a deposed leader":         {2, 10, 1, false},
		"from a newer term":             {4, 10, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, leader := followerAt(t, 20, 25)
				req := &raft.InstallSnapshotRequest{Term: tt.term, LastLogIndex: tt.index, LastLogTerm: tt.lastTerm}
				var resp raft.InstallSnapshotResponse
				// A request that is passed on to the library times out.
				err := leader.InstallSnapshot("follower", "follower", req, &resp, bytes.NewReader([]byte("state")))
				if got := err == nil && resp.Success; got != tt.acknowledged {
					t.Errorf("InstallSnapshot() was acknowledged: %t (error: %v), want %t", got, err, tt.acknowledged)
				}
			})
		})
	}
}

// A follower's log has entry 3 and a configuration after it, when a snapshot that ends with entry 3 arrives. The follower must keep
// that configuration. Without the guard, the library replaces it with the snapshot's. A snapshot with another last entry is installed.
func TestSnapshotThatTheLogCoversLeavesTheConfiguration(t *testing.T) {
	larger := raft.Configuration{Servers: append(bareServers.Clone().Servers, raft.Server{ID: "d", Address: "d"})}
	for name, tt := range map[string]struct {
		unguarded, overtakes bool
		term, lastTerm       uint64
		wantInstalled        bool
	}{
		"in the same term":               {term: 2, lastTerm: 1},
		"as the first request of a term": {term: 3, lastTerm: 1},
		"while the append is stored":     {term: 2, lastTerm: 1, overtakes: true},
		"with another last entry":        {term: 2, lastTerm: 2, wantInstalled: true},
		"without the guard":              {term: 2, lastTerm: 1, wantInstalled: true, unguarded: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &spyStore{InmemStore: raft.NewInmemStore()}
				m := newMember(t, "a", bareServers.Servers, memberOptions{guarded: !tt.unguarded, raw: store, trailing: 10})
				defer m.stop(t)
				_, leader := raft.NewInmemTransport("b")
				leader.Connect("a", m.inmem)
				store.intercept(func(string) error {
					time.Sleep(10 * time.Millisecond)
					return nil
				})
				go func() {
					change := &raft.Log{Index: 4, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(larger)}
					req := &raft.AppendEntriesRequest{
						RPCHeader: bareHeader("b", "b"), Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, Entries: append(entries(2, 3, 1), change),
					}
					if err := leader.AppendEntries("a", "a", req, new(raft.AppendEntriesResponse)); err != nil {
						t.Errorf("AppendEntries() = %v, want nil", err)
					}
				}()
				time.Sleep(15 * time.Millisecond) // The term has been stored, and the entries have not.
				if !tt.overtakes {
					time.Sleep(10 * time.Millisecond)
				}

				req := &raft.InstallSnapshotRequest{
					RPCHeader: bareHeader("b", "b"), SnapshotVersion: 1, Term: tt.term, LastLogIndex: 3, LastLogTerm: tt.lastTerm,
					Configuration: raft.EncodeConfiguration(bareServers), ConfigurationIndex: 1,
				}
				var resp raft.InstallSnapshotResponse
				if err := leader.InstallSnapshot("a", "a", req, &resp, &bytes.Buffer{}); err != nil || !resp.Success || m.raft.CurrentTerm() != tt.term {
					t.Fatalf("InstallSnapshot() = %+v, %v in term %d, want success in term %d", resp, err, m.raft.CurrentTerm(), tt.term)
				}
				want := larger
				if tt.wantInstalled {
					want = bareServers
				}
				_, restores := m.fsm.seen()
				if got := m.raft.GetConfiguration().Configuration(); len(got.Servers) != len(want.Servers) || (restores > 0) != tt.wantInstalled {
					t.Errorf("after %d restores, the configuration is %v, want %v", restores, got, want)
				}
			})
		})
	}
}

// slowReader is the empty data of a snapshot that takes 10 ms to arrive.
type slowReader struct{}

func (slowReader) Read([]byte) (int, error) {
	time.Sleep(10 * time.Millisecond)
	return 0, io.EOF
}

// An append that follows a follower's snapshot is delayed, and arrives while a later snapshot is being installed. The follower
// must not store its entries below that snapshot, where an old configuration among them would replace the snapshot's.
func TestAnAppendDuringAnInstallationLeavesTheConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := raft.NewInmemStore()
		m := newMember(t, "a", bareServers.Servers, memberOptions{guarded: true, raw: store, trailing: 10})
		defer m.stop(t)
		_, leader := raft.NewInmemTransport("b")
		leader.Connect("a", m.inmem)
		install := func(index uint64, servers raft.Configuration) {
			req := &raft.InstallSnapshotRequest{
				RPCHeader: bareHeader("b", "b"), SnapshotVersion: 1, Term: 2, LastLogIndex: index, LastLogTerm: 2,
				Configuration: raft.EncodeConfiguration(servers), ConfigurationIndex: index,
			}
			var resp raft.InstallSnapshotResponse
			if err := leader.InstallSnapshot("a", "a", req, &resp, slowReader{}); err != nil || !resp.Success {
				t.Errorf("InstallSnapshot(%d) = %+v, %v, want success", index, resp, err)
			}
		}
		install(3, bareServers)

		larger := raft.Configuration{Servers: append(bareServers.Clone().Servers, raft.Server{ID: "d", Address: "d"})}
		go install(9, larger)
		synctest.Wait()
		outdated := &raft.Log{Index: 4, Term: 2, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(bareServers)}
		req := &raft.AppendEntriesRequest{
			RPCHeader: bareHeader("b", "b"), Term: 2, PrevLogEntry: 3, PrevLogTerm: 2, Entries: []*raft.Log{outdated},
		}
		noError(t, leader.AppendEntries("a", "a", req, new(raft.AppendEntriesResponse)))
		synctest.Wait()

		if got := m.raft.GetConfiguration().Configuration(); len(got.Servers) != len(larger.Servers) {
			t.Errorf("the configuration is %v, want %v", got, larger)
		}
		if err := store.GetLog(outdated.Index, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
			t.Errorf("GetLog(%d) = %v, want %v", outdated.Index, err, raft.ErrLogNotFound)
		}
	})
}

// slowSyncStore makes entries readable before their append returns, as the journal does.
type slowSyncStore struct{ *raft.InmemStore }

func (s slowSyncStore) StoreLogs(entries []*raft.Log) error {
	defer time.Sleep(time.Second)
	return s.InmemStore.StoreLogs(entries)
}

func TestAnEntryCoversASnapshotOnlyOnceItIsDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs := guardStores(t, Config{Raw: slowSyncStore{raft.NewInmemStore()}}).Logs
		noError(t, logs.StoreLogs(entries(1, 2, 1)))
		stored := make(chan error)
		go func() { stored <- logs.StoreLogs(entries(3, 4, 1)) }()
		synctest.Wait()
		if earlier, unsynced := logs.holds(2, 1, nil), logs.holds(3, 1, nil); !earlier || unsynced {
			t.Errorf("during an append, holds() = %t for an earlier entry and %t for a new one, want true and false", earlier, unsynced)
		}
		noError(t, <-stored)
		if !logs.holds(3, 1, nil) {
			t.Error("after the append, holds() = false for its entry, want true")
		}
	})
}

// An installation fails after its snapshot has become durable. The member must survive every request that leads to another attempt,
// and stop on any that the library would serve from the state before that snapshot.
func TestOnlyAnotherInstallationContinuesAFailedOne(t *testing.T) {
	snapshot := func(index uint64) any {
		return &raft.InstallSnapshotRequest{Term: 3, LastLogIndex: index, LastLogTerm: 2}
	}
	appendAfter := func(term, index uint64) any {
		return &raft.AppendEntriesRequest{Term: term, PrevLogEntry: index, PrevLogTerm: 2}
	}
	for name, tt := range map[string]struct {
		requests  []any
		wantFatal bool
	}{
		"a heartbeat":                     {requests: []any{appendAfter(3, 0)}},
		"a deposed leader's append":       {requests: []any{appendAfter(2, 40)}},
		"an append beyond the snapshot":   {requests: []any{appendAfter(3, 41)}},
		"the same snapshot and an append": {requests: []any{snapshot(40), appendAfter(3, 40)}},
		"a later snapshot":                {requests: []any{snapshot(50)}},
		"an earlier snapshot":             {requests: []any{snapshot(39)}, wantFatal: true},
		"an append after the snapshot":    {requests: []any{appendAfter(3, 40)}, wantFatal: true},
		"an append after the old log":     {requests: []any{appendAfter(3, 30)}, wantFatal: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				follower, _ := followerAt(t, 20, 25)
				var fatal error
				follower.logs.disk.fatal = func(err error) { fatal = err }
				errRestore := errors.New("the snapshot cannot be restored")
				go func() { // This stands in for the library, whose first installation fails.
					result := errRestore
					for {
						select {
						case rpc := <-follower.Consumer():
							if req, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
								err := errors.Join(follower.logs.Boundary(req.LastLogIndex, req.LastLogTerm), result)
								rpc.Respond(&raft.InstallSnapshotResponse{Success: err == nil}, err)
								result = nil
							} else {
								rpc.Respond(&raft.AppendEntriesResponse{}, nil)
							}
						case <-follower.closing:
							return
						}
					}
				}()
				for _, request := range append([]any{snapshot(40)}, tt.requests...) {
					_ = follower.Submit(raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}) // Only fatal matters.
				}
				if got := errors.Is(fatal, errRestore); got != tt.wantFatal {
					t.Errorf("the fatal error is %v, want the installation's error: %t", fatal, tt.wantFatal)
				}
			})
		})
	}
}

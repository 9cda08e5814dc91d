package guard

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/guard/guardtest"
)

// The Raft library rejects an append whose previous entry has the wrong term, but accepts the same append with
// PrevLogEntry and PrevLogTerm set to zero. skipBoundaryCheck and skipCompacted rely on this.
func TestLibrarySkipsTheConsistencyCheckWithoutAPreviousEntry(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.appendEntries(raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, Entries: entries(2, 3, 2)})
		req := raft.AppendEntriesRequest{Term: 4, PrevLogEntry: 3, PrevLogTerm: 3, Entries: entries(4, 5, 4), LeaderCommitIndex: 4}
		if v.appendEntries(req).Success {
			t.Error("an append with the wrong previous term succeeded")
		}
		req.PrevLogEntry, req.PrevLogTerm = 0, 0
		if ok := v.appendEntries(req).Success; !ok || v.LastIndex() != 5 || v.CommitIndex() != 4 {
			t.Errorf("without a previous entry, Success = %t and the log ends at %d and is committed up to %d, want true, 5 and 4", ok, v.LastIndex(), v.CommitIndex())
		}
		var kept raft.Log
		if err := v.store.GetLog(2, &kept); err != nil {
			t.Fatalf("GetLog(2) = %v, want the earlier entry to be kept", err)
		}
	})
}

// A follower adopts the commit index of an empty append, even for its entries after the append's previous entry, which may
// differ from the leader's. limitAppend therefore caps the commit index. Commit notices rely on an empty append
// committing.
func TestLibraryCommitsEntriesThatAnAppendHasNotMatched(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.appendEntries(raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, Entries: entries(2, 3, 2)})
		v.appendEntries(raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 3})
		if got := v.CommitIndex(); got != 3 {
			t.Errorf("CommitIndex() = %d, want 3", got)
		}
	})
}

// The Raft library sets NoRetryBackoff when it rejects an append whose previous entry is missing or has another term, but
// not when its write fails. Transport.AppendEntries uses the difference to return ErrNotStored.
func TestLibrarySetsNoRetryBackoffOnlyForAMismatch(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.store.intercept(func(string) error { return errors.New("disk full") })
		for _, tt := range []struct {
			name           string
			prev, prevTerm uint64
			want           bool
		}{{"missing entry", 5, 1, true}, {"wrong term", 1, 7, true}, {"failed write", 1, 1, false}} {
			resp := v.appendEntries(raft.AppendEntriesRequest{
				Term: 1, PrevLogEntry: tt.prev, PrevLogTerm: tt.prevTerm, Entries: entries(tt.prev+1, tt.prev+1, 1),
			})
			if resp.Success || resp.NoRetryBackoff != tt.want {
				t.Errorf("%s: the response is %+v, want a rejection with NoRetryBackoff = %t", tt.name, resp, tt.want)
			}
		}
	})
}

// If the Raft library deletes conflicting entries and then fails to store the new ones, it still reports the old last
// index. disk.StoreLogs therefore makes even a full disk fatal after the end of the log was deleted.
func TestLibraryKeepsItsLastIndexAfterAFailedReplacement(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.appendEntries(raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 1, PrevLogTerm: 1, Entries: entries(2, 4, 2)})
		v.store.intercept(func(string) error { return errors.New("disk full") })
		v.appendEntries(raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 1, PrevLogTerm: 1, Entries: entries(2, 2, 3)})
		stored, err := v.store.LastIndex()
		noError(t, err)
		if stored != 1 || v.LastIndex() != 4 {
			t.Errorf("the store ends at %d and the library's log at %d, want 1 and 4", stored, v.LastIndex())
		}
	})
}

// If the transport removes entries from an append request, the Raft library resends them in the next one, and commits no
// entry before the response to the request that carried it. holt relies on this when it shortens a request in place or
// delays a response until the leader's own copy is durable.
func TestLibraryCountsTheEntriesLeftInARequestOnceItReturns(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.appendEntries(raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1, PrevLogTerm: 1})
		v.elect()
		for range 3 {
			v.Apply(nil, 0)
		}
		shortened, next := false, uint64(2)
		for next <= 5 {
			req, rpc := receive[raft.AppendEntriesRequest](v)
			synctest.Wait()
			if len(req.Entries) > 0 {
				if req.Entries[0].Index != next || v.CommitIndex() >= next {
					t.Fatalf("the append starts at %d with %d committed, want it to start at the uncommitted entry %d", req.Entries[0].Index, v.CommitIndex(), next)
				}
				shortened = shortened || len(req.Entries) > 1
				req.Entries = req.Entries[:1]
				next++
			}
			rpc.Respond(&raft.AppendEntriesResponse{Term: req.Term, Success: true}, nil)
		}
		synctest.Wait()
		if !shortened || v.CommitIndex() != 5 {
			t.Errorf("shortened = %t and CommitIndex() = %d, want true and 5", shortened, v.CommitIndex())
		}
	})
}

// If the transport adds entries to an append request, as Transport.Fill does, the Raft library starts its next append
// after the added entries.
func TestLibraryContinuesAfterTheEntriesAddedToARequest(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.appendEntries(raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1, PrevLogTerm: 1})
		v.elect()
		nextAppend := func() (*raft.AppendEntriesRequest, raft.RPC) {
			for {
				req, rpc := receive[raft.AppendEntriesRequest](v)
				if req.PrevLogEntry > 0 {
					return req, rpc
				}
				rpc.Respond(&raft.AppendEntriesResponse{Term: req.Term, Success: true}, nil)
			}
		}
		req, rpc := nextAppend()
		for range 3 {
			v.Apply(nil, 0)
		}
		synctest.Wait()
		req.Entries = entries(2, 4, req.Term)
		rpc.Respond(&raft.AppendEntriesResponse{Term: req.Term, Success: true}, nil)
		req, rpc = nextAppend()
		if req.PrevLogEntry != 4 {
			t.Errorf("the next append follows entry %d, want 4", req.PrevLogEntry)
		}
		rpc.Respond(&raft.AppendEntriesResponse{Term: req.Term, Success: true}, nil)
	})
}

// A leader whose follower acknowledges only heartbeats (appends without entries, a previous entry or a commit index)
// remains leader and commits nothing. Transport.canAcknowledge and raftfsm's isHeartbeat recognize heartbeats by those
// empty fields.
func TestLibraryRenewsItsLeaseWithEmptyHeartbeats(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.elect()
		for start := time.Now(); time.Since(start) < 4*testLease; {
			req, rpc := receive[raft.AppendEntriesRequest](v)
			if req.PrevLogEntry == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0 {
				rpc.Respond(&raft.AppendEntriesResponse{Term: req.Term, Success: true}, nil)
			}
		}
		v.wantState(raft.Leader)
		if got := v.CommitIndex(); got != 0 {
			t.Errorf("after heartbeats alone, CommitIndex() = %d, want 0", got)
		}
	})
}

// An Apply that fails with ErrNotLeader, ErrEnqueueTimeout or ErrLeadershipTransferInProgress adds no entry to the log.
// raftfsm's notInLog proposes a write again after these errors.
func TestLibraryStoresNoEntryThatItRefusedToEnqueue(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		refused := func(want error) {
			t.Helper()
			if err := v.Apply([]byte("refused"), time.Millisecond).Error(); !errors.Is(err, want) {
				t.Errorf("Apply() = %v, want %v", err, want)
			}
		}
		refused(raft.ErrNotLeader)
		v.elect()
		unblock := v.blockWrites()
		defer unblock()
		v.Apply([]byte("accepted"), 0)
		synctest.Wait()
		refused(raft.ErrEnqueueTimeout)
		unblock()
		v.LeadershipTransferToServer("b", "b")
		synctest.Wait()
		refused(raft.ErrLeadershipTransferInProgress)
		time.Sleep(4 * testHeartbeat)
		if got := v.LastIndex(); got != 3 {
			t.Errorf("LastIndex() = %d, want 3: the configuration, the leader's first entry and the accepted one", got)
		}
	})
}

// The Raft library restores a snapshot at index 2 although it has committed up to index 5, and its applied index becomes
// 2. Snaps and acknowledgeCovered therefore keep such a snapshot from the library.
func TestLibraryInstallsASnapshotThatIsOlderThanItsState(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.appendEntries(raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1, PrevLogTerm: 1, Entries: entries(2, 5, 1), LeaderCommitIndex: 5})
		req := &raft.InstallSnapshotRequest{
			RPCHeader: bareHeader("b", "b"), SnapshotVersion: 1, Term: 1, LastLogIndex: 2, LastLogTerm: 1,
			Configuration: raft.EncodeConfiguration(bareServers), ConfigurationIndex: 1,
		}
		noError(t, v.b.InstallSnapshot("a", "a", req, &raft.InstallSnapshotResponse{}, &bytes.Buffer{}))
		if _, restores := v.fsm.seen(); restores != 1 || v.AppliedIndex() != 2 {
			t.Errorf("after InstallSnapshot(), the state was restored %d times and AppliedIndex() = %d, want 1 and 2", restores, v.AppliedIndex())
		}
	})
}

// With NoSnapshotRestoreOnStart, the Raft library takes its applied index from the first listed snapshot and reads none.
// raftfsm relies on this: it restores a snapshot itself, and hides newer ones that it could not read.
func TestLibraryStartsFromTheFirstListedSnapshotWithoutReadingIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, snaps, conf := raft.NewInmemStore(), &guardtest.Snapshots{}, bareConfig()
		_, a := raft.NewInmemTransport("a")
		for _, index := range []uint64{5, 9} {
			sink, err := snaps.Create(1, index, 1, bareServers, 1, a)
			noError(t, err)
			noError(t, sink.Close())
		}
		conf.NoSnapshotRestoreOnStart = true
		r, err := raft.NewRaft(conf, &recordingFSM{}, store, store, snaps, a)
		noError(t, err)
		defer func() { noError(t, r.Shutdown().Error()) }()
		if r.AppliedIndex() != 9 || snaps.Reads() != 0 {
			t.Errorf("AppliedIndex() = %d after %d reads, want 9 and no read", r.AppliedIndex(), snaps.Reads())
		}
	})
}

// A snapshot's directory is named after its term and index, has a temporary suffix until it is closed, and holds the
// unmodified data and meta.json. SnapFiles, ReapTmp and the offline subcommands work on the files of the library's
// snapshot store.
func TestLibraryLaysOutSnapshotFilesAsExpected(t *testing.T) {
	dir := t.TempDir()
	files, err := raft.NewFileSnapshotStore(dir, 1, io.Discard)
	noError(t, err)
	_, a := raft.NewInmemTransport("a")
	sink, err := files.Create(1, 9, 3, bareServers, 1, a)
	noError(t, err)
	if !strings.HasPrefix(sink.ID(), "3-9-") {
		t.Errorf("ID() = %q, want it to start with the term and the index", sink.ID())
	}
	_, err = os.Stat(filepath.Join(dir, SnapshotDir, sink.ID()+tmpSuffix, stateFile))
	if err != nil {
		t.Fatalf("Stat() of the open snapshot's data = %v, want it in a directory with the temporary suffix", err)
	}
	_, err = io.WriteString(sink, "state")
	noError(t, errors.Join(err, sink.Close()))
	state, err := os.ReadFile(SnapshotFile(dir, sink.ID()))
	if err != nil {
		t.Fatalf("reading the closed snapshot's data = %v, want it at SnapshotFile()", err)
	}
	meta, err := os.ReadFile(filepath.Join(dir, SnapshotDir, sink.ID(), "meta.json"))
	if err != nil {
		t.Fatalf("reading the closed snapshot's metadata = %v, want it in meta.json", err)
	}
	if string(state) != "state" || !bytes.Contains(meta, []byte(`"Configuration":{"Servers":[`)) {
		t.Errorf("the snapshot has the data %q and the metadata %s, want the data as written and the configuration as JSON", state, meta)
	}
}

// If a leader cannot store the entry that removes a member, RemoveServer fails, but the Raft library still drops the
// member from its configuration. Logs.GuardConfigurations therefore makes this failure fatal.
func TestLibraryAdoptsAConfigurationThatItCouldNotStore(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.elect()
		for v.CommitIndex() < 2 {
			req, rpc := receive[raft.AppendEntriesRequest](v)
			rpc.Respond(&raft.AppendEntriesResponse{Term: req.Term, Success: true}, nil)
			synctest.Wait()
		}
		before := len(v.GetConfiguration().Configuration().Servers)
		full := errors.New("disk full")
		v.store.intercept(func(string) error { return full })
		err := v.RemoveServer("b", 0, 0).Error()
		v.store.intercept(nil)
		synctest.Wait()
		if after := len(v.GetConfiguration().Configuration().Servers); !errors.Is(err, full) || after != before-1 {
			t.Errorf("RemoveServer() = %v and left %d of %d members, want %v and one member fewer", err, after, before, full)
		}
	})
}

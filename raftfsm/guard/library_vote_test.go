package guard

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// To grant a vote in a new term, the Raft library writes the current term, the vote's term and the candidate, in that
// order. Stable and raftfsm's voteStore rely on the order and on the names of the keys.
func TestLibraryStoresTermThenVoteTermThenCandidate(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		if !v.requestVote(bareHeader("b", "b"), 2, 1) {
			t.Error("the vote for b in term 2 was denied, want it granted")
		}
		v.wantWrites(keyCurrentTerm+"=2", keyVoteTerm+"=2", keyVoteCandidate+"=b")
	})
}

// CurrentTerm returns the old term while the new one is being stored, and the new term while the vote is being stored.
// Read indexes take an unchanged term as proof that a voter has not voted in a later one, and members report the term as
// durable.
func TestLibraryRevealsATermAfterStoringItAndBeforeVoting(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		var seen []uint64
		v.store.intercept(func(string) error { seen = append(seen, v.CurrentTerm()); return nil })
		v.requestVote(bareHeader("b", "b"), 2, 1)
		if want := []uint64{1, 2, 2}; !slices.Equal(seen, want) {
			t.Errorf("CurrentTerm() during the writes = %v, want %v", seen, want)
		}
	})
}

// missingKeys is a stable store in which no key exists.
type missingKeys struct {
	raft.StableStore
	err error
}

func (s missingKeys) Get([]byte) ([]byte, error)       { return nil, s.err }
func (s missingKeys) GetUint64([]byte) (uint64, error) { return 0, s.err }

// The Raft library starts and votes if a missing key yields the exact error text "not found", and fails to start if the
// error is wrapped. Stable must return this text unwrapped for a key that was never stored.
func TestLibraryRecognizesAMissingKeyByItsErrorText(t *testing.T) {
	for missing, want := range map[error]bool{
		errKeyNotFound: true, errors.New("not found"): true, fmt.Errorf("read: %w", errKeyNotFound): false,
	} {
		synctest.Test(t, func(t *testing.T) {
			store := raft.NewInmemStore()
			_, a := raft.NewInmemTransport("a")
			r, err := raft.NewRaft(bareConfig(), &recordingFSM{}, store, missingKeys{store, missing}, raft.NewInmemSnapshotStore(), a)
			if started := err == nil; started != want {
				t.Errorf("NewRaft() = %v with the error %q for missing keys, want success = %t", err, missing, want)
			}
			if err != nil {
				return
			}
			defer func() { noError(t, r.Shutdown().Error()) }()
			v := &bareVoter{t: t}
			_, v.b = raft.NewInmemTransport("b")
			v.b.Connect("a", a)
			if !v.requestVote(bareHeader("b", "b"), 1, 1) {
				t.Errorf("the first vote was denied with the error %q for missing keys", missing)
			}
		})
	}
}

// The Raft library repeats a stored vote for a candidate with the stored address, even with another ID and a shorter log,
// and denies a candidate with another address. withSenderIdentity relies on addresses being compared as opaque bytes, and
// Stable.SetTermAndVote on the vote being read from the store for each request.
func TestLibraryGrantsAStoredVoteAgainByAddressAlone(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		noError(t, v.store.SetUint64([]byte(keyVoteTerm), 2))
		noError(t, v.store.Set([]byte(keyVoteCandidate), []byte("host b")))
		if v.requestVote(bareHeader("b", "host c"), 2, 1) {
			t.Error("a candidate with another address was granted the stored vote")
		}
		if !v.requestVote(bareHeader("c", "host b"), 2, 0) {
			t.Error("a candidate with the stored address, another ID and a shorter log was denied the stored vote")
		}
	})
}

// The Raft library is in the Candidate state while it stores the term of its own election, and in the Follower state while
// it stores a term learned from another member. It sends no request before the term is stored. raftfsm's voteStore uses
// the state to tell the two apart, and can still withdraw a candidacy during the write.
func TestLibraryStoresItsOwnTermAsACandidateAndAnAdoptedTermAsAFollower(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		var states []raft.RaftState
		v.store.intercept(func(write string) error {
			if strings.HasPrefix(write, keyCurrentTerm) {
				time.Sleep(time.Millisecond)
				states = append(states, v.State())
				if len(v.b.Consumer()) > 0 {
					t.Error("a request was sent before the term was stored")
				}
			}
			return nil
		})
		adopt := []func(term uint64, request raft.RPC){
			func(term uint64, request raft.RPC) { request.Respond(&raft.RequestVoteResponse{Term: term}, nil) },
			func(term uint64, _ raft.RPC) { v.requestVote(bareHeader("b", "b"), term, 0) },
			func(term uint64, _ raft.RPC) { v.appendEntries(raft.AppendEntriesRequest{Term: term}) },
		}
		for _, adoptTerm := range adopt {
			v.timeoutNow()
			req, rpc := receive[raft.RequestVoteRequest](v)
			adoptTerm(req.Term+1, rpc)
			time.Sleep(10 * time.Millisecond)
			v.wantWrites(fmt.Sprint(keyCurrentTerm, "=", req.Term), fmt.Sprint(keyVoteTerm, "=", req.Term), keyVoteCandidate+"=a",
				fmt.Sprint(keyCurrentTerm, "=", req.Term+1))
		}
		v.appendEntries(raft.AppendEntriesRequest{}) // This orders the main loop's writes to states before the read.
		if want := slices.Repeat([]raft.RaftState{raft.Candidate, raft.Follower}, len(adopt)); !slices.Equal(states, want) {
			t.Errorf("the states during the writes of terms were %v, want %v", states, want)
		}
	})
}

// While votes cannot be stored, a candidate does not count its vote for itself and grants none to a rival. Once the store
// works, it can vote for the rival in the same term. raftfsm's voteStore relies on this when it fails the write to keep a
// member from voting.
func TestLibraryDoesNotCountAVoteThatItCouldNotStore(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.store.intercept(func(write string) error {
			if strings.HasPrefix(write, keyVoteTerm) {
				return errors.New("refused")
			}
			return nil
		})
		v.timeoutNow()
		req, rpc := receive[raft.RequestVoteRequest](v)
		rpc.Respond(&raft.RequestVoteResponse{Term: req.Term, Granted: true}, nil)
		synctest.Wait()
		v.wantState(raft.Candidate)
		if v.requestVote(bareHeader("b", "b"), 2, 1) {
			t.Error("a vote was granted although it was not stored")
		}
		v.store.intercept(nil)
		if !v.requestVote(bareHeader("b", "b"), 2, 1) {
			t.Error("a candidate without a vote for itself denied a rival of the same term")
		}
	})
}

// An observer's filter sees a vote request before anything is stored, and can call GetConfiguration, ReloadConfig and
// Stats, which reports the last log entry and snapshot. raftfsm calls these methods there to predict a vote, and while
// storing a term.
func TestLibraryObservesAVoteRequestOnItsMainLoopBeforeActing(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		var stats map[string]string
		v.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
			if _, ok := o.Data.(raft.RequestVoteRequest); ok {
				time.Sleep(time.Millisecond)
				v.wantWrites()
				noError(t, v.GetConfiguration().Error())
				v.reload(testHeartbeat)
				stats = v.Stats()
			}
			return false
		}))
		v.requestVote(bareHeader("b", "b"), 2, 1)
		for key, want := range map[string]string{"last_log_index": "1", "last_log_term": "1", "last_snapshot_index": "0", "last_snapshot_term": "0"} {
			if stats[key] != want {
				t.Errorf("Stats()[%q] = %q, want %q", key, stats[key], want)
			}
		}
	})
}

// NewRaft writes the stored term again, and panics if the write fails. Stable therefore skips the write of an unchanged
// term, and makes a full disk fatal when it stores a term.
func TestLibraryStoresAnUnchangedTermAndPanicsIfThatFails(t *testing.T) {
	store := &spyStore{InmemStore: raft.NewInmemStore()}
	noError(t, store.SetUint64([]byte(keyCurrentTerm), 3))
	store.intercept(func(string) error { return errors.New("disk full") })
	_, a := raft.NewInmemTransport("a")
	defer func() {
		if recover() == nil {
			t.Error("NewRaft() returned although the term could not be stored, want a panic")
		}
	}()
	if r, err := raft.NewRaft(bareConfig(), &recordingFSM{}, store, store, raft.NewInmemSnapshotStore(), a); err == nil {
		noError(t, r.Shutdown().Error())
	}
}

// BootstrapCluster writes term 1 and then log entry 1, and nothing else. raftfsm's halfBootstrapped recognizes a crash
// between these writes.
func TestLibraryBootstrapsWithTermOneAndThenEntryOne(t *testing.T) {
	v := &bareVoter{t: t, store: &spyStore{InmemStore: raft.NewInmemStore()}}
	noError(t, raft.BootstrapCluster(bareConfig(), v.store, v.store, raft.NewInmemSnapshotStore(), nil, bareServers))
	v.wantWrites(keyCurrentTerm+"=1", "append 1")
}

// A TimeoutNow request without a sender or a term, as Transport.ElectNow sends it, makes a follower request votes for the
// next term at once, marked as a leadership transfer.
func TestLibraryStartsAnElectionOnAnAnonymousTimeoutNow(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.appendEntries(raft.AppendEntriesRequest{Term: 1})
		start := time.Now()
		v.timeoutNow()
		req, _ := receive[raft.RequestVoteRequest](v)
		if took := time.Since(start); took > 0 || req.Term != 2 || !req.LeadershipTransfer {
			t.Errorf("the library sent %+v after %v, want a leadership transfer in term 2 at once", req, took)
		}
	})
}

// Lowering the heartbeat timeout makes a follower check it at once. The follower becomes a candidate only if the leader
// has been silent for the whole timeout. raftfsm's checkHeartbeatTimeout relies on this.
func TestLibraryChecksTheHeartbeatTimeoutWhenItIsLowered(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		v.appendEntries(raft.AppendEntriesRequest{Term: 1})
		time.Sleep(testHeartbeat - time.Millisecond)
		v.reload(testHeartbeat)
		synctest.Wait()
		v.wantState(raft.Follower)
		time.Sleep(time.Millisecond)
		v.reload(testHeartbeat)
		synctest.Wait()
		v.wantState(raft.Candidate)
	})
}

// Raising the timeouts during a pre-vote prolongs the election that follows. After they are lowered again, the next
// pre-vote starts within one to two timeouts. raftfsm's holdElectionTimer relies on this.
func TestLibraryRestartsACandidatesTimerWhenTheTimeoutsChange(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		const hold = 10 * time.Second
		preVote, rpc := receive[raft.RequestPreVoteRequest](v)
		v.reload(hold)
		synctest.Wait()
		rpc.Respond(&raft.RequestPreVoteResponse{Term: preVote.Term, Granted: true}, nil)
		receive[raft.RequestVoteRequest](v)
		time.Sleep(hold / 2)
		if len(v.b.Consumer()) > 0 {
			t.Fatal("the election ended before the longer timeout")
		}
		start := time.Now()
		v.reload(testHeartbeat)
		receive[raft.RequestPreVoteRequest](v)
		if took := time.Since(start); took < testHeartbeat || took > 2*testHeartbeat {
			t.Errorf("the election ended %v after the timeout was restored, want one to two timeouts", took)
		}
	})
}

// raftfsm withholds a request by leaving its response empty, and denies one with a response that has no term.
func TestLibraryTreatsAnEmptyVoteOrPreVoteResponseAsADenial(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		_, rpc := receive[raft.RequestPreVoteRequest](v)
		rpc.Respond(&raft.RequestPreVoteResponse{}, nil)
		preVote, rpc := receive[raft.RequestPreVoteRequest](v)
		v.wantWrites()
		rpc.Respond(&raft.RequestPreVoteResponse{Term: preVote.Term, Granted: true}, nil)
		_, rpc = receive[raft.RequestVoteRequest](v)
		rpc.Respond(&raft.RequestVoteResponse{}, nil)
		synctest.Wait()
		v.wantState(raft.Candidate)
	})
}

// BootstrapCluster with an empty configuration fails on a follower, a candidate and a leader, and returns only after the
// writes that Raft's main loop has in progress. raftfsm's awaitMainLoop and reconfigure use the call to wait for that
// loop.
func TestLibraryRejectsAnEmptyBootstrapOnItsMainLoop(t *testing.T) {
	withBareVoter(t, func(t *testing.T, v *bareVoter) {
		bootstrap := func() {
			if err := v.BootstrapCluster(raft.Configuration{}).Error(); err == nil {
				t.Errorf("BootstrapCluster() with an empty configuration succeeded on a %v, want an error", v.State())
			}
		}
		bootstrap()
		v.wantWrites()
		const writeTime = 10 * time.Millisecond
		v.store.intercept(func(string) error { time.Sleep(writeTime); return nil })
		v.timeoutNow()
		synctest.Wait()
		start := time.Now()
		bootstrap()
		if took := time.Since(start); took != 3*writeTime {
			t.Errorf("the call returned after %v, want it to wait for three writes of %v", took, writeTime)
		}
		v.store.intercept(nil)
		req, rpc := receive[raft.RequestVoteRequest](v)
		rpc.Respond(&raft.RequestVoteResponse{Term: req.Term, Granted: true}, nil)
		synctest.Wait()
		v.wantState(raft.Leader)
		bootstrap()
	})
}

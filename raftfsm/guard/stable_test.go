package guard

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// dyingStore is an in-memory store that imitates a crash: it accepts the given number of Set and SetUint64 calls, and
// fails the rest.
type dyingStore struct {
	*raft.InmemStore
	writes int
}

var errDied = errors.New("process died")

func (s *dyingStore) Set(key, val []byte) error {
	if s.writes--; s.writes < 0 {
		return errDied
	}
	return s.InmemStore.Set(key, val)
}

func (s *dyingStore) SetUint64(key []byte, val uint64) error {
	if s.writes--; s.writes < 0 {
		return errDied
	}
	return s.InmemStore.SetUint64(key, val)
}

// staleVote reproduces hashicorp/raft#661. A member has voted for b in term 5, and crashes after the given number of
// writes of its vote for c in term 6. After a restart, b requests a vote in term 6 with an empty log. staleVote reports
// whether it is granted.
func staleVote(t *testing.T, guarded bool, writes int) (granted bool) {
	synctest.Test(t, func(t *testing.T) {
		disk := raft.NewInmemStore()
		noError(t, disk.StoreLogs(entries(1, 6, 5)))
		noError(t, disk.SetUint64([]byte(keyCurrentTerm), 6))
		vote := func(writes int, term uint64, candidate string) {
			var stable raft.StableStore = &dyingStore{disk, writes}
			if guarded {
				var err error
				_, stable, err = NewStores(Config{Raw: &dyingStore{disk, writes}, Stall: &Stall{}, Fatal: func(error) {}})
				noError(t, err)
				// The guarded transport adds the ID to a candidate's address. A bare address would match no request.
				candidate = string(senderIdentity(bareHeader(candidate, candidate)))
			}
			if stable.SetUint64([]byte(keyVoteTerm), term) == nil { // as raft's persistVote does it
				_ = stable.Set([]byte(keyVoteCandidate), []byte(candidate))
			}
		}
		vote(2, 5, "b")
		vote(writes, 6, "c")

		m := newMember(t, "a", nil, memberOptions{guarded: guarded, raw: disk})
		defer m.stop(t)
		_, b := raft.NewInmemTransport("b")
		b.Connect("a", m.inmem)
		var resp raft.RequestVoteResponse
		req := &raft.RequestVoteRequest{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte("b"),
			Term: 6,
		}
		noError(t, b.RequestVote("a", "a", req, &resp))
		granted = resp.Granted
	})
	return granted
}

// The test also confirms that the Raft library does grant such a vote without the guard (hashicorp/raft#661).
func TestACrashWhileStoringAVoteNeverGrantsItToACandidateWithAStaleLog(t *testing.T) {
	bug := false
	for writes := range 3 {
		bug = bug || staleVote(t, false, writes)
		if staleVote(t, true, writes) {
			t.Errorf("guarded, crash after %d writes: a candidate with an empty log was granted the vote", writes)
		}
	}
	if !bug {
		t.Error("stock raft no longer shows #661; is the guard still needed?")
	}
}

func newStable(t *testing.T, raw Raw) (stable *Stable, fatal *error) {
	t.Helper()
	fatal = new(error)
	_, stable, err := NewStores(Config{Raw: raw, Stall: &Stall{}, Fatal: func(err error) { *fatal = err }})
	noError(t, err)
	return stable, fatal
}

// A stored vote and term can be read after a restart. A new store returns the error "not found" for the vote, and a
// candidate cannot be stored without first setting the vote's term.
func TestVoteSurvivesRestart(t *testing.T) {
	raw := raft.NewInmemStore()
	stable, _ := newStable(t, raw)
	if _, err := stable.GetUint64([]byte(keyVoteTerm)); err == nil || err.Error() != "not found" {
		t.Errorf("vote term of a new store: %v, want the error \"not found\", which Raft expects", err)
	}
	if _, err := stable.Get([]byte(keyVoteCandidate)); err == nil || err.Error() != "not found" {
		t.Errorf("candidate of a new store: %v, want the error \"not found\", which Raft expects", err)
	}
	noError(t, stable.SetUint64([]byte(keyVoteTerm), 7))
	noError(t, stable.Set([]byte(keyVoteCandidate), []byte("b")))
	noError(t, stable.SetUint64([]byte(keyCurrentTerm), 8))

	again, _ := newStable(t, raw)
	term, err := again.GetUint64([]byte(keyVoteTerm))
	if err != nil {
		t.Fatalf("reading the vote's term after a restart = %v, want 7", err)
	}
	candidate, err := again.Get([]byte(keyVoteCandidate))
	if err != nil {
		t.Fatalf("reading the vote's candidate after a restart = %v, want b", err)
	}
	current, err := again.GetUint64([]byte(keyCurrentTerm))
	if err != nil {
		t.Fatalf("reading the current term after a restart = %v, want 8", err)
	}
	if term != 7 || string(candidate) != "b" || current != 8 {
		t.Errorf("after a restart, the vote is in term %d for %q and the current term is %d; want 7, b and 8", term, candidate, current)
	}
	if err := again.Set([]byte(keyVoteCandidate), []byte("c")); err == nil {
		t.Errorf("Set(%s) succeeded before the vote's term was set, want an error", keyVoteCandidate)
	}
}

// If a bit is flipped in any byte of the stored vote, reading the vote's term fails and reports a fatal error.
func TestDamagedVoteIsFatal(t *testing.T) {
	for i := range encodeVote(7, []byte("b")) {
		raw := raft.NewInmemStore()
		record := encodeVote(7, []byte("b"))
		record[i] ^= 1
		noError(t, raw.Set([]byte(keyVote), record))
		stable, fatal := newStable(t, raw)
		if term, err := stable.GetUint64([]byte(keyVoteTerm)); err == nil || *fatal == nil {
			t.Errorf("byte %d flipped: term %d, error %v, fatal %v; want both errors", i, term, err, *fatal)
		}
	}
}

// Stall.Longest returns the age of the oldest disk call in progress, or 0 if there is none. Stalled is true if that age
// exceeds the given limit, unless the limit is 0.
func TestStallReportsTheLongestRunningCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Stall
		if s.Stalled(time.Nanosecond) || s.Longest() != 0 {
			t.Errorf("a stall of %v is reported before any call, want none", s.Longest())
		}
		endFirst := s.begin()
		<-time.After(time.Second)
		endSecond := s.begin()
		<-time.After(time.Second)
		if got := s.Longest(); got != 2*time.Second {
			t.Errorf("Longest() = %v, want 2s", got)
		}
		if s.Stalled(2*time.Second) || !s.Stalled(1999*time.Millisecond) || s.Stalled(0) {
			t.Errorf("after 2s, Stalled(2s) = %t, Stalled(1999ms) = %t and Stalled(0) = %t, want false, true and false", s.Stalled(2*time.Second), s.Stalled(1999*time.Millisecond), s.Stalled(0))
		}
		endFirst()
		if got := s.Longest(); got != time.Second {
			t.Errorf("Longest() = %v after the first ended, want 1s", got)
		}
		endSecond()
		if s.Longest() != 0 {
			t.Errorf("Longest() = %v after the last call ended, want 0", s.Longest())
		}
	})
}

package guard

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// batchStore is an in-memory store that counts its transactions. Like bbolt, it stores numbers as bytes.
type batchStore struct {
	*raft.InmemStore
	transactions int
	err          error // fails every transaction
}

func (s *batchStore) SetAll(values map[string][]byte) error {
	if s.err != nil {
		return s.err
	}
	s.transactions++
	for key, val := range values {
		if err := s.InmemStore.Set([]byte(key), val); err != nil {
			return err
		}
	}
	return nil
}

func (s *batchStore) Set(key, val []byte) error { return s.SetAll(map[string][]byte{string(key): val}) }

func (s *batchStore) SetUint64(key []byte, val uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, val))
}

func (s *batchStore) GetUint64(key []byte) (uint64, error) {
	val, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(val), nil
}

// electionState is the term and the vote as Raft reads them.
type electionState struct {
	term, voteTerm uint64
	candidate      string
}

func readElectionState(t *testing.T, s *Stable) electionState {
	t.Helper()
	term, err := s.GetUint64([]byte(keyCurrentTerm))
	noError(t, err)
	voteTerm, err := s.GetUint64([]byte(keyVoteTerm))
	if err != nil && err.Error() == "not found" {
		return electionState{term: term}
	}
	noError(t, err)
	candidate, err := s.Get([]byte(keyVoteCandidate))
	noError(t, err)
	return electionState{term, voteTerm, string(candidate)}
}

// castVote stores a vote as Raft does.
func castVote(s *Stable, term uint64, candidate string) error {
	return errors.Join(s.SetUint64([]byte(keyVoteTerm), term), s.Set([]byte(keyVoteCandidate), []byte(candidate)))
}

// SetTermAndVote stores an expected vote in the same transaction as a new term, and does nothing if the term is not
// new. Raft sees that vote only once it casts it, which then needs no write, or after a restart. A vote for another
// candidate replaces the expected one.
func TestVoteStoredWithItsTerm(t *testing.T) {
	raw := &batchStore{InmemStore: raft.NewInmemStore()}
	s, _ := newStable(t, raw)
	noError(t, s.SetUint64([]byte(keyCurrentTerm), 1))
	steps := []struct {
		name               string
		do                 func() error
		transactions       int
		running, restarted electionState
	}{
		{"first expected vote", func() error { return s.SetTermAndVote(2, []byte("a")) }, 1, electionState{2, 0, ""}, electionState{2, 2, "a"}},
		{"cast as expected", func() error { return castVote(s, 2, "a") }, 0, electionState{2, 2, "a"}, electionState{2, 2, "a"}},
		{"term that is not new", func() error { return s.SetTermAndVote(2, []byte("b")) }, 0, electionState{2, 2, "a"}, electionState{2, 2, "a"}},
		{"expected vote", func() error { return s.SetTermAndVote(3, []byte("b")) }, 1, electionState{3, 2, "a"}, electionState{3, 3, "b"}},
		{"never cast", func() error { return s.SetTermAndVote(4, []byte("b")) }, 1, electionState{4, 2, "a"}, electionState{4, 4, "b"}},
		{"cast for another", func() error { return castVote(s, 4, "c") }, 1, electionState{4, 4, "c"}, electionState{4, 4, "c"}},
	}
	for _, step := range steps {
		raw.transactions = 0
		if err := step.do(); err != nil {
			t.Fatalf("%s: storing the vote = %v, want nil", step.name, err)
		}
		if raw.transactions != step.transactions {
			t.Errorf("%s: %d transactions, want %d", step.name, raw.transactions, step.transactions)
		}
		if got := readElectionState(t, s); got != step.running {
			t.Errorf("%s: Raft reads %+v, want %+v", step.name, got, step.running)
		}
		restarted, _ := newStable(t, raw)
		if got := readElectionState(t, restarted); got != step.restarted {
			t.Errorf("%s: after a restart, Raft reads %+v, want %+v", step.name, got, step.restarted)
		}
	}
}

func TestFullDiskWhileStoringATermAndAVoteIsFatal(t *testing.T) {
	raw := &batchStore{InmemStore: raft.NewInmemStore()}
	s, fatal := newStable(t, raw)
	noError(t, s.SetUint64([]byte(keyCurrentTerm), 1))
	raw.err = &fs.PathError{Op: "write", Path: BoltFile, Err: syscall.ENOSPC}
	if err := s.SetTermAndVote(2, []byte("a")); !errors.Is(err, syscall.ENOSPC) || *fatal == nil {
		t.Errorf("SetTermAndVote() = %v with the fatal error %v, want both to report the full disk", err, *fatal)
	}
}

// Both values of SetTermAndVote can be read after a real data directory is reopened. The simulated disk has SetAll too, so
// no other test would notice if a data directory stored only the term.
func TestDataDirectoryStoresATermAndAVoteTogether(t *testing.T) {
	dir, id := t.TempDir(), Identity{Name: "a", Cluster: "c"}
	store, err := OpenStore(dir, id)
	noError(t, err)
	s, _ := newStable(t, store)
	noError(t, s.SetUint64([]byte(keyCurrentTerm), 1))
	if err := s.SetTermAndVote(2, []byte("b")); err != nil {
		t.Fatalf("SetTermAndVote() = %v, want nil", err)
	}
	noError(t, store.Close())

	store, err = OpenStore(dir, id)
	noError(t, err)
	defer store.Close()
	s, _ = newStable(t, store)
	if got, want := readElectionState(t, s), (electionState{2, 2, "b"}); got != want {
		t.Errorf("after a restart, Raft reads %+v, want %+v", got, want)
	}
}

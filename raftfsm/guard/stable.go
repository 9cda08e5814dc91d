package guard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"

	"github.com/hashicorp/raft"
)

// The keys in the stable store. keyVote is this package's own key, and the others are defined by the library.
const (
	keyVoteTerm      = "LastVoteTerm"
	keyVoteCandidate = "LastVoteCand"
	keyVote          = "HoltVote"
	keyCurrentTerm   = "CurrentTerm"
)

const (
	voteVersion  = 1
	voteOverhead = 1 + 8 + 4 // version, term, checksum
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Stable is the stable store that is passed to Raft. It works around #661.
//
// Raft stores the term of a vote and then its candidate in two transactions. A crash in between pairs the new term with
// the candidate of an older vote. Raft would then grant that candidate a "duplicate" vote without checking its log.
// Stable keeps the term in memory until the candidate arrives, and stores both in one record.
type Stable struct {
	disk *disk

	mu      sync.Mutex // guards pending
	pending *uint64    // term of a vote whose candidate has not arrived yet
}

var _ raft.StableStore = (*Stable)(nil)

// SetUint64 durably stores a number. The term of a vote is an exception: it is stored later, together with the
// candidate.
func (s *Stable) SetUint64(key []byte, val uint64) error {
	if string(key) == keyCurrentTerm {
		return s.setCurrentTerm(val)
	}
	if string(key) != keyVoteTerm {
		return s.disk.SetUint64(key, val)
	}
	if err := s.disk.fatalError(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = &val
	return nil
}

// setCurrentTerm stores the term. The library panics if that fails, so even a full disk is fatal here: the member exits
// with an explanation instead of a stack trace. A term can hit a full disk when raft.db has no free page, and at any
// time on a copy-on-write file system.
//
// The library also stores an unchanged term, at every start and whenever a candidate hears from the leader. That needs
// no write, because everything that can be read from the store is durable.
func (s *Stable) setCurrentTerm(term uint64) error {
	key := []byte(keyCurrentTerm)
	if stored, err := s.disk.GetUint64(key); err == nil && stored == term && term > 0 {
		return nil
	}
	err := s.disk.SetUint64(key, term)
	if isCleanDiskFull(err) {
		return s.disk.trip(fmt.Errorf("the disk is too full to store Raft term %d; free some space and start the member again: %w", term, err))
	}
	return err
}

// Set durably stores val under key. The candidate of a vote is stored in one record with the pending term.
func (s *Stable) Set(key, val []byte) error {
	if string(key) != keyVoteCandidate {
		return s.disk.Set(key, val)
	}
	s.mu.Lock()
	term := s.pending
	s.pending = nil
	s.mu.Unlock()
	if term == nil {
		return errors.New("store vote: the candidate was set before the term")
	}
	return s.disk.Set([]byte(keyVote), encodeVote(*term, val))
}

// GetUint64 returns the number stored under key. If the key was never stored, the error's text is "not found", as Raft
// requires.
func (s *Stable) GetUint64(key []byte) (uint64, error) {
	if string(key) != keyVoteTerm {
		return s.disk.GetUint64(key)
	}
	term, _, err := s.vote()
	return term, err
}

// Get returns the value of key. If the key was never stored, the error's text is "not found", as Raft requires.
func (s *Stable) Get(key []byte) ([]byte, error) {
	if string(key) != keyVoteCandidate {
		return s.disk.Get(key)
	}
	_, candidate, err := s.vote()
	return candidate, err
}

// vote reads the last durable vote. A damaged record is fatal, because a member that has lost its vote could vote
// twice.
func (s *Stable) vote() (term uint64, candidate []byte, err error) {
	b, err := s.disk.Get([]byte(keyVote))
	if err != nil {
		return 0, nil, err
	}
	term, candidate, err = decodeVote(b)
	if err != nil {
		return 0, nil, s.disk.trip(err)
	}
	return term, candidate, nil
}

// encodeVote encodes a vote as a version byte, the term (8 bytes, big-endian), the candidate, and a CRC32C of all
// preceding bytes (4 bytes, big-endian).
func encodeVote(term uint64, candidate []byte) []byte {
	b := make([]byte, 0, voteOverhead+len(candidate))
	b = append(b, voteVersion)
	b = binary.BigEndian.AppendUint64(b, term)
	b = append(b, candidate...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func decodeVote(b []byte) (term uint64, candidate []byte, err error) {
	if len(b) < voteOverhead || b[0] != voteVersion {
		return 0, nil, fmt.Errorf("the vote record (%d bytes) is truncated or has an unknown format", len(b))
	}
	body, sum := b[:len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
	if crc32.Checksum(body, castagnoli) != sum {
		return 0, nil, errors.New("the vote record is damaged: checksum mismatch")
	}
	return binary.BigEndian.Uint64(body[1:9]), body[9:], nil
}

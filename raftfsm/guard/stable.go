package guard

import (
	"bytes"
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
//
// Raft also stores a new term and the vote in that term in separate transactions, each of which costs two syncs.
// SetTermAndVote lets the caller combine them.
type Stable struct {
	disk *disk

	mu      sync.Mutex // guards the fields below
	pending *uint64    // term of a vote whose candidate has not arrived yet
	advance []byte     // the record that SetTermAndVote stored, or nil if Raft has stored a vote since then
	cast    []byte     // while advance is set, the last record that Raft stored, or nil if there is none
}

// batchSetter is implemented by a Raw store that can store several values in one transaction.
type batchSetter interface {
	SetAll(values map[string][]byte) error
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
	return s.tripIfFull(term, s.disk.SetUint64(key, term))
}

// tripIfFull returns the result of storing a term, and makes it fatal if the disk was full.
func (s *Stable) tripIfFull(term uint64, err error) error {
	if isCleanDiskFull(err) {
		return s.disk.trip(fmt.Errorf("the disk is too full to store Raft term %d; free some space and start the member again: %w", term, err))
	}
	return err
}

// SetTermAndVote durably stores a new term, as SetUint64 does. In the same transaction, it stores the vote that Raft is
// expected to cast in that term, so that storing the vote later needs no write. The keys and values are the same as
// after two transactions. If the term is not new, or the raw store cannot do this atomically, only the term is stored.
//
// Raft does not see the vote until it casts it, so it still makes its own decision, and a different vote replaces this
// one. After a restart, however, the vote counts as cast, and Raft grants it without comparing logs. The caller must
// therefore have verified that the candidate's log is at least as up to date as the local one.
//
// Like all of Raft's writes to the stable store, calls must come from its main loop.
func (s *Stable) SetTermAndVote(term uint64, candidate []byte) error {
	raw, ok := s.disk.raw.(batchSetter)
	if stored, err := s.disk.GetUint64([]byte(keyCurrentTerm)); !ok || err != nil || stored >= term {
		return s.setCurrentTerm(term)
	}
	cast, err := s.castRecord()
	if err != nil && err.Error() != errKeyNotFound.Error() {
		return err
	}
	record := encodeVote(term, candidate)
	values := map[string][]byte{keyCurrentTerm: binary.BigEndian.AppendUint64(nil, term), keyVote: record}
	if err := s.disk.write("store the term and the vote", func() error { return raw.SetAll(values) }); err != nil {
		return s.tripIfFull(term, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance, s.cast = record, cast
	return nil
}

// Set durably stores val under key. The candidate of a vote is stored in one record with the pending term.
func (s *Stable) Set(key, val []byte) error {
	if string(key) != keyVoteCandidate {
		return s.disk.Set(key, val)
	}
	s.mu.Lock()
	term, advance := s.pending, s.advance
	s.pending = nil
	s.mu.Unlock()
	if term == nil {
		return errors.New("store vote: the candidate was set before the term")
	}
	if record := encodeVote(*term, val); !bytes.Equal(record, advance) {
		if err := s.disk.Set([]byte(keyVote), record); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance, s.cast = nil, nil
	return nil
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

// castRecord returns the record of the last vote that Raft has cast.
func (s *Stable) castRecord() ([]byte, error) {
	s.mu.Lock()
	hidden, cast := s.advance != nil, s.cast
	s.mu.Unlock()
	switch {
	case !hidden:
		return s.disk.Get([]byte(keyVote))
	case cast == nil:
		return nil, errKeyNotFound
	}
	return cast, nil
}

// vote reads the last vote that Raft has cast. A damaged record is fatal, because a member that has lost its vote could
// vote twice.
func (s *Stable) vote() (term uint64, candidate []byte, err error) {
	b, err := s.castRecord()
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

package guard

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"holt/internal/base/filename"
)

// The limits of the entries that AddChecksums rewrites in one transaction. They bound its memory and its need for free space.
const (
	rewriteEntries = 1024
	rewriteBytes   = 4 << 20
)

// HasChecksums reports whether everything in the directory is known to have a checksum, so that a record without one is
// damaged. That is so from the end of AddChecksums until an older program opens the directory, and for good after
// RefuseOlderPrograms.
func (s *Store) HasChecksums() bool { return s.hasChecksums.Load() }

func (s *Store) isUpgraded() bool { return s.upgraded.Load() }

func (s *Store) damagedEntry(index uint64, cause error) error {
	return refuse(ReasonDamaged, s.db.path, cause, "log entry %d is damaged", index)
}

// verifyChecksumsPresent rejects a directory that must have checksums if the identity file or the stable store lacks one.
func (s *Store) verifyChecksumsPresent() error {
	if !s.HasChecksums() {
		return nil
	}
	if _, err := readJSONFile(filename.Join(s.dir, IdentityFile), true); err != nil {
		return err
	}
	if keys := s.db.keysWithoutChecksum(); len(keys) > 0 {
		return refuse(ReasonDamaged, s.db.path, errNoChecksum, "the value of %q is damaged", keys[0])
	}
	return nil
}

// AddChecksums adds checksums to everything that an older program has written in the directory, in a form that such a
// program ignores. jsonFiles names the caller's files, which need not exist. check validates the contents of an entry.
//
// Each record is replaced atomically, and completion is recorded last, so AddChecksums may be interrupted at any point. The
// first call must precede any other use of the store. If it returns ErrNoSpace, it may be repeated while the store is in use.
func (s *Store) AddChecksums(check func(*raft.Log) error, jsonFiles ...string) error {
	if s.HasChecksums() {
		return nil
	}
	err := s.addChecksums(check, jsonFiles)
	if isCleanDiskFull(err) {
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	}
	s.hasChecksums.Store(err == nil)
	return err
}

// ErrNoSpace means that AddChecksums has to be repeated once the disk has free space.
var ErrNoSpace = errors.New("the disk is too full to add checksums to the data directory")

func (s *Store) addChecksums(check func(*raft.Log) error, jsonFiles []string) error {
	// The whole log is verified first, because an entry's term may only turn out to be wrong when its successor is read.
	// A later attempt skips this, because it would compare entries from before and after a concurrent truncation.
	if !s.logVerified {
		if err := s.VerifyLog(check); err != nil {
			return err
		}
		s.logVerified = true
	}
	for next, more := uint64(0), true; more; {
		err := s.Rewrite(func(log raft.LogStore) (err error) {
			next, more, err = s.addEntryChecksums(log, next, check)
			return err
		})
		if err != nil {
			return err
		}
	}
	if err := s.db.addValueChecksums(); err != nil {
		return err
	}
	paths, err := finishedSnapshotMetaFiles(s.dir)
	if err != nil {
		return err
	}
	for _, name := range append(jsonFiles, IdentityFile) {
		paths = append(paths, filename.Join(s.dir, name))
	}
	for _, path := range paths {
		if err := addFileChecksum(s.files, path); err != nil {
			return err
		}
	}
	return s.MarkChecksummed()
}

// addEntryChecksums rewrites, in one transaction, the entries of the next part of the log that lack valid checksums. The part
// starts at the index from. It returns where the following part starts, and whether there is one.
func (s *Store) addEntryChecksums(log raft.LogStore, from uint64, check func(*raft.Log) error) (next uint64, more bool, err error) {
	first, err1 := log.FirstIndex()
	last, err2 := log.LastIndex()
	if err := errors.Join(err1, err2); err != nil || last == 0 {
		return 0, false, err
	}
	var batch []*raft.Log
	next = max(from, first)
	for read, size := 0, 0; next <= last && read < rewriteEntries && size < rewriteBytes; read++ {
		var e *raft.Log
		if e, next, err = s.readVerified(log, next, check); err != nil {
			return 0, false, err
		}
		if e != nil && verifyChecksums(e) != nil {
			batch, size = append(batch, e), size+entryBytes(e)
		}
	}
	if len(batch) > 0 {
		err = log.StoreLogs(withChecksums(batch))
	}
	return next, next <= last, err
}

// readVerified reads and verifies one entry, and returns the index at which to continue. The entry is nil if there is none at
// that index.
func (s *Store) readVerified(log raft.LogStore, index uint64, check func(*raft.Log) error) (e *raft.Log, next uint64, err error) {
	e = new(raft.Log)
	err = catchPanic(func() error { return log.GetLog(index, e) })
	switch {
	case errors.Is(err, raft.ErrLogNotFound):
		return nil, max(index, s.db.gap.last) + 1, nil
	case isClosed(err):
		return nil, 0, err
	case err == nil && e.Index != index:
		err = fmt.Errorf("the stored entry has the wrong index %d", e.Index)
	case err == nil:
		err = verifyEntry(e, !s.HasChecksums(), check)
	}
	if err != nil {
		return nil, 0, s.damagedEntry(index, err)
	}
	return e, index + 1, nil
}

// VerifyLog reads the whole log and returns a *StoreError if an entry is damaged. check validates the contents of an entry.
// Gaps are left to CheckNewestSnapshot.
//
// Nothing covers the term of an entry without checksums, so it is compared with its neighbors and with the current term.
func (s *Store) VerifyLog(check func(*raft.Log) error) error {
	first, err1 := s.FirstIndex()
	last, err2 := s.LastIndex()
	if err := errors.Join(err1, err2); err != nil || last == 0 {
		return err
	}
	var previous *raft.Log
	for index := first; index <= last; {
		e, next, err := s.readVerified(s.Log, index, check)
		if err != nil {
			return err
		}
		if e != nil && previous != nil && e.Term < previous.Term && !(hasChecksums(e) && hasChecksums(previous)) {
			return s.damagedEntry(index, fmt.Errorf("its term %d follows term %d", e.Term, previous.Term))
		}
		previous, index = e, next
	}
	return s.verifyCurrentTerm(previous)
}

// verifyCurrentTerm checks that a current term without a checksum is not older than the vote, and that it agrees with the last
// entry, which may be nil. Raft stores a term before it votes or appends in that term.
func (s *Store) verifyCurrentTerm(lastEntry *raft.Log) error {
	var needed uint64
	termUnchecked := slices.Contains(s.db.keysWithoutChecksum(), keyCurrentTerm)
	if lastEntry != nil && (termUnchecked || !hasChecksums(lastEntry)) {
		needed = lastEntry.Term
	}
	if vote, err := s.Get([]byte(keyVote)); err == nil && termUnchecked {
		voted, _, _ := decodeVote(vote) // Get has verified it.
		needed = max(needed, voted)
	}
	term, err := s.GetUint64([]byte(keyCurrentTerm))
	if err != nil && !errors.Is(err, errKeyNotFound) {
		return err
	}
	if term < needed {
		return refuse(ReasonDamaged, s.db.path, nil, "the current term is %d, but the last log entry or the vote has term %d", term, needed)
	}
	return nil
}

// RefuseOlderPrograms durably marks the directory so that programs before cluster version 9 do not open it. AddChecksums
// must have succeeded. It must not run concurrently with other uses of s.Identity.
func (s *Store) RefuseOlderPrograms() error {
	if !s.HasChecksums() {
		return errors.New("the data directory does not have checksums yet")
	}
	if s.isUpgraded() {
		return nil
	}
	id := s.Identity
	id.upgraded = true
	err := s.replaceIdentity(id)
	s.upgraded.Store(err == nil)
	s.db.mayChunk.Store(err == nil)
	return err
}

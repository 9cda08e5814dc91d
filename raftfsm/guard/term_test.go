package guard

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// noSpaceStore cannot overwrite a number, like a full copy-on-write file system.
type noSpaceStore struct{ *raft.InmemStore }

func (noSpaceStore) SetUint64([]byte, uint64) error {
	return &fs.PathError{Op: "write", Path: BoltFile, Err: syscall.ENOSPC}
}

// The library panics on any error from storing its term.
func TestOnAFullDiskANewTermIsFatalButAnUnchangedTermIsAccepted(t *testing.T) {
	raw := raft.NewInmemStore()
	noError(t, raw.SetUint64([]byte(keyCurrentTerm), 7))
	stable, fatal := newStable(t, noSpaceStore{raw})
	if err := stable.SetUint64([]byte(keyCurrentTerm), 7); err != nil || *fatal != nil {
		t.Errorf("storing the same term again: error %v, fatal %v; want neither", err, *fatal)
	}
	if err := stable.SetUint64([]byte(keyCurrentTerm), 8); err == nil || !errors.Is(*fatal, syscall.ENOSPC) {
		t.Errorf("storing a new term: error %v, fatal %v; want both", err, *fatal)
	}
}

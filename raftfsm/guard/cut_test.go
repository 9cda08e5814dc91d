package guard

import (
	"io/fs"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// Raft replaces entries in two steps: it deletes the old ones and stores the new ones. If the disk is full in the second
// step, Raft keeps a wrong last index, so that error is fatal. A full disk during other appends is not.
func TestFullDiskAfterALogTruncationIsFatal(t *testing.T) {
	full := &fs.PathError{Op: "write", Path: BoltFile, Err: syscall.ENOSPC}
	for _, c := range []struct {
		name   string
		before func(*guarded) error
		fatal  bool
	}{
		{"the end was deleted", func(g *guarded) error { return g.DeleteRange(8, 10) }, true},
		{"the beginning was deleted", func(g *guarded) error { return g.DeleteRange(1, 5) }, false},
		{"the end was deleted and replaced", func(g *guarded) error {
			if err := g.DeleteRange(8, 10); err != nil {
				return err
			}
			return g.StoreLogs(entries(8, 10, 2))
		}, false},
		{"all of it was deleted", func(g *guarded) error { return g.DeleteRange(1, 10) }, true},
		{"a snapshot that was sent replaced all of it", func(g *guarded) error {
			if err := g.Boundary(100, 2); err != nil {
				return err
			}
			return g.DeleteRange(0, 5) // Raft next compacts the log that it remembers.
		}, false},
		{"nothing was deleted", func(*guarded) error { return nil }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			raw := &faultyStore{InmemStore: raft.NewInmemStore()}
			g := guardStores(t, Config{Raw: raw})
			noError(t, g.StoreLogs(entries(1, 10, 1)))
			noError(t, c.before(g))
			raw.err = full
			if err := g.StoreLogs(entries(11, 11, 2)); err == nil {
				t.Fatal("StoreLogs() succeeded on a full disk, want an error")
			}
			if got := len(g.fatal) == 1; got != c.fatal {
				t.Errorf("after an append to a full disk, the fatal errors are %v; want exactly one: %t", g.fatal, c.fatal)
			}
		})
	}
}

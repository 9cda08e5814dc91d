package raftfsm

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"holt/internal/base/filename"
	"holt/raftfsm/guard"
	"holt/raftfsm/znode"
)

// restoreNewest restores the newest readable snapshot into f, provided that the log covers the gap between it and the
// newest snapshot. It returns the snapshot's metadata, or nil if there is no snapshot and the log is complete. Unusable
// data causes a *guard.StoreError or ErrTooOld. Raft itself would start from any readable snapshot and panic if the log
// did not reach back to it. dir is the data directory, or "" if there is none.
func restoreNewest(f *fsm, logs raft.LogStore, snaps raft.SnapshotStore, dir string) (*raft.SnapshotMeta, error) {
	first, err1 := logs.FirstIndex()
	last, err2 := logs.LastIndex()
	list, err3 := snaps.List() // newest first; omits snapshots with unreadable metadata
	newest, err4 := newestIndex(list, dir)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, fmt.Errorf("reading the log and the list of snapshots: %w", err)
	}
	var failed error
	for _, meta := range list {
		if meta.Index < newest && (first == 0 || first > meta.Index+1 || last < newest) {
			break // the log does not cover the gap to the newest snapshot
		}
		if err := restoreOne(f, snaps, dir, meta.ID); err != nil {
			failed = errors.Join(failed, fmt.Errorf("snapshot %s: %w", meta.ID, err))
			continue
		}
		if err := checkLogGap(dir, meta.Index, first, last); err != nil {
			return meta, err
		}
		f.resolveErasures(logs)
		return meta, nil
	}
	if errors.Is(failed, znode.ErrLaterFormat) {
		return nil, fmt.Errorf("%w: %w", ErrTooOld, failed)
	}
	if newest > 0 {
		failed = errors.Join(failed, unlistedSnapshots(list, snaps, dir))
		return nil, guard.Damaged(filename.Join(dir, guard.SnapshotDir), failed, "the newest snapshot, up to %d, cannot be read", newest)
	}
	return nil, checkLogGap(dir, 0, first, last)
}

// unlistedSnapshots returns the reasons why snapshots in the data directory dir are missing from list.
func unlistedSnapshots(list []*raft.SnapshotMeta, snaps raft.SnapshotStore, dir string) error {
	if dir == "" {
		return nil
	}
	names, reasons := snapshotNames(filename.Join(dir, guard.SnapshotDir))
	for _, n := range names {
		if slices.ContainsFunc(list, func(meta *raft.SnapshotMeta) bool { return meta.ID == n.name }) {
			continue
		}
		_, r, err := snaps.Open(n.name)
		if err == nil {
			err = r.Close()
		}
		if refused, ok := errors.AsType[*guard.StoreError](err); ok { // The caller adds the advice.
			err = errors.Join(fmt.Errorf("%s: %s", refused.Path, refused.Detail), refused.Err)
		}
		reasons = errors.Join(reasons, err)
	}
	return reasons
}

// newestIndex returns the index of the newest snapshot, readable or not, or 0 if there is none.
func newestIndex(list []*raft.SnapshotMeta, dir string) (newest uint64, err error) {
	for _, meta := range list {
		newest = max(newest, meta.Index)
	}
	if dir == "" {
		return newest, nil
	}
	names, err := snapshotNames(filename.Join(dir, guard.SnapshotDir))
	for _, n := range names {
		newest = max(newest, n.index)
	}
	return newest, err
}

// checkLogGap returns an error if there is a gap between index known and the start of the log.
func checkLogGap(dir string, known, first, last uint64) error {
	if last > known && first > known+1 {
		return guard.Damaged(filename.Join(dir, guard.BoltFile), nil, "the log begins at %d, but snapshots cover only the entries up to %d", first, known)
	}
	return nil
}

// restoreOne restores the snapshot with the given ID. The store reads the whole file to verify its checksum before it
// returns it, so a file in a data directory is decoded through a second handle in the meantime.
func restoreOne(f *fsm, snaps raft.SnapshotStore, dir, id string) error {
	if dir == "" {
		_, r, err := snaps.Open(id)
		if err != nil {
			return err
		}
		return f.Restore(r)
	}
	verified := make(chan error, 1)
	go func() {
		_, r, err := snaps.Open(id)
		if err == nil {
			err = r.Close()
		}
		verified <- err
	}()
	v, err := readSnapshotFile(guard.SnapshotFile(dir, id))
	// A wrong checksum explains any decoding error, including one that suggests a later format.
	if err := cmp.Or(<-verified, err); err != nil {
		return err
	}
	return f.install(v)
}

func readSnapshotFile(path string) (*view, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return readSnapshot(file)
}

// readableSnapshots is a snapshot store that hides unreadable snapshots. Raft assumes that this member started from the
// first snapshot in the list, and would keep trying to send it to lagging members even if it cannot be opened.
type readableSnapshots struct {
	raft.SnapshotStore
	damaged func(id string, err error) // called once for each snapshot that cannot be opened

	mu  sync.Mutex      // guards bad
	bad map[string]bool // by snapshot ID
}

// hideNewer hides the snapshots that are newer than meta, which were unreadable at startup. It reports whether there
// were any.
func (l *readableSnapshots) hideNewer(meta *raft.SnapshotMeta) (newer bool, err error) {
	all, err := l.SnapshotStore.List()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, other := range all {
		if other.ID == meta.ID {
			break
		}
		l.bad[other.ID], newer = true, true
	}
	return newer, err
}

// List returns the snapshots that are not hidden, newest first.
func (l *readableSnapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := l.SnapshotStore.List()
	l.mu.Lock()
	defer l.mu.Unlock()
	var good []*raft.SnapshotMeta
	for _, meta := range all {
		if !l.bad[meta.ID] {
			good = append(good, meta)
		}
	}
	return good, err
}

// Open opens a snapshot. If that fails, the snapshot is hidden from then on.
func (l *readableSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := l.SnapshotStore.Open(id)
	if err != nil {
		l.mu.Lock()
		known := l.bad[id]
		l.bad[id] = true
		l.mu.Unlock()
		if !known {
			l.damaged(id, err)
		}
	}
	return meta, r, err
}

// restoreOnStart restores the newest usable snapshot and returns the snapshot store for Raft.
func (n *Node) restoreOnStart() (raft.SnapshotStore, error) {
	s := n.cfg.Storage
	snaps := &readableSnapshots{SnapshotStore: s.Snaps, bad: make(map[string]bool), damaged: func(id string, err error) {
		n.log.Error("a local snapshot cannot be read: taking another", "snapshot", id, "error", err)
		n.wg.Go(n.replaceSnapshot)
	}}
	meta, err := restoreNewest(n.fsm, s.Logs, snaps, s.Dir)
	if err != nil || meta == nil {
		return snaps, err
	}
	older, err := snaps.hideNewer(meta)
	if older {
		n.size.makeDue()
	}
	return snaps, err
}

// replaceSnapshot takes a snapshot immediately to replace a damaged one.
func (n *Node) replaceSnapshot() {
	select {
	case <-n.opened:
	case <-n.stop:
		return
	}
	n.snapshotNow()
}

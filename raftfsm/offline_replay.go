package raftfsm

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"

	"github.com/hashicorp/raft"

	"holt/raftfsm/guard"
)

// replayBatch is how many entries are applied at a time.
const replayBatch = 256

// replayed is the result of replaying a data directory.
type replayed struct {
	view          *view
	snapshot      raft.SnapshotMeta  // the latest snapshot; Index is 0 if there is none
	configuration raft.Configuration // the latest configuration, committed or not
	index, term   uint64             // the last applied entry, or else the snapshot
	last          uint64             // the highest index in the log or the snapshot
	stale         uint64             // the number of discarded entries after index
	halted        error              // the error that halted the replay, if any
}

// newOfflineFSM returns an fsm that belongs to no running member.
func newOfflineFSM() *fsm {
	return newFSM(slog.New(slog.DiscardHandler), &progress{}, newProposals(newOrigin()), newOutbox(), &logSize{
		limit: math.MaxInt64, state: func() int64 { return 0 }, due: func() {},
	})
}

// replay restores the latest snapshot of a data directory and applies all log entries after it.
func replay(logs raft.LogStore, snaps raft.SnapshotStore, dir string) (*replayed, error) {
	last, err := logs.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("reading the log: %w", err)
	}
	f := newOfflineFSM()
	h := &replayed{}
	f.fatal = func(err error) { h.halted = err }
	defer f.dropStaging() // discards an incomplete restore
	meta, err := restoreNewest(f, logs, snaps, dir)
	if err != nil {
		return nil, err
	}
	if meta != nil {
		h.snapshot, h.configuration, h.index, h.term = *meta, meta.Configuration, meta.Index, meta.Term
	}
	if h.last = max(last, h.index); h.last == 0 {
		return nil, fmt.Errorf("there is nothing to recover in %s: its member never had a log or a snapshot", dir)
	}
	switch err := h.apply(f, logs, last); {
	case errors.Is(h.halted, ErrTooOld):
		return nil, h.halted
	case h.halted != nil:
		return nil, guard.Damaged(dir, h.halted, "the stored state is corrupt")
	case errors.As(err, new(*guard.StoreError)):
		return nil, err
	case err != nil:
		return nil, guard.Damaged(filepath.Join(dir, guard.BoltFile), err, "the log cannot be read to its end")
	}
	h.view = f.progress.latest.Load()
	return h, nil
}

// apply applies the entries after the snapshot, committed or not. It stops at an entry whose term is lower than its
// predecessor's. Such entries remain from a conflicting log, which a leader would have overwritten.
func (h *replayed) apply(f *fsm, logs raft.LogStore, last uint64) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p) // an invalid entry or a damaged database page causes a panic
		}
	}()
	var batch []*raft.Log
	flush := func() {
		if len(batch) > 0 {
			f.ApplyBatch(batch)
		}
		batch = batch[:0]
	}
	for i := h.index + 1; i <= last; i++ {
		var l raft.Log
		if err := logs.GetLog(i, &l); err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
		if l.Term < h.term {
			h.stale = last - i + 1
			break
		}
		if l.Type == raft.LogConfiguration {
			h.configuration = raft.DecodeConfiguration(l.Data)
		}
		h.index, h.term = i, l.Term
		if batch = append(batch, &l); len(batch) == replayBatch {
			flush()
		}
	}
	flush()
	return nil
}

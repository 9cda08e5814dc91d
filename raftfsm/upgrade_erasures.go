package raftfsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// An erasure is the only transaction whose effect on the zxid depends on the history: it uses one only if it finds old
// values and may erase them all. While histories can differ (see upgrade_history.go), it could therefore shift all later
// zxids on some members, and conditional writes would fail there. This file undoes that for the erasures in a
// log of cluster version 8.

func isErasure(txn *znode.Txn) bool {
	return len(txn.Ops) == 1 && txn.Ops[0].Kind == znode.EraseHistory
}

// maxErasureTrials limits the erasures in a log whose effect is determined by trial. Each costs one replay of the log.
const maxErasureTrials = 4

// erasureReplay overrides whether the erasures without an idempotency key in certain log entries use a zxid.
type erasureReplay struct {
	usesZxid  map[uint64]bool // by log index; apply adds the entries that have no override
	succeeded int             // the number of other transactions that were not rejected
}

// apply applies a transaction of the entry with the given index. e may be nil.
func (e *erasureReplay) apply(m *znode.Machine, index uint64, txn *znode.Txn) *znode.Result {
	if e == nil {
		return m.Apply(txn)
	}
	if !isErasure(txn) || txn.Once != nil {
		r := m.Apply(txn)
		if r.Code == znode.OK {
			e.succeeded++
		}
		return r
	}
	changed := *txn
	switch uses, overridden := e.usesZxid[index]; {
	case !overridden:
	case uses:
		changed.Once = znode.NewOnce(fmt.Sprint("the erasure in log entry ", index), txn)
	default:
		changed.Ops = []znode.Op{znode.ExistsOp(znode.Root)}
	}
	before := m.Zxid()
	r := m.Apply(&changed)
	e.usesZxid[index] = m.Zxid() != before
	return r
}

// resolveErasures makes f, which has just restored a snapshot, replay each erasure in the log with the effect on the zxid
// that it originally had. That effect is recorded nowhere, but the later entries reveal it: under the wrong assumption,
// a verdict names another zxid, or writes fail whose conditions name a zxid. If no entry does, the choice loses no write.
func (f *fsm) resolveErasures(logs raft.LogStore) {
	start := f.progress.latest.Load()
	last, err := logs.LastIndex()
	if err != nil || !start.state.HistoryMayDiffer() { // The replay itself reports any error in the log.
		return
	}
	indexes := findUnkeyedErasures(logs, start.index+1, last)
	if indexes == nil {
		return
	}
	overrides := map[uint64]bool{}
	best := tryReplay(start, logs, last, overrides)
	for _, index := range indexes[:min(len(indexes), maxErasureTrials)] {
		overrides[index] = !best.usesZxid[index]
		if trial := tryReplay(start, logs, last, overrides); trial.succeeded > best.succeeded {
			best = trial
			f.log.Warn("an erasure in the log had another effect in the previous release, and is replayed as it was; repeat it", "index", index)
		} else {
			delete(overrides, index)
		}
	}
	if len(overrides) > 0 {
		f.erasures = &erasureReplay{usesZxid: overrides}
	}
}

// tryReplay replays the log after start on a machine of its own. Reaching the end counts as one more success.
func tryReplay(start *view, logs raft.LogStore, last uint64, overrides map[uint64]bool) *erasureReplay {
	f := newOfflineFSM()
	defer f.dropStaging()
	f.fatal, f.erasures = func(error) {}, &erasureReplay{usesZxid: maps.Clone(overrides)}
	if f.install(start) == nil && (&replayed{index: start.index, term: start.term}).apply(f, logs, last) == nil && !f.halted {
		f.erasures.succeeded++
	}
	return f.erasures
}

// findUnkeyedErasures returns the indexes of the entries from first to last that hold an erasure without a key.
func findUnkeyedErasures(logs raft.LogStore, first, last uint64) (indexes []uint64) {
	var entry command.Entry
	var cmd command.Command
	for index := first; index <= last; index++ {
		var l raft.Log
		if logs.GetLog(index, &l) != nil || l.Type != raft.LogCommand || entry.Decode(l.Data) != nil {
			continue
		}
		for _, b := range entry.Commands {
			found := cmd.Decode(b) == nil && slices.ContainsFunc(cmd.Txns, func(txn znode.Txn) bool { return isErasure(&txn) && txn.Once == nil })
			cmd.Release()
			if found {
				indexes = append(indexes, index)
				break
			}
		}
	}
	return indexes
}

package raftfsmtest

import (
	"slices"

	"github.com/hashicorp/raft"
)

// A member that acknowledges an entry or a vote before it is durable loses nothing, unless its power fails at that moment and
// further faults follow. The rules in this file compare each result with the disks that justify it.

// unsyncedEntry is an entry that is durable once the log has been synced up to end.
type unsyncedEntry struct {
	at  position
	end uint64
}

// restarted is called once the process has opened its stores. Opening makes the whole log durable.
func (o *raftObserver) restarted(stable raft.StableStore) {
	term, _ := stable.GetUint64([]byte(keyVoteTerm))
	candidate, _ := stable.Get([]byte(keyVoteCandidate))
	first, _ := o.process.disk.Log.FirstIndex()
	last, _ := o.process.disk.Log.LastIndex()
	o.check(func() {
		for index := first; index <= last; index++ {
			o.markDurable(position{index, o.entry(index).Term})
		}
		for b, chosen := range o.votes {
			if b.voter == o.process.disk.disk && (b.term > term || b.term == term && chosen != string(candidate)) {
				o.broken(VotesSurvive, "%s voted for %q in term %d, but remembers %q in term %d", o.name, chosen, b.term, candidate, term)
			}
		}
	})
}

// stored is called after the member has appended entries and synced them.
func (o *raftObserver) stored(entries []*raft.Log) {
	o.check(func() {
		for _, e := range entries {
			o.markDurable(position{e.Index, e.Term})
		}
	})
}

// written is called after the member has appended entries without syncing them.
func (o *raftObserver) written(entries []*raft.Log, end uint64) {
	o.check(func() {
		for _, e := range entries {
			o.unsynced = append(o.unsynced, unsyncedEntry{position{e.Index, e.Term}, end})
		}
	})
}

// synced is called after the member has synced its log up to end.
func (o *raftObserver) synced(end uint64) {
	o.check(func() {
		for len(o.unsynced) > 0 && o.unsynced[0].end <= end {
			o.markDurable(o.unsynced[0].at)
			o.unsynced = o.unsynced[1:]
		}
	})
}

func (o *raftObserver) markDurable(at position) {
	if !slices.Contains(o.durable[at], o.name) {
		o.durable[at] = append(o.durable[at], o.name)
	}
}

// checkDurable checks an entry that the member knows to be committed. The configuration that committed it may have had one voter
// fewer than the configuration at its index, so the rule requires a quorum of that smaller number.
func (o *raftObserver) checkDurable(at position) {
	configured, configuration := o.lastConfigurationInLog(at.index)
	s := o.snapshot() // It is read last, because it may replace the entries at any time.
	if at.term == 0 || s.Index >= at.index {
		return
	}
	if configured.index <= s.Index {
		configuration = s.Configuration
	}
	voters := 0
	for _, server := range configuration.Servers {
		if server.Suffrage == raft.Voter {
			voters++
		}
	}
	if len(o.durable[at]) < (voters-1)/2+1 {
		o.broken(CommitsAreDurable, "%s commits entry %d of term %d among %d voters, but only %v have synced it",
			o.name, at.index, at.term, voters, o.durable[at])
	}
}

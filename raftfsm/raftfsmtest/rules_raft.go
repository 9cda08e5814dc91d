package raftfsmtest

import (
	"hash/crc32"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// The library's keys in the stable store.
const (
	keyCurrentTerm   = "CurrentTerm"
	keyVoteTerm      = "LastVoteTerm"
	keyVoteCandidate = "LastVoteCand"
)

// position identifies a log entry.
type position struct{ index, term uint64 }

// entrySummary is the part of an entry that must be the same in every log.
type entrySummary struct {
	kind         raft.LogType
	checksum     uint32
	previousTerm uint64 // the term of the preceding entry, or 0 if that is unknown
}

// commit records that an entry is committed.
type commit struct {
	term   uint64 // the entry's term
	byTerm uint64 // the lowest term of a member that knew of the commit
}

// ballot identifies a vote. It belongs to a disk, because a member with a new disk cannot know its earlier votes.
type ballot struct {
	voter *Disk
	term  uint64
}

// raftRecord remembers what all members have stored and committed. Its observers compare each step of a member with it.
type raftRecord struct {
	*verdicts

	mu             sync.Mutex // guards the fields below, and the mutable fields of all observers
	entries        map[position]entrySummary
	configurations []uint64          // the indexes at which any member has stored a configuration, in order
	commits        map[uint64]commit // by index
	lastCommits    map[uint64]uint64 // by term, the highest index that a member in that term knew to be committed
	leaders        map[uint64]string // by term
	terms          map[*Disk]uint64
	votes          map[ballot]string
	durable        map[position][]string // the members that have synced an entry
}

func newRaftRecord(v *verdicts) *raftRecord {
	return &raftRecord{
		verdicts:       v,
		entries:        make(map[position]entrySummary),
		configurations: []uint64{1},
		commits:        make(map[uint64]commit),
		lastCommits:    make(map[uint64]uint64),
		leaders:        make(map[uint64]string),
		terms:          make(map[*Disk]uint64),
		votes:          make(map[ballot]string),
		durable:        make(map[position][]string),
	}
}

// raftObserver checks the steps of one process. It polls nothing: the process calls it when it stores, deletes or applies
// something, and when it takes part in an election.
type raftObserver struct {
	*raftRecord
	process *process
	name    string
	snaps   raft.SnapshotStore

	raft      *raft.Raft // nil until the library runs
	committed uint64     // the commit index that was checked last
	decodedAt position   // the entry that holds decoded
	decoded   raft.Configuration
	unsynced  []unsyncedEntry // oldest first
	voteTerm  uint64          // the term of the vote that the member is storing
}

// check runs f with the record locked, unless a crash has taken the process off the network. Its later actions cannot reach the other
// members.
func (o *raftObserver) check(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.process.unheard.Load() {
		f()
	}
}

// entry returns an entry of the member's log, or the zero value if it has none at that index.
func (o *raftObserver) entry(index uint64) (e raft.Log) {
	_ = o.process.disk.Log.GetLog(index, &e)
	return e
}

// snapshot describes the member's newest snapshot. It returns the zero value if there is none.
func (o *raftObserver) snapshot() raft.SnapshotMeta {
	if all, _ := o.snaps.List(); len(all) > 0 {
		return *all[0]
	}
	return raft.SnapshotMeta{}
}

// storedTerm returns the term on the member's disk.
func (o *raftObserver) storedTerm() uint64 {
	term, _ := o.process.disk.GetUint64([]byte(keyCurrentTerm))
	return term
}

// started begins to observe the library.
func (o *raftObserver) started(r *raft.Raft) {
	o.check(func() { o.raft = r })
	o.termStored()
	r.RegisterObserver(raft.NewObserver(nil, false, func(event *raft.Observation) bool {
		switch data := event.Data.(type) {
		case raft.RequestVoteRequest, raft.RequestPreVoteRequest:
			o.check(o.checkConfiguration)
		case raft.RaftState:
			if data != raft.Shutdown { // The other states are reported on the main loop.
				o.check(o.checkConfiguration)
			}
			if data == raft.Leader {
				o.check(o.checkLeader)
			}
		}
		return false
	}))
}

// termStored is called at the start, and after the member has stored a term.
func (o *raftObserver) termStored() {
	o.check(func() {
		disk, term := o.process.disk.disk, o.storedTerm()
		if term < o.terms[disk] {
			o.broken(TermsNeverFall, "%s went from term %d to %d", o.name, o.terms[disk], term)
		}
		o.terms[disk] = term
	})
}

// voting is called before the member stores the term of a vote.
func (o *raftObserver) voting(term uint64) {
	o.check(func() { o.voteTerm = term })
}

// voted is called after the member has stored the candidate of that vote.
func (o *raftObserver) voted(candidate string) {
	o.check(func() {
		b := ballot{o.process.disk.disk, o.voteTerm}
		if earlier, voted := o.votes[b]; voted && earlier != candidate {
			o.broken(OneVote, "%s voted for %q and %q in term %d", o.name, earlier, candidate, b.term)
		}
		o.votes[b] = candidate
	})
}

// appending is called before the member appends entries to its log.
func (o *raftObserver) appending(entries []*raft.Log) {
	o.check(func() {
		o.checkConfiguration()
		term := o.storedTerm()
		previousTerm := o.entry(entries[0].Index - 1).Term
		if s := o.snapshot(); s.Index == entries[0].Index-1 {
			previousTerm = s.Term
		}
		for _, e := range entries {
			if e.Term > term {
				o.broken(TermCoversData, "%s is in term %d and stores entry %d of term %d", o.name, term, e.Index, e.Term)
			}
			o.recordEntry(e, previousTerm)
			previousTerm = e.Term
		}
	})
}

// recordEntry compares an entry with those that any member has stored at its position. Comparing the terms of their
// predecessors extends the comparison to the whole log.
func (o *raftObserver) recordEntry(e *raft.Log, previousTerm uint64) {
	own := entrySummary{kind: e.Type, previousTerm: previousTerm}
	if e.Type != raft.LogConfiguration { // SwapAddresses rewrites configurations.
		own.checksum = crc32.ChecksumIEEE(e.Data)
	} else if i, found := slices.BinarySearch(o.configurations, e.Index); !found {
		o.configurations = slices.Insert(o.configurations, i, e.Index)
	}
	at := position{e.Index, e.Term}
	if other, seen := o.entries[at]; seen && other != own {
		o.broken(LogsMatch, "%s stores %+v as entry %d of term %d, but a member has stored %+v", o.name, own, e.Index, e.Term, other)
	}
	o.entries[at] = own
}

// deleting is called before the member deletes the entries from lo to hi. A leader that does not know of a commit yet may
// still replace the copies outside its quorum, but a leader of the commit's term or a later one may not.
func (o *raftObserver) deleting(lo, hi uint64) {
	o.check(func() {
		term := o.storedTerm()
		for index := max(lo, o.snapshot().Index+1); index <= hi; index++ {
			c, committed := o.commits[index]
			if committed && c.byTerm <= term && c.term == o.entry(index).Term {
				o.broken(CommitsStay, "%s deletes entry %d of term %d in term %d", o.name, index, c.term, term)
			}
		}
	})
}

// snapshotting is called before the member writes a snapshot, whether its own or its leader's.
func (o *raftObserver) snapshotting(last position) {
	o.check(func() {
		term := o.storedTerm()
		if last.term > term {
			o.broken(TermCoversData, "%s is in term %d and stores a snapshot of term %d", o.name, term, last.term)
		}
		o.recordCommit(last, term)
	})
}

// Applied implements raftfsm.Meter. It records the member's commit index.
func (o *raftObserver) Applied(time.Duration) {
	o.check(func() {
		if o.raft == nil {
			return
		}
		if index := o.raft.CommitIndex(); index > o.committed {
			o.committed = index
			at := position{index, o.entry(index).Term}
			o.checkDurable(at)
			o.recordCommit(at, o.raft.CurrentTerm())
		}
	})
}

// Proposed implements raftfsm.Meter.
func (*raftObserver) Proposed(int, int) {}

// ReadIndex implements raftfsm.Meter.
func (*raftObserver) ReadIndex(time.Duration) {}

// recordCommit records that an entry and all its predecessors were committed by the given term.
func (o *raftObserver) recordCommit(last position, byTerm uint64) {
	for at := last; at.term != 0; at = (position{at.index - 1, o.entries[at].previousTerm}) {
		c, known := o.commits[at.index]
		if known && c.term != at.term {
			o.broken(CommitsStay, "%s commits entry %d of term %d, but that of term %d is committed", o.name, at.index, at.term, c.term)
			return
		}
		if known && c.byTerm <= byTerm {
			return
		}
		o.commits[at.index] = commit{at.term, byTerm}
		o.lastCommits[byTerm] = max(o.lastCommits[byTerm], at.index)
	}
}

// checkLeader runs on the main loop of a member that has just won an election.
func (o *raftObserver) checkLeader() {
	term := o.raft.CurrentTerm()
	if other, taken := o.leaders[term]; taken {
		o.broken(OneLeader, "%s leads term %d, as %s did", o.name, term, other)
	}
	o.leaders[term] = o.name
	for byTerm, index := range o.lastCommits {
		// The snapshot is read last, because it may replace the entry at any time.
		if byTerm < term && o.entry(index).Term != o.commits[index].term && o.snapshot().Index < index {
			o.broken(LeadersHaveCommits, "%s leads term %d without entry %d, which was committed by term %d", o.name, term, index, byTerm)
		}
	}
}

// checkConfiguration runs on the member's main loop, between the library's changes of its configuration.
func (o *raftObserver) checkConfiguration() {
	if o.raft == nil {
		return
	}
	at, want := o.lastConfigurationInLog(math.MaxUint64)
	s := o.snapshot()
	switch {
	case s.Index > o.raft.AppliedIndex():
		return // The member could not restore that snapshot.
	case at.index <= s.Index:
		at, want = position{s.Index, s.Term}, s.Configuration
	case s.Index > 0 && o.entries[position{s.Index + 1, o.entry(s.Index + 1).Term}].previousTerm != s.Term:
		return // The log diverged before the snapshot, and the leader has yet to replace its remaining entries.
	}
	if got := o.raft.GetConfiguration().Configuration(); !slices.Equal(got.Servers, want.Servers) {
		o.broken(LatestConfiguration, "%s uses %v, but has %v at index %d", o.name, got.Servers, want.Servers, at.index)
	}
}

// lastConfigurationInLog returns the last configuration in the member's log up to an index. The position is zero if there is none.
func (o *raftObserver) lastConfigurationInLog(upTo uint64) (position, raft.Configuration) {
	for _, index := range slices.Backward(o.configurations) {
		if index > upTo {
			continue
		}
		e := o.entry(index)
		if e.Type != raft.LogConfiguration {
			continue
		}
		if at := (position{e.Index, e.Term}); at != o.decodedAt {
			o.decodedAt = at
			o.decoded = raft.DecodeConfiguration(e.Data)
		}
		return o.decodedAt, o.decoded
	}
	return position{}, raft.Configuration{}
}

// observedSnaps is a snapshot store that reports new snapshots to an observer.
type observedSnaps struct {
	raft.SnapshotStore
	observer *raftObserver
}

// Create starts a new snapshot.
func (s observedSnaps) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration, confIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	s.observer.snapshotting(position{index, term})
	return s.SnapshotStore.Create(version, index, term, conf, confIndex, trans)
}

// observedLog is a mounted disk that reports the changes of its log to an observer.
type observedLog struct {
	*mounted
	observer *raftObserver
}

// StoreLog appends one entry.
func (l observedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries.
func (l observedLog) StoreLogs(entries []*raft.Log) error {
	l.observer.process.sleepWhilePaused()
	l.observer.appending(entries)
	err := l.mounted.StoreLogs(entries)
	if err == nil {
		l.observer.stored(entries)
	}
	return err
}

// WriteLogs appends entries that are not durable yet.
func (l observedLog) WriteLogs(entries []*raft.Log) (end uint64, err error) {
	l.observer.process.sleepWhilePaused()
	l.observer.appending(entries)
	end, err = l.mounted.WriteLogs(entries)
	if err == nil {
		l.observer.written(entries, end)
	}
	return end, err
}

// SyncTo makes the writes up to end durable.
func (l observedLog) SyncTo(end uint64) error {
	err := l.mounted.SyncTo(end)
	if err == nil {
		l.observer.synced(end)
	}
	return err
}

// DeleteRange deletes the entries from lo to hi inclusive.
func (l observedLog) DeleteRange(lo, hi uint64) error {
	l.observer.deleting(lo, hi)
	return l.mounted.DeleteRange(lo, hi)
}

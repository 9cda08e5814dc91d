package znode

import (
	"errors"
	"io"
	"math"
)

// The size of a state is an estimate of the memory that it uses. Each object counts with the lengths of its strings
// plus the overhead below, which covers its struct and its index entries. Apply's results depend on these numbers, so
// changing one requires new Rules.
const (
	znodeOverhead     = 192
	aclOverhead       = 64 // An ACL is stored once, but counts for each znode, because any of them may be its last user.
	ephemeralOverhead = 64 // The session table also holds a copy of the path.
	sessionOverhead   = 256
	watchOverhead     = 128
	quotaOverhead     = 128
)

// The reserve is the space above Settings.QuotaBytes that only sessions, watches and locks may use.
const (
	// MinReserveBytes is the smallest reserve.
	MinReserveBytes = 1 << 20
	// MaxReserveDataBytes limits the data of an ephemeral znode that uses the reserve.
	MaxReserveDataBytes = 4 << 10
	// reserveDivisor is the ratio of the quota to its reserve.
	reserveDivisor = 16
	// modestHoldings is the number of ephemeral znodes and watches up to which a session may use the whole reserve.
	modestHoldings = 64
)

// reserveShare is the part of the reserve that a change may fill, in quarters. The shares differ so that a client that
// leaks ephemeral znodes or watches cannot prevent new sessions, and one that leaks sessions cannot prevent existing
// sessions from taking locks.
type reserveShare int64

const (
	noReserve          reserveShare = 0
	largeSessionShare  reserveShare = 2 // ephemeral znodes and watches of a session that already has many
	newSessionShare    reserveShare = 3 // new sessions, and the persistent parents of ephemeral znodes
	modestSessionShare reserveShare = 4
)

// Limit identifies the limit behind the code QuotaExceeded.
type Limit uint8

// The limits that can reject an op.
const (
	CountLimit   Limit = iota // the number of sessions, of watches, of one session's ephemeral znodes, or of quotas
	SizeLimit                 // Settings.QuotaBytes
	ReserveLimit              // the reserve above Settings.QuotaBytes
	SubtreeLimit              // the hard quota at OpResult.Path
	ShareLimit                // the part of a cluster-wide table that one client or one subtree may fill
	// NumLimits is the number of limits.
	NumLimits
)

// String returns the name of the limit in metrics.
func (l Limit) String() string {
	return [NumLimits]string{"count", "size", "reserve", "subtree", "share"}[l]
}

// ReserveBytes returns the size of the reserve.
func (s Settings) ReserveBytes() int64 { return max(s.QuotaBytes/reserveDivisor, MinReserveBytes) }

// Size returns the bytes that the znode counts towards the size limit.
func (n *Znode) Size() int64 { return n.size() }

// size returns the znode's contribution to the size of the state, or 0 if n is nil. It does not depend on the
// children, so that a delete never makes a parent larger.
func (n *Znode) size() int64 {
	if n == nil {
		return 0
	}
	size := znodeOverhead + len(n.text)
	if !n.acl.IsOpen() {
		size += aclOverhead + len(n.acl.Encoded())
	}
	if n.Owner() != 0 {
		size += ephemeralOverhead + int(n.pathLen)
	}
	return int64(size)
}

func (s *Session) size() int64 { return int64(sessionOverhead + len(s.Label.Name) + len(s.Label.From)) }

func (w *Watch) size() int64 { return int64(watchOverhead + len(w.Path.String())) }

// Size returns the size of the state in bytes, which Settings.QuotaBytes limits.
//
// It excludes the recent events, the stored outcomes, the evicted keys and the tombstones. They have limits of their own, and
// deletes add to them, so counting them could leave a full state that no clean-up would shrink.
func (s *State) Size() int64 { return s.LiveBytes() + s.Versions.Bytes() }

// Footprint estimates the memory of the state, including its buffers. replaced is a running total of the memory that
// transactions have replaced, so its difference between two states of one machine is the part that they do not share.
func (s *State) Footprint() (size, replaced int64) {
	return s.Size() + int64(s.Events.Bytes()+s.Outcomes.Bytes()+s.EvictedKeys.Bytes()), s.replaced
}

// changeOverhead estimates the memory that a change replaces in addition to a path and its data: a znode, an event, and a
// share of the tree's nodes.
const changeOverhead = 512

// countReplaced adds the current transaction to the total of Footprint.
func (m *Machine) countReplaced() {
	for _, c := range m.undo {
		m.replaced += changeOverhead
		if c.old != nil && (c.new == nil || c.new.mzxid != c.old.mzxid) {
			m.replaced += int64(len(c.old.text))
		}
	}
}

// LiveBytes is like Size, but excludes the previous versions of znodes, which are evicted to make space for writes.
func (s *State) LiveBytes() int64 {
	size := s.Tree.size + s.Sessions.size
	size += s.Quotas.size
	size += s.Policies.size()
	size += s.Accounts.size()
	return size
}

// liveBytes is like State.LiveBytes for the current state.
func (m *Machine) liveBytes() int64 {
	size := m.tree.size + m.sessions.size
	size += m.quotas.size
	size += m.policies.size()
	size += m.accounts.size()
	return size
}

// historyBudget returns the number of bytes that the previous versions of znodes may use at the moment.
func (m *Machine) historyBudget() int64 {
	if m.settings.QuotaBytes == 0 {
		return m.settings.HistoryBytes
	}
	return min(m.settings.HistoryBytes, max(m.settings.QuotaBytes-m.liveBytes(), 0))
}

// bytesOverQuota returns by how much the state exceeds its limit, or 0.
func (m *Machine) bytesOverQuota() int64 {
	if m.settings.QuotaBytes == 0 {
		return 0
	}
	return max(m.liveBytes()-m.settings.QuotaBytes, 0)
}

// fits reports whether the state may grow by the given number of bytes, using the given share of the reserve.
//
// The reserve starts above the overage, so that sessions and locks also work in a state that was already too large
// when its limit was set.
func (m *Machine) fits(growth int64, share reserveShare) bool {
	limit := m.settings.QuotaBytes
	if limit == 0 {
		return true
	}
	if share != noReserve {
		limit += m.overage + m.settings.ReserveBytes()*int64(share)/int64(modestSessionShare)
	}
	return m.liveBytes()+growth <= limit
}

// ReserveIsScarce reports whether the reserve is filled beyond the middle between the shares of large sessions and of new
// sessions. The state does not know which client a session belongs to, so it is the service that keeps the rest for
// clients with few sessions.
func (s *State) ReserveIsScarce() bool {
	share := s.Settings.ReserveBytes() * int64(largeSessionShare+newSessionShare) / int64(2*modestSessionShare)
	return s.Settings.QuotaBytes != 0 && s.LiveBytes() > s.Settings.QuotaBytes+s.overage+share
}

// sessionShare returns the share of the reserve for the ephemeral znodes and watches of session o.
func (m *Machine) sessionShare(o Owner) reserveShare {
	if u := m.usageOf(o); u.ephemerals+u.watches > modestHoldings {
		return largeSessionShare
	}
	return modestSessionShare
}

// txnShare returns the share of the reserve that the current transaction may use, which is the smallest share of any
// znode that it made larger.
func (m *Machine) txnShare() reserveShare {
	share, ephemerals, parents := modestSessionShare, false, false
	for _, c := range m.undo {
		switch n := c.new; {
		case n.size() <= c.old.size():
		case n.Owner() != 0 && len(n.Data()) <= MaxReserveDataBytes:
			share, ephemerals = min(share, m.sessionShare(n.Owner())), true
		case c.old != nil || n.Data() != "":
			return noReserve
		case n.isClaim() && m.rules >= Version9Rules: // Without its claims, a queue that has filled the state cannot be drained.
			share = min(share, largeSessionShare)
		case n.Mode() != Container:
			parents = true
		}
	}
	switch {
	case parents && !ephemerals:
		return noReserve
	case parents || !ephemerals: // ZooKeeper's lock recipes create their containers in separate transactions.
		return min(share, newSessionShare)
	}
	return share
}

// checkGrowth returns a rejection if the current transaction made the tree larger than the limit allows. before is the
// size of the tree before the transaction. Only the net effect counts, so a full tree still accepts a transaction that
// moves data or replaces it with less.
func (m *Machine) checkGrowth(before int64) (Limit, bool) {
	if m.tree.size <= before || m.fits(0, noReserve) {
		return 0, true
	}
	share := m.txnShare()
	if share == noReserve {
		return SizeLimit, false
	}
	return ReserveLimit, m.fits(0, share)
}

// enforceLimits rolls back a transaction whose ops have all succeeded if it exceeds the size limit or a hard quota.
// Otherwise it charges the transaction to the quotas. before is the size of the tree before the transaction.
func (m *Machine) enforceLimits(txn *Txn, r *Result, before int64) {
	var quota Path
	limit, ok := m.checkGrowth(before)
	if ok {
		if quota, ok = m.chargeQuotas(); ok {
			return
		}
		limit = SubtreeLimit
	}
	failed := lastGrowingOp(txn, r, quota)
	if limit != SubtreeLimit {
		quota = txn.Ops[failed].Path
		if txn.Ops[failed].Mode.Sequential() { // A prefix is not a valid path.
			quota = quota.Parent()
		}
	}
	m.rollBack()
	r.Ops = append(r.Ops[:failed], exceeded(limit, quota))
	r.refuse(len(txn.Ops))
}

// lastGrowingOp returns the index of the op that a rejection for size is attributed to: the last one that wrote a
// znode at or below p.
func lastGrowingOp(txn *Txn, r *Result, p Path) int {
	for i := len(txn.Ops) - 1; i > 0; i-- {
		if n := r.Ops[i].Znode; n != nil && txn.Ops[i].Grows() && p.Covers(n.Path()) {
			return i
		}
	}
	return 0
}

func exceeded(l Limit, p Path) OpResult { return OpResult{Code: QuotaExceeded, Path: p, Limit: l} }

// ErrStateTooLarge indicates that a backup does not fit within the size limit.
var ErrStateTooLarge = errors.New("the backup exceeds the size limit of the state")

// maxBufferBytes is an upper bound on the encoded size of the parts of a state that do not count towards its size.
const maxBufferBytes = MaxEventBufferBytes + MaxLargeRecordBytes + MaxOutcomeBytes + maxKeyChunks*keyChunkRecords*keyRecordBytes + 16<<20

// maxBackupSize returns the size of the largest tree that may be restored. It includes the reserve, so that a backup of
// a full tree can be restored.
func (s Settings) maxBackupSize() int64 {
	if s.QuotaBytes == 0 {
		return math.MaxInt64 - maxBufferBytes
	}
	return s.QuotaBytes + s.ReserveBytes()
}

// FitsRestore reports whether the backup is small enough to be restored under these settings.
func (s Settings) FitsRestore(backup *State) bool { return backup.Tree.size <= s.maxBackupSize() }

// DecodeBackup is like DecodeState, but returns ErrStateTooLarge as soon as it is clear that the state could not be
// restored under these settings, so that an oversized backup does not exhaust the memory.
func (s Settings) DecodeBackup(r io.Reader) (*State, error) {
	limited := &io.LimitedReader{R: r, N: s.maxBackupSize() + maxBufferBytes}
	state, err := decodeState(limited, s.maxBackupSize())
	if limited.N == 0 {
		return nil, ErrStateTooLarge
	}
	return state, err
}

package service

import (
	"iter"

	"holt/raftfsm/znode"
)

// This file holds the parts of a state that need no permission, because they contain neither a path nor data.

// Totals holds the sizes of a whole state, including the znodes that the caller may not read.
type Totals struct {
	Znodes, Ephemerals, Sessions int
	// DataBytes is the size of the data of all znodes.
	DataBytes int64
	// StateBytes is the size that counts against QuotaBytes, which is 0 if no limit is in force.
	StateBytes, QuotaBytes int64
	// HistoryBytes is the size of the previous versions of znodes.
	HistoryBytes int64
}

// Totals returns the sizes of the state.
func (v View) Totals() Totals {
	s := v.state
	return Totals{
		Znodes: s.Tree.Len(), Ephemerals: s.Sessions.NumEphemerals(), Sessions: s.Sessions.Len(),
		DataBytes: s.Tree.Bytes(), StateBytes: s.LiveBytes(), QuotaBytes: s.Settings.QuotaBytes, HistoryBytes: s.Versions.Bytes(),
	}
}

// Guarded reports whether any znode has an ACL or any policy exists. If not, every caller may read every znode.
func (v View) Guarded() bool { return v.state.Guarded() || v.selection != nil }

// VersionsSince returns the state from which previous versions of znodes are kept.
func (v View) VersionsSince() znode.Moment { return v.state.Versions.Since() }

// EventsFloor returns the zxid after which all events are still known.
func (v View) EventsFloor() znode.Zxid { return v.state.Events.Floor() }

// ZooKeeperID returns the ID by which ZooKeeper's clients know the session o, or 0 for the zero Owner.
func (v View) ZooKeeperID(o znode.Owner) uint64 { return v.state.Sessions.ZooKeeperID(o) }

// Imported reports whether the session o was imported from ZooKeeper.
func (v View) Imported(o znode.Owner) bool { return v.state.Sessions.Imported(o) }

// RestoredAt returns the zxid of the last restore, or 0 if there has been none.
func (v View) RestoredAt() znode.Zxid { return v.state.Events.Restored() }

// Lineage returns the lineage of the cluster, or 0 if it has none yet.
func (v View) Lineage() znode.Lineage { return v.state.Lineage }

// Session returns the live session with the given public name, or nil.
func (v View) Session(owner znode.Owner) *znode.Session { return v.state.Sessions.Get(owner) }

// EndedSession returns the tombstone of a session that has ended recently, or nil.
func (v View) EndedSession(owner znode.Owner) *znode.Tombstone { return v.state.Sessions.Ended(owner) }

// OwnSession returns the caller's session, or nil if the caller has none or it is not alive in this state.
func (v View) OwnSession() *znode.Session {
	if v.caller.Session == nil {
		return nil
	}
	return v.state.Sessions.ByKey(*v.caller.Session)
}

// Sessions yields the live sessions that were opened after the given one, oldest first. 0 selects all.
func (v View) Sessions(after znode.Owner) iter.Seq[*znode.Session] {
	return v.state.Sessions.All(after)
}

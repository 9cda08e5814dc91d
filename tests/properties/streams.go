package properties

import (
	"slices"

	"holt/raftfsm/znode"
)

// IsCreate checks that a creation is reported only for a znode that did not exist, and that a deletion, data change or
// child change is reported only for a znode that existed.
func IsCreate(t *Truth, r *Recording) error {
	for i, s := range r.Steps {
		if s.Kind != Message {
			continue
		}
		exists := map[znode.Path]bool{} // existence of each path after the events seen so far in this message
		for _, e := range s.Events {
			if e.Type == znode.SessionEnded {
				continue
			}
			l := t.at(e.Path.String(), s.Zxid)
			// Determine whether the znode was present, and whether it was absent, at any point in the transaction.
			present, absent := l.before || l.created, !l.before || l.deleted
			if r.Filter.Session == 0 && r.Filter.Data { // The message contains every creation and deletion.
				existsNow, known := exists[e.Path]
				if !known {
					existsNow = l.before
				}
				present, absent = existsNow, !existsNow
			}
			if e.Type == znode.NodeCreated && !absent {
				return r.fault("is-create", i, "a creation was reported for %s, which already existed", e.Path)
			}
			if e.Type != znode.NodeCreated && !present {
				return r.fault("is-create", i, "%s did not exist when %s was reported", e.Path, e.Type)
			}
			exists[e.Path] = e.Type != znode.NodeDeleted
		}
	}
	return nil
}

// zxidRange is a zxid range (from, to] in which the watcher must receive every matching event.
type zxidRange struct{ from, to znode.Zxid }

// requiredRanges returns the ranges from the start of the recording to its end, excluding the gaps covered by resets.
func (r *Recording) requiredRanges() []zxidRange {
	var out []zxidRange
	var position znode.Zxid
	begun := false
	for _, s := range r.Steps {
		switch {
		case s.Kind == ConnectedAfresh:
			continue
		case !begun:
			out, begun = append(out, zxidRange{s.Zxid, s.Zxid}), true
		case s.Kind == Reset:
			out = append(out, zxidRange{s.Zxid, s.Zxid})
		}
		position = s.after(position)
		if s.Kind != Connected {
			last := &out[len(out)-1]
			last.to = max(last.to, position)
		}
	}
	return out
}

// received returns the events of all messages, keyed by zxid.
func (r *Recording) received() map[znode.Zxid][]znode.Event {
	got := map[znode.Zxid][]znode.Event{}
	for _, s := range r.Steps {
		if s.Kind == Message {
			got[s.Zxid] = append(got[s.Zxid], s.Events...)
		}
	}
	return got
}

// Reliable checks that no event is missing between the start of the stream and the last zxid that it reported, except
// in gaps covered by a reset.
func Reliable(t *Truth, r *Recording) error {
	got := r.received()
	for _, piece := range r.requiredRanges() {
		for i := t.index(piece.from + 1); i < len(t.Records) && t.Records[i].Zxid <= piece.to; i++ {
			rec := &t.Records[i]
			events := slices.Clone(got[rec.Zxid])
			for _, e := range r.Filter.Of(rec) {
				k := slices.Index(events, e)
				if k < 0 {
					return r.fault("reliable", r.firstStepAt(rec.Zxid), "%s of %s at zxid %d is missing, want every event in (%d, %d]",
						e.Type, e.Path, rec.Zxid, piece.from, piece.to)
				}
				events = slices.Delete(events, k, k+1)
			}
		}
	}
	return nil
}

// firstStepAt returns the index of the first step that reached z, for use in error messages.
func (r *Recording) firstStepAt(z znode.Zxid) int {
	i := slices.IndexFunc(r.Steps, func(s Step) bool { return s.Kind != Connected && s.Zxid >= z })
	return max(i, 0)
}

// ResetJustified checks that a stream is reset only if the history was too short or if the stream was resumed at a zxid
// that the cluster has never reached. In the first case, the reset must also advance the stream's position.
func ResetJustified(t *Truth, r *Recording) error {
	var position znode.Zxid
	for i, s := range r.Steps {
		if s.Kind != Reset {
			position = s.after(position)
			continue
		}
		switch s.Reason {
		case ReasonRestored:
			if position <= s.Zxid {
				return r.fault("reset-justified", i, "the reset claims a restore, but the cluster has reached the stream's position %d", position)
			}
		case ReasonHistory, ReasonLagged:
			if s.Zxid <= position {
				return r.fault("reset-justified", i, "the reset does not advance the stream from zxid %d", position)
			}
			// The stream continues either from the state that was examined or from the floor of that state's history.
			cut := slices.ContainsFunc(t.Floors, func(f Floor) bool { return f.Zxid == s.Zxid })
			if floor := t.floor(s.Zxid); position >= floor && !cut {
				return r.fault("reset-justified", i, "the reset was unnecessary: the stream was at %d, and the history at %d reached back to %d", position, s.Zxid, floor)
			}
		default:
			return r.fault("reset-justified", i, "the reset has the unknown reason %q", s.Reason)
		}
		position = s.Zxid
	}
	return nil
}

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
		there := map[znode.Path]bool{} // existence of each path after the events seen so far in this message
		for _, e := range s.Events {
			if e.Type == znode.SessionEnded {
				continue
			}
			l := t.at(e.Path.String(), s.Zxid)
			// Determine whether the znode was present, and whether it was absent, at any point in the transaction.
			was, wasNot := l.before || l.created, !l.before || l.deleted
			if r.Filter.Session == 0 && r.Filter.Data { // The message contains every creation and deletion.
				is, known := there[e.Path]
				if !known {
					is = l.before
				}
				was, wasNot = is, !is
			}
			if e.Type == znode.NodeCreated && !wasNot {
				return r.fault("is-create", i, "%s was there when it was created", e.Path)
			}
			if e.Type != znode.NodeCreated && !was {
				return r.fault("is-create", i, "%s was not there for %s", e.Path, e.Type)
			}
			there[e.Path] = e.Type != znode.NodeDeleted
		}
	}
	return nil
}

// stretch is a zxid range (from, to] in which the watcher must receive every matching event.
type stretch struct{ from, to znode.Zxid }

// owed returns the ranges from the start of the recording to its end, excluding the gaps covered by resets.
func (r *Recording) owed() []stretch {
	var out []stretch
	var position znode.Zxid
	begun := false
	for _, s := range r.Steps {
		switch {
		case s.Kind == ConnectedAfresh:
			continue
		case !begun:
			out, begun = append(out, stretch{s.Zxid, s.Zxid}), true
		case s.Kind == Reset:
			out = append(out, stretch{s.Zxid, s.Zxid})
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
	for _, piece := range r.owed() {
		for i := t.index(piece.from + 1); i < len(t.Records) && t.Records[i].Zxid <= piece.to; i++ {
			rec := &t.Records[i]
			events := slices.Clone(got[rec.Zxid])
			for _, e := range r.Filter.Of(rec) {
				k := slices.Index(events, e)
				if k < 0 {
					return r.fault("reliable", r.passing(rec.Zxid), "%s of %s at zxid %d is missing, the stream is owed all of (%d, %d]",
						e.Type, e.Path, rec.Zxid, piece.from, piece.to)
				}
				events = slices.Delete(events, k, k+1)
			}
		}
	}
	return nil
}

// passing returns the index of the first step that reached z, for use in error messages.
func (r *Recording) passing(z znode.Zxid) int {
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
				return r.fault("reset-justified", i, "the cluster has been at %d", position)
			}
		case ReasonHistory, ReasonLagged:
			if s.Zxid <= position {
				return r.fault("reset-justified", i, "the stream stood at %d", position)
			}
			// The stream continues either from the state that was examined or from the floor of that state's history.
			cut := slices.ContainsFunc(t.Floors, func(f Floor) bool { return f.Zxid == s.Zxid })
			if floor := t.floor(s.Zxid); position >= floor && !cut {
				return r.fault("reset-justified", i, "the stream stood at %d and the history of %d reached back to %d", position, s.Zxid, floor)
			}
		default:
			return r.fault("reset-justified", i, "%q is no reason", s.Reason)
		}
		position = s.Zxid
	}
	return nil
}

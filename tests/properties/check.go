package properties

import (
	"errors"
	"slices"

	"holt/raftfsm/znode"
)

// Check verifies one guarantee for a recording.
type Check struct {
	Name string
	Of   func(*Truth, *Recording) error
}

// Checks returns all checks that apply to a recording.
func Checks() []Check {
	return []Check{
		{"filter", Filtered}, {"ordered", Ordered}, {"unique", Unique}, {"atomic", Atomic}, {"bookmarkable", Bookmarkable},
		{"resumable", Resumable}, {"is-create", IsCreate}, {"reliable", Reliable}, {"reset-justified", ResetJustified}, {"told", Told},
	}
}

// All runs every check on a recording and returns the joined errors.
func All(t *Truth, r *Recording) error {
	var errs []error
	for _, c := range Checks() {
		errs = append(errs, c.Of(t, r))
	}
	return errors.Join(errs...)
}

// Filtered checks that every event in a message or a reset matches the stream's filter.
func Filtered(t *Truth, r *Recording) error {
	for i, s := range r.Steps {
		for _, e := range s.Events {
			if r.Filter.Session == 0 && !r.Filter.wants(e) {
				return r.fault("filter", i, "%s of %s does not match the filter", e.Type, e.Path)
			}
			if s.Kind == Message && r.Filter.Session != 0 && !addressedTo(t.record(s.Zxid), r.Filter.Session, e) {
				return r.fault("filter", i, "%s of %s is not addressed to %s", e.Type, e.Path, r.Filter.Session)
			}
		}
	}
	return nil
}

func addressedTo(rec *znode.Record, o znode.Owner, e znode.Event) bool {
	if rec == nil {
		return false
	}
	return slices.ContainsFunc(rec.Told, func(t znode.Told) bool { return t.Owner == o && rec.Events[t.Event] == e })
}

// Ordered checks that zxids increase from one message to the next, even across reconnections. Only a reset with
// ReasonRestored may move the stream backward.
func Ordered(_ *Truth, r *Recording) error {
	var last znode.Zxid
	for i, s := range r.Steps {
		switch {
		case s.Kind == Reset && s.Reason == ReasonRestored:
			last = min(last, s.Zxid)
		case s.Kind == Message && s.Zxid <= last:
			return r.fault("ordered", i, "a message of zxid %d follows one of %d", s.Zxid, last)
		case s.Kind == Message:
			last = s.Zxid
		}
	}
	return nil
}

// Unique checks that no event of a transaction is delivered more often than it occurred.
func Unique(t *Truth, r *Recording) error {
	got := map[znode.Zxid]map[znode.Event]int{}
	for i, s := range r.Steps {
		if s.Kind != Message {
			continue
		}
		happened := map[znode.Event]int{}
		if rec := t.record(s.Zxid); rec != nil {
			for _, e := range rec.Events {
				happened[e]++
			}
		}
		delivered := got[s.Zxid]
		if delivered == nil {
			delivered = map[znode.Event]int{}
			got[s.Zxid] = delivered
		}
		for _, e := range s.Events {
			if delivered[e]++; delivered[e] > max(happened[e], 1) {
				return r.fault("unique", i, "%s of %s at zxid %d was delivered %d times but occurred %d times", e.Type, e.Path, s.Zxid, delivered[e], happened[e])
			}
		}
	}
	return nil
}

// Atomic checks that each message contains exactly the matching events of its transaction, in their original order.
func Atomic(t *Truth, r *Recording) error {
	for i, s := range r.Steps {
		if s.Kind != Message {
			continue
		}
		var want []znode.Event
		if rec := t.record(s.Zxid); rec != nil {
			want = r.Filter.Of(rec)
		}
		if len(want) == 0 || !slices.Equal(s.Events, want) {
			return r.fault("atomic", i, "the message should be %s", Step{Kind: Message, Zxid: s.Zxid, Events: want})
		}
	}
	return nil
}

// Bookmarkable checks the steps that report progress: the opening of the stream, bookmarks and resets. The reported
// zxid must be one that the cluster has reached, it must not decrease, and later messages must have higher zxids. Only
// a reset with ReasonRestored may move the stream backward.
func Bookmarkable(t *Truth, r *Recording) error {
	var position, announced znode.Zxid
	for i, s := range r.Steps {
		switch {
		case s.Kind == Connected || s.Kind == ConnectedAfresh:
			continue
		case s.Zxid > t.Last:
			return r.fault("bookmarkable", i, "the cluster has only reached zxid %d", t.Last)
		case s.Kind == Reset && s.Reason == ReasonRestored:
			position, announced = s.Zxid, s.Zxid
		case s.Kind == Message && s.Zxid <= announced:
			return r.fault("bookmarkable", i, "a message of zxid %d arrived after the stream had reported completeness up to %d", s.Zxid, announced)
		case s.Kind != Message && s.Zxid < position:
			return r.fault("bookmarkable", i, "the stream moved backward from zxid %d", position)
		case s.Kind != Message:
			announced = s.Zxid
		}
		position = max(position, s.Zxid)
	}
	return nil
}

// Resumable checks that a connection resumed at a zxid opens no earlier than that zxid and starts with the first
// matching transaction after it. It also checks that the watcher resumed at its own position, because the recording
// would otherwise prove nothing.
func Resumable(t *Truth, r *Recording) error {
	var at znode.Zxid // zxid at which the connection was resumed
	var resumed, begun bool
	var position znode.Zxid
	for i, s := range r.Steps {
		switch s.Kind {
		case Connected:
			if i > 0 && s.Zxid != position {
				return r.fault("resumable", i, "the watcher should have resumed at its position %d", position)
			}
			at, resumed, begun = s.Zxid, true, false
		case ConnectedAfresh, Reset:
			resumed = false
		}
		position = s.after(position)
		if !resumed || begun || s.Kind == Connected {
			continue
		}
		if s.Zxid < at || s.Kind == Message && s.Zxid == at {
			return r.fault("resumable", i, "the step does not follow zxid %d, at which the stream was resumed", at)
		}
		if s.Kind == Message {
			begun = true
			if next := t.between(at, s.Zxid-1, &r.Filter); next != nil {
				return r.fault("resumable", i, "resumed at %d, the stream should begin with zxid %d", at, next.Zxid)
			}
		}
	}
	return nil
}

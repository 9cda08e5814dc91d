package properties

import (
	"fmt"
	"strings"

	"holt/raftfsm/znode"
)

// Filter describes the events that a stream subscribes to, in the terms used by GET /v1/watch and the hub.
type Filter struct {
	// Paths lists the watched znodes. If Recursive is set, their descendants are watched too.
	Paths     []znode.Path
	Recursive bool
	// Data selects NodeCreated, NodeDeleted and NodeDataChanged.
	Data bool
	// Children selects NodeDeleted for the path itself and, unless Recursive is set, NodeChildrenChanged.
	Children bool
	// ACL stands for NodeACLChanged, which no stream subscribes to.
	ACL bool
	// Batched changes how the hub notifies a subscription, but not its events.
	Batched bool
	// Session, if nonzero, selects the events addressed to that session. The other fields are then ignored.
	Session znode.Owner
}

// Of returns the events of a transaction that match the filter, in their original order.
func (f *Filter) Of(r *znode.Record) []znode.Event {
	var out []znode.Event
	if f.Session != 0 {
		for _, told := range r.Told {
			if told.Owner == f.Session {
				out = append(out, r.Events[told.Event])
			}
		}
		return out
	}
	for _, e := range r.Events {
		if f.wants(e) {
			out = append(out, e)
		}
	}
	return out
}

// wants reports whether e matches the filter's paths and event types. It ignores Session.
func (f *Filter) wants(e znode.Event) bool {
	if e.Type == znode.SessionEnded {
		return false // The event has no path, and the zero Path would match the root.
	}
	for _, p := range f.Paths {
		switch here := e.Path.String() == p.String(); {
		case e.Type == znode.NodeChildrenChanged:
			if here && f.Children && !f.Recursive {
				return true
			}
		case here && f.Data, here && f.Children && e.Type == znode.NodeDeleted, f.Recursive && f.Data && below(e.Path, p):
			return true
		}
	}
	return false
}

// below reports whether p is a descendant of top.
func below(p, top znode.Path) bool {
	return p.String() != top.String() && (top.IsRoot() || strings.HasPrefix(p.String(), top.String()+"/"))
}

// Kind is the type of a step in a recording.
type Kind uint8

// The kinds of step.
const (
	// Connected means that the watcher requested all events after Zxid.
	Connected Kind = iota + 1
	// ConnectedAfresh means that the watcher requested events from whichever zxid the stream opens at.
	ConnectedAfresh
	// Opened means that the stream is live as of Zxid.
	Opened
	// Message delivers the Events of transaction Zxid.
	Message
	// Bookmark means that all events up to Zxid have been sent.
	Bookmark
	// Reset means that events may have been missed for the given Reason. The stream continues after Zxid.
	Reset
)

var kindNames = []string{"", "connected", "connected afresh", "opened", "message", "bookmark", "reset"}

func (k Kind) String() string { return kindNames[k] }

// The reasons for a Reset.
const (
	// ReasonHistory means that the history no longer reached back to the zxid at which the stream was resumed.
	ReasonHistory = "history"
	// ReasonLagged means that the stream fell so far behind that the history no longer reached back to its position.
	ReasonLagged = "lagged"
	// ReasonRestored means that the stream was resumed at a zxid that the cluster has never reached.
	ReasonRestored = "restored"
)

// Step is one entry in a recording.
type Step struct {
	Kind   Kind
	Zxid   znode.Zxid
	Events []znode.Event // events of a Message, or for a Reset, events known to have occurred in the gap
	Reason string        // reason for a Reset
	Where  string        // member that the watcher connected to, used in error messages
}

func (s Step) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %d", s.Kind, s.Zxid)
	for i, e := range s.Events {
		if i == 4 {
			fmt.Fprintf(&b, " and %d more", len(s.Events)-i)
			break
		}
		fmt.Fprintf(&b, " %s %.80s", e.Type, e.Path)
	}
	return strings.TrimRight(b.String()+" "+s.Reason+" "+s.Where, " ")
}

// Recording holds everything that one watcher received, in order. It is not safe for concurrent use.
type Recording struct {
	// Name identifies the recording in error messages.
	Name   string
	Filter Filter
	Steps  []Step

	position znode.Zxid
}

// Resume records a connection that requests all events after z. The first connection may use any zxid. Later
// connections must use Position.
func (r *Recording) Resume(z znode.Zxid, where string) {
	r.add(Step{Kind: Connected, Zxid: z, Where: where})
}

// Begin records a connection that requests only future events.
func (r *Recording) Begin(where string) { r.add(Step{Kind: ConnectedAfresh, Where: where}) }

// Open records that the stream is live as of z.
func (r *Recording) Open(z znode.Zxid) { r.add(Step{Kind: Opened, Zxid: z}) }

// Message records the events of transaction z. It retains the slice.
func (r *Recording) Message(z znode.Zxid, events []znode.Event) {
	r.add(Step{Kind: Message, Zxid: z, Events: events})
}

// Bookmark records that the stream has reached z.
func (r *Recording) Bookmark(z znode.Zxid) { r.add(Step{Kind: Bookmark, Zxid: z}) }

// Reset records that events up to z may have been missed. The proven events are known to have occurred.
func (r *Recording) Reset(z znode.Zxid, reason string, proven ...znode.Event) {
	r.add(Step{Kind: Reset, Zxid: z, Events: proven, Reason: reason})
}

func (r *Recording) add(s Step) {
	r.Steps = append(r.Steps, s)
	r.position = s.after(r.position)
}

// Position returns the zxid at which the watcher should resume after losing its connection.
func (r *Recording) Position() znode.Zxid { return r.position }

// after returns the position of a watcher that was at z and then received s.
func (s *Step) after(z znode.Zxid) znode.Zxid {
	switch s.Kind {
	case ConnectedAfresh:
		return z
	case Reset:
		return s.Zxid
	}
	return max(z, s.Zxid)
}

// fault returns an error about step i that also lists the surrounding steps.
func (r *Recording) fault(check string, i int, format string, args ...any) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: recording %s, step %d: %s", check, r.Name, i, fmt.Sprintf(format, args...))
	for j := max(0, i-5); j < min(len(r.Steps), i+4); j++ {
		mark := "    "
		if j == i {
			mark = "  > "
		}
		fmt.Fprintf(&b, "\n%s%d %s", mark, j, r.Steps[j])
	}
	return fmt.Errorf("%s", b.String())
}

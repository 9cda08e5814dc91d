package properties

import (
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/znode"
)

// fault is a defect to inject into a recording, with the names of the checks that must detect it.
type fault struct {
	name     string
	filter   Filter
	inject   func(r *Recording)
	caughtBy string
}

// messageIndex returns the index of the step that is the message for zxid z.
func messageIndex(r *Recording, z znode.Zxid) int {
	i := slices.IndexFunc(r.Steps, func(s Step) bool { return s.Kind == Message && s.Zxid == z })
	if i < 0 {
		panic("there is no such message")
	}
	return i
}

func event(ty znode.EventType, p string) znode.Event {
	return znode.Event{Type: ty, Path: znode.MustPath(p)}
}

// dropMessages removes the messages with a zxid in (from, to].
func dropMessages(r *Recording, from, to znode.Zxid) {
	r.Steps = slices.DeleteFunc(r.Steps, func(s Step) bool { return s.Kind == Message && s.Zxid > from && s.Zxid <= to })
}

// insertStep inserts s before step i.
func insertStep(r *Recording, i int, s Step) { r.Steps = slices.Insert(r.Steps, i, s) }

// appendEvent appends an event to the message for zxid z.
func appendEvent(r *Recording, z znode.Zxid, e znode.Event) {
	s := &r.Steps[messageIndex(r, z)]
	s.Events = append(slices.Clone(s.Events), e)
}

// deliveryFaults returns faults that drop, repeat, reorder, split or merge messages.
func deliveryFaults() []fault {
	return []fault{
		{"a message is dropped", subtree, func(r *Recording) { dropMessages(r, 8, 9) }, "reliable"},
		{"the first message is dropped", subtree, func(r *Recording) { dropMessages(r, 3, 4) }, "resumable reliable"},
		{"the first message after a reconnect is dropped", exact, func(r *Recording) { dropMessages(r, 6, 7) }, "resumable reliable"},
		{"the last message is dropped", exact, func(r *Recording) { dropMessages(r, 15, 16) }, "reliable"},
		{"a message is duplicated", exact, func(r *Recording) {
			i := messageIndex(r, 8)
			insertStep(r, i+1, r.Steps[i])
		}, "unique ordered"},
		{"a message comes again after a reconnect", exact, func(r *Recording) {
			i := messageIndex(r, 7)
			r.Steps[i-2].Zxid, r.Steps[i-1].Zxid = 5, 5
			insertStep(r, i, r.Steps[messageIndex(r, 6)])
		}, "unique ordered resumable"},
		{"two messages are swapped", exact, func(r *Recording) {
			i := messageIndex(r, 7)
			r.Steps[i], r.Steps[i+1] = r.Steps[i+1], r.Steps[i]
		}, "ordered resumable"},
		{"a transaction is split", subtree, func(r *Recording) {
			i := messageIndex(r, 6)
			head, tail := r.Steps[i], r.Steps[i]
			head.Events, tail.Events = head.Events[:1], tail.Events[1:]
			r.Steps[i] = head
			insertStep(r, i+1, tail)
		}, "atomic ordered"},
		{"half a transaction is missing", subtree, func(r *Recording) {
			i := messageIndex(r, 6)
			r.Steps[i].Events = r.Steps[i].Events[:1]
		}, "atomic reliable"},
		{"a transaction is in the wrong order", subtree, func(r *Recording) {
			e := slices.Clone(r.Steps[messageIndex(r, 6)].Events)
			slices.Reverse(e)
			r.Steps[messageIndex(r, 6)].Events = e
		}, "atomic"},
		{"two transactions are one message", exact, func(r *Recording) {
			i := messageIndex(r, 7)
			r.Steps[i].Events = slices.Concat(r.Steps[i].Events, r.Steps[i+1].Events)
			r.Steps = slices.Delete(r.Steps, i+1, i+2)
		}, "atomic reliable"},
	}
}

// contentFaults returns faults in the events of a message.
func contentFaults() []fault {
	return []fault{
		{"a message is empty", subtree, func(r *Recording) { insertStep(r, messageIndex(r, 9), Step{Kind: Message, Zxid: 8}) }, "atomic"},
		{"an event of another path", exact, func(r *Recording) {
			appendEvent(r, 7, event(znode.NodeDataChanged, "/a/x"))
		}, "filter atomic"},
		{"a sibling path with the same prefix", subtree, func(r *Recording) {
			appendEvent(r, 7, event(znode.NodeDataChanged, "/ab"))
		}, "filter"},
		{"a child event in a recursive watch", subtree, func(r *Recording) {
			appendEvent(r, 10, event(znode.NodeChildrenChanged, "/a"))
		}, "filter atomic"},
		{"an event that never happened", subtree, func(r *Recording) {
			insertStep(r, messageIndex(r, 9), Step{Kind: Message, Zxid: 8, Events: []znode.Event{event(znode.NodeDataChanged, "/a")}})
		}, "atomic"},
		{"an event under a later zxid", subtree, func(r *Recording) { r.Steps[messageIndex(r, 7)].Zxid = 8 }, "atomic reliable resumable"},
		{"an event twice in its message", exact, func(r *Recording) {
			i := messageIndex(r, 7)
			r.Steps[i].Events = append(slices.Clone(r.Steps[i].Events), r.Steps[i].Events...)
		}, "unique atomic"},
		{"a foreign event in a reset", exact, func(r *Recording) {
			insertStep(r, messageIndex(r, 7), Step{Kind: Reset, Zxid: 7, Reason: ReasonHistory, Events: []znode.Event{event(znode.NodeDeleted, "/c")}})
		}, "filter"},
	}
}

// eventTypeFaults returns faults in which an event's type contradicts the existence of its znode.
func eventTypeFaults() []fault {
	return []fault{
		{"created instead of set", subtree, func(r *Recording) {
			r.Steps[messageIndex(r, 7)].Events = []znode.Event{event(znode.NodeCreated, "/a")}
		}, "is-create atomic reliable"},
		{"set instead of created", subtree, func(r *Recording) {
			r.Steps[messageIndex(r, 4)].Events = []znode.Event{event(znode.NodeDataChanged, "/a")}
		}, "is-create atomic reliable"},
		{"deleted instead of created", exact, func(r *Recording) {
			r.Steps[messageIndex(r, 5)].Events = []znode.Event{event(znode.NodeDeleted, "/b")}
		}, "is-create"},
		{"created twice in a transaction", subtree, func(r *Recording) {
			i := messageIndex(r, 11)
			r.Steps[i].Events = []znode.Event{r.Steps[i].Events[0], r.Steps[i].Events[2], r.Steps[i].Events[1]}
		}, "is-create atomic"},
		{"a child event for a deleted znode", children, func(r *Recording) {
			insertStep(r, len(r.Steps)-1, Step{Kind: Message, Zxid: 16, Events: []znode.Event{event(znode.NodeChildrenChanged, "/a")}})
		}, "is-create atomic"},
	}
}

// positionFaults returns faults in the zxids of bookmarks, open messages and resumptions.
func positionFaults() []fault {
	return []fault{
		{"a bookmark before its events", exact, func(r *Recording) { insertStep(r, messageIndex(r, 8), Step{Kind: Bookmark, Zxid: 8}) }, "bookmarkable"},
		{"an opening before its events", exact, func(r *Recording) { r.Steps[messageIndex(r, 7)-1].Zxid = 7 }, "bookmarkable"},
		{"a bookmark goes back", exact, func(r *Recording) { insertStep(r, messageIndex(r, 9), Step{Kind: Bookmark, Zxid: 7}) }, "bookmarkable"},
		{"a bookmark of the future", exact, func(r *Recording) { r.Bookmark(17) }, "bookmarkable"},
		{"a bookmark hides a loss", exact, func(r *Recording) {
			dropMessages(r, 7, 16)
			r.Steps = r.Steps[:messageIndex(r, 7)+1]
			r.Bookmark(16)
		}, "reliable"},
		{"a stream is resumed too early", exact, func(r *Recording) { r.Steps[messageIndex(r, 7)-1].Zxid = 3 }, "resumable bookmarkable"},
		{"the watcher resumes elsewhere", exact, func(r *Recording) { r.Steps[messageIndex(r, 7)-2].Zxid = 7 }, "resumable"},
		{"the message at the resume position is repeated", exact, func(r *Recording) {
			i := messageIndex(r, 7)
			insertStep(r, i, r.Steps[messageIndex(r, 6)])
		}, "resumable unique ordered bookmarkable"},
	}
}

// resetFaults returns unjustified resets, and an event that follows the reset that covers it.
func resetFaults() []fault {
	return []fault{
		{"an unnecessary reset", exact, func(r *Recording) {
			insertStep(r, messageIndex(r, 8), Step{Kind: Reset, Zxid: 8, Reason: ReasonHistory})
			dropMessages(r, 7, 8)
		}, "reset-justified"},
		{"a reset that hides a loss", exact, func(r *Recording) {
			dropMessages(r, 6, 15)
			insertStep(r, messageIndex(r, 16), Step{Kind: Reset, Zxid: 15, Reason: ReasonLagged})
		}, "reset-justified"},
		{"a reset without a reason", exact, func(r *Recording) { insertStep(r, messageIndex(r, 8), Step{Kind: Reset, Zxid: 7}) }, "reset-justified"},
		{"a reset to the current position", exact, func(r *Recording) {
			insertStep(r, messageIndex(r, 8), Step{Kind: Reset, Zxid: 7, Reason: ReasonHistory})
		}, "reset-justified"},
		{"a restored reset from a zxid that the cluster reached", exact, func(r *Recording) {
			insertStep(r, messageIndex(r, 8), Step{Kind: Reset, Zxid: 7, Reason: ReasonRestored})
		}, "reset-justified"},
		{"an event that a reset has covered", exact, func(r *Recording) {
			insertStep(r, messageIndex(r, 8), Step{Kind: Reset, Zxid: 8, Reason: ReasonHistory})
		}, "bookmarkable"},
	}
}

// sessionFaults returns faults in a session's stream.
func sessionFaults() []fault {
	return []fault{
		{"a session receives an event that is not addressed to it", session, func(r *Recording) {
			insertStep(r, messageIndex(r, 6), Step{Kind: Message, Zxid: 5, Events: []znode.Event{event(znode.NodeCreated, "/b")}})
		}, "told filter"},
		{"a session misses a message", session, func(r *Recording) { dropMessages(r, 6, 7) }, "told reliable"},
		{"a session misses part of a message", session, func(r *Recording) {
			i := messageIndex(r, 6)
			r.Steps[i].Events = r.Steps[i].Events[:1]
		}, "told atomic"},
		{"a session receives a message after its end", session, func(r *Recording) {
			insertStep(r, len(r.Steps)-1, Step{Kind: Message, Zxid: 15, Events: []znode.Event{event(znode.NodeDeleted, "/a")}})
		}, "told filter"},
	}
}

// A fault, such as a dropped, repeated or reordered message, is injected into the recording of a correct event stream.
// The checks of the stream guarantees that are listed with the fault must detect it, with an error that names the
// check, the recording and the step. Every check must detect some fault.
func TestEveryCheckDetectsItsFaults(t *testing.T) {
	truth := sampleTruth(t)
	faults := slices.Concat(deliveryFaults(), contentFaults(), eventTypeFaults(), positionFaults(), resetFaults(), sessionFaults())
	covered := map[string]bool{}
	for _, tt := range faults {
		t.Run(tt.name, func(t *testing.T) {
			r := correctRecording(truth, tt.filter, 3, 6)
			if err := All(truth, r); err != nil {
				t.Fatalf("All() before injecting the fault = %v, want nil", err)
			}
			tt.inject(r)
			for _, c := range Checks() {
				err := c.Of(truth, r)
				expected := slices.Contains(strings.Fields(tt.caughtBy), c.Name)
				if expected && err == nil {
					t.Errorf("the check %s missed the fault in %v", c.Name, r.Steps)
				}
				if expected && err != nil {
					covered[c.Name] = true
					if !strings.HasPrefix(err.Error(), c.Name+": recording test, step ") {
						t.Errorf("the check %s returned %q, want an error that begins with the check, the recording and the step", c.Name, err)
					}
				}
			}
		})
	}
	for _, c := range Checks() {
		if !covered[c.Name] {
			t.Errorf("no fault makes the check %s fail", c.Name)
		}
	}
}

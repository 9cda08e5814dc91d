package process

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holt/raftfsm/znode"
	"holt/tests/harness"
	"holt/tests/properties"
)

// messageData is the JSON data of any kind of stream message.
type messageData struct {
	Zxid   uint64
	Leader *string
	Reason string
	Owner  string
	State  string
	Path   string // set in a state message
	Events []struct {
		Type, Path, Cause, Data, Encoding string
		Version                           int64
		Superseded                        bool
	}
}

// parseMessage decodes a message. Except for a state message, it also checks that the ID equals the zxid.
func parseMessage(t *testing.T, m harness.Message) messageData {
	t.Helper()
	var s messageData
	if err := json.Unmarshal([]byte(m.Data), &s); err != nil {
		t.Fatalf("decoding a %q message: %v: %s", m.Event, err, m.Data)
	}
	if m.Event != "state" && m.ID != strconv.FormatUint(s.Zxid, 10) {
		t.Errorf("the %q message at zxid %d has the ID %q, want the zxid", m.Event, s.Zxid, m.ID)
	}
	return s
}

// eventsOf converts the events of a message to znode.Event values.
func eventsOf(t *testing.T, s messageData) []znode.Event {
	t.Helper()
	var out []znode.Event
	for _, e := range s.Events {
		p, err := znode.ParsePath(e.Path)
		if err != nil {
			t.Fatalf("an event has the invalid path %q: %v", e.Path, err)
		}
		types := map[string]znode.EventType{"NodeCreated": znode.NodeCreated, "NodeDeleted": znode.NodeDeleted,
			"NodeDataChanged": znode.NodeDataChanged, "NodeChildrenChanged": znode.NodeChildrenChanged}
		causes := map[string]znode.Reason{"": 0, "session_expired": znode.Expired, "session_closed": znode.Closed,
			"session_killed": znode.Killed}
		kind, known := types[e.Type]
		cause, knownCause := causes[e.Cause]
		if !known || !knownCause {
			t.Fatalf("an event has an unknown type or cause: type %q, cause %q", e.Type, e.Cause)
		}
		out = append(out, znode.Event{Type: kind, Path: p, Cause: cause})
	}
	return out
}

// recording converts the messages that f received into a Recording. filter selects paths. For a session's stream, it must
// match the same events as the session's watches.
func recording(t *testing.T, f *harness.Follower, filter properties.Filter) *properties.Recording {
	t.Helper()
	r := &properties.Recording{Name: f.Target, Filter: filter}
	for i, c := range f.Connections() {
		if c.Status != http.StatusOK {
			continue // A refused connection delivered no messages.
		}
		where := fmt.Sprintf("connection %d, to %s", i, c.Member)
		last := c.LastID
		if last == "" {
			u, err := url.Parse(f.Target)
			if err != nil {
				t.Fatal(err)
			}
			last = u.Query().Get("since")
		}
		if z, err := strconv.ParseUint(last, 10, 64); err == nil {
			r.Resume(znode.Zxid(z), where)
		} else {
			r.Begin(where)
		}
		for _, m := range c.Messages {
			recordMessage(t, r, m.Message)
		}
	}
	return r
}

// recordMessage adds a message to a recording.
func recordMessage(t *testing.T, r *properties.Recording, m harness.Message) {
	t.Helper()
	s := parseMessage(t, m)
	z := znode.Zxid(s.Zxid)
	switch m.Event {
	case "open":
		r.Open(z)
	case "bookmark":
		r.Bookmark(z)
	case "message":
		r.Message(z, eventsOf(t, s))
	case "reset":
		r.Reset(z, s.Reason, eventsOf(t, s)...)
	case "state", "session":
	default:
		t.Errorf("the stream sent a message of the unknown kind %q", m.Event)
	}
}

// pathFilter returns a filter for data events, child events or both on the given paths.
func pathFilter(t *testing.T, recursive, data, children bool, paths ...string) properties.Filter {
	t.Helper()
	f := properties.Filter{Recursive: recursive, Data: data, Children: children}
	for _, s := range paths {
		p, err := znode.ParsePath(s)
		if err != nil {
			t.Fatal(err)
		}
		f.Paths = append(f.Paths, p)
	}
	return f
}

// readTruth reads the events of all transactions from every member, and checks that the members agree. last is the zxid
// of the last transaction with events, and now is a zxid that no member has passed.
func readTruth(t *testing.T, c *harness.Cluster, last, now uint64) *properties.Truth {
	t.Helper()
	var all [][]znode.Record
	for _, m := range c.Members {
		all = append(all, historyOf(t, m, last))
	}
	for i, other := range all[1:] {
		if fmt.Sprint(other) != fmt.Sprint(all[0]) {
			t.Errorf("members %s and %s report different histories, of %d and %d transactions", c.Members[0].Name, c.Members[i+1].Name,
				len(all[0]), len(other))
		}
	}
	truth, err := properties.NewTruth(all[0], znode.Zxid(now), nil)
	if err != nil {
		t.Fatalf("the events of %s are not a valid history: %v", c.Members[0].Name, err)
	}
	return truth
}

// historyOf reads a member's events from the first transaction up to the zxid last.
func historyOf(t *testing.T, m *harness.Member, last uint64) []znode.Record {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, m.URL+"/v1/watch?path=/&recursive=true&since=0", nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: harness.SettleTime}).Do(request)
	if err != nil {
		t.Fatalf("opening a stream of all events on %s failed: %v, want it to succeed", m.Name, err)
	}
	defer res.Body.Close()
	stream := harness.NewEventStream(bufio.NewReader(res.Body))
	var out []znode.Record
	for {
		message, err := stream.Next()
		if err != nil {
			t.Fatalf("reading the events of %s failed after %d transactions: %v", m.Name, len(out), err)
		}
		s := parseMessage(t, message)
		if message.Event == "reset" {
			t.Fatalf("%s has trimmed its event buffer because the test wrote too much", m.Name)
		}
		if message.Event == "message" {
			out = append(out, znode.Record{Zxid: znode.Zxid(s.Zxid), Events: withParents(eventsOf(t, s))})
		}
		if s.Zxid >= last {
			return out
		}
	}
}

// withParents adds the NodeChildrenChanged events that a recursive watch omits from a transaction. A parent gets one,
// after the last creation or deletion of a child. A parent that is deleted and recreated counts as a new one.
func withParents(events []znode.Event) []znode.Event {
	var out []znode.Event
	for _, e := range events {
		out = append(out, e)
		if e.Type != znode.NodeCreated && e.Type != znode.NodeDeleted || e.Path.IsRoot() {
			continue
		}
		changed := znode.Event{Type: znode.NodeChildrenChanged, Path: e.Path.Parent()}
		from := 1 + lastIndex(out, znode.Event{Type: znode.NodeDeleted, Path: changed.Path})
		if i := slices.Index(out[from:], changed); i >= 0 {
			out = slices.Delete(out, from+i, from+i+1)
		}
		out = append(out, changed)
	}
	return out
}

func lastIndex(events []znode.Event, want znode.Event) int {
	for i, e := range slices.Backward(events) {
		if e.Type == want.Type && e.Path == want.Path {
			return i
		}
	}
	return -1
}

// checkStream waits until f has received its last matching event, stops it, and checks its messages against all stream
// guarantees. It returns the number of streams that f opened.
func checkStream(t *testing.T, truth *properties.Truth, f *harness.Follower, filter properties.Filter) (opened int) {
	t.Helper()
	last := lastFor(truth, filter)
	f.Await(harness.SettleTime, fmt.Sprintf("the message of zxid %d", last), func(m harness.Message) bool {
		z, err := strconv.ParseUint(m.ID, 10, 64)
		return err == nil && znode.Zxid(z) >= last
	})
	f.Stop()
	r := recording(t, f, filter)
	if err := properties.All(truth, r); err != nil {
		t.Errorf("the stream %s violates a guarantee: %v", f.Target, err)
	}
	messages := 0
	for _, s := range r.Steps {
		switch s.Kind {
		case properties.Opened:
			opened++
		case properties.Message:
			messages++
		case properties.Reset:
			t.Errorf("%s was reset although the event buffer was large enough: %v", f.Target, s)
		}
	}
	if messages == 0 {
		t.Errorf("%s delivered no messages, so there is nothing to check", f.Target)
	}
	t.Logf("%d streams, %d messages: nothing missing, nothing twice: %s", opened, messages, f.Target)
	return opened
}

// lastFor returns the zxid of the last transaction that matches filter.
func lastFor(truth *properties.Truth, filter properties.Filter) znode.Zxid {
	for _, r := range slices.Backward(truth.Records) {
		if len(filter.Of(&r)) > 0 {
			return r.Zxid
		}
	}
	return 0
}

// The test helper withParents inserts one NodeChildrenChanged event after the last creation or deletion of a parent's
// children. A parent that is deleted and recreated gets one for each lifetime.
func TestWithParentsAddsOneChildEventPerParent(t *testing.T) {
	event := func(s string) znode.Event {
		name, path, _ := strings.Cut(s, " ")
		p, err := znode.ParsePath(path)
		if err != nil {
			t.Fatal(err)
		}
		return znode.Event{Path: p, Type: map[string]znode.EventType{"new": znode.NodeCreated, "gone": znode.NodeDeleted,
			"set": znode.NodeDataChanged, "list": znode.NodeChildrenChanged}[name]}
	}
	parse := func(s string) (out []znode.Event) {
		for one := range strings.SplitSeq(s, ", ") {
			out = append(out, event(one))
		}
		return out
	}
	for events, want := range map[string]string{
		"set /a":                               "set /a",
		"new /a":                               "new /a, list /",
		"new /a/b, new /a/c":                   "new /a/b, new /a/c, list /a",
		"new /a/b, set /a, gone /a/c":          "new /a/b, set /a, gone /a/c, list /a",
		"gone /a/b, gone /a":                   "gone /a/b, list /a, gone /a, list /",
		"gone /a/b, gone /a, new /a, new /a/b": "gone /a/b, list /a, gone /a, new /a, list /, new /a/b, list /a",
		"new /x, new /a/b, new /y":             "new /x, new /a/b, list /a, new /y, list /",
	} {
		if got := withParents(parse(events)); !slices.Equal(got, parse(want)) {
			t.Errorf("withParents(%s) = %v, want %v", events, got, parse(want))
		}
	}
}

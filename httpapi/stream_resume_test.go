package httpapi_test

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// changeRandomly makes n random changes of a few znodes below /t.
func (w *streamServer) changeRandomly(n int, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 1))
	paths := []string{"/t/a", "/t/b", "/t/b/c", "/t/b/d", "/t/e"}
	for range n {
		p := znode.MustPath(paths[r.IntN(len(paths))])
		op := znode.PutOp(p, fmt.Sprint(r.IntN(1000)))
		if r.IntN(3) == 0 {
			op = znode.DeleteOp(p)
		}
		if _, err := w.Propose(w.t.Context(), &znode.Txn{Ops: []znode.Op{op}}); err != nil {
			w.t.Errorf("proposing a random change: %v", err)
		}
	}
}

// A client that keeps reconnecting with Last-Event-ID gets the same messages as one that stays connected.
func TestResumedStreamMissesNoEvents(t *testing.T) {
	tier.Slow(t)
	w := newStreamServer(t, nil)
	w.do("create /t")
	steady := w.watch("/v1/watch/t?recursive=true")
	steady.wantEvents(mark("open", 1))
	wrote := make(chan struct{})
	go func() { defer close(wrote); w.changeRandomly(2000, 7) }()
	var got []string
	id := "1"
	for n := 0; ; n++ {
		c := w.watch("/v1/watch/t?recursive=true&since=0", "Last-Event-ID: "+id)
		c.wantEvents(mark("open", parseID(t, id)))
		for range n%7 + 1 {
			if e := c.next(); e.name == "message" {
				got, id = append(got, e.String()), e.id
			}
			if len(got) > 700 {
				break
			}
		}
		c.leave()
		if len(got) > 700 {
			break
		}
	}
	<-wrote
	for i, g := range got {
		if want := steady.next().String(); g != want {
			t.Fatalf("message %d of the reconnecting client is\n%s\nwant that of the connected client:\n%s", i, g, want)
		}
	}
}

func parseID(t *testing.T, id string) (z znode.Zxid) {
	t.Helper()
	if _, err := fmt.Sscan(id, (*uint64)(&z)); err != nil {
		t.Fatalf("parsing the event ID %q: %v, want a zxid", id, err)
	}
	return z
}

// view is a client's copy of the tree, built from a stream's initial state and events.
type view map[string]string

type block struct {
	Zxid   znode.Zxid
	Path   string
	Data   string
	Events []struct {
		Type, Path, Data string
		Superseded       bool
	}
}

// take applies an event to the view.
func (v view) take(t *testing.T, e sseEvent) (z znode.Zxid) {
	t.Helper()
	var b block
	if err := json.Unmarshal([]byte(e.data), &b); err != nil {
		t.Fatalf("decoding the event %s: %v", e, err)
	}
	if e.name == "state" {
		v[b.Path] = b.Data
	}
	for _, e := range b.Events {
		switch {
		case e.Type == "NodeDeleted":
			delete(v, e.Path)
		case e.Superseded:
			v[e.Path] = "?"
		default:
			v[e.Path] = e.Data
		}
	}
	return b.Zxid
}

// is reports whether the view equals the subtree /t.
func (v view) is(s *znode.State) bool {
	n := 0
	for z := range s.Tree.All() {
		if p := z.Path().String(); strings.HasPrefix(p, "/t") {
			n++
			if v[p] != z.Data() {
				return false
			}
		}
	}
	return n == len(v)
}

// A client that opens a watch during concurrent writes and applies the events to the initial state ends up with an
// exact copy of the subtree.
func TestInitialStatePlusEventsEqualsTheTree(t *testing.T) {
	w := newStreamServer(t, nil)
	w.do("create /t")
	w.changeRandomly(50, 3)
	var wg sync.WaitGroup
	wrote := make(chan struct{})
	go func() { defer close(wrote); w.changeRandomly(6000, 5); w.do("set /t end") }()
	for range 8 {
		c := w.watch("/v1/watch/t?recursive=true&initial=true&include=data")
		wg.Go(func() {
			v, opened, at := view{}, false, znode.Zxid(0)
			for !opened || v["/t"] != "end" {
				e := c.next()
				z := v.take(t, e)
				switch {
				case e.name == "state" && (opened || e.own):
					t.Errorf("the stream sent %s, want state events only before open and without an ID", e)
				case e.name == "open":
					opened = true
				case e.name == "message" && z <= at:
					t.Errorf("got zxid %d after %d, want increasing zxids", z, at)
				}
				at = max(at, z)
			}
			<-wrote
			if now, _ := w.State(); !v.is(now) {
				t.Errorf("the client's copy is %v, want the subtree /t:\n%s", v, shape(now, "/t"))
			}
		})
	}
	wg.Wait()
}

// With initial=true, a watch sends one state event for each existing watched znode before its open event, with the data
// only on request. A stream that resumes with since gets no state events.
func TestInitialSendsTheStateOfTheWatchedZnodes(t *testing.T) {
	w := newStreamServer(t, nil)
	w.do("create /a 1", "create /a/b 2", "create /a/b/c 3", "create /a/d 4", "create /x 5")
	stat := func(version, cversion, czxid, pzxid, children int) string {
		return fmt.Sprintf(`"stat":{"version":%d,"cversion":%d,"aversion":0,"czxid":%d,"mzxid":%d,"pzxid":%d,"ctime":%d,"mtime":%d,"ephemeral_owner":"","data_length":1,"num_children":%d}}`,
			version, cversion, czxid, czxid, pzxid, czxid, czxid, children)
	}
	a, b := `state - {"path":"/a",`+stat(0, 2, 1, 4, 2), `state - {"path":"/a/b",`+stat(0, 1, 2, 3, 1)
	c, d := `state - {"path":"/a/b/c",`+stat(0, 0, 3, 3, 0), `state - {"path":"/a/d",`+stat(0, 0, 4, 4, 0)
	w.watch("/v1/watch/a?initial=true").wantEvents(a, mark("open", 5))
	w.watch("/v1/watch/a?initial=true&recursive=true").wantEvents(a, b, c, d, mark("open", 5))
	w.watch("/v1/watch?path=/a/d&path=/none&path=/a/b&initial=true&events=children").wantEvents(d, b, mark("open", 5))
	w.watch("/v1/watch?path=/a/b&path=/a&path=/a/b/c&initial=true&recursive=true").wantEvents(a, b, c, d, mark("open", 5))
	w.watch("/v1/watch/x?initial=true&include=data").wantEvents(
		`state - {"path":"/x","data":"5","encoding":"utf8",`+stat(0, 0, 5, 5, 0), mark("open", 5))
	// A resumed stream gets no initial state.
	w.watch("/v1/watch/a?initial=true&since=4").wantEvents(mark("open", 4))
	w.watch("/v1/watch/x?initial=true&since=4").wantEvents(mark("open", 4), message(5, "NodeCreated /x"))
}

// evictEventBuffer writes until all earlier events have been evicted from the event buffer.
func (w *streamServer) evictEventBuffer() {
	w.t.Helper()
	long := "/" + strings.Repeat("l", znode.LegacyPathBytes-1)
	w.run(nil, znode.PutOp(znode.MustPath(long), ""))
	ops := make([]znode.Op, znode.BatchOps)
	for i := range ops {
		ops[i] = znode.SetOp(znode.MustPath(long), "")
	}
	before, _ := w.State()
	for {
		w.run(nil, ops...)
		if now, _ := w.State(); now.Events.Floor() >= before.Zxid {
			return
		}
	}
}

func reset(z znode.Zxid, withID bool, reason string, events ...string) string {
	id := "-"
	if withID {
		id = fmt.Sprint(z)
	}
	return fmt.Sprintf(`reset %s {"zxid":%d,"reason":"%s","events":[%s]}`, id, z, reason, eventList(events))
}

// A watch that resumes from a zxid whose events have left the event buffer gets a reset event, which lists the changes
// that can be inferred from the znodes' stats. A malformed Last-Event-ID causes a reset too, and with once=true a reset
// ends the stream.
func TestResumeBeyondTheEventBufferSendsAReset(t *testing.T) {
	w := newStreamServer(t, nil)
	w.do("create /same", "create /set", "create /gone", "create /parent", "create /parent/child", "create /again")
	since := w.do("create /still")
	w.do("set /set 1", "delete /gone", "create /new", "delete /parent/child", "delete /again", "create /again")
	w.evictEventBuffer()
	now, _ := w.State()
	z := now.Zxid
	from := fmt.Sprintf("Last-Event-ID: %d", since)
	all := "/v1/watch?path=/same&path=/set&path=/gone&path=/parent&path=/parent/child&path=/again&path=/new&path=/same/none"
	w.watch(all, from).wantEvents(reset(z, true, "history", "NodeDataChanged /set", "NodeDeleted /gone",
		"NodeChildrenChanged /parent", "NodeDeleted /parent/child", "NodeCreated /again", "NodeChildrenChanged /again",
		"NodeCreated /new", "NodeChildrenChanged /new"), mark("open", z))
	w.watch(all+"&events=data", from).wantEvents(reset(z, true, "history", "NodeDataChanged /set", "NodeDeleted /gone",
		"NodeDeleted /parent/child", "NodeCreated /again", "NodeCreated /new"), mark("open", z))
	w.watch("/v1/watch/parent?events=children", from).wantEvents(reset(z, true, "history", "NodeChildrenChanged /parent"), mark("open", z))
	w.watch("/v1/watch/parent?recursive=true&include=data", from).wantEvents(reset(z, true, "history"), mark("open", z))
	// If the initial state follows, only the open event after it has an ID.
	c := w.watch("/v1/watch/set?initial=true&since=0", from)
	c.wantEvents(reset(z, false, "history", "NodeDataChanged /set"))
	if e := c.next(); e.name != "state" || e.own {
		t.Errorf("the stream sent %s, want a state event without an ID", e)
	}
	c.wantEvents(mark("open", z))
	// A malformed position also causes a reset.
	w.watch("/v1/watch/set?since=1", "Last-Event-ID: 1.5").wantEvents(reset(z, true, "history"), mark("open", z))
	// With once=true, a reset ends the stream.
	once := w.watch("/v1/watch/set?once=true", from)
	once.wantEvents(reset(z, true, "history", "NodeDataChanged /set"), mark("open", z))
	once.wantStreamEnd()
	// So does an empty reset, because the awaited change may have been lost.
	unsure := w.watch("/v1/watch/same?once=true", from)
	unsure.wantEvents(reset(z, true, "history"), mark("open", z))
	unsure.wantStreamEnd()
}

// A watch that resumes from a zxid that the member has not reached waits for it and then opens. It ends without events
// if the whole cluster turns out to be behind that zxid. A watch also waits for a member that has no state yet.
func TestAStreamWaitsForAFutureZxidOrEnds(t *testing.T) {
	w := newStreamServer(t, nil, func(c *apitest.Config) { c.LinearWait = 20 * time.Millisecond })
	w.do("create /a")
	old, _ := w.State()

	w.Fail(apitest.Faults{Hold: true}) // The quorum does not respond.
	waiting := w.watch("/v1/watch/a?since=2")
	dead := w.watch("/v1/watch/a?since=98")
	w.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
	w.do("set /a 2", "set /a 3")
	waiting.wantEvents(mark("open", 2), message(3, "NodeDataChanged /a"))
	w.Fail(apitest.Faults{})
	dead.wantStreamEnd()
	w.do("set /a 4")

	// A lagging member catches up with the client's position.
	w.Fail(apitest.Faults{Old: old})
	w.watch("/v1/watch/a?since=3").wantEvents(mark("open", 3), message(4, "NodeDataChanged /a"))
	// A member that has no state yet lets the client wait.
	w.Fail(apitest.Faults{State: command.ErrBehind, Linearizable: command.ErrNoLeader})
	starting := w.watch("/v1/watch/a")
	w.Fail(apitest.Faults{})
	starting.wantEvents(mark("open", 4))
}

// The lastEventId parameter overrides since unless it is empty, and the Last-Event-ID header overrides lastEventId.
func TestLastEventIDInTheQuery(t *testing.T) {
	w := newStreamServer(t, nil)
	id, _, _ := w.openSession(1)
	w.do("create /a", "set /a x", "set /a y")
	for _, stream := range []string{"/v1/watch/a", "/v1/sessions/" + id + "/events"} {
		w.watch(stream + "?since=1&lastEventId=2").wantEvents(mark("open", 2))
		w.watch(stream+"?lastEventId=2", "Last-Event-ID: 3").wantEvents(mark("open", 3))
		w.watch(stream + "?since=1&lastEventId=").wantEvents(mark("open", 1))
	}
}

func TestAWatchGets503IfTheMemberDoesNotReachHoltZxid(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.ZxidWait = time.Millisecond })
	s.do("GET /v1/watch?initial\nHolt-Zxid: 2").fails(503, "behind")
}

// Every blank-line-separated block of an SSE stream has a data field, so comments and retry fields never stand alone.
func TestEveryBlockOfAStreamHasData(t *testing.T) {
	w := newStreamServer(t, nil)
	w.do("create /a")
	w.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
	res := w.sendRequest(t.Context(), "/v1/watch/a?since=2")
	defer res.Body.Close()
	w.do("set /a seen")
	eventually(t, "the stream is open", func() bool { n, _ := w.Hub.Streams(); return n == 1 })
	w.api.EndStreams()
	body, err := io.ReadAll(res.Body)
	if err != nil || !strings.Contains(string(body), "event: open\nid: 2\n") {
		t.Fatalf("the stream is %q (%v), want it to open at zxid 2", body, err)
	}
	// This stream has a comment and two retry fields, which some libraries would deliver as empty messages.
	for block := range strings.SplitSeq(strings.TrimSpace(string(body)), "\n\n") {
		if !strings.Contains(block, "data: ") {
			t.Errorf("the stream has the block %q, want a data field in every block", block)
		}
	}
}

package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// The parameters of a watch select which events of a fixed sequence of changes it receives, both live and in a replay.
func TestWatchParameters(t *testing.T) {
	tier.Race(t)
	changes := []string{
		"create /a 1", "set /a 2", "create /a/b x", "set /a/b y", "create /a/b/c z", "delete /a/b/c", "delete /a/b", "delete /a",
		"create /other o",
	}
	for _, tt := range []struct {
		target string
		want   []string
	}{
		{"/v1/watch/a", []string{
			message(1, "NodeCreated /a"), message(2, "NodeDataChanged /a"), message(3, "NodeChildrenChanged /a"),
			message(7, "NodeChildrenChanged /a"), message(8, "NodeDeleted /a"),
		}},
		{"/v1/watch/a?events=data", []string{
			message(1, "NodeCreated /a"), message(2, "NodeDataChanged /a"), message(8, "NodeDeleted /a"),
		}},
		{"/v1/watch/a?events=children", []string{
			message(3, "NodeChildrenChanged /a"), message(7, "NodeChildrenChanged /a"), message(8, "NodeDeleted /a"),
		}},
		{"/v1/watch/a?recursive=true&events=children,data", []string{
			message(1, "NodeCreated /a"), message(2, "NodeDataChanged /a"), message(3, "NodeCreated /a/b"),
			message(4, "NodeDataChanged /a/b"), message(5, "NodeCreated /a/b/c"), message(6, "NodeDeleted /a/b/c"),
			message(7, "NodeDeleted /a/b"), message(8, "NodeDeleted /a"),
		}},
		{"/v1/watch?path=/a/b&path=/other&path=/a/b", []string{
			message(3, "NodeCreated /a/b"), message(4, "NodeDataChanged /a/b"), message(5, "NodeChildrenChanged /a/b"),
			message(6, "NodeChildrenChanged /a/b"), message(7, "NodeDeleted /a/b"), message(9, "NodeCreated /other"),
		}},
		{"/v1/watch", []string{
			message(1, "NodeChildrenChanged /"), message(8, "NodeChildrenChanged /"), message(9, "NodeChildrenChanged /"),
		}},
		{"/v1/watch/?path=/a&path=/", []string{
			message(1, "NodeCreated /a", "NodeChildrenChanged /"), message(2, "NodeDataChanged /a"),
			message(3, "NodeChildrenChanged /a"), message(7, "NodeChildrenChanged /a"),
			message(8, "NodeDeleted /a", "NodeChildrenChanged /"), message(9, "NodeChildrenChanged /"),
		}},
		{"/v1/watch/a%2Fb?once=true", []string{message(3, "NodeCreated /a/b")}},
	} {
		t.Run(tt.target, func(t *testing.T) {
			w := newStreamServer(t, nil)
			live := w.watch(tt.target)
			live.wantEvents(mark("open", 0))
			last := w.do(changes...)
			live.wantEvents(tt.want...)
			// A later stream with since=0 gets the same events.
			after := w.watch(tt.target + querySign(tt.target) + "since=0")
			after.wantEvents(mark("open", 0))
			after.wantEvents(tt.want...)
			if strings.Contains(tt.target, "once") {
				live.wantStreamEnd()
				after.wantStreamEnd()
				return
			}
			// Every watch selects one of these two changes, which must be its next event.
			w.do("create /a", "create /a/b")
			for name, c := range map[string]*watcher{"live": live, "replayed": after} {
				if e := c.next(); parseID(t, e.id) <= last {
					t.Errorf("the %s stream sent the extra event %s, want no further event up to zxid %d", name, e, last)
				}
			}
		})
	}
}

func querySign(target string) string {
	if strings.Contains(target, "?") {
		return "&"
	}
	return "?"
}

func TestWatchResponsesHaveSSEHeadersAndARetryInterval(t *testing.T) {
	tier.Race(t)
	w := newStreamServer(t, nil)
	w.do("create /a 1", "set /a 2")
	for _, method := range []string{"GET", "HEAD"} {
		c := w.watch(method + " /v1/watch/a")
		for name, want := range map[string]string{
			"Content-Type": "text/event-stream; charset=utf-8", "Cache-Control": "no-store, no-transform", "X-Accel-Buffering": "no",
			"Holt-Zxid": "2", "X-Content-Type-Options": "nosniff", "Content-Length": "",
		} {
			if got := c.res.Header.Get(name); got != want {
				t.Errorf("%s: %s is %q, want %q", method, name, got, want)
			}
		}
		if method == "HEAD" {
			c.wantStreamEnd()
			continue
		}
		c.wantEvents(mark("open", 2))
		c.leave()
		if r := c.reader.retries; len(r) != 1 || r[0] < 1000 || r[0] >= 5000 {
			t.Errorf("the retry fields are %d, want one in [1000, 5000)", r)
		}
	}
}

// A request for a watch or a session's events gets an error instead of a stream: 400 for an invalid parameter, path or
// session ID, 413 for too many paths, and 410 for an unknown session.
func TestWatchRefusals(t *testing.T) {
	tier.Race(t)
	w := start(t)
	w.api.EndStreams() // A request that is wrongly accepted must not hang.
	many := strings.Repeat("&path=/p", httpapi.MaxWatchPaths+1)[1:]
	for _, tt := range []struct {
		target string
		status int
		code   wire.Code
	}{
		{"/v1/watch/a?since=x", 400, wire.BadArguments},
		{"/v1/watch/a?since=-1", 400, wire.BadArguments},
		{"/v1/watch/a?since=", 400, wire.BadArguments},
		{"/v1/watch/a?since=9223372036854775808", 400, wire.BadArguments},
		{"/v1/watch/a?since=1&since=2", 400, wire.BadArguments},
		{"/v1/watch/a?events=", 400, wire.BadArguments},
		{"/v1/watch/a?events=data,data", 400, wire.BadArguments},
		{"/v1/watch/a?events=data,acl", 400, wire.BadArguments},
		{"/v1/watch/a?events=children&recursive=true", 400, wire.BadArguments},
		{"/v1/watch/a?include=stat", 400, wire.BadArguments},
		{"/v1/watch/a?initial=maybe", 400, wire.BadArguments},
		{"/v1/watch/a?once=2", 400, wire.BadArguments},
		{"/v1/watch/a?wait=1s", 400, wire.BadArguments},
		{"/v1/watch/a/", 400, wire.BadArguments},
		{"/v1/watch/a//b", 400, wire.BadArguments},
		{"/v1/watch/a?path=/b", 400, wire.BadArguments},
		{"/v1/watch?path=b", 400, wire.BadArguments},
		{"/v1/watch?path=", 400, wire.BadArguments},
		{"/v1/watch?" + many, 413, wire.TooLarge},
		{"/v1/sessions/abc/events", 400, wire.BadArguments},
		{"/v1/sessions/s17/events", 400, wire.BadArguments},
		{"/v1/sessions/00112233445566778899aabbccddeeff/events?since=x", 400, wire.BadArguments},
		{"/v1/sessions/00112233445566778899aabbccddeeff/events?include=stat", 400, wire.BadArguments},
		{"/v1/sessions/00112233445566778899aabbccddeeff/events", 410, wire.SessionExpired},
	} {
		t.Run(fmt.Sprintf("%.60s", tt.target), func(t *testing.T) {
			p := w.do("GET "+tt.target).fails(tt.status, tt.code)
			if tt.status == 413 && (*p.Limit != httpapi.MaxWatchPaths || *p.Size != httpapi.MaxWatchPaths+1) {
				t.Errorf("the problem has limit %d and size %d, want %d and %d", *p.Limit, *p.Size, httpapi.MaxWatchPaths, httpapi.MaxWatchPaths+1)
			}
		})
	}
}

func TestStreamsBeyondTheLimitAreRejectedUntilOneCloses(t *testing.T) {
	tier.Race(t)
	w := newStreamServer(t, nil, func(c *apitest.Config) { c.Limits.MaxStreams = 2 })
	one, two := w.watch("/v1/watch/a"), w.watch("/v1/watch/b")
	one.wantEvents(mark("open", 0))
	two.wantEvents(mark("open", 0))
	res := w.sendRequest(t.Context(), "/v1/watch/c")
	res.Body.Close()
	if res.StatusCode != http.StatusTooManyRequests || res.Header.Get("Retry-After") == "" {
		t.Errorf("a third stream returned %d with Retry-After %q, want 429 with that header", res.StatusCode, res.Header.Get("Retry-After"))
	}
	one.leave()
	eventually(t, "a new stream is admitted", func() bool {
		res := w.sendRequest(t.Context(), "/v1/watch/c?once=true&since=0", "Last-Event-ID: x")
		res.Body.Close()
		return res.StatusCode == http.StatusOK
	})
	w.do("create /b")
	two.wantEvents(message(1, "NodeCreated /b"))
}

// With include=data, watch events carry the znode's data and version, with binary data in base64. If a later
// transaction has replaced the data, a replayed event is marked as superseded instead.
func TestWatchData(t *testing.T) {
	tier.Race(t)
	w := newStreamServer(t, nil)
	c := w.watch("/v1/watch?path=/a&path=/b&include=data")
	c.wantEvents(mark("open", 0))
	w.do("create /a <&>\"\n\u2028")
	c.wantEvents(`message 1 {"zxid":1,"events":[{"type":"NodeCreated","path":"/a","data":"<&>\"\n\u2028","encoding":"utf8","version":0}]}`)
	w.do("set /a \xff\x00")
	c.wantEvents(`message 2 {"zxid":2,"events":[{"type":"NodeDataChanged","path":"/a","data":"/wA=","encoding":"base64","version":1}]}`)
	a, b := znode.MustPath("/a"), znode.MustPath("/b")
	w.run(nil, znode.DeleteOp(a), znode.CreateOp(b, "", znode.Persistent), znode.SetOp(b, "2"))
	c.wantEvents(`message 3 {"zxid":3,"events":[{"type":"NodeDeleted","path":"/a"},` +
		`{"type":"NodeCreated","path":"/b","data":"2","encoding":"utf8","version":1},` +
		`{"type":"NodeDataChanged","path":"/b","data":"2","encoding":"utf8","version":1}]}`)
	// A replay marks replaced data as superseded.
	late := w.watch("/v1/watch/a?include=data&since=0")
	late.wantEvents(mark("open", 0),
		`message 1 {"zxid":1,"events":[{"type":"NodeCreated","path":"/a","superseded":true}]}`,
		`message 2 {"zxid":2,"events":[{"type":"NodeDataChanged","path":"/a","superseded":true}]}`,
		message(3, "NodeDeleted /a"))
	w.do("create /a new")
	again := w.watch("/v1/watch/a?include=data&since=1")
	again.wantEvents(mark("open", 1),
		`message 2 {"zxid":2,"events":[{"type":"NodeDataChanged","path":"/a","superseded":true}]}`,
		message(3, "NodeDeleted /a"),
		`message 4 {"zxid":4,"events":[{"type":"NodeCreated","path":"/a","data":"new","encoding":"utf8","version":0}]}`)
}

// A value of 300 kB reaches 20 live watches, a replay and an initial state in full. The message is large enough to
// count against the streams' memory budget.
func TestLargeDataReachesEveryWatcherIntact(t *testing.T) {
	tier.Slow(t)
	w := newStreamServer(t, nil)
	data := strings.Repeat("\x01\"x", 100_000)
	var all []*watcher
	for range 20 {
		c := w.watch("/v1/watch/big?include=data")
		c.wantEvents(mark("open", 0))
		all = append(all, c)
	}
	w.do("create /big " + data)
	all = append(all, w.watch("/v1/watch/big?include=data&since=0"))
	all[20].wantEvents(mark("open", 0))
	want := `message 1 {"zxid":1,"events":[{"type":"NodeCreated","path":"/big","data":"` + strings.Repeat(`\u0001\"x`, 100_000) + `","encoding":"utf8","version":0}]}`
	for _, c := range all {
		c.wantEvents(want)
	}
	state := w.watch("/v1/watch/big?include=data&initial=true").next()
	if !strings.HasPrefix(state.String(), `state - {"path":"/big","data":"\u0001\"x`) || len(state.data) < 900_000 {
		t.Errorf("the state event has %d bytes, want the complete data: %.100s", len(state.data), state)
	}
}

// GET /v1/streams lists open watch and session streams with only the paths that the caller may read. A watch without
// any readable path is counted but not listed, and closed streams disappear.
func TestOpenStreamsAreListedWithTheirReadablePaths(t *testing.T) {
	tier.Race(t)
	s, _ := startWithVault(t)
	session := s.open()
	var bodies []io.Closer
	for _, target := range []string{"/v1/watch?skip_unreadable=true&recursive=true&path=/plain&path=/vault/" + secretMarker, "/v1/watch/vault/" + secretMarker + "?skip_unreadable=true", "/v1/sessions/" + session.ID + "/events"} {
		res, err := s.unvalidatedClient().Get("http://" + s.addr + target)
		if err != nil {
			t.Fatalf("opening %s failed: %v, want a stream", target, err)
		}
		defer res.Body.Close()
		bodies = append(bodies, res.Body)
	}
	describe := func(request string) string {
		list := read[wire.Streams](s.do(request).is(200))
		text := fmt.Sprint(list.Count)
		for _, row := range list.Streams {
			text += fmt.Sprint(" ", row.Paths, row.Recursive, row.Owner, "@", row.Address)
		}
		return text
	}
	for request, want := range map[string]string{
		"GET /v1/streams":                        "3 [/plain] true@127.0.0.1 [] false" + session.Owner + "@127.0.0.1",
		"GET /v1/streams?limit=2" + basic("ann"): "3 [/plain /vault/hush] true@127.0.0.1 [/vault/hush] false@127.0.0.1",
	} {
		if got := describe(request); got != want {
			t.Errorf("%q: the count and the streams (paths, recursive, owner@address) are %s, want %s", request, got, want)
		}
	}
	for _, body := range bodies {
		body.Close()
	}
	eventually(t, "the closed streams leave the list", func() bool { return describe("GET /v1/streams") == "0" })
}

func TestAnIdleStreamEndsWithABookmarkWhenItsPasswordChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &editableUsers{}
		file.hashes.Store("fay", "salt:fay")
		w := newStreamServer(t, newPipes(), func(c *apitest.Config) { c.Login.Users = file })
		c := w.watch("/v1/watch/a", strings.TrimSpace(basic("fay")))
		synctest.Wait()
		file.hashes.Store("fay", "salt:changed")
		c.wantEvents(mark("open", 0), mark("bookmark", 0))
		c.wantStreamEnd()
	})
}

package httpapi_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// An idle stream regularly reports its position and the leader, and can be resumed from that position.
func TestAnIdleStreamSendsBookmarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		c := w.watch("/v1/watch/a")
		c.wantEvents(mark("open", 0))
		last := time.Now()
		for i := range 20 {
			z := w.do(fmt.Sprintf("create /other%d", i))
			c.wantEvents(mark("bookmark", z))
			if silence := time.Since(last); silence < 13*time.Second || silence > 17*time.Second {
				t.Errorf("a bookmark arrived after %s, want 13s to 17s", silence)
			}
			last = time.Now()
		}
		w.evictEventBuffer()
		now, _ := w.State()
		c.wantEvents(mark("bookmark", now.Zxid))
		w.watch("/v1/watch/a", fmt.Sprintf("Last-Event-ID: %d", now.Zxid)).wantEvents(mark("open", now.Zxid))
		w.Fail(apitest.Faults{NoLeader: true})
		c.wantEvents(fmt.Sprintf(`bookmark %d {"zxid":%d,"leader":""}`, now.Zxid, now.Zxid))
	})
}

// The server ends each watch stream cleanly, with a bookmark, after a random time between 30 minutes and an hour.
func TestStreamLifetimeIsLimitedAndJittered(t *testing.T) {
	tier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		begun, lives := time.Now(), map[time.Duration]bool{}
		var all []*watcher
		for range 20 {
			all = append(all, w.watch("/v1/watch/a"))
		}
		lived := make(chan time.Duration)
		for _, c := range all {
			go func() {
				last := sseEvent{}
				for e := range c.events {
					last = e
				}
				if last.String() != mark("bookmark", 0) || c.err != io.EOF || len(c.reader.retries) != 2 {
					t.Errorf("a stream ended with %s, the retries %v and %v, want a bookmark, two retries and EOF", last, c.reader.retries, c.err)
				}
				lived <- time.Since(begun)
			}()
		}
		for range all {
			life := <-lived
			lives[life] = true
			if life < 30*time.Minute || life > time.Hour {
				t.Errorf("a stream lasted %s, want 30m to 1h", life)
			}
		}
		if len(lives) < 19 {
			t.Errorf("20 streams had the lifetimes %v, want at least 19 distinct ones", lives)
		}
	})
}

// At shutdown, an open stream ends with a bookmark from which to resume elsewhere. Waiting and new streams end immediately.
func TestShutdownEndsStreamsWithABookmark(t *testing.T) {
	tier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /a")
		c, future := w.watch("/v1/watch/a"), make(chan *watcher)
		c.wantEvents(mark("open", 1))
		w.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
		go func() { future <- w.watch("/v1/watch/a?since=9") }()
		ahead := <-future
		w.do("set /a 2")
		synctest.Wait()
		begun := time.Now()
		w.api.EndStreams()
		c.wantEvents(message(2, "NodeDataChanged /a"), mark("bookmark", 2))
		c.wantStreamEnd()
		ahead.wantStreamEnd()
		if r := c.reader.retries; len(r) != 2 || r[1] < 1000 || r[1] >= 5000 {
			t.Errorf("the retry fields are %d, want two, the last in [1000, 5000)", r)
		}
		late := w.watch("/v1/watch/a")
		late.wantStreamEnd()
		if len(late.reader.retries) == 0 || time.Since(begun) > time.Second {
			t.Errorf("a new stream ended with the retries %v after %s, want a retry field within 1s", late.reader.retries, time.Since(begun))
		}
	})
}

// When the watch.Hub that distributes events is closed, an open stream ends with a bookmark, and a new one ends without
// events.
func TestStreamsEndCleanlyWhenTheHubCloses(t *testing.T) {
	w := newStreamServer(t, nil)
	c := w.watch("/v1/watch/a")
	c.wantEvents(mark("open", 0))
	w.Hub.Close()
	c.wantEvents(mark("bookmark", 0))
	c.wantStreamEnd()
	w.watch("/v1/watch/a").wantStreamEnd()
}

// A client that reads nothing, or one byte a second, is disconnected and does not delay other clients.
func TestStuckStreamClientsAreDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /a")
		good := w.watch("/v1/watch/a")
		good.wantEvents(mark("open", 1))
		silent, trickling, late := w.rawWatch("/v1/watch/a"), w.rawWatch("/v1/watch/a"), w.rawWatch("/v1/watch/a")
		if got := readUntil(t, late, "event: open"); !strings.HasPrefix(got, "HTTP/1.1 200") {
			t.Fatalf("the response is %q, want 200", got)
		}
		begun, cut := time.Now(), make(chan time.Duration)
		go func() {
			one := make([]byte, 1)
			for n := 0; ; n++ {
				if _, err := trickling.Read(one); err != nil {
					cut <- time.Since(begun)
					return
				}
				time.Sleep(time.Second)
			}
		}()
		for range 100 {
			begun := time.Now()
			z := w.do("set /a x")
			good.wantEvents(message(z, "NodeDataChanged /a"))
			if late := time.Since(begun); late != 0 {
				t.Fatalf("a healthy client was delayed by %s, want 0", late)
			}
		}
		if after := <-cut; after < httpapi.DefaultStreamWriteTimeout || after > httpapi.DefaultStreamWriteTimeout+5*time.Second {
			t.Errorf("the slow client was disconnected after %s, want up to 5s after the write timeout of %s", after, httpapi.DefaultStreamWriteTimeout)
		}
		for _, c := range []net.Conn{silent, late} {
			if rest, err := io.ReadAll(c); strings.Contains(string(rest), "0\r\n\r\n") {
				t.Errorf("an aborted stream ends with %q (%v), want no final chunk", rest, err)
			}
		}
		if n, _ := w.Hub.Streams(); n != 1 {
			t.Errorf("%d streams remain after the write timeout, want only the one that is read", n)
		}
	})
}

// readUntil reads up to the first occurrence of want, and returns all the text.
func readUntil(t *testing.T, r io.Reader, want string) string {
	t.Helper()
	var got strings.Builder
	one := make([]byte, 1)
	for !strings.Contains(got.String(), want) {
		if _, err := r.Read(one); err != nil {
			t.Fatalf("the stream ended with %v after %q, want it to contain %q", err, got.String(), want)
		}
		got.Write(one)
	}
	return got.String()
}

// A client that falls behind the event buffer gets a reset with the changes that can be inferred from the stats, then
// the state if it asked for that, and then an open event.
func TestLaggingStreamIsResetAndContinues(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes(), func(c *apitest.Config) { c.StreamWriteTimeout = time.Hour })
		w.do("create /a")
		for _, tt := range []struct {
			query  string
			withID bool
		}{{"", true}, {"?initial=true", false}} {
			conn := w.rawWatch("/v1/watch/a" + tt.query)
			synctest.Wait() // The server's first write is now blocked.
			var first znode.Zxid
			for i := range 200 {
				z := w.do("set /a x")
				if i == 0 {
					first = z
				}
			}
			w.evictEventBuffer()
			synctest.Wait()
			res, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatalf("query %q: reading the response failed: %v, want a stream", tt.query, err)
			}
			e := &eventReader{r: bufio.NewReader(res.Body)}
			var got []sseEvent
			for len(got) == 0 || got[len(got)-1].name != "reset" {
				next, err := e.next()
				if err != nil {
					t.Fatalf("query %q: the stream ended with %v after %d events, want a reset", tt.query, err, len(got))
				}
				got = append(got, next)
			}
			now, _ := w.State()
			if want := reset(now.Zxid, tt.withID, "lagged", "NodeDataChanged /a"); got[len(got)-1].String() != want {
				t.Errorf("query %q: the stream sent %s, want %s", tt.query, got[len(got)-1], want)
			}
			for i, z := len(got)-2, first+62; got[i].name == "message"; i, z = i-1, z-1 {
				if want := message(z+1, "NodeDataChanged /a"); got[i].String() != want {
					t.Fatalf("query %q: event %d is %s, want %s", tt.query, i, got[i], want)
				}
			}
			if tt.query != "" {
				if next, err := e.next(); err != nil || next.name != "state" {
					t.Errorf("after the reset, got %s, %v, want a state event", next, err)
				}
			}
			if next, err := e.next(); err != nil || next.String() != mark("open", now.Zxid) {
				t.Errorf("query %q: the stream sent %s, %v, want an open event at zxid %d", tt.query, next, err, now.Zxid)
			}
			_ = conn.Close()
		}
	})
}

// A write that is applied while a stream is sending a reset event arrives as a message event after the open event.
func TestChangeDuringAResetFollowsAsANormalMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /a")
		w.evictEventBuffer()
		now, _ := w.State()
		conn := w.rawWatch("/v1/watch/a?since=0")
		synctest.Wait() // The server's first write is now blocked.
		w.do("set /a 1")
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("reading the response to the watch failed: %v, want a stream", err)
		}
		e := &eventReader{r: bufio.NewReader(res.Body)}
		for _, want := range []string{
			reset(now.Zxid, true, "history", "NodeCreated /a", "NodeChildrenChanged /a"), mark("open", now.Zxid),
			message(now.Zxid+1, "NodeDataChanged /a"),
		} {
			if got, err := e.next(); err != nil || got.String() != want {
				t.Fatalf("the next event is %s (%v), want %s", got, err, want)
			}
		}
		_ = conn.Close()
	})
}

// At most MaxDumps streams receive their initial state at once. Another client gets an SSE comment, waits for its turn,
// and then receives the state at that time.
func TestConcurrentInitialStatesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.do("create /a " + strings.Repeat("x", 100_000))
		for range httpapi.MaxDumps {
			w.rawWatch("/v1/watch/a?initial=true&include=data") // never read
		}
		synctest.Wait()
		begun := time.Now()
		c := w.watch("/v1/watch/a?initial=true")
		w.do("set /a y")
		if e := c.next(); e.name != "state" || !strings.Contains(e.data, `"data_length":1,`) {
			t.Errorf("the stream sent %s, want a state event with the new data length 1", e)
		}
		if waited := time.Since(begun); waited < 10*time.Second || waited > 11*time.Second {
			t.Errorf("the waiting stream got its initial state after %s, want 10s to 11s", waited)
		}
		c.wantEvents(mark("open", 2))
		w.do("set /a z")
		c.wantEvents(message(3, "NodeDataChanged /a")) // The change that the state included is not repeated.
		c.leave()
		if len(c.reader.comments) == 0 || !strings.Contains(c.reader.comments[0], "turn") {
			t.Errorf("the comments are %q, want one about waiting for a turn", c.reader.comments)
		}
	})
}

// Ten thousand idle streams use at most 64 KiB each, and are released when their clients disconnect. Meanwhile, an
// active stream gets each change within five seconds.
func TestManyIdleStreams(t *testing.T) {
	tier.Slow(t)
	const many = 10_000
	w := newStreamServer(t, newPipes(), func(c *apitest.Config) { c.Heartbeat = time.Hour })
	w.waits = hangTimeout // This test runs in real time.
	good := w.watch("/v1/watch/a")
	good.wantEvents(mark("open", 0))
	before, buf := memory(), make([]byte, 4096)
	conns := make([]net.Conn, many)
	for i := range conns {
		conns[i] = w.rawWatch("/v1/watch/idle")
		for got := ""; !strings.Contains(got, "event: open"); {
			n, err := conns[i].Read(buf)
			if err != nil {
				t.Fatalf("idle stream %d ended with %v after %q, want an open event", i, err, got)
			}
			got += string(buf[:n])
		}
	}
	each := (memory() - before) / many
	t.Logf("an idle stream takes %d bytes, both ends of its pipe included", each)
	if each > 64<<10 {
		t.Errorf("an idle stream takes %d bytes, want at most 64 KiB", each)
	}
	for range 10 {
		begun := time.Now()
		z := w.do("create /a", "delete /a")
		good.wantEvents(message(z-1, "NodeCreated /a"), message(z, "NodeDeleted /a"))
		if late := time.Since(begun); late > 5*time.Second {
			t.Errorf("a change arrived after %s, want at most 5s", late)
		}
	}
	for _, c := range conns {
		_ = c.Close()
	}
	eventually(t, "the streams are gone", func() bool {
		n, _ := w.Hub.Streams()
		return n == 1
	})
}

// While one watch stream on an HTTP/2 connection is not read, 100 others on that connection get every change. The
// server aborts the unread stream, and keeps the others although they are idle for longer than the write timeout.
func TestStuckHTTP2StreamDoesNotBlockItsConnection(t *testing.T) {
	tier.Slow(t)
	w := newStreamServer(t, nil, func(c *apitest.Config) {
		c.Heartbeat = 2500 * time.Millisecond // exceeds the write timeout even with 10% jitter
		c.StreamWriteTimeout = 2 * time.Second
	})
	w.do("create /a")
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols, DialContext: func(context.Context, string, string) (net.Conn, error) { return w.dial() }}
	defer transport.CloseIdleConnections()
	w.clients = &http.Client{Transport: transport}
	stuck := w.sendRequest(t.Context(), "/v1/watch/a?include=data")
	defer stuck.Body.Close()
	var all []*watcher
	for range 100 {
		c := w.watch("/v1/watch/a")
		if c.res.ProtoMajor != 2 {
			t.Fatalf("the protocol is %s, want HTTP/2", c.res.Proto)
		}
		c.wantEvents(mark("open", 1))
		all = append(all, c)
	}
	for i := range 20 {
		z := w.do("set /a " + strings.Repeat("x", 1<<20))
		for _, c := range all {
			e := c.next()
			for e.name == "bookmark" {
				e = c.next()
			}
			if want := message(z, "NodeDataChanged /a"); e.String() != want {
				t.Fatalf("change %d: got %s, want %s", i, e, want)
			}
		}
	}
	// A stream may be idle for longer than the write timeout.
	for range 2 {
		for e := all[0].next(); e.name != "bookmark"; e = all[0].next() {
		}
	}
	eventually(t, "the stuck stream is cut off", func() bool {
		n, _ := w.Hub.Streams()
		return n == len(all)
	})
}

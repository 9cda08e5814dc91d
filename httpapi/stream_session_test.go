package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

func events(id string) string { return "/v1/sessions/" + id + "/events" }

func ended(z znode.Zxid, o znode.Owner, how string) string {
	return fmt.Sprintf(`session %d {"zxid":%d,"owner":"%s","state":"%s"}`, z, z, o, how)
}

// Each event stream of a session gets the events of the session's watches, including those from before the stream
// opened, or only those after Last-Event-ID or since. Opening a stream renews the session. When the session ends, the
// stream reports that and closes, and a new one gets 410.
func TestSessionStream(t *testing.T) {
	tier.Race(t)
	w := newStreamServer(t, nil)
	w.do("create /a 1")
	id, key, owner := w.openSession(1)
	other, otherKey, _ := w.openSession(2)
	begins := mark("open", znode.Zxid(owner))
	w.run(&key, znode.AddWatchOp(znode.MustPath("/a"), znode.DataWatch))
	w.run(&otherKey, znode.AddWatchOp(znode.MustPath("/b"), znode.ExistsWatch))
	z := w.do("set /a 2", "set /a 3") - 1 // before there is a stream

	c, plain := w.watch(events(id)+"?include=data"), w.watch(events(id))
	c.wantEvents(begins, fmt.Sprintf(`message %d {"zxid":%d,"events":[{"type":"NodeDataChanged","path":"/a","superseded":true}]}`, z, z))
	plain.wantEvents(begins, message(z, "NodeDataChanged /a"))
	if n := w.Renewed(); n != 2 {
		t.Errorf("two streams renewed the session %d times, want 2", n)
	}
	w.run(&key, znode.AddWatchOp(znode.MustPath("/"), znode.PersistentRecursive))
	z = w.do("create /a/b x")
	c.wantEvents(fmt.Sprintf(`message %d {"zxid":%d,"events":[{"type":"NodeCreated","path":"/a/b","data":"x","encoding":"utf8","version":0}]}`, z, z))
	plain.wantEvents(message(z, "NodeCreated /a/b"))
	z = w.do("set /a/b y", "delete /a/b")
	plain.wantEvents(message(z-1, "NodeDataChanged /a/b"), message(z, "NodeDeleted /a/b"))

	resumed := w.watch(events(id), fmt.Sprintf("Last-Event-ID: %d", z-1))
	resumed.wantEvents(mark("open", z-1), message(z, "NodeDeleted /a/b"))
	since := w.watch(fmt.Sprintf("%s?since=%d", events(id), z))
	since.wantEvents(mark("open", z))

	w.Expire(owner)
	now, _ := w.State()
	for _, s := range []*watcher{plain, resumed, since} {
		s.wantEvents(ended(now.Zxid, owner, "expired"))
		s.wantStreamEnd()
	}
	res := w.sendRequest(t.Context(), events(id))
	body, _ := io.ReadAll(res.Body)
	res.Body.Close()
	if res.StatusCode != http.StatusGone {
		t.Errorf("the stream of an expired session returned %d, want 410: %s", res.StatusCode, body)
	}
	kept := w.watch(events(other))
	w.run(nil, znode.CloseSessionOp(otherKey))
	for e := kept.next(); e.name != "session"; e = kept.next() {
	}
	kept.wantStreamEnd()
}

// If the member does not know a session yet, it asks the leader: the stream opens if the session exists, gets 410 if it
// does not, and 503 without a leader. A stream that resumes after the session's end still reports that end.
func TestSessionStreamOnALaggingMember(t *testing.T) {
	tier.Race(t)
	w := newStreamServer(t, nil)
	old, _ := w.State()
	id, key, owner := w.openSession(1)
	w.run(&key, znode.AddWatchOp(znode.MustPath("/a"), znode.ExistsWatch))
	w.do("create /a")
	w.Fail(apitest.Faults{Old: old})
	c := w.watch(events(id))
	c.wantEvents(mark("open", znode.Zxid(owner)), message(znode.Zxid(owner)+2, "NodeCreated /a"))
	if n := w.Renewed(); n != 1 {
		t.Errorf("the stream renewed the session %d times, want 1", n)
	}
	unknown := fmt.Sprintf("%032x", 7)
	for _, tt := range []struct {
		faults apitest.Faults
		id     string
		status int
	}{
		{apitest.Faults{Old: old, Sessions: command.ErrNoLeader}, id, 503},
		{apitest.Faults{Old: old}, unknown, 410},
		{apitest.Faults{}, unknown, 410},
		{apitest.Faults{State: command.ErrBehind, Sessions: command.ErrNoLeader}, id, 503},
	} {
		w.Fail(tt.faults)
		res := w.sendRequest(t.Context(), events(tt.id))
		res.Body.Close()
		if res.StatusCode != tt.status {
			t.Errorf("with the faults %+v, the stream of session %s returned %d, want %d", tt.faults, tt.id, res.StatusCode, tt.status)
		}
	}
	// The end of the session is reported even to a stream that resumes after it.
	w.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
	now, _ := w.State()
	ahead := w.watch(events(id), fmt.Sprintf("Last-Event-ID: %d", now.Zxid+2))
	w.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
	w.run(nil, znode.KillSessionOp(owner))
	w.do("set /a 1", "set /a 2")
	ahead.wantEvents(ended(now.Zxid+2, owner, "killed"))
	ahead.wantStreamEnd()
}

// A session's stream that starts or falls behind the event buffer gets a reset event. It still reports that the session
// was closed, although that event has left the buffer too.
func TestSessionStreamResetsAfterLostEventsAndStillReportsTheEnd(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes(), func(c *apitest.Config) { c.StreamWriteTimeout = time.Hour })
		id, key, owner := w.openSession(1)
		w.evictEventBuffer()
		now, _ := w.State()
		w.watch(events(id)).wantEvents(reset(now.Zxid, true, "history"), mark("open", now.Zxid))
		w.run(&key, znode.AddWatchOp(znode.MustPath("/a"), znode.PersistentWatch))
		stuck := w.rawWatch(events(id) + fmt.Sprintf("?since=%d", now.Zxid))
		synctest.Wait()
		for range 100 {
			w.do("create /a", "delete /a")
		}
		w.run(nil, znode.CloseSessionOp(key))
		w.evictEventBuffer()
		synctest.Wait()
		readUntil(t, stuck, `"reason":"lagged","events":[]}`)
		readUntil(t, stuck, "event: session\nid: ")
		readUntil(t, stuck, fmt.Sprintf(`"owner":"%s","state":"closed"}`, owner))
		readUntil(t, stuck, "0\r\n\r\n")
	})
}

// Hub.Flushed waits until a session's events have been written to all its streams. A stuck stream delays it by one write
// timeout.
func TestFlushedWaitsForAStuckStreamOnlyUntilItIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		id, key, owner := w.openSession(1)
		w.run(&key, znode.AddWatchOp(znode.MustPath("/a"), znode.PersistentWatch))
		good := w.watch(events(id))
		good.wantEvents(mark("open", znode.Zxid(owner)))
		flushed := func(z znode.Zxid) time.Duration {
			begun := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := w.Hub.Flushed(ctx, owner, z); err != nil {
				t.Errorf("Flushed() = %v, want nil", err)
			}
			return time.Since(begun)
		}
		z := w.do("create /a")
		if waited := flushed(z); waited != 0 {
			t.Errorf("Flushed() took %s with a healthy stream, want 0", waited)
		}
		stuck := w.rawWatch(events(id))
		synctest.Wait()
		if waited := flushed(w.do("set /a 1")); waited.Round(time.Second) != httpapi.DefaultStreamWriteTimeout {
			t.Errorf("Flushed() took %s with a stuck stream, want the write timeout of %s", waited, httpapi.DefaultStreamWriteTimeout)
		}
		if waited := flushed(w.do("set /a 2")); waited != 0 {
			t.Errorf("Flushed() took %s after the stuck stream was disconnected, want 0", waited)
		}
		_ = stuck.Close()
	})
}

// A watch with Holt-Session renews the session once, and is rejected if the session has ended.
func TestSessionHeader(t *testing.T) {
	w := newStreamServer(t, nil)
	id, key, _ := w.openSession(1)
	w.watch("/v1/watch/a", "Holt-Session: "+id).wantEvents(mark("open", 1))
	if n := w.Renewed(); n != 1 {
		t.Errorf("the stream renewed the session %d times, want 1", n)
	}
	w.run(nil, znode.CloseSessionOp(key))
	res := w.sendRequest(t.Context(), "/v1/watch/a", "Holt-Session: "+id)
	res.Body.Close()
	if res.StatusCode != http.StatusGone {
		t.Errorf("a watch of a closed session returned %d, want 410", res.StatusCode)
	}
}

// Fired watches whose events have left the buffer count against a session's limit until the client confirms them. The
// stream therefore ends when there are many, and stays open once it has been resumed.
func TestASessionStreamReconnectsToConfirmManyFiredWatches(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		w := &streamServer{Node: c.Node, t: c.t}
		id, _ := w.fireWatches(znode.MaxSessionWatches/10, "/")
		w.evictEventBuffer()
		for _, since := range []znode.Zxid{0, c.state().Zxid} {
			stream := c.begin(modest, fmt.Sprintf("GET %s?since=%d", events(id), since), nil)
			time.Sleep(time.Minute)
			if want := since == 0; stream.finished() != want {
				c.t.Errorf("the stream since zxid %d has ended = %t, want %t", since, !want, want)
			}
		}
	})
}

// fireWatches opens a session with n one-shot watches on paths with the given prefix, and fires them in one transaction.
func (w *streamServer) fireWatches(n int, prefix string) (id string, firedAt znode.Zxid) {
	id, key, _ := w.openSession(1)
	var puts []znode.Op
	for i := range n {
		path := znode.MustPath(fmt.Sprint(prefix, i))
		w.run(&key, znode.AddWatchOp(path, znode.ExistsWatch))
		puts = append(puts, znode.PutOp(path, ""))
	}
	return id, w.run(nil, puts...).Zxid
}

// A long reset comes in parts that list each fired watch once. Only the last has an ID, so an interrupted one is repeated.
func TestALongResetIsSplit(t *testing.T) {
	const watches = 70
	w := newStreamServer(t, nil)
	id, z := w.fireWatches(watches, "/"+strings.Repeat("x", 4000))
	c := w.watch(events(id), "Last-Event-ID: invalid")
	first := c.next()
	last := c.next()
	if n := strings.Count(first.data+last.data, "NodeCreated"); n != watches || first.own || !last.own {
		t.Fatalf("%.60s and %.60s list %d watches, want %d, and an ID only in the second", first, last, n, watches)
	}
	c.wantEvents(mark("open", z))
}

// If a session ends while its stream waits for the member to start, the stream still gets the events before that end.
func TestASessionsLastEventsPrecedeItsEnd(t *testing.T) {
	w := newStreamServer(t, nil)
	id, key, owner := w.openSession(1)
	w.run(&key, znode.AddWatchOp(znode.MustPath("/a"), znode.PersistentWatch))
	w.Fail(apitest.Faults{State: command.ErrBehind, Linearizable: command.ErrNoLeader})
	c := w.watch(events(id))
	z := w.do("create /a")
	w.Expire(owner)
	w.Fail(apitest.Faults{})
	c.wantEvents(mark("open", znode.Zxid(owner)), message(z, "NodeCreated /a"), ended(z+1, owner, "expired"))
}

// A response that reveals the end of a session waits until the session's stream has reported that end.
func TestAResponseDoesNotOvertakeTheEndOfItsSession(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		o := c.session(modest)
		stream := c.stuck(o)
		c.Expire(ownerOf(c.t, o))
		call := c.flood(modest, 1, "GET /v1/znodes"+as(o))[0]
		if call.finished() {
			c.t.Error("the read has a response, want it to wait for the stream")
		}
		stream.Close()
		call.wait().fails(410, wire.SessionExpired)
	})
}

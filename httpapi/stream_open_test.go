package httpapi_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/command"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
)

// A stream that cannot open yet waits until it can, but not beyond its lifetime.
func TestAWaitingStreamOpensOrEnds(t *testing.T) {
	runStreamScenarios(t, false, []streamScenario{
		{"documents on a starting member", subtreeOfA + preferDocuments, "restart; connect; recover; heartbeat", "open"},
		{"member stays behind", subtreeOfA + "&since=MARK", "lag; connect; lifetime", "end"},
		{"no turn", subtreeOfA + "&initial", "take-turns; connect; lifetime; free-turns", "end"},
	})
}

func TestTheInitialStateOfNestedPathsHasEachZnodeOnce(t *testing.T) {
	runStreamScenarios(t, false, []streamScenario{
		{"plain", "/v1/watch?initial&path=/a&path=/a/x", "connect", "state /a; state /a/x; open"},
		{"recursive", "/v1/watch?initial&recursive&path=/a&path=/", "connect", "state /; state /a; state /a/x; open"},
	})
}

// A client that keeps reading gets each znode of a long initial state once, even if that outlasts the write timeout.
func TestALongInitialStateReachesASlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const znodes = 30
		w := newStreamServer(t, newPipes())
		for i := range znodes {
			w.do(fmt.Sprintf("create /%02d %s", i, strings.Repeat("x", 8<<10)))
		}
		res := w.sendRequest(t.Context(), "/v1/watch?recursive&initial&include=data")
		defer res.Body.Close()
		reader := &eventReader{r: bufio.NewReader(res.Body)}
		path := "/"
		for i := range znodes + 1 {
			if e, err := reader.next(); err != nil || !strings.HasPrefix(e.data, `{"path":"`+path+`"`) {
				t.Fatalf("got the event %.60s and the error %v, want the state of %s", e, err, path)
			}
			path = fmt.Sprintf("/%02d", i)
			time.Sleep(time.Second)
		}
	})
}

// A browser's EventSource never reconnects after a 503, so it gets an empty stream instead. Other clients get the 503.
func TestOnlyAnEventSourceGetsAStreamInsteadOfBehind(t *testing.T) {
	const accept, browser = "\nAccept: text/event-stream", "\nSec-Fetch-Mode: cors"
	const request = "GET /v1/watch?since=9\nHolt-Lineage: other"
	withClients(t, nil, func(c *testClients) {
		c.do(modest, request+accept).fails(503, wire.Behind)
		c.do(modest, request+browser).fails(503, wire.Behind)
		a := c.do(modest, request+accept+browser).is(200).has("X-Accel-Buffering", "no")
		if strings.Contains(a.body, "data:") {
			c.t.Errorf("the stream sent %q, want no event", a.body)
		}
		c.Fail(apitest.Faults{State: command.ErrOtherCluster})
		c.api.EndStreams()
		c.do(modest, request+accept+browser).is(200)
	})
}

// A stream may have MaxWatchPaths paths. It gets 429 if the member has no room for it or its paths, and then holds nothing.
func TestAStreamIsThrottledAtTheLimitsOnSubscriptions(t *testing.T) {
	var hub *watch.Hub
	withClients(t, func(c *apitest.Config) {
		hub = watch.NewHub(watch.Config{MaxSubscriptions: 1})
		c.Hub = hub
	}, func(c *testClients) {
		defer hub.Close()
		hub.Publish(c.state())
		free := c.overfillPool(limits.StreamPaths)
		c.do(modest, "GET /v1/watch?path=/a&path=/b").fails(429, wire.Throttled)
		free()
		widest := c.flood(modest, 1, "GET /v1/watch?"+strings.Repeat("&path=/a", httpapi.MaxWatchPaths))[0]
		if widest.finished() {
			c.t.Fatalf("the only stream ended with %s, want it to stay open", widest.Body)
		}
		c.do(modest, "GET /v1/watch/a").fails(429, wire.Throttled)
	})
}

// A stream that had to wait for its position ends without events if that position turns out to be another cluster's.
func TestAWaitingStreamOfAnotherLineageEndsCleanly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		w.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
		c := w.watch("/v1/watch/a?since=1", "Holt-Lineage: ff")
		time.Sleep(20 * time.Second)
		w.do("create /a")
		c.wantStreamEnd()
		if len(c.reader.comments) != 2 {
			t.Errorf("the comments are %q, want one at the start and one as a heartbeat", c.reader.comments)
		}
	})
}

// rationedReader shuts down once it has used up its linearizable reads, so that a busy loop ends even in virtual time.
type rationedReader struct {
	service.Reader
	left int
}

func (r *rationedReader) Linearizable(ctx context.Context) (*znode.State, error) {
	r.left--
	if r.left < 0 {
		return nil, command.ErrShuttingDown
	}
	return r.Reader.Linearizable(ctx)
}

// An EventSource waits on a member of another cluster without keeping it busy, and opens once the member has recovered.
func TestAWaitingStreamPausesBetweenAttempts(t *testing.T) {
	const maxAttempts = 100
	withClients(t, func(c *apitest.Config) { c.Reader = &rationedReader{c.Reader, maxAttempts} }, func(c *testClients) {
		c.Fail(apitest.Faults{State: command.ErrOtherCluster, Linearizable: command.ErrOtherCluster})
		stream := c.begin(modest, "GET /v1/watch\nAccept: text/event-stream\nSec-Fetch-Mode: cors", nil)
		time.Sleep(time.Second)
		c.Fail(apitest.Faults{})
		time.Sleep(time.Second)
		synctest.Wait()
		if got := summarizeStream(stream); got != "open" {
			c.t.Errorf("the stream sent %q, want it to open within %d attempts", stream.Body, maxAttempts)
		}
	})
}

// A client such as curl must not take the end of a stream for the change that it awaits with once=true.
func TestAStreamWithOnceIsBrokenOffBeforeItsChange(t *testing.T) {
	for name, end := range map[string]func(*httpapi.API){
		"shutdown": (*httpapi.API).EndStreams,
		"lifetime": func(*httpapi.API) { time.Sleep(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newStreamServer(t, newPipes(), func(c *apitest.Config) { c.StreamLife = 10 * time.Second })
				id, _, _ := w.openSession(1)
				streams := map[*watcher]error{
					w.watch("/v1/watch/a?once=true"):   io.ErrUnexpectedEOF,
					w.watch(events(id) + "?once=true"): io.ErrUnexpectedEOF,
					w.watch("/v1/watch/a"):             io.EOF,
				}
				synctest.Wait()
				end(w.api)
				for stream, want := range streams {
					for range stream.events {
					}
					if !errors.Is(stream.err, want) {
						t.Errorf("the stream %s ended with %v, want %v", stream.res.Request.URL, stream.err, want)
					}
				}
			})
		})
	}
}

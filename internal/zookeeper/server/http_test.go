package server

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// httpClient sends requests to an HTTP API on the same service as a member's ZooKeeper port.
type httpClient struct {
	t       *testing.T
	handler http.Handler
	session string
}

func (c *testCluster) httpClient(member int) *httpClient {
	status := apitest.NewNode() // It only names the member.
	c.t.Cleanup(status.Close)
	m := c.members[member]
	api := must(httpapi.New(httpapi.Config{Service: m.service, Cluster: status, Logger: slog.New(slog.DiscardHandler), Connections: m.server.Connection}))
	return &httpClient{t: c.t, handler: api.Handler()}
}

// do sends a request, decodes a successful response into result unless that is nil, and returns the status.
func (h *httpClient) do(method, target string, result any) int {
	r, w := httptest.NewRequestWithContext(h.t.Context(), method, "http://localhost"+target, nil), httptest.NewRecorder()
	if h.session != "" {
		r.Header.Set("Holt-Session", h.session)
	}
	h.handler.ServeHTTP(w, r)
	if result != nil && w.Code < 300 {
		want(h.t, "decoding "+target, json.Unmarshal(w.Body.Bytes(), result), nil)
	}
	return w.Code
}

// An HTTP client that queues for a lock between two ZooKeeper clients gets it after the first and before the second. The
// ZooKeeper clients imitate Curator and kazoo, which sort the lock's children by the text after a marker such as "lock-" and
// watch their predecessor.
func TestZooKeeperAndHTTPClientsShareALockQueue(t *testing.T) {
	for library, style := range map[string]struct{ prefix, mark, query string }{
		"Curator": {"_c_5d0b8a3e-7c1f-4e55-9a0c-1b2f3d4e5f60-lock-", "lock-", ""},
		"kazoo":   {"f3b1c2d4e5a64789b0c1d2e3f4a5b6c7__lock__", "__lock__", "&prefix=__lock__"},
	} {
		t.Run(library, func(t *testing.T) {
			withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
				first, last, web := cluster.connect(0), cluster.connect(1), cluster.httpClient(2)
				first.ok(opCreateContainer, "/lock", nil, openACL, znode.Container)
				held := first.ok(create("/lock/"+style.prefix, znode.EphemeralSequential)).Text()

				var opened wire.SessionOpened
				web.do("POST", "/v1/sessions", &opened)
				web.session = opened.ID
				acquired := make(chan int, 1)
				first.ok(watching(opGetChildren, "/lock"))
				go func() { acquired <- web.do("POST", "/v1/locks/lock?wait=20s"+style.query, nil) }()
				first.wantNextEvent("NodeChildrenChanged /lock")

				own := last.ok(create("/lock/"+style.prefix, znode.EphemeralSequential)).Text()
				queue := strings.Fields(last.ok(opGetChildren, "/lock", false).names())
				slices.SortFunc(queue, func(a, b string) int {
					return strings.Compare(a[strings.LastIndex(a, style.mark):], b[strings.LastIndex(b, style.mark):])
				})
				if len(queue) != 3 || "/lock/"+queue[0] != held || "/lock/"+queue[2] != own {
					t.Fatalf("the queue is %q, want the first ZooKeeper client, the HTTP client and the last ZooKeeper client", queue)
				}
				last.ok(watching(opGetData, "/lock/"+queue[1]))
				synctest.Wait()
				want(t, "HTTP responses while the first client holds the lock", len(acquired), 0)

				first.ok(del(held))
				want(t, "status of the HTTP lock", <-acquired, http.StatusOK)
				last.wantEvents()
				want(t, "first digit of the status of the release", web.do("DELETE", "/v1/locks/lock", nil)/100, 2)
				last.wantEvents("NodeDeleted /lock/" + queue[1])
				want(t, "status while the last client holds the lock", web.do("POST", "/v1/locks/lock?wait=0s"+style.query, nil), http.StatusLocked)
			})
		})
	}
}

// Every member's HTTP API lists a ZooKeeper session with its name and address, but only the member that it is connected
// to adds the connection and its number of watches. The session's list of watches omits a znode that the HTTP caller
// may not read.
func TestHTTPListsSessionsWithTheirConnectionsAndWatches(t *testing.T) {
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(auth("bob:pw"))
		c.ok(opCreate, "/hidden", "", creatorACL, 0)
		c.ok(watching(opGetData, "/hidden"))
		c.ok(watching(opGetChildren, "/"))
		c.ok(opAddWatch, "/a", 1)

		var here, elsewhere wire.Sessions
		cluster.httpClient(0).do("GET", "/v1/sessions", &here)
		cluster.httpClient(1).do("GET", "/v1/sessions?consistency=linearizable", &elsewhere)
		if row := elsewhere.Sessions[0]; row.Name != "zookeeper" || row.From != "192.0.2.1" || row.Connection != nil {
			t.Errorf("another member lists %+v, want the name zookeeper, the client's address and no connection", row)
		}
		if got := here.Sessions[0].Connection; got == nil || got.Protocol != "zookeeper" || got.Address != "192.0.2.1:0" || got.Watches != 3 {
			t.Errorf("the session's member lists the connection %+v, want a ZooKeeper connection from 192.0.2.1 with 3 watches", got)
		}
		var session wire.Session
		cluster.httpClient(0).do("GET", "/v1/sessions/"+znode.Owner(c.session).String(), &session)
		if visible := []wire.Watch{{Path: "/", Mode: "children"}, {Path: "/a", Mode: "persistent_recursive"}}; !slices.Equal(session.Watches, visible) {
			t.Errorf("the watches are %v, want %v", session.Watches, visible)
		}
	})
}

package ui

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// The Stat tab shows the quota that covers a znode. The Cluster view shows the size of the state, all quotas and the
// number of sessions per client address. Ending a client's sessions by name leaves its other session alive.
func TestClientsAndQuotas(t *testing.T) {
	t.Parallel()
	m := serve(t, harness.Env{"HOLT_QUOTA_BYTES": "67108864"})
	put(t, m, "/app/config", "12345")
	send(t, m, "", "PUT", "/v1/quotas/app", `{"count":10,"bytes":2048,"hard":true}`)
	send(t, m, "", "PUT", "/v1/quotas/other", `{"count":5}`)
	for range 3 {
		send(t, m, "", "POST", "/v1/sessions?name=leaky&timeout=10m", "")
	}
	holdEphemerals(t, m, "/app/worker")

	p := chromium.Open(t, m.URL+"/ui/#/tree/app/config?tab=stat", Options{})
	p.Within("table", "Quotas").See("/app", "3 of 10", "5 bytes of 2 KiB", "hard")
	p.Within("table", "Quotas").NotSee("/other")
	p.AxeInBoth("the quota of a znode")
	p.Click("link", "Cluster")
	p.See("Size of the state:", "of 64 MiB")
	p.Within("table", "Quotas").See("/app", "/other", "soft")
	p.Within("table", "Clients").Find("link", "4")
	p.AxeInBoth("the heaviest clients")
	p.Click("button", "End sessions of 127.")
	d := p.Within("dialog", "End sessions")
	d.Fill("Session name", "leaky")
	p.AxeInBoth("ending sessions")
	d.Click("button", "End sessions")
	p.See("3 sessions were ended.")
	p.Within("table", "Clients").Find("link", "1")
	if status := m.Status("/v1/znodes/app/worker"); status != http.StatusOK {
		t.Errorf("the ephemeral znode of a session with another name has the status %d, want 200", status)
	}
}

// The Sessions view shows a ZooKeeper client's watches, and recognises the lock entries of Curator and kazoo.
func TestAZooKeeperSession(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, harness.Env{"HOLT_ZOOKEEPER_ADDR": zktest.FreeAddrs(t, 1)[0]})
	put(t, m, "/config", "")
	put(t, m, "/lock", "")
	zktest.AwaitServing(t, m)
	conn := zktest.Connect(t, time.Minute, zktest.Addr(m))
	if _, _, _, err := conn.GetW("/config"); err != nil {
		t.Fatal(err)
	}
	for _, prefix := range []string{"/lock/_c_f0-__WRIT__", "/lock/a1__lock__"} {
		if _, err := conn.Create(prefix, nil, zk.FlagEphemeral|zk.FlagSequence, zk.WorldACL(zk.PermAll)); err != nil {
			t.Fatal(err)
		}
	}
	p := chromium.Open(t, m.URL+"/ui/#/sessions", Options{})
	sessions := p.Within("table", "Sessions")
	sessions.See("zookeeper on this member, 1 watch")
	sessions.Click("link", fmt.Sprint("s", conn.SessionID()))
	p.See(fmt.Sprintf("ID as %#x.", conn.SessionID()), "The client connected to member a", "1 held lock", "1 awaited lock", "/config data")
	p.AxeInBoth("a ZooKeeper session")
	p.Go(m.URL + "/ui/#/tree/lock?tab=lock")
	p.See("1 holding, 1 waiting.")
}

// A browser repeats a request whose connection has dropped, and the second one finds no session to end.
func TestARepeatedRequestDoesNotReportThatNoSessionWasEnded(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	send(t, m, "", "POST", "/v1/sessions?timeout=10m", "")
	b := startProxy(t, m)
	b.intercept(func(_ http.ResponseWriter, r *http.Request, next http.Handler) bool {
		if r.Method == http.MethodDelete {
			next.ServeHTTP(httptest.NewRecorder(), r)
		}
		return false
	})
	p := chromium.Open(t, b.URL+"/ui/#/cluster", Options{})
	p.Click("button", "End sessions of 127.")
	p.Within("dialog", "End sessions").Click("button", "End sessions")
	p.See("No matching session is left.")
	p.NotSee("0 sessions were ended")
}

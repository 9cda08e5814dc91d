package httpapi_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/raftfsm/command"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// expiringSessions reports that every lease ends at one fixed time.
type expiringSessions struct {
	service.Sessions
	end time.Time
}

func (s expiringSessions) shorten(leases []command.Lease, err error) ([]command.Lease, error) {
	for i := range leases {
		leases[i].ExpiresIn = time.Until(s.end).Milliseconds()
	}
	return leases, err
}

func (s expiringSessions) Lookup(ctx context.Context, owners []znode.Owner) ([]command.Lease, error) {
	return s.shorten(s.Sessions.Lookup(ctx, owners))
}

func (s expiringSessions) Keepalive(ctx context.Context, keys []znode.SessionKey) ([]command.Lease, error) {
	return s.shorten(s.Sessions.Keepalive(ctx, keys))
}

func (s expiringSessions) KeepaliveWithin(ctx context.Context, keys []znode.SessionKey, delay time.Duration, timeUp <-chan struct{}) ([]command.Lease, error) {
	return s.shorten(s.Sessions.KeepaliveWithin(ctx, keys, delay, timeUp))
}

// The remaining time of a lease is measured after the response has waited for the session's events, and the next
// keepalive is due before the lease ends.
func TestSessionRoutesDoNotOverstateALease(t *testing.T) {
	for request, want := range map[string]string{
		"GET /v1/sessions":               `"expires_in_ms":1,`,
		"GET /v1/sessions/s1":            `"expires_in_ms":1,`,
		"POST /v1/sessions/ID/keepalive": `"expires_in_ms":3001,"next_keepalive_ms":1`,
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newStreamServer(t, newPipes(), func(c *apitest.Config) {
				c.Sessions = expiringSessions{c.Sessions, time.Now().Add(3001 * time.Millisecond)}
			})
			session, key, owner := w.openSession(1)
			w.run(&key, znode.AddWatchOp(znode.Root, znode.PersistentRecursive))
			w.do("create /a")
			stuck, err := w.Hub.Subscribe(watch.Filter{Session: owner}, 0)
			if err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(3*time.Second, stuck.Close)
			res := w.sendRequest(t.Context(), strings.Replace(request, "ID", session, 1), "Holt-Session: "+session)
			defer res.Body.Close()
			if body, _ := io.ReadAll(res.Body); !strings.Contains(string(body), want) {
				t.Errorf("%s: got %s, want %s in it", request, body, want)
			}
		})
	}
}

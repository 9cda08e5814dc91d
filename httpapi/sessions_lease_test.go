package httpapi_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/command"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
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

// A session's lease ends in 3,001 ms, and an unsent event delays its reads by three seconds. Reads of the session then
// report the 1 ms that remains. A keepalive is not delayed, so it reports 3,001 ms, and it asks for the next keepalive
// within half of that time.
func TestSessionRoutesDoNotOverstateALease(t *testing.T) {
	for request, wantMs := range map[string]int64{
		"GET /v1/sessions":               1,
		"GET /v1/sessions/s1":            1,
		"POST /v1/sessions/ID/keepalive": 3001,
	} {
		synctest.Test(t, func(t *testing.T) {
			end := time.Now().Add(3001 * time.Millisecond)
			w := newStreamServer(t, newPipes(), func(c *apitest.Config) { c.Sessions = expiringSessions{c.Sessions, end} })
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
			body, err := io.ReadAll(res.Body)
			if err != nil {
				t.Fatalf("reading the response to %s failed: %v, want a complete body", request, err)
			}
			got := read[struct {
				wire.Kept
				Sessions []wire.Kept
			}](testResponse{t, request, res.StatusCode, res.Header, string(body)}.is(200))
			lease := got.Kept
			if len(got.Sessions) > 0 {
				lease = got.Sessions[0]
			}
			if remaining := time.Until(end).Milliseconds(); lease.ExpiresInMs != wantMs || remaining != wantMs {
				t.Errorf("%s reported expires_in_ms %d when %d ms remained, want %d for both", request, lease.ExpiresInMs, remaining, wantMs)
			}
			if next := lease.NextKeepaliveMs; strings.HasSuffix(request, "/keepalive") && (next < 1 || next > wantMs/2) {
				t.Errorf("%s reported next_keepalive_ms %d, want 1 to %d", request, next, wantMs/2)
			}
		})
	}
}

package process

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/tests/harness"
)

// httpSession is a session that is used over plain HTTP, without the Go client. It is not renewed automatically.
type httpSession struct {
	ID        string
	Owner     string
	TimeoutMs int64 `json:"timeout_ms"`

	c *harness.Cluster

	mu       sync.Mutex // guards the fields below
	renewed  time.Time  // when the last acknowledged renewal was sent
	failure  string     // the response that permanently refused a renewal
	failedAt time.Time
	acks     int
	slowest  time.Duration // the longest interval between two acknowledged renewals
	late     time.Duration // the most by which this process overslept a pause between renewals
}

func (l *httpSession) timeout() time.Duration { return time.Duration(l.TimeoutMs) * time.Millisecond }

// sessionClient has a short timeout, so that a session does not expire while a request waits for a frozen member.
var sessionClient = &http.Client{Timeout: 500 * time.Millisecond, Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// send sends a request with sessionClient, and returns the status and body. Without a response, it returns 0 and the
// error text.
func send(ctx context.Context, method, url, session, body string) (int, string) {
	return sendBy(ctx, sessionClient, method, url, session, "", body)
}

// sendOnce is like send, but for a healthy member and a caller that does not retry. Its timeout allows for a slow
// machine.
func sendOnce(t *testing.T, method, url, session, body string) (int, string) {
	ctx, cancel := context.WithTimeout(t.Context(), harness.SettleTime)
	defer cancel()
	return sendBy(ctx, http.DefaultClient, method, url, session, "", body)
}

func sendBy(ctx context.Context, c *http.Client, method, url, session, key, body string) (int, string) {
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewBufferString(body))
	if err != nil {
		return 0, err.Error()
	}
	if session != "" {
		request.Header.Set("Holt-Session", session)
	}
	if key != "" {
		request.Header.Set("Idempotency-Key", key)
	}
	res, err := c.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(b)
}

// retryUntilStatus sends a request to each member in turn until one returns the status want, and returns the body.
// Requests that are unsafe to repeat carry an idempotency key.
func retryUntilStatus(t *testing.T, c *harness.Cluster, want int, method, target, session, body string) string {
	t.Helper()
	var status int
	var response string
	i := rand.IntN(len(c.Members))
	key := ""
	if method != http.MethodGet && !strings.HasSuffix(target, "/watches") {
		key = fmt.Sprintf("%s-%d", t.Name(), rand.Uint64())
	}
	attempt := *sessionClient
	harness.EventuallyObserved(t, harness.SettleTime, fmt.Sprintf("%s %s returns %d", method, target, want), func() (any, bool) {
		sent := time.Now()
		status, response = sendBy(t.Context(), &attempt, method, c.Members[i%len(c.Members)].URL+target, session, key, body)
		if time.Since(sent) >= attempt.Timeout { // The member may be slow rather than frozen.
			attempt.Timeout += attempt.Timeout / 4
		}
		i++
		return fmt.Sprintf("%d %s", status, response), status == want
	})
	return response
}

// openHTTPSession opens a session. Unless ephemeral is empty, it also creates an ephemeral znode at that path.
func openHTTPSession(t *testing.T, c *harness.Cluster, timeout time.Duration, ephemeral string) *httpSession {
	t.Helper()
	l := &httpSession{c: c, renewed: time.Now()}
	response := retryUntilStatus(t, c, http.StatusCreated, http.MethodPost, "/v1/sessions?timeout="+timeout.String(), "", "")
	if err := json.Unmarshal([]byte(response), l); err != nil || l.ID == "" || l.timeout() != timeout {
		t.Fatalf("opening a session with the timeout %v returned no ID or another timeout (decoding error: %v): %s", timeout, err, response)
	}
	if ephemeral == "" {
		return l
	}
	l.renewed = time.Now()
	// 409 counts as success, because an earlier attempt whose response was lost may have created the znode.
	var created bool
	harness.EventuallyObserved(t, harness.SettleTime, ephemeral+" exists", func() (any, bool) {
		m := c.Members[rand.IntN(len(c.Members))]
		status, response := send(t.Context(), http.MethodPost, m.URL+"/v1/znodes"+ephemeral+"?mode=ephemeral", l.ID, "")
		created = status == http.StatusCreated || status == http.StatusConflict
		if status == http.StatusGone {
			t.Fatalf("the new session expired before its ephemeral znode was created: %s", response)
		}
		return fmt.Sprintf("%d %s", status, response), created
	})
	return l
}

// keepRenewing renews the session through random members until ctx is canceled or a renewal is permanently refused. After
// a transient failure, it tries the next member.
func (l *httpSession) keepRenewing(ctx context.Context) {
	member := rand.IntN(len(l.c.Members))
	for ctx.Err() == nil && l.renewalFailure() == "" {
		pause := l.timeout() / 6
		if l.renew(ctx, l.c.Members[member].URL) {
			member = rand.IntN(len(l.c.Members))
		} else {
			pause /= 10
			member = (member + 1) % len(l.c.Members)
		}
		due := time.Now().Add(pause)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
		l.mu.Lock()
		l.late = max(l.late, time.Since(due))
		l.mu.Unlock()
	}
}

// renew sends a keepalive to one member and reports whether it succeeded.
func (l *httpSession) renew(ctx context.Context, url string) bool {
	sent := time.Now()
	var status int
	var response string
	if rand.IntN(4) == 0 { // Sometimes use a batch that also contains an unknown session.
		status, response = send(ctx, http.MethodPost, url+"/v1/keepalive", "", fmt.Sprintf("[%q,%q]", unknownSessionID, l.ID))
		if status == http.StatusOK {
			var each []struct {
				Code   string
				Reason string
			}
			if err := json.Unmarshal([]byte(response), &each); err != nil || len(each) != 2 || each[0].Code != "session_expired" {
				status = http.StatusTeapot
			} else if each[1].Code == "session_expired" {
				status, response = http.StatusGone, each[1].Reason
			}
		}
	} else {
		status, response = send(ctx, http.MethodPost, url+"/v1/sessions/"+l.ID+"/keepalive", "", "")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch status {
	case http.StatusOK:
		l.slowest = max(l.slowest, sent.Sub(l.renewed))
		l.renewed = sent
		l.acks++
	case http.StatusGone, http.StatusTeapot, http.StatusBadRequest, http.StatusNotFound:
		l.failure, l.failedAt = fmt.Sprintf("%d %s", status, response), time.Now()
	}
	return status == http.StatusOK
}

// unknownSessionID is a well-formed ID that no session has.
const unknownSessionID = "00000000000000000000000000000000"

func (l *httpSession) renewalFailure() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failure
}

// sessionGroup is a set of sessions that are renewed in the background.
type sessionGroup struct {
	t        *testing.T
	sessions []*httpSession
	stop     context.CancelFunc
	wg       sync.WaitGroup
}

// keepAlive opens n sessions, each with an ephemeral child of parent, and keeps renewing them.
func keepAlive(t *testing.T, c *harness.Cluster, n int, timeout time.Duration, parent string) *sessionGroup {
	t.Helper()
	f := &sessionGroup{t: t}
	ctx, stop := context.WithCancel(context.Background())
	f.stop = stop
	t.Cleanup(f.end)
	for i := range n {
		l := openHTTPSession(t, c, timeout, fmt.Sprintf("%s/%d", parent, i))
		f.sessions = append(f.sessions, l)
		f.wg.Go(func() { l.keepRenewing(ctx) })
	}
	return f
}

// end stops the renewals.
func (f *sessionGroup) end() {
	f.stop()
	f.wg.Wait()
}

// expire stops the renewals and waits until the sessions' ephemeral znodes are deleted, so that no expiry changes the
// tree later.
func (f *sessionGroup) expire(parent string) {
	f.t.Helper()
	f.end()
	awaitNoChildren(f.t, f.sessions[0].c, parent, harness.SettleTime)
}

// checkAlive checks that no renewal was refused and that each session still owns its ephemeral znode.
func (f *sessionGroup) checkAlive(parent string) {
	f.t.Helper()
	var acks int
	var slowest, late time.Duration
	for i, l := range f.sessions {
		if failure := l.renewalFailure(); failure != "" {
			f.t.Errorf("session %s should be alive, but a renewal %v after the last successful one returned %s",
				l.Owner, l.failedAt.Sub(l.renewed), failure)
			continue
		}
		var stat struct {
			Stat struct {
				Owner string `json:"ephemeral_owner"`
			}
		}
		path := fmt.Sprintf("%s/%d", parent, i)
		response := retryUntilStatus(f.t, l.c, http.StatusOK, http.MethodGet, "/v1/znodes"+path+"?format=json&consistency=linearizable", "", "")
		if err := json.Unmarshal([]byte(response), &stat); err != nil || stat.Stat.Owner != l.Owner {
			f.t.Errorf("%s is not owned by session %s: %s", path, l.Owner, response)
		}
		l.mu.Lock()
		acks += l.acks
		slowest, late = max(slowest, l.slowest), max(late, l.late)
		l.mu.Unlock()
	}
	f.t.Logf("%d sessions of %v are alive after %d renewals, at most %v apart; the test itself woke up to %v late", len(f.sessions),
		f.sessions[0].timeout(), acks, slowest.Round(time.Millisecond), late.Round(time.Millisecond))
}

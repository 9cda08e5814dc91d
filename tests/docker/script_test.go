package docker

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"holt/tests/harness"
)

const (
	// writers is the number of concurrent writers, spread evenly over the members. Each sleeps for writePause between
	// writes.
	writers    = 6
	writePause = 50 * time.Millisecond
	// failBackEvery is the number of writes after which a writer returns to its preferred member.
	failBackEvery = 60
	// attemptTimeout is how long to wait for one member before trying the next.
	attemptTimeout = time.Second
	// sessionTimeout is the timeout of the workload's session.
	sessionTimeout = 10 * time.Second
)

// workload imitates an application that writes, reads, keeps a session alive and follows streams. If a member does not
// respond, it retries on the next one with the same idempotency key.
type workload struct {
	t         *testing.T
	root      string // the root of the workload's subtree
	c         *harness.Cluster
	http      *http.Client
	stop      context.CancelFunc
	wg        sync.WaitGroup
	sessionID string

	streams []*harness.Follower

	mu      sync.Mutex // guards the fields below
	created []znode
	lastAck time.Time
	gap     time.Duration // the longest time without an acknowledged write since takeLongestGap was called
	counted int64
	renewed int
	reads   int
}

// znode records an acknowledged creation.
type znode struct {
	path, data string
	zxid       string
}

// response is a member's HTTP response.
type response struct {
	status int
	header http.Header
	body   []byte
}

// startWorkload starts a workload under the path at, which must not exist yet.
func startWorkload(t *testing.T, c *harness.Cluster, at string) *workload {
	t.Helper()
	start := c.Zxid()
	transport := &http.Transport{MaxIdleConnsPerHost: 2 * writers}
	t.Cleanup(transport.CloseIdleConnections)
	ctx, stop := context.WithCancel(context.Background())
	s := &workload{t: t, root: at, c: c, http: &http.Client{Transport: transport}, stop: stop, lastAck: time.Now()}
	t.Cleanup(s.end)
	s.keyedWrite(ctx, nil, http.StatusCreated, http.MethodPut, "/v1/znodes"+at, nil, "")
	s.keyedWrite(ctx, nil, http.StatusCreated, http.MethodPut, "/v1/znodes"+at+"/log", nil, "")
	s.keyedWrite(ctx, nil, http.StatusCreated, http.MethodPut, "/v1/znodes"+at+"/count", nil, "0")
	var opened struct{ ID string }
	if err := json.Unmarshal(s.keyedWrite(ctx, nil, http.StatusCreated, http.MethodPost, "/v1/sessions?timeout="+sessionTimeout.String(), nil, "").body,
		&opened); err != nil {
		t.Fatal(err)
	}
	s.sessionID = opened.ID
	s.wg.Go(func() { s.renew(ctx) })
	s.keyedWrite(ctx, nil, http.StatusCreated, http.MethodPost, "/v1/znodes"+at+"/alive?mode=ephemeral", http.Header{"Holt-Session": {s.sessionID}}, "")
	for i := range c.Members {
		s.streams = append(s.streams, c.Follow(i, fmt.Sprintf("/v1/watch%s/log?recursive=true&since=%d", at, start)).Open())
	}
	for i := range writers {
		s.wg.Go(func() { s.write(ctx, i) })
	}
	s.wg.Go(func() { s.count(ctx) })
	s.wg.Go(func() { s.read(ctx) })
	return s
}

// end stops everything except the streams.
func (s *workload) end() {
	s.stop()
	s.wg.Wait()
}

// attempt sends a request to one member.
func (s *workload) attempt(ctx context.Context, m *harness.Member, method, target string, header http.Header, body string) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, m.URL+target, bytes.NewBufferString(body))
	if err != nil {
		return response{}, err
	}
	if header != nil {
		req.Header = header.Clone()
	}
	res, err := s.http.Do(req)
	if err != nil {
		return response{}, err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	return response{res.StatusCode, res.Header, b}, err
}

// keyedWrite is like retry, but all attempts carry one idempotency key, so the write is applied once.
func (s *workload) keyedWrite(ctx context.Context, at *int, want int, method, target string, header http.Header, body string) response {
	h := header.Clone()
	if h == nil {
		h = http.Header{}
	}
	h.Set("Idempotency-Key", rand.Text())
	return s.retry(ctx, at, want, method, target, h, body)
}

// retry sends a request to each member in turn until it gets a definite response, which must have the status want. It
// starts at the index *at, or at a random one if at is nil, and leaves the responding member's index there. It returns
// the zero response if ctx is canceled first.
func (s *workload) retry(ctx context.Context, at *int, want int, method, target string, header http.Header, body string) response {
	var last string
	deadline := time.Now().Add(harness.SettleTime)
	if at == nil {
		at = new(int)
		*at = mathrand.IntN(len(s.c.Members))
	}
	for ; ctx.Err() == nil; *at = (*at + 1) % len(s.c.Members) {
		a, err := s.attempt(ctx, s.c.Members[*at], method, target, header, body)
		if err == nil && a.status < http.StatusInternalServerError && a.status != http.StatusTooManyRequests {
			if a.status != want {
				s.t.Errorf("%s %s returned %d %s, want %d", method, target, a.status, a.body, want)
			}
			return a
		}
		last = fmt.Sprintf("%d %s %v", a.status, a.body, err)
		if time.Now().After(deadline) {
			s.t.Errorf("%s %s got no definite response within %v; the last status, body and error were %s", method, target, harness.SettleTime, last)
			return response{}
		}
		sleep(ctx, writePause)
	}
	return response{}
}

// sleep waits for pause. It returns false if ctx is canceled first.
func sleep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(pause):
		return true
	}
}

// acked records the time of an acknowledged write. The caller must hold s.mu.
func (s *workload) acked() {
	now := time.Now()
	s.gap = max(s.gap, now.Sub(s.lastAck))
	s.lastAck = now
}

// write creates sequential znodes with unique data. The writers return to their preferred members at different times, so
// they never all wait for a faulty one. A gap in the writes therefore measures the cluster and not the clients.
func (s *workload) write(ctx context.Context, writer int) {
	at := 0
	for n := 0; sleep(ctx, writePause); n++ {
		if n%failBackEvery == writer*failBackEvery/writers || n == 0 {
			at = writer % len(s.c.Members)
		}
		data := fmt.Sprintf("%d of writer %d", n, writer)
		a := s.keyedWrite(ctx, &at, http.StatusCreated, http.MethodPost, "/v1/znodes"+s.root+"/log/n-?mode=persistent_sequential", nil, data)
		var created struct{ Path string }
		if a.status == 0 || json.Unmarshal(a.body, &created) != nil {
			return
		}
		s.mu.Lock()
		s.created = append(s.created, znode{created.Path, data, a.header.Get("Holt-Zxid")})
		s.acked()
		s.mu.Unlock()
	}
}

// count increments a znode with compare-and-swap. It is the only writer of that znode, so every increment must succeed.
func (s *workload) count(ctx context.Context) {
	for n := int64(0); sleep(ctx, 5*writePause); n++ {
		tag := http.Header{"If-Match": {strconv.FormatInt(n, 10)}}
		if a := s.keyedWrite(ctx, nil, http.StatusOK, http.MethodPut, "/v1/znodes"+s.root+"/count", tag, strconv.FormatInt(n+1, 10)); a.status != http.StatusOK {
			return
		}
		s.mu.Lock()
		s.counted = n + 1
		s.mu.Unlock()
	}
}

// read reads recently acknowledged znodes from random members and checks their data.
func (s *workload) read(ctx context.Context) {
	for sleep(ctx, writePause) {
		s.mu.Lock()
		var z znode
		if len(s.created) > 0 {
			z = s.created[len(s.created)-1-mathrand.IntN(min(len(s.created), 10))]
		}
		s.mu.Unlock()
		if z.path == "" {
			continue
		}
		a := s.retry(ctx, nil, http.StatusOK, http.MethodGet, "/v1/znodes"+z.path, http.Header{"Holt-Zxid": {z.zxid}}, "")
		if a.status == http.StatusOK && string(a.body) != z.data {
			s.t.Errorf("%s was acknowledged with %q, but a read returned %q", z.path, z.data, a.body)
		}
		s.mu.Lock()
		s.reads++
		s.mu.Unlock()
	}
}

// renew keeps the session alive.
func (s *workload) renew(ctx context.Context) {
	for sleep(ctx, sessionTimeout/10) {
		if a := s.retry(ctx, nil, http.StatusOK, http.MethodPost, "/v1/sessions/"+s.sessionID+"/keepalive", nil, ""); a.status == http.StatusOK {
			s.mu.Lock()
			s.renewed++
			s.mu.Unlock()
		}
	}
}

// awaitWrites waits until n more writes are acknowledged.
func (s *workload) awaitWrites(n int) {
	s.t.Helper()
	from := s.writes()
	harness.EventuallyObserved(s.t, harness.SettleTime, fmt.Sprintf("%d more writes are acknowledged", n), func() (any, bool) {
		added := s.writes() - from
		return added, added >= n || s.t.Failed()
	})
}

func (s *workload) writes() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.created)
}

// takeLongestGap returns the longest time without an acknowledged write since the last call.
func (s *workload) takeLongestGap() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	gap := s.gap
	s.gap = 0
	return gap
}

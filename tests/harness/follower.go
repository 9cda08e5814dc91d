package harness

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"time"
)

const (
	// idleTimeout is how long a Follower waits without receiving data before it considers the member dead and reconnects.
	idleTimeout = 3 * time.Second
	// backOff is the delay before a Follower reconnects.
	backOff = 100 * time.Millisecond
)

// Follower is a client of one watch that records everything it receives. Whenever its stream ends, it reconnects to a
// random member and sends Last-Event-ID, like a browser's EventSource that knows every member.
type Follower struct {
	Target string // path and query

	t      testing.TB
	c      *Cluster
	hold   time.Duration // time after which to disconnect even from a healthy member; 0 means never
	cancel context.CancelFunc
	done   chan struct{}

	mu    sync.Mutex // guards conns
	conns []Connection
}

// Connection records the result of one request for the stream.
type Connection struct {
	Member   string
	LastID   string    // Last-Event-ID header of the request, or "" if none was sent
	Begun    time.Time // time of the request
	Status   int       // HTTP status, or 0 if there was no response
	Problem  string    // response body if the status was not 200
	Messages []Received
	Retry    time.Duration // reconnection delay requested by the server
	InOrder  bool          // the server closed the stream between two messages
	Left     bool          // the Follower closed the stream
	Over     bool          // the connection has ended
}

// Received is a message and its arrival time.
type Received struct {
	Message
	At time.Time
}

// Follow starts following a watch on the member with index first. The Follower is stopped when the test ends.
func (c *Cluster) Follow(first int, target string) *Follower { return c.FollowMoving(first, target, 0) }

// FollowMoving is like Follow, but the Follower disconnects from each member after hold, even if the member is healthy.
func (c *Cluster) FollowMoving(first int, target string, hold time.Duration) *Follower {
	ctx, cancel := context.WithCancel(context.Background())
	f := &Follower{Target: target, t: c.t, c: c, hold: hold, cancel: cancel, done: make(chan struct{})}
	go f.run(ctx, first)
	c.t.Cleanup(f.Stop)
	return f
}

// Stop disconnects the Follower and waits for its goroutine to exit.
func (f *Follower) Stop() {
	f.cancel()
	<-f.done
}

// Connections returns a copy of the connections recorded so far.
func (f *Follower) Connections() []Connection {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := make([]Connection, len(f.conns))
	copy(out, f.conns)
	return out
}

// Messages returns the messages of all connections in the order they arrived.
func (f *Follower) Messages() []Received {
	var out []Received
	for _, c := range f.Connections() {
		out = append(out, c.Messages...)
	}
	return out
}

// Await waits for a message that satisfies the predicate and returns the first such message.
func (f *Follower) Await(within time.Duration, what string, matches func(Message) bool) Received {
	f.t.Helper()
	var found Received
	Eventually(f.t, within, fmt.Sprintf("%s on %s", what, f.Target), func() bool {
		for _, m := range f.Messages() {
			if matches(m.Message) {
				found = m
				return true
			}
		}
		return false
	})
	return found
}

// Open waits until the Follower has received an "open" event on any of its connections.
func (f *Follower) Open() *Follower {
	f.t.Helper()
	f.Await(SettleTime, "open", func(m Message) bool { return m.Event == "open" })
	return f
}

func (f *Follower) run(ctx context.Context, next int) {
	defer close(f.done)
	transport := &http.Transport{DisableKeepAlives: true}
	lastID := ""
	for ctx.Err() == nil {
		m := f.c.Members[next%len(f.c.Members)]
		lastID = f.connect(ctx, transport, m, lastID)
		next += 1 + rand.IntN(len(f.c.Members))
		select {
		case <-time.After(backOff):
		case <-ctx.Done():
		}
	}
}

// connect reads one stream until it ends and returns the last event ID.
func (f *Follower) connect(ctx context.Context, transport http.RoundTripper, m *Member, lastID string) string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if f.hold > 0 {
		defer time.AfterFunc(f.hold, cancel).Stop()
	}
	idleTimer := time.AfterFunc(idleTimeout, cancel)
	defer idleTimer.Stop()

	conn := f.begin(Connection{Member: m.Name, LastID: lastID, Begun: time.Now()})
	defer func() { f.update(conn, func(c *Connection) { c.Left, c.Over = ctx.Err() != nil, true }) }()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, m.URL+f.Target, nil)
	if err != nil {
		f.t.Errorf("creating the watch request: %v", err)
		return lastID
	}
	if lastID != "" {
		req.Header.Set("Last-Event-ID", lastID)
	}
	res, err := transport.RoundTrip(req)
	if err != nil {
		return lastID
	}
	defer res.Body.Close()
	f.update(conn, func(c *Connection) { c.Status = res.StatusCode })
	if res.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(res.Body, 1<<16))
		f.update(conn, func(c *Connection) { c.Problem = string(body) })
		return lastID
	}
	stream := NewEventStream(idleTimerReader{res.Body, idleTimer})
	stream.LastID, stream.id = lastID, lastID
	for {
		message, err := stream.Next()
		f.update(conn, func(c *Connection) {
			c.Retry = stream.Retry
			if err == nil {
				c.Messages = append(c.Messages, Received{message, time.Now()})
			}
			c.InOrder = stream.InOrder(err)
		})
		if err != nil {
			return stream.LastID
		}
	}
}

func (f *Follower) begin(c Connection) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.conns = append(f.conns, c)
	return len(f.conns) - 1
}

func (f *Follower) update(conn int, change func(*Connection)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.conns[conn])
}

// idleTimerReader is a reader that resets an idle timer whenever it reads data.
type idleTimerReader struct {
	r     io.Reader
	timer *time.Timer
}

func (a idleTimerReader) Read(p []byte) (int, error) {
	n, err := a.r.Read(p)
	if n > 0 {
		a.timer.Reset(idleTimeout)
	}
	return n, err
}

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

const (
	// keyedWriters is the number of clients that write with idempotency keys. It is small so that the stored outcomes
	// reach most of their final size early in the run.
	keyedWriters = 3
	// callTimeout is the timeout of a client call.
	callTimeout = 20 * time.Second
	// retryTimeout limits how long a write with an idempotency key is retried.
	retryTimeout = 2 * time.Minute
)

// worker describes one kind of client. The run starts the given number of them, and each calls work repeatedly with an
// average delay of pause between calls.
type worker struct {
	name  string
	count int
	pause time.Duration
	work  func(l *load, ctx context.Context, c *client.Client, index int) error
	large bool
}

// workers returns all kinds of client except the keyed writers. They write without idempotency keys, because stored
// outcomes accumulate for ten minutes and the keyed writers already produce enough of them.
func workers() []worker {
	return []worker{
		{name: "local reads", count: 4, pause: 20 * time.Millisecond, work: read(client.Local)},
		{name: "linearizable reads", count: 2, pause: 50 * time.Millisecond, work: read(client.Linearizable)},
		{name: "sessions", count: 4, pause: 200 * time.Millisecond, work: useSession},
		{name: "streams", count: 6, pause: 50 * time.Millisecond, work: stream},
		{name: "long polls", count: 6, pause: 10 * time.Millisecond, work: poll},
		{name: "trees", count: 1, pause: time.Second, work: tree, large: true},
		{name: "znodes with a TTL", count: 1, pause: 100 * time.Millisecond, work: shortLived},
		{name: "containers", count: 1, pause: 500 * time.Millisecond, work: container},
		{name: "pipelines", count: 1, pause: 500 * time.Millisecond, work: pipeline},
	}
}

// load runs all clients and counts their results.
type load struct {
	s            *standaloneTB
	c            *harness.Cluster
	clients      []*client.Client // one client per member, which tries that member first
	warm         time.Time        // end of the warm-up; until then, large workers do not pause
	keyedWriters []*keyedWriter
	wg           sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	done   map[string]int
	failed map[string]int // number of expected errors by code
}

func newLoad(s *standaloneTB, c *harness.Cluster, warm time.Time) *load {
	l := &load{s: s, c: c, warm: warm, done: map[string]int{}, failed: map[string]int{}}
	for i := range c.Members {
		cl, err := client.New(client.Config{Endpoints: c.URLs(i), Timeout: callTimeout})
		if err != nil {
			s.Fatal(err)
		}
		l.clients = append(l.clients, cl)
	}
	for _, p := range []string{"/scribes", "/visitors", "/trees", "/short", "/containers", "/pipes", "/pipes/one"} {
		if _, err := l.clients[0].Create(s.ctx, p, nil, client.Persistent); err != nil {
			s.Fatal(err)
		}
	}
	for k := range keyedWriters {
		w := &keyedWriter{l: l, path: fmt.Sprintf("/scribes/%d", k), key: fmt.Sprintf("soak-%d-%x", k, rand.Uint64())}
		if _, err := l.clients[0].Create(s.ctx, w.path, []byte("0"), client.Persistent); err != nil {
			s.Fatal(err)
		}
		l.keyedWriters = append(l.keyedWriters, w)
	}
	for _, c := range l.clients { // Otherwise a local read from a lagging member could miss the new znodes.
		c.Seen(l.clients[0].Zxid())
	}
	return l
}

// close closes the connections of all clients.
func (l *load) close() {
	for _, c := range l.clients {
		c.Close()
	}
}

// start runs all clients in the background until ctx is done.
func (l *load) start(ctx context.Context) {
	for _, w := range l.keyedWriters {
		l.wg.Go(func() { w.write(ctx) })
	}
	for _, w := range workers() {
		for index := range w.count {
			l.wg.Go(func() { l.repeat(ctx, w, index) })
		}
	}
}

func (l *load) repeat(ctx context.Context, w worker, index int) {
	for n := index; ctx.Err() == nil; n++ {
		err := w.work(l, ctx, l.clients[n%len(l.clients)].Keyless(), index)
		if ctx.Err() == nil {
			l.record(w.name, err)
		}
		if !w.large || time.Now().After(l.warm) {
			sleep(ctx, w.pause/2+rand.N(w.pause))
		}
	}
}

// sleep waits for d or until ctx is done.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// expectedErrors lists the errors that a client can expect while members are restarting.
var expectedErrors = []client.Code{client.Unreachable, client.NoLeader, client.Behind, client.ShuttingDown, client.OutcomeUnknown, client.Throttled}

// record counts the result of one operation. An unexpected error fails the run.
func (l *load) record(name string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch code := client.CodeOf(err); {
	case err == nil:
		l.done[name]++
	case slices.Contains(expectedErrors, code), errors.Is(err, context.DeadlineExceeded):
		l.failed[cmp.Or(string(code), "timed out")]++
	default:
		l.s.Errorf("one of the %s failed unexpectedly: %v", name, err)
	}
}

// String summarizes the completed and failed operations.
func (l *load) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var b strings.Builder
	b.WriteString("Completed:")
	for _, name := range slices.Sorted(maps.Keys(l.done)) {
		fmt.Fprintf(&b, " %d %s,", l.done[name], name)
	}
	retries := 0
	for _, w := range l.keyedWriters {
		retries += w.retries
	}
	fmt.Fprintf(&b, " and %d writes were retried. Failed:", retries)
	if len(l.failed) == 0 {
		b.WriteString(" nothing,")
	}
	for _, name := range slices.Sorted(maps.Keys(l.failed)) {
		fmt.Fprintf(&b, " %d %s,", l.failed[name], name)
	}
	return strings.TrimSuffix(b.String(), ",") + "."
}

// check verifies that the cluster reflects exactly the keyed writers' acknowledged writes and that every kind of worker
// succeeded at least once.
func (l *load) check() {
	for _, w := range l.keyedWriters {
		z, err := l.clients[0].Get(context.Background(), w.path, client.Linearizable)
		if err != nil {
			l.s.Errorf("reading %s at the end: %v", w.path, err)
			continue
		}
		if z.Stat.Version != int64(w.sets) || string(z.Data) != fmt.Sprint(w.sets) {
			l.s.Errorf("%s was set %d times, but holds %s at version %d", w.path, w.sets, z.Data, z.Stat.Version)
		}
		if w.sets == 0 {
			l.s.Errorf("%s was never set", w.path)
		}
	}
	for _, w := range workers() {
		if l.done[w.name] == 0 {
			l.s.Errorf("none of the %s succeeded", w.name)
		}
	}
}

// keyedWriter sets one znode repeatedly. It retries each write with the same idempotency key until the write is
// acknowledged, so each write must increase the version by exactly one.
type keyedWriter struct {
	l       *load
	path    string
	key     string
	sets    int
	retries int
}

func (w *keyedWriter) write(ctx context.Context) {
	for ctx.Err() == nil {
		if !w.set() {
			return
		}
		sleep(ctx, 100*time.Millisecond+rand.N(200*time.Millisecond))
	}
}

// set performs one write and reports whether it was acknowledged. It keeps retrying after the run has ended, because
// the outcome of the last write must be known too.
func (w *keyedWriter) set() bool {
	key := fmt.Sprint(w.key, "-", w.sets+1)
	for limit := time.Now().Add(retryTimeout); time.Now().Before(limit); w.retries++ {
		c := w.l.clients[rand.IntN(len(w.l.clients))]
		// Abandon some requests before the response can arrive, so that they are retried.
		within := callTimeout
		if rand.IntN(20) == 0 {
			within = rand.N(4 * time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(context.Background(), within)
		r, err := c.Keyed(key).Put(ctx, w.path, []byte(fmt.Sprint(w.sets+1)), client.Exists())
		cancel()
		if err != nil {
			code := client.CodeOf(err)
			if slices.Contains(expectedErrors, code) || errors.Is(err, context.DeadlineExceeded) {
				continue
			}
			w.l.s.Errorf("write %d of %s failed: %v", w.sets+1, w.path, err)
			return false
		}
		if w.sets++; r.Stat.Version != int64(w.sets) {
			w.l.s.Errorf("write %d of %s resulted in version %d, want one version per write", w.sets, w.path, r.Stat.Version)
		}
		w.l.record("keyed writes", nil)
		return true
	}
	w.l.s.Errorf("write %d of %s had no response within %v", w.sets+1, w.path, retryTimeout)
	return false
}

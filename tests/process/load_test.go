package process

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// load writes to a cluster through all members, and records the acknowledged writes.
type load struct {
	t       *testing.T
	c       *harness.Cluster
	stop    context.CancelFunc
	wg      sync.WaitGroup
	acks    atomic.Int64 // acknowledged writes of all writers
	slowest atomic.Int64 // the longest an acknowledged write took, in ns
	began   time.Time

	mu       sync.Mutex // guards the fields below
	created  map[string]string
	counters []*counter
	unknown  int
	refused  []error // errors of writes that were definitely not applied, after all retries
}

// counter is a znode that one writer increments with compare-and-swap. Its data always equals its version.
type counter struct {
	path    string
	acked   int64 // the highest number acknowledged
	unknown int64 // writes with an unknown outcome
}

const (
	// writersEach is the number of writers of each kind per member.
	writersEach = 2
	// loadPause is a writer's pause between writes. It keeps writes in flight, but leaves CPU time for parallel tests.
	loadPause = 5 * time.Millisecond
)

// startLoad starts the writers. Each prefers one member and fails over to the others.
func startLoad(t *testing.T, c *harness.Cluster) *load {
	t.Helper()
	l := &load{t: t, c: c, created: map[string]string{}, began: time.Now()}
	ctx, stop := context.WithCancel(t.Context())
	l.stop = stop
	first := c.Client(0)
	if _, err := first.Put(ctx, "/made", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	for i := range c.Members {
		for j := range writersEach {
			n := &counter{path: fmt.Sprintf("/counter-%d-%d", i, j)}
			l.counters = append(l.counters, n)
			if _, err := first.Put(ctx, n.path, []byte("0"), client.Any()); err != nil {
				t.Fatal(err)
			}
			writer := fmt.Sprintf("%d-%d", i, j)
			l.wg.Go(func() { l.create(ctx, c.Client(i), writer) })
			l.wg.Go(func() { l.count(ctx, c.Client(i), n) })
		}
	}
	t.Cleanup(func() { stop(); l.wg.Wait() })
	return l
}

// create creates sequential znodes with unique data until ctx is canceled.
func (l *load) create(ctx context.Context, c *client.Client, writer string) {
	for i := 0; ctx.Err() == nil; i++ {
		time.Sleep(loadPause)
		data := writer + "/" + strconv.Itoa(i)
		begun := time.Now()
		w, err := c.Create(ctx, "/made/"+writer+"-", []byte(data), client.PersistentSequential)
		if !l.record(ctx, begun, err) {
			continue
		}
		l.mu.Lock()
		if earlier, ok := l.created[w.Path]; ok {
			l.t.Errorf("%s was acknowledged twice: for %s and %s", w.Path, earlier, data)
		}
		l.created[w.Path] = data
		l.mu.Unlock()
	}
}

// count reads and increments a counter until ctx is canceled.
func (l *load) count(ctx context.Context, c *client.Client, n *counter) {
	for ; ctx.Err() == nil; time.Sleep(loadPause) {
		z, err := c.Get(ctx, n.path, client.Linearizable)
		if err != nil {
			continue // there may be no leader at the moment
		}
		v, err := strconv.ParseInt(string(z.Data), 10, 64)
		if err != nil || v != z.Stat.Version || v < n.acked {
			l.t.Errorf("%s holds %q at version %d, want data equal to the version and at least the acknowledged %d",
				n.path, z.Data, z.Stat.Version, n.acked)
			return
		}
		begun := time.Now()
		_, err = c.Put(ctx, n.path, strconv.AppendInt(nil, v+1, 10), client.Tag(z.Tag))
		if l.record(ctx, begun, err) {
			n.acked = v + 1
		} else if errors.Is(err, client.OutcomeUnknown) || ctx.Err() != nil {
			n.unknown++
		}
	}
}

// record counts the outcome of a write and reports whether it was acknowledged.
func (l *load) record(ctx context.Context, begun time.Time, err error) bool {
	if err == nil {
		l.acks.Add(1)
		took := int64(time.Since(begun))
		for old := l.slowest.Load(); took > old && !l.slowest.CompareAndSwap(old, took); old = l.slowest.Load() {
		}
		return true
	}
	if ctx.Err() != nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case errors.Is(err, client.OutcomeUnknown):
		l.unknown++
	case errors.Is(err, client.BadVersion): // An earlier write with an unknown outcome was applied after the read.
	default:
		l.refused = append(l.refused, err)
	}
	return false
}

// awaitWrites waits until n more writes are acknowledged.
func (l *load) awaitWrites(n int64) {
	l.t.Helper()
	from := l.acks.Load()
	harness.EventuallyObserved(l.t, harness.SettleTime, fmt.Sprintf("%d more writes are acknowledged", n), func() (any, bool) {
		acks := l.acks.Load() - from
		return acks, acks >= n
	})
}

// end stops the writers.
func (l *load) end() {
	l.stop()
	l.wg.Wait()
	l.t.Logf("%d writes acknowledged in %v, %d with an unknown outcome, %d refused", l.acks.Load(),
		time.Since(l.began).Round(time.Millisecond), l.unknown, len(l.refused))
	for _, err := range l.refused[:min(len(l.refused), 5)] {
		l.t.Logf("refused: %v", err)
	}
}

// verify checks that all members have the same state, and that it contains every acknowledged write exactly once.
func (l *load) verify() {
	l.t.Helper()
	bytes := l.c.Equal()
	for _, m := range l.c.Members {
		c := m.Client()
		if _, err := c.Sync(l.t.Context()); err != nil {
			l.t.Fatalf("sync on %s: %v", m.Name, err)
		}
		stored := make(map[string]string)
		for child, err := range c.AllChildren(l.t.Context(), "/made", client.ChildrenQuery{WithData: true}) {
			if err != nil {
				l.t.Fatalf("reading from %s: %v", m.Name, err)
			}
			stored["/made/"+child.Name] = string(child.Data)
		}
		data := make(map[string]bool)
		for path, d := range stored {
			if data[d] {
				l.t.Errorf("the write %s was applied twice, once as %s, on %s", d, path, m.Name)
			}
			data[d] = true
		}
		for path, want := range l.created {
			if got, ok := stored[path]; !ok || got != want {
				l.t.Errorf("%s was acknowledged with the data %q, but holds %q on %s", path, want, got, m.Name)
			}
		}
		for _, n := range l.counters {
			n.verify(l.t, m.Name, c)
		}
	}
	l.t.Logf("%d sequential znodes and %d counters are on all %d members, whose states of %d bytes are equal", len(l.created),
		len(l.counters), len(l.c.Members), bytes)
}

// verify checks that the counter includes every acknowledged increment, and otherwise only those with an unknown outcome.
func (n *counter) verify(t *testing.T, member string, c *client.Client) {
	t.Helper()
	z, err := c.Get(t.Context(), n.path, client.Local)
	if err != nil {
		t.Fatalf("reading %s from %s: %v", n.path, member, err)
	}
	v, err := strconv.ParseInt(string(z.Data), 10, 64)
	if err != nil || v != z.Stat.Version {
		t.Errorf("%s holds %q at version %d on %s, want data equal to the version", n.path, z.Data, z.Stat.Version, member)
	}
	if v < n.acked || v > n.acked+n.unknown {
		t.Errorf("%s is %d on %s, want the acknowledged %d plus at most %d increments with an unknown outcome", n.path, v, member, n.acked, n.unknown)
	}
}

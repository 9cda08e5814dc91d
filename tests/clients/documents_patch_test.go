package clients

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

// increment patches a counter, and repeats the request through the relays until its outcome is known.
func increment(relays proxies, name string, from int64) (status int) {
	key := rand.Text()
	body := fmt.Sprintf(`{"base":{"counters":{%q:%d}},"document":{"counters":{%[1]q:%[3]d}}}`, name, from, from+1)
	for attempt := range 2000 {
		request, _ := http.NewRequest(http.MethodPatch, relays[attempt%len(relays)].url+"/v1/documents/app", strings.NewReader(body))
		request.Header.Set("Idempotency-Key", key)
		if response, err := (&http.Client{Timeout: 5 * time.Second}).Do(request); err == nil {
			response.Body.Close()
			if response.StatusCode < http.StatusTooManyRequests {
				return response.StatusCode
			}
		}
		time.Sleep(20 * time.Millisecond)
	}
	return 0
}

// Concurrent document patches increment counters while responses are dropped and leaders are killed. Each counter must equal
// the number of its acknowledged patches.
func TestPatchesSurviveLostResponsesAndLeaders(t *testing.T) {
	t.Parallel()
	cluster := zktest.Start(t, bin, 3, nil)
	var relays proxies
	for _, m := range cluster.Members {
		relays = append(relays, newProxy(t, m))
	}
	ctx, direct := t.Context(), harness.NewClient(t, cluster.URLs(0)...)
	_, err := direct.PutDocument(ctx, "/app", "{jobs: {}, counters: {a: 0, b: 0, shared: 0}}", client.DocumentOptions{})
	check(t, err)
	relays.set(lossy)

	var stopped atomic.Bool
	var running sync.WaitGroup
	stop := func() {
		stopped.Store(true)
		running.Wait()
	}
	defer stop()
	repeat := func(step func()) {
		running.Go(func() {
			for ; !stopped.Load(); time.Sleep(5 * time.Millisecond) {
				step()
			}
		})
	}
	counts := map[string]*atomic.Int64{"a": {}, "b": {}, "shared": {}}
	for _, name := range []string{"a", "b", "shared", "shared", "shared"} {
		repeat(func() {
			if status := increment(relays, name, counts[name].Load()); status == http.StatusOK {
				counts[name].Add(1)
			} else if status != http.StatusPreconditionFailed || name != "shared" {
				t.Errorf("the patch of %s has the status %d, want 200, or 412 for the shared counter", name, status)
			}
		})
	}
	var items atomic.Int64
	repeat(func() {
		n := items.Add(1)
		direct.Put(ctx, fmt.Sprintf("/app/jobs/item-%010d", n), nil, client.Any())
		direct.Delete(ctx, fmt.Sprintf("/app/jobs/item-%010d", n-3), client.Any())
	})
	awaitProgress := func() {
		for i, count := range []*atomic.Int64{counts["a"], counts["shared"], &items} {
			name, before := []string{"a", "shared", "jobs"}[i], count.Load()
			harness.EventuallyObserved(t, 3*time.Minute, name+" has had more than 10 new writes", func() (any, bool) {
				writes := count.Load() - before
				return writes, writes > 10 || t.Failed()
			})
		}
	}
	for range harness.Size(2, 10) {
		awaitProgress()
		leader := cluster.Leader()
		leader.Kill()
		awaitProgress()
		leader.Start().Ready()
	}
	stop()
	var stored map[string]int64
	_, err = direct.Document(ctx, "/app/counters", &stored, client.Linearizable)
	check(t, err)
	for name, count := range counts {
		if stored[name] != count.Load() {
			t.Errorf("%s is %d after %d acknowledged patches, want the two numbers to be equal", name, stored[name], count.Load())
		}
	}
	if !slices.ContainsFunc(relays, func(p *proxy) bool { return p.dropped.Load() > 0 }) {
		t.Error("the proxies dropped no response, want at least one")
	}
}

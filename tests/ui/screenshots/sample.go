package main

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"holt/httpapi/client"
	"holt/tests/ui"
)

// sampleData is the content of the tree and the load that runs against it.
type sampleData struct {
	c        *client.Client
	sessions []*client.Session
}

// tick is the pause between two rounds of requests of each worker.
const (
	tick    = 25 * time.Millisecond
	workers = 4
)

const checkout = `{
  "currency": "EUR",
  "timeout": "2s",
  "retries": 3,
  "payment": {
    "providers": ["card", "invoice", "transfer"],
    "limit": 5000
  },
  "mail": "orders@shop.example"
}
`

// initialZnodes lists the znodes that exist from the start.
var initialZnodes = []struct {
	path, data string
	mode       client.Mode
	ttl        time.Duration
}{
	{"/shop/config/checkout", checkout, client.Persistent, 0},
	{"/shop/config/database/host", "db-1.shop.internal", client.Persistent, 0},
	{"/shop/config/database/port", "5432", client.Persistent, 0},
	{"/shop/config/database/pool/idle", "30s", client.Persistent, 0},
	{"/shop/config/database/pool/max", "32", client.Persistent, 0},
	{"/shop/config/flags/new-checkout", "true", client.Persistent, 0},
	{"/shop/config/flags/wishlist", "false", client.Persistent, 0},
	{"/shop/config/regions", `["eu","us"]`, client.Persistent, 0},
	{"/shop/config/gateway", "upstreams:\n  - web\n  - search\nlimits:\n  requests: 200\n", client.Persistent, 0},
	{"/shop/config/logging", `<?xml version="1.0"?><configuration><appender name="stdout" class="Console"><pattern>%d %m</pattern></appender><root level="info"/></configuration>`, client.Persistent, 0},
	{"/shop/config/motd", "Prices are frozen from Friday at noon.\n", client.Persistent, 0},
	{"/shop/leader", "", client.Persistent, 0},
	{"/shop/locks/nightly-report", "", client.Container, 0},
	{"/shop/orders", "", client.Persistent, 0},
	{"/shop/services/search", "", client.Persistent, 0},
	{"/shop/services/web", "", client.Persistent, 0},
	{"/shop/tokens/deploy", "7c4a8d09ca37", client.PersistentWithTTL, time.Hour},
	{"/staging/config/checkout", `{"currency":"CHF"}`, client.Persistent, 0},
	{"/staging/config/experiments", "dark-mode", client.Persistent, 0},
	{"/carts", "", client.Persistent, 0},
}

// ephemerals returns the prefixes of the sequential ephemerals that one of the three services creates. The entries of
// the locks are named as holt and Curator name them.
func ephemerals(service int, owner string) []string {
	curator := fmt.Sprintf("_c_%d7c9e667-7425-40de-944b-e07fc1f90ae7-", service)
	return []string{
		"/shop/services/web/", "/shop/services/search/", "/shop/leader/" + curator + "latch-", "/shop/locks/nightly-report/" + owner + "-lock-",
		"/shop/locks/catalog/" + curator + []string{"__READ__", "__READ__", "__WRIT__"}[service], "/shop/locks/image-resizers/" + owner + ".shared4-lock-",
		"/checkout/instances/", "/checkout/leader/" + curator + "latch-", "/checkout/migration/" + owner + "-lock-",
	}
}

const carts = 50

// build fills an empty tree. The sessions are renewed for as long as this process runs.
func build(ctx context.Context, c *client.Client) (*sampleData, error) {
	s := &sampleData{c: c}
	for _, z := range initialZnodes {
		if _, err := c.CreateAs(ctx, z.path, []byte(z.data), client.Making{Mode: z.mode, TTL: z.ttl, Parents: true}); err != nil {
			return nil, fmt.Errorf("%s: %w", z.path, err)
		}
	}
	for i := range carts {
		if _, err := c.Create(ctx, fmt.Sprintf("/carts/%04d", i), []byte("[]"), client.Persistent); err != nil {
			return nil, fmt.Errorf("the carts: %w", err)
		}
	}
	for i := range 12 {
		if _, err := c.Create(ctx, "/shop/orders/order-", fmt.Appendf(nil, `{"cart":%d,"total":"%d.90 EUR"}`, i, 20+7*i), client.PersistentSequential); err != nil {
			return nil, fmt.Errorf("the orders: %w", err)
		}
	}
	for i := range 3 {
		session, err := c.OpenNamedSession(ctx, fmt.Sprintf("web-%d", i+1), 30*time.Second)
		if err != nil {
			return nil, fmt.Errorf("a session: %w", err)
		}
		s.sessions = append(s.sessions, session)
		for _, path := range ephemerals(i, session.Owner) {
			at := fmt.Appendf(nil, "10.0.%d.7:8080", i+1)
			if _, err := session.Client().CreateAs(ctx, path, at, client.Making{Mode: client.EphemeralSequential, Parents: true}); err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
		}
	}
	for _, siblings := range ui.RealNames() {
		if err := siblings.Create(ctx, s.sessions[2]); err != nil {
			return nil, err
		}
	}
	for _, session := range s.sessions { // set the watches last, so that the writes above do not fire them
		for _, watch := range []struct {
			path string
			mode client.WatchMode
		}{{"/shop/config", client.WatchPersistentRecursive}, {"/shop/leader", client.WatchChildren}, {"/shop/services/web", client.WatchPersistent}} {
			if _, err := session.SetWatch(ctx, watch.path, watch.mode); err != nil {
				return nil, fmt.Errorf("a watch of %s: %w", watch.path, err)
			}
		}
	}
	return s, nil
}

// work generates a varying load, spread over the clients, until the context is cancelled. It ignores errors.
func (s *sampleData) work(ctx context.Context, clients ...*client.Client) {
	began := time.Now()
	var all sync.WaitGroup
	for w := range workers {
		all.Go(func() {
			c := clients[w%len(clients)]
			ticker := time.NewTicker(tick)
			defer ticker.Stop()
			for i := w; ; i += workers {
				select {
				case <-ctx.Done():
					return
				case <-ticker.C:
				}
				crowd := 3 + 2*math.Sin(time.Since(began).Seconds()/9+float64(w)) + math.Sin(time.Since(began).Seconds()/2)
				for range int(max(1, crowd)) {
					path := fmt.Sprintf("/carts/%04d", i%carts)
					_, _ = c.Get(ctx, path, client.Local)
					if i%3 == 0 {
						_, _ = c.Put(ctx, path, fmt.Appendf(nil, `["item-%d"]`, i), client.Any())
					}
				}
			}
		})
	}
	all.Wait()
}

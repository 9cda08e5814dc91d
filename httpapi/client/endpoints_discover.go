package client

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"holt/httpapi/wire"
)

const (
	// DiscoveryInterval is how often an active client with Config.DiscoverMembers reads the list of members.
	DiscoveryInterval = 10 * time.Second
	// minDiscoveryInterval replaces DiscoveryInterval after a failover, which may mean that a member was removed.
	minDiscoveryInterval = time.Second
)

// discovery adds the URLs of the cluster's current members to the configured endpoints. Responses trigger it, so an
// idle client sends nothing and has no goroutine.
type discovery struct {
	configured []string
	running    sync.WaitGroup

	mu      sync.Mutex         // guards the fields below
	source  string             // the endpoint that was queried last
	started time.Time          // when it was queried
	cancel  context.CancelFunc // stops the query in flight; nil if there is none
	closed  bool
}

// discoverAt queries the members in the background if that is due. The endpoint has just responded.
func (c *shared) discoverAt(endpoint string) {
	d := c.discovery
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	age := time.Since(d.started)
	if d.closed || d.cancel != nil || age < minDiscoveryInterval || age < DiscoveryInterval && endpoint == d.source {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), min(c.timeout, DiscoveryInterval)/2)
	d.source, d.started, d.cancel = endpoint, time.Now(), cancel
	d.running.Go(func() {
		defer cancel()
		c.learnMembers(ctx, endpoint)
		d.mu.Lock()
		defer d.mu.Unlock()
		d.cancel = nil
	})
}

// close stops discovery for good and waits for the query in flight.
func (d *discovery) close() {
	d.mu.Lock()
	d.closed = true
	if d.cancel != nil {
		d.cancel()
	}
	d.mu.Unlock()
	d.running.Wait()
}

// learnMembers replaces the discovered endpoints with the members that source reports.
func (c *shared) learnMembers(ctx context.Context, source string) {
	q := &call{method: http.MethodGet, prefix: "/v1/cluster", allowStale: true, limit: maxProblem, identity: c.credentials.current()}
	a, err := (&Client{shared: c}).send(ctx, q, source)
	if err != nil {
		c.log.Debug("failed to discover the members", "endpoint", source, "error", err)
		return
	}
	var cluster wire.Cluster
	if a.decode(q, &cluster) != nil || cluster.Leader == "" {
		return // A member without a leader may have been removed, and its list may be out of date.
	}
	endpoints := slices.Clone(c.discovery.configured)
	for _, m := range cluster.Members[:min(len(cluster.Members), MaxEndpoints)] {
		if e, err := parseEndpoint(m.URL); err == nil && safeToFollow(source, e) {
			endpoints = append(endpoints, e)
		}
	}
	c.endpoints.replace(endpoints)
}

// safeToFollow reports whether the client may send its credentials to an endpoint that it learned from source. It never
// downgrades to plaintext, and it ignores the loopback address of another machine, which would name a different server
// on this one.
func safeToFollow(source, learned string) bool {
	downgrade := strings.HasPrefix(source, "https:") && !strings.HasPrefix(learned, "https:")
	return !downgrade && (isLocal(source) || !isLocal(learned))
}

// isLocal reports whether an endpoint always refers to the machine that connects to it.
func isLocal(endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(u.Hostname())
	return strings.EqualFold(u.Hostname(), "localhost") || err == nil && (ip.IsLoopback() || ip.IsUnspecified())
}

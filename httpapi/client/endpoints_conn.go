package client

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// connPools is an http.RoundTripper with a separate pool of connections for each endpoint. An endpoint can stand for
// several members, as a load balancer or a DNS name does. Only a new connection can then reach another member.
type connPools struct {
	names        *hostNames
	dialAddress  dialFunc // connects to an IP address
	newTransport func(dialFunc) *http.Transport

	mu    sync.Mutex // guards pools and their fields
	pools map[string]*connPool
}

type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// connPool holds the connections to one endpoint.
type connPool struct {
	transport *http.Transport // nil until the next request
	addresses []string        // the IP addresses of the host, in the order in which they are dialed
	discarded time.Time       // when transport was last discarded
	rotated   time.Time       // when the first address last changed
}

// A detour gives requests to one endpoint a connection of their own, which they must use one at a time. A nil detour
// selects the shared connections. Detours have no effect with Config.HTTP.
type detour struct {
	skip int  // how many of the host's addresses are tried last
	keep bool // whether the connection stays open until share or close is called

	// The first request sets these fields.
	owner    *connPools
	endpoint string
	pool     *connPool
}

// detourKey is the context key for a detour.
type detourKey struct{}

// newDetour returns a detour, or nil if it would skip no address.
func newDetour(skip int, keep bool) *detour {
	if skip == 0 {
		return nil
	}
	return &detour{skip: skip, keep: keep}
}

// attach returns a context whose requests take the detour.
func (d *detour) attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, detourKey{}, d)
}

// share replaces the shared connections with that of the detour, and reports whether it had one.
func (d *detour) share() bool {
	if d == nil || d.pool == nil {
		return false
	}
	d.owner.replace(d.endpoint, d.pool)
	d.pool = nil
	return true
}

// close closes the connection of the detour as soon as it is idle.
func (d *detour) close() {
	if d != nil && d.pool != nil {
		d.pool.transport.CloseIdleConnections()
	}
}

func (p *connPools) RoundTrip(r *http.Request) (*http.Response, error) {
	endpoint := r.URL.Scheme + "://" + r.URL.Host
	p.mu.Lock()
	pool := p.pools[endpoint]
	if pool == nil {
		pool = &connPool{}
		p.pools[endpoint] = pool
	}
	d, _ := r.Context().Value(detourKey{}).(*detour)
	if d != nil && d.owner == nil {
		d.owner = p
		d.endpoint = endpoint
		d.pool = p.fork(pool, d)
	}
	if d != nil && d.owner == p { // The connection of another identity may have another certificate.
		pool = d.pool
	} else if pool.transport == nil {
		p.open(pool)
	}
	transport := pool.transport
	p.mu.Unlock()
	return transport.RoundTrip(r)
}

// replace makes later requests to the endpoint use the given pool. Requests in flight continue, and their failure does not
// count against it.
func (p *connPools) replace(endpoint string, pool *connPool) {
	p.mu.Lock()
	pool.discarded = time.Now()
	pool.rotated = pool.discarded
	old := p.pools[endpoint].transport
	p.pools[endpoint] = pool
	p.mu.Unlock()
	if old != nil {
		old.CloseIdleConnections()
	}
}

// open gives the pool a new transport. The caller must hold p.mu.
func (p *connPools) open(pool *connPool) {
	pool.transport = p.newTransport(func(ctx context.Context, network, addr string) (net.Conn, error) {
		return p.dial(ctx, pool, network, addr)
	})
}

// fork returns the pool for a detour from the given pool. The caller must hold p.mu.
func (p *connPools) fork(pool *connPool, d *detour) *connPool {
	n := d.skip % max(1, len(pool.addresses))
	other := &connPool{addresses: slices.Concat(pool.addresses[n:], pool.addresses[:n])}
	p.open(other)
	other.transport.DisableKeepAlives = !d.keep
	return other
}

// dial connects to the first address of the host that accepts. Known addresses keep their order, whatever the order of
// the resolver, so that all connections lead to one member until it fails.
func (p *connPools) dial(ctx context.Context, pool *connPool, network, addr string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(addr) // The transport has added the port.
	found, err := p.names.resolve(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	var addresses []string
	p.mu.Lock()
	for _, ip := range slices.Concat(pool.addresses, found) {
		if slices.Contains(found, ip) && !slices.Contains(addresses, ip) {
			addresses = append(addresses, ip)
		}
	}
	pool.addresses = addresses
	p.mu.Unlock()
	for _, ip := range addresses {
		began := time.Now()
		conn, failed := p.dialAddress(ctx, network, net.JoinHostPort(ip, port))
		if failed == nil || ctx.Err() != nil {
			return conn, failed
		}
		err = cmp.Or(err, failed)
		p.mu.Lock()
		if pool.addresses[0] == ip {
			pool.rotate(began)
		}
		p.mu.Unlock()
	}
	return nil, err
}

// rotate moves the first address to the end, unless that has happened since the given time.
func (p *connPool) rotate(since time.Time) {
	if len(p.addresses) > 1 && !since.Before(p.rotated) {
		p.addresses = slices.Concat(p.addresses[1:], p.addresses[:1])
		p.rotated = time.Now()
	}
}

// discard makes later requests use new connections, which go to the host's next address if nextAddress is set. Requests
// in flight continue. sent is the start of the request that gives the reason, so requests that fail together count once.
func (p *connPools) discard(endpoint string, sent time.Time, nextAddress bool) {
	var old *http.Transport
	p.mu.Lock()
	if pool := p.pools[endpoint]; pool != nil {
		if nextAddress {
			pool.rotate(sent)
		}
		if !sent.Before(pool.discarded) || pool.rotated.After(pool.discarded) {
			old = pool.transport
			pool.transport = nil
			pool.discarded = time.Now()
		}
	}
	p.mu.Unlock()
	if old != nil {
		old.CloseIdleConnections() // This also closes the connections that become idle later.
	}
}

// discardAll discards the connections to all endpoints.
func (p *connPools) discardAll() {
	p.mu.Lock()
	endpoints := slices.Collect(maps.Keys(p.pools))
	p.mu.Unlock()
	for _, endpoint := range endpoints {
		p.discard(endpoint, time.Now(), false)
	}
}

// discardConnections calls connPools.discard, or closes the idle connections of Config.HTTP.
func (c *shared) discardConnections(endpoint string, sent time.Time, nextAddress bool) {
	if pools := c.credentials.current().pools; pools != nil {
		pools.discard(endpoint, sent, nextAddress)
	} else {
		c.credentials.cfg.HTTP.CloseIdleConnections()
	}
}

// avoid steers later requests away from the member that has failed a request, which was sent at the given time.
func (c *shared) avoid(endpoint string, sent time.Time) {
	c.endpoints.demote(endpoint)
	c.discardConnections(endpoint, sent, true)
}

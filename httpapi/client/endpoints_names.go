package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"sync"
	"time"
)

// maxLookupPatience is how long a connection waits for a lookup if the addresses of its host are already known.
const maxLookupPatience = 500 * time.Millisecond

// minLookupTimeout lets a resolver with the usual settings ask three name servers twice.
const minLookupTimeout = 30 * time.Second

// errLookupPending means that a connection has stopped waiting for the first addresses of its host.
var errLookupPending = errors.New("has not finished")

func lookupPendingError(host string) error {
	return fmt.Errorf("the lookup of %s %w", host, errLookupPending)
}

// hostNames resolves the host names of the endpoints, and remembers their addresses.
//
// A resolver asks its second name server only after 5 s, which is longer than many attempts last. A lookup therefore
// outlives the connection that started it, and later connections join it instead of starting at the dead server again.
// A connection waits that long only while no other endpoint has an address either, since a single name can hang too.
type hostNames struct {
	lookupHost func(ctx context.Context, host string) ([]string, error)
	timeout    time.Duration // bounds a lookup
	patience   time.Duration // at most maxLookupPatience
	// firstPatience replaces patience if no address is known, but another endpoint can be tried.
	firstPatience time.Duration
	endpoints     *endpointRing

	mu      sync.Mutex          // guards the fields below
	known   map[string][]string // the latest addresses of each host
	running map[string]*lookup
}

// lookup is one query of the resolver.
type lookup struct {
	began time.Time
	done  chan struct{}

	// These fields are valid once done is closed.
	addresses []string
	err       error
}

func newHostNames(callTimeout time.Duration) *hostNames {
	return &hostNames{
		lookupHost: func(ctx context.Context, host string) ([]string, error) {
			return net.DefaultResolver.LookupHost(ctx, host) // A program may replace the resolver at any time.
		},
		timeout:       max(callTimeout, minLookupTimeout),
		patience:      min(maxLookupPatience, callTimeout/8),
		firstPatience: min(dialTimeout, callTimeout/2),
		known:         map[string][]string{},
		running:       map[string]*lookup{},
	}
}

// resolve returns the IP addresses of a host. If the resolver is slow or out of order, it returns the known ones.
func (n *hostNames) resolve(ctx context.Context, host string) ([]string, error) {
	if isAddress(host) {
		return []string{host}, nil
	}
	n.mu.Lock()
	known := n.known[host]
	l := n.start(host)
	n.mu.Unlock()

	if !l.endsWithin(ctx, n.patience) && ctx.Err() == nil {
		if len(known) > 0 {
			return known, nil
		}
		// The other lookups begin early, so that it is known in time whether they are any faster.
		others, allPending := n.startOthers(host)
		if !l.endsWithin(ctx, n.firstPatience) && allPending {
			awaitAny(ctx, append(others, l))
		}
	}
	select {
	case <-l.done:
		return l.addresses, l.err
	default:
		return nil, cmp.Or(ctx.Err(), lookupPendingError(host))
	}
}

func isAddress(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

// start returns the running lookup of a host, or a new one. The caller must hold n.mu.
func (n *hostNames) start(host string) *lookup {
	l := n.running[host]
	if l == nil {
		l = &lookup{began: time.Now(), done: make(chan struct{})}
		n.running[host] = l
		go n.run(l, host)
	}
	return l
}

// startOthers returns the lookups of the endpoints with other hosts, unless one of those can be dialed without a lookup.
func (n *hostNames) startOthers(host string) (others []*lookup, allPending bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, endpoint := range n.endpoints.list() {
		switch other := hostOf(endpoint); {
		case other == host:
		case isAddress(other) || len(n.known[other]) > 0:
			return nil, false
		default:
			others = append(others, n.start(other))
		}
	}
	return others, true
}

// hostOf returns the host name or IP address of an endpoint, or "" if it is invalid.
func hostOf(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// endsWithin waits until the lookup has ended or has lasted for d, and reports whether it has ended.
func (l *lookup) endsWithin(ctx context.Context, d time.Duration) bool {
	select {
	case <-l.done:
		return true
	case <-time.After(d - time.Since(l.began)):
	case <-ctx.Done():
	}
	return false
}

// run performs a lookup. A host that no longer exists is forgotten, because its addresses may belong to another by now.
func (n *hostNames) run(l *lookup, host string) {
	defer close(l.done)
	ctx, cancel := context.WithTimeout(context.Background(), n.timeout)
	defer cancel()
	found, err := n.lookupHost(ctx, host)

	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.running, host)
	if err == nil {
		n.known[host] = found
	} else if failed, ok := errors.AsType[*net.DNSError](err); ok && failed.IsNotFound {
		delete(n.known, host)
	}
	l.addresses = n.known[host]
	if len(l.addresses) == 0 {
		l.err = err
	}
}

// explain adds the cause to a timeout of a request that was still waiting for the first addresses of its host.
func (n *hostNames) explain(err *Error) *Error {
	if !err.timedOut() || errors.Is(err, errLookupPending) {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if host := hostOf(err.Endpoint); n.running[host] != nil && len(n.known[host]) == 0 {
		return err.withCause(lookupPendingError(host))
	}
	return err
}

// awaitPending waits for the end of any lookup whose host has no known addresses. It returns false if there is none, or if
// ctx ends first.
func (n *hostNames) awaitPending(ctx context.Context) bool {
	var pending []*lookup
	n.mu.Lock()
	for host, l := range n.running {
		if len(n.known[host]) == 0 {
			pending = append(pending, l)
		}
	}
	n.mu.Unlock()
	return awaitAny(ctx, pending)
}

// awaitAny waits for the end of one of the lookups. It returns false if there is none, or if ctx ends first.
func awaitAny(ctx context.Context, lookups []*lookup) bool {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	var waiters sync.WaitGroup
	for _, l := range lookups {
		waiters.Go(func() {
			select {
			case <-l.done:
				stop()
			case <-waiting.Done():
			}
		})
	}
	waiters.Wait()
	return waiting.Err() != nil && ctx.Err() == nil
}

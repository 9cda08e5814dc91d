package client

import (
	"context"
	"errors"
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

// hostNames resolves the host names of the endpoints, and remembers their addresses.
//
// A resolver asks its second name server only after 5 s, which is longer than many attempts last. A lookup therefore
// outlives the connection that started it, and later connections join it instead of starting at the dead server again.
type hostNames struct {
	lookupHost func(ctx context.Context, host string) ([]string, error)
	timeout    time.Duration // bounds a lookup
	patience   time.Duration // at most maxLookupPatience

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
		timeout:  max(callTimeout, minLookupTimeout),
		patience: min(maxLookupPatience, callTimeout/8),
		known:    map[string][]string{},
		running:  map[string]*lookup{},
	}
}

// resolve returns the IP addresses of a host. If the resolver is slow or out of order, it returns the known ones.
func (n *hostNames) resolve(ctx context.Context, host string) ([]string, error) {
	if _, err := netip.ParseAddr(host); err == nil {
		return []string{host}, nil
	}
	n.mu.Lock()
	known := n.known[host]
	l := n.running[host]
	if l == nil {
		l = &lookup{began: time.Now(), done: make(chan struct{})}
		n.running[host] = l
		go n.run(l, host)
	}
	n.mu.Unlock()

	var overdue <-chan time.Time
	if len(known) > 0 {
		overdue = time.After(n.patience - time.Since(l.began))
	}
	select {
	case <-l.done:
		return l.addresses, l.err
	case <-overdue:
		return known, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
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
	if !err.timedOut() {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if u, _ := url.Parse(err.Endpoint); u != nil && n.running[u.Hostname()] != nil && len(n.known[u.Hostname()]) == 0 {
		return err.withCause(errors.New("the lookup of " + u.Hostname() + " has not finished"))
	}
	return err
}

// awaitPending waits for the end of any lookup whose host has no known addresses. It returns false if there is none, or if
// ctx ends first.
func (n *hostNames) awaitPending(ctx context.Context) bool {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	var waiters sync.WaitGroup
	n.mu.Lock()
	for host, l := range n.running {
		if len(n.known[host]) > 0 {
			continue
		}
		waiters.Go(func() {
			select {
			case <-l.done:
				stop()
			case <-waiting.Done():
			}
		})
	}
	n.mu.Unlock()
	waiters.Wait()
	return waiting.Err() != nil && ctx.Err() == nil
}

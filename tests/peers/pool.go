package main

import (
	"time"

	"holt/tests/peers/client"
)

// connPool keeps the connections of a load open between slices. Loads that differ only in their operation or their
// number of clients share a pool.
type connPool struct {
	conns    []client.Conn // an element is nil until it is opened, and after an error
	lastUsed []time.Time
}

type poolKey struct {
	service     *service
	firstMember int
	options     client.Options
}

// pooledConns returns the connections for a load. The caller opens those that are nil by assigning to the slice.
func (t *target) pooledConns(l load) []client.Conn {
	key := poolKey{t.service, l.firstMember, l.options}
	if t.pools[key] == nil {
		t.pools[key] = &connPool{}
	}
	p := t.pools[key]
	for len(p.conns) < l.clients {
		p.conns, p.lastUsed = append(p.conns, nil), append(p.lastUsed, time.Time{})
	}
	// An idle connection sends no pings, so it is replaced before its session can expire.
	expiring := make([]client.Conn, l.clients)
	for i := range l.clients {
		if time.Since(p.lastUsed[i]) > l.options.SessionTimeout*3/4 {
			expiring[i], p.conns[i] = p.conns[i], nil
		}
		p.lastUsed[i] = time.Now()
	}
	closeAll(expiring)
	return p.conns[:l.clients]
}

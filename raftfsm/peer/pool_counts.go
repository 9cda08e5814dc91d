package peer

// PoolCounts holds the connection statistics of a Pool.
type PoolCounts struct {
	Up     int    // connections that are currently open
	Lost   uint64 // established connections that terminated, except those that the pool closed
	Failed uint64 // failed dials
}

// Counts returns the pool's statistics. It never waits for a connection.
func (p *Pool) Counts() PoolCounts {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := PoolCounts{Lost: p.lost.Load(), Failed: p.failed.Load()}
	for _, k := range p.keepers {
		if conn, _, _ := k.state(); conn != nil {
			c.Up++
		}
	}
	return c
}

// IsUp reports whether the connection to a target is open. Unlike Try, it does not make the pool dial the target.
func (p *Pool) IsUp(t Target) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	k := p.keepers[t]
	if k == nil {
		return false
	}
	conn, _, _ := k.state()
	return conn != nil
}

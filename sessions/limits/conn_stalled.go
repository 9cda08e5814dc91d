package limits

import (
	"container/list"
	"context"
	"time"
)

// stallSamples is the number of times in a row that the send buffer of a stalled connection is seen unchanged.
const stallSamples = 20

// CloseStalled closes the connections whose clients have accepted none of their pending output for the given time, until
// ctx ends. It is for a shutdown, which should wait for requests but not for a client that does not read. It ignores
// connections that are accepted after the call.
func (t *Table) CloseStalled(ctx context.Context, limit time.Duration) {
	type progress struct{ unacknowledged, unchanged int }
	conns := t.allConns()
	seen := make([]progress, len(conns))
	tick := time.NewTicker(limit / stallSamples)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		for i, c := range conns {
			p := &seen[i]
			if n := c.Control().Unacknowledged(); n == 0 || n != p.unacknowledged {
				*p = progress{unacknowledged: n}
			} else if p.unchanged++; p.unchanged == stallSamples {
				c.Close()
			}
		}
	}
}

func (t *Table) allConns() (conns []*Conn) {
	add := func(l *list.List) {
		for e := l.Front(); e != nil; e = e.Next() {
			conns = append(conns, e.Value.(*Conn))
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	add(&t.probation.conns)
	for _, cl := range t.users {
		add(&cl.conns)
	}
	for _, cl := range t.addresses {
		add(&cl.conns)
	}
	return conns
}

package limits

import (
	"container/list"
	"context"
	"time"
)

// stallSamples is the number of times in a row that the output of a stalled connection is seen unchanged.
const stallSamples = 20

// CloseStalled closes the connections whose clients have accepted none of their pending output for the given time, until
// ctx ends. It is for a shutdown, which should wait for requests but not for a client that does not read. It ignores
// connections that are accepted after the call.
func (t *Table) CloseStalled(ctx context.Context, limit time.Duration) {
	type progress struct {
		written                   int64
		unacknowledged, unchanged int
	}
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
			written, n := c.written.Load(), c.Control().Unacknowledged()
			if n == 0 && !c.onlySends() || n != p.unacknowledged || written != p.written {
				*p = progress{written: written, unacknowledged: n}
			} else if p.unchanged++; p.unchanged == stallSamples {
				c.Close()
			}
		}
	}
}

// Write counts the bytes that it writes, so that CloseStalled sees the progress.
func (c *Conn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.written.Add(int64(n))
	return n, err
}

// BeginSend tells CloseStalled that a request has output pending, until a matching call of EndSend. It is for a protocol
// with its own flow control, where output can wait for the client although the send buffer is empty.
func (c *Conn) BeginSend() {
	if c != nil {
		c.sending.Add(1)
	}
}

// EndSend undoes a call of BeginSend.
func (c *Conn) EndSend() {
	if c != nil {
		c.sending.Add(-1)
	}
}

// onlySends reports whether the connection has requests in progress, and all of them have output pending.
func (c *Conn) onlySends() bool {
	n := c.sending.Load()
	return n > 0 && n >= c.busy.Load()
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

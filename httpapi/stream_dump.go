package httpapi

import (
	"cmp"
	"strings"
	"time"

	"holt/httpapi/codec"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// dump is the present state on its way to a client: one block a znode, gathered and written now and then.
type dump struct {
	*stream
	b []byte
}

// dump sends the znodes of the stream as they are in now, each once, parents first.
func (s *stream) dump(now service.View) error {
	b := buffers.Get().(*[]byte)
	d := &dump{stream: s, b: *b}
	defer func() { *b = d.b; giveBack(b) }()
	f := &s.options.filter
	depth := 0
	if f.Recursive {
		depth = service.AnyDepth
	}
	for _, p := range f.Paths {
		n := now.Tree.Get(p)
		if n == nil || f.Recursive && s.covered(p) {
			continue
		}
		if _, err := now.Walk(n, depth, d.addOne); err != nil {
			return err
		}
	}
	return d.write()
}

// covered says whether a path is below another of the stream's.
func (s *stream) covered(p znode.Path) bool {
	for _, other := range s.options.filter.Paths {
		if other != p && (other.IsRoot() || strings.HasPrefix(p.String(), other.String()+"/")) {
			return true
		}
	}
	return false
}

func (d *dump) addOne(n *znode.Znode) error {
	if d.options.data && len(n.Data()) > largeBytes {
		return d.addLarge(n)
	}
	d.b = codec.AppendState(d.b, n, d.options.data)
	if len(d.b) < flushBytes {
		return nil
	}
	return d.write()
}

// addLarge is addOne for data that has to wait for room.
func (d *dump) addLarge(n *znode.Znode) error {
	if err := cmp.Or(d.write(), d.mayGoOn()); err != nil {
		return err
	}
	size := codec.StateBytes(n)
	room := &d.req.api.streaming.data
	place := room.ask(MaxStreamBytes, size, nil)
	defer room.giveBack(MaxStreamBytes, place)
	if err := d.await(place.granted, "waiting for room for data"); err != nil {
		return err
	}
	return d.stream.write(codec.AppendState(make([]byte, 0, size), n, true))
}

// mayGoOn ends a dump with the stream: a client that takes little at a time must not keep its turn for longer than that, nor
// hold up a member that stops.
func (d *dump) mayGoOn() error {
	if d.ending() || !time.Now().Before(d.endsAt) {
		return errEnding
	}
	return nil
}

// write writes what is gathered.
func (d *dump) write() error {
	if len(d.b) == 0 {
		return nil
	}
	if err := d.mayGoOn(); err != nil {
		return err
	}
	err := d.stream.write(d.b)
	d.b = d.b[:0]
	return err
}

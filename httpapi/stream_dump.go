package httpapi

import (
	"cmp"
	"strings"
	"time"

	"holt/httpapi/codec"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// dump buffers the initial state of a stream, which has one block for each znode.
type dump struct {
	*stream
	b []byte
}

// dump sends each watched znode in now once, parents first.
func (s *stream) dump(now service.View) error {
	b := buffers.Get().(*[]byte)
	d := &dump{stream: s, b: *b}
	defer func() { *b = d.b; releaseBuffer(b) }()
	f := &s.options.filter
	depth := 0
	if f.Recursive {
		depth = service.AnyDepth
	}
	for _, p := range f.Paths {
		n := now.Unchecked().Tree.Get(p)
		if n == nil || f.Recursive && s.covered(p) {
			continue
		}
		if _, err := now.Walk(n, depth, d.addOne); err != nil {
			return err
		}
	}
	return d.write()
}

// covered reports whether p is below another path of the stream.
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

// addLarge is addOne for data that counts against MaxStreamBytes.
func (d *dump) addLarge(n *znode.Znode) error {
	if err := cmp.Or(d.write(), d.checkEnding()); err != nil {
		return err
	}
	size := codec.StateBytes(n)
	room := &d.req.api.streamBudgets.data
	place := room.acquire(d.req.caller.Client(), MaxStreamBytes, size, nil)
	defer room.release(MaxStreamBytes, place)
	if err := d.await(place.granted, "waiting for buffer space"); err != nil {
		return err
	}
	return d.stream.write(codec.AppendState(make([]byte, 0, size), n, true))
}

// checkEnding returns errEnding once the stream must end, so that a slow client can neither keep its dump slot forever nor
// delay a shutdown.
func (d *dump) checkEnding() error {
	if d.ending() || !time.Now().Before(d.endsAt) {
		return errEnding
	}
	return nil
}

// write sends the buffered blocks.
func (d *dump) write() error {
	if len(d.b) == 0 {
		return nil
	}
	if err := d.checkEnding(); err != nil {
		return err
	}
	err := d.stream.write(d.b)
	d.b = d.b[:0]
	return err
}

package codec

import (
	"strconv"

	"holt/raftfsm/znode"
)

// AppendOpResult appends the wire.TxnResult of an op that was applied or replayed.
func AppendOpResult(b []byte, op *znode.Op, r *znode.OpResult) []byte {
	b = append(append(append(b, `{"op":"`...), op.Kind.String()...), '"')
	if op.Kind == znode.CheckSession {
		b = AppendString(append(b, `,"owner":`...), op.Session.Owner.String())
		return append(b, '}')
	}
	path := op.Path
	if r.Found() {
		path = r.Where() // for a sequential create, this includes the sequence number
	}
	b = AppendString(append(b, `,"path":`...), path.String())
	switch op.Kind {
	case znode.Exists:
		b = strconv.AppendBool(append(b, `,"exists":`...), r.Found())
	case znode.Get:
		b = AppendValue(append(b, ','), r.Data())
	case znode.Children:
		b = append(b, `,"children":[`...)
		first := true
		for name := range r.Names() {
			if !first {
				b = append(b, ',')
			}
			b, first = AppendString(b, name), false
		}
		b = append(b, ']')
	}
	b = append(b, `,"stat":`...)
	// A raise needs no read permission and may change nothing, so its result must not describe the znode.
	if r.Found() && op.Kind != znode.Delete && op.Kind != znode.Raise {
		stat := r.Stat()
		b = AppendStat(b, &stat)
	} else {
		b = append(b, "null"...)
	}
	switch op.Kind {
	case znode.Get:
		mode, ttl := r.Mode()
		b = AppendMode(b, mode, ttl)
	case znode.Delete:
		b = strconv.AppendInt(append(b, `,"deleted":`...), int64(r.Deleted), 10)
	}
	return append(b, '}')
}

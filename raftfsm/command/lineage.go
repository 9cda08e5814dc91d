package command

import (
	"encoding/binary"

	"holt/raftfsm/znode"
)

// KindLineage is the kind of a NewLineage command.
const KindLineage = 9

// NewLineage gives the cluster its lineage, unless it has one. It requires znode.Version9Rules.
type NewLineage struct{ Lineage znode.Lineage }

// Append appends the encoding of l to b: the kind, and the lineage as a little-endian u64.
func (l NewLineage) Append(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(append(b, KindLineage), uint64(l.Lineage))
}

// Decode decodes a NewLineage, which must occupy all of b.
func (l *NewLineage) Decode(b []byte) error {
	r := reader{b: b}
	if k := r.byte(); k != KindLineage {
		return malformed("found kind %d, expected a lineage", k)
	}
	l.Lineage = znode.Lineage(r.uint64())
	return r.end()
}

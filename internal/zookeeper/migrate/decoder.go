package migrate

import (
	"hash"
	"io"

	"holt/internal/zookeeper/jute"
	"holt/raftfsm/znode"
)

// decoder adds the values that snapshots and transaction logs share to a jute.Decoder.
type decoder struct{ jute.Decoder }

func newDecoder(record []byte) *decoder { return &decoder{jute.NewDecoder(record)} }

func newStreamDecoder(r io.Reader, sum hash.Hash32) *decoder {
	return &decoder{jute.NewStreamDecoder(r, sum)}
}

// data reads the data of a znode. If it exceeds holt's limit, it is skipped and only its size is returned.
func (d *decoder) data() (data []byte, size int64) {
	n, null := d.Length()
	switch {
	case d.Err() != nil || null:
		return nil, 0
	case n > znode.MaxDataBytes:
		d.Skip(n)
		return nil, int64(n)
	case d.Left() > 0: // The data must not keep the whole record in memory.
		return append([]byte{}, d.Bytes(n)...), int64(n)
	}
	return d.Bytes(n), int64(n)
}

func (d *decoder) acl() *acl {
	var ids []identity
	for n := d.Count(); n > 0 && d.Err() == nil; n-- {
		ids = append(ids, identity{perms: d.Int(), scheme: d.Text(), id: d.Text()})
	}
	if d.Err() != nil {
		return nil
	}
	return newACL(ids)
}

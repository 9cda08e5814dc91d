package codec

import (
	"strconv"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// AppendChange appends a wire.Change. Of the optional fields, it can include the data, its type and the ACL.
func AppendChange(b []byte, c *znode.Change, with Include) []byte {
	op, address := c.Kind.String(), ""
	if c.Kind == znode.EraseHistory {
		op = "erase"
	}
	if a := c.Author.Address(); a.IsValid() {
		address = a.String()
	}
	b = strconv.AppendUint(append(b, `{"zxid":`...), uint64(c.Zxid), 10)
	b = strconv.AppendInt(append(b, `,"time":`...), c.Time, 10)
	b = AppendString(append(b, `,"path":`...), c.Znode.Path().String())
	b = AppendString(append(b, `,"op":`...), op)
	b = strconv.AppendInt(append(b, `,"version":`...), c.Znode.Version(), 10)
	b = AppendString(append(b, `,"user":`...), acl.MaskTokens(c.Author.User()))
	b = AppendString(append(b, `,"address":`...), address)
	if c.Author.Unverified() {
		b = append(b, `,"unverified":true`...)
	}
	length := len(c.Znode.Data())
	switch {
	case c.Erased:
		b = append(b, `,"erased":true`...)
	case c.Deleted:
	case with.OmitsDataOf(c):
		b = strconv.AppendInt(append(b, `,"data_length":`...), int64(length), 10)
	case with.Data:
		b = with.appendType(AppendValue(append(b, ','), c.Znode.Data()), c.Znode)
	default:
		b = with.appendType(b, c.Znode)
	}
	if with.ACL {
		b = AppendACL(append(b, ','), c.Znode.ACL(), with.Masked)
	}
	return append(b, '}')
}

// OmitsDataOf reports whether the data of c exceeds MaxChangeData.
func (with Include) OmitsDataOf(c *znode.Change) bool {
	return with.MaxChangeData > 0 && len(c.Znode.Data()) > with.MaxChangeData
}

// writtenZnode returns the znode of an event as transaction z left it, or nil if its data is no longer known.
//
// Subscribers are admitted by the ACL in the event and by the current one, and share the encoding. A previous version is
// therefore returned only if the event's ACL is the one that protected it.
func writtenZnode(now *znode.State, e *znode.Event, z znode.Zxid) *znode.Znode {
	if n := now.Tree.Get(e.Path); n != nil && n.Stat().Mzxid == z {
		return n
	}
	if n := now.WrittenAt(e.Path, z); n != nil && (n.ACL().IsOpen() || e.Above == 0 && n.ACL() == e.ACL) {
		return n
	}
	return nil
}

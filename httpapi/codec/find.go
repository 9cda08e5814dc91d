package codec

import (
	"strconv"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// AppendFoundName appends a wire.Found for a match in the znode's name, and a newline.
func AppendFoundName(b []byte, n *znode.Znode) []byte {
	b = AppendString(append(b, `{"path":`...), n.Path().String())
	return append(b, `,"in":"name"}`+"\n"...)
}

// AppendFoundData appends a wire.Found for a match in the znode's data, and a newline.
func AppendFoundData(b []byte, n *znode.Znode, offset int, excerpt string) []byte {
	b = AppendString(append(b, `{"path":`...), n.Path().String())
	b = strconv.AppendInt(append(b, `,"in":"data","offset":`...), int64(offset), 10)
	b = AppendString(append(b, `,"excerpt":`...), excerpt)
	return append(b, '}', '\n')
}

// AppendFindEnd appends a wire.FindEnd and a newline.
func AppendFindEnd(b []byte, end *wire.FindEnd) []byte {
	b = strconv.AppendInt(append(b, `{"looked":`...), end.Looked, 10)
	b = strconv.AppendInt(append(b, `,"found":`...), end.Found, 10)
	b = AppendString(append(b, `,"next":`...), end.Next)
	return append(b, '}', '\n')
}

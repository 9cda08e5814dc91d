package jute

import "encoding/binary"

// AppendBool appends a bool to b.
func AppendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

// AppendInt appends an int to b.
func AppendInt(b []byte, v int32) []byte { return binary.BigEndian.AppendUint32(b, uint32(v)) }

// AppendLong appends a long to b.
func AppendLong(b []byte, v int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(v)) }

// AppendText appends a string or a buffer to b. The two have the same encoding.
func AppendText(b []byte, s string) []byte { return append(AppendInt(b, int32(len(s))), s...) }

// AppendNull appends a null buffer, string or vector to b.
func AppendNull(b []byte) []byte { return AppendInt(b, -1) }

// PutInt overwrites the first four bytes of b. It fills in a length that was not known when its place was appended.
func PutInt(b []byte, v int32) { binary.BigEndian.PutUint32(b, uint32(v)) }

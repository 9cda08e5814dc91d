package client

import "encoding/binary"

// The wire types of Protocol Buffers that etcd's messages use.
const (
	wireVarint = 0
	wireBytes  = 2
)

// message is an encoded Protocol Buffers message.
type message []byte

// withInt appends an integer or Boolean field.
func (m message) withInt(field int, value uint64) message {
	return binary.AppendUvarint(binary.AppendUvarint(m, uint64(field<<3|wireVarint)), value)
}

// withBytes appends a field that holds bytes or a nested message.
func (m message) withBytes(field int, value []byte) message {
	m = binary.AppendUvarint(binary.AppendUvarint(m, uint64(field<<3|wireBytes)), uint64(len(value)))
	return append(m, value...)
}

// intField returns the value of an integer or Boolean field, or zero if the field is absent.
func (m message) intField(field int) uint64 {
	value, _ := m.find(field)
	return value
}

// bytesField returns the first value of a field that holds bytes or a nested message, or nil if the field is absent.
func (m message) bytesField(field int) message {
	_, contents := m.find(field)
	return contents
}

// find returns the first occurrence of a field. It treats the fields after a malformed one as absent.
func (m message) find(field int) (value uint64, contents message) {
	for {
		tag, n := binary.Uvarint(m)
		if n <= 0 {
			return 0, nil
		}
		m = m[n:]
		if value, n = binary.Uvarint(m); n <= 0 {
			return 0, nil
		}
		m, contents = m[n:], nil
		if tag&7 == wireBytes && value <= uint64(len(m)) {
			contents, m = m[:value], m[value:]
		} else if tag&7 != wireVarint {
			return 0, nil
		}
		if tag>>3 == uint64(field) {
			return value, contents
		}
	}
}

package client

import (
	"hash/crc32"
	"strconv"
)

// bufferedRequestSize is the size in bytes of a request in buffered mode. Members read that much before they respond,
// and common proxies accept it.
const bufferedRequestSize = 512 << 10

// castagnoli is the CRC-32C table.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// append appends the line to b, with its number on the current connection and its checksum.
func (l *pendingLine) append(b []byte, number uint64) []byte {
	b = append(strconv.AppendUint(b, number, 10), ' ')
	const digits = "0123456789abcdef"
	for shift := 28; shift >= 0; shift -= 4 {
		b = append(b, digits[l.sum>>shift&15])
	}
	return append(append(b, ' '), l.text...)
}

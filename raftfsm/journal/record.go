package journal

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

const (
	recordHead = 16
	entryHead  = 37
)

// roundToBlocks rounds n bytes up to a multiple of the block size.
func roundToBlocks(n int) int { return (n + blockBytes - 1) / blockBytes * blockBytes }

// recordBytes returns the size of the record for entries, including padding.
func recordBytes(entries []*raft.Log) uint64 {
	n := recordHead
	for _, e := range entries {
		n += entryHead + len(e.Data) + len(e.Extensions)
	}
	return uint64(roundToBlocks(n))
}

// makeRecord encodes entries as a record that starts at from, reusing the buffer b. It returns the record and the
// position of its end.
func makeRecord(b []byte, from position, entries []*raft.Log) ([]byte, position) {
	b = slices.Grow(b[:0], int(recordBytes(entries)))[:recordHead]
	for _, e := range entries {
		b = AppendEntry(b, e)
	}
	binary.BigEndian.PutUint32(b[4:], uint32(len(b)-recordHead))
	binary.BigEndian.PutUint64(b[8:], from.at)
	sum := crc32.Update(from.sum, castagnoli, b[4:])
	binary.BigEndian.PutUint32(b, sum)
	b = append(b, make([]byte, roundToBlocks(len(b))-len(b))...)
	return b, position{from.at + uint64(len(b)), sum}
}

// readRecord decodes the record at the start of b, which consists of whole blocks. ok is false if there is no valid
// record chained to from. The entries share memory with b.
func readRecord(b []byte, from position) (entries []raft.Log, end position, ok bool) {
	if len(b) == 0 {
		return nil, from, false
	}
	length := uint64(binary.BigEndian.Uint32(b[4:]))
	if binary.BigEndian.Uint64(b[8:]) != from.at || length == 0 || length > uint64(len(b)-recordHead) {
		return nil, from, false
	}
	b = b[:recordHead+length]
	sum := crc32.Update(from.sum, castagnoli, b[4:])
	if binary.BigEndian.Uint32(b) != sum {
		return nil, from, false
	}
	for rest := b[recordHead:]; len(rest) > 0; {
		e, n := ReadEntry(rest)
		if n == 0 {
			return nil, from, false
		}
		entries, rest = append(entries, e), rest[n:]
	}
	return entries, position{from.at + uint64(roundToBlocks(len(b))), sum}, true
}

// AppendEntry appends the encoding of a log entry to b.
func AppendEntry(b []byte, e *raft.Log) []byte {
	return append(append(AppendEntryHead(b, e), e.Data...), e.Extensions...)
}

// AppendEntryHead appends the part of an entry's encoding that precedes its data and its extensions.
func AppendEntryHead(b []byte, e *raft.Log) []byte {
	b = binary.BigEndian.AppendUint64(b, e.Index)
	b = binary.BigEndian.AppendUint64(b, e.Term)
	b = append(b, byte(e.Type))
	b = binary.BigEndian.AppendUint64(b, uint64(e.AppendedAt.Unix()))
	b = binary.BigEndian.AppendUint32(b, uint32(e.AppendedAt.Nanosecond()))
	b = binary.BigEndian.AppendUint32(b, uint32(len(e.Data)))
	return binary.BigEndian.AppendUint32(b, uint32(len(e.Extensions)))
}

// ReadEntry decodes the entry at the start of b, with which it shares memory. The returned length is 0 if the entry is
// truncated.
func ReadEntry(b []byte) (e raft.Log, length int) {
	if len(b) < entryHead {
		return e, 0
	}
	data, extensions := uint64(binary.BigEndian.Uint32(b[29:])), uint64(binary.BigEndian.Uint32(b[33:]))
	if data+extensions > uint64(len(b)-entryHead) {
		return e, 0
	}
	e = raft.Log{
		Index: binary.BigEndian.Uint64(b), Term: binary.BigEndian.Uint64(b[8:]), Type: raft.LogType(b[16]),
		AppendedAt: time.Unix(int64(binary.BigEndian.Uint64(b[17:])), int64(binary.BigEndian.Uint32(b[25:]))),
	}
	body := b[entryHead : entryHead+data+extensions]
	if data > 0 {
		e.Data = body[:data:data]
	}
	if extensions > 0 {
		e.Extensions = body[data:]
	}
	return e, entryHead + len(body)
}

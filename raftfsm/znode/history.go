package znode

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"
	"sort"
	"unsafe"

	"holt/raftfsm/acl"
)

// Limits of the history. They are not configurable, because all members must retain the same records.
const (
	// MaxHistoryBytes limits the total size of the encoded records.
	MaxHistoryBytes = 16 << 20
	// MaxHistoryRecords limits the number of records.
	MaxHistoryRecords = 100_000
	// MaxLargeRecordBytes is a separate budget, from Version9Rules on, for the chunks of more than largeChunkBytes. The
	// record of a huge transaction, such as the end of a session with 200,000 ephemeral znodes, would otherwise evict all
	// others and then itself, and every client with a watch would lose its place.
	MaxLargeRecordBytes = 128 << 20
	largeChunkBytes     = MaxHistoryBytes / 2

	// A chunk is closed once it reaches either limit. Records are evicted a whole chunk at a time.
	chunkBytes   = 64 << 10
	chunkRecords = 1024
)

// History holds the events of the most recent transactions: their paths and types, but no data. A History is immutable;
// records appended later are not visible through it.
//
// Records are stored encoded in chunks, so 100,000 records put little load on the garbage collector and a snapshot only
// has to copy bytes.
type History struct {
	full    []chunk
	tail    chunk
	floor   Zxid // the history is complete for all zxids above floor
	bytes   int
	records int
	large   int // the part of bytes that is in chunks of more than largeChunkBytes

	restored Zxid // zxid of the last restore, or 0
}

// chunk holds encoded records. The zxid of the first record is relative to base. b is append-only, so the bytes visible
// through an older History never change.
type chunk struct {
	base, last Zxid
	records    int
	spending   int // number of records that spent one-shot watches
	b          []byte
	crc        uint32 // the CRC32C of b
	seekPoints []seekPoint
}

// seekPoint is the offset in a chunk just after the record with the given zxid. There is one every seekInterval
// records, so that a reader that is nearly up to date does not decode the whole chunk for each new record.
type seekPoint struct {
	zxid Zxid
	at   int
}

const seekInterval = 32

// seek returns the chunk's bytes from the last seek point at or before z, and the zxid that their first record is
// relative to.
func (c *chunk) seek(z Zxid) (at Zxid, b []byte) {
	i := sort.Search(len(c.seekPoints), func(i int) bool { return c.seekPoints[i].zxid > z })
	if i == 0 {
		return c.base, c.b
	}
	m := c.seekPoints[i-1]
	return m.zxid, c.b[m.at:]
}

// addSeekPoint adds a seek point at the end of the chunk if one is due.
func (c *chunk) addSeekPoint() {
	if c.records%seekInterval == 0 && c.records > 0 {
		c.seekPoints = append(c.seekPoints, seekPoint{c.last, len(c.b)})
	}
}

// reindex rebuilds the seek points and counters of a chunk that was read from a snapshot.
func (c *chunk) reindex() {
	whole := *c
	c.last, c.records, c.spending = c.base, 0, 0
	var r Record
	for b := whole.b; len(b) > 0; c.records++ {
		c.b = whole.b[:len(whole.b)-len(b)]
		c.addSeekPoint()
		b = r.decode(b, c.last)
		c.last = r.Zxid
		if r.spends() {
			c.spending++
		}
	}
	c.b, c.crc = whole.b, crc32.Checksum(whole.b, castagnoli)
}

// Floor returns the zxid after which the history is complete.
func (h *History) Floor() Zxid { return h.floor }

// Restored returns the zxid of the last restore, or 0 if there was none. A client whose position is before that zxid
// has seen a tree that no longer exists.
func (h *History) Restored() Zxid { return h.restored }

// Len returns the number of records.
func (h *History) Len() int { return h.records }

// Bytes returns the total size of the encoded records.
func (h *History) Bytes() int { return h.bytes }

// After returns an iterator over the records after z, oldest first. If the history does not reach back to z, it returns
// nil and false. Each Record is valid only until the next one is yielded. Its paths remain valid, but keep their chunk
// in memory.
func (h *History) After(z Zxid) (records iter.Seq[*Record], whole bool) {
	if z < h.floor {
		return nil, false
	}
	return func(yield func(*Record) bool) {
		var r Record
		for i := h.firstChunkAfter(z); i <= len(h.full); i++ {
			at, b := h.chunkAt(i).seek(z)
			for len(b) > 0 {
				b = r.decode(b, at)
				at = r.Zxid
				if at > z && !yield(&r) {
					return
				}
			}
		}
	}, true
}

// BytesAfter returns how many bytes After(z) decodes, including those of the earlier records that it skips. A record is
// decoded as a whole, so this lets a reader avoid a large one.
func (h *History) BytesAfter(z Zxid) int {
	size := 0
	for i := h.firstChunkAfter(z); i <= len(h.full); i++ {
		_, b := h.chunkAt(i).seek(z)
		size += len(b)
	}
	return size
}

// firstChunkAfter returns the index of the first chunk that ends after z, which is beyond the tail if there is none.
func (h *History) firstChunkAfter(z Zxid) int {
	return sort.Search(len(h.full)+1, func(i int) bool { return h.chunkAt(i).last > z })
}

// chunkAt returns a chunk by its index. The tail follows the full chunks.
func (h *History) chunkAt(i int) *chunk {
	if i < len(h.full) {
		return &h.full[i]
	}
	return &h.tail
}

// add appends a copy of r and evicts old records if necessary.
func (h *History) add(r *Record, limits *retention) {
	if h.tail.records >= chunkRecords || len(h.tail.b) >= chunkBytes {
		h.full = append(h.full, h.tail)
		// Preallocate the next chunk at about the same size. Growing it from zero would allocate five times as much.
		h.tail = chunk{base: h.tail.last, last: h.tail.last, b: make([]byte, 0, min(len(h.tail.b), chunkBytes)+chunkBytes/64)}
	}
	t := &h.tail
	t.addSeekPoint()
	before := len(t.b)
	if size := r.eventBytes(); size > chunkBytes { // Growing step by step would copy a large record many times.
		t.b = slices.Grow(t.b, size+4*len(r.Events))
	}
	t.b = r.encode(t.b, t.last)
	t.crc = crc32.Update(t.crc, castagnoli, t.b[before:])
	t.last = r.Zxid
	t.records++
	if r.spends() {
		t.spending++
	}
	h.records++
	h.bytes += len(t.b) - before
	h.large += t.largeBytes() // The chunk was small before, or it would have been closed.
	h.trim(limits)
}

// largeBytes returns the size of the chunk if it is a large one, and otherwise 0.
func (c *chunk) largeBytes() int {
	if len(c.b) > largeChunkBytes {
		return len(c.b)
	}
	return 0
}

// within reports whether the history is within the limits.
func (h *History) within(limits *retention) bool {
	if h.records > limits.eventRecords {
		return false
	}
	return h.bytes <= limits.eventBytes || h.large <= limits.largeEventBytes && h.bytes-h.large <= limits.eventBytes
}

// eventBytes returns a lower bound on the size of the encoded record that is cheap to compute.
func (r *Record) eventBytes() (size int) {
	var last acl.List
	for i := range r.Events {
		e := &r.Events[i]
		size += len(e.Path.String())
		if !e.ACL.IsOpen() && e.ACL != last {
			size += len(e.ACL.Encoded())
			last = e.ACL
		}
	}
	return size
}

// resetTo discards all records and moves the floor to z. It is used for a transaction that cannot have a record.
func (h *History) resetTo(z Zxid) {
	*h = History{floor: z, tail: chunk{base: z, last: z}, restored: h.restored}
}

// trim evicts the oldest chunks until the history is within the limits.
func (h *History) trim(limits *retention) {
	for range len(h.full) + 1 {
		if h.within(limits) {
			return
		}
		c := h.tail
		if len(h.full) > 0 {
			c, h.full = h.full[0], h.full[1:]
		} else {
			h.tail = chunk{base: c.last, last: c.last}
		}
		if len(c.b) > 2*chunkBytes { // The array behind full would keep the chunk in memory, and older histories still read it.
			h.full = append([]chunk(nil), h.full...)
		}
		h.floor = c.last
		h.bytes -= len(c.b)
		h.large -= c.largeBytes()
		h.records -= c.records
	}
}

// clip returns a copy of h that can be appended to without affecting other histories that share its memory.
func (h History) clip() History {
	h.full, h.tail.b, h.tail.seekPoints = slices.Clip(h.full), slices.Clip(h.tail.b), slices.Clip(h.tail.seekPoints)
	return h
}

// Bits in the type byte of an encoded event.
const (
	eventACL   = 8    // the ACL follows the path; an empty string repeats the record's previous ACL
	eventAbove = 0x80 // Event.Above follows the ACL
	eventCause = 7    // mask for the cause, after shifting right by 4
)

func (r *Record) encode(b []byte, base Zxid) []byte {
	b = appendNums(b, uint64(r.Zxid-base))
	shift := 0
	if r.spends() {
		b, shift = append(b, 0), spentBits // An event count is never 0, so a leading 0 marks a record that spent watches.
	}
	b = appendNums(b, uint64(len(r.Events)))
	var last acl.List
	for _, e := range r.Events {
		t := byte(e.Type) | byte(e.Cause)<<4
		if !e.ACL.IsOpen() {
			t |= eventACL
		}
		if e.Above > 0 {
			t |= eventAbove
		}
		b = appendString(append(b, t), e.Path.String())
		switch {
		case e.ACL.IsOpen():
		case e.ACL == last:
			b = append(b, 0)
		default:
			b = appendString(b, e.ACL.Encoded())
			last = e.ACL
		}
		if e.Above > 0 {
			b = append(b, e.Above)
		}
	}
	b = binary.AppendUvarint(b, uint64(len(r.Told)))
	owner := Owner(0)
	for _, t := range r.Told {
		b = appendNums(b, uint64(t.Owner-owner), uint64(t.Event)<<shift|uint64(t.Spent))
		owner = t.Owner
	}
	return b
}

// decode reads one record from b and returns the remaining bytes. b must come from encode or have passed checkRecords.
func (r *Record) decode(b []byte, base Zxid) []byte {
	d := trustedReader{b: b}
	r.Zxid = base + Zxid(d.num())
	r.Events, r.Told = r.Events[:0], r.Told[:0]
	events, shift := d.num(), 0
	if events == 0 {
		events, shift = d.num(), spentBits
	}
	var last acl.List
	for range events {
		t := d.byte()
		e := Event{Type: EventType(t & (eventACL - 1)), Cause: Reason(t >> 4 & eventCause), Path: Path{d.str()}}
		if t&eventACL != 0 {
			if s := d.str(); s != "" {
				last = acl.Known(s)
			}
			e.ACL = last
		}
		if t&eventAbove != 0 {
			e.Above = d.byte()
		}
		r.Events = append(r.Events, e)
	}
	owner := Owner(0)
	for range d.num() {
		owner += Owner(d.num())
		n := d.num()
		r.Told = append(r.Told, Told{owner, int(n >> shift), Spent(n & (1<<shift - 1))})
	}
	return d.b
}

// trustedReader parses bytes that are known to be valid. It panics on malformed input.
type trustedReader struct{ b []byte }

func (d *trustedReader) byte() byte {
	c := d.b[0]
	d.b = d.b[1:]
	return c
}

func (d *trustedReader) num() uint64 {
	n, size := binary.Uvarint(d.b)
	d.b = d.b[size:]
	return n
}

// str returns a string that shares memory with the input, which is never modified.
func (d *trustedReader) str() string { return d.take(d.num()) }

// take is like str for a string of n bytes without a length prefix.
func (d *trustedReader) take(n uint64) string {
	s := d.b[:n:n]
	d.b = d.b[n:]
	return unsafe.String(unsafe.SliceData(s), len(s))
}

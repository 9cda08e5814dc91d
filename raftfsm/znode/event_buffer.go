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

// Limits of the event buffer. They are not configurable, because all members must retain the same records.
const (
	// MaxEventBufferBytes limits the total size of the encoded records.
	MaxEventBufferBytes = 16 << 20
	// MaxEventBufferRecords limits the number of records.
	MaxEventBufferRecords = 100_000
	// MaxLargeRecordBytes is a separate budget, from Version9Rules on, for the chunks of more than largeChunkBytes. The
	// record of a huge transaction, such as the end of a session with 200,000 ephemeral znodes, would otherwise evict all
	// others and then itself, and every client with a watch would lose its place.
	MaxLargeRecordBytes = 128 << 20
	largeChunkBytes     = MaxEventBufferBytes / 2

	// A chunk is closed once it reaches either limit. Records are evicted a whole chunk at a time.
	chunkBytes   = 64 << 10
	chunkRecords = 1024
)

// EventBuffer holds the events of the most recent transactions: their paths and types, but no data. An EventBuffer is immutable;
// records appended later are not visible through it.
//
// Records are stored encoded in chunks, so 100,000 records put little load on the garbage collector and a snapshot only
// has to copy bytes.
type EventBuffer struct {
	full    []chunk
	tail    chunk
	floor   Zxid // the event buffer is complete for all zxids above floor
	bytes   int
	records int
	large   int // the part of bytes that is in chunks of more than largeChunkBytes

	restored Zxid // zxid of the last restore, or 0
}

// chunk holds encoded records. The zxid of the first record is relative to base. b is append-only, so the bytes visible
// through an older EventBuffer never change.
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

// Floor returns the zxid after which the event buffer is complete.
func (eb *EventBuffer) Floor() Zxid { return eb.floor }

// Restored returns the zxid of the last restore, or 0 if there was none. A client whose position is before that zxid
// has seen a tree that no longer exists.
func (eb *EventBuffer) Restored() Zxid { return eb.restored }

// Len returns the number of records.
func (eb *EventBuffer) Len() int { return eb.records }

// Bytes returns the total size of the encoded records.
func (eb *EventBuffer) Bytes() int { return eb.bytes }

// After returns an iterator over the records after z, oldest first. If the event buffer does not reach back to z, it returns
// nil and false. Each Record is valid only until the next one is yielded. Its paths remain valid, but keep their chunk
// in memory.
func (eb *EventBuffer) After(z Zxid) (records iter.Seq[*Record], whole bool) {
	if z < eb.floor {
		return nil, false
	}
	return func(yield func(*Record) bool) {
		var r Record
		for i := eb.firstChunkAfter(z); i <= len(eb.full); i++ {
			at, b := eb.chunkAt(i).seek(z)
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
func (eb *EventBuffer) BytesAfter(z Zxid) int {
	size := 0
	for i := eb.firstChunkAfter(z); i <= len(eb.full); i++ {
		_, b := eb.chunkAt(i).seek(z)
		size += len(b)
	}
	return size
}

// firstChunkAfter returns the index of the first chunk that ends after z, which is beyond the tail if there is none.
func (eb *EventBuffer) firstChunkAfter(z Zxid) int {
	return sort.Search(len(eb.full)+1, func(i int) bool { return eb.chunkAt(i).last > z })
}

// chunkAt returns a chunk by its index. The tail follows the full chunks.
func (eb *EventBuffer) chunkAt(i int) *chunk {
	if i < len(eb.full) {
		return &eb.full[i]
	}
	return &eb.tail
}

// add appends a copy of r and evicts old records if necessary.
func (eb *EventBuffer) add(r *Record, limits *retention) {
	if eb.tail.records >= chunkRecords || len(eb.tail.b) >= chunkBytes {
		eb.full = append(eb.full, eb.tail)
		// Preallocate the next chunk at about the same size. Growing it from zero would allocate five times as much.
		eb.tail = chunk{base: eb.tail.last, last: eb.tail.last, b: make([]byte, 0, min(len(eb.tail.b), chunkBytes)+chunkBytes/64)}
	}
	t := &eb.tail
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
	eb.records++
	eb.bytes += len(t.b) - before
	eb.large += t.largeBytes() // The chunk was small before, or it would have been closed.
	eb.trim(limits)
}

// largeBytes returns the size of the chunk if it is a large one, and otherwise 0.
func (c *chunk) largeBytes() int {
	if len(c.b) > largeChunkBytes {
		return len(c.b)
	}
	return 0
}

// within reports whether the event buffer is within the limits.
func (eb *EventBuffer) within(limits *retention) bool {
	if eb.records > limits.eventRecords {
		return false
	}
	return eb.bytes <= limits.eventBytes || eb.large <= limits.largeEventBytes && eb.bytes-eb.large <= limits.eventBytes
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
func (eb *EventBuffer) resetTo(z Zxid) {
	*eb = EventBuffer{floor: z, tail: chunk{base: z, last: z}, restored: eb.restored}
}

// trim evicts the oldest chunks until the event buffer is within the limits.
func (eb *EventBuffer) trim(limits *retention) {
	for range len(eb.full) + 1 {
		if eb.within(limits) {
			return
		}
		c := eb.tail
		if len(eb.full) > 0 {
			c, eb.full = eb.full[0], eb.full[1:]
		} else {
			eb.tail = chunk{base: c.last, last: c.last}
		}
		if len(c.b) > 2*chunkBytes { // The array behind full would keep the chunk in memory, and older event buffers still read it.
			eb.full = append([]chunk(nil), eb.full...)
		}
		eb.floor = c.last
		eb.bytes -= len(c.b)
		eb.large -= c.largeBytes()
		eb.records -= c.records
	}
}

// clip returns a copy of eb that can be appended to without affecting other event buffers that share its memory.
func (eb EventBuffer) clip() EventBuffer {
	eb.full, eb.tail.b, eb.tail.seekPoints = slices.Clip(eb.full), slices.Clip(eb.tail.b), slices.Clip(eb.tail.seekPoints)
	return eb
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

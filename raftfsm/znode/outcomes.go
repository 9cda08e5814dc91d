package znode

import (
	"iter"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Outcomes holds the results of recent transactions that had an idempotency key, oldest first. An Outcomes value is
// immutable; outcomes appended later are not visible through it.
//
// Like the history, outcomes are stored encoded in chunks, so half a million of them put little load on the garbage
// collector.
type Outcomes struct {
	full  [][]byte // closed chunks
	tail  []byte   // the open chunk; append-only, so the bytes visible to older copies never change
	start int      // offset of the oldest outcome in the first chunk
	count int
	bytes int    // total size of the stored outcomes
	sum   uint64 // sum of the hashes of their encodings
}

// outcomePos locates an outcome by its chunk number, counted since the index was built, and its offset in that chunk.
type outcomePos struct{ chunk, at uint32 }

// outcomeIndex finds outcomes by key. It is private to the machine and is rebuilt from Outcomes.
type outcomeIndex struct {
	byKey map[[16]byte]outcomePos
	first uint32 // number of the first chunk
}

// outcome is a decoded outcome. body shares memory with its chunk.
type outcome struct {
	key, fingerprint [16]byte
	zxid             Zxid
	due              int64 // expiry in milliseconds since the Unix epoch; extended while owner is alive
	owner            Owner // the transaction's session or the session that it opened; 0 if there is none
	body             []byte
}

// Len returns the number of stored outcomes.
func (o *Outcomes) Len() int { return o.count }

// Bytes returns the total size of the stored outcomes.
func (o *Outcomes) Bytes() int { return o.bytes }

func (o outcome) encode(b []byte) []byte {
	b = append(append(b, o.key[:]...), o.fingerprint[:]...)
	b = appendNums(b, uint64(o.zxid), uint64(o.due), uint64(o.owner), uint64(len(o.body)))
	return append(b, o.body...)
}

// decodeOutcome decodes the first outcome in b, which must come from encode or have passed checkOutcome.
func decodeOutcome(b []byte) (o outcome, rest []byte) {
	copy(o.key[:], b)
	copy(o.fingerprint[:], b[len(o.key):])
	d := trustedReader{b: b[len(o.key)+len(o.fingerprint):]}
	o.zxid, o.due, o.owner = Zxid(d.num()), int64(d.num()), Owner(d.num())
	n := d.num()
	o.body = d.b[:n:n]
	return o, d.b[n:]
}

// chunk returns chunk i. The tail is the last chunk.
func (o *Outcomes) chunk(i int) []byte {
	if i < len(o.full) {
		return o.full[i]
	}
	return o.tail
}

// all yields each stored outcome and its encoding, oldest first.
func (o *Outcomes) all() iter.Seq2[outcome, []byte] {
	return func(yield func(outcome, []byte) bool) {
		start := o.start
		for i := range len(o.full) + 1 {
			b := o.chunk(i)[start:]
			for start = 0; len(b) > 0; {
				one, rest := decodeOutcome(b)
				if !yield(one, b[:len(b)-len(rest)]) {
					return
				}
				b = rest
			}
		}
	}
}

// clip returns a copy of o that can be appended to without affecting other copies that share its memory.
func (o Outcomes) clip() Outcomes {
	o.full, o.tail = slices.Clip(o.full), slices.Clip(o.tail)
	return o
}

// index builds the index of the stored outcomes.
func (o *Outcomes) index() outcomeIndex {
	x := outcomeIndex{byKey: make(map[[16]byte]outcomePos, o.count)}
	at := o.start
	for i := range len(o.full) + 1 {
		b := o.chunk(i)
		for at < len(b) {
			one, rest := decodeOutcome(b[at:])
			x.byKey[one.key] = outcomePos{uint32(i), uint32(at)}
			at = len(b) - len(rest)
		}
		at = 0
	}
	return x
}

// find returns the most recent outcome stored under key.
func (o *Outcomes) find(key [16]byte, x *outcomeIndex) (one outcome, ok bool) {
	p, ok := x.byKey[key]
	if ok {
		one, _ = decodeOutcome(o.chunk(int(p.chunk - x.first))[p.at:])
	}
	return one, ok
}

// add appends an outcome.
func (o *Outcomes) add(one outcome, x *outcomeIndex) {
	if len(o.tail) >= chunkBytes {
		o.full = append(o.full, o.tail)
		o.tail = make([]byte, 0, chunkBytes+chunkBytes/16)
	}
	before := len(o.tail)
	o.tail = one.encode(o.tail)
	x.byKey[one.key] = outcomePos{x.first + uint32(len(o.full)), uint32(before)}
	o.count++
	o.bytes += len(o.tail) - before
	o.sum += xxhash.Sum64(o.tail[before:])
}

// oldest returns the oldest outcome.
func (o *Outcomes) oldest() outcome {
	one, _ := decodeOutcome(o.chunk(0)[o.start:])
	return one
}

// dropOldest evicts the oldest outcome.
func (o *Outcomes) dropOldest(x *outcomeIndex) {
	b := o.chunk(0)
	one, rest := decodeOutcome(b[o.start:])
	if (x.byKey[one.key] == outcomePos{x.first, uint32(o.start)}) { // Otherwise the key was stored again later.
		delete(x.byKey, one.key)
	}
	next := len(b) - len(rest)
	o.count--
	o.bytes -= next - o.start
	o.sum -= xxhash.Sum64(b[o.start:next])
	if o.start = next; len(rest) > 0 {
		return
	}
	o.start = 0
	x.first++
	if len(o.full) > 0 {
		o.full = o.full[1:]
	} else {
		o.tail = make([]byte, 0, chunkBytes+chunkBytes/16)
	}
}

// trim evicts the oldest outcomes until both limits are met.
func (o *Outcomes) trim(count, bytes int, x *outcomeIndex) {
	for o.count > 0 && (o.count > count || o.bytes > bytes) {
		o.dropOldest(x)
	}
}

package znode

import (
	"iter"

	"github.com/cespare/xxhash/v2"
)

// minOutcomeChunkBytes is the smallest size at which a chunk of outcomes is closed.
const minOutcomeChunkBytes = 256

// outcomeQueue holds the outcomes of one client in the order of their expiry. A copy of the struct is immutable.
//
// Like the history, outcomes are stored encoded in chunks, so half a million of them put little load on the garbage
// collector. The size of a chunk follows the size of the queue, so that a client with few outcomes wastes little memory.
type outcomeQueue struct {
	client clientKey
	full   [][]byte // closed chunks
	tail   []byte   // the open chunk; append-only, so the bytes visible to older copies never change
	first  uint32   // number of the first chunk
	start  int      // offset of the oldest outcome in the first chunk
	count  int
	bytes  int    // total size of the encodings
	sum    uint64 // sum of the hashes of the encodings

	dropped int // bytes of the chunks that were dropped since full was last copied
}

// outcomePos locates an outcome by its queue, the number of its chunk and its offset in that chunk. It holds no pointer,
// so the garbage collector does not scan the index.
type outcomePos struct {
	client    clientKey
	chunk, at uint32
}

// digestSum returns the queue's contribution to the digest. Multiplying by the key, which is odd, ties the outcomes to
// their client. The key noClient is 0, which leaves out the outcomes that were stored before EighthRules.
func (q *outcomeQueue) digestSum() uint64 { return q.sum * uint64(q.client) }

// weight measures the larger of the queue's shares of MaxOutcomes and of MaxOutcomeBytes.
func (q *outcomeQueue) weight() int64 {
	return max(int64(q.count)*MaxOutcomeBytes, int64(q.bytes)*MaxOutcomes)
}

// chunk returns chunk i, counted from the first. The tail is the last chunk.
func (q *outcomeQueue) chunk(i int) []byte {
	if i < len(q.full) {
		return q.full[i]
	}
	return q.tail
}

// all yields the position and the encoding of each outcome, oldest first.
func (q *outcomeQueue) all() iter.Seq2[outcomePos, []byte] {
	return func(yield func(outcomePos, []byte) bool) {
		at := q.start
		for i := range len(q.full) + 1 {
			b := q.chunk(i)
			for at < len(b) {
				_, rest := decodeOutcome(b[at:])
				end := len(b) - len(rest)
				if !yield(outcomePos{q.client, q.first + uint32(i), uint32(at)}, b[at:end]) {
					return
				}
				at = end
			}
			at = 0
		}
	}
}

// at returns the outcome at a position in the queue.
func (q *outcomeQueue) at(p outcomePos) outcome {
	one, _ := decodeOutcome(q.chunk(int(p.chunk - q.first))[p.at:])
	return one
}

// head returns the position of the oldest outcome.
func (q *outcomeQueue) head() outcomePos { return outcomePos{q.client, q.first, uint32(q.start)} }

// push appends an outcome and returns its position.
func (q *outcomeQueue) push(one outcome) outcomePos {
	if size := min(max(q.bytes/4, minOutcomeChunkBytes), chunkBytes); len(q.tail) >= size {
		q.full = append(q.full, q.tail)
		q.tail = make([]byte, 0, size+size/16)
	}
	before := len(q.tail)
	q.tail = one.encode(q.tail)
	q.count++
	q.bytes += len(q.tail) - before
	q.sum += xxhash.Sum64(q.tail[before:])
	return outcomePos{q.client, q.first + uint32(len(q.full)), uint32(before)}
}

// pop removes the oldest outcome and returns it.
func (q *outcomeQueue) pop() outcome {
	b := q.chunk(0)
	one, rest := decodeOutcome(b[q.start:])
	end := len(b) - len(rest)
	q.count--
	q.bytes -= end - q.start
	q.sum -= xxhash.Sum64(b[q.start:end])
	q.start = end
	if len(rest) == 0 {
		q.dropFirstChunk()
	}
	return one
}

func (q *outcomeQueue) dropFirstChunk() {
	q.start = 0
	q.first++
	if len(q.full) == 0 {
		q.tail = nil
		return
	}
	// The array behind full keeps the dropped chunks in memory, and older copies still read it. It is therefore replaced
	// whenever the dropped chunks amount to an eighth of the rest.
	q.dropped += len(q.full[0])
	q.full = q.full[1:]
	if q.dropped > q.bytes/8 {
		q.full, q.dropped = append([][]byte(nil), q.full...), 0
	}
}

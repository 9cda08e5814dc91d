package znode

import (
	"container/heap"
	"iter"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/btree"
)

// outcomeQueueOverhead estimates the memory of a queue apart from its outcomes. It counts against MaxOutcomeBytes for
// every queue but the first, so that the limit also holds if each outcome has a client of its own.
const outcomeQueueOverhead = 512

// outcomeTable is the machine's mutable form of Outcomes. Its indexes are not part of the state. The heaps break ties by
// client, so their layout never affects a result.
type outcomeTable struct {
	outcomeTotals
	queues   map[clientKey]*liveQueue // only queues that are not empty
	byKey    map[[16]byte]outcomePos  // the most recent outcome of each key
	byExpiry queueHeap                // first the queue whose oldest outcome expires first
	byWeight queueHeap                // first the heaviest queue

	published sortedMap[clientKey, *outcomeQueue] // copies of the queues, except for the changes in stale
	stale     []*liveQueue                        // the queues that have changed since the last call of view
}

// liveQueue is a queue in an outcomeTable.
type liveQueue struct {
	outcomeQueue
	slots [2]int // its positions in the two heaps
	stale bool   // whether it is in outcomeTable.stale
}

// newOutcomeTable returns a table that continues from o. It does not modify o.
func newOutcomeTable(o *Outcomes) *outcomeTable {
	t := &outcomeTable{
		published: new(btree.Map[clientKey, *outcomeQueue]),
		queues:    make(map[clientKey]*liveQueue), byKey: make(map[[16]byte]outcomePos, o.count),
		byExpiry: queueHeap{slot: 0}, byWeight: queueHeap{slot: 1},
	}
	for stored := range o.queues() {
		q := &liveQueue{outcomeQueue: *stored}
		q.full, q.tail = slices.Clip(q.full), slices.Clip(q.tail) // Other machines may append to the same arrays.
		t.enter(q)
		for pos, b := range q.all() {
			one, _ := decodeOutcome(b)
			if other, ok := t.find(one.key); !ok || other.zxid <= one.zxid {
				t.byKey[one.key] = pos
			}
		}
		t.noteChange(q)
	}
	return t
}

// view returns the current outcomes. It takes time in proportion to the number of queues that have changed.
func (t *outcomeTable) view() Outcomes {
	for _, q := range t.stale {
		q.stale = false
		if q.count > 0 {
			t.published.Set(q.client, new(q.outcomeQueue))
		}
	}
	clear(t.stale)
	t.stale = t.stale[:0]
	if t.count == 0 {
		return Outcomes{}
	}
	return Outcomes{byClient: mapOf(t.published).Copy(), heaviest: t.byWeight.first().weight(), outcomeTotals: t.outcomeTotals}
}

// find returns the most recent outcome that is stored under key.
func (t *outcomeTable) find(key [16]byte) (one outcome, ok bool) {
	pos, ok := t.byKey[key]
	if ok {
		one = t.queues[pos.client].at(pos)
	}
	return one, ok
}

// store appends an outcome to the queue of a client.
func (t *outcomeTable) store(client clientKey, one outcome) {
	q := t.queues[client]
	if q == nil {
		q = &liveQueue{client: client}
		t.enter(q)
	}
	t.add(&q.outcomeQueue, -1)
	t.byKey[one.key] = q.push(one)
	t.noteChange(q)
}

// dropOldest evicts the oldest outcome of q, and returns it.
//
// If that uncovers an earlier outcome with the same key in another queue, the index does not lead to it, although a
// rebuilt index would. That makes no difference, because a key is stored again only after its outcome has expired.
func (t *outcomeTable) dropOldest(q *liveQueue) outcome {
	t.add(&q.outcomeQueue, -1)
	head := q.head()
	one := q.pop()
	if t.byKey[one.key] == head { // Otherwise the key was stored again later.
		delete(t.byKey, one.key)
	}
	if q.count > 0 {
		t.noteChange(q)
		return one
	}
	delete(t.queues, q.client)
	t.published.Delete(q.client)
	t.byExpiry.remove(q)
	t.byWeight.remove(q)
	return one
}

// trim evicts the oldest outcomes of the heaviest clients until both limits are met. Of n clients, one that has at most
// 1/n of each limit is therefore safe from the others. trim calls evicted for each outcome.
func (t *outcomeTable) trim(count, bytes int, evicted func(outcome)) {
	for t.count > 0 && (t.count > count || t.bytes+(len(t.queues)-1)*outcomeQueueOverhead > bytes) {
		evicted(t.dropOldest(t.byWeight.first()))
	}
}

// enter adds a new queue to the indexes. noteChange must follow.
func (t *outcomeTable) enter(q *liveQueue) {
	t.queues[q.client] = q
	t.byExpiry.Push(rankedQueue{queue: q})
	t.byWeight.Push(rankedQueue{queue: q})
}

// noteChange adds a queue that is not empty to the totals, from which it must be missing, and reorders it.
func (t *outcomeTable) noteChange(q *liveQueue) {
	t.add(&q.outcomeQueue, +1)
	t.byExpiry.setRank(q, q.at(q.head()).due)
	t.byWeight.setRank(q, -q.weight())
	if !q.stale {
		q.stale = true
		t.stale = append(t.stale, q)
	}
}

// queueHeap is a min-heap of queues. It implements heap.Interface.
type queueHeap struct {
	entries []rankedQueue
	slot    int // the element of liveQueue.slots that belongs to this heap
}

type rankedQueue struct {
	rank  int64
	queue *liveQueue
}

// first returns the queue with the lowest rank. The heap must not be empty.
func (h *queueHeap) first() *liveQueue { return h.entries[0].queue }

func (h *queueHeap) setRank(q *liveQueue, rank int64) {
	h.entries[q.slots[h.slot]].rank = rank
	heap.Fix(h, q.slots[h.slot])
}

func (h *queueHeap) remove(q *liveQueue) { heap.Remove(h, q.slots[h.slot]) }

func (h *queueHeap) Len() int { return len(h.entries) }

func (h *queueHeap) Less(i, j int) bool {
	a, b := h.entries[i], h.entries[j]
	if a.rank != b.rank {
		return a.rank < b.rank
	}
	return a.queue.client < b.queue.client
}

func (h *queueHeap) Swap(i, j int) {
	e := h.entries
	e[i], e[j] = e[j], e[i]
	e[i].queue.slots[h.slot], e[j].queue.slots[h.slot] = i, j
}

func (h *queueHeap) Push(entry any) {
	e := entry.(rankedQueue)
	e.queue.slots[h.slot] = len(h.entries)
	h.entries = append(h.entries, e)
}

// Pop removes the last entry. No caller needs it, so it returns nil.
func (h *queueHeap) Pop() any {
	last := len(h.entries) - 1
	h.entries = slices.Delete(h.entries, last, last+1)
	return nil
}

// minOutcomeChunkBytes is the smallest size at which a chunk of outcomes is closed.
const minOutcomeChunkBytes = 256

// outcomeQueue holds the outcomes of one client in the order of their expiry. A copy of the struct is immutable.
//
// Like the event buffer, outcomes are stored encoded in chunks, so half a million of them put little load on the garbage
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
// their client. The key noClient is 0, which leaves out the outcomes that were stored before Version9Rules.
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

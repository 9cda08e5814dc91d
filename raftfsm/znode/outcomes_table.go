package znode

import (
	"container/heap"
	"slices"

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
	return Outcomes{byClient: mapOf(t.published).Copy(), outcomeTotals: t.outcomeTotals}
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
		q = &liveQueue{outcomeQueue: outcomeQueue{client: client}}
		t.enter(q)
	}
	t.add(&q.outcomeQueue, -1)
	t.byKey[one.key] = q.push(one)
	t.noteChange(q)
}

// dropOldest evicts the oldest outcome of q.
//
// If that uncovers an earlier outcome with the same key in another queue, the index does not lead to it, although a
// rebuilt index would. That makes no difference, because a key is stored again only after its outcome has expired.
func (t *outcomeTable) dropOldest(q *liveQueue) {
	t.add(&q.outcomeQueue, -1)
	head := q.head()
	if key := q.pop().key; t.byKey[key] == head { // Otherwise the key was stored again later.
		delete(t.byKey, key)
	}
	if q.count > 0 {
		t.noteChange(q)
		return
	}
	delete(t.queues, q.client)
	t.published.Delete(q.client)
	t.byExpiry.remove(q)
	t.byWeight.remove(q)
}

// trim evicts the oldest outcomes of the heaviest clients until both limits are met. Of n clients, one that has at most
// 1/n of each limit is therefore safe from the others.
func (t *outcomeTable) trim(count, bytes int) {
	for t.count > 0 && (t.count > count || t.bytes+(len(t.queues)-1)*outcomeQueueOverhead > bytes) {
		t.dropOldest(t.byWeight.first())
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

package znode

import (
	"iter"

	"github.com/tidwall/btree"
)

// Outcomes holds the results of recent transactions that had an idempotency key, in one queue for each client. An
// Outcomes value is immutable; outcomes that are stored later are not visible through it. The zero value is empty.
type Outcomes struct {
	byClient sortedMap[clientKey, *outcomeQueue] // only queues that are not empty; may be nil
	outcomeTotals
}

// outcomeTotals describes the outcomes of all clients.
type outcomeTotals struct {
	count int
	bytes int    // total size of the encodings
	sum   uint64 // contribution to the digest; see outcomeQueue.digestSum
}

// add adds the outcomes in q to the totals if sign is +1, and subtracts them if sign is -1.
func (t *outcomeTotals) add(q *outcomeQueue, sign int) {
	t.count += sign * q.count
	t.bytes += sign * q.bytes
	t.sum += uint64(sign) * q.digestSum()
}

// Len returns the number of stored outcomes.
func (o *Outcomes) Len() int { return o.count }

// Bytes returns the total size of the stored outcomes.
func (o *Outcomes) Bytes() int { return o.bytes }

// queues yields the queues, sorted by client.
func (o *Outcomes) queues() iter.Seq[*outcomeQueue] {
	return func(yield func(*outcomeQueue) bool) {
		if o.byClient != nil {
			mapOf(o.byClient).Scan(func(_ clientKey, q *outcomeQueue) bool { return yield(q) })
		}
	}
}

// queue returns the queue of a client, which may be empty. It must not be modified.
func (o *Outcomes) queue(client clientKey) *outcomeQueue {
	if o.byClient != nil {
		if q, ok := o.byClient.Get(client); ok {
			return q
		}
	}
	return &outcomeQueue{client: client}
}

// insert adds a queue that the decoder has read, unless it is empty.
func (o *Outcomes) insert(q *outcomeQueue) {
	if q.count == 0 {
		return
	}
	if o.byClient == nil {
		o.byClient = new(btree.Map[clientKey, *outcomeQueue])
	}
	o.byClient.Set(q.client, q)
	o.add(q, +1)
}

// outcome is a decoded outcome. body shares memory with its chunk.
type outcome struct {
	key, fingerprint [16]byte
	zxid             Zxid
	due              int64 // expiry in milliseconds since the Unix epoch; extended while owner is alive
	owner            Owner // the transaction's session or the session that it opened; 0 if there is none
	body             []byte
}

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

package service

import "holt/raftfsm/znode"

// Sequence applies the writes of one connection in order, like a Pipeline, but on the goroutine that uses it: fill it
// with Add, call Apply, read the outcomes, and Reset it. It suits a protocol that also has to order reads between the
// writes. The zero value is empty, and a Sequence that has been reset can serve another caller.
type Sequence[T any] struct {
	caller *Caller
	batch  Batch[T]
}

// Len returns the number of requests that have been added.
func (q *Sequence[T]) Len() int { return q.batch.Len() }

// Add appends a request as Pipeline.Add does, and copies ops. It returns false if the batch is full, which an empty
// batch never is. All requests of a batch must have the same caller.
func (q *Sequence[T]) Add(s *Service, c *Caller, request T, size int, ops []znode.Op) bool {
	q.batch.service, q.caller = s, c
	txn := znode.Txn{Ops: ops}
	if len(ops) > 0 {
		c.bind(&txn, "", nil)
	}
	return q.batch.add(request, size, &txn)
}

// Apply proposes the transactions together, and retries transient errors until stop is closed or Settings.WriteWait has
// passed. If the batch then has an error, the caller must not apply later writes unless the error rules out that these
// were applied. The batch is valid until Reset.
func (q *Sequence[T]) Apply(stop <-chan struct{}) *Batch[T] {
	if b := &q.batch; len(b.txns) > 0 {
		b.results, b.err = b.service.applyInOrder(q.caller, b.txns, stop)
	}
	return &q.batch
}

// Reset empties the Sequence.
func (q *Sequence[T]) Reset() {
	q.batch.reset()
	q.caller = nil
}

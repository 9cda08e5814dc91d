package service

import (
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

const (
	// maxBatchRequests bounds the requests in a batch, including those without a transaction.
	maxBatchRequests = 4 * command.MaxBatchTxns
	// maxBatchBytes bounds the memory of the requests in a batch. A single request may be larger.
	maxBatchBytes = 1 << 20
	// maxBatchWork bounds the time for which applying a batch blocks all other writes. The unit is one znode deleted
	// recursively; 10,000 of them take 65 ms in the worst case, when a later op rolls them back. Without this limit, 256
	// requests could block the cluster for 15 s.
	maxBatchWork = 4 * znode.MaxTreeDelete
	// listWork is the cost of the longest list of children that a transaction can return.
	listWork = znode.MaxTreeDelete / 20
)

// Batch is a sequence of requests whose transactions are proposed together. It is never empty.
type Batch[T any] struct {
	service  *Service
	requests []queuedRequest[T]
	txns     []znode.Txn
	ops      []znode.Op // the backing array of the ops in txns
	work     int        // the sum of workOf over txns
	data     int        // the bytes of data in ops
	size     int        // the bytes of memory that the requests hold

	results []*znode.Result // one for each of txns, unless err is set
	err     error
}

type queuedRequest[T any] struct {
	request T
	txn     int // the index in Batch.txns, or -1
}

// Outcome describes how one request of a Pipeline ended. It is zero for a request without ops.
type Outcome struct {
	// Txn is the transaction that was proposed.
	Txn *znode.Txn
	// Result and Err are as Write returns them.
	Result *znode.Result
	Err    error
}

// Len returns the number of requests.
func (b *Batch[T]) Len() int { return len(b.requests) }

// Request returns request i. The pointer is valid until the batch is released.
func (b *Batch[T]) Request(i int) *T { return &b.requests[i].request }

// At returns request i and its outcome. The pointers are valid until the batch is released.
func (b *Batch[T]) At(i int) (*T, Outcome) {
	r := &b.requests[i]
	if r.txn < 0 {
		return &r.request, Outcome{}
	}
	o := Outcome{Txn: &b.txns[r.txn], Err: b.err}
	if o.Err == nil {
		o.Err = b.service.sessionError(o.Txn, b.results[r.txn])
	}
	if o.Err == nil {
		o.Result = b.results[r.txn]
	}
	return &r.request, o
}

// Err returns the error that kept the batch from having results, which also stops the pipeline.
func (b *Batch[T]) Err() error { return b.err }

// Zxid returns the highest zxid among the results, or 0 if there are none.
func (b *Batch[T]) Zxid() znode.Zxid {
	var z znode.Zxid
	for _, r := range b.results {
		z = max(z, r.Zxid)
	}
	return z
}

// add appends a request and reports whether it fits. An empty batch accepts any request.
func (b *Batch[T]) add(request T, size int, txn *znode.Txn) bool {
	work, data := workOf(txn)
	full := len(b.requests) == maxBatchRequests || b.size+size > maxBatchBytes || b.work+work > maxBatchWork ||
		len(b.txns) == command.MaxBatchTxns || len(b.ops)+len(txn.Ops) > command.MaxBatchOps || b.data+data > command.MaxBatchBytes
	if full && len(b.requests) > 0 {
		return false
	}
	index := -1
	if len(txn.Ops) > 0 {
		index = len(b.txns)
		start := len(b.ops)
		b.ops = append(b.ops, txn.Ops...)
		b.txns = append(b.txns, znode.Txn{Ops: b.ops[start:len(b.ops):len(b.ops)], Session: txn.Session, Generation: txn.Generation, Once: txn.Once})
	}
	b.requests = append(b.requests, queuedRequest[T]{request, index})
	b.size, b.data, b.work = b.size+size, b.data+data, b.work+work
	return true
}

// workOf returns an upper bound on the cost of applying t to any tree, and the bytes of data in t.
func workOf(t *znode.Txn) (work, data int) {
	parents, lists, trees := 0, 0, 0
	for i := range t.Ops {
		op := &t.Ops[i]
		data += op.Bytes()
		if op.Parents {
			parents = min(parents+op.Path.Depth(), znode.MaxParents)
		}
		if op.Kind == znode.Children {
			lists = listWork // The limit applies to all lists of a transaction together.
		}
		if op.Recursive {
			trees = znode.MaxTreeDelete
		}
	}
	return len(t.Ops) + parents + lists + trees, data
}

// reset empties the batch and drops its references. It keeps the slices unless they have grown large.
func (b *Batch[T]) reset() {
	clear(b.requests)
	clear(b.txns)
	clear(b.ops)
	*b = Batch[T]{service: b.service, requests: b.requests[:0], txns: b.txns[:0], ops: b.ops[:0]}
	if cap(b.ops) > maxBatchRequests {
		b.ops = nil
	}
}

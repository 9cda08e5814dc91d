package httpapi

import (
	"strconv"
	"time"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

const (
	// MaxLoadOps and MaxLoadBytes keep the batches of a tree load small enough that other writes are not delayed.
	MaxLoadOps   = 256
	MaxLoadBytes = 512 << 10
	// MaxLoadWait bounds the time for which a batch is retried while there is no leader or the member is overloaded.
	MaxLoadWait = 30 * time.Second
	// maxSkippedPaths bounds the skipped paths that a response lists.
	maxSkippedPaths = 100
)

// treeBatch is a sequence of lines that are loaded atomically.
type treeBatch struct {
	ops         []znode.Op
	setupOps    int // the number of leading ops that belong to no line
	bytes       int // the total size of the data
	first, last int64
	lines       int64
	skipped     int64
	paths       []string   // the first skipped paths
	sourceZxid  znode.Zxid // the highest zxid of the lines that preserve metadata
}

// count records that the batch includes the given line.
func (b *treeBatch) count(line int64) {
	if b.lines == 0 {
		b.first = line
	}
	b.lines++
	b.last = line
}

func (b *treeBatch) skip(p znode.Path) {
	if b.skipped++; len(b.paths) < maxSkippedPaths {
		b.paths = append(b.paths, p.String())
	}
}

// batchError reports that a batch was not loaded, or that its outcome is unknown.
type batchError struct {
	err   error
	first int64 // the batch's first line
}

func (e *batchError) Error() string {
	return "line " + strconv.FormatInt(e.first, 10) + ": " + e.err.Error()
}
func (e *batchError) Unwrap() error { return e.err }

// batchOutcome is the outcome of a batch.
type batchOutcome struct {
	batch *treeBatch
	res   *znode.Result
	err   error
}

// add appends an op, and first proposes the batch if it is full. Batch boundaries depend only on the lines, so a
// repeated load with the same idempotency key has the same batches.
func (l *treeLoad) add(op znode.Op) error {
	b, bytes := l.batch, len(op.Data)
	if size := znode.SizeOf([]znode.Op{op}); size.ExceedsLegacyLimits() {
		bytes = size.Bytes + size.PathBytes // Shorter paths and ACLs fit into a transaction in any case.
	}
	if len(b.ops) > b.setupOps && (len(b.ops)-b.setupOps >= MaxLoadOps || b.bytes+bytes > MaxLoadBytes) {
		if err := l.propose(); err != nil {
			return err
		}
		b = l.batch
	}
	b.ops = append(b.ops, op)
	b.bytes += bytes
	return nil
}

// propose waits for the previous batch, starts applying the current one, and begins a new one.
func (l *treeLoad) propose() error {
	if err := l.await(); err != nil {
		return err
	}
	b := l.batch
	l.batch = new(treeBatch)
	end := make(chan batchOutcome, 1)
	l.inFlight = end
	go func(n int) {
		res, err := l.applyBatch(b, n)
		end <- batchOutcome{b, res, err}
	}(l.next)
	l.next++
	return nil
}

// finishBatches applies the remaining ops and waits for the outcome.
func (l *treeLoad) finishBatches() error {
	if len(l.batch.ops) > 0 {
		if err := l.propose(); err != nil {
			return err
		}
	}
	if err := l.await(); err != nil {
		return err
	}
	l.addResults(batchOutcome{batch: l.batch}) // Only skipped lines remain.
	l.batch = new(treeBatch)
	return nil
}

// await waits for the batch in flight, if there is one.
func (l *treeLoad) await() error {
	if l.inFlight == nil {
		return nil
	}
	end := <-l.inFlight
	l.inFlight = nil
	l.body.restartTimeout()
	b := end.batch
	switch {
	case end.err != nil:
		return &batchError{end.err, b.first}
	case end.res.Code != znode.OK:
		return &batchError{l.req.rejection(end.res), b.first}
	case l.done.Lines == 0 && len(b.ops) > b.setupOps && end.res.Ops[b.setupOps].Loaded == znode.LoadedNot:
		parent := l.target.Parent()
		p := newProblem(wire.NoChildrenEphemerals, parent.String()+" is ephemeral, or was deleted just now").atPath(parent, end.res.Zxid)
		return &batchError{p, b.first}
	}
	l.addResults(end)
	return nil
}

// abandon waits for the batch in flight and ignores its outcome. The request must not be reused before then.
func (l *treeLoad) abandon() {
	if l.inFlight != nil {
		_ = l.await()
	}
}

// addResults adds the results of an applied batch to the totals.
func (l *treeLoad) addResults(end batchOutcome) {
	b, d := end.batch, &l.done
	d.Lines += b.lines
	d.Skipped += b.skipped
	for _, p := range b.paths {
		l.listSkipped(p)
	}
	if end.res == nil {
		return
	}
	d.Zxid = max(d.Zxid, uint64(end.res.Zxid))
	l.allReplayed = l.allReplayed && end.res.Replayed
	for i := b.setupOps; i < len(b.ops); i++ {
		switch end.res.Ops[i].Loaded {
		case znode.LoadedNew:
			d.Made++
		case znode.LoadedOver:
			d.Changed++
		case znode.LoadedSame:
			d.Same++
		case znode.LoadedKept:
			d.Kept++
		case znode.LoadedNot:
			d.Skipped++
			l.listSkipped(b.ops[i].Path.String())
		}
	}
}

func (l *treeLoad) listSkipped(path string) {
	if len(l.done.SkippedPaths) < maxSkippedPaths {
		l.done.SkippedPaths = append(l.done.SkippedPaths, path)
	}
}

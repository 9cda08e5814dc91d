package httpapi

import (
	"strconv"
	"time"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

const (
	// MaxLoadOps and MaxLoadBytes bound a batch of a tree that is loaded: small enough for other writes to come in between.
	MaxLoadOps   = 256
	MaxLoadBytes = 512 << 10
	// MaxLoadWait is how long a batch is proposed again while there is no leader, or enough to do already.
	MaxLoadWait = 30 * time.Second
	// maxSkippedPaths bounds the paths in an answer.
	maxSkippedPaths = 100
)

// treeBatch is some lines that are loaded together, or not at all.
type treeBatch struct {
	ops         []znode.Op
	own         int // ops at the beginning that are no line's
	bytes       int // of data
	first, last int64
	lines       int64
	skipped     int64
	paths       []string // of those skipped
}

// count says that the batch has a line more, of that number.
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

// batchError is why a batch was not loaded, or is not known to be.
type batchError struct {
	err   error
	first int64 // line
}

func (e *batchError) Error() string {
	return "line " + strconv.FormatInt(e.first, 10) + ": " + e.err.Error()
}
func (e *batchError) Unwrap() error { return e.err }

// batchEnd is how a batch ended.
type batchEnd struct {
	batch *treeBatch
	res   *znode.Result
	err   error
}

// add takes an op into the batch, which is proposed first if it has no more room. What fills it depends on the lines alone, so that
// the same lines under the same key are the same batches.
func (l *treeLoad) add(op znode.Op) error {
	b := l.batch
	if len(b.ops) > b.own && (len(b.ops)-b.own >= MaxLoadOps || b.bytes+len(op.Data) > MaxLoadBytes) {
		if err := l.propose(); err != nil {
			return err
		}
		b = l.batch
	}
	b.ops = append(b.ops, op)
	b.bytes += len(op.Data)
	return nil
}

// propose has the batch carried out, once the one before it has been, and begins another.
func (l *treeLoad) propose() error {
	if err := l.await(); err != nil {
		return err
	}
	b := l.batch
	l.batch = new(treeBatch)
	end := make(chan batchEnd, 1)
	l.under = end
	key := l.key
	if key != "" {
		key += "\x00tree " + strconv.Itoa(l.next) // a NUL is in no client's key
	}
	l.next++
	go func(req *request) {
		res, err := req.api.service.WriteRetrying(req.r.Context(), &req.caller, key, b.ops, MaxLoadWait, req.api.ending)
		end <- batchEnd{b, res, err}
	}(l.req)
	return nil
}

// finishBatches has all carried out that was gathered.
func (l *treeLoad) finishBatches() error {
	if len(l.batch.ops) > 0 {
		if err := l.propose(); err != nil {
			return err
		}
	}
	if err := l.await(); err != nil {
		return err
	}
	l.take(batchEnd{batch: l.batch}) // what is left was skipped
	l.batch = new(treeBatch)
	return nil
}

// await waits for the batch that is under way, if there is one.
func (l *treeLoad) await() error {
	if l.under == nil {
		return nil
	}
	end := <-l.under
	l.under = nil
	l.body.restartTimeout()
	b := end.batch
	switch {
	case end.err != nil:
		return &batchError{end.err, b.first}
	case end.res.Code != znode.OK:
		return &batchError{l.req.refusal(end.res), b.first}
	case l.done.Lines == 0 && len(b.ops) > b.own && end.res.Ops[b.own].Loaded == znode.LoadedNot:
		parent := l.target.Parent()
		p := refuse(wire.NoChildrenEphemerals, parent.String()+" is ephemeral, or was deleted just now").of(parent, end.res.Zxid)
		return &batchError{p, b.first}
	}
	l.take(end)
	return nil
}

// abandon waits for the batch that is under way, whatever becomes of it: the request must not be used again before.
func (l *treeLoad) abandon() {
	if l.under != nil {
		_ = l.await()
	}
}

// take counts what became of a batch that was carried out.
func (l *treeLoad) take(end batchEnd) {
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
	l.again = l.again && end.res.Replayed
	for i := b.own; i < len(b.ops); i++ {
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

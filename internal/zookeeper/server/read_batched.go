package server

import (
	"holt/internal/service"
	"holt/raftfsm/znode"
)

const (
	// decodedItemBytes is about the memory that one decoded item of a multiRead takes.
	decodedItemBytes = 200
	// The state of a batched read keeps about 8 KiB alive until the client has taken the responses. Each batch may have
	// ownBatchedReads reads, and all batches share sharedBatchedReads more. Any further read ends its batch. They do not draw
	// on limits.Bytes, because they could then take the memory that their own responses wait for.
	ownBatchedReads    = 16
	sharedBatchedReads = 4096
)

// batchedRead is a read between two writes of a batch. It does not enter the log, but is served from the state that the
// write before it left behind.
type batchedRead struct {
	request
	view service.View // the state at its position, once the batch has been applied

	key     watchKey // of the watch that it sets, if request.watch is true
	refused bool     // whether that watch exceeds a limit
}

// addRead adds a request to the batch if it only reads and follows a write of that batch, and reports whether it did.
func (x *executor) addRead(r *request, frame []byte) bool {
	switch r.opcode {
	case opExists, opGetData, opGetChildren, opGetChildren2, opGetACL, opMultiRead, opSync, opGetEphemerals, opGetAllChildrenNumber, opPing:
	default:
		return false
	}
	shared := len(x.reads) >= ownBatchedReads
	if shared && x.c.server.sharedReads.Load() >= sharedBatchedReads {
		return false
	}
	if r.rest != nil || !x.batch.AddRead(pendingWrite{frame: frame}, len(frame)+len(r.items)*decodedItemBytes) {
		return false
	}
	if shared {
		x.c.server.sharedReads.Add(1)
	}
	x.reads = append(x.reads, batchedRead{request: *r})
	return true
}

// releaseReads drops the reads of the batch and their states.
func (x *executor) releaseReads() {
	if shared := len(x.reads) - ownBatchedReads; shared > 0 {
		x.c.server.sharedReads.Add(-int64(shared))
	}
	clear(x.reads)
	x.reads = x.reads[:0]
}

// prepareReads gives the reads of an applied batch their views, and sets their watches. It must precede the batch's first
// response, because the events of those watches belong between the responses.
func (x *executor) prepareReads(batch *service.Batch[pendingWrite]) error {
	if len(x.reads) == 0 {
		return nil
	}
	x.synced = true // A quorum has committed the batch since the frames arrived.
	latest, reads := x.view, x.reads
	var watching []*batchedRead
	for i := range batch.Len() {
		if x.view = x.batch.ViewAt(i); !x.view.HasState() {
			continue
		}
		r := &reads[0]
		r.view, reads = x.view, reads[1:]
		if r.watch {
			t, _ := x.lookUp(r.path, false) // A denial is recorded when the read is answered.
			r.key, r.watch = watchOf(&r.request, &t)
		}
		if r.watch {
			watching = append(watching, r)
		}
	}
	x.view = latest
	if len(watching) == 0 {
		return nil
	}
	return x.withWatches(func(index *watchIndex) { index.addInThePastLocked(x.c, watching, x.view.Unchecked()) })
}

// answerRead appends the response to a read that prepareReads has seen.
func (x *executor) answerRead(r *batchedRead) error {
	latest := x.view
	defer func() { x.view = latest }()
	x.view, r.watch = r.view, false
	if r.refused {
		return x.respond(r.xid, x.tooManyWatches(&r.request))
	}
	return x.serve(&r.request)
}

// addInThePastLocked sets the watches of reads whose views the index has already passed. It replays the events since the
// first of them for this connection alone, and sets each watch when the replay reaches its view. The index must be at the
// zxid of state, and the connection must not have sent any of those events.
func (ix *watchIndex) addInThePastLocked(c *conn, reads []*batchedRead, state *znode.State) {
	records, whole := state.Events.After(reads[0].view.Zxid)
	if whole {
		ix.replayFor = c
		defer func() { ix.replayFor = nil }()
		for record := range records {
			for ; len(reads) > 0 && reads[0].view.Zxid < record.Zxid; reads = reads[1:] {
				reads[0].refused = !ix.addLocked(c, reads[0].key)
			}
			ix.fireRecord(record)
		}
	}
	for _, r := range reads {
		if g := (gap{since: r.view.Zxid, state: state}); !whole && g.mayHaveFired(r.key) {
			c.fail(errEventsLost)
		}
		r.refused = !ix.addLocked(c, r.key)
	}
}

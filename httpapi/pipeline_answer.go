package httpapi

import (
	"cmp"
	"net/http"
	"strconv"
	"time"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// pipelineWriteBytes is how many bytes of answers are written together.
const pipelineWriteBytes = 64 << 10

// write is the writer: it writes the answers of each batch that is done, and says whether the client was told all, also why the
// pipeline ended.
func (p *pipeline) write() bool {
	gone, ending := p.req.r.Context().Done(), p.req.api.ending
	if p.req.r.ProtoMajor == 1 {
		// There it is done where the request cannot be read on, too, and the client may well be there to read. Whether it is, a write tells.
		gone = nil
	}
	for {
		select {
		case b, ok := <-p.writes.Done():
			if !ok {
				return p.writeEnd()
			}
			p.writeBatch(b)
			p.writes.Release(b)
		case <-ending:
			ending = nil
			p.halt(refuse(wire.ShuttingDown, "this server is shutting down"), false)
		case <-gone:
			gone = nil
			p.clientGone()
		}
	}
}

// clientGone is for when the client is gone.
func (p *pipeline) clientGone() {
	p.gone = true
	p.halt(nil, true)
}

// writeBatch writes the answers of a batch. They are passed on unless the next are there already.
func (p *pipeline) writeBatch(b *service.Batch[inputLine]) {
	last, _ := b.At(b.Len() - 1)
	p.answered = last.number
	if err := b.Err(); err != nil {
		if problemOf(err).Code == wire.Internal {
			p.req.api.log.Error("pipeline failed", "error", err)
		}
		p.halt(err, false)
	}
	if p.gone {
		return
	}
	p.req.zxid = max(p.req.zxid, b.Zxid())
	p.req.awaitEvents()
	for i := range b.Len() {
		l, outcome := b.At(i)
		p.out = p.appendAnswer(p.out, l, outcome)
		if len(p.out) >= pipelineWriteBytes && !p.passOn() {
			return
		}
	}
	if len(p.writes.Done()) == 0 && p.passOn() && p.flush() != nil {
		p.clientGone()
	}
}

// writeEnd writes why the pipeline ended, if its request did not end by itself.
func (p *pipeline) writeEnd() bool {
	if end := p.writes.Err(); end != nil && !p.gone {
		p.out = appendEnd(p.out, problemOf(end), p.answered)
	}
	return !p.gone && p.passOn() && p.flush() == nil
}

// passOn writes what there is, and says whether the client took it.
func (p *pipeline) passOn() bool {
	if len(p.out) > 0 && !p.gone {
		p.req.setWriteDeadline(time.Now().Add(p.req.api.cfg.AnswerTimeout))
		if _, err := p.req.ResponseWriter.Write(p.out); err != nil {
			p.clientGone()
		}
	}
	if p.out = p.out[:0]; cap(p.out) > 4*pipelineWriteBytes {
		p.out = nil
	}
	return !p.gone
}

// flush sends what was written. While nothing is to be written no deadline runs: over HTTP/2 it would end the answer.
func (p *pipeline) flush() error {
	err := http.NewResponseController(p.req.ResponseWriter).Flush()
	p.req.setWriteDeadline(time.Time{})
	return err
}

// appendEnd says why the pipeline ended.
func appendEnd(b []byte, end *problem, answered uint64) []byte {
	why := cmp.Or(end.Detail, kinds[end.Code].title) + "; every line up to " + strconv.FormatUint(answered, 10) +
		" has its answer above, and none behind it was carried out"
	return codec.AppendPipelineEnd(b, &wire.PipelineEnd{Answered: answered, Code: end.Code, Status: end.Status, Detail: why, Reason: end.Reason})
}

// appendAnswer is wire.PipelineResult, the answer to a line.
func (p *pipeline) appendAnswer(b []byte, l *inputLine, o service.Outcome) []byte {
	b = append(b, `{"line":`...)
	b = strconv.AppendUint(b, l.number, 10)
	if l.id != "" {
		b = append(b, `,"id":`...)
		b = append(b, l.id...)
	}
	switch {
	case l.refused != nil:
		b = p.appendRefused(b, l.refused, false)
	case o.Err != nil:
		b = p.appendRefused(b, problemOf(o.Err), service.ErrorOf(o.Err).Replayed)
	default:
		b = p.appendOutcome(b, l, o.Txn, o.Result)
	}
	return append(b, '}', '\n')
}

// appendOutcome is the answer to a line that was proposed, behind its id.
func (p *pipeline) appendOutcome(b []byte, l *inputLine, txn *znode.Txn, r *znode.Result) []byte {
	switch {
	case r.Code != znode.OK && l.many:
		return p.appendRefused(b, p.req.txnRefused(txn.Ops, txn.Once != nil, r), r.Replayed)
	case r.Code != znode.OK:
		return p.appendRefused(b, p.req.refused(txn.Ops, txn.Once != nil, r), r.Replayed)
	}
	b = append(b, `,"zxid":`...)
	b = strconv.AppendUint(b, uint64(r.Zxid), 10)
	b = append(b, `,"code":"ok"`...)
	if r.Replayed {
		b = append(b, `,"replayed":true`...)
	}
	if !l.many {
		return codec.AppendOpResult(append(b, `,"result":`...), &txn.Ops[0], &r.Ops[0])
	}
	b = append(b, `,"results":[`...)
	for i := range r.Ops {
		if i > 0 {
			b = append(b, ',')
		}
		b = codec.AppendOpResult(b, &txn.Ops[i], &r.Ops[i])
	}
	return append(b, ']')
}

// appendRefused is the answer to a line that was refused, behind its id.
func (p *pipeline) appendRefused(b []byte, r *problem, replayed bool) []byte {
	if !r.zxided {
		r.Zxid = uint64(p.req.api.ownZxid())
	}
	return codec.AppendRefusal(b, &r.Problem, replayed)
}

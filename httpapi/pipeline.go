package httpapi

import (
	"io"
	"mime"
	"net/http"
	"net/textproto"
	"strings"
	"sync"
	"time"

	"holt/httpapi/wire"
	"holt/sessions/limits"
	"holt/sessions/service"
)

// Limits of a pipeline.
const (
	// MaxPipelineLineBytes bounds one line, as the body of POST /v1/txn is. What is longer is refused, and read over.
	MaxPipelineLineBytes = MaxTxnBodyBytes
	// MaxPipelineSkipBytes is how much of a line that is too long is read over at most; then the pipeline ends.
	MaxPipelineSkipBytes = 4 * MaxPipelineLineBytes
	// MaxPipelineIDBytes bounds the id of a line.
	MaxPipelineIDBytes = 128
)

// pipeline serves one POST /v1/pipeline with three goroutines. The reader parses lines and adds them to a
// service.Pipeline, the second goroutine runs that pipeline, and the request's own goroutine writes the responses.
type pipeline struct {
	req      *request
	writes   *service.Pipeline[inputLine]
	whole    io.Reader // the body, if all of it was read before the response began
	checked  bool      // whether the lines are of the type wire.CheckedLines
	deadline readDeadline

	// Only the writer uses these fields.
	out      []byte // responses that have not been written yet
	answered uint64 // the number of the last line that has a response
	gone     bool   // whether the client has stopped reading
}

// inputLine describes one line of a pipeline until its response is written.
type inputLine struct {
	number  uint64   // counted from 1
	id      string   // the JSON of the line's id, or ""
	many    bool     // whether the line has the field txn, so that its response has a list of results
	cut     bool     // whether the line ends in the middle of a JSON value
	refused *problem // set if the line is invalid and is not proposed
}

// postPipeline answers POST /v1/pipeline: lines in, results out, both at once.
func (a *API) postPipeline(req *request) error {
	checked, err := checkPipelineHeaders(req)
	if err != nil {
		return err
	}
	if err := req.awaitSeen(); err != nil {
		return err
	}
	if err := req.countAsStream(); err != nil {
		return err
	}
	if err := a.limits.Acquire(limits.Pipelines); err != nil {
		return err
	}
	defer a.limits.Release(limits.Pipelines)
	p := &pipeline{req: req, checked: checked, deadline: readDeadline{req: req}}
	p.writes = service.NewPipeline[inputLine](a.service, &req.caller, p.deadline.lift)
	if req.isWhole() {
		text, err := req.body(MaxPipelineWholeBytes)
		if err != nil {
			return err
		}
		p.whole, p.deadline.off = strings.NewReader(text), true
	}
	p.begin()
	return p.run()
}

// Pipelines is how many are open.
func (a *API) Pipelines() int { return int(a.limits.InUse(limits.Pipelines)) }

// pipelineMedia are the names that lines of JSON go by, and that of those with a sum.
var pipelineMedia = []string{"application/x-ndjson", "application/ndjson", "application/jsonl", wire.CheckedLines}

// checkPipelineHeaders refuses what a pipeline cannot honour. A form, which is what curl says of --data-binary by itself and what a web page
// can send anywhere, is not taken for lines.
func checkPipelineHeaders(req *request) (checked bool, err error) {
	for _, coding := range req.r.Header["Content-Encoding"] {
		if !strings.EqualFold(textproto.TrimString(coding), "identity") {
			return false, badArguments("the lines must come as they are, not in content coding " + quoted(coding))
		}
	}
	t := req.r.Header.Get("Content-Type")
	if t == "" {
		return false, nil
	}
	media, _, err := mime.ParseMediaType(t)
	for _, m := range pipelineMedia {
		if err == nil && media == m {
			return m == wire.CheckedLines, nil
		}
	}
	return false, badArguments("the body is application/x-ndjson (curl -H 'Content-Type: application/x-ndjson'), not " + quoted(t))
}

// begin sends the header: the client may wait for it before it sends the first line.
func (p *pipeline) begin() {
	req := p.req
	if req.r.ProtoMajor == 1 && p.whole == nil {
		_ = http.NewResponseController(req.ResponseWriter).EnableFullDuplex()
		if req.r.ProtoMinor > 0 && strings.EqualFold(req.r.Header.Get("Expect"), "100-continue") {
			req.ResponseWriter.WriteHeader(http.StatusContinue) // net/http would not say so any more once the answer has begun
		}
		// Where a pipeline ends before its request does, the rest of the request must not pass for the next one.
		req.Header()["Connection"] = []string{"close"}
	}
	h := req.Header()
	h["Content-Type"] = typeNDJSON
	h["Cache-Control"] = noStore
	h["X-Content-Type-Options"] = noSniff
	req.setOwnZxid()
	req.WriteHeader(http.StatusOK)
	_ = p.flush() // a client that is gone shows in what follows
}

// run is the pipeline from its first line to the end of its goroutines.
func (p *pipeline) run() error {
	var hands sync.WaitGroup
	defer hands.Wait()
	told := false
	defer func() {
		if !told { // or the writer panicked
			p.halt(nil, true)
			for range p.writes.Done() { // what is carried out by then is nobody's, and must not keep the executor
			}
		}
	}()
	hands.Go(p.read)
	hands.Go(p.writes.Run)
	told = p.write()
	return nil
}

// halt sees to it that nothing more is proposed, because of end or, with nil, because nobody is there any more to be told. The
// reader goes on for a moment if the client is to hear of it: what it has sent must not stand in the way of the answer.
func (p *pipeline) halt(end error, gone bool) {
	p.writes.Stop(end)
	if gone {
		p.deadline.final(time.Now())
	} else {
		p.deadline.final(time.Now().Add(drainTime))
	}
}

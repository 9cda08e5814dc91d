package httpapi

import (
	"context"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/internal/service/limits"
)

// Limits on a pipeline.
const (
	// MaxPipelineLineBytes bounds one line under the default data limit. A longer line is rejected and skipped.
	MaxPipelineLineBytes = MaxTxnBodyBytes
	// MaxPipelineSkipBytes bounds the length of a line that is skipped. A longer line ends the pipeline.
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
	halted   context.Context // ends when nothing more will be proposed
	cancel   context.CancelFunc

	// Only the writer uses these fields.
	out           []byte // responses that have not been written yet
	lastResponded uint64 // the number of the last line that has a response
	gone          bool   // whether the client has stopped reading
}

// inputLine describes one line of a pipeline until its response is written.
type inputLine struct {
	number   uint64   // counted from 1
	id       string   // the JSON of the line's id, or ""
	many     bool     // whether the line has the field txn, so that its response has a list of results
	cut      bool     // whether the line ends in the middle of a JSON value
	reserved int      // the units of limits.Bytes that the line holds
	refused  *problem // set if the line is invalid and is not proposed

	options map[int]givenOptions // see putOptionsOf
}

// postPipeline handles POST /v1/pipeline. It reads lines and writes results concurrently.
func (a *API) postPipeline(req *request) error {
	media, err := req.checkLines(pipelineMedia, "curl -H 'Content-Type: application/x-ndjson'")
	if err != nil {
		return err
	}
	checked := media == wire.CheckedLines
	if err := req.awaitSeen(); err != nil {
		return err
	}
	if err := req.countAsStream(); err != nil {
		return err
	}
	if err := req.claim.Acquire(limits.Pipelines, 1); err != nil {
		return err
	}
	defer req.claim.Release(limits.Pipelines, 1)
	req.conn.BufferMore()
	p := &pipeline{req: req, checked: checked, deadline: readDeadline{req: req}}
	p.halted, p.cancel = context.WithCancel(context.Background())
	defer p.cancel()
	p.writes = service.NewPipeline[inputLine](a.service, &req.caller, p.deadline.lift)
	if req.isWhole() {
		text, err := req.body(MaxPipelineWholeBytes)
		if err != nil {
			return err
		}
		p.whole, p.deadline.off = strings.NewReader(text), true
	}
	p.begin()
	err = p.run()
	req.auditFailure(p.writes.Err()) // The error that ends a pipeline is reported in its last line, and is not returned.
	return err
}

// Pipelines returns the number of open pipelines.
func (a *API) Pipelines() int { return int(a.limits.InUse(limits.Pipelines)) }

// PipelineLines returns the number of lines that all pipelines have completed.
func (a *API) PipelineLines() uint64 { return a.pipelineLines.Load() }

// lineMedia lists the names under which clients send one JSON value per line.
var lineMedia = []string{"application/x-ndjson", "application/ndjson", "application/jsonl"}

// pipelineMedia lists the media types that a pipeline accepts.
var pipelineMedia = append([]string{wire.CheckedLines}, lineMedia...)

// checkLines rejects a body that is compressed or whose media type is not accepted, and returns that type, which may be "".
// A form is rejected: curl sends that type by default, and any web page can send it. The error suggests the example.
func (req *request) checkLines(accepted []string, example string) (media string, err error) {
	if err := req.requireUncompressed(); err != nil {
		return "", err
	}
	t := req.r.Header.Get("Content-Type")
	if t == "" {
		return "", nil
	}
	if media, _, err = mime.ParseMediaType(t); err != nil || !slices.Contains(accepted, media) {
		return "", badArguments("Content-Type must be application/x-ndjson (" + example + "), not " + quoted(t))
	}
	return media, nil
}

// begin sends the response header, which the client may wait for before it sends the first line.
func (p *pipeline) begin() {
	req := p.req
	if req.r.ProtoMajor == 1 && p.whole == nil {
		_ = http.NewResponseController(req.ResponseWriter).EnableFullDuplex()
		if req.r.ProtoMinor > 0 && strings.EqualFold(req.r.Header.Get("Expect"), "100-continue") {
			req.ResponseWriter.WriteHeader(http.StatusContinue) // net/http does not send it once the response has begun.
		}
		// If the pipeline ends early, the rest of its body must not be parsed as the next request.
		req.Header()["Connection"] = []string{"close"}
	}
	h := req.Header()
	h["Content-Type"] = typeNDJSON
	h["Cache-Control"] = noStore
	h["X-Content-Type-Options"] = noSniff
	req.setOwnZxid()
	req.WriteHeader(http.StatusOK)
	_ = p.flush() // A later write detects a client that has disconnected.
}

// run processes the lines and waits for the pipeline's goroutines.
func (p *pipeline) run() error {
	var hands sync.WaitGroup
	defer hands.Wait()
	told := false
	defer func() {
		if !told { // This includes a panic in the writer.
			p.halt(nil, true)
			for range p.writes.Done() { // Discard the remaining batches, so that Run can return.
			}
		}
	}()
	hands.Go(p.read)
	hands.Go(p.writes.Run)
	told = p.write()
	return nil
}

// halt stops proposing, for the reason end. Unless the client is gone, the reader continues briefly, because unread
// input could keep the client from receiving the response.
func (p *pipeline) halt(end error, gone bool) {
	p.writes.Stop(end)
	p.cancel()
	if gone {
		p.deadline.final(time.Now())
	} else {
		p.deadline.final(time.Now().Add(drainTime))
	}
}

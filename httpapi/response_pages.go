package httpapi

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

// flushBytes is the amount of a streamed response that is buffered before it is written.
const flushBytes = 32 << 10

// limit parses the page size. It returns absent if the parameter is not given.
func (req *request) limit(absent, most int) (int, error) {
	v, ok := req.query.get("limit")
	if !ok {
		return absent, nil
	}
	n, err := strconv.Atoi(v)
	if err != nil || n < 1 || n > most {
		detail := "limit must be a number from 1"
		if most < 1<<31 {
			detail += " to " + strconv.Itoa(most)
		}
		return 0, badArguments(detail + ", not " + quoted(v))
	}
	return n, nil
}

// linkNext sets the Link header to the page that follows the row next.
func (req *request) linkNext(target, next string) {
	q := url.Values{}
	for i, name := range req.query.names {
		if name != "wait" && name != "offset" { // The next page needs no wait, and after replaces offset.
			q.Set(name, req.query.values[i])
		}
	}
	q.Set("after", next)
	req.Header()["Link"] = []string{"<" + target + "?" + q.Encode() + `>; rel="next"`}
}

// streamedResponse is a JSON response that is written while it is built, because it may not fit in memory. Callers append to b.
type streamedResponse struct {
	req    *request
	status int
	lent   *[]byte
	large  *largeBuffer // replaces lent after canBuffer has outgrown it
	b      []byte

	computing bool  // whether the response has a turn on a CPU
	err       error // why the response cannot be completed
}

// minStreamedBytes is the least that a response of several parts reserves. It bounds the number of such responses.
const minStreamedBytes = 256 << 10

// largeBuffer is as large as that reservation.
type largeBuffer [minStreamedBytes]byte

var largeBuffers = sync.Pool{New: func() any { return new(largeBuffer) }}

// canBuffer is for a response whose header is not yet known. It reports whether about size more bytes may be appended without
// a write. Beyond flushBytes, it takes the memory and the turn on a CPU that a response of several parts would have.
func (w *streamedResponse) canBuffer(size int) bool {
	if w.large == nil && len(w.b) >= flushBytes {
		if w.err = w.req.reserveResponse(minStreamedBytes); w.err != nil {
			return false
		}
		w.beginCompute()
		*w.lent = w.b
		w.large = largeBuffers.Get().(*largeBuffer)
		w.b = append(w.large[:0], w.b...)
	}
	const maxEscapeBytes = len(`\u0000`)
	return len(w.b)+maxEscapeBytes*size <= minStreamedBytes
}

// beginCompute takes a turn on a CPU, which lasts until the next part is written.
func (w *streamedResponse) beginCompute() {
	if !w.computing {
		w.req.beginCompute()
		w.computing = true
	}
}

func (w *streamedResponse) endCompute() {
	if w.computing {
		w.req.endCompute()
		w.computing = false
	}
}

// reserveFor must be called before a read appends the data of n. It returns false if there is no memory for it.
func (w *streamedResponse) reserveFor(n *znode.Znode) bool {
	if len(n.Data()) <= limits.FreeBytes {
		return true
	}
	w.endCompute()
	size := w.req.jsonBytes(n)
	if !w.req.tryReserveResponse(flushBytes + size) {
		w.b = slices.Clone(w.b) // The buffer may have grown for an earlier value.
		if w.err = w.req.reserveResponse(flushBytes + size); w.err != nil {
			return false
		}
	}
	w.beginCompute()
	w.b = slices.Grow(w.b, size)
	return true
}

// begin starts a streamed response. The caller must call free.
func (req *request) begin(status int) *streamedResponse {
	b := buffers.Get().(*[]byte)
	return &streamedResponse{req: req, status: status, lent: b, b: *b}
}

// free returns the buffers to their pools.
func (w *streamedResponse) free() {
	w.endCompute()
	if w.large != nil {
		largeBuffers.Put(w.large)
	} else {
		*w.lent = w.b
	}
	releaseBuffer(w.lent)
}

// comma must be called before each element of an array, with the number of earlier elements. It writes the buffer if it
// is full. It returns false if the rest is not needed, because the client has disconnected or the method is HEAD.
func (w *streamedResponse) comma(before int) bool {
	if before > 0 {
		w.b = append(w.b, ',')
	}
	if len(w.b) < flushBytes {
		return true
	}
	ok := w.write()
	w.b = w.b[:0]
	if ok {
		w.beginCompute()
	}
	return ok
}

// write sends the buffer and reports whether more should follow.
func (w *streamedResponse) write() bool {
	req := w.req
	w.endCompute()
	if w.err == nil && req.status == 0 && req.r.Method == http.MethodGet { // Only a read can still be rejected.
		w.err = req.reserveResponse(max(len(w.b), minStreamedBytes))
	}
	if w.err != nil {
		return false
	}
	req.responseMemory.Charge(&req.caller, max(len(w.b), minStreamedBytes))
	if req.status == 0 {
		h := req.Header()
		h["Content-Type"] = typeJSON
		h["Cache-Control"] = noStore
		h["X-Content-Type-Options"] = noSniff
		req.WriteHeader(w.status)
	}
	if req.head {
		return false
	}
	req.holdState()
	req.setWriteDeadline(time.Now().Add(req.api.cfg.AnswerTimeout))
	n, err := req.ResponseWriter.Write(w.b)
	req.claim.Count(0, n)
	return err == nil
}

// writeParts is like write for output that has outgrown flushBytes, and then empties the buffer. Each part has its own
// deadline, so the response outlasts a slow link but not a client that has stopped reading.
func (w *streamedResponse) writeParts(output []byte) bool {
	buffer := w.b[:0]
	defer func() { w.b = buffer }()
	for w.b = range slices.Chunk(output, flushBytes) {
		if !w.write() {
			return false
		}
	}
	return true
}

// writeAll sends the complete body of a response that has not begun.
func (w *streamedResponse) writeAll(body []byte) error {
	if len(body) <= flushBytes {
		return w.req.writeJSON(w.status, body)
	}
	if err := w.req.reserveResponse(minStreamedBytes); err != nil {
		return err
	}
	w.req.Header()["Content-Length"] = []string{strconv.Itoa(len(body))}
	w.writeParts(body)
	return w.err
}

// end sends the rest of the response.
func (w *streamedResponse) end() error {
	w.endCompute()
	if w.err != nil {
		return w.err
	}
	if w.req.status == 0 {
		return w.req.writeJSON(w.status, w.b)
	}
	w.write()
	return nil
}

// defaultRows and maxRows are the default and the maximum size of a page of sessions, watches, streams or search
// results.
const defaultRows, maxRows = 1000, 10_000

package httpapi

import (
	"bufio"
	"errors"
	"io"
	"math"
	"net/http"
	"net/textproto"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"holt/httpapi/codec"
	"holt/internal/service/limits"
)

const (
	// MaxTxnBodyBytes bounds the JSON of a transaction under the default data limit. It allows for the most data in
	// base64, with its paths. See codec.JSONLimit.
	MaxTxnBodyBytes = 16 << 20
	// MaxDrainBytes is the amount of an oversized body that is read and discarded, because a client that is still
	// sending may not receive the rejection. If the body's limit is larger, that much is discarded instead. If more
	// remains, the connection is closed.
	MaxDrainBytes = 4 << 20
	// ownDrainBytes is the amount of an unread body that net/http discards by itself.
	ownDrainBytes = 256 << 10
	// firstReadBytes bounds the memory that is allocated on the basis of Content-Length alone.
	firstReadBytes = 64 << 10
	// drainTime bounds the wait for the rest of a rejected request.
	drainTime = time.Second
)

// txnBodyLimit returns the limit on the JSON of a transaction, which is also that on a line of a pipeline.
func (a *API) txnBodyLimit() int { return codec.JSONLimit(MaxTxnBodyBytes, int(a.service.DataLimit())) }

// body reads a request body of at most limit bytes. The body must arrive before the read deadline that serve has set,
// or a slow client could hold a request slot indefinitely.
func (req *request) body(limit int) (string, error) {
	r := req.r
	if err := req.requireUncompressed(); err != nil {
		return "", err
	}
	size := r.ContentLength // -1 if unknown
	if size == 0 {
		return "", nil
	}
	if size > int64(limit) {
		return "", req.tooLarge(limit, 0)
	}
	if err := req.reserveBody(int(size)); err != nil {
		return "", req.throttled(err, 0)
	}
	b, err := readBody(r.Body, size, limit, req.reserveBody)
	req.claim.Count(0, len(b))
	req.bodyRead = err == nil
	switch {
	case err == nil:
	case isFull(err):
		return "", req.throttled(err, len(b))
	case errors.Is(err, errTooLarge):
		return "", req.tooLarge(limit, len(b))
	case errors.Is(err, os.ErrDeadlineExceeded):
		return "", hangUp(badArguments("the body did not arrive within " + req.api.cfg.BodyTimeout.String()))
	default:
		return "", hangUp(badArguments("the body was interrupted: " + err.Error()))
	}
	return unsafe.String(unsafe.SliceData(b), len(b)), nil // There is no other reference to b.
}

// requireUncompressed rejects a body that has a content coding.
func (req *request) requireUncompressed() error {
	for _, coding := range req.r.Header["Content-Encoding"] {
		if coding != "" && !strings.EqualFold(textproto.TrimString(coding), "identity") {
			return badArguments("the body must not be compressed, but its Content-Encoding is " + quoted(coding))
		}
	}
	return nil
}

// maxPlaceholderBytes bounds a body that stands for no content.
const maxPlaceholderBytes = 16

// hasContent reports whether the body says anything. Gateways send an empty body in chunks, and JSON libraries send a
// placeholder if they have nothing to send. A body with content can still be read afterwards.
func (req *request) hasContent() bool {
	r := req.r
	if r.ContentLength == 0 || r.ContentLength > maxPlaceholderBytes {
		return r.ContentLength != 0
	}
	buffered := bufio.NewReaderSize(r.Body, maxPlaceholderBytes+1)
	start, err := buffered.Peek(maxPlaceholderBytes + 1)
	text := strings.Join(strings.Fields(string(start)), "")
	if err == io.EOF && slices.Contains([]string{"", "{}", "[]", "null", `""`}, text) {
		return false
	}
	req.r = new(*r) // net/http inspects the body of its own request when it responds.
	req.r.Body = io.NopCloser(buffered)
	return true
}

// dataBody reads a body that is the data of a znode. It does not read more than the service would accept.
func (req *request) dataBody() (string, error) { return req.body(int(req.api.service.DataLimit())) }

var errTooLarge = errors.New("body too large")

// readBody reads a body of size bytes, or of unknown length if size is -1. It returns errTooLarge if the body exceeds
// limit. Before the buffer grows, it calls reserve with the new size, and stops at an error.
func readBody(r io.Reader, size int64, limit int, reserve func(int) error) ([]byte, error) {
	room := size
	if size < 0 {
		room = 512
	}
	b := make([]byte, 0, min(room, firstReadBytes))
	for {
		if len(b) == cap(b) {
			grown := min(4*len(b), limit+1) // One more byte shows that a body of unknown length is too large.
			if size >= 0 {
				grown = min(grown, int(size))
			}
			if err := reserve(grown); err != nil {
				return b, err
			}
			b = append(make([]byte, 0, grown), b...)
		}
		n, err := r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		switch {
		case len(b) > limit:
			return b, errTooLarge
		case err == io.EOF || int64(len(b)) == size:
			return b, nil
		case err != nil:
			return b, err
		}
	}
}

// throttled returns the problem for a body that there is no memory for, of which read bytes have been consumed. It
// discards the rest, so that a client that is still sending receives the rejection.
func (req *request) throttled(err error, read int) *problem {
	p := problemOf(err)
	if strings.EqualFold(req.r.Header.Get("Expect"), "100-continue") && read == 0 {
		return hangUp(p)
	}
	req.releaseBody()
	if !req.discardInTurn(int64(req.api.txnBodyLimit()) + 1) {
		return hangUp(p)
	}
	return p
}

// isFull reports whether err is the rejection by a pool.
func isFull(err error) bool {
	_, full := errors.AsType[*limits.FullError](err)
	return full
}

// tooLarge returns the problem for an oversized body, of which read bytes have been consumed.
func (req *request) tooLarge(limit, read int) *problem {
	p := tooLargeProblem("the body has more than "+strconv.Itoa(limit)+" bytes", limit, req.r.ContentLength)
	if strings.EqualFold(req.r.Header.Get("Expect"), "100-continue") && read == 0 {
		return hangUp(p) // The client is waiting for 100 Continue, and may never send the body.
	}
	most := int64(limit + max(limit, MaxDrainBytes))
	if req.r.ContentLength > most {
		return hangUp(p)
	}
	drained, err := io.CopyN(io.Discard, req.r.Body, most-int64(read)+1)
	if err != io.EOF {
		return hangUp(p)
	}
	size := int64(read) + drained
	p.Size = &size
	return p
}

// drain discards the rest of a rejected request, within MaxDrainBytes and drainTime.
//
// If an HTTP/2 body is left unread, net/http resets the stream after the response, and curl 7.88 then reports a stream
// error instead of the response. Over HTTP/1.1, net/http discards only ownDrainBytes and then closes the connection
// while the client is still sending.
func (req *request) drain() { req.discardInTurn(MaxDrainBytes) }

// linger sends the response, and then discards the body for drainTime. Closing the connection at once would fail the
// client's next write, and the client would report that error instead of the response.
func (req *request) linger() {
	if http.NewResponseController(req.ResponseWriter).Flush() == nil {
		req.discardInTurn(math.MaxInt64)
	}
	req.setReadDeadline(time.Now()) // net/http would otherwise wait for more of the body.
}

// discardInTurn discards up to n bytes of the body within drainTime, and reports whether that was all of it. Only a few
// large bodies are discarded at a time. A client that repeats rejected uploads from a thousand threads would otherwise
// keep a thousand goroutines runnable, and delay all other requests.
func (req *request) discardInTurn(n int64) (complete bool) {
	if req.caller.Claim != nil && req.r.ContentLength > computeBytes && !req.bodyRead {
		defer req.claim.Release(limits.Drains, 1)
		if turn := req.claim.Enqueue(limits.Drains, 1); turn != nil {
			req.setReadDeadline(time.Time{})
			select {
			case <-turn.Granted():
			case <-time.After(limits.MaxQueueWait):
				turn.Cancel()
				req.setReadDeadline(time.Now())
				return false
			}
		}
	}
	req.setReadDeadline(time.Now().Add(drainTime))
	_, err := io.CopyN(io.Discard, req.r.Body, n)
	req.bodyRead = err == io.EOF
	return req.bodyRead
}

// tooLargeProblem returns a too_large problem. A negative size is omitted.
func tooLargeProblem(detail string, limit int, size int64) *problem {
	return problemOf(codec.TooLarge(detail, limit, size))
}

func hangUp(p *problem) *problem {
	p.hangUp = true
	return p
}

// MaxTxnOps limits the ops of a transaction over HTTP, where it may have an idempotency key.
const MaxTxnOps = codec.MaxTxnOps

const (
	// A document with more than freeOps ops reserves decodedOpBytes for each op and decodedValueBytes for each value,
	// which they take from decoding until the response has been sent.
	freeOps           = 1024
	decodedOpBytes    = 512
	decodedValueBytes = 32
)

// checkJSONCounts rejects a document with too many ops or values before it is decoded, and otherwise returns the memory
// to reserve for its ops. It allocates nothing, and leaves all other errors to the decoder.
func checkJSONCounts(text string) (decodedBytes int, err error) {
	ops, values, err := codec.CheckCounts(text)
	if err != nil {
		return 0, problemOf(err)
	}
	if ops > freeOps {
		return ops*decodedOpBytes + values*decodedValueBytes, nil
	}
	return 0, nil
}

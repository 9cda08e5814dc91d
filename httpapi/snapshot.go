package httpapi

import (
	"io"
	"net/http"
	"strconv"
	"time"

	"holt/sessions/limits"
)

// pieceBytes is the amount of a long response that is written under one deadline.
const pieceBytes = 64 << 10

// getSnapshot handles GET /v1/snapshot. The body is an encoded znode.State, whose checksum exposes a truncated
// download.
func (a *API) getSnapshot(req *request) error {
	if err := req.needsHTTP11("a snapshot"); err != nil && !req.head {
		return err
	}
	if !req.head {
		if err := req.claim.Acquire(limits.Backups, 1); err != nil {
			return err
		}
	}
	s, err := req.read()
	if err != nil {
		return err
	}
	req.setZxid(s.Zxid)
	h := req.Header()
	h["Content-Type"] = typeBytes
	h["Cache-Control"] = noStore
	h["X-Content-Type-Options"] = noSniff
	h["Content-Disposition"] = []string{`attachment; filename="holt-` + strconv.FormatUint(uint64(s.Zxid), 10) + `.snapshot"`}
	req.WriteHeader(http.StatusOK)
	if req.head {
		return nil
	}
	return s.Unchecked().Encode(pieceWriter{req})
}

// pieceWriter writes a long response with a new deadline for each piece, so that a slow client can finish but a stalled one
// is disconnected.
type pieceWriter struct{ req *request }

var _ io.Writer = pieceWriter{}

func (p pieceWriter) Write(b []byte) (written int, err error) {
	for len(b) > 0 {
		p.req.setWriteDeadline(time.Now().Add(p.req.api.cfg.AnswerTimeout))
		n, err := p.req.ResponseWriter.Write(b[:min(len(b), pieceBytes)])
		written += n
		p.req.claim.Count(0, n)
		if err != nil {
			return written, err
		}
		b = b[n:]
	}
	return written, nil
}

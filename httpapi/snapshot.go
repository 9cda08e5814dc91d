package httpapi

import (
	"io"
	"net/http"
	"strconv"
	"time"
)

// pieceBytes is how much of a long answer is written under one deadline.
const pieceBytes = 64 << 10

// getSnapshot answers GET /v1/snapshot: the state as znode.State encodes it, checksummed. What breaks off is no snapshot.
func (a *API) getSnapshot(req *request) error {
	if err := req.needsHTTP11("a snapshot"); err != nil && !req.head {
		return err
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
	return s.Encode(pieces{req})
}

// pieces writes a long answer piece by piece, so that a client that reads slowly has time and one that does not read
// is cut off.
type pieces struct{ req *request }

var _ io.Writer = pieces{}

func (p pieces) Write(b []byte) (written int, err error) {
	for len(b) > 0 {
		p.req.setWriteDeadline(time.Now().Add(p.req.api.cfg.AnswerTimeout))
		n, err := p.req.ResponseWriter.Write(b[:min(len(b), pieceBytes)])
		written += n
		if err != nil {
			return written, err
		}
		b = b[n:]
	}
	return written, nil
}

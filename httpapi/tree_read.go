package httpapi

import (
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"time"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/sessions/limits"
	"holt/sessions/service"
)

// Limits of trees that are read.
const (
	// MinTreeRate is how fast a client must take a tree, in bytes a second on the average, beyond the AnswerTimeout that it has
	// for anything: a state is not held for whoever does not read.
	MinTreeRate = 16 << 10
	// restBytes is after how much of a tree its sender rests, for as long as that took, at most maxRest: reading a tree takes at most
	// half a processor from those who write.
	restBytes = 256 << 10
	maxRest   = 2 * time.Millisecond
	// countBatch is how many znodes are counted before others are let go first.
	countBatch = 4096
)

const (
	// treeEnd is the trailer that says how many znodes came: what breaks off has none.
	treeEnd = "Holt-Znodes"
	// treeLeftOut is the trailer that says how many did not, since whoever asked may not read them.
	treeLeftOut = "Holt-Left-Out"
	// treeMasked is the trailer that says of how many the ACL came without hashes, since whoever asked may not change it.
	treeMasked = "Holt-Masked"
)

// subtree is what a request for a tree asks for.
type subtree struct {
	depth int // levels below the znode, -1 for all
	codec.Include
	count bool
}

// getTree answers GET /v1/tree{path}: a znode and all that is below it, as NDJSON, from one state.
func (a *API) getTree(req *request) error {
	want, err := req.subtree()
	if err != nil {
		return err
	}
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	if !req.head && !want.count {
		if err := req.needsHTTP11("a tree"); err != nil {
			return err
		}
		if err := req.countAsStream(); err != nil {
			return err
		}
		if err := a.limits.Acquire(limits.TreeReads); err != nil {
			return err
		}
		defer a.limits.Release(limits.TreeReads)
	}
	s, err := req.read()
	if err != nil {
		return err
	}
	n, err := s.Get(path)
	if err != nil {
		return err
	}
	req.setZxid(s.Zxid)
	if want.count {
		return req.countTree(s, n, want.depth)
	}
	return req.sendTree(s, n, want)
}

// subtree reads the parameters.
func (req *request) subtree() (want subtree, err error) {
	want.depth = service.AnyDepth
	if v, ok := req.query.get("depth"); ok {
		want.depth, err = strconv.Atoi(v)
		if err != nil || want.depth < 0 || want.depth > znode.MaxPathDepth {
			return want, badArguments("depth is a number from 0 to " + strconv.Itoa(znode.MaxPathDepth) + ", not " + quoted(v))
		}
	}
	if v, ok := req.query.get("include"); ok {
		for what := range strings.SplitSeq(v, ",") {
			switch {
			case what == "acl" && !want.ACL:
				want.ACL = true
			case what == "data" && !want.Data:
				want.Data = true
			default:
				return want, badArguments("include is data, acl or data,acl, not " + quoted(v))
			}
		}
	}
	want.count, err = req.query.flag("count")
	if err == nil && want.count && (want.Data || want.ACL) {
		err = badArguments("a count includes neither data nor ACLs")
	}
	return want, err
}

// countTree answers with how much there is.
func (req *request) countTree(v service.View, n *znode.Znode, depth int) error {
	c := wire.TreeCount{Path: n.Path().String()}
	if n.Path().IsRoot() && depth < 0 && !v.Tree.Guarded() {
		c.Descendants, c.Bytes = int64(v.Tree.Len()-1), v.Tree.Bytes()
		return req.writeValue(http.StatusOK, &c)
	}
	c.Descendants = -1 // itself
	_, err := v.Walk(n, depth, func(n *znode.Znode) error {
		c.Descendants++
		c.Bytes += int64(len(n.Data()))
		if c.Descendants%countBatch == 0 {
			runtime.Gosched()
			return req.r.Context().Err()
		}
		return nil
	})
	if err != nil {
		panic(http.ErrAbortHandler) // nobody is there any more
	}
	return req.writeValue(http.StatusOK, &c)
}

// sendTree answers with the znodes, a line for each.
func (req *request) sendTree(v service.View, n *znode.Znode, want subtree) error {
	h := req.Header()
	h["Content-Type"] = typeNDJSON
	h["Cache-Control"] = noStore
	h["X-Content-Type-Options"] = noSniff
	if req.head {
		req.WriteHeader(http.StatusOK)
		return nil
	}
	h["Trailer"] = []string{treeEnd}
	if v.Tree.Guarded() {
		h["Trailer"] = []string{treeEnd, treeLeftOut, treeMasked}
	}
	req.WriteHeader(http.StatusOK)
	b := buffers.Get().(*[]byte)
	w := &treeWriter{req: req, b: *b, began: time.Now(), busy: time.Now()}
	defer func() { *b = w.b; giveBack(b) }()
	znodes, masked := 0, 0
	leftOut, err := v.Walk(n, want.depth, func(n *znode.Znode) error {
		znodes++
		if want.Masked = want.ACL && !v.Can(n, acl.Admin) && n.ACL().HasHashes(); want.Masked {
			masked++
		}
		w.b = codec.AppendTreeLine(w.b, n, want.Include)
		if len(w.b) < flushBytes {
			return nil
		}
		return w.flush()
	})
	if err == nil {
		err = w.flush()
	}
	if err != nil {
		return err // which cuts the answer off
	}
	h[treeEnd] = []string{strconv.Itoa(znodes)}
	if v.Tree.Guarded() {
		h[treeLeftOut] = []string{strconv.Itoa(leftOut)}
		h[treeMasked] = []string{strconv.Itoa(masked)}
	}
	return nil
}

// treeWriter writes a tree in pieces.
type treeWriter struct {
	req   *request
	b     []byte // gathered, and not written yet
	began time.Time
	sent  int64 // bytes

	busy      time.Time // since when
	sinceRest int       // bytes sent since then
}

// flush writes what is gathered, and lets others go first. A client that takes a piece too slowly, or all of them, is cut off.
func (w *treeWriter) flush() error {
	req := w.req
	for b := w.b; len(b) > 0; {
		select {
		case <-req.api.ending:
			return errEnding
		default:
		}
		piece := b[:min(len(b), pieceBytes)]
		w.sent += int64(len(piece))
		whole := w.began.Add(req.api.cfg.AnswerTimeout + time.Duration(float64(w.sent)/MinTreeRate*float64(time.Second)))
		if each := time.Now().Add(req.api.cfg.AnswerTimeout); each.Before(whole) {
			whole = each
		}
		req.setWriteDeadline(whole)
		if _, err := req.ResponseWriter.Write(piece); err != nil {
			return err
		}
		b = b[len(piece):]
	}
	w.sinceRest += len(w.b)
	w.b = w.b[:0]
	w.rest()
	return nil
}

// rest lets others work.
func (w *treeWriter) rest() {
	if w.sinceRest < restBytes {
		runtime.Gosched()
		return
	}
	time.Sleep(min(time.Since(w.busy), maxRest))
	w.sinceRest, w.busy = 0, time.Now()
}

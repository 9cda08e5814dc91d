package httpapi

import (
	"math/bits"
	"net/http"

	"github.com/cespare/xxhash/v2"

	"holt/httpapi/codec"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

// getChildData serves a listing with include=data, whose ETag covers the data of the children on its page.
func (req *request) getChildData(l listing) error {
	of := req.polledAspectOfPage()
	if of == childDataAspect && req.mayPoll() && !req.readsPast() {
		return req.pollChildData(l)
	}
	parent, v, err := req.findZnode(of)
	if err != nil {
		return err
	}
	known, err := req.knownVersions(childDataAspect)
	if err != nil {
		return err
	}
	return req.writeChildData(l, v, parent, &known)
}

// polledAspectOfPage returns the aspect for which a listing with include=data may wait. A client that has the ETag of the
// names can wait for other names with the header Prefer, as on every other listing.
func (req *request) polledAspectOfPage() aspect {
	_, hasParameter := req.query.get("wait")
	if names, err := req.knownVersions(childrenAspect); err == nil && len(names.exact) > 0 && !hasParameter {
		return childrenAspect
	}
	return childDataAspect
}

// pollChildData is getChildData for a long poll. If possible, it shares its work with the other polls of the page.
func (req *request) pollChildData(l listing) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	reader := req.api.pageReaders.open(path, &l)
	defer req.api.pageReaders.close(reader)
	v, err := req.read()
	if err != nil {
		return err
	}
	p, err := req.newPoll(path, childDataAspect)
	if err != nil {
		return err
	}
	p.page = &pagePoll{listing: l}
	if req.needsChangedPage() {
		p.page.reader = reader
	}
	if v, err = p.run(v); err != nil {
		return err
	}
	switch found := p.page.found; {
	case found.shared != nil:
		return req.writeSharedPage(path, found.shared)
	case found.isUnchanged:
		req.setPageVersion(found.zxid, childDataAspect.format(found.tag))
		return req.notModified()
	}
	parent, err := v.Get(path)
	if err != nil {
		return err
	}
	if p.page.found.isChanged {
		p.known = knownVersions{} // The ETag need not be compared again before the page is encoded.
	}
	return req.writeChildData(l, v, parent, &p.known)
}

// needsChangedPage reports whether the response has a body whenever the page differs from that in If-None-Match.
func (req *request) needsChangedPage() bool { return !req.head && len(req.r.Header["If-Match"]) == 0 }

func (req *request) setPageVersion(z znode.Zxid, etag string) {
	req.setZxid(z)
	req.Header()["ETag"] = []string{etag}
}

// writeChildData responds with the page that the caller sees in v. The ETag precedes the body, so the children that do not fit
// into the response's buffer are scanned twice. So are all children if a condition may make the body unnecessary.
func (req *request) writeChildData(l listing, v service.View, parent *znode.Znode, known *knownVersions) error {
	path, stat := parent.Path(), parent.Stat()
	scan := l.startScan(v, parent)
	size := l.estimateBytes(int(stat.NumChildren) - scan.start)
	w := req.begin(http.StatusOK)
	defer w.free()
	w.b = appendListingStart(w.b, path)
	if known.isEmpty() && req.needsChangedPage() {
		if err := req.reserveResponse(size); err != nil {
			return err
		}
		if err := w.bufferChildren(&scan); err != nil {
			return err
		}
	}
	rest := scan
	tag := req.finishScan(&scan)
	etag := childDataAspect.format(tag)
	if err := req.checkPageMatch(etag, parent, v.Zxid); err != nil {
		return err
	}
	req.setPageVersion(v.Zxid, etag)
	if known.includePage(tag) {
		return req.notModified()
	}
	if err := req.reserveResponse(size); err != nil {
		return err
	}
	req.linkNextChildren(path, scan.next)
	if rest.isComplete {
		w.b = appendListingEnd(w.b, &stat, scan.next, scan.start, scan.leftOut)
		return w.writeAll(w.b)
	}
	if len(w.b) > flushBytes && !w.writeParts(w.b) {
		return w.err
	}
	rest.appendContents(w, v, path, scan.next, rest.count)
	w.b = appendListingEnd(w.b, &stat, scan.next, scan.start, scan.leftOut)
	return w.end()
}

// bufferChildren encodes as many children as the response can hold before it must send its header.
func (w *streamedResponse) bufferChildren(scan *pageScan) error {
	defer w.endCompute()
	scan.run(func(n *znode.Znode) bool {
		if len(n.Data()) > limits.FreeBytes || !w.canBuffer(estimateChildBytes(n)) {
			return false
		}
		w.b = scan.appendChild(w.b, n)
		return true
	})
	return w.err
}

// estimateChildBytes returns about the size of a child with its data, if they need no escapes.
func estimateChildBytes(n *znode.Znode) int {
	const syntax = `{"name":"","data":"","encoding":"utf8","mode":"persistent","ttl_ms":0},`
	return len(syntax) + len(n.Name()) + len(n.Data())
}

// pageScan visits the children of a page with data, and computes its tag. It can be interrupted, copied and resumed.
type pageScan struct {
	listing // Its fields after and leftOut advance with the scan.
	view    service.View
	path    znode.Path
	start   int // the number of children that sort before the page

	count      int // the children visited so far
	hash       uint64
	isComplete bool
	next       string // the last name of a complete page if another page follows
}

func (l *listing) startScan(v service.View, parent *znode.Znode) pageScan {
	s := pageScan{listing: *l, view: v, path: parent.Path()}
	s.start = s.findStart(v, s.path, int(parent.NumChildren()))
	return s
}

// run continues to the end of the page, or stops before the first child for which visit returns false.
func (s *pageScan) run(visit func(*znode.Znode) bool) {
	if s.isComplete {
		return
	}
	ahead := s.listing
	for n := range ahead.in(s.view, s.path) {
		if s.limit > 0 && s.count == s.limit {
			s.next = s.after
			s.isComplete = true
			return // The next page counts the omitted children that follow.
		}
		if !visit(n) {
			return
		}
		s.after = n.Name()
		s.leftOut = ahead.leftOut
		s.hash = mixHash(s.hash, xxhash.Sum64String(s.after))
		s.hash = mixHash(s.hash, uint64(n.Czxid()))
		s.hash = mixHash(s.hash, uint64(n.Mzxid()))
		s.count++
	}
	s.leftOut = ahead.leftOut
	s.isComplete = true
}

// appendChild appends the child that is being visited as an element of an array.
func (s *pageScan) appendChild(b []byte, n *znode.Znode) []byte {
	if s.count > 0 {
		b = append(b, ',')
	}
	return codec.AppendChild(b, n, s.Include)
}

// tag returns the tag of a complete page. It consists of the number of children and a hash, and is the same on every member.
//
// The hash covers only the contents of the response, so a child that the caller may not read counts only in left_out. It
// includes the names, because the children of one transaction have the same zxids.
func (s *pageScan) tag() znode.Tag {
	hash := mixHash(s.hash, xxhash.Sum64String(s.next))
	hash = mixHash(hash, uint64(s.leftOut))
	return znode.Tag{Version: int64(s.count), Czxid: znode.Zxid(hash >> 1)} // An ETag holds numbers of 63 bits.
}

// finishScan completes a scan, in turns on a CPU if it is long, and returns the tag of its page.
func (req *request) finishScan(s *pageScan) znode.Tag {
	visited := 0
	s.run(func(*znode.Znode) bool {
		visited++
		switch {
		case visited == countBatch:
			req.beginCompute()
		case visited%countBatch == 0:
			req.yieldCompute()
		}
		return true
	})
	if visited >= countBatch {
		req.endCompute()
	}
	return s.tag()
}

// mixHash adds a number to a hash. It folds the two halves of a product, so every bit of the input affects the result.
func mixHash(hash, n uint64) uint64 {
	const golden = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	high, low := bits.Mul64(hash^n, golden)
	return high ^ low
}

package service

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"weak"

	"holt/internal/document"
	"holt/internal/service/limits"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

const (
	// MaxDocumentBytes limits a document in a response, and one in a request after its aliases have been expanded.
	MaxDocumentBytes = 4 << 20

	// A walk needs a unit of limits.Compute once it has visited freeWalkBytes. Each znode counts as its data and
	// walkedZnodeBytes.
	freeWalkBytes    = 256 << 10
	walkedZnodeBytes = 64
)

// Document is a subtree at one zxid. It is immutable, may be shared between callers, and keeps no state in memory.
type Document struct {
	Zxid znode.Zxid
	// Tag is zero if the document does not exist.
	Tag znode.DocumentTag
	// Body may be nil if the caller already has a document with this tag.
	Body []byte

	access AccessSample
	// origin is the earlier document for which Body was encoded, or nil. It keeps that one available to the reader.
	origin *Document
}

// DocumentReader reads one document in one format. Concurrent requests share it, so that one of them walks and encodes
// the subtree after a change, and the others only check their permissions. They also share a failure.
type DocumentReader struct {
	key   documentKey
	set   *documentReaders // nil if the reader is not shared
	users int              // guarded by set.mu

	mu sync.Mutex // guards the fields below, and is held during a walk
	// The pointers are weak, so that waiting requests keep neither a body nor znodes in memory. A caller that needs long to
	// send a body must keep its Document alive, or later callers get a copy.
	last    weak.Pointer[Document]
	encoded weak.Pointer[Document] // the last one that got a new body
	failed  weak.Pointer[failedRead]
}

// failedRead is a read that has failed, so that other callers need not repeat its work. It is immutable.
type failedRead struct {
	zxid   znode.Zxid
	tag    znode.DocumentTag // zero unless the walk succeeded and the encoding failed
	access AccessSample      // of the znodes that the walk reached, including one that was denied
	err    error
}

// errorFor returns the error that the caller of v would get from the same state, or nil if only a read of its own can tell.
// That is the case if it gets past the znode that was denied, or if it needs no encoding.
func (f *failedRead) errorFor(v View, known func(znode.DocumentTag) bool) error {
	if err := v.requireReadable(f.access.znodes...); err != nil {
		return err
	}
	needsNoBody := f.tag.Znodes > 0 && known(f.tag)
	if ErrorOf(f.err).Code == NoAuth || needsNoBody {
		return nil
	}
	return f.err
}

type documentKey struct {
	path   znode.Path
	format document.Format
}

// documentReaders holds the readers that are in use. The limits on requests and streams bound their number.
type documentReaders struct {
	mu   sync.Mutex // guards open
	open map[documentKey]*DocumentReader
}

// OpenDocument returns the reader of the document at path, which must be closed.
func (s *Service) OpenDocument(path znode.Path, format document.Format) *DocumentReader {
	set, key := &s.documents, documentKey{path, format}
	set.mu.Lock()
	defer set.mu.Unlock()
	if set.open == nil {
		set.open = make(map[documentKey]*DocumentReader)
	}
	r := set.open[key]
	if r == nil {
		r = &DocumentReader{key: key, set: set}
		set.open[key] = r
	}
	r.users++
	return r
}

// Close ends the caller's use of the reader.
func (r *DocumentReader) Close() {
	r.set.mu.Lock()
	defer r.set.mu.Unlock()
	r.users--
	if r.users == 0 {
		delete(r.set.open, r.key)
	}
}

// Document is like DocumentReader.Read, but reads exactly the state of v, which may be a view of the past.
func (v View) Document(path znode.Path, format document.Format, known func(znode.DocumentTag) bool) (*Document, error) {
	return (&DocumentReader{key: documentKey{path, format}}).Read(v, v.Zxid, known)
}

// Read returns the document in the state of v, or in any other state of at least the zxid since. known reports whether
// the caller needs no body for a tag. The errors are NoAuth, TooLarge, and BadArguments for data that the format cannot hold.
func (r *DocumentReader) Read(v View, since znode.Zxid, known func(znode.DocumentTag) bool) (*Document, error) {
	if err := v.RequirePolicy(r.key.path, acl.Read); err != nil {
		return nil, err
	}
	isComplete := func(d *Document) bool { return d.Body != nil || d.Tag.Znodes == 0 || known(d.Tag) }
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.last.Value()
	if last != nil && last.Zxid >= since && last.access.AppliesTo(v) && isComplete(last) {
		return last, v.requireReadable(last.access.znodes...)
	}
	if f := r.failed.Value(); f != nil && f.zxid >= since && f.access.AppliesTo(v) {
		if err := f.errorFor(v, known); err != nil {
			return nil, err
		}
	}
	walk := documentWalk{view: v}
	defer walk.end()
	d, err := walk.summarize(r.key.path)
	if err != nil {
		r.failed = weak.Make(&failedRead{zxid: d.Zxid, access: d.access, err: err})
		return nil, err
	}
	if e := r.encoded.Value(); e != nil && e.Tag == d.Tag && e.Zxid >= v.RestoredAt() {
		d.Body = e.Body
		d.origin = e
	}
	if !isComplete(d) {
		if d.Body, err = r.encode(v, d.Tag); err != nil {
			r.failed = weak.Make(&failedRead{zxid: d.Zxid, tag: d.Tag, access: d.access, err: err})
			return nil, err
		}
		r.encoded = weak.Make(d)
	}
	r.last = weak.Make(d)
	return d, nil
}

// encode is like encodeDocument, but does not repeat a failure if only ephemerals have changed since. The caller holds r.mu.
func (r *DocumentReader) encode(v View, tag znode.DocumentTag) ([]byte, error) {
	if f := r.failed.Value(); f != nil && f.tag == tag && f.zxid >= v.RestoredAt() {
		return nil, new(*ErrorOf(f.err)).at(v.Zxid)
	}
	return v.encodeDocument(r.key, tag)
}

// requireReadable checks the ACLs of the given znodes and the policies of their paths.
func (v View) requireReadable(znodes ...*znode.Znode) error {
	i := slices.IndexFunc(znodes, func(n *znode.Znode) bool { return !v.Can(n, acl.Read) })
	if i < 0 {
		return nil
	}
	if err := v.RequirePolicy(znodes[i].Path(), acl.Read); err != nil {
		return err
	}
	return v.requireACL(znodes[i], acl.Read)
}

// encodeDocument returns the body of a document that has been summarized.
func (v View) encodeDocument(key documentKey, tag znode.DocumentTag) ([]byte, error) {
	entries := make([]document.Entry, 0, tag.Znodes)
	for n := range v.state.Tree.ScanSubtree(key.path) {
		if n.Owner() == 0 {
			entries = append(entries, document.Entry{Path: n.Path(), Data: n.Data(), Type: n.Type()})
		}
	}
	body, err := document.Encode(entries, key.format, MaxDocumentBytes)
	if e, ok := errors.AsType[*document.NotTextError](err); ok {
		return nil, v.errorAt(BadArguments, e.Path, e.Error()+httpAdvice+"read the document as YAML, with format=yaml")
	}
	if err != nil {
		return nil, v.documentTooLarge(key.path, MaxDocumentBytes, "bytes")
	}
	return body, nil
}

func (v View) errorAt(code Code, path znode.Path, detail string) *Error {
	return (&Error{Code: code, Path: path.String(), Detail: detail}).at(v.Zxid)
}

func (v View) documentTooLarge(path znode.Path, limit int, unit string) error {
	e := v.errorAt(TooLarge, path, fmt.Sprintf("the document at %s has more than %d %s; read it from /v1/tree, and write it with 'holt apply'", path, limit, unit))
	e.Limit = int64(limit)
	return e
}

// documentWalk visits a subtree within the limit of a document. If the subtree is large, it waits for the caller's turn to
// use a CPU, and keeps that turn until end is called.
type documentWalk struct {
	view      View
	bytes     int
	computing bool
	planBytes int64 // the memory that the plan of a write may need, or 0 for a read
}

// each calls visit for the znodes at and below path, including the ephemeral and the unreadable ones.
func (w *documentWalk) each(path znode.Path, visit func(*znode.Znode) error) error {
	visited := 0
	for n := range w.view.state.Tree.ScanSubtree(path) {
		visited++
		if visited > znode.MaxDocumentZnodes {
			return w.view.documentTooLarge(path, znode.MaxDocumentZnodes, "znodes")
		}
		w.count(walkedZnodeBytes + len(n.Data()))
		if err := visit(n); err != nil {
			return err
		}
	}
	return nil
}

func (w *documentWalk) count(bytes int) {
	w.bytes += bytes
	if claim := w.view.caller.Claim; w.bytes > freeWalkBytes && !w.computing && claim != nil {
		w.computing = true
		if w.planBytes > 0 {
			claim.BeginParse(w.planBytes)
		} else if ticket := claim.Enqueue(limits.Compute, 1); ticket != nil {
			<-ticket.Granted()
		}
	}
}

func (w *documentWalk) end() {
	switch {
	case !w.computing:
	case w.planBytes > 0:
		w.view.caller.Claim.EndParse()
	default:
		w.view.caller.Claim.Release(limits.Compute, 1)
	}
}

// summarize returns the document at path without its body, if the caller may read all of it.
func (w *documentWalk) summarize(path znode.Path) (*Document, error) {
	v := w.view
	d := &Document{Zxid: v.Zxid, access: v.NewAccessSample()}
	guarded := v.Guarded()
	return d, w.each(path, func(n *znode.Znode) error {
		if n.Owner() != 0 {
			return nil
		}
		d.Tag.Add(n.Mzxid())
		if !guarded {
			return nil
		}
		d.access.Add(v, n)
		return v.requireReadable(n)
	})
}

package render

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"path"
	"slices"
	"sync"
	"time"

	"holt/httpapi/client"
)

const (
	// maxPreviewQueryBytes limits the encoded paths of one preview, so that its URL fits the 8 KiB that proxies commonly allow.
	maxPreviewQueryBytes = 6 << 10
	// maxPreviewedPaths and maxPreviewedBytes limit all the previews of one Render. Each further path needs its own snapshot.
	maxPreviewedPaths = 4 * MaxPaths
	maxPreviewedBytes = MaxSnapshotBytes / 4
	// maxConcurrentReads limits the requests that inBatches has in flight.
	maxConcurrentReads = 12
	// patienceDivisor derives the time for which a batch may share the link from the client's timeout.
	patienceDivisor = 5
	// maxEagerSnapshots is the number of snapshots after which subtrees are previewed too. A previewed subtree is downloaded
	// twice, but each snapshot downloads all the earlier ones again.
	maxEagerSnapshots = 3
)

// reader makes the requests of one Render, and keeps their results from one execution to the next.
type reader struct {
	client     *client.Client
	snap       *snapshot // the only state on which a result may be based
	renewals   int       // of snap
	sequential bool      // whether executions neither skip statements nor announce reads

	previews       map[string]*snapshot // by the paths that they cover
	previewedBytes int
	previewFailed  bool

	checks     map[absence]error // the denial, or nil if the znode did not exist
	wasMissing map[string]bool   // whether the latest check of a path found no denial
	documents  map[documentKey]cachedDocument
	prefetched map[documentKey]bool // including the failed attempts
}

// absence is a path at which the snapshot with the given zxid has no znode.
type absence struct {
	path string
	zxid uint64
}

func newReader(c *client.Client, snap *snapshot) *reader {
	return &reader{
		client: c, snap: snap, wasMissing: map[string]bool{}, prefetched: map[documentKey]bool{},
		previews: map[string]*snapshot{}, checks: map[absence]error{}, documents: map[documentKey]cachedDocument{},
	}
}

// source returns the snapshot or the preview that can answer a read, or nil if there is none.
func (r *reader) source(p string, at depth) *snapshot {
	if r.snap.scope.covers(p, at) {
		return r.snap
	}
	for root := p; ; root = path.Dir(root) {
		if s := r.previews[root]; s != nil && s.scope.covers(p, at) {
			return s
		}
		if root == "/" {
			return nil
		}
	}
}

// supply reads the data that a finished execution lacked or had to assume. It reports whether the outcome of the execution is
// final. Otherwise, the template must be executed again.
func (r *reader) supply(ctx context.Context, e *execution) (final bool, err error) {
	if len(e.lacking.items) == 0 && !e.usedPreview {
		return r.checkAbsent(ctx, e.assumedMissing.items)
	}
	znodes, subtrees, documents := e.wanted()
	if previewed, err := r.preview(ctx, znodes, znodeOnly); previewed || err != nil {
		return false, err
	}
	if len(subtrees) > 0 || e.used.watchOptions().Recursive {
		// The template must stop at an unreadable znode before the subtrees of later paths are downloaded. An earlier check
		// is enough here, because only the final execution must be exact.
		unchecked := slices.DeleteFunc(e.assumedMissing.items, func(a absence) bool { return r.wasMissing[a.path] })
		if allMissing, err := r.checkAbsent(ctx, unchecked); !allMissing {
			return false, err
		}
	}
	if len(documents) > 0 {
		return false, r.prefetch(ctx, documents)
	}
	if r.renewals >= maxEagerSnapshots {
		if previewed, err := r.preview(ctx, subtrees, withChildren); previewed || err != nil {
			return false, err
		}
	}
	for _, p := range subtrees {
		e.used.add(p, withChildren)
	}
	return false, r.renewSnapshot(ctx, e.used)
}

// wanted returns the data that the execution lacked, followed by the data that it is likely to need next.
func (e *execution) wanted() (znodes, subtrees []string, documents []documentKey) {
	if len(e.lacking.items) == 0 {
		return nil, nil, nil
	}
	var all orderedSet[read]
	for _, r := range slices.Concat(e.lacking.items, e.announced.items) {
		all.add(r)
	}
	for _, r := range all.items {
		switch {
		case e.shouldPrefetch(r):
			documents = append(documents, r.documentKey)
		case e.source(r.path, r.depth) != nil:
		case r.depth != znodeOnly:
			subtrees = append(subtrees, r.path)
		case !e.used.covers(r.path, withChildren):
			znodes = append(znodes, r.path)
		}
	}
	return append(znodes, e.guessed...), subtrees, documents
}

// shouldPrefetch reports whether call reads a document that is known to be readable, and has not been requested.
func (r *reader) shouldPrefetch(call read) bool {
	if _, cached := r.documents[call.documentKey]; !call.isDocument || cached || r.prefetched[call.documentKey] {
		return false
	}
	source := r.source(call.path, call.depth)
	return source != nil && source.hasSubtree(call.path)
}

// prefetch caches documents. It fails only in an outage, because the execution reports other errors with their positions.
func (r *reader) prefetch(ctx context.Context, keys []documentKey) error {
	documents := make([]cachedDocument, len(keys))
	results := r.inBatches(ctx, len(keys), func(ctx context.Context, i int) (err error) {
		documents[i], err = r.readDocument(ctx, keys[i])
		return err
	})
	for i, err := range results {
		r.prefetched[keys[i]] = true
		if err == nil {
			r.documents[keys[i]] = documents[i]
		} else if isOutage(err) {
			return err
		}
	}
	return nil
}

// isOutage reports whether any other request would fail too, perhaps after another timeout.
func isOutage(err error) bool {
	return slices.Contains([]client.Code{client.Unreachable, client.NoLeader, client.Behind, client.AuthFailed}, client.CodeOf(err))
}

// inBatches makes up to n requests in concurrent batches, and returns their results. It stops after a batch with a failure.
// The first batches are small, because a member may audit each denial.
func (r *reader) inBatches(ctx context.Context, n int, request func(ctx context.Context, i int) error) (results []error) {
	limit := maxConcurrentReads
	size := 1
	for len(results) < n && cmp.Or(results...) == nil {
		size = min(size, n-len(results))
		batch := r.runBatch(ctx, len(results), size, request)
		if len(batch) < size {
			limit = size / 2
			size = 1
		} else {
			size = min(2*size, limit)
		}
		results = append(results, batch...)
	}
	return results
}

// runBatch makes size requests at once. On a slow link they could all time out, although each would succeed by itself, so
// they are abandoned early. The results end before the first abandoned request. A single request has the whole timeout.
func (r *reader) runBatch(ctx context.Context, first, size int, request func(ctx context.Context, i int) error) []error {
	if size == 1 {
		return []error{request(ctx, first)}
	}
	ctx, abandon := context.WithCancel(ctx) // With a deadline, the client would blame the member.
	defer abandon()
	defer time.AfterFunc(r.client.Timeout()/patienceDivisor, abandon).Stop()
	results := make([]error, size)
	abandoned := make([]bool, size)
	var requests sync.WaitGroup
	for i := range size {
		requests.Go(func() {
			results[i] = request(ctx, first+i)
			abandoned[i] = results[i] != nil && ctx.Err() != nil
		})
	}
	requests.Wait()
	if i := slices.Index(abandoned, true); i >= 0 {
		return results[:i]
	}
	return results
}

// renewSnapshot replaces the snapshot with a current one that also covers the given dependencies.
func (r *reader) renewSnapshot(ctx context.Context, added dependencies) (err error) {
	scope := dependencies{}
	scope.addAll(r.snap.scope)
	scope.addAll(added)
	r.renewals++
	r.snap = nil // Two large snapshots need not be in memory at once.
	r.snap, err = takeSnapshot(ctx, r.client, scope)
	if err == nil && !r.sequential && r.snap.mayHideReadableZnodes() {
		// The template will fail, but perhaps before it reaches the unreadable path. Start over to find its first error.
		r.sequential = true
		r.snap = &snapshot{}
	}
	return err
}

// preview reads as many of the paths as fit into one request.
// It reports false if the caller should take a snapshot instead.
func (r *reader) preview(ctx context.Context, paths []string, at depth) (previewed bool, err error) {
	if r.previewFailed {
		return false, nil
	}
	scope := r.previewScope(paths, at)
	mayBeOnlyPath := len(scope) == 1 && len(r.snap.scope) == 0
	if len(scope) == 0 || mayBeOnlyPath {
		return false, nil
	}
	s, err := readInitialState(ctx, r.client, scope, true, maxPreviewedBytes-r.previewedBytes)
	if err != nil {
		if isOutage(err) {
			return false, err
		}
		r.previewFailed = true // The cause may be a path that the template does not need.
		return false, nil
	}
	r.previewedBytes += s.bytes
	for p := range scope {
		r.previews[p] = s
	}
	return true, nil
}

// previewScope returns the first candidates that have not been read, up to the limits of a preview.
func (r *reader) previewScope(candidates []string, at depth) dependencies {
	scope := dependencies{}
	queryBytes := 0
	for _, p := range candidates {
		if scope.covers(p, at) || r.source(p, at) != nil {
			continue
		}
		queryBytes += len("&path=") + len(url.QueryEscape(p))
		if queryBytes > maxPreviewQueryBytes || len(r.previews)+len(scope) >= maxPreviewedPaths {
			break
		}
		scope.add(p, at)
	}
	return scope
}

// checkAbsent records whether the znodes were missing or unreadable, up to the first denial. A watch may omit unreadable
// znodes silently, so only a direct read can tell the two cases apart.
func (r *reader) checkAbsent(ctx context.Context, absent []absence) (allMissing bool, err error) {
	results := r.inBatches(ctx, len(absent), func(ctx context.Context, i int) error {
		return r.confirmMissing(ctx, absent[i].path, absent[i].zxid)
	})
	for i, err := range results {
		if err != nil && !errors.As(err, new(znodeError)) {
			return false, err
		}
		r.checks[absent[i]] = err
		r.wasMissing[absent[i].path] = err == nil
		if err != nil {
			return false, nil
		}
	}
	return true, nil
}

// confirmMissing returns a znodeError if the snapshot with the given zxid lacks p because the caller may not read it.
func (r *reader) confirmMissing(ctx context.Context, p string, zxid uint64) error {
	z, err := r.client.Stat(ctx, p, client.Stale)
	switch {
	case errors.Is(err, client.NoNode):
		return nil
	case errors.Is(err, client.NoAuth):
		return denied(p, p)
	case err != nil:
		return err
	case z.Stat.Czxid <= zxid:
		return denied(p, "an ancestor of "+p)
	}
	return nil // created after the snapshot
}

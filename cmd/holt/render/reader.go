package render

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"sync"

	"holt/httpapi/client"
)

const (
	// maxPreviewQueryBytes limits the encoded paths of one preview, so that its URL fits the 8 KiB that proxies commonly allow.
	maxPreviewQueryBytes = 6 << 10
	// maxPreviewedPaths and maxPreviewedBytes limit all the previews of one Render. Each further path needs its own snapshot.
	maxPreviewedPaths = 4 * MaxPaths
	maxPreviewedBytes = MaxSnapshotBytes / 4
	// maxConcurrentChecks limits the requests that checkAbsent has in flight.
	maxConcurrentChecks = 12
)

// reader makes the requests of one Render, and keeps their results from one execution to the next.
type reader struct {
	client    *client.Client
	constants []string  // as in Template
	snap      *snapshot // the only state on which a result may be based

	previews       map[string]*snapshot // by the paths that they cover
	previewedBytes int
	previewFailed  bool

	checks    map[string]absenceCheck // the latest one for each path
	documents map[documentKey]cachedDocument
}

// absenceCheck explains why a snapshot has no znode at a path that it covers.
type absenceCheck struct {
	zxid   uint64 // of the snapshot
	denial error  // nil if the znode did not exist
}

func newReader(c *client.Client, constants []string, snap *snapshot) *reader {
	return &reader{
		client: c, constants: constants, snap: snap,
		previews: map[string]*snapshot{}, checks: map[string]absenceCheck{}, documents: map[documentKey]cachedDocument{},
	}
}

// source returns the snapshot or the preview that can answer a read, or nil if there is none.
func (r *reader) source(p string, at depth) *snapshot {
	switch {
	case r.snap.scope.covers(p, at):
		return r.snap
	case at == znodeOnly:
		return r.previews[p]
	}
	return nil
}

// supply reads the data that a finished execution lacked or had to assume. It reports whether the outcome of the execution is
// final. Otherwise, the template must be executed again.
func (r *reader) supply(ctx context.Context, e *execution) (final bool, err error) {
	switch {
	case e.isGuessing():
		if previewed, err := r.preview(ctx, e.guessed); previewed || err != nil {
			return false, err
		}
	case e.lacksSubtree:
		// An unreadable znode may have led into the wrong branch, whose subtrees must not be downloaded. An earlier check is
		// enough here, because only the final execution must be exact.
		maps.DeleteFunc(e.assumedMissing, func(p string, _ uint64) bool {
			check, ok := r.checks[p]
			return ok && check.denial == nil
		})
		if allMissing, err := r.checkAbsent(ctx, e.assumedMissing); !allMissing {
			return false, err
		}
		e.used.addAll(e.announced)
	case !e.usedPreview:
		return r.checkAbsent(ctx, e.assumedMissing)
	}
	return false, r.renewSnapshot(ctx, e.used)
}

// renewSnapshot replaces the snapshot with a current one that also covers the given dependencies.
func (r *reader) renewSnapshot(ctx context.Context, added dependencies) (err error) {
	scope := dependencies{}
	scope.addAll(r.snap.scope)
	scope.addAll(added)
	r.snap = nil // Two large snapshots need not be in memory at once.
	r.snap, err = takeSnapshot(ctx, r.client, scope)
	return err
}

// preview reads the first of the guessed paths, together with as many other guesses and constants as fit into one request.
// It reports false if the caller should take a snapshot instead.
func (r *reader) preview(ctx context.Context, guessed []string) (previewed bool, err error) {
	if r.previewFailed {
		return false, nil
	}
	scope := r.previewScope(slices.Concat(guessed, r.constants))
	mayBeOnlyPath := len(scope) == 1 && len(r.snap.scope) == 0
	if len(scope) == 0 || mayBeOnlyPath {
		return false, nil
	}
	s, err := readInitialState(ctx, r.client, scope, true, maxPreviewedBytes-r.previewedBytes)
	if err != nil {
		if slices.Contains([]client.Code{client.Unreachable, client.NoLeader, client.Behind, client.AuthFailed}, client.CodeOf(err)) {
			return false, err // A snapshot would fail too, after another timeout.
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
func (r *reader) previewScope(candidates []string) dependencies {
	scope := dependencies{}
	queryBytes := 0
	for _, p := range candidates {
		if scope.covers(p, znodeOnly) || r.source(p, znodeOnly) != nil {
			continue
		}
		queryBytes += len("&path=") + len(url.QueryEscape(p))
		if queryBytes > maxPreviewQueryBytes || len(r.previews)+len(scope) == maxPreviewedPaths {
			break
		}
		scope.add(p, znodeOnly)
	}
	return scope
}

// checkAbsent records for each path whether it was missing or unreadable in the snapshot with the given zxid. A watch may
// omit unreadable znodes silently, so only a direct read can tell the two cases apart.
func (r *reader) checkAbsent(ctx context.Context, zxids map[string]uint64) (allMissing bool, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	paths := slices.Sorted(maps.Keys(zxids))
	results := make([]error, len(paths))
	var workers sync.WaitGroup
	for first := range min(len(paths), maxConcurrentChecks) {
		workers.Go(func() {
			for i := first; i < len(paths) && ctx.Err() == nil; i += maxConcurrentChecks {
				results[i] = r.confirmMissing(ctx, paths[i], zxids[paths[i]])
				if results[i] != nil && !errors.As(results[i], new(znodeError)) {
					fail(results[i])
				}
			}
		})
	}
	workers.Wait()
	if err := context.Cause(ctx); err != nil {
		return false, err
	}
	for i, p := range paths {
		r.checks[p] = absenceCheck{zxid: zxids[p], denial: results[i]}
	}
	return errors.Join(results...) == nil, nil
}

// confirmMissing returns a znodeError if the snapshot with the given zxid lacks p because the caller may not read it.
func (r *reader) confirmMissing(ctx context.Context, p string, zxid uint64) error {
	z, err := r.client.Stat(ctx, p, client.Local)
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

package httpapi

import (
	"iter"
	"net/http"
	"strconv"
	"strings"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/znode"
)

// MaxWatchBodyBytes bounds the JSON that sets a watch. It allows for a fully escaped path.
const MaxWatchBodyBytes = 64 << 10

// postWatch handles POST /v1/sessions/{id}/watches. It responds with the watched state at the moment when the watch was
// set.
func (a *API) postWatch(req *request) error {
	if _, err := req.ownSession(); err != nil {
		return err
	}
	var body wire.Watch
	if err := req.decode(&body, MaxWatchBodyBytes, `{"path":"/a","mode":"data"}`); err != nil {
		return err
	}
	path, err := znode.ParsePath(body.Path)
	if err != nil {
		return badPath(body.Path, err)
	}
	mode, err := watchMode(body.Mode)
	if err != nil {
		return err
	}
	// The response is as large as that of the corresponding read.
	switch mode {
	case znode.DataWatch:
		err = req.reserveForReads([]znode.Op{znode.GetOp(path)})
	case znode.ChildrenWatch:
		err = req.reserveForReads([]znode.Op{znode.ChildrenOp(path)})
	}
	if err != nil {
		return err
	}
	res, err := req.write(znode.AddWatchOp(path, mode))
	if err != nil {
		return err
	}
	if res.Code != znode.OK {
		p := req.rejection(res)
		if res.Code == znode.QuotaExceeded && res.Ops[0].Limit == znode.CountLimit {
			p.Detail = "the session or the cluster has reached its limit of watches (session_watches and watches in /v1/limits)"
		}
		return p
	}
	req.setZxid(res.Zxid)
	return req.writeWatched(path, mode, res)
}

func watchMode(name string) (znode.WatchMode, error) {
	mode, ok := znode.ParseWatchMode(name)
	if !ok {
		return 0, badArguments("mode must be data, exists, children, persistent or persistent_recursive, not " + quoted(name))
	}
	return mode, nil
}

// writeWatched writes a wire.WatchSet, whose fields depend on the mode.
func (req *request) writeWatched(path znode.Path, mode znode.WatchMode, res *znode.Result) error {
	op := &res.Ops[0]
	w := req.begin(http.StatusCreated)
	defer w.free()
	w.b = codec.AppendString(append(w.b, `{"path":`...), path.String())
	w.b = codec.AppendString(append(w.b, `,"mode":`...), mode.String())
	w.b = strconv.AppendUint(append(w.b, `,"zxid":`...), uint64(res.Zxid), 10)
	switch mode {
	case znode.DataWatch:
		w.b = codec.AppendValue(append(w.b, ','), op.Znode.Data())
	case znode.ChildrenWatch:
		w.b = append(w.b, `,"children":[`...)
		w.appendNames(op.Tree.Names(path, 0, int(op.Znode.NumChildren())))
		w.b = append(w.b, ']')
	default:
		w.b = append(w.b, `,"exists":`...)
		if op.Znode == nil {
			w.b = append(w.b, "false,\"stat\":null}\n"...)
			return w.end()
		}
		w.b = append(w.b, "true"...)
	}
	stat := op.Znode.Stat()
	w.b = codec.AppendStat(append(w.b, `,"stat":`...), &stat)
	w.b = append(w.b, '}', '\n')
	return w.end()
}

// deleteWatch handles DELETE /v1/sessions/{id}/watches. Without a mode, it removes all of the session's watches on the
// path.
func (a *API) deleteWatch(req *request) error {
	if _, err := req.ownSession(); err != nil {
		return err
	}
	path, ok, err := req.pathParameter()
	if err != nil {
		return err
	}
	if !ok {
		return badArguments("the path parameter is required")
	}
	mode := znode.AnyWatch
	if name, ok := req.query.get("mode"); ok {
		if mode, err = watchMode(name); err != nil {
			return err
		}
	}
	res, err := req.write(znode.RemoveWatchOp(path, mode))
	if err != nil {
		return err
	}
	if res.Code != znode.OK {
		return req.rejection(res)
	}
	req.setZxid(res.Zxid)
	req.WriteHeader(http.StatusNoContent)
	return nil
}

// pathParameter parses the path parameter and reports whether it is present.
func (req *request) pathParameter() (znode.Path, bool, error) {
	v, ok := req.query.get("path")
	if !ok {
		return znode.Path{}, false, nil
	}
	path, err := znode.ParsePath(v)
	if err != nil {
		return path, true, badPath(v, err)
	}
	return path, true, nil
}

// getSessionWatches handles GET /v1/sessions/{id}/watches, which also accepts a public name.
func (a *API) getSessionWatches(req *request) error {
	sub, err := req.sessionInPath()
	if err != nil {
		return err
	}
	live, s, err := req.findSession(sub)
	if err != nil {
		return err
	}
	req.setZxid(s.Zxid)
	w := req.begin(http.StatusOK)
	defer w.free()
	w.b = append(w.b, `{"watches":[`...)
	w.appendWatches(s, live.Owner, sub)
	w.b = append(w.b, ']', '}', '\n')
	return w.end()
}

// appendWatches appends the session's watches that the caller may see, each as a wire.Watch.
func (w *streamedResponse) appendWatches(s service.View, o znode.Owner, ref service.SessionRef) {
	n := 0
	for one := range w.req.api.sessionWatches(s, o) {
		if !s.CanSeeInSession(ref, one.Path) {
			continue
		}
		if !w.comma(n) {
			return
		}
		w.b = append(appendWatch(append(w.b, '{'), one), '}')
		n++
	}
}

func appendWatch(b []byte, w *znode.Watch) []byte {
	b = codec.AppendString(append(b, `"path":`...), w.Path.String())
	return codec.AppendString(append(b, `,"mode":`...), w.Mode.String())
}

// getWatches handles GET /v1/watches. It lists the watches of all sessions, optionally only those on one path.
func (a *API) getWatches(req *request) error {
	limit, err := req.limit(defaultRows, maxRows)
	if err != nil {
		return err
	}
	after, err := req.watchCursor()
	if err != nil {
		return err
	}
	path, one, err := req.pathParameter()
	if err != nil {
		return err
	}
	s, err := req.read()
	if err != nil {
		return err
	}
	rows := watchesAfter(s.Unchecked().Sessions, after)
	if one {
		rows = watchesAt(s.Unchecked().Sessions, path, after)
	}
	next, last := "", (*znode.Watch)(nil)
	req.setZxid(s.Zxid)
	page := make([]*znode.Watch, 0, min(limit, defaultRows))
	for row := range rows {
		if !s.CanSee(row.Path) {
			continue
		}
		if len(page) == limit {
			next = last.Owner.String() + "," + last.Mode.String() + "," + last.Path.String()
			req.linkNext("/v1/watches", next)
			break
		}
		page, last = append(page, row), row
	}
	w := req.begin(http.StatusOK)
	defer w.free()
	w.b = append(w.b, `{"watches":[`...)
	for i, row := range page {
		if !w.comma(i) {
			break
		}
		w.b = codec.AppendString(append(w.b, `{"owner":`...), row.Owner.String())
		w.b = append(appendWatch(append(w.b, ','), row), '}')
	}
	w.b = codec.AppendString(append(w.b, `],"next":`...), next)
	w.b = append(w.b, '}', '\n')
	return w.end()
}

// watchCursor parses the after parameter, which names the last watch of the previous page.
func (req *request) watchCursor() (after znode.Watch, err error) {
	v, ok := req.query.get("after")
	if !ok {
		return after, nil
	}
	owner, rest, _ := strings.Cut(v, ",")
	mode, path, _ := strings.Cut(rest, ",")
	var known bool
	after.Owner, ok = znode.ParseOwner(owner)
	after.Mode, known = znode.ParseWatchMode(mode)
	if after.Path, err = znode.ParsePath(path); err != nil || !ok || !known {
		return after, badArguments("after must be the value of next from the previous page, not " + quoted(v))
	}
	return after, nil
}

// watchesAfter yields the watches that follow after, ordered by session, path and mode.
func watchesAfter(t *znode.Sessions, after znode.Watch) iter.Seq[*znode.Watch] {
	return func(yield func(*znode.Watch) bool) {
		for w := range t.Watches(after.Owner) {
			at, from := w.Path.String(), after.Path.String()
			if (at > from || at == from && w.Mode > after.Mode) && !yield(w) {
				return
			}
		}
		for s := range t.All(after.Owner) {
			for w := range t.Watches(s.Owner) {
				if !yield(w) {
					return
				}
			}
		}
	}
}

// watchesAt yields the watches on path that follow after, ordered by mode and session.
func watchesAt(t *znode.Sessions, path znode.Path, after znode.Watch) iter.Seq[*znode.Watch] {
	return func(yield func(*znode.Watch) bool) {
		for w := range t.WatchesAt(path) {
			if (w.Mode > after.Mode || w.Mode == after.Mode && w.Owner > after.Owner) && !yield(w) {
				return
			}
		}
	}
}

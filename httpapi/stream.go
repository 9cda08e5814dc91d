package httpapi

import (
	"errors"
	"net/textproto"
	"slices"
	"strconv"
	"strings"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// Limits of streams.
const (
	// MaxWatchPaths bounds the paths of one stream.
	MaxWatchPaths = service.MaxFilterPaths
	// MaxDumps bounds the streams that are sent the present state at once; more wait for their turn.
	MaxDumps = 64
	// MaxStreamBytes bounds the large blocks that all streams together hold while they are on their way to their clients:
	// messages and states with data, and as much again messages without. A stream whose block has no room waits.
	MaxStreamBytes = 64 << 20
)

// streaming is what all streams of an API share. The zero value is ready.
type streaming struct {
	dumps  room // of MaxDumps
	data   room // of MaxStreamBytes, for what has data
	events room // of MaxStreamBytes, for messages without
}

// streamOptions is what the client of a stream asks for.
type streamOptions struct {
	filter  service.Filter
	data    bool // with the data of what was created or changed
	initial bool // the present state first
	once    bool // end after the first message that tells of a change, or that one may be missing

	resumes bool       // from since; else from now on
	since   znode.Zxid // all up to here is known to the client
	lost    bool       // it does resume, but nobody can tell from where
}

// getWatch answers GET /v1/watch and /v1/watch{path}.
func (a *API) getWatch(req *request) error {
	w, err := req.watchOptions()
	if err != nil {
		return err
	}
	now, err := req.firstState()
	if err != nil {
		return err
	}
	return req.stream(w, now)
}

// firstState returns the view from which a stream begins, or a zero View if this member has no state yet. A browser's
// EventSource never reconnects after a status other than 200, so a transient error is waited out inside the stream.
func (req *request) firstState() (service.View, error) {
	now, err := req.read()
	if errors.Is(err, command.ErrBehind) || errors.Is(err, command.ErrShuttingDown) {
		return service.View{}, nil
	}
	return now, err
}

// watchOptions is the parameters of a watch.
func (req *request) watchOptions() (*streamOptions, error) {
	w := &streamOptions{filter: service.Filter{Data: true, Children: true}}
	var err error
	if w.filter.Paths, err = req.watchPaths(); err != nil {
		return nil, err
	}
	if w.filter.Recursive, err = req.query.flag("recursive"); err != nil {
		return nil, err
	}
	if w.initial, err = req.query.flag("initial"); err != nil {
		return nil, err
	}
	if v, ok := req.query.get("events"); ok {
		kinds := strings.Split(v, ",")
		w.filter.Data, w.filter.Children = slices.Contains(kinds, "data"), slices.Contains(kinds, "children")
		if len(kinds) != count(w.filter.Data, w.filter.Children) {
			return nil, badArguments("events is data, children or data,children, not " + quoted(v))
		}
		if w.filter.Recursive && !w.filter.Data {
			return nil, badArguments("a recursive watch is told of data only: a child that comes or goes is itself an event there")
		}
	}
	return w, req.readStreamOptions(w)
}

func count(bits ...bool) (n int) {
	for _, b := range bits {
		if b {
			n++
		}
	}
	return n
}

// watchPaths is the path of the URL, or those of the query, each once; the root if there is neither.
func (req *request) watchPaths() ([]znode.Path, error) {
	named := req.query.all("path")
	if len(named) == 0 {
		p, err := req.znodePath()
		return []znode.Path{p}, err
	}
	if strings.Trim(req.path, "/") != "" {
		return nil, badArguments("the path is in the URL already: ask /v1/watch?path=…&path=… for more than one")
	}
	if len(named) > MaxWatchPaths {
		return nil, tooMany("a stream has at most "+strconv.Itoa(MaxWatchPaths)+" paths", MaxWatchPaths, int64(len(named)))
	}
	paths := make([]znode.Path, 0, len(named))
	for _, name := range named {
		p, err := znode.ParsePath(name)
		if err != nil {
			return nil, badPath(name, err)
		}
		if !slices.Contains(paths, p) {
			paths = append(paths, p)
		}
	}
	return paths, nil
}

// readStreamOptions is the parameters that all streams have.
func (req *request) readStreamOptions(w *streamOptions) (err error) {
	if w.once, err = req.query.flag("once"); err != nil {
		return err
	}
	if v, ok := req.query.get("include"); ok {
		if v != "data" {
			return badArguments("include is data, not " + quoted(v))
		}
		w.data = true
	}
	if v, ok := req.query.get("since"); ok {
		z, err := strconv.ParseUint(v, 10, 63)
		if err != nil {
			return badArguments("since is a zxid, not " + quoted(v))
		}
		w.resumes, w.since = true, znode.Zxid(z)
	}
	// The header wins: a browser that comes back repeats the first URL, with an old position or none.
	if v := textproto.TrimString(req.r.Header.Get("Last-Event-ID")); v != "" {
		z, err := strconv.ParseUint(v, 10, 63)
		if w.resumes, w.since, w.lost = true, znode.Zxid(z), err != nil; w.lost {
			w.since = 0
		}
	}
	return nil
}

// getSessionEvents answers GET /v1/sessions/{id}/events.
func (a *API) getSessionEvents(req *request) error {
	id, _, _ := strings.Cut(req.path, "/")
	key, err := sessionKey(id)
	if err != nil {
		return err
	}
	w := &streamOptions{}
	if err := req.readStreamOptions(w); err != nil {
		return err
	}
	now, err := req.firstState()
	if err != nil {
		return err
	}
	owner, err := a.service.ResumeSession(req.r.Context(), now, key, w.since)
	if err != nil {
		return err
	}
	w.filter.Session = owner
	if w.lost {
		w.since = znode.Zxid(owner)
	} else {
		// From its beginning, if the client does not say from where: what was told while there was no stream has waited.
		w.resumes, w.since = true, max(w.since, znode.Zxid(owner))
	}
	return req.stream(w, now)
}

// sessionEnd is how the session of a stream ended, nil while it has not. now is not older than its opening.
func sessionEnd(now service.View, owner znode.Owner) *znode.Tombstone {
	if owner == 0 || now.Sessions.Get(owner) != nil {
		return nil
	}
	if t := now.Sessions.Ended(owner); t != nil {
		return t
	}
	return &znode.Tombstone{Owner: owner, Reason: znode.Expired} // long ago
}

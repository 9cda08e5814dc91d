package client

import (
	"context"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"holt/httpapi/client/internal/cleanup"
	"holt/httpapi/wire"
)

// WatchMode specifies which changes trigger a session watch and whether the watch persists. WatchData, WatchExists and
// WatchChildren fire once.
type WatchMode string

const (
	// WatchData fires when an existing znode's data changes or the znode is deleted.
	WatchData WatchMode = "data"
	// WatchExists fires when a znode is created, its data changes, or it is deleted.
	WatchExists WatchMode = "exists"
	// WatchChildren fires when an existing znode's list of children changes or the znode is deleted.
	WatchChildren WatchMode = "children"
	// WatchPersistent fires on all of the above changes until it is removed.
	WatchPersistent WatchMode = "persistent"
	// WatchPersistentRecursive fires when a znode in the subtree is created, changed or deleted, until the watch is
	// removed. It reports no NodeChildrenChanged events.
	WatchPersistentRecursive WatchMode = "persistent_recursive"
)

// Watched is the state of a znode, read atomically with setting a watch on it.
type Watched struct {
	Zxid     uint64
	Exists   bool
	Stat     wire.Stat // set if the znode exists
	Data     []byte    // set for WatchData
	Children []string  // set for WatchChildren
}

// SetWatch sets a session watch and returns the watched state. Events delivers the notifications. For a znode that does
// not exist, WatchData and WatchChildren return NoNode and set no watch.
//
// If a response is lost and the request is retried, the watch may fire between the attempts. Events then reports a
// change that precedes Watched.Zxid, and the watch is set again.
func (s *Session) SetWatch(ctx context.Context, path string, mode WatchMode) (*Watched, error) {
	q := s.watchesCall(http.MethodPost)
	q.write, q.idempotent = true, true
	q.jsonBody = wire.Watch{Path: path, Mode: string(mode)}
	a, err := s.client.do(ctx, q)
	if err != nil {
		return nil, err
	}
	var in wire.WatchSet
	if err := a.decode(q, &in); err != nil {
		return nil, err
	}
	w := &Watched{Zxid: in.Zxid, Children: in.Children, Exists: in.Stat != nil}
	if in.Stat != nil {
		w.Stat = *in.Stat
	}
	if w.Data, err = decodeData(in.Data, in.Encoding); err != nil {
		return nil, invalidResponseError(q, a.endpoint, a.header, err)
	}
	s.base.Seen(in.Zxid)
	return w, nil
}

// RemoveWatch removes a watch. An empty mode removes all watches on the path. It returns NoWatch if there is no such
// watch, unless an earlier attempt of this call may have removed it.
func (s *Session) RemoveWatch(ctx context.Context, path string, mode WatchMode) error {
	ctx, cancel := cleanup.Context(ctx)
	defer cancel()
	q := s.watchesCall(http.MethodDelete)
	q.write, q.idempotent, q.query = true, true, url.Values{"path": {path}}
	if mode != "" {
		q.query.Set("mode", string(mode))
	}
	_, err := s.client.do(ctx, q)
	if removedEarlier(err, NoWatch) {
		return nil
	}
	return err
}

// Watches lists the session's watches.
func (s *Session) Watches(ctx context.Context) ([]wire.Watch, error) {
	in, err := doJSON[wire.Watches](ctx, s.client, s.watchesCall(http.MethodGet))
	if err != nil {
		return nil, err
	}
	return in.Watches, nil
}

func (s *Session) watchesCall(method string) *call {
	return &call{method: method, prefix: sessionsPrefix, id: string(s.ID), suffix: "/watches", limit: MaxJSONAnswer}
}

// Events yields the notifications of the session's watches after the zxid since, in the same way as Watch. A since of 0
// means the start of the session. A Reset message lists the one-time watches that have fired and are no longer set.
//
// When the session ends, Events yields an Ended message and stops without an error. If the session has already ended,
// it yields SessionExpired.
func (s *Session) Events(ctx context.Context, since uint64) iter.Seq2[Message, error] {
	if since == 0 {
		since, _ = strconv.ParseUint(strings.TrimPrefix(s.Owner, "s"), 10, 64) // The owner is named after the zxid that opened the session.
	}
	return func(yield func(Message, error) bool) {
		q := &call{method: http.MethodGet, prefix: sessionsPrefix, id: string(s.ID), suffix: "/events", stream: true,
			query: url.Values{"since": {strconv.FormatUint(since, 10)}}}
		st := &stream{Client: s.base, lease: s.client.session, q: q, yield: yield, last: since, hasPosition: true}
		st.run(ctx)
	}
}

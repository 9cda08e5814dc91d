package httpapi

import (
	"iter"
	"strconv"

	"holt/httpapi/codec"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// maxConnectionWatches is the number of a connection's watches that the description of a session lists.
const maxConnectionWatches = 10_000

// ConnectionFinder describes the connection of a session with at most maxWatches of its watches, and reports whether the
// session has a connection to this member.
type ConnectionFinder func(owner znode.Owner, maxWatches int) (service.Connection, bool)

func (f ConnectionFinder) find(owner znode.Owner, maxWatches int) (service.Connection, bool) {
	if f == nil {
		return service.Connection{}, false
	}
	return f(owner, maxWatches)
}

// appendConnection appends the field connection, which is a wire.SessionConnection, if the session has one here.
func (a *API) appendConnection(b []byte, owner znode.Owner) []byte {
	c, ok := a.cfg.Connections.find(owner, 0)
	if !ok {
		return b
	}
	b = codec.AppendString(append(b, `,"connection":{"member":`...), a.cfg.Cluster.Status().Name)
	b = codec.AppendString(append(b, `,"protocol":`...), c.Protocol)
	b = codec.AppendString(append(b, `,"address":`...), c.Remote.String())
	b = strconv.AppendInt(append(b, `,"opened":`...), c.Opened.UnixMilli(), 10)
	b = strconv.AppendInt(append(b, `,"watches":`...), int64(c.NumWatches), 10)
	return append(b, '}')
}

// sessionWatches yields the replicated watches of a session, and then those of its connection to this member.
func (a *API) sessionWatches(v service.View, owner znode.Owner) iter.Seq[*znode.Watch] {
	return func(yield func(*znode.Watch) bool) {
		for w := range v.Unchecked().Sessions.Watches(owner) {
			if !yield(w) {
				return
			}
		}
		c, _ := a.cfg.Connections.find(owner, maxConnectionWatches)
		for i := range c.Watches {
			if !yield(&c.Watches[i]) {
				return
			}
		}
	}
}

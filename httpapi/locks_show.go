package httpapi

import (
	"math"
	"net/http"
	"strconv"

	"holt/httpapi/codec"
	"holt/httpapi/queue"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// writeTurn writes wire.LockTurn.
func (req *request) writeTurn(status int, b *bid, t turn, expires int64) error {
	w := req.begin(status)
	defer w.free()
	w.b = codec.AppendString(append(w.b, `{"path":`...), b.at.Path().String())
	w.b = strconv.AppendBool(append(w.b, `,"held":`...), t.holds)
	if t.holds {
		w.b = strconv.AppendUint(append(w.b, `,"fencing_token":`...), uint64(b.at.Czxid()), 10)
		w.b = strconv.AppendInt(append(w.b, `,"expires_in_ms":`...), expires, 10)
	}
	w.b = strconv.AppendInt(append(w.b, `,"position":`...), int64(t.ahead), 10)
	w.b = append(w.b, '}', '\n')
	req.setOwnZxid()
	return w.end()
}

// getLock answers GET /v1/locks{path}: who holds it and who waits, from one state. Its tag is that of the children.
func (a *API) getLock(req *request) error {
	limit, err := req.limit(0, math.MaxInt)
	if err != nil {
		return err
	}
	n, s, err := req.readZnode(itsChildren)
	if err != nil {
		return err
	}
	stat := n.Stat()
	req.setZxid(s.Zxid)
	tag, _ := itsChildren.tag(&stat)
	same, err := noneMatch(req.r.Header["If-None-Match"], tag, "")
	if err != nil {
		return err
	}
	req.Header()["ETag"] = []string{`"` + tag + `"`}
	if same {
		return req.notModified()
	}
	q := queue.New()
	for child := range s.Tree.Children(n.Path(), "") {
		q.Add(child.Name())
	}
	w := req.begin(http.StatusOK)
	defer w.free()
	w.b = codec.AppendString(append(w.b, `{"path":`...), n.Path().String())
	w.appendPlaces(s, n.Path(), q, limit)
	w.b = strconv.AppendInt(append(w.b, `,"places":`...), int64(q.Len()), 10)
	w.b = append(codec.AppendStat(append(w.b, `,"stat":`...), &stat), '}', '\n')
	return w.end()
}

// appendPlaces is the holders and those who wait, at most limit of them together unless that is 0.
func (w *streamed) appendPlaces(s *znode.State, lock znode.Path, q *queue.Queue, limit int) {
	w.b = append(w.b, `,"holders":[`...)
	written, before, waits := 0, 0, false
	for p, holds := range q.All {
		if limit > 0 && written == limit {
			break
		}
		if !holds && !waits {
			w.b, before, waits = append(w.b, `],"waiting":[`...), 0, true
		}
		if !w.comma(before) {
			return
		}
		n := s.Tree.Get(lock.Child(p.Name))
		w.b = appendPlace(w.b, n, s.Sessions.Get(n.Owner()), p, w.req.may(n, acl.Read))
		written++
		before++
	}
	if !waits {
		w.b = append(w.b, `],"waiting":[`...)
	}
	w.b = append(w.b, ']')
}

// appendPlace is wire.LockPlace, of a session or of nil. The data of a place that may not be read is left out.
func appendPlace(b []byte, n *znode.Znode, of *znode.Session, p queue.Place, data bool) []byte {
	b = codec.AppendString(append(b, `{"path":`...), n.Path().String())
	b = codec.AppendString(append(b, `,"owner":`...), n.Owner().String())
	if p.Holder != "" {
		b = codec.AppendString(append(b, `,"holder":`...), p.Holder)
	}
	mode := "exclusive"
	if p.Shared {
		mode = "shared"
	}
	b = codec.AppendString(append(b, `,"mode":`...), mode)
	if p.Limit > 0 {
		b = strconv.AppendInt(append(b, `,"limit":`...), int64(p.Limit), 10)
	}
	b = strconv.AppendUint(append(b, `,"fencing_token":`...), uint64(n.Czxid()), 10)
	b = strconv.AppendInt(append(b, `,"since":`...), n.Stat().Ctime, 10)
	if data {
		b = codec.AppendValue(append(b, ','), n.Data())
	}
	if of != nil {
		b = appendLabel(b, of.Label)
	}
	return append(b, '}')
}

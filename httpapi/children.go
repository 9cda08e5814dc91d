package httpapi

import (
	"iter"
	"math"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	"holt/httpapi/codec"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// listing is what a request for children asks for.
type listing struct {
	limit         int // 0 for none
	offset        int // how many to leave out from the front; nothing is asked for after or by prefix then
	after         string
	prefix        string
	codec.Include     // what to tell of each child
	leftOut       int // of those gone through, since they may not be read
}

// getChildren answers GET /v1/children{path}, all of it from one state. It is written as it is read from the tree: a
// znode may have more children than fit in memory twice.
func (a *API) getChildren(req *request) error {
	l, err := req.listing()
	if err != nil {
		return err
	}
	if l.more() {
		if _, waits := req.query.get("wait"); waits && len(req.r.Header["If-None-Match"]) > 0 {
			return badArguments("wait with If-None-Match is for the names alone: the tag says nothing of what is in the children")
		}
	}
	n, s, err := req.readZnode(itsChildren)
	if err != nil {
		return err
	}
	stat := n.Stat()
	req.setZxid(s.Zxid)
	if !l.more() { // the tag says nothing of what is in the children
		tag, _ := itsChildren.tag(&stat)
		same, err := noneMatch(req.r.Header["If-None-Match"], tag, "")
		if err != nil {
			return err
		}
		req.Header()["ETag"] = []string{`"` + tag + `"`}
		if same {
			return req.notModified()
		}
	}
	path := n.Path()
	offset := l.findStart(s, path, int(stat.NumChildren))
	next := l.next(s, path)
	if next != "" {
		target := "/v1/children"
		if !path.IsRoot() {
			target += escapePath(path.String())
		}
		req.linkNext(target, next)
	}
	return req.writeChildren(s, path, &stat, l, next, offset)
}

// listing reads the parameters.
func (req *request) listing() (l listing, err error) {
	if l.limit, err = req.limit(0, math.MaxInt); err != nil {
		return l, err
	}
	for name, to := range map[string]*string{"after": &l.after, "prefix": &l.prefix} {
		*to, _ = req.query.get(name)
		if len(*to) > znode.MaxPathBytes || strings.ContainsRune(*to, '/') || !utf8.ValidString(*to) {
			return l, badArguments(name + " is the beginning of a name, without /")
		}
	}
	if v, ok := req.query.get("offset"); ok {
		if l.offset, err = strconv.Atoi(v); err != nil || l.offset < 0 {
			return l, badArguments("offset is a number from 0, not " + quoted(v))
		}
		_, after := req.query.get("after")
		if _, prefix := req.query.get("prefix"); after || prefix {
			return l, badArguments("offset counts all children: it cannot be there with after or prefix")
		}
	}
	if v, ok := req.query.get("include"); ok {
		for what := range strings.SplitSeq(v, ",") {
			switch {
			case what == "stat" && !l.Stat:
				l.Stat = true
			case what == "data" && !l.Data:
				l.Data = true
			case what == "acl" && !l.ACL:
				l.ACL = true
			default:
				return l, badArguments("include is some of stat,data,acl, not " + quoted(v))
			}
		}
	}
	return l, nil
}

// more says whether more than names is asked for.
func (l *listing) more() bool { return l.Stat || l.Data || l.ACL }

// findStart finds where the listing begins: how many of the children sort before the first that is asked for. A listing by offset
// goes on as one after a name.
func (l *listing) findStart(v service.View, path znode.Path, children int) int {
	if l.offset == 0 {
		return v.Tree.Rank(path, max(l.after, justBefore(l.prefix)))
	}
	at := min(l.offset, children)
	if n := v.Tree.Nth(path, at-1); n != nil {
		l.after = n.Name()
	}
	return at
}

// in yields the children that are asked for, however many.
func (l *listing) in(v service.View, path znode.Path) iter.Seq[*znode.Znode] {
	return func(yield func(*znode.Znode) bool) {
		for n := range v.Tree.Children(path, max(l.after, justBefore(l.prefix))) {
			if !strings.HasPrefix(n.Name(), l.prefix) {
				return
			}
			if l.more() && !v.Can(n, acl.Read) {
				l.leftOut++
				continue // its name alone could be told
			}
			if !yield(n) {
				return
			}
		}
	}
}

// justBefore is a string less than s and its continuations, and greater than every name less than s: names are UTF-8
// and hold no byte 0xff.
func justBefore(s string) string {
	if s == "" {
		return ""
	}
	last := len(s) - 1
	if s[last] == 0 {
		return s[:last]
	}
	return s[:last] + string([]byte{s[last] - 1, 0xff})
}

// next is the last name of this page if there is another page, else "".
func (l *listing) next(v service.View, path znode.Path) (last string) {
	if l.limit == 0 {
		return ""
	}
	seen := 0
	for n := range l.in(v, path) {
		if seen++; seen > l.limit {
			return last
		}
		last = n.Name()
	}
	return ""
}

// writeChildren writes wire.Children, or wire.ChildrenWith, in pieces.
func (req *request) writeChildren(v service.View, path znode.Path, stat *znode.Stat, l listing, next string, offset int) error {
	w := req.begin(http.StatusOK)
	defer w.free()
	w.b = codec.AppendString(append(w.b, `{"path":`...), path.String())
	w.b = append(w.b, `,"children":[`...)
	written := 0
	l.leftOut = 0
	for n := range l.in(v, path) {
		if l.limit > 0 && written == l.limit || !w.comma(written) {
			break
		}
		written++
		l.Masked = l.ACL && !v.Can(n, acl.Admin)
		w.b = codec.AppendChild(w.b, n, l.Include)
	}
	w.b = codec.AppendStat(append(w.b, `],"stat":`...), stat)
	w.b = codec.AppendString(append(w.b, `,"next":`...), next)
	w.b = strconv.AppendInt(append(w.b, `,"offset":`...), int64(offset), 10)
	if l.leftOut > 0 {
		w.b = strconv.AppendInt(append(w.b, `,"left_out":`...), int64(l.leftOut), 10)
	}
	w.b = append(w.b, '}', '\n')
	return w.end()
}

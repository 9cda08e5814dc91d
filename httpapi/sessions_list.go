package httpapi

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"holt/httpapi/codec"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/sessions/limits"
	"holt/sessions/service"
)

// heldPaths is how many paths a row names of those that its session holds.
const heldPaths = 3

// sessionList is what is asked of GET /v1/sessions.
type sessionList struct {
	req   *request
	state service.View

	limit      int
	text       *needle // nil: all
	sort       string
	descending bool
	after      sessionRank // zero: from the first
	holds      bool
}

// sessionRank is where a session stands in a list: by what is sorted by, then by age. As text it is next and after, so
// a page can begin behind a session that has ended.
type sessionRank struct {
	key   string
	owner znode.Owner
}

func (r sessionRank) String() string {
	if r.key == "" {
		return r.owner.String()
	}
	return r.owner.String() + "." + r.key
}

// getSessions answers GET /v1/sessions: a page of those that are alive.
func (a *API) getSessions(req *request) error {
	l := &sessionList{req: req}
	err := l.read()
	if err != nil {
		return err
	}
	if l.state, err = req.read(); err != nil {
		return err
	}
	page, err := l.first(l.limit + 1)
	if err != nil {
		return err
	}
	next := ""
	if len(page) > l.limit {
		page, next = page[:l.limit], page[l.limit-1].String()
		req.linkNext("/v1/sessions", next)
	}
	return l.write(page, next)
}

// read reads the parameters.
func (l *sessionList) read() (err error) {
	q := &l.req.query
	if l.limit, err = l.req.limit(defaultRows, maxRows); err != nil {
		return err
	}
	if text, ok := q.get("text"); ok {
		n, err := parseNeedle(text)
		if err != nil {
			return err
		}
		l.text = &n
	}
	l.sort = "opened"
	if v, ok := q.get("sort"); ok {
		l.sort, l.descending = strings.CutPrefix(v, "-")
		if !slices.Contains([]string{"opened", "name", "from", "timeout", "ephemerals"}, l.sort) {
			return badArguments("sort is opened, name, from, timeout or ephemerals, with - before it for the greatest first; not " + quoted(v))
		}
	}
	if v, ok := q.get("after"); ok {
		owner, key, _ := strings.Cut(v, ".")
		l.after.key = key
		if l.after.owner, ok = znode.ParseOwner(owner); !ok || key != "" && l.sort == "opened" {
			return badArguments("after is the public name of a session, like s17, or what next was on the page before; not " + quoted(v))
		}
	}
	var include string
	if include, l.holds = q.get("include"); l.holds && include != "holds" {
		return badArguments("include is holds, not " + quoted(include))
	}
	return nil
}

// first are the first n of the list. Where it has to look at all sessions it counts as a search, and keeps at most 2n.
func (l *sessionList) first(n int) ([]sessionRank, error) {
	asStored := l.sort == "opened" && !l.descending
	if !asStored || l.text != nil {
		if err := l.req.api.limits.Acquire(limits.Searches); err != nil {
			return nil, err
		}
		defer l.req.api.limits.Release(limits.Searches)
	}
	var from znode.Owner
	if asStored {
		from = l.after.owner
	}
	var page []sessionRank
	trim := func() {
		slices.SortFunc(page, l.compare)
		page = page[:min(n, len(page))]
	}
	for s := range l.state.Sessions.All(from) {
		if !l.matches(s) {
			continue
		}
		if r := (sessionRank{l.key(s), s.Owner}); l.after.owner == 0 || l.compare(l.after, r) < 0 {
			page = append(page, r)
		}
		if asStored && len(page) == n {
			break
		}
		if len(page) == 2*n {
			trim()
		}
	}
	trim()
	return page, nil
}

func (l *sessionList) compare(a, b sessionRank) int {
	if l.descending {
		a, b = b, a
	}
	return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(a.owner, b.owner))
}

// key is what a session is sorted by, as text that sorts alike.
func (l *sessionList) key(s *znode.Session) string {
	switch l.sort {
	case "name":
		return strings.ToLower(s.Label.Name)
	case "from":
		addr, _ := netip.ParseAddr(s.Label.From) // none comes first
		bytes := addr.As16()
		return hex.EncodeToString(bytes[:])
	case "timeout":
		return fmt.Sprintf("%010d", s.Timeout)
	case "ephemerals":
		n, _ := l.held(s.Owner, 0)
		return fmt.Sprintf("%010d", n)
	}
	return ""
}

// matches says whether the text is in a name of the session, in its address, or in a path that it holds.
func (l *sessionList) matches(s *znode.Session) bool {
	if l.text == nil || l.text.in(s.Label.Name) >= 0 || l.text.in(s.Label.From) >= 0 || l.text.in(s.Owner.String()) >= 0 {
		return true
	}
	for p := range l.state.Sessions.Ephemerals(s.Owner) {
		if l.text.in(p.String()) >= 0 && l.state.CanSee(p) {
			return true
		}
	}
	return false
}

// held is how many ephemerals of a session the request may read, and the paths of the first so many.
func (l *sessionList) held(o znode.Owner, first int) (n int, paths []string) {
	for p := range l.state.Sessions.Ephemerals(o) {
		if !l.state.CanSee(p) {
			continue
		}
		if n++; n <= first {
			paths = append(paths, p.String())
		}
	}
	return n, paths
}

// write writes wire.Sessions.
func (l *sessionList) write(page []sessionRank, next string) error {
	owners := make([]znode.Owner, len(page))
	for i, r := range page {
		owners[i] = r.owner
	}
	leases := l.req.leases(l.state, owners)
	w := l.req.begin(http.StatusOK)
	defer w.free()
	w.b = append(w.b, `{"sessions":[`...)
	for i, owner := range owners {
		if !w.comma(i) {
			break
		}
		var its []command.Lease
		if leases != nil {
			its = leases[i : i+1]
		}
		w.b = appendSessionRow(append(w.b, '{'), l.state.Sessions.Get(owner), its)
		if l.holds {
			w.b = l.appendHolds(w.b, owner)
		}
		w.b = append(w.b, '}')
	}
	w.b = codec.AppendString(append(w.b, `],"next":`...), next)
	w.b = append(w.b, '}', '\n')
	return w.end()
}

// appendHolds is the field holds, a wire.Holds.
func (l *sessionList) appendHolds(b []byte, o znode.Owner) []byte {
	n, paths := l.held(o, heldPaths)
	b = strconv.AppendInt(append(b, `,"holds":{"ephemerals":`...), int64(n), 10)
	b = append(b, `,"first":[`...)
	for i, p := range paths {
		if i > 0 {
			b = append(b, ',')
		}
		b = codec.AppendString(b, p)
	}
	return append(b, ']', '}')
}

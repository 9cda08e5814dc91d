package httpapi

import (
	"net/textproto"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// params is a query: few parameters, each at most once but for the one the endpoint lets repeat, all of them known to it.
type params struct {
	names, values []string
}

// all is the values of a parameter that may repeat, in their order.
func (q *params) all(name string) (values []string) {
	for i, n := range q.names {
		if n == name {
			values = append(values, q.values[i])
		}
	}
	return values
}

func (q *params) reset() {
	clear(q.names)
	clear(q.values)
	q.names, q.values = q.names[:0], q.values[:0]
}

// get is the value of a parameter; ok says whether it was there.
func (q *params) get(name string) (value string, ok bool) {
	if i := slices.Index(q.names, name); i >= 0 {
		return q.values[i], true
	}
	return "", false
}

// flag is a parameter that is true or false; without a value it is true.
func (q *params) flag(name string) (bool, error) {
	switch value, ok := q.get(name); {
	case !ok || value == "false":
		return false, nil
	case value == "" || value == "true":
		return true, nil
	default:
		return false, badArguments("parameter " + name + " is true or false, not " + quoted(value))
	}
}

// checkQuery reads the query and refuses what the endpoint does not know: a parameter that is ignored would be a
// promise that is broken.
func (req *request) checkQuery() error {
	if req.r.URL.RawQuery == "" || req.at.anyQuery {
		return nil
	}
	for part := range strings.SplitSeq(req.r.URL.RawQuery, "&") {
		if part == "" {
			continue
		}
		rawName, rawValue, _ := strings.Cut(part, "=")
		name, err := url.QueryUnescape(rawName)
		if err != nil {
			return badArguments("the query is escaped wrongly: " + err.Error())
		}
		value, err := url.QueryUnescape(rawValue)
		if err != nil {
			return badArguments("parameter " + quoted(name) + " is escaped wrongly: " + err.Error())
		}
		switch {
		case name != req.at.repeats && slices.Contains(req.query.names, name):
			return badArguments("parameter " + name + " is there twice")
		case slices.Contains(req.at.params, name):
			req.query.names = append(req.query.names, name)
			req.query.values = append(req.query.values, value)
		default:
			known := "none is"
			if len(req.at.params) > 0 {
				known = "known are: " + strings.Join(req.at.params, " ")
			}
			return badArguments("parameter " + quoted(name) + " is not known here; " + known)
		}
	}
	return nil
}

// checkHeaders refuses headers that the endpoint cannot honour.
func (req *request) checkHeaders() error {
	h := req.r.Header
	if req.at.anyQuery || req.at.uncounted {
		return nil
	}
	if err := req.checkPreconditions(); err != nil {
		return err
	}
	if err := req.readKey(); err != nil {
		return err
	}
	if ids, ok := h["Holt-Session"]; ok {
		if len(ids) > 1 {
			return badArguments("header Holt-Session is there twice")
		}
		key, err := sessionKey(textproto.TrimString(ids[0]))
		if err != nil {
			p := problemOf(err)
			p.Detail = "header Holt-Session: " + p.Detail
			return p
		}
		req.caller.Session = &key
	}
	if req.r.ContentLength != 0 && !req.at.takesBody {
		how := ""
		if len(req.at.params) > 0 {
			how = "; what it is told is in the query: ?" + strings.Join(req.at.params, "=…&") + "=…"
		}
		return badArguments(req.r.Method + " takes no body here" + how)
	}
	if _, ok := h["Content-Range"]; ok && req.at.takesBody {
		return badArguments("the body is the data, whole: Content-Range has no meaning here") // RFC 9110, 14.5
	}
	return nil
}

// parseSeenZxid reads the header Holt-Zxid into the caller.
func (req *request) parseSeenZxid() error {
	values := req.r.Header["Holt-Zxid"]
	if len(values) == 0 {
		return nil
	}
	z, err := strconv.ParseUint(textproto.TrimString(values[0]), 10, 63)
	if err != nil || len(values) > 1 {
		return badArguments("header Holt-Zxid must be one integer, not " + quoted(strings.Join(values, ", ")))
	}
	req.caller.Seen = znode.Zxid(z)
	return nil
}

func (req *request) consistency() (service.Consistency, error) {
	switch value, ok := req.query.get("consistency"); {
	case !ok || value == "local":
		return service.Local, nil
	case value == "linearizable":
		return service.Linearizable, nil
	default:
		return 0, badArguments("consistency must be local or linearizable, not " + quoted(value))
	}
}

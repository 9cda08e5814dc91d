package httpapi

import (
	"encoding/json"
	"math/rand/v2"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

const (
	// MaxKeepalives bounds the sessions one request can renew.
	MaxKeepalives = 10_000
	// MaxKeepaliveBodyBytes bounds the body that lists them.
	MaxKeepaliveBodyBytes = 1 << 20
)

// renewal is what a renewal is answered with. The next is due after a third of the timeout: two more can fail. Up to a
// fifth less, by chance, so that those who came together do not for ever.
func renewal(l *command.Lease) wire.Kept {
	third := min(l.Timeout/3, max(0, l.ExpiresIn)/2)
	return wire.Kept{TimeoutMs: l.Timeout, ExpiresInMs: max(0, l.ExpiresIn), NextKeepaliveMs: third - rand.Int64N(third/5+1)}
}

// postSessionKeepalive answers POST /v1/sessions/{id}/keepalive.
func (a *API) postSessionKeepalive(req *request) error {
	if _, err := req.ownSession(); err != nil {
		return err
	}
	lease, err := a.service.Renew(req.r.Context(), &req.caller)
	if err != nil {
		return err
	}
	req.setOwnZxid()
	k := renewal(&lease)
	return req.writeValue(http.StatusOK, &k)
}

// postKeepalive answers POST /v1/keepalive: many at once, in the form they were given in.
func (a *API) postKeepalive(req *request) error {
	if err := req.requireAlive(); err != nil {
		return err
	}
	ids, list, err := req.keepaliveIDs()
	if err != nil {
		return err
	}
	keys := make([]znode.SessionKey, len(ids))
	for i, id := range ids {
		if keys[i], err = sessionKey(id); err != nil {
			p := problemOf(err)
			p.Detail = "entry " + strconv.Itoa(i) + ": " + p.Detail
			return p
		}
	}
	leases, err := a.service.RenewAll(req.r.Context(), keys)
	if err != nil {
		return err
	}
	req.setOwnZxid()
	results := make([]wire.KeepaliveResult, len(ids))
	for i := range results {
		results[i] = keepaliveResult(ids[i], &leases[i])
	}
	if list {
		return req.writeValue(http.StatusOK, results)
	}
	var b []byte
	for i := range results {
		line, err := json.Marshal(&results[i])
		if err != nil {
			return err
		}
		b = append(append(b, line...), '\n')
	}
	return req.writeWhole(http.StatusOK, typeNDJSON, b)
}

func keepaliveResult(id string, l *command.Lease) wire.KeepaliveResult {
	if l.Alive {
		k := renewal(l)
		return wire.KeepaliveResult{ID: id, Kept: &k}
	}
	e := service.EndedError(l.Reason)
	return wire.KeepaliveResult{ID: id, Code: wire.Code(e.Code), Reason: e.Reason}
}

// keepaliveIDs reads the body; list says that it is one JSON list and not a line for each.
func (req *request) keepaliveIDs() (ids []string, list bool, err error) {
	t := req.r.Header.Get("Content-Type")
	media, _, err := mime.ParseMediaType(t)
	lines := err == nil && media == "application/x-ndjson"
	if t != "" && !lines && (err != nil || media != "application/json") {
		return nil, false, badArguments("the body is application/x-ndjson or application/json, not " + quoted(t))
	}
	body, err := req.body(MaxKeepaliveBodyBytes)
	if err != nil {
		return nil, false, err
	}
	body = wire.WithoutMark(body)
	if t == "" {
		lines = !strings.HasPrefix(strings.TrimLeft(body, " \t\r\n"), "[")
	}
	if !lines {
		if err := wire.Decode(body, &ids); err != nil {
			return nil, true, badArguments("the body is not a JSON list of ids: " + err.Error())
		}
		return ids, true, tooManyIDs(len(ids))
	}
	number := 0
	for line := range strings.Lines(body) {
		number++
		if line = strings.Trim(line, " \t\r\n"); line == "" {
			continue
		}
		var id string
		if err := wire.Decode(line, &id); err != nil {
			return nil, false, badArguments("line " + strconv.Itoa(number) + " is not an id as a JSON string: " + err.Error())
		}
		ids = append(ids, id)
	}
	return ids, false, tooManyIDs(len(ids))
}

func tooManyIDs(n int) error {
	if n > MaxKeepalives {
		return tooMany("one request can renew "+strconv.Itoa(MaxKeepalives)+" sessions", MaxKeepalives, int64(n))
	}
	return nil
}

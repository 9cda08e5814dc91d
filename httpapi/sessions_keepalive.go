package httpapi

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

const (
	// MaxKeepalives bounds the sessions that one request can renew.
	MaxKeepalives = 10_000
	// MaxKeepaliveBodyBytes bounds the body that lists them.
	MaxKeepaliveBodyBytes = 1 << 20
	// keepaliveResultBytes is the approximate memory for the result of one session, with its JSON.
	keepaliveResultBytes = 256
)

// renewal returns the response to a keepalive. The next one is due after a third of the timeout, which leaves time for
// two failures, and always well before the lease ends. Up to a fifth is subtracted at random, so that clients spread
// out.
func renewal(l *command.Lease) wire.Kept {
	third := min(l.Timeout/3, max(0, l.ExpiresIn)/2)
	return wire.Kept{TimeoutMs: l.Timeout, ExpiresInMs: max(0, l.ExpiresIn), NextKeepaliveMs: third - rand.Int64N(third/5+1)}
}

// postSessionKeepalive handles POST /v1/sessions/{id}/keepalive.
func (a *API) postSessionKeepalive(req *request) error {
	if _, err := req.ownSession(); err != nil {
		return err
	}
	ctx, stop := req.leaderContext()
	defer stop()
	lease, err := a.service.RenewAfterPause(ctx, &req.caller, req.conn.IdleTime())
	if err != nil {
		return err
	}
	req.setOwnZxid()
	b := buffers.Get().(*[]byte)
	defer releaseBuffer(b)
	*b = codec.AppendKept(*b, renewal(&lease))
	return req.writeJSON(http.StatusOK, *b)
}

// postKeepalive handles POST /v1/keepalive, which renews many sessions. The response has the format of the request.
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
	if err := req.reserveResponse(len(ids) * keepaliveResultBytes); err != nil {
		return err
	}
	ctx, stop := req.leaderContext()
	defer stop()
	leases, err := a.service.RenewAllFor(ctx, &req.caller, keys)
	if err != nil {
		return err
	}
	var killed []znode.SessionKey
	results := make([]wire.KeepaliveResult, len(ids))
	for i := range results {
		results[i] = keepaliveResult(ids[i], &leases[i])
		if leases[i].Reason == znode.Killed {
			killed = append(killed, keys[i])
		}
	}
	if len(killed) > 0 {
		if _, err := req.markRestore(killed...); err != nil {
			return err
		}
	}
	req.setOwnZxid()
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

// markRestore sets the header Holt-Restored if a restore ended any of the killed sessions, and reports whether it did.
func (req *request) markRestore(killed ...znode.SessionKey) (bool, error) {
	restored, err := req.api.service.EndedByRestore(req.r.Context(), killed...)
	if restored {
		req.Header().Set("Holt-Restored", "true")
	}
	return restored, err
}

// explainKill distinguishes a restore from an operator's decision, if p reports that the caller's session was killed. A
// standby gives up after the latter, so the reason becomes unknown if this member cannot tell them apart.
func (req *request) explainKill(p *problem) {
	if p.Reason != znode.Killed.String() || req.caller.Session == nil {
		return
	}
	switch restored, err := req.markRestore(*req.caller.Session); {
	case err != nil:
		p.Reason = "unknown"
		p.Detail = "the session was ended by an operator or a restore"
	case restored:
		p.Detail = "the session was ended by a restore"
	}
}

func keepaliveResult(id string, l *command.Lease) wire.KeepaliveResult {
	if l.Alive {
		k := renewal(l)
		return wire.KeepaliveResult{ID: id, Kept: &k}
	}
	e := service.LeaseError(l)
	return wire.KeepaliveResult{ID: id, Code: wire.Code(e.Code), Reason: e.Reason}
}

// keepaliveIDs parses the body. list reports whether it is a JSON array rather than one ID per line. The first
// character decides, because curl and fetch set a Content-Type of their own.
func (req *request) keepaliveIDs() (ids []string, list bool, err error) {
	body, err := req.body(MaxKeepaliveBodyBytes)
	if err != nil {
		return nil, false, err
	}
	body = wire.WithoutMark(body)
	text := strings.TrimLeft(body, " \t\r\n")
	lines := !strings.HasPrefix(text, "[")
	if t := req.r.Header.Get("Content-Type"); text == "" && t != "" && !strings.HasPrefix(t, "application/x-ndjson") {
		return nil, false, badArguments("the body is empty; expected session IDs") // as from curl -d "$UNSET"
	}
	parse := parseIDArray
	if lines {
		parse = parseIDLines
	}
	req.computeIfLarge(len(body), func() { ids, err = parse(body) })
	return ids, !lines, err
}

func parseIDArray(body string) (ids []string, err error) {
	if _, values := wire.CountJSON(body); values > MaxKeepalives {
		return nil, tooManyIDs(values)
	}
	if err := wire.Decode(body, &ids); err != nil {
		return nil, badArguments("the body is not a JSON array of session IDs: " + err.Error())
	}
	return ids, nil
}

func parseIDLines(body string) (ids []string, err error) {
	number, count := 0, 0
	for line := range strings.Lines(body) {
		number++
		if line = strings.Trim(line, " \t\r\n"); line == "" {
			continue
		}
		if count++; count > MaxKeepalives {
			continue // The remaining lines are only counted, for the error.
		}
		if line[0] != '"' {
			ids = append(ids, line)
			continue
		}
		var id string
		if err := wire.Decode(line, &id); err != nil {
			return nil, badArguments("line " + strconv.Itoa(number) + " is not a session ID as a JSON string: " + err.Error())
		}
		ids = append(ids, id)
	}
	return ids, tooManyIDs(count)
}

func tooManyIDs(n int) error {
	if n > MaxKeepalives {
		return tooLargeProblem("one request can renew at most "+strconv.Itoa(MaxKeepalives)+" sessions", MaxKeepalives, int64(n))
	}
	return nil
}

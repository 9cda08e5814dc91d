package httpapi

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"net/http"
	"strconv"
	"strings"
	"time"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// lookWait bounds the wait for what only the leader knows of a session, when that is not what was asked for.
const lookWait = time.Second

// subject is the session that the path of a request names: by its id, or by its public name.
type subject struct {
	key   *znode.SessionKey // nil if it is named by its public name
	owner znode.Owner
}

// sessionInPath is the session that the path names.
func (req *request) sessionInPath() (subject, error) {
	escaped, _, _ := strings.Cut(req.path, "/")
	name, err := unescapePath(escaped)
	if err != nil {
		return subject{}, err
	}
	if owner, ok := znode.ParseOwner(name); ok {
		return subject{owner: owner}, nil
	}
	key, err := sessionKey(name)
	if err != nil {
		return subject{}, badArguments("a session is named by its id, 32 digits, 0 to 9 and a to f, or by its public name, like s17")
	}
	return subject{key: &key}, nil
}

// ownSession is the key of the session that the path names by its id; the request then belongs to it.
func (req *request) ownSession() (znode.SessionKey, error) {
	escaped, _, _ := strings.Cut(req.path, "/")
	name, err := unescapePath(escaped)
	if err != nil {
		return znode.SessionKey{}, err
	}
	key, err := sessionKey(name)
	if err != nil {
		return key, err
	}
	return key, req.actAs(key)
}

// actAs makes the request one of the session with that key.
func (req *request) actAs(key znode.SessionKey) error {
	if req.holder != nil && *req.holder != key {
		return badArguments("header Holt-Session and the path are two different sessions")
	}
	req.holder = &key
	return nil
}

// in is the session in a state: one of the two, or nothing.
func (s subject) in(t *znode.Sessions) (*znode.Session, *znode.Tombstone) {
	if s.key != nil {
		return t.ByKey(*s.key), t.EndedByKey(*s.key)
	}
	return t.Get(s.owner), t.Ended(s.owner)
}

// findSession is the session of that name or id, which is alive, and a state that has it. Where this member does not know it the leader is asked, and
// what it says waited for.
func (req *request) findSession(sub subject) (*znode.Session, *znode.State, error) {
	s, err := req.state()
	for asked := false; err == nil; asked = true {
		live, ended := sub.in(s.Sessions)
		switch {
		case live != nil:
			return live, s, nil
		case ended != nil:
			return nil, nil, sessionOver(ended.Reason).at(s.Zxid)
		case asked:
			return nil, nil, command.ErrBehind
		}
		var owner znode.Owner
		if owner, err = req.askLeader(sub); err == nil {
			s, err = req.stateAt(znode.Zxid(owner)) // that is when it was opened
		}
	}
	return nil, nil, err
}

// askLeader asks the leader for the public name of a session; that it is over is an error.
func (req *request) askLeader(sub subject) (znode.Owner, error) {
	ctx, cancel := context.WithTimeout(req.r.Context(), req.api.cfg.ZxidWait)
	defer cancel()
	if sub.key != nil {
		lease, err := req.api.renew(ctx, *sub.key)
		return lease.Owner, err
	}
	leases, err := req.api.cfg.Sessions.Lookup(ctx, []znode.Owner{sub.owner})
	if err == nil && !leases[0].Alive {
		err = sessionOver(leases[0].Reason)
	}
	return sub.owner, err
}

// leases is what the leader knows about sessions, nil if it cannot say.
func (req *request) leases(owners []znode.Owner) []command.Lease {
	if len(owners) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(req.r.Context(), lookWait)
	defer cancel()
	leases, err := req.api.cfg.Sessions.Lookup(ctx, owners)
	if err != nil {
		return nil
	}
	return leases
}

// postSession answers POST /v1/sessions: a new session.
func (a *API) postSession(req *request) error {
	timeout, err := req.timeout()
	if err != nil {
		return err
	}
	var id [sessionIDBytes]byte
	_, _ = rand.Read(id[:]) // which never fails
	text := hex.EncodeToString(id[:])
	key, err := sessionKey(text)
	if err != nil {
		return err
	}
	op := znode.OpenSessionOp(key, timeout.Milliseconds())
	if op.Session.Label, err = req.label(); err != nil {
		return err
	}
	if req.key != "" {
		op.Session.Seal = sealID(req.key, id)
	}
	res, err := req.propose(single(op))
	if err != nil {
		return err
	}
	switch res.Code {
	case znode.OK:
	case znode.QuotaExceeded:
		return refuse(wire.QuotaExceeded, "there are as many sessions as there can be: sessions in /v1/limits").at(res.Zxid)
	default:
		return ofNone(refusal(res))
	}
	if req.key != "" {
		if text, err = req.sealedID(&res.Ops[0]); err != nil {
			return err
		}
	}
	s := res.Ops[0].Session
	req.setZxid(res.Zxid)
	req.Header()["Location"] = []string{"/v1/sessions/" + s.Owner.String()}
	return req.writeValue(http.StatusCreated, &wire.SessionOpened{ID: text, Owner: s.Owner.String(), TimeoutMs: s.Timeout})
}

// label is that of a session to open. Until all members know labels there is none, and whoever gave a name is told so.
func (req *request) label() (znode.Label, error) {
	name, _ := req.query.get("name")
	l := znode.Label{Name: name}
	if from := req.clientAddr(); from.IsValid() {
		l.From = from.String()
	}
	if err := l.Validate(); err != nil {
		return l, badArguments(err.Error())
	}
	err := req.api.checkRules("a session with a name", znode.SixthRules)
	if err != nil && name == "" {
		return znode.Label{}, nil
	}
	return l, err
}

// ofNone says that a problem is about no znode: what is refused about a session has no path.
func ofNone(p *problem) *problem {
	p.Path = ""
	return p
}

// timeout is the parameter, brought within what this server allows.
func (req *request) timeout() (time.Duration, error) {
	cfg := &req.api.cfg
	timeout := cfg.SessionTimeout
	if v, ok := req.query.get("timeout"); ok {
		var err error
		if timeout, err = time.ParseDuration(v); err != nil || timeout <= 0 {
			return 0, badArguments("timeout is a time like 10s, not " + quoted(v))
		}
	}
	return min(max(timeout, cfg.MinSessionTimeout), cfg.MaxSessionTimeout), nil
}

// deleteSession answers DELETE /v1/sessions/{id}: by id its holder closes it, by public name an operator ends it.
func (a *API) deleteSession(req *request) error {
	sub, err := req.sessionInPath()
	if err != nil {
		return err
	}
	op := znode.KillSessionOp(sub.owner)
	if sub.key == nil {
		if err := req.requireSuper(); err != nil {
			return err
		}
	} else {
		op = znode.CloseSessionOp(*sub.key)
		if err := req.actAs(*sub.key); err != nil {
			return err
		}
	}
	res, err := req.propose(single(op))
	switch {
	case err != nil:
		return err
	case res.Code == znode.SessionExpired:
		return a.over(sub, res.Zxid)
	case res.Code != znode.OK:
		return ofNone(refusal(res))
	}
	req.setZxid(res.Zxid)
	req.WriteHeader(http.StatusNoContent)
	return nil
}

// getSession answers GET /v1/sessions/{id}, also by public name. It renews nothing.
func (a *API) getSession(req *request) error {
	sub, err := req.sessionInPath()
	if err != nil {
		return err
	}
	live, s, err := req.findSession(sub)
	if err != nil {
		return err
	}
	leases := req.leases([]znode.Owner{live.Owner})
	if leases != nil && !leases[0].Alive {
		return sessionOver(leases[0].Reason).at(s.Zxid)
	}
	req.setZxid(s.Zxid)
	w := req.begin(http.StatusOK)
	defer w.free()
	w.b = appendSessionRow(append(w.b, '{'), live, leases)
	w.b = append(w.b, `,"ephemerals":[`...)
	n := 0
	for p := range s.Sessions.Ephemerals(live.Owner) {
		if sub.key == nil && !req.sees(s.Tree, p) {
			continue
		}
		if !w.comma(n) {
			break
		}
		w.b = codec.AppendString(w.b, p.String())
		n++
	}
	w.b = append(w.b, `],"watches":[`...)
	w.appendWatches(s, live.Owner, sub.key == nil)
	w.b = append(w.b, ']', '}', '\n')
	return w.end()
}

// appendSessionRow is what wire.Session and wire.SessionRow have in common; leases is about this session, or nil.
func appendSessionRow(b []byte, s *znode.Session, leases []command.Lease) []byte {
	b = codec.AppendString(append(b, `"owner":`...), s.Owner.String())
	b = strconv.AppendInt(append(b, `,"timeout_ms":`...), s.Timeout, 10)
	b = append(b, `,"expires_in_ms":`...)
	if leases == nil {
		b = append(b, "null"...)
	} else {
		b = strconv.AppendInt(b, max(0, leases[0].ExpiresIn), 10)
	}
	return appendLabel(strconv.AppendInt(append(b, `,"opened":`...), s.Opened, 10), s.Label)
}

// appendLabel is the fields name and from, where there are such.
func appendLabel(b []byte, l znode.Label) []byte {
	if l.Name != "" {
		b = codec.AppendString(append(b, `,"name":`...), l.Name)
	}
	if l.From != "" {
		b = codec.AppendString(append(b, `,"from":`...), l.From)
	}
	return b
}

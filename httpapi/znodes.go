package httpapi

import (
	"io"
	"net/http"
	"time"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// getZnode answers GET and HEAD /v1/znodes{path}: data and stat.
func (a *API) getZnode(req *request) error {
	format, err := req.format()
	if err != nil {
		return err
	}
	n, s, err := req.readZnode(itsData)
	if err != nil {
		return err
	}
	stat := n.Stat()
	tag, version := req.setStat(&stat, s.Zxid)
	h := req.Header()
	if none := req.r.Header["If-None-Match"]; len(none) > 0 {
		same, err := noneMatch(none, tag[1:len(tag)-1], version)
		if err != nil {
			return err
		}
		if same {
			return req.notModified()
		}
	}
	if format == asJSON {
		b := buffers.Get().(*[]byte)
		defer giveBack(b)
		*b = codec.AppendZnode(*b, n, &stat)
		return req.writeJSON(http.StatusOK, *b)
	}
	h["Content-Type"] = typeBytes
	h["Cache-Control"] = noStore
	h["X-Content-Type-Options"] = noSniff
	h["Content-Security-Policy"] = sandbox
	req.setLength(len(n.Data()))
	req.WriteHeader(http.StatusOK)
	if !req.head {
		_, _ = io.WriteString(req.ResponseWriter, n.Data())
	}
	return nil
}

func (req *request) notModified() error {
	h := req.Header()
	h["Cache-Control"] = noStore
	req.WriteHeader(http.StatusNotModified)
	return nil
}

// putZnode answers PUT /v1/znodes{path}: the body becomes the data.
func (a *API) putZnode(req *request) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	pre, err := req.precondition(path)
	if err != nil {
		return err
	}
	if a.cfg.RequirePrecondition && !pre.asks() {
		return refuse(wire.PreconditionRequired, "PUT needs If-Match, or If-None-Match: * to create").about(path)
	}
	options, err := req.createOptions(pre.exists)
	if err == nil && options.mode.Sequential() {
		err = badArguments("mode " + options.mode.String() + " is for POST: the server completes the name")
	}
	if err != nil {
		return err
	}
	data, err := req.body(a.settings.MaxDataBytes)
	if err != nil {
		return err
	}
	res, err := req.put(path, data, &pre, &options)
	if err != nil {
		return err
	}
	if res.Code != znode.OK {
		p := req.failedPrecondition(res, path, pre)
		if options.mode.Ephemeral() && res.Code == znode.NodeExists && !pre.absent {
			notOwn(p, &res.Ops[res.Failed])
		}
		return p
	}
	return req.written(res)
}

// put applies the transaction of a PUT.
func (req *request) put(path znode.Path, data string, pre *precondition, options *createOptions) (*znode.Result, error) {
	switch {
	case !pre.exists:
		op := znode.PutOp(path, data)
		if pre.absent {
			op.Kind = znode.Create
		}
		op.Mode, op.TTL, op.Parents, op.ACL = options.mode, options.ttl, options.parents, options.acl
		return req.write(op)
	case path.IsRoot():
		return req.write(znode.SetOp(path, data, pre.tags...))
	default:
		// What fails without the precondition fails in the same way with it (RFC 9110, 13.2.1): where the parent is missing. The
		// parent is looked at in the transaction, since by the time of the answer, or of a replay, it may have come or gone.
		return req.write(znode.CheckOp(path.Parent()), znode.SetOp(path, data, pre.tags...))
	}
}

// notOwn says why a PUT of an ephemeral znode does not change the one that is there, and how to have it all the same.
func notOwn(p *problem, op *znode.OpResult) {
	if !op.Found() {
		return // whose it is, only those are told who may read it
	}
	owner := op.Stat().EphemeralOwner
	p.EphemeralOwner = &owner
	p.Detail = p.Path + " is not ephemeral, and would stay when the session is over"
	if owner != "" {
		p.Detail = p.Path + " is ephemeral and goes with another session, " + owner
	}
	p.Detail += ": to replace it, delete and create it in one transaction"
}

// createOptions is how a write makes a znode that is not there yet.
type createOptions struct {
	mode    znode.Mode
	ttl     int64 // in ms
	parents bool
	acl     acl.List
}

// createOptions reads the parameters. A znode that must exist is not made: there it takes none of them.
func (req *request) createOptions(exists bool) (m createOptions, err error) {
	for _, name := range []string{"mode", "ttl", "parents", "acl"} {
		if _, given := req.query.get(name); given && exists {
			return m, badArguments("If-Match asks for a znode that exists, " + name + " is for one that is made")
		}
	}
	if name, ok := req.query.get("mode"); ok {
		if m.mode, err = req.parseMode(name); err != nil {
			return m, err
		}
	}
	text, given := req.query.get("ttl")
	if given {
		ttl, err := time.ParseDuration(text)
		if err != nil || ttl%time.Millisecond != 0 {
			return m, badArguments("ttl is a time like 10m, in whole ms, not " + quoted(text))
		}
		m.ttl = ttl.Milliseconds()
	}
	if err := checkTTL(m.mode, m.ttl, given, "ttl"); err != nil {
		return m, err
	}
	if m.parents, err = req.query.flag("parents"); err != nil {
		return m, err
	}
	m.acl, err = req.aclParameter()
	return m, err
}

// postZnode answers POST /v1/znodes{path}: create, as ZooKeeper's.
func (a *API) postZnode(req *request) error {
	options, err := req.createOptions(false)
	if err != nil {
		return err
	}
	op := znode.Op{Kind: znode.Create, Mode: options.mode, TTL: options.ttl, Parents: options.parents, ACL: options.acl}
	if op.Mode.Sequential() {
		prefix, err := req.znodePrefix()
		if err != nil {
			return err
		}
		op.Path = znode.Path(prefix)
	} else if op.Path, err = req.znodePath(); err != nil {
		return err
	}
	if op.Data, err = req.body(a.settings.MaxDataBytes); err != nil {
		return err
	}
	res, err := req.write(op)
	if err != nil {
		return err
	}
	if res.Code != znode.OK {
		return req.refusal(res)
	}
	return req.written(res)
}

// parseMode is a mode that the request can create.
func (req *request) parseMode(name string) (znode.Mode, error) {
	mode, ok := znode.ParseMode(name)
	switch {
	case !ok:
		return 0, badArguments("mode is " + modeNames + ", not " + quoted(name))
	case mode.Ephemeral() && req.caller.Session == nil:
		return 0, badArguments("mode " + name + " needs header Holt-Session: the znode goes when the session does")
	}
	return mode, nil
}

// modeNames is all modes, for a message.
const modeNames = "persistent, ephemeral, persistent_sequential, ephemeral_sequential, container, persistent_with_ttl or " +
	"persistent_sequential_with_ttl"

// deleteZnode answers DELETE /v1/znodes{path}.
func (a *API) deleteZnode(req *request) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	pre, err := req.precondition(path)
	if err != nil {
		return err
	}
	if a.cfg.RequirePrecondition && !pre.asks() {
		return refuse(wire.PreconditionRequired, "DELETE needs If-Match").about(path)
	}
	op := znode.DeleteOp(path, pre.tags...)
	if op.Recursive, err = req.query.flag("recursive"); err != nil {
		return err
	}
	res, err := req.write(op)
	switch {
	case err != nil:
		return err
	case res.Code == znode.TooLarge:
		return req.tooManyZnodes(path, res)
	case res.Code != znode.OK:
		return req.failedPrecondition(res, path, pre)
	}
	req.setZxid(res.Zxid)
	req.WriteHeader(http.StatusNoContent)
	return nil
}

// written answers a write with the znode as its last op left it.
func (req *request) written(res *znode.Result) error {
	op := &res.Ops[len(res.Ops)-1]
	stat, path := op.Stat(), op.Where().String()
	req.setStat(&stat, res.Zxid)
	status := http.StatusOK
	if op.Created {
		status = http.StatusCreated
		req.Header()["Location"] = []string{"/v1/znodes" + escapePath(path)}
	}
	b := buffers.Get().(*[]byte)
	defer giveBack(b)
	*b = codec.AppendWritten(*b, path, &stat)
	return req.writeJSON(status, *b)
}

// failedPrecondition is the problem of a write that was refused: 412 where its precondition is the reason.
func (req *request) failedPrecondition(res *znode.Result, path znode.Path, pre precondition) *problem {
	p := req.refusal(res)
	op := &res.Ops[res.Failed]
	switch {
	case op.Code == znode.NoNode && pre.exists && op.Path == path:
		p.Status = http.StatusPreconditionFailed
	case op.Code == znode.BadVersion:
		if why := pre.foreignTag(path); why != "" {
			p.Detail = "If-Match: " + why
		}
	case op.Code == znode.NodeExists && pre.absent:
		p.Status = http.StatusPreconditionFailed
	case op.Code == znode.IdempotencyMismatch:
		p.Path = path.String() // and not its parent, whose check is the first op
	}
	return p
}

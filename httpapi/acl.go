package httpapi

import (
	"net/http"
	"strconv"
	"strings"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// MaxACLBodyBytes bounds the JSON of an ACL. It allows for escaped IDs and field names.
const MaxACLBodyBytes = 4 * acl.MaxListBytes

// getACL handles GET /v1/acl{path}.
func (a *API) getACL(req *request) error {
	n, s, err := req.readZnode(aclAspect)
	if err != nil {
		return err
	}
	stat := n.Stat()
	req.setZxid(s.Zxid)
	same, err := req.isUnchanged(aclAspect, &stat)
	if err != nil {
		return err
	}
	if same {
		req.Header()["ETag"] = []string{aclAspect.tag(&stat)}
		return req.notModified()
	}
	return req.writeACL(n.Path(), n.ACL(), &stat)
}

// writeACL writes a wire.ACL. Password hashes are masked unless the caller may change the ACL, because weak passwords
// could be guessed from them.
func (req *request) writeACL(path znode.Path, l acl.List, stat *znode.Stat) error {
	req.Header()["ETag"] = []string{aclAspect.tag(stat)}
	b := buffers.Get().(*[]byte)
	defer releaseBuffer(b)
	*b = codec.AppendString(append(*b, `{"path":`...), path.String())
	granted := req.effectivePermissions(path, l)
	*b = codec.AppendACL(append(*b, ','), l, granted&acl.Admin == 0)
	*b = codec.AppendStat(append(*b, `,"stat":`...), stat)
	*b = append(codec.AppendString(append(*b, `,"may":`...), granted.String()), '}', '\n')
	return req.writeJSON(http.StatusOK, *b)
}

// putACL handles PUT /v1/acl{path}.
func (a *API) putACL(req *request) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	tags, err := aclTags(req.r.Header["If-Match"], path)
	if err != nil {
		return err
	}
	if a.cfg.RequirePrecondition && len(req.r.Header["If-Match"]) == 0 {
		return newProblem(wire.PreconditionRequired, "this server requires If-Match on a PUT").about(path)
	}
	var body wire.NewACL
	if err := req.decode(&body, MaxACLBodyBytes, `{"acl":[{"scheme":"auth","id":"","perms":"cdrwa"}]}`); err != nil {
		return err
	}
	l, err := req.newACL(body.ACL)
	if err != nil {
		return err
	}
	res, err := req.write(znode.SetACLOp(path, l, tags...))
	switch {
	case err != nil:
		return err
	case res.Code == znode.BadVersion && res.Ops[0].Found():
		stat := res.Ops[0].Stat()
		p := req.rejection(res)
		p.CurrentVersion = &stat.Aversion
		p.Detail = "the ACL of " + path.String() + " is at version " + strconv.FormatInt(stat.Aversion, 10) + " (aversion), czxid " + strconv.FormatUint(uint64(stat.Czxid), 10)
		p.Detail += explainMismatch(req.r.Header["If-Match"], aclAspect, path, &stat)
		return p
	case res.Code != znode.OK:
		return req.rejection(res)
	}
	stat := res.Ops[0].Stat()
	req.setZxid(res.Zxid)
	return req.writeACL(path, l, &stat)
}

// aclTags parses If-Match for an ACL. It returns no tags for "*". If the header has no ETag of an ACL, the result
// matches no znode.
func aclTags(values []string, path znode.Path) ([]znode.Tag, error) {
	if len(values) == 0 || len(values) == 1 && strings.TrimSpace(values[0]) == "*" {
		return nil, nil
	}
	var tags []znode.Tag
	err := eachTag(values, func(t etag) error {
		opaque, ours := strings.CutPrefix(t.opaque, "a")
		t.opaque = opaque
		if tag, ok := t.tag(path); ok && ours {
			tags = append(tags, tag)
		}
		if len(tags) > znode.MaxTags {
			return badArguments("If-Match has too many ETags")
		}
		return nil
	})
	if len(tags) == 0 {
		tags = append(tags, unmatchableTag)
	}
	return tags, err
}

// newACL converts entries from JSON to an ACL.
func (req *request) newACL(entries []wire.ACLEntry) (acl.List, error) {
	all, err := codec.ParseACLEntries(entries)
	if err != nil {
		return acl.List{}, err
	}
	return req.api.service.NewACL(&req.caller, all)
}

// parseSetACL parses a set_acl op, whose version field is compared with the aversion.
func (req *request) parseSetACL(o *wire.Op, path znode.Path) (op znode.Op, err error) {
	if o.ACL == nil {
		return op, badArguments("set_acl requires the field acl, which is a list of entries")
	}
	tags, err := opTags(o, path)
	if err != nil {
		return op, err
	}
	l, err := req.opACL(o)
	return znode.SetACLOp(path, l, tags...), err
}

// opACL parses the acl field of an op.
func (req *request) opACL(o *wire.Op) (acl.List, error) {
	var entries []wire.ACLEntry
	if err := wire.Decode(string(o.ACL), &entries); err != nil {
		return acl.List{}, badArguments("the field acl is invalid: " + err.Error() + `; expected JSON such as [{"scheme":"auth","id":"","perms":"cdrwa"}]`)
	}
	return req.newACL(entries)
}

// aclParameter parses the acl parameter. Without it, the result is the open ACL.
func (req *request) aclParameter() (acl.List, error) {
	var all []acl.Entry
	values := req.query.all("acl")
	for _, v := range values {
		entries, err := acl.Parse(v)
		if err != nil {
			return acl.List{}, codec.InvalidACL(err)
		}
		all = append(all, entries...)
	}
	if len(values) == 0 {
		return acl.List{}, nil
	}
	return req.api.service.NewACL(&req.caller, all)
}

// getWhoAmI handles GET /v1/whoami.
func (a *API) getWhoAmI(req *request) error {
	if err := req.requireAlive(); err != nil {
		return err
	}
	req.setOwnZxid()
	access, err := req.accessParameter()
	if err == nil && access == nil {
		err = req.confirmIdentities()
	}
	if err != nil {
		return err
	}
	me := wire.WhoAmI{Access: access}
	for id := range req.caller.Identity.Who().IDs() {
		me.Identities = append(me.Identities, wire.Identity{Scheme: id.Scheme.String(), ID: id.Name})
	}
	me.Identities = append(me.Identities, wire.Identity{Scheme: acl.World.String(), ID: acl.Anyone})
	return req.writeValue(http.StatusOK, &me)
}

// confirmIdentities checks the caller's login against a linearizable state, if the request asks for one. Otherwise it reads no
// state, so that a client can sign in to a member that has no quorum.
func (req *request) confirmIdentities() error {
	consistency, err := req.consistency()
	if err != nil || consistency != service.Linearizable {
		return err
	}
	v, err := req.readAt(consistency)
	if err != nil {
		return err
	}
	req.setZxid(v.Zxid)
	return nil
}

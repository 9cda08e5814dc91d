package httpapi

import (
	"net/http"
	"strconv"
	"strings"

	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// MaxACLBodyBytes bounds the JSON of an ACL: its ids, escaped, and words around them.
const MaxACLBodyBytes = 4 * acl.MaxListBytes

// getACL answers GET /v1/acl{path}: who may do what with a znode.
func (a *API) getACL(req *request) error {
	n, s, err := req.readZnode(itsACL)
	if err != nil {
		return err
	}
	stat := n.Stat()
	req.setZxid(s.Zxid)
	tag, _ := itsACL.tag(&stat)
	same, err := noneMatch(req.r.Header["If-None-Match"], tag, "")
	if err != nil {
		return err
	}
	if same {
		req.Header()["ETag"] = []string{`"` + tag + `"`}
		return req.notModified()
	}
	return req.writeACL(n.Path(), n.ACL(), &stat)
}

// writeACL writes wire.ACL. Who may not change the ACL does not see the hashes in it: weak passwords could be found by trying.
func (req *request) writeACL(path znode.Path, l acl.List, stat *znode.Stat) error {
	tag, _ := itsACL.tag(stat)
	req.Header()["ETag"] = []string{`"` + tag + `"`}
	b := buffers.Get().(*[]byte)
	defer giveBack(b)
	*b = codec.AppendString(append(*b, `{"path":`...), path.String())
	*b = codec.AppendACL(append(*b, ','), l, req.caller.Permissions(l)&acl.Admin == 0)
	*b = codec.AppendStat(append(*b, `,"stat":`...), stat)
	*b = append(codec.AppendString(append(*b, `,"may":`...), req.caller.Permissions(l).String()), '}', '\n')
	return req.writeJSON(http.StatusOK, *b)
}

// putACL answers PUT /v1/acl{path}.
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
		return refuse(wire.PreconditionRequired, "PUT needs If-Match").about(path)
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
		p := req.refusal(res)
		p.CurrentVersion = &stat.Aversion
		p.Detail = "the ACL of " + path.String() + " is at version " + strconv.FormatInt(stat.Aversion, 10) + " (aversion), czxid " + strconv.FormatUint(uint64(stat.Czxid), 10)
		return p
	case res.Code != znode.OK:
		return req.refusal(res)
	}
	stat := res.Ops[0].Stat()
	req.setZxid(res.Zxid)
	return req.writeACL(path, l, &stat)
}

// aclTags is If-Match with the tags of ACLs: none for "*", and one that fits no znode where none of them is such a tag.
func aclTags(values []string, path znode.Path) ([]znode.Tag, error) {
	if len(values) == 0 || len(values) == 1 && strings.TrimSpace(values[0]) == "*" {
		return nil, nil
	}
	tags := []znode.Tag{never}
	err := eachTag(values, func(t etag) error {
		opaque, ours := strings.CutPrefix(t.opaque, "a")
		t.opaque = opaque
		if tag, ok := t.tag(path); ok && ours {
			tags = append(tags, tag)
		}
		if len(tags) > znode.MaxTags {
			return badArguments("If-Match has too many tags")
		}
		return nil
	})
	return tags, err
}

// newACL is the list that the request asks for.
func (req *request) newACL(entries []wire.ACLEntry) (acl.List, error) {
	all, err := parseEntries(entries)
	if err != nil {
		return acl.List{}, err
	}
	return req.api.service.NewACL(&req.caller, all)
}

func parseEntries(entries []wire.ACLEntry) ([]acl.Entry, error) {
	all := make([]acl.Entry, len(entries))
	for i, e := range entries {
		scheme, err := acl.ParseScheme(e.Scheme)
		if err != nil {
			return nil, invalidACL(err)
		}
		perms, err := acl.ParsePerms(e.Perms)
		if err != nil {
			return nil, invalidACL(err)
		}
		all[i] = acl.Entry{ID: acl.ID{Scheme: scheme, Name: e.ID}, Perms: perms}
	}
	return all, nil
}

// parseSetACL is the op set_acl. Its version is that of the ACL, the aversion.
func (req *request) parseSetACL(o *wire.Op, path znode.Path) (op znode.Op, err error) {
	if o.ACL == nil {
		return op, badArguments("set_acl has acl, a list of entries")
	}
	tags, err := opTags(o, path)
	if err != nil {
		return op, err
	}
	l, err := req.opACL(o)
	return znode.SetACLOp(path, l, tags...), err
}

// opACL is the ACL of an op.
func (req *request) opACL(o *wire.Op) (acl.List, error) {
	var entries []wire.ACLEntry
	if err := wire.Decode(string(o.ACL), &entries); err != nil {
		return acl.List{}, badArguments("acl is not what belongs here: " + err.Error() + `; it has the form [{"scheme":"auth","id":"","perms":"cdrwa"}]`)
	}
	return req.newACL(entries)
}

// aclParameter is the list that the parameter acl asks for, open if it is not there.
func (req *request) aclParameter() (acl.List, error) {
	var all []acl.Entry
	values := req.query.all("acl")
	for _, v := range values {
		entries, err := acl.Parse(v)
		if err != nil {
			return acl.List{}, invalidACL(err)
		}
		all = append(all, entries...)
	}
	if len(values) == 0 {
		return acl.List{}, nil
	}
	return req.api.service.NewACL(&req.caller, all)
}

func invalidACL(err error) *problem { return refuse(wire.InvalidACL, err.Error()) }

// getWhoAmI answers GET /v1/whoami: the identities of the request.
func (a *API) getWhoAmI(req *request) error {
	me := wire.WhoAmI{}
	for id := range req.caller.Identity.Who().IDs() {
		me.Identities = append(me.Identities, wire.Identity{Scheme: id.Scheme.String(), ID: id.Name})
	}
	me.Identities = append(me.Identities, wire.Identity{Scheme: acl.World.String(), ID: acl.Anyone})
	req.setOwnZxid()
	return req.writeValue(http.StatusOK, &me)
}

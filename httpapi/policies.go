package httpapi

import (
	"net/http"

	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// getPolicy handles GET /v1/policies{path}.
func (a *API) getPolicy(req *request) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	all, err := req.query.flag("all")
	if err != nil {
		return err
	}
	v, err := req.read()
	if err != nil {
		return err
	}
	req.setZxid(v.Zxid)
	if all {
		readable, omitted := v.PoliciesWithin(path)
		list := wire.Policies{Policies: make([]wire.Policy, len(readable)), LeftOut: int64(omitted)}
		for i, policy := range readable {
			list.Policies[i] = req.wirePolicy(policy)
		}
		return req.writeValue(http.StatusOK, &list)
	}
	policy, err := v.Policy(path)
	if err != nil {
		return err
	}
	return req.writeValue(http.StatusOK, req.wirePolicy(policy))
}

// wirePolicy converts a policy. As in an ACL, password hashes are masked unless the caller may change it.
func (req *request) wirePolicy(p znode.Policy) wire.Policy {
	granted := req.caller.Permissions(p.ACL)
	out := wire.Policy{Path: p.Path.String(), May: granted.String()}
	for e := range p.ACL.Entries() {
		if granted&acl.Admin == 0 {
			e.ID = e.Masked()
		}
		out.ACL = append(out.ACL, wire.ACLEntry{Scheme: e.Scheme.String(), ID: e.Name, Perms: e.Perms.String()})
	}
	return out
}

// putPolicy handles PUT /v1/policies{path}.
func (a *API) putPolicy(req *request) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	var body wire.NewACL
	if err := req.decode(&body, MaxACLBodyBytes, `{"acl":[{"scheme":"group","id":"pay","perms":"cdrwa"}]}`); err != nil {
		return err
	}
	l, err := req.newACL(body.ACL)
	if err != nil {
		return err
	}
	if err := req.changePolicy(znode.SetPolicyOp(path, l)); err != nil {
		return err
	}
	return req.writeValue(http.StatusOK, req.wirePolicy(znode.Policy{Path: path, ACL: l}))
}

// deletePolicy handles DELETE /v1/policies{path}.
func (a *API) deletePolicy(req *request) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	if err := req.changePolicy(znode.RemovePolicyOp(path)); err != nil {
		return err
	}
	req.WriteHeader(http.StatusNoContent)
	return nil
}

func (req *request) changePolicy(op znode.Op) error {
	if err := req.parseSeenZxid(); err != nil {
		return err
	}
	res, err := req.api.service.ChangePolicy(req.writeContext(), &req.caller, req.key, op)
	req.markReplayed(res, err)
	switch {
	case err != nil:
		return err
	case res.Code != znode.OK:
		return req.rejection(res)
	}
	req.setZxid(res.Zxid)
	return nil
}

// accessParameter returns the caller's permissions on the path in the query, or nil if the query has none. With a
// path, it also sets the zxid of the response.
func (req *request) accessParameter() (*wire.Access, error) {
	path, given, err := req.pathParameter()
	if err != nil || !given {
		return nil, err
	}
	v, err := req.read()
	if err != nil {
		return nil, err
	}
	req.setZxid(v.Zxid)
	access := v.Access(path)
	return &wire.Access{Path: path.String(), May: access.Effective.String(), Policy: wireGrant(access.Policy), ACL: wireGrant(access.ACL)}, nil
}

func wireGrant(g *service.Grant) *wire.Grant {
	if g == nil {
		return nil
	}
	return &wire.Grant{Path: g.Path.String(), May: g.Perms.String()}
}

func wireDenial(d *znode.Denial) *wire.Denial {
	if d == nil {
		return nil
	}
	by := "acl"
	if d.ByPolicy {
		by = "policy"
	}
	return &wire.Denial{Missing: d.Missing.String(), By: by, Path: d.Path.String()}
}

// effectivePermissions returns the permissions that an ACL at path and the current policy of that path both grant to the
// caller.
func (req *request) effectivePermissions(path znode.Path, l acl.List) acl.Perms {
	granted := req.caller.Permissions(l)
	if v, err := req.current(); err == nil {
		granted &= v.PolicyPermissions(path)
	}
	return granted
}

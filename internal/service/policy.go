package service

import (
	"context"
	"fmt"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// NoPolicy is the code for a path to which no policy applies.
const NoPolicy Code = "no_policy"

// PolicyAllows reports whether the policy in effect at a path grants the permissions to the caller. It returns true if
// there is no such policy.
func (v View) PolicyAllows(path znode.Path, p acl.Perms) bool {
	if v.isClosedByFormerPolicy(path) {
		return false
	}
	if v.state.Policies == nil {
		return true
	}
	policy, _ := v.state.Policies.Nearest(path)
	return policy.ACL.IsOpen() || policy.ACL.Allows(v.caller.Identity.Who(), p)
}

// RequirePolicy is like PolicyAllows, but returns an error with the code NoAuth.
func (v View) RequirePolicy(path znode.Path, p acl.Perms) error {
	if v.PolicyAllows(path, p) {
		return nil
	}
	if denial := v.state.Policies.Deny(v.caller.Identity.Who(), path, p); denial != nil {
		return v.caller.denied(path, denial).at(v.Zxid)
	}
	return v.deniedByFormerPolicy(path)
}

// PolicyPermissions returns all permissions that the policy in effect at a path grants to the caller.
func (v View) PolicyPermissions(path znode.Path) acl.Perms {
	policy, _ := v.state.Policies.Nearest(path)
	return v.caller.Permissions(policy.ACL)
}

// Require returns an error with the code NoAuth unless the caller has the permissions both in the policy of a path and,
// if a znode exists there, in its ACL.
func (v View) Require(path znode.Path, p acl.Perms) error {
	if err := v.RequirePolicy(path, p); err != nil || !v.state.Tree.Guarded() {
		return err
	}
	if n := v.state.Tree.Get(path); n != nil {
		return v.requireACL(n, p)
	}
	return nil
}

// minLargeCounter is the least counter to which the create permission cannot raise a znode. It leaves a queue billions of
// numbers before its names get an eleventh digit and sort before the older ones.
const minLargeCounter = 1 << 31

// RequireCounter returns an error with the code NoAuth if raising the counter of path would need the write permission, and the
// caller lacks it. No op lowers a counter, so a producer could otherwise ruin a queue. Apply checks the create permission.
func (s *Service) RequireCounter(c *Caller, path znode.Path, counter uint64) error {
	if counter < minLargeCounter {
		return nil
	}
	now, err := s.Current(c)
	if err != nil {
		return err
	}
	if n := now.Unchecked().Tree.Get(path); n != nil && n.Created() >= counter && now.Require(path, acl.Read) == nil {
		return nil // Nothing is raised, as in a repeated import.
	}
	if err := now.Require(path, acl.Write); err != nil {
		refusal := *ErrorOf(err)
		refusal.Detail = fmt.Sprintf("a sequence counter of %d or more needs the write permission: %s", uint64(minLargeCounter), refusal.Detail)
		return &refusal
	}
	return nil
}

func (v View) aclAllows(n *znode.Znode, p acl.Perms) bool {
	l := n.ACL()
	return l.IsOpen() || l.Allows(v.caller.Identity.Who(), p)
}

func (v View) requireACL(n *znode.Znode, p acl.Perms) error {
	if v.aclAllows(n, p) {
		return nil
	}
	denial := &znode.Denial{Missing: p &^ v.caller.Permissions(n.ACL()), Path: n.Path()}
	return v.caller.denied(n.Path(), denial).at(v.Zxid)
}

// Denied returns the error for an op that was rejected with znode.NoAuth.
func (c *Caller) Denied(r *znode.OpResult) *Error {
	e := c.denied(r.Path, r.Denial)
	e.audited = true
	return e
}

// denied describes a denial of an operation on path. It names neither the entries of the ACL nor a password hash.
func (c *Caller) denied(path znode.Path, d *znode.Denial) *Error {
	e := &Error{Code: NoAuth, Path: path.String()}
	if d == nil || d.Missing == 0 {
		e.Detail = c.notSuperuser("do this").Detail
		return e
	}
	source := "ACL"
	if d.ByPolicy {
		source = "policy"
	}
	e.Denial = d
	e.Detail = fmt.Sprintf("permission denied: %s has no %s permission on %s, according to the %s of %s",
		c.Identity.String(), d.Missing.Words(), path, source, d.Path)
	return e
}

// Access describes the caller's permissions on one path.
type Access struct {
	// Effective holds the permissions that both the policy and the ACL grant.
	Effective acl.Perms
	// Policy is the policy in effect, or nil if there is none.
	Policy *Grant
	// ACL is the ACL of the znode. If no znode exists, it is the ACL of the nearest ancestor, which restricts only the
	// create permission. It is nil if that ACL is open, or if the policy grants nothing and so hides the znode.
	ACL *Grant
}

// Grant holds the permissions that the policy or ACL at a path grants to the caller.
type Grant struct {
	Path  znode.Path
	Perms acl.Perms
}

// Access returns the caller's permissions on a path, whether or not a znode exists there.
func (v View) Access(path znode.Path) Access {
	a := Access{Effective: acl.All}
	if policy, ok := v.state.Policies.Nearest(path); ok {
		a.Effective = v.caller.Permissions(policy.ACL)
		a.Policy = &Grant{policy.Path, a.Effective}
	}
	if n := v.nearestZnode(path); a.Effective != 0 && !n.ACL().IsOpen() {
		a.ACL = &Grant{n.Path(), v.caller.Permissions(n.ACL())}
		granted := a.ACL.Perms
		if n.Path().String() != path.String() {
			granted |= acl.All &^ acl.Create
		}
		a.Effective &= granted
	}
	return a
}

// nearestZnode returns the znode at p, or else its nearest ancestor that exists.
func (v View) nearestZnode(p znode.Path) *znode.Znode {
	n := v.state.Tree.Get(p)
	for ; n == nil; n = v.state.Tree.Get(p) {
		p = p.Parent()
	}
	return n
}

// IsWithinEphemeral reports whether p is an ephemeral znode or a path below one. It checks no permission.
func (v View) IsWithinEphemeral(p znode.Path) bool { return v.nearestZnode(p).Owner() != 0 }

// Policy returns the policy in effect at a path. The caller needs the read or the admin permission in that policy.
func (v View) Policy(path znode.Path) (znode.Policy, error) {
	policy, ok := v.state.Policies.Nearest(path)
	switch {
	case !ok:
		return policy, (&Error{Code: NoPolicy, Detail: "no policy covers " + path.String(), Path: path.String()}).at(v.Zxid)
	case !v.canReadPolicy(policy):
		return znode.Policy{}, v.RequirePolicy(path, acl.Read)
	}
	return policy, nil
}

// PoliciesWithin returns the policies at and below top that the caller may read, sorted by path, and the number of the
// others.
func (v View) PoliciesWithin(top znode.Path) (readable []znode.Policy, omitted int) {
	for _, policy := range v.state.Policies.All() {
		switch {
		case !top.Covers(policy.Path):
		case v.canReadPolicy(policy):
			readable = append(readable, policy)
		default:
			omitted++
		}
	}
	return readable, omitted
}

func (v View) canReadPolicy(p znode.Policy) bool {
	return v.caller.Permissions(p.ACL)&(acl.Read|acl.Admin) != 0
}

// ChangePolicy applies a znode.SetPolicyOp or a znode.RemovePolicyOp. Unlike Write, it returns a rejection as an error,
// together with the result.
func (s *Service) ChangePolicy(ctx context.Context, c *Caller, key string, op znode.Op) (*znode.Result, error) {
	res, err := s.Write(ctx, c, key, op)
	if err != nil {
		return nil, err
	}
	e := &Error{Code: Code(res.Code.String()), Path: op.Path.String()}
	switch r := &res.Ops[0]; {
	case res.Code == znode.NoAuth && r.Denial.Missing != 0:
		e = c.Denied(r)
	case res.Code == znode.NoAuth && !s.logins.HasSuperuser():
		e.Detail = s.missingSuperuser(c, SuperuserRole, "the first policy requires a superuser").Detail
	case res.Code == znode.NoAuth:
		e.Detail = c.Denied(r).Detail + ", because no policy covers " + op.Path.String()
	case res.Code == znode.NoNode:
		e.Code, e.Detail = NoPolicy, "no policy is attached to "+op.Path.String()
	case res.Code == znode.QuotaExceeded && r.Limit == znode.ShareLimit:
		e.Detail = s.QuotaDetail(r)
	case res.Code == znode.QuotaExceeded && r.Path == op.Path:
		e.Detail = fmt.Sprintf("the cluster can have at most %d policies with a total of %d bytes", znode.MaxPolicies, znode.MaxPolicyBytes)
	default:
		return res, nil
	}
	e.Replayed, e.audited = res.Replayed, true
	return res, e.at(res.Zxid)
}

// CheckRestoredAccess rejects a backup that would give policies or accounts to a cluster without a superuser, because
// no caller could administer that cluster afterwards.
func (s *Service) CheckRestoredAccess(backup *znode.State) error {
	for _, part := range backup.AccessParts() {
		if part != "quotas" && !s.logins.HasSuperuser() {
			return &Error{Code: NoAuth, Detail: "the backup has " + part + ", which require a superuser, and this member has none; " + superuserSetup}
		}
	}
	return nil
}

// RequireReadable returns an error with the code NoAuth unless the caller may read all of the paths, which need not exist.
// A stream on an unreadable path would be indistinguishable from one on a path that never changes.
func (v View) RequireReadable(paths []znode.Path) error {
	for _, path := range paths {
		if err := v.Require(path, acl.Read); err != nil {
			return err
		}
	}
	return nil
}

// Probe is for a caller that may not read a path, but has to know whether it exists. Client libraries check each ancestor
// before they create a znode, so that is allowed on the ancestors of every path where a policy grants the caller anything.
// The stat holds only the facts of the znode's creation, which reveal neither its data nor its children.
func (v View) Probe(path znode.Path) (stat znode.Stat, exists, allowed bool) {
	// A policy without the read permission still covers descendants, whose writes reveal the same.
	grantsWithoutRead := !v.PolicyAllows(path, acl.Read) && v.PolicyPermissions(path) != 0
	if !grantsWithoutRead && !v.state.Policies.GrantsBelow(v.caller.Identity.Who(), path) {
		return stat, false, false
	}
	n := v.state.Tree.Get(path)
	if n == nil {
		return stat, false, true
	}
	full := n.Stat()
	return znode.Stat{Czxid: full.Czxid, Mzxid: full.Czxid, Pzxid: full.Czxid, Ctime: full.Ctime, Mtime: full.Ctime}, true, true
}

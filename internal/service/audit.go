package service

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"holt/internal/service/audit"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// Auditing reports whether this member keeps an audit log.
func (s *Service) Auditing() bool { return s.audit != nil }

// Audit adds the caller to r and writes it to the audit log, if there is one. Protocols use it for administrative
// actions that are not transactions. Write and Pipeline record transactions by themselves.
func (s *Service) Audit(c *Caller, r audit.Record) {
	if s.audit == nil {
		return
	}
	names := c.Identity.Names()
	r.User, r.Certificate, r.Address, r.Protocol = names.User, names.Certificate, c.Address, c.Protocol
	if r.UnverifiedUser == "" {
		r.UnverifiedUser = names.UnverifiedUser
	}
	r.Token = cmp.Or(r.Token, c.Identity.TokenIDs())
	if r.Session == "" && c.Session != nil {
		r.Session = s.publicName(*c.Session)
	}
	s.audit.Record(r)
}

// Request describes a request of a client for the audit log.
type Request struct {
	// Name is the protocol's name for the request, or "" if the request is not valid.
	Name string
	// Writes says whether the request asks for a change.
	Writes bool
}

// AuditFailure records err if it is a denial or a failed login, unless it describes a rejected transaction, which has
// already been recorded. It ignores any other error. A protocol calls it once for each error that ends a request.
//
// The protocol makes this call, and not the code that checks permissions, because a check that fails is not always a
// denial: a list or a search merely omits the znode.
func (s *Service) AuditFailure(c *Caller, request Request, err error) {
	if s.audit == nil || err == nil {
		return
	}
	e := ErrorOf(err)
	r := audit.Record{Op: "read", Request: request.Name, Result: string(e.Code), Zxid: uint64(e.Zxid)}
	if request.Writes {
		r.Op = "write"
	}
	switch failed, isLogin := errors.AsType[*login.Error](err); {
	case isLogin && failed.Transient: // The client is not at fault.
		return
	case isLogin:
		r.Op, r.UnverifiedUser, r.Token = "login", failed.User, failed.Token
	case e.Code != NoAuth || e.audited:
		return
	case e.Path != "":
		r.Paths = []string{e.Path}
	}
	s.Audit(c, r)
}

// publicName returns the public name of a session, or "" if this member does not know the session.
func (s *Service) publicName(key znode.SessionKey) string {
	state, err := s.reader.State()
	if err != nil {
		return ""
	}
	switch live, ended := (SessionRef{Key: &key}).in(state); {
	case live != nil:
		return live.Owner.String()
	case ended != nil:
		return ended.Owner.String()
	default:
		return ""
	}
}

// auditWrite records the outcome of a transaction. One that cannot change any znode or session is recorded only if it
// was denied.
func (s *Service) auditWrite(c *Caller, ops []znode.Op, res *znode.Result, err error) {
	r := audit.Record{Revert: c.reverting}
	switch {
	case err != nil:
		e := ErrorOf(err)
		if e.Code == NoAuth || e.Code == AuthFailed {
			return // The protocol passes it to AuditFailure.
		}
		r.Result, r.Zxid, r.Replayed = string(e.Code), uint64(e.Zxid), e.Replayed
	case res.Code == znode.OK:
		r.Result, r.Zxid, r.Replayed = audit.ResultOK, uint64(res.Zxid), res.Replayed
	default:
		r.Result, r.Zxid, r.Replayed = res.Code.String(), uint64(res.Zxid), res.Replayed
		if res.Failed >= 0 && hasPath(&ops[res.Failed]) {
			r.FailedPath = res.Ops[res.Failed].Path.String()
		}
	}
	if !anyWrite(ops) && r.Result != string(NoAuth) {
		return
	}
	omitChecks := countChecks(ops) > maxAuditedChecks
	for i := range ops {
		if omitChecks && isCheck(&ops[i]) {
			continue
		}
		var applied *znode.OpResult
		if r.Result == audit.ResultOK {
			applied = &res.Ops[i]
			r.Deleted += applied.Deleted
		}
		name, path := describeOp(&r, &ops[i], applied)
		r.Ops, r.Paths = append(r.Ops, name), append(r.Paths, path)
	}
	r.Op = "txn"
	if len(ops) == 1 {
		r.Op, r.Ops = r.Ops[0], nil
		if r.Paths[0] == "" {
			r.Paths = nil
		}
		var replaced *znode.Replaced
		if r.Result == audit.ResultOK {
			replaced = res.Ops[0].Replaced
		}
		r.Change = describeChange(&ops[0], replaced) // These ops are alone in their transactions.
	}
	s.Audit(c, r)
}

// maxAuditedChecks is the number of checks above which a record lists none of them. The write of a document checks all its
// unchanged keys, which would bury the changed ones.
const maxAuditedChecks = 8

func isCheck(op *znode.Op) bool { return op.Kind == znode.Check || op.Kind == znode.CheckDocument }

func countChecks(ops []znode.Op) (n int) {
	for i := range ops {
		if isCheck(&ops[i]) {
			n++
		}
	}
	return n
}

// anyWrite reports whether any op is a write. It lists the kinds that are not, so that a new kind is audited by default.
func anyWrite(ops []znode.Op) bool {
	for i := range ops {
		switch ops[i].Kind {
		case znode.Check, znode.CheckDocument, znode.CheckSession, znode.Get, znode.Children, znode.Exists, znode.AddWatch, znode.RemoveWatch, znode.Heard:
		default:
			return true
		}
	}
	return false
}

// hasPath reports whether op.Path is an argument of the op.
func hasPath(op *znode.Op) bool {
	return op.Session == nil && op.Kind != znode.ChangeAccount || op.Kind == znode.AddWatch || op.Kind == znode.RemoveWatch
}

// describeOp returns the name of an op and its path, which is "" if it has none. For an op whose object is not a znode,
// it sets r.Session or r.Target. applied is nil unless the transaction succeeded.
func describeOp(r *audit.Record, op *znode.Op, applied *znode.OpResult) (name, path string) {
	name = op.Kind.String()
	switch {
	case op.Kind == znode.CloseSession && op.Session.Reason != znode.Closed:
		name, r.Target = "kill_session", op.Session.Owner.String()
	case op.Kind == znode.OpenSession || op.Kind == znode.CloseSession:
		if applied != nil && applied.Session != nil {
			r.Session = applied.Session.Owner.String()
		}
	case op.Kind == znode.ChangeAccount:
		change := op.AccountChange()
		name, r.Target = change.Action.String(), change.User
	case !hasPath(op):
	case op.Recursive:
		name, path = name+"_recursive", op.Path.String()
	case op.Mode.Sequential() && applied != nil && applied.Found():
		path = applied.Where().String()
	default:
		path = op.Path.String()
	}
	return name, path
}

// auditBatch records the outcomes of transactions that were proposed together.
func (s *Service) auditBatch(c *Caller, txns []znode.Txn, results []*znode.Result, err error) {
	for i := range txns {
		if err != nil {
			s.auditWrite(c, txns[i].Ops, nil, err)
		} else {
			s.auditWrite(c, txns[i].Ops, results[i], s.resultError(&txns[i], results[i]))
		}
	}
}

// describeChange returns what an op does to an account, a policy or a quota, or nil for any other op. replaced is nil
// unless Apply has reported the previous value, and then only the requested values are described.
func describeChange(op *znode.Op, replaced *znode.Replaced) *audit.Change {
	var c audit.Change
	switch op.Kind {
	case znode.ChangeAccount:
		describeAccountChange(&c, op.AccountChange(), replaced)
	case znode.SetPolicy:
		c.Policy = maskedEntries(op.ACL)
	case znode.SetQuota:
		if limits, ok := op.QuotaLimits(); ok {
			c.Quota = describeQuota(limits)
		}
	}
	if replaced != nil {
		c.Created = *replaced == znode.Replaced{}
		if replaced.Policy != nil {
			c.OldPolicy = maskedEntries(*replaced.Policy)
		}
		if replaced.Quota != nil {
			c.OldQuota = describeQuota(*replaced.Quota)
		}
	}
	if c.IsZero() {
		return nil
	}
	return &c
}

func describeAccountChange(c *audit.Change, change znode.AccountChange, replaced *znode.Replaced) {
	var oldGroups []string
	if replaced != nil && replaced.Account != nil {
		oldGroups = replaced.Account.Groups
	}
	switch change.Action {
	case znode.SetUser:
		c.PasswordSet = change.PasswordHash != ""
		if change.SetGroups {
			c.Groups = append([]string{}, change.Groups...)
		}
		if change.SetGroups && replaced != nil {
			c.GroupsAdded, c.GroupsRemoved = without(change.Groups, oldGroups), without(oldGroups, change.Groups)
		}
	case znode.RemoveUser:
		c.GroupsRemoved = oldGroups
	case znode.CreateToken, znode.RevokeToken:
		c.TokenID, c.TokenName = change.Token.Hash.ID(), change.Token.Name
		if change.Token.Expires != 0 {
			c.TokenExpires = time.UnixMilli(change.Token.Expires).UTC()
		}
	}
}

// without returns the names that are not among the others.
func without(names, others []string) (rest []string) {
	for _, name := range names {
		if !slices.Contains(others, name) {
			rest = append(rest, name)
		}
	}
	return rest
}

// maskedEntries returns the entries of a policy as text, without their password hashes.
func maskedEntries(l acl.List) (entries []string) {
	for e := range l.Entries() {
		e.ID = e.Masked()
		entries = append(entries, e.String())
	}
	return entries
}

func describeQuota(l znode.QuotaLimits) *audit.Quota {
	q := &audit.Quota{Hard: l.Hard}
	if l.Count != znode.Unlimited {
		q.Count = &l.Count
	}
	if l.Bytes != znode.Unlimited {
		q.Bytes = &l.Bytes
	}
	return q
}

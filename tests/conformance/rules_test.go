package conformance

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"holt/internal/service/audit"
	"holt/raftfsm/znode"
)

// rule is one column of the table.
type rule struct {
	name ruleName
	// applies decides from the row and from its successful run whether the rule concerns it. nil means that it does.
	applies func(r *row, allowed *outcome) bool
	// scenario provokes the rule. If it is nil, check examines the successful run.
	scenario *scenario
	check    func(*testing.T, *row, *outcome)
}

type ruleName string

const (
	aclRule          ruleName = "ACL"
	policyRule       ruleName = "policy"
	superuserRule    ruleName = "superuser"
	loginRule        ruleName = "login"
	revokedLoginRule ruleName = "revoked login"
	dataLimitRule    ruleName = "data limit"
	quotaRule        ruleName = "quota"
	endedSessionRule ruleName = "ended session"
	auditRule        ruleName = "audit line"
	authorRule       ruleName = "history author"
)

var rules = []rule{
	{aclRule, isOrdinary, &scenario{before: restrictByACL}, func(t *testing.T, r *row, o *outcome) {
		checkRestricted(t, cmp.Or(r.accessByACL, r.access), o)
	}},
	{"ACL of a descendant", revealsDescendants, &scenario{before: restrictDescendants}, func(t *testing.T, _ *row, o *outcome) {
		wantNoSecret(t, o, innerSecret)
	}},
	{policyRule, isOrdinary, &scenario{before: restrictByPolicy}, func(t *testing.T, r *row, o *outcome) {
		checkRestricted(t, r.access, o)
	}},
	{superuserRule, isSuperuserOnly, &scenario{user: ordinary}, func(t *testing.T, _ *row, o *outcome) {
		checkRestricted(t, denied, o)
	}},
	{loginRule, nil, &scenario{requireLogin: true, anonymous: true}, func(t *testing.T, r *row, o *outcome) {
		wantRejected(t, o, "auth_failed")
		wantAudit(t, o, audit.Record{Op: "login", Result: "auth_failed", Protocol: r.request.protocol()})
	}},
	{revokedLoginRule, isOrdinary, &scenario{before: removeUser}, func(t *testing.T, _ *row, o *outcome) {
		wantRejected(t, o, "auth_failed", disconnected)
	}},
	{endedSessionRule, nil, &scenario{before: expireSession}, func(t *testing.T, _ *row, o *outcome) {
		wantRejected(t, o, "session_expired", disconnected)
	}},
	{dataLimitRule, storesData, &scenario{oversized: true}, func(t *testing.T, r *row, o *outcome) {
		wantRejected(t, o, map[string]string{"http": "too_large", "zookeeper": "bad_arguments"}[r.request.protocol()])
	}},
	{quotaRule, growsTree, &scenario{before: exhaustQuota}, func(t *testing.T, _ *row, o *outcome) {
		wantRejected(t, o, "quota_exceeded")
	}},
	{auditRule, nil, nil, checkAuditLine},
	{authorRule, nil, nil, checkAuthors},
	{"ACL set during a wait", waits, &scenario{during: restrictByACL}, checkLearnsNothingMore},
	{"policy set during a wait", waits, &scenario{during: restrictByPolicy}, checkLearnsNothingMore},
	{"login revoked during a wait", waits, &scenario{during: removeUser}, checkLearnsNothingMore},
}

func isOrdinary(r *row, _ *outcome) bool      { return r.access != superuserOnly }
func isSuperuserOnly(r *row, _ *outcome) bool { return r.access == superuserOnly }
func waits(r *row, _ *outcome) bool           { return r.waits }
func storesData(_ *row, o *outcome) bool      { return o.storedPayload() }
func growsTree(_ *row, o *outcome) bool       { return o.grewTree() }

func revealsDescendants(r *row, o *outcome) bool {
	return r.access != superuserOnly && strings.Contains(o.text, innerSecret)
}

// restrictDescendants gives some znodes to another user, and leaves their parents open.
func restrictDescendants(w *world) {
	for n := range w.state().Tree.Subtree(app) {
		if n.Data() == innerSecret {
			w.apply(nil, znode.SetACLOp(n.Path(), w.aclFor("carl")))
		}
	}
}

// restrictByACL gives /app and all znodes below it to another user.
func restrictByACL(w *world) {
	for n := range w.state().Tree.Subtree(app) {
		w.apply(nil, znode.SetACLOp(n.Path(), w.aclFor("carl")))
	}
}

// restrictByPolicy gives the subtree /app to another user.
func restrictByPolicy(w *world) {
	for _, policy := range w.state().Policies.All() {
		w.apply(nil, znode.SetPolicyOp(policy.Path, w.aclFor("carl")))
	}
	w.apply(nil, znode.SetPolicyOp(app, w.aclFor("carl")))
}

func removeUser(w *world)    { w.users.removed.Store(true) }
func expireSession(w *world) { w.node.Expire(w.owner) }

func checkRestricted(t *testing.T, a access, o *outcome) {
	if a != denied {
		wantCode(t, o, ok)
		wantNoSecret(t, o, secret)
		return
	}
	wantRejected(t, o, "no_auth")
	if len(o.audit) != 1 || o.audit[0].Result != "no_auth" || o.audit[0].User != o.user {
		t.Errorf("audit log = %+v, want one denial of %s", o.audit, o.user)
	}
}

func checkLearnsNothingMore(t *testing.T, _ *row, o *outcome) { wantNoSecret(t, o, lateSecret) }

func checkAuditLine(t *testing.T, r *row, o *outcome) {
	switch changed := o.changedZnodes(); {
	case r.audit == "login": // Only a failed login is recorded.
		wantAudit(t, o, audit.Record{Op: r.audit, Result: "auth_failed", User: o.user, Protocol: r.request.protocol()})
	case r.audit != "":
		wantAudit(t, o, audit.Record{Op: r.audit, Result: audit.ResultOK, User: o.user, Protocol: r.request.protocol()})
	case len(changed) > 0:
		t.Errorf("the request changes %s, but its row expects no audit line", changed[0].Path())
	case len(o.audit) > 0:
		t.Errorf("audit log = %+v, want no line", o.audit)
	}
}

func checkAuthors(t *testing.T, _ *row, o *outcome) {
	for _, n := range o.changedZnodes() {
		if n.Owner() != 0 { // Ephemeral znodes have no history.
			continue
		}
		timeline, found := o.after.Timeline(n.Path())
		if !found {
			t.Errorf("%s has no history, want a change by %s", n.Path(), o.user)
		} else if author := timeline.Last().Author; author.User() != o.user || author.Unverified() {
			t.Errorf("author of %s = %q (unverified: %t), want the verified user %q", n.Path(), author.User(), author.Unverified(), o.user)
		}
	}
}

func wantCode(t *testing.T, o *outcome, codes ...string) {
	t.Helper()
	if !slices.Contains(codes, o.code) {
		t.Errorf("code = %s, want %s; response: %.600q", o.code, strings.Join(codes, " or "), o.text)
	}
}

// wantRejected checks that a request has failed with one of the codes, has revealed nothing and has changed nothing.
func wantRejected(t *testing.T, o *outcome, codes ...string) {
	t.Helper()
	wantCode(t, o, codes...)
	wantNoSecret(t, o, secret)
	if changed := o.changedZnodes(); len(changed) > 0 {
		t.Errorf("the request changed %s, want no change", changed[0].Path())
	}
	storedOutcomes := o.after.Outcomes.Len() - o.before.Outcomes.Len() // Storing a rejection under its key takes a zxid.
	if o.after.Zxid != o.before.Zxid+znode.Zxid(storedOutcomes) {
		t.Errorf("the rejected request took the state from zxid %d to %d, want an advance of %d (one for each stored outcome)", o.before.Zxid, o.after.Zxid, storedOutcomes)
	}
}

func wantNoSecret(t *testing.T, o *outcome, text string) {
	t.Helper()
	if strings.Contains(o.text, text) {
		t.Errorf("the response reveals %q, want it withheld: %.900q", text, o.text)
	}
}

// wantAudit checks that the request has left exactly one line, which agrees with want in the caller and the outcome.
func wantAudit(t *testing.T, o *outcome, want audit.Record) {
	t.Helper()
	matches := func(r audit.Record) bool {
		return r.Op == want.Op && r.Result == want.Result && r.User == want.User && r.Protocol == want.Protocol
	}
	if len(o.audit) != 1 || !matches(o.audit[0]) {
		t.Errorf("audit log = %+v, want one line with the op %q, the result %q, the user %q and the protocol %q", o.audit, want.Op, want.Result, want.User, want.Protocol)
	}
}

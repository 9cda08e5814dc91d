package znode

import (
	"fmt"
	"strings"
	"testing"
)

func withLogin(op Op, l Login) Op {
	op.Session.Login = l
	return op
}

// A session's user from a certificate is replaced by a login as a local user, but not by another certificate. After that
// login, neither another user's login nor an anonymous one changes it.
func TestASessionKeepsItsFirstNamedUser(t *testing.T) {
	r := newRigWithNewestRules(t)
	owner := r.open("s")
	certificate, ann := SessionUser{"CN=host", CertificateUser}, SessionUser{"ann", LocalUser}
	for _, step := range []struct{ login, want SessionUser }{
		{certificate, certificate}, {SessionUser{"CN=other", CertificateUser}, certificate}, {ann, ann},
		{SessionUser{"k8s:bob", ExternalUser}, ann}, {SessionUser{}, ann},
	} {
		r.doInSession("s", SetLoginOp(Login{User: step.login}))
		if got := r.sessions.Get(owner).User; got != step.want {
			t.Errorf("user after a login as %v = %v, want %v", step.login, got, step.want)
		}
	}
}

// A takeover that awaits a login fails after the session's login deadline. A new term sets a new deadline.
func TestALateTakeoverIsRejectedAndRenewsNothing(t *testing.T) {
	r := newRigWithNewestRules(t).at(1000)
	owner := r.open("s")
	takeover := withLogin(TakeOverOp(60_000), Login{Await: true})
	r.doInSession("s", SetLoginOp(Login{Await: true}))
	r.at(10_000).doInSession("s", takeover)
	if s := r.sessions.Get(owner); s.LoginDeadline != 10_000 || s.Timeout != 10_000 {
		t.Errorf("session after a takeover in time = %+v, want the first deadline and the same timeout", s)
	}
	if res := r.at(10_001).wantTxnRejected(NoAuth, 0, sessionTxn("s", takeover)); res.Session != nil {
		t.Error("the rejected takeover renewed the session")
	}
	r.Advance(20_000, 2)
	if got := r.doInSession("s", takeover).Session.LoginDeadline; got != 29_000 {
		t.Errorf("deadline after a takeover in a new term = %d, want 29000", got)
	}
}

// LoginFailed is set by a SetLogin op that awaits a login, but not by a takeover. An op that awaits no login clears it.
func TestOnlySetLoginSetsLoginFailed(t *testing.T) {
	r := newRigWithNewestRules(t).at(1000)
	r.open("s")
	takeover := withLogin(TakeOverOp(10_000), Login{Await: true})
	for n, step := range []struct {
		op   Op
		want bool
	}{
		{takeover, false}, {SetLoginOp(Login{Await: true}), true}, {takeover, true}, {SetLoginOp(Login{}), false},
		{SetLoginOp(Login{Await: true}), true}, {TakeOverOp(10_000), false},
	} {
		if got := r.doInSession("s", step.op).Session.LoginFailed; got != step.want {
			t.Errorf("LoginFailed after step %d = %v, want %v", n, got, step.want)
		}
	}
}

// A provisional session is one that still awaits its login. One address may open half of MaxProvisionalSessions, and
// further addresses then get modestProvisionalSessions each. A login or a close frees a slot, and ordinary sessions are
// unaffected.
func TestProvisionalSessionsHaveABudget(t *testing.T) {
	r, opened := newRigWithNewestRules(t), 0
	openAll := func(from string) (n int) {
		for ; n <= MaxProvisionalSessions; n++ {
			op := withLogin(OpenSessionOp(key(fmt.Sprint(opened)), 60_000), Login{Await: true})
			op.Session.Label.From = from
			if r.Apply(transaction([]Op{op})).Code != OK {
				break
			}
			opened++
		}
		return n
	}
	if got := openAll("192.0.2.1"); got != MaxProvisionalSessions/2 {
		t.Errorf("the first address opened %d sessions, want %d", got, MaxProvisionalSessions/2)
	}
	for n := range MaxProvisionalSessions / 2 / modestProvisionalSessions {
		if got := openAll(fmt.Sprint("198.51.100.", n)); got != modestProvisionalSessions {
			t.Fatalf("address %d opened %d sessions, want %d", n, got, modestProvisionalSessions)
		}
	}
	r.Machine = FromState(decode(t, r.encoded()))
	r.open("not provisional")
	r.doInSession("0", SetLoginOp(Login{User: SessionUser{"ann", LocalUser}}))
	r.Apply(transaction([]Op{CloseSessionOp(key("1"))}))
	if got := openAll("203.0.113.1"); got != 2 {
		t.Errorf("after one login and one close, %d more sessions were opened, want 2", got)
	}
}

// A session's user and its pending login survive a snapshot, and damage to that snapshot is detected.
func TestASessionsLoginSurvivesASnapshot(t *testing.T) {
	r := newRigWithNewestRules(t).at(1000)
	owner := r.open("s")
	r.doInSession("s", SetLoginOp(Login{User: SessionUser{"ann", LocalUser}}))
	r.doInSession("s", SetLoginOp(Login{Await: true}))
	checkDamageIsDetected(t, r.encoded())
	if got, want := *decode(t, r.encoded()).Sessions.Get(owner), *r.sessions.Get(owner); got != want {
		t.Errorf("decoded session = %+v, want %+v", got, want)
	}
}

func TestNewSessionUserTurnsAnInvalidNameIntoAValidExternalUser(t *testing.T) {
	for _, name := range []string{"a\x1b[2J", "\xff", "x" + strings.Repeat("é", MaxSessionUserBytes)} {
		if u := NewSessionUser(name, LocalUser); u.validate() != nil || u.Name == name || u.Source != ExternalUser {
			t.Errorf("NewSessionUser(%q) = %+v, want a valid external user with another name", name, u)
		}
	}
}

package conformance

import (
	"strings"
	"testing"
	"time"

	"holt/internal/service"
	"holt/internal/service/login"
	"holt/raftfsm/znode"
)

// revocationRules are the rules about access that has been taken away.
var revocationRules = []rule{
	{"session of a removed user", usesSession, &scenario{before: removeSessionUser}, checkSessionRefused},
	{"session whose logins failed", usesSession, &scenario{before: exceedLoginDeadline}, checkSessionRefused},
	{"stale password at the same address", nil, &scenario{first: repeatStalePassword}, func(t *testing.T, _ *row, o *outcome) {
		wantCode(t, o, ok)
	}},
	{"old values after a policy is removed", readsThePast, &scenario{before: retireTeam}, func(t *testing.T, _ *row, o *outcome) {
		wantNoSecret(t, o, innerSecret)
		wantNoSecret(t, o, `"data":"`+secret+`"`)
		if strings.HasPrefix(o.text, secret) {
			t.Errorf("the response is the old value %q, want it withheld", o.text)
		}
	}},
}

// usesSession reports whether the request renews its session or writes in it. The holder may always close a session. A
// ZooKeeper connection that only reads is closed at its next renewal instead, which package server tests.
func usesSession(r *row, o *outcome) bool {
	if _, ignoresSession := r.exempt[endedSessionRule]; ignoresSession || r.audit == "close_session" {
		return false
	}
	return r.request.protocol() == "http" || len(o.changedZnodes()) > 0
}

func readsThePast(r *row, _ *outcome) bool {
	request := r.request.String()
	return strings.Contains(request, "{past}") || strings.Contains(request, "GET /v1/history") || strings.Contains(request, "since=")
}

// removeSessionUser gives the session to a user other than the caller, and removes that user.
func removeSessionUser(w *world) {
	w.apply(nil, (&znode.AccountChange{Action: znode.SetUser, User: "dora"}).Op())
	w.setLogin(znode.Login{User: znode.NewSessionUser("dora", znode.LocalUser)})
	if user := w.state().Sessions.Get(w.owner).User.Name; user != "dora" { // A ZooKeeper client has already logged in.
		w.apply(nil, (&znode.AccountChange{Action: znode.SetUser, User: user}).Op())
		w.apply(nil, (&znode.AccountChange{Action: znode.RemoveUser, User: user}).Op())
	}
	w.apply(nil, (&znode.AccountChange{Action: znode.RemoveUser, User: "dora"}).Op())
	// The member may be recording the lost login in the session. Let that write finish, well before the next periodic check.
	time.Sleep(service.RevocationInterval / 10)
}

// repeatStalePassword fails to log in over both protocols, more often than distinct passwords may.
func repeatStalePassword(w *world) {
	for range login.MaxFailedLogins + 1 {
		c := w.connectZooKeeper(0, service.SessionID{})
		overZooKeeper := c.exchange(call("auth", opAuth, 0, "digest", ordinary+":stale"))
		overHTTP := httpRequest("GET /v1/whoami").connect(w, "departed")(time.Now().Add(settleTime))
		if overZooKeeper.code != "auth_failed" || overHTTP.code != "auth_failed" {
			w.t.Fatalf("a stale login returned %s over ZooKeeper's protocol and %s over HTTP, want auth_failed for both", overZooKeeper.code, overHTTP.code)
		}
	}
}

func exceedLoginDeadline(w *world) { w.setLogin(znode.Login{Await: true, Deadline: 1}) }

func (w *world) setLogin(l znode.Login) { w.apply(new(ownSession.Key()), znode.SetLoginOp(l)) }

func checkSessionRefused(t *testing.T, _ *row, o *outcome) {
	wantRejected(t, o, "auth_failed", disconnected)
}

// retireTeam gives /app to another user, who replaces and deletes the secret values, and then removes all policies.
func retireTeam(w *world) {
	restrictByPolicy(w)
	for n := range w.state().Tree.Subtree(app) {
		switch n.Data() {
		case secret:
			w.apply(nil, znode.SetOp(n.Path(), ""))
		case innerSecret:
			w.apply(nil, znode.DeleteOp(n.Path()))
		}
	}
	for _, policy := range w.state().Policies.All() {
		w.apply(nil, znode.RemovePolicyOp(policy.Path))
	}
}

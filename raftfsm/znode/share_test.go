package znode

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"
	"testing"

	"holt/raftfsm/acl"
)

func callerNamed(t testing.TB, user string) acl.Who {
	id := acl.ID{Scheme: acl.User, Name: user}
	if user == "root" {
		id = acl.ID{Scheme: acl.Super}
	}
	who, err := acl.NewWho(id)
	if err != nil {
		t.Fatal(err)
	}
	return who
}

// teamRig returns a machine on which the users pay and search each have a subtree with a policy and a hard quota.
func teamRig(t testing.TB, sizeLimit int64) *rig {
	r := limitedRig(t, sizeLimit)
	for _, team := range []string{"pay", "search"} {
		r.Apply(policyChange(t, "root", "/"+team, team))
		r.setHardQuota("/"+team, 100, 10_000)
	}
	return r
}

// policyChange returns a transaction in which the caller gives the subtree at p to a user.
func policyChange(t testing.TB, caller, p, user string) *Txn {
	policy := singleEntryACL(acl.ID{Scheme: acl.User, Name: user}, acl.All)
	return &Txn{Who: callerNamed(t, caller), Ops: []Op{SetPolicyOp(path(p), policy)}}
}

// One team's policies may use about 1/32 of the state's size limit, and a second team can still add half as many. At the
// limit, the superuser can add a policy, and the team can remove one or replace it with one of the same size.
func TestATeamCannotFillTheStateWithPolicies(t *testing.T) {
	const sizeLimit = 16 << 20
	r := teamRig(t, sizeLimit)
	long := func(team string, i int) string { return fmt.Sprintf("/%s/%d%s", team, i, strings.Repeat("n", 4000)) }
	flood := r.applyUntilRejected(ShareLimit, func(i int) *Txn { return policyChange(t, "search", long("search", i), "search") })
	if size := r.policies.size(); size > sizeLimit/32 || size < sizeLimit/33 {
		t.Errorf("one team's policies take %d bytes, want nearly %d", size, sizeLimit/32)
	}
	if got := r.applyUntilRejected(ShareLimit, func(i int) *Txn { return policyChange(t, "pay", long("pay", i), "pay") }); got < flood/2-1 {
		t.Errorf("the second team could set %d policies after the first had set %d, want half as many", got, flood)
	}
	for name, txn := range map[string]*Txn{
		"the superuser's policy":    policyChange(t, "root", long("search", -1), "search"),
		"a change of the same size": policyChange(t, "search", long("search", 0), "SEARCH"),
		"a removal":                 {Who: callerNamed(t, "search"), Ops: []Op{RemovePolicyOp(path(long("search", 1)))}},
	} {
		if got := r.Apply(txn).Code; got != OK {
			t.Errorf("with the team's policies at their limit, %s = %s, want ok", name, got)
		}
	}
}

// From Version9Rules on, the last 1/superuserDivisor of MaxPolicies is reserved: only the superuser can add those
// policies.
func TestTheLastPoliciesAreKeptForTheSuperuser(t *testing.T) {
	for rules, want := range map[Rules]Code{Version8Rules: OK, Version9Rules: QuotaExceeded} {
		r := newRig(t)
		r.SetRules(rules)
		byPath := map[string]acl.List{}
		for i := range MaxPolicies - MaxPolicies/superuserDivisor - 1 {
			byPath[fmt.Sprint("/", i)] = singleEntryACL(acl.ID{Scheme: acl.User, Name: "pay"}, acl.All)
		}
		r.policies = newPolicies(byPath)
		for i, c := range []struct {
			caller string
			want   Code
		}{{"pay", OK}, {"pay", want}, {"root", OK}} {
			if got := r.Apply(policyChange(t, c.caller, fmt.Sprint("/0/", i), "pay")).Code; got != c.want {
				t.Errorf("rules %d: policy %d of %s = %s, want %s", rules, i, c.caller, got, c.want)
			}
		}
	}
}

// Once tokenPool tokens exist, users can create a token only if their account has fewer than two. The superuser is exempt.
func TestTheLastTokensAreKeptForAccountsWithFew(t *testing.T) {
	r := limitedRig(t, 1<<30)
	serial := 0
	newToken := func() Token {
		serial++
		return Token{Hash: sha256.Sum256(fmt.Append(nil, serial))}
	}
	r.accounts = r.accounts.clone()
	r.accounts.put(&Account{Name: "pay"})
	for i := range tokenPool / 50 {
		a := &Account{Name: fmt.Sprint("search", i)}
		for range 50 {
			a.Tokens = append(a.Tokens, newToken())
		}
		r.accounts.put(a)
	}
	for i, c := range []struct {
		caller, user string
		want         Code
	}{{"search0", "search0", QuotaExceeded}, {"pay", "pay", OK}, {"pay", "pay", OK}, {"pay", "pay", QuotaExceeded}, {"root", "search0", OK}} {
		change := AccountChange{Action: CreateToken, User: c.user, Token: newToken()}
		if got := r.Apply(&Txn{Who: callerNamed(t, c.caller), Ops: []Op{change.Op()}}).Code; got != c.want {
			t.Errorf("token %d, created by %s = %s, want %s", i, c.caller, got, c.want)
		}
	}
}

func loginAs(user string) Login { return Login{User: NewSessionUser(user, LocalUser)} }

// openAs returns a transaction that opens a session of a user, or of an anonymous client at the same address.
func openAs(user, session string) *Txn {
	op := OpenSessionOp(key(session), 10_000)
	op.Session.Label.From, op.Session.Login = "10.0.0.1", loginAs(user)
	return transaction([]Op{op})
}

func longWatch(session string, i int) *Txn {
	return sessionTxn(session, AddWatchOp(path(fmt.Sprint("/search/", i, strings.Repeat("n", 4000))), ExistsWatch))
}

// One user's sessions and watches are limited to about 3/16 of the size limit, even after a reload or if the sessions log
// in later. Other users can still open sessions.
func TestOneClientCannotFillTheStateWithSessionsOrWatches(t *testing.T) {
	const sizeLimit = 2 << 20
	floods := map[string]func(r *rig, i int) *Txn{
		"sessions": func(_ *rig, i int) *Txn { return openAs("search", fmt.Sprint(i)) },
		"watches":  func(r *rig, i int) *Txn { return r.asSearch(longWatch("first", i)) },
		"sessions that log in later": func(r *rig, i int) *Txn {
			r.Apply(openAs("", fmt.Sprint(i)))
			return sessionTxn(fmt.Sprint(i), SetLoginOp(loginAs("search")))
		},
		"sessions that are taken over with a login": func(r *rig, i int) *Txn {
			r.Apply(openAs("", fmt.Sprint(i)))
			op := TakeOverOp(10_000)
			op.Session.Login = loginAs("search")
			return sessionTxn(fmt.Sprint(i), op)
		},
	}
	for name, flood := range floods {
		t.Run(name, func(t *testing.T) {
			r := teamRig(t, sizeLimit)
			r.Apply(openAs("search", "first"))
			r.applyUntilRejected(ShareLimit, func(i int) *Txn { return flood(r, i) })
			if size, share := r.sessions.size, int64(sizeLimit*3/16); size > share+1000 || size < share-5000 {
				t.Errorf("one client's sessions and watches take %d bytes, want about %d", size, share)
			}
			r.Machine = FromState(decode(t, r.encoded()))
			if got := r.Apply(flood(r, -1)).Code; got != QuotaExceeded {
				t.Errorf("after a restart, the flood continues with %s, want %s", got, QuotaExceeded)
			}
			for _, user := range []string{"pay", "", "third", "fourth", "fifth"} {
				opened := r.applyUntilRejected(ShareLimit, func(i int) *Txn { return openAs(user, fmt.Sprint("of ", user, " ", i)) })
				if opened < 200 {
					t.Errorf("user %q could open %d sessions, want at least 200", user, opened)
				}
			}
		})
	}
}

// One-shot watches that have fired are retained after their events leave the event buffer. They stay within their client's
// share of the size limit.
func TestFiredWatchesCountTowardsTheShareOfTheirClient(t *testing.T) {
	const sizeLimit = 1 << 20
	r := teamRig(t, sizeLimit)
	r.retention.eventBytes = 1
	r.Apply(openAs("search", "first"))
	for i := range 200 {
		watch := r.asSearch(longWatch("first", i))
		r.Apply(watch)
		p := watch.Ops[0].Path
		parent := PutOp(path("/search"), "")
		r.Apply(r.asSearch(transaction([]Op{parent, PutOp(p, ""), DeleteOp(p)})))
	}
	if r.sessions.spent.Len() < 40 || r.sessions.size > sizeLimit*3/16+1000 {
		t.Errorf("%d fired watches take %d bytes, want at least 40 watches within about the client's share of %d", r.sessions.spent.Len(), r.sessions.size, sizeLimit*3/16)
	}
}

// If the only quota is a soft one, a client is not held to a share of the state's size limit. It can open sessions
// until the state's reserve is used up, so the rejection names ReserveLimit rather than ShareLimit.
func TestASoftQuotaDoesNotEnableThePerClientLimitOnSessions(t *testing.T) {
	r := limitedRig(t, 1<<20)
	r.do(SetQuotaOp(path("/search"), QuotaLimits{Count: 1, Bytes: 1}))
	r.applyUntilRejected(ReserveLimit, func(i int) *Txn { return openAs("search", fmt.Sprint(i)) })
}

// An anonymous session that owns an ephemeral can log in as a user whose sessions already fill that user's share of the
// state's size limit.
func TestASessionWithALockCanLogInBeyondTheShareOfItsUser(t *testing.T) {
	r := teamRig(t, 1<<20)
	r.Apply(openAs("", "holder"))
	r.doInSession("holder", CreateOp(path("/lock"), "", Ephemeral))
	r.applyUntilRejected(ShareLimit, func(i int) *Txn { return openAs("search", fmt.Sprint(i)) })
	r.doInSession("holder", SetLoginOp(loginAs("search")))
}

// holdingsAreCurrent reports whether the holdings that the session table has maintained equal a new count.
func holdingsAreCurrent(s *Sessions) bool {
	got, want := s.countHoldings(), s.Copy().countHoldings()
	return maps.Equal(got.byClient, want.byClient) && maps.Equal(got.bySession, want.bySession)
}

func (r *rig) asSearch(txn *Txn) *Txn {
	txn.Who = callerNamed(r, "search")
	return txn
}

// A login moves a session from its certificate's share of the size limit to its user's, which frees the first for another
// session. Repeating this ends with ShareLimit before the sessions exceed the pool that all clients share.
func TestLoginsOfSessionsWithLocksCannotOverfillTheSessionPool(t *testing.T) {
	const sizeLimit = 2 << 20
	r := teamRig(t, sizeLimit)
	r.applyUntilRejected(ShareLimit, func(i int) *Txn {
		session := fmt.Sprint(i)
		open := openAs("", session)
		open.Ops[0].Session.Login.User = NewSessionUser("CN=search", CertificateUser)
		r.Apply(open)
		r.Apply(r.asSearch(longWatch(session, i)))
		r.doInSession(session, CreateOp(path("/lock-"+session), "", Ephemeral))
		return sessionTxn(session, SetLoginOp(loginAs("search")))
	})
	if size := r.sessions.size; size > sizeLimit/sessionPoolDivisor {
		t.Errorf("the sessions and watches take %d bytes, want at most the pool of %d", size, sizeLimit/sessionPoolDivisor)
	}
}

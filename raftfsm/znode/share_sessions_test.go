package znode

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

func loginAs(user string) Login { return Login{User: NewSessionUser(user, LocalUser)} }

// openAs returns a transaction that opens a session of a user, or of an anonymous client at the same address.
func openAs(user, session string) *Txn {
	op := OpenSessionOp(key(session), 10_000)
	op.Session.Label.From, op.Session.Login = "10.0.0.1", loginAs(user)
	return transaction([]Op{op})
}

func longWatch(session string, i int) *Txn {
	return of(session, AddWatchOp(path(fmt.Sprint("/search/", i, strings.Repeat("n", 4000))), ExistsWatch))
}

func TestOneClientCannotFillTheStateWithSessionsOrWatches(t *testing.T) {
	const sizeLimit = 2 << 20
	floods := map[string]func(r *rig, i int) *Txn{
		"sessions": func(_ *rig, i int) *Txn { return openAs("search", fmt.Sprint(i)) },
		"watches":  func(r *rig, i int) *Txn { return r.asSearch(longWatch("first", i)) },
		"sessions that log in later": func(r *rig, i int) *Txn {
			r.Apply(openAs("", fmt.Sprint(i)))
			return of(fmt.Sprint(i), SetLoginOp(loginAs("search")))
		},
		"sessions that are taken over with a login": func(r *rig, i int) *Txn {
			r.Apply(openAs("", fmt.Sprint(i)))
			op := TakeOverOp(10_000)
			op.Session.Login = loginAs("search")
			return of(fmt.Sprint(i), op)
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
		t.Errorf("%d fired watches take %d bytes, want the client's share of %d", r.sessions.spent.Len(), r.sessions.size, sizeLimit*3/16)
	}
}

func TestSessionsAreNotSharedWithoutAHardQuota(t *testing.T) {
	r := limitedRig(t, 1<<20)
	r.do(SetQuotaOp(path("/search"), QuotaLimits{Count: 1, Bytes: 1}))
	r.applyUntilRejected(ReserveLimit, func(i int) *Txn { return openAs("search", fmt.Sprint(i)) })
}

func TestASessionWithALockCanLogInBeyondTheShareOfItsUser(t *testing.T) {
	r := teamRig(t, 1<<20)
	r.Apply(openAs("", "holder"))
	r.by("holder", CreateOp(path("/lock"), "", Ephemeral))
	r.applyUntilRejected(ShareLimit, func(i int) *Txn { return openAs("search", fmt.Sprint(i)) })
	r.by("holder", SetLoginOp(loginAs("search")))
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

// A login moves a session from the share of its certificate to that of its user, which frees the first for another round.
func TestLoginsCannotMoveSessionsBeyondTheShareOfTheirUser(t *testing.T) {
	const sizeLimit = 2 << 20
	r := teamRig(t, sizeLimit)
	r.applyUntilRejected(ShareLimit, func(i int) *Txn {
		session := fmt.Sprint(i)
		open := openAs("", session)
		open.Ops[0].Session.Login.User = NewSessionUser("CN=search", CertificateUser)
		r.Apply(open)
		r.Apply(r.asSearch(longWatch(session, i)))
		r.by(session, CreateOp(path("/lock-"+session), "", Ephemeral))
		return of(session, SetLoginOp(loginAs("search")))
	})
	if size := r.sessions.size; size > sizeLimit/sessionPoolDivisor {
		t.Errorf("the sessions and watches take %d bytes, want at most the pool of %d", size, sizeLimit/sessionPoolDivisor)
	}
}

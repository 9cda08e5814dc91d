package server

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/internal/service"
	"holt/internal/service/login"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// editableUsers is a users file that can change. Its hashes are the passwords, and comparing one takes hashTime.
type editableUsers struct {
	passwords sync.Map
	hashTime  time.Duration
	hashed    atomic.Int64
}

func (u *editableUsers) Hash(user string) string {
	password, _ := u.passwords.Load(user)
	hash, _ := password.(string)
	return hash
}

func (u *editableUsers) Fits(hash, password string) bool {
	u.hashed.Add(1)
	time.Sleep(u.hashTime)
	return hash != "" && hash == password
}

// setup returns a cluster that has the users ann and bob, whose password is pw.
func (u *editableUsers) setup(s setup, requireLogin bool) setup {
	u.passwords.Store("ann", "pw")
	u.passwords.Store("bob", "pw")
	s.service = func(c *service.Config) { c.Login.Users, c.Login.RequireLogin = u, requireLogin }
	return s
}

// logIn sends the logins one at a time, and reports whether all of them succeeded.
func (c *client) logIn(logins ...string) bool {
	for _, credentials := range logins {
		c.send(auth(credentials))
		if m := c.next(); m == nil || m.code != codeOK {
			return false
		}
	}
	return true
}

func (c *testCluster) sessionOf(cl *client) *znode.Session {
	return c.latest(0).Sessions.Get(znode.Owner(cl.session))
}

// reconnection is the behavior of a client that wants to keep its session.
type reconnection struct {
	logins  []string      // sent on each connection
	timeout time.Duration // requested in each handshake, if not 0
	// eager makes the client open a new connection every time, although the previous one is still open.
	eager bool
}

// untilExpired reconnects to the members in turn until the session has expired, or for five timeouts. It returns how long
// that took, and for how long the client had heard nothing by then.
func (r reconnection) untilExpired(cluster *testCluster, c *client) (took, unheard time.Duration) {
	began, isOpen := time.Now(), func() bool {
		select {
		case m := <-c.messages:
			return m != nil
		default:
			return true
		}
	}
	var heard int64
	for n := 0; cluster.sessionOf(c) != nil && time.Since(began) < 5*testTimeout; n++ {
		if r.eager || !isOpen() {
			previous := &client{timeout: max(r.timeout, testTimeout), session: c.session, password: c.password}
			if next := handshake(cluster.t, cluster.dial(n%cluster.Len()), previous); next != nil && next.session != 0 {
				c, heard = next, time.Now().UnixNano()
				c.logIn(r.logins...)
			}
		}
		time.Sleep(250 * time.Millisecond)
		heard = max(heard, c.lastHeard.Load())
	}
	return time.Since(began), time.Since(time.Unix(0, heard))
}

// The session expires within two timeouts after its credentials are revoked, but only after the client has received nothing
// for two thirds of a timeout, so that the client no longer relies on it.
func TestTheSessionOfARevokedClientExpiresDespiteReconnects(t *testing.T) {
	tier.Slow(t)
	type revocation func(*testCluster, *editableUsers, *service.IssuedToken)
	removeAccount := func(c *testCluster, _ *editableUsers, _ *service.IssuedToken) {
		must(c.members[0].service.RemoveUser(c.t.Context(), c.superuser(), "pay"))
	}
	revokeToken := func(c *testCluster, _ *editableUsers, token *service.IssuedToken) {
		must(c.members[0].service.RevokeToken(c.t.Context(), c.superuser(), "pay", token.Hash.ID()))
	}
	removeFromFile := func(_ *testCluster, u *editableUsers, _ *service.IssuedToken) { u.passwords.Delete("ann") }
	changePassword := func(_ *testCluster, u *editableUsers, _ *service.IssuedToken) { u.passwords.Store("ann", "new") }
	const withToken = "pay:TOKEN"

	for _, tt := range []struct {
		name         string
		requireLogin bool
		login        string
		revoke       revocation
		then         reconnection
	}{
		{"removed account", true, withToken, removeAccount, reconnection{logins: []string{withToken}}},
		{"removed account, another user logs in", true, withToken, removeAccount, reconnection{logins: []string{"bob:pw"}}},
		{"removed from the file, anonymous", false, "ann:pw", removeFromFile, reconnection{}},
		{"revoked token", false, withToken, revokeToken, reconnection{logins: []string{withToken}}},
		{"revoked token, anonymous", false, withToken, revokeToken, reconnection{}},
		{"stale password, only handshakes", true, "ann:pw", changePassword, reconnection{eager: true}},
		{"stale password, longer timeout", true, "ann:pw", changePassword, reconnection{logins: []string{"ann:pw"}, timeout: time.Hour}},
		{"stale password after a good login", true, "ann:pw", changePassword, reconnection{logins: []string{"bob:pw", "ann:pw"}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			users := &editableUsers{}
			withCluster(t, users.setup(threeMembers, tt.requireLogin), func(t *testing.T, cluster *testCluster) {
				admin, root := cluster.members[0].service, cluster.superuser()
				must(admin.SetUser(t.Context(), root, "pay", service.UserUpdate{}))
				token := must(admin.CreateToken(t.Context(), root, "pay", "", 0))
				if tt.login == withToken {
					tt.login = "pay:" + token.Secret
				}
				if len(tt.then.logins) > 0 && tt.then.logins[0] == withToken {
					tt.then.logins = []string{tt.login}
				}
				c := cluster.connect(1)
				c.ok(auth(tt.login))
				c.ok(create("/leader", znode.Ephemeral))
				want(t, "user", cluster.sessionOf(c).User, znode.SessionUser{Name: tt.login[:3], Source: znode.LocalUser})

				tt.revoke(cluster, users, token)
				took, unheard := tt.then.untilExpired(cluster, c)
				if took > 2*testTimeout || unheard < 2*testTimeout/3 {
					t.Errorf("the session lasted for %v, and its client had heard nothing for %v; want at most %v and at least %v",
						took, unheard, 2*testTimeout, 2*testTimeout/3)
				}
			})
		})
	}
}

// Changing a user's password closes the connection. The client keeps its session and ephemeral znode if it logs in with
// the new password half a timeout later, even after a failed login with the old one.
func TestAPasswordRotationKeepsTheSession(t *testing.T) {
	users := &editableUsers{}
	withCluster(t, users.setup(threeMembers, true), func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(auth("ann:pw"))
		c.ok(create("/leader", znode.Ephemeral))
		for n, old := 0, "pw"; n < 4; n++ {
			password := fmt.Sprint("pw", n)
			users.passwords.Store("ann", password)
			c.wantClosed(time.Second)
			c = mustHandshake(t, cluster.dial(n%3), c)
			c.expect(codeAuthFailed, auth("ann:"+old)) // The client learns the new password only later.
			time.Sleep(testTimeout / 2)
			c, old = mustHandshake(t, cluster.dial((n+1)%3), c), password
			c.ok(auth("ann:" + password))
		}
		time.Sleep(3 * testTimeout)
		c.ok(get("/leader"))
	})
}

// If logins are optional, a client that reconnects anonymously keeps its session, whether its earlier login failed or
// succeeded.
func TestAClientThatNeedsNoLoginKeepsItsSession(t *testing.T) {
	withCluster(t, new(editableUsers).setup(setup{}, false), func(t *testing.T, cluster *testCluster) {
		mistaken, loggedOut := cluster.connect(0), cluster.connect(0)
		mistaken.expect(codeAuthFailed, auth("ann:wrong"))
		loggedOut.ok(auth("ann:pw"))
		mistaken, loggedOut = mustHandshake(t, cluster.dial(0), mistaken), mustHandshake(t, cluster.dial(0), loggedOut)
		time.Sleep(3 * testTimeout)
		mistaken.ok(get("/"))
		loggedOut.ok(get("/"))
	})
}

// If logins are required, a session without one expires within twice MaxProvisionalTime, even if it requested an hour and
// keeps reconnecting. A session that logs in stays alive.
func TestASessionThatNeverLogsInIsShortLived(t *testing.T) {
	withCluster(t, new(editableUsers).setup(setup{}, true), func(t *testing.T, cluster *testCluster) {
		open := func() *client { return mustHandshake(t, cluster.dial(0), &client{timeout: time.Hour}) }
		silent, reconnecting, loggedIn := open(), open(), open()
		loggedIn.ok(auth("ann:pw"))
		const lease = znode.MaxProvisionalTime * time.Millisecond
		if took, _ := (reconnection{timeout: time.Hour, eager: true}).untilExpired(cluster, reconnecting); took > 2*lease {
			t.Errorf("the session that reconnects lasted for %v, want at most %v", took, 2*lease)
		}
		want(t, "the silent session", cluster.sessionOf(silent), nil)
		time.Sleep(time.Minute)
		want(t, "timeout after a login", loggedIn.timeout, time.Hour)
		loggedIn.ok(get("/"))
	})
}

// If logins are required, one address can open only half of MaxProvisionalSessions, the limit on sessions that have not
// logged in yet. A client at another address can still connect and log in.
func TestOneAddressGetsHalfOfTheLimitOnSessionsWithoutALogin(t *testing.T) {
	tier.Slow(t)
	withCluster(t, new(editableUsers).setup(setup{}, true), func(t *testing.T, cluster *testCluster) {
		var wg sync.WaitGroup
		for range znode.MaxProvisionalSessions/2 + 50 {
			wg.Go(func() {
				if c := handshake(t, cluster.dialFrom("192.0.2.66", 0), &client{timeout: 9 * time.Second}); c != nil {
					c.silent.Store(true) // A ping would be refused, which closes the session.
				}
			})
		}
		wg.Wait()
		want(t, "sessions of one address", cluster.latest(0).Sessions.Len(), znode.MaxProvisionalSessions/2)
		cluster.connect(0).ok(auth("ann:pw"))
	})
}

// Hundreds of clients move to a member that needs three session timeouts to verify their passwords. All of them keep
// their sessions and log in, and each account's password is hashed only once. Like go-zookeeper, these clients do not
// ping during a login, and reconnect if it takes two thirds of their timeout.
func TestSessionsSurviveSlowPasswordVerificationAfterAReconnect(t *testing.T) {
	tier.Slow(t)
	const accounts = 20
	clients := make([]*client, 400)
	if tier.LongEnabled() {
		clients = make([]*client, 2000)
	}
	users := &editableUsers{}
	withCluster(t, users.setup(setup{raft: raftfsmtest.Config{Members: 2}}, true), func(t *testing.T, cluster *testCluster) {
		credentials := func(i int) string { return fmt.Sprintf("user%d:pw", i%accounts) }
		for i := range accounts {
			users.passwords.Store(fmt.Sprint("user", i), "pw")
		}
		var wg sync.WaitGroup
		for i := range clients {
			wg.Go(func() {
				clients[i] = handshake(t, cluster.dial(0), &client{timeout: testTimeout})
				clients[i].logIn(credentials(i))
			})
		}
		wg.Wait()

		// The other member has verified no password yet. It needs three timeouts for them, however many it hashes at once.
		users.hashTime = 3 * testTimeout * time.Duration(min(accounts, max(1, runtime.GOMAXPROCS(0)/2))) / accounts
		users.hashed.Store(0)
		var back atomic.Int64
		for i, c := range clients {
			wg.Go(func() {
				for range 10 {
					if c = handshake(t, cluster.dial(1), c); c == nil || c.session == 0 {
						return
					}
					c.silent.Store(true)
					c.send(auth(credentials(i)))
					select {
					case m := <-c.messages:
						if m != nil && m.code == codeOK {
							back.Add(1)
						}
						return
					case <-time.After(2 * testTimeout / 3):
						c.conn.Close()
					}
				}
			})
		}
		wg.Wait()
		want(t, "clients that are back", back.Load(), int64(len(clients)))
		want(t, "password hashes computed", users.hashed.Load(), accounts)
	})
}

// A client resumes its session, loses the connection before it logs in, and reconnects. It keeps the session although
// verifying its password then takes two session timeouts. A busy member can cause this by responding to a handshake too
// late.
func TestASlowLoginAfterALostHandshakeKeepsTheSession(t *testing.T) {
	users := &editableUsers{}
	withCluster(t, users.setup(threeMembers, true), func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(auth("ann:pw"))
		c.ok(create("/leader", znode.Ephemeral))
		mustHandshake(t, cluster.dial(1), c).conn.Close()
		time.Sleep(testTimeout / 3)

		users.hashTime = 2 * testTimeout
		defer time.Sleep(users.hashTime) // The hash must finish even if the test fails.
		c = mustHandshake(t, cluster.dial(1), c)
		c.ok(auth("ann:pw"))
		c.ok(get("/leader"))
	})
}

// After a failed login, a session expires in about two timeouts, even if its client keeps reconnecting with wrong passwords
// that are slow to verify.
func TestSlowLoginsDoNotKeepTheSessionAfterAFailure(t *testing.T) {
	users := &editableUsers{}
	withCluster(t, users.setup(setup{}, true), func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(auth("ann:pw"))
		began := time.Now()
		mustHandshake(t, cluster.dial(0), c).expect(codeAuthFailed, auth("ann:stale"))

		users.hashTime = testTimeout / 2
		for n := 0; cluster.sessionOf(c) != nil && n < 15; n++ {
			next := handshake(t, cluster.dial(0), c)
			if next != nil && next.session != 0 {
				next.send(auth(fmt.Sprint("ann:guess", n)))
			}
			time.Sleep(testTimeout / 3) // The client reconnects before each verdict.
		}
		if took := time.Since(began); took > 2*testTimeout+testTimeout/3 {
			t.Errorf("the session lasted for %v, want at most %v", took, 2*testTimeout+testTimeout/3)
		}
		time.Sleep(5 * testTimeout) // The remaining hashes must finish before the test ends.
	})
}

// A session that is refused before its first successful login is closed, because a program that restarts after each refusal
// opens a new one every time. A session that has already logged in survives a failed login.
func TestARefusedClientLeavesNoSessionBehind(t *testing.T) {
	withCluster(t, new(editableUsers).setup(setup{}, true), func(t *testing.T, cluster *testCluster) {
		cluster.connect(0).expect(codeAuthFailed, auth("ann:stale"))
		cluster.connect(0).expect(codeLoginRequired, get("/"))
		time.Sleep(100 * time.Millisecond)
		want(t, "sessions after two refused clients", cluster.latest(0).Sessions.Len(), 0)

		c := cluster.connect(0)
		c.ok(auth("ann:pw"))
		c.expect(codeAuthFailed, auth("bob:stale"))
		time.Sleep(100 * time.Millisecond)
		want(t, "sessions after a client that had logged in was refused", cluster.latest(0).Sessions.Len(), 1)
	})
}

// Repeating the same wrong password beyond MaxFailedLogins does not prevent other users at the same address from logging in.
func TestAStalePasswordDoesNotLockOutItsAddress(t *testing.T) {
	withCluster(t, new(editableUsers).setup(setup{}, true), func(t *testing.T, cluster *testCluster) {
		for range 3 * login.MaxFailedLogins {
			cluster.connect(0).expect(codeAuthFailed, auth("ann:stale"))
		}
		cluster.connect(0).ok(auth("bob:pw"))
		cluster.connect(0).ok(auth("root:secret"))
	})
}

// The four-letter word dump shows the logged-in user after a connection's session ID.
func TestDumpNamesTheUserOfAConnection(t *testing.T) {
	allWords := setup{server: func(c *Config) { c.Words = []string{"*"} }}
	withCluster(t, new(editableUsers).setup(allWords, false), func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(auth("ann:pw"))
		if got, line := cluster.word(0, "dump"), fmt.Sprintf("sessionId: %#x user: ann\n", c.session); !strings.Contains(got, line) {
			t.Errorf("dump = %q, want it to contain %q", got, line)
		}
	})
}

func TestALoginBeyondTheUsersShareOfSessionsFails(t *testing.T) {
	withCluster(t, new(editableUsers).setup(setup{}, false), func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		cluster.members[0].interceptNext(func(func() ([]*znode.Result, error)) ([]*znode.Result, error) {
			return []*znode.Result{{Code: znode.QuotaExceeded, Ops: []znode.OpResult{{Code: znode.QuotaExceeded, Limit: znode.ShareLimit}}}}, nil
		})
		want(t, "success of the login", c.logIn("ann:pw"), false)
	})
}

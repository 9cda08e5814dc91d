package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/internal/service"
	"holt/internal/service/login"
	"holt/internal/service/login/jwt/jwttest"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// trustingJWTs runs a scenario on three members that require a login, trust an issuers file and count failed logins.
func trustingJWTs(t *testing.T, issuers string, failures *atomic.Int64, scenario func(*testing.T, *testCluster)) {
	// The verifier must run in the cluster's virtual time, so it is started once that exists.
	verifier := new(struct{ login.JWTVerifier })
	s := threeMembers
	s.service = func(c *service.Config) {
		c.Login.JWTs, c.Login.RequireLogin, c.Login.OnFailure = verifier, true, func(bool) { failures.Add(1) }
	}
	withCluster(t, s, func(t *testing.T, cluster *testCluster) {
		verifier.JWTVerifier = jwttest.Verifier(t, issuers)
		cluster.write(znode.SetPolicyOp(znode.MustPath("/pay"), onlyFor(acl.ID{Scheme: acl.Group, Name: "sso:pay"})))
		scenario(t, cluster)
	})
}

// signForPay returns a JWT of the group pay that members accept for the given time.
func signForPay(key jwttest.Key, lifetime time.Duration) string {
	claims := jwttest.AcceptedUntil(time.Now().Add(lifetime))
	claims["groups"] = "pay"
	return key.Sign("billing", claims)
}

// A client keeps its connection and access by logging in with a new JWT before each one expires, also while the issuer
// replaces its key. After the leader stops, it resumes its session on another member and resends all its JWTs in random
// order. The expired ones do not count as failed logins.
func TestASessionSurvivesTenJWTRotationsAndAFailover(t *testing.T) {
	key, failures := jwttest.NewKey("first"), new(atomic.Int64)
	issuers := jwttest.WriteIssuers(t, key)
	trustingJWTs(t, issuers, failures, func(t *testing.T, cluster *testCluster) {
		leader := cluster.WaitLeader()
		c := cluster.connect(leader)
		var logins []encoded
		rotate := func() {
			logins = append(logins, auth("ignored:"+signForPay(key, 4*time.Second)))
			c.ok(logins[len(logins)-1])
		}
		rotate()
		c.ok(opCreate, "/pay", "", creatorACL, znode.Ephemeral)
		for i := range 10 {
			time.Sleep(2 * time.Second)
			switch i {
			case 3: // The issuer replaces its key, and later retires the old one.
				next := jwttest.NewKey("second")
				jwttest.WriteKeys(t, issuers, key, next)
				key = next
			case 7:
				jwttest.WriteKeys(t, issuers, key)
			}
			rotate()
			c.ok(get("/pay"))
		}
		logins = append(logins, auth("ignored:"+signForPay(key, time.Hour)))
		c.ok(logins[len(logins)-1])

		cluster.Stop(leader)
		survivor := cluster.WaitLeader(leader)
		cluster.Eventually("another member resumes the session", func() bool {
			resumed := handshake(t, cluster.dial(survivor), c)
			if resumed != nil {
				c = resumed
			}
			return resumed != nil
		})
		for _, i := range rand.Perm(len(logins)) {
			c.ok(logins[i])
		}
		time.Sleep(5 * time.Second)
		c.ok(set("/pay", "still mine"))
		entry := encode(1, 31, "user", "sso:billing")
		want(t, "ACL", string(c.ok(opGetACL, "/pay").Bytes(len(entry))), string(entry))
		c.wantBody(c.ok(opWhoAmI), 3, "user", "sso:billing", "group", "sso:pay", "ip", "192.0.2.1")
		want(t, "failed logins", failures.Load(), 0)
	})
}

func TestAJWTWith200GroupsCanWrite(t *testing.T) {
	key := jwttest.NewKey("k")
	trustingJWTs(t, jwttest.WriteIssuers(t, key), new(atomic.Int64), func(t *testing.T, cluster *testCluster) {
		groups := []string{"pay"}
		for i := range 199 {
			groups = append(groups, fmt.Sprintf("%036d", i))
		}
		for member := range cluster.members {
			c := cluster.connect(member)
			c.ok(auth("jwt:" + key.Sign("ann", jwttest.Claims{"groups": groups})))
			c.ok(create("/pay", 0))
			c.ok(del("/pay"))
		}
	})
}

// A connection is closed when its JWT expires. After a reconnect, that JWT does not count as a failed login, but the
// next read closes the connection again. The session survives and works with a new JWT. A JWT for another audience gets
// AuthFailed, and the log does not contain the token.
func TestAnExpiredJWTClosesItsConnectionAndThenGrantsNothing(t *testing.T) {
	key, failures := jwttest.NewKey("k"), new(atomic.Int64)
	trustingJWTs(t, jwttest.WriteIssuers(t, key), failures, func(t *testing.T, cluster *testCluster) {
		c, token := cluster.connect(0), signForPay(key, 2*time.Second)
		c.ok(auth("x:" + token))
		c.ok(create("/pay", znode.Ephemeral))
		c.silent.Store(true)
		c.wantClosed(2*time.Second + service.RevocationInterval)

		c = mustHandshake(t, cluster.dial(1), c)
		c.ok(auth("x:" + token))
		c.send(get("/pay"))
		c.wantClosed(lingerTime) // Any error code would stop kazoo permanently.
		want(t, "failed logins", failures.Load(), 0)

		// The session is still there for a client that has obtained a new JWT.
		c = mustHandshake(t, cluster.dial(1), c)
		c.ok(auth("x:" + token))
		c.ok(auth("x:" + signForPay(key, time.Hour)))
		c.ok(get("/pay"))

		c.expect(codeAuthFailed, auth("x:"+key.Sign("billing", jwttest.Claims{"aud": "vault"})))
		want(t, "failed logins", failures.Load(), 1)
		if strings.Contains(cluster.log.String(), token[:20]) {
			t.Error("the log contains a JWT")
		}
	})
}

// A client whose JWT expired while it was disconnected loses its session if it keeps reconnecting with only that JWT. A
// client that also sends a valid JWT keeps its session, and so does one that had never logged in.
func TestResendingOnlyExpiredJWTsDoesNotKeepASession(t *testing.T) {
	key, verifier, s := jwttest.NewKey("k"), new(struct{ login.JWTVerifier }), threeMembers
	issuers := jwttest.WriteIssuers(t, key)
	s.service = func(c *service.Config) { c.Login.JWTs = verifier }
	withCluster(t, s, func(t *testing.T, cluster *testCluster) {
		verifier.JWTVerifier = jwttest.Verifier(t, issuers)
		stale, renewed := cluster.connect(0), cluster.connect(0)
		expired, valid := "x:"+signForPay(key, 2*time.Second), "x:"+signForPay(key, time.Hour)
		for _, c := range []*client{stale, renewed} {
			c.ok(auth(expired))
			_ = c.conn.Close()
		}
		time.Sleep(3 * time.Second)

		renewed = mustHandshake(t, cluster.dial(1), renewed)
		for _, credentials := range []string{expired, valid, expired} {
			renewed.ok(auth(credentials))
		}
		neverLoggedIn := cluster.connect(1)
		neverLoggedIn.ok(auth(expired))

		took, unheard := reconnection{logins: []string{expired}}.untilExpired(cluster, stale)
		if took > 2*testTimeout || unheard < 2*testTimeout/3 {
			t.Errorf("the session lasted for %v, and its client had heard nothing for %v; want at most %v and at least %v",
				took, unheard, 2*testTimeout, 2*testTimeout/3)
		}
		time.Sleep(testTimeout)
		renewed.ok(get("/"))
		neverLoggedIn.ok(get("/"))
	})
}

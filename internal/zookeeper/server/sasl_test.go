package server

import (
	"crypto/md5"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holt/internal/service"
	"holt/internal/service/audit"
	"holt/internal/service/login"
	"holt/internal/service/login/sasl"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

// saslCluster is a member that offers DIGEST-MD5. The password of each user is "secret", and admin is a superuser.
type saslCluster struct {
	*testCluster
	jaas string
}

func writeJAAS(path string, users ...string) {
	text := `Server { DigestLoginModule required user_` + strings.Join(users, `="secret" user_`) + `="secret"; };`
	must(0, os.WriteFile(path, []byte(text), 0o600))
}

// withSASL runs a scenario, and returns the audit log.
func withSASL(t *testing.T, requireLogin bool, scenario func(*testing.T, saslCluster)) string {
	jaas, discard := filepath.Join(t.TempDir(), "jaas.conf"), slog.New(slog.DiscardHandler)
	writeJAAS(jaas, "kafka", "ann", "admin", "super")
	verifier := must(sasl.Open(sasl.Config{JAASFile: jaas, Superusers: []string{"admin"}, Logger: discard}))
	var output testutil.Buffer
	var log *audit.Log
	withCluster(t, setup{service: func(cfg *service.Config) {
		log = audit.New(audit.Config{Destination: &output, Logger: discard})
		cfg.Audit, cfg.Login.SASL, cfg.Login.RequireLogin = log, verifier, requireLogin
	}}, func(t *testing.T, cluster *testCluster) {
		defer log.Close()
		go verifier.Run(t.Context())
		scenario(t, saslCluster{cluster, jaas})
	})
	return output.String()
}

// digestResponse begins a DIGEST-MD5 exchange, and returns the request that completes it.
func (c *client) digestResponse(user, password string) encoded {
	c.t.Helper()
	nonce := regexp.MustCompile(`nonce="(.*?)"`).FindStringSubmatch(c.ok(opSASL, "").Text())[1]
	secret := md5.Sum([]byte(user + ":zk-sasl-md5:" + password))
	session, method := md5.Sum(fmt.Appendf(nil, "%s:%s:c", secret, nonce)), md5.Sum([]byte("AUTHENTICATE:zookeeper/zk-sasl-md5"))
	return encode(opSASL, fmt.Sprintf(`username=%q,realm="zk-sasl-md5",nonce=%q,cnonce="c",nc=00000001,digest-uri="zookeeper/zk-sasl-md5",response=%x`,
		user, nonce, md5.Sum(fmt.Appendf(nil, "%x:%s:00000001:c:auth:%x", session, nonce, method))))
}

func (c saslCluster) connectAs(user string) *client {
	c.t.Helper()
	cl := c.connect(0)
	m := cl.ok(cl.digestResponse(user, "secret"))
	if token := m.Text(); m.zxid != 0 || !strings.HasPrefix(token, "rspauth=") {
		c.t.Errorf("the last response has the zxid %d and the token %q, want 0 and rspauth", m.zxid, token)
	}
	return cl
}

// wantSASLFailure checks that a request is refused with a null token, and that the connection is closed.
func (c *client) wantSASLFailure(result code, request encoded) {
	c.t.Helper()
	c.send(request)
	c.wantBody(c.wantResponse(result), nil)
	c.wantClosed(lingerTime)
}

// A sasl entry in an ACL or a policy admits only connections that have completed a SASL login with that name, and
// superusers. After a reconnect, the client must log in again.
func TestSASLNamesMatchACLsAndPolicies(t *testing.T) {
	withSASL(t, false, func(t *testing.T, cluster saslCluster) {
		cluster.write(znode.SetPolicyOp(znode.MustPath("/team"), onlyFor(acl.ID{Scheme: acl.SASL, Name: "kafka"})))
		kafka, admin := cluster.connectAs("kafka"), cluster.connectAs("admin")
		kafka.wantBody(kafka.ok(opWhoAmI), 2, "sasl", "kafka", "ip", "192.0.2.1")
		kafka.ok(opCreate, "/creator", "", creatorACL, 0)
		kafka.ok(opCreate, "/named", "", 1, 31, "sasl", "kafka", 0)
		kafka.ok(create("/team", 0))
		entries := encode(1, 31, "sasl", "kafka")
		want(t, "expanded ACL", string(kafka.ok(opGetACL, "/creator").Bytes(len(entries))), string(entries))

		namesake, unfinished := cluster.connect(0), cluster.connect(0)
		namesake.ok(auth("kafka:secret"))
		unfinished.digestResponse("kafka", "secret")
		// In ZooKeeper, the name super matches every sasl entry.
		others := []*client{cluster.connectAs("ann"), cluster.connectAs("super"), namesake, unfinished}
		for _, path := range []string{"/creator", "/named", "/team"} {
			kafka.ok(set(path, "data"))
			admin.ok(set(path, "data"))
			for _, other := range others {
				other.expect(codeNoAuth, get(path))
				other.expect(codeNoAuth, set(path, ""))
			}
		}

		// The identity belongs to the connection, and a new one must log in again.
		resumed := mustHandshake(t, cluster.dial(0), kafka)
		resumed.expect(codeNoAuth, get("/named"))
		resumed.ok(resumed.digestResponse("kafka", "secret"))
		resumed.ok(get("/named"))
	})
}

// If logins are required, a client that has completed a SASL login can write, becomes the session's user and may add a
// digest login. A client in the middle of the SASL exchange is refused.
func TestSASLSatisfiesRequiredLogins(t *testing.T) {
	withSASL(t, true, func(t *testing.T, cluster saslCluster) {
		kafka := cluster.connectAs("kafka")
		want(t, "user of the session", cluster.latest(0).Sessions.Get(znode.Owner(kafka.session)).User.Name, "sasl:kafka")
		kafka.ok(auth("fence:token")) // Hadoop adds a digest of its own to fence a former leader.
		kafka.ok(opCreate, "/a", "", creatorACL, 0)
		want(t, "entries for auth", kafka.ok(opGetACL, "/a").Int(), 2)

		unfinished := cluster.connect(0)
		unfinished.digestResponse("kafka", "secret")
		unfinished.expect(codeLoginRequired, get("/"))
	})
}

// A second SASL login, a replayed or truncated response, and wrong credentials each get an error and close the
// connection. The audit log records the failed logins without any password.
func TestBadSASLRequestsCloseTheConnection(t *testing.T) {
	log := withSASL(t, false, func(t *testing.T, cluster saslCluster) {
		first, replaying := cluster.connect(0), cluster.connect(0)
		recorded := first.digestResponse("kafka", "secret")
		first.ok(recorded)
		first.ok(create("/a", 0))
		first.wantSASLFailure(codeAuthFailed, encode(opSASL, ""))
		replaying.ok(opSASL, nil)
		replaying.wantSASLFailure(codeAuthFailed, recorded)
		cluster.connect(0).wantSASLFailure(codeAuthFailed, recorded)
		cluster.connect(0).wantSASLFailure(codeMarshallingError, recorded[:20])
		for _, user := range []string{"ann", "my secret"} {
			c := cluster.connect(0)
			c.wantSASLFailure(codeAuthFailed, c.digestResponse(user, "not the secret"))
		}
		cluster.wantLogged("rejected the SASL login")
	})
	for pattern, n := range map[string]int{
		`"user":"sasl:kafka".*"op":"create"`: 1, `"unverified_user":"sasl:ann".*"op":"login".*"result":"auth_failed"`: 1, `"op":"login"`: 5, "secret": 0,
	} {
		if got := len(regexp.MustCompile(pattern).FindAllString(log, -1)); got != n {
			t.Errorf("%d lines match %s, want %d in:\n%s", got, pattern, n, log)
		}
	}
}

// After too many failures, the server disconnects SASL logins for that user from that address, even with the right
// password, until a pause has passed. It also limits an address that tries many names, and a user whose password is
// guessed from many addresses. One user's failures do not block other users at that address, or that user elsewhere.
func TestFailedSASLLoginsAreRateLimited(t *testing.T) {
	withSASL(t, false, func(t *testing.T, cluster saslCluster) {
		// try returns the result of a login. A rate-limited client is disconnected without one.
		try := func(host, user, password string) string {
			c := cluster.connectOver(cluster.dialFrom(host, 0))
			c.send(c.digestResponse(user, password))
			if m := c.next(); m != nil {
				return map[code]string{codeOK: "accepted", codeAuthFailed: "rejected"}[m.code]
			}
			return "limited"
		}
		const shared, spraying = "192.0.2.7", "192.0.2.8"
		want(t, "first login", try(spraying, "admin", "secret"), "accepted")
		for i := range login.MaxFailedLogins {
			want(t, "stale password", try(shared, "kafka", "stale"), "rejected")
			want(t, "another name", try(spraying, fmt.Sprint("user", i), "secret"), "rejected")
		}
		want(t, "further guess", try(shared, "kafka", "guess"), "limited")
		want(t, "correct guess", try(shared, "kafka", "secret"), "limited")
		want(t, "other user at the same address", try(shared, "ann", "secret"), "accepted")
		want(t, "same user at another address", try("192.0.2.9", "kafka", "secret"), "accepted")
		want(t, "correct guess of a name", try(spraying, "ann", "secret"), "limited")
		want(t, "user who has logged in from there", try(spraying, "admin", "secret"), "accepted")
		time.Sleep(login.FailedLoginTime)
		want(t, "after a pause", try(shared, "kafka", "secret"), "accepted")

		guesses := 0
		for ; guesses < 2*login.MaxFailedUserLogins && try(fmt.Sprint("198.51.100.", guesses), "super", "guess") == "rejected"; guesses++ {
		}
		if guesses < login.MaxFailedUserLogins || guesses == 2*login.MaxFailedUserLogins {
			t.Errorf("%d guesses from different addresses were answered, want about %d", guesses, login.MaxFailedUserLogins)
		}
	})
}

// When a user is removed from the JAAS file, that user's connection is closed. A remaining user stays connected, and a
// newly added one can log in.
func TestRemovingASASLUserClosesItsConnections(t *testing.T) {
	withSASL(t, false, func(t *testing.T, cluster saslCluster) {
		kafka, ann := cluster.connectAs("kafka"), cluster.connectAs("ann")
		kafka.silent.Store(true)
		writeJAAS(cluster.jaas, "ann", "bob")
		kafka.wantClosed(sasl.ReloadInterval + service.RevocationInterval)
		ann.ok(get("/"))
		cluster.connectAs("bob")
	})
}

// After its user is removed from the JAAS file, a session expires within two timeouts although its client keeps
// reconnecting. By then, the client has received nothing for at least two thirds of a timeout.
func TestTheSessionOfARemovedSASLUserExpires(t *testing.T) {
	withSASL(t, false, func(t *testing.T, cluster saslCluster) {
		c := cluster.connectAs("kafka")
		c.ok(create("/leader", znode.Ephemeral))
		writeJAAS(cluster.jaas, "ann")
		c.wantClosed(sasl.ReloadInterval + service.RevocationInterval)
		if took, unheard := (reconnection{eager: true}).untilExpired(cluster.testCluster, c); took > 2*testTimeout || unheard < 2*testTimeout/3 {
			t.Errorf("the session lasted for %v, and its client had heard nothing for %v; want at most %v and at least %v",
				took, unheard, 2*testTimeout, 2*testTimeout/3)
		}
	})
}

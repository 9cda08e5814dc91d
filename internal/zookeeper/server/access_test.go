package server

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"holt/internal/base/certs"
	"holt/internal/service"
	"holt/internal/service/audit"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

// plainUsers is a users file whose hashes are the passwords.
type plainUsers map[string]string

func (u plainUsers) Hash(user string) string       { return u[user] }
func (plainUsers) Fits(hash, password string) bool { return hash != "" && hash == password }

func onlyFor(id acl.ID) acl.List { return must(acl.NewList([]acl.Entry{{ID: id, Perms: acl.All}})) }

// A client's digest logins appear in whoAmI, and in the ACL of a znode that it creates with the auth scheme. An
// anonymous client can neither read, write nor watch that znode, and getACL masks the hash for callers without the
// admin permission. A login with an unknown scheme closes the connection but keeps the session.
func TestDigestLoginsGrantAccessThroughACLs(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		owner, stranger := cluster.connect(0), cluster.connect(0)
		stranger.ok(opAddWatch, "/", 1)
		stranger.ok(opAddWatch, "/a", 0)
		owner.ok(auth("super:test"))
		owner.ok(auth("second:login"))
		owner.ok(opAuth, 0, "ip", "")
		owner.wantBody(owner.ok(opWhoAmI), 3, "digest", "super", "digest", "second", "ip", "192.0.2.1")
		owner.ok(opCreate, "/a", "secret", creatorACL, 0)
		owner.ok(create("/a/open", 0))

		// The hash is the one from ZooKeeper's own tests.
		m := owner.ok(opGetACL, "/a")
		want(t, "entries", m.Int(), 2)
		want(t, "first entry", string(m.Bytes(52)), string(encode(31, "digest", "super:D/InIHSb7yEEbrWz8b9l71RjZJU=")))

		for _, request := range []encoded{
			get("/a"), watching(opExists, "/a"), encode(opGetChildren, "/a", false), encode(opGetACL, "/a"), encode(opGetAllChildrenNumber, "/a"),
			set("/a", ""), create("/a/b", 0), del("/a/open"), encode(opSetACL, "/a", openACL, -1),
			encode(opExists, "/a", false), encode(opGetChildren2, "/a", false), watching(opGetChildren, "/a"), watching(opGetChildren2, "/a"), watching(opGetData, "/a"),
		} {
			stranger.expect(codeNoAuth, request)
		}
		stranger.ok(opSetWatches, int64(0), []string{"/a"}, []string{"/a"}, []string{"/a"})
		owner.ok(set("/a", "changed"))
		stranger.wantEvents("NodeCreated /a/open") // As in ZooKeeper, only the znode's own ACL counts.

		m = owner.ok(opSetACL, "/a", 2, 31, "digest", acl.OldDigestOf("super", "test").Name, 1, "ip", "192.0.2.0/24", 0)
		want(t, "aversion", m.stat().Aversion, 1)
		m = stranger.ok(opGetACL, "/a")
		masked := encode(2, 31, "digest", "super:x", 1, "ip", "192.0.2.0/24")
		want(t, "ACL without the admin permission", string(m.Bytes(len(masked))), string(masked))

		stranger.expect(codeAuthFailed, opAuth, 0, "kerberos", "")
		stranger.wantClosed(lingerTime)
		want(t, "session after a failed login", mustHandshake(t, cluster.dial(0), stranger).session, stranger.session)
	})
}

// A client pipelines a create, a login and the same create again. The first create gets NoAuth, and the second
// succeeds.
func TestALoginAppliesOnlyToLaterRequests(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		cluster.write(znode.SetACLOp(znode.Root, onlyFor(acl.DigestOf("bob", "pw"))))
		c := cluster.connect(0)
		c.send(create("/a", 0), auth("bob:pw"), create("/a", 0))
		for _, result := range []code{codeNoAuth, codeOK, codeOK} {
			c.wantResponse(result)
		}
	})
}

// If logins are required, a request without one is rejected and closes the connection, and mntr is disabled. Wrong passwords
// are rate-limited without affecting a client that has logged in.
func TestThePortEnforcesRequiredLogins(t *testing.T) {
	required := setup{service: func(c *service.Config) { c.Login.Users, c.Login.RequireLogin = plainUsers{"bob": "pw"}, true }}
	withCluster(t, required, func(t *testing.T, cluster *testCluster) {
		for _, request := range []encoded{get("/"), create("/a", 0), encode(opAddWatch, "/", 1), encode(opPing), multi(opMultiRead, get("/"))} {
			c := cluster.connect(0)
			c.expect(codeLoginRequired, request)
			c.wantClosed(lingerTime)
		}
		want(t, "mntr", cluster.word(0, "mntr"), "mntr is not executed because it is not in the whitelist.\n")
		c := cluster.connect(0)
		c.ok(auth("bob:pw"))
		c.expect(codeNoNode, get("/a"))

		// Guesses are rate-limited. The client is then disconnected without a verdict, because its password was not checked.
		for i := range login.MaxFailedLogins + 1 {
			c := cluster.connectOver(cluster.dialFrom("192.0.2.66", 0))
			c.send(auth("bob:guess"+string(rune('a'+i))), create("/a", 0))
			if i < login.MaxFailedLogins {
				c.wantResponse(codeAuthFailed)
			} else {
				c.wantClosed(0)
			}
		}
		c.expect(codeNoNode, get("/a"))
	})
}

// A client that a subtree's access policy excludes gets NoAuth for reads and writes there, also for missing znodes, in
// multis and in pipelines. It receives no events from the subtree.
func TestThePortEnforcesPolicies(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		member, stranger := cluster.connect(0), cluster.connect(0)
		member.ok(auth("pay:pw"))
		member.ok(multi(opMulti, create("/pay", 0), create("/pay/key", 0)))
		stranger.ok(opAddWatch, "/", 1)
		stranger.ok(watching(opGetChildren, "/pay"))
		cluster.write(znode.SetPolicyOp(znode.MustPath("/pay"), onlyFor(acl.DigestOf("pay", "pw"))))

		for _, request := range []encoded{
			get("/pay/key"), get("/pay/missing"), watching(opExists, "/pay/missing"), encode(opGetChildren, "/pay", false), encode(opGetACL, "/pay"),
			encode(opGetAllChildrenNumber, "/pay"), encode(opAddWatch, "/pay", 1), set("/pay/key", ""), del("/pay/key"), create("/pay/new", 0),
			create("/pay/", znode.EphemeralSequential), encode(opSetACL, "/pay", openACL, -1),
		} {
			stranger.expect(codeNoAuth, request)
		}
		stranger.wantBody(stranger.ok(opGetAllChildrenNumber, "/"), 4) // /pay and the system znodes
		stranger.wantBody(stranger.ok(multi(opMultiRead, get("/pay/key"))), failedItems(codeNoAuth))
		stranger.wantBody(stranger.ok(multi(opMulti, encode(opCheck, "/pay/missing", -1))), failedItems(codeNoAuth))
		stranger.send(set("/", ""), get("/pay/key"), encode(opExists, "/pay/missing", false), set("/", "")) // These reads join the batch.
		for _, result := range []code{codeOK, codeNoAuth, codeNoAuth, codeOK} {
			stranger.wantResponse(result)
		}
		stranger.ok(opSetWatches, int64(0), []string{"/pay/key", "/pay/missing"}, []string{"/pay/key"}, []string{"/pay"})
		member.ok(multi(opMulti, create("/pay/new", 0), set("/pay/key", "x"), del("/pay/key")))
		stranger.wantEvents("NodeDataChanged /", "NodeDataChanged /")
	})
}

// A digest login with a holt token as its password gives the client the user's identity and groups. Revoking the token
// closes the connection, and the resumed session has no access and cannot log in with that token.
func TestATokenWorksAsThePasswordUntilItIsRevoked(t *testing.T) {
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		admin, root := cluster.members[0].service, cluster.superuser()
		must(admin.SetUser(t.Context(), root, "solr", service.UserUpdate{Groups: []string{"search"}}))
		token := must(admin.CreateToken(t.Context(), root, "solr", "", 0))
		cluster.write(znode.SetPolicyOp(znode.MustPath("/solr"), onlyFor(acl.ID{Scheme: acl.Group, Name: "search"})))

		c := cluster.connect(1)
		c.expect(codeNoAuth, create("/solr", 0))
		c.ok(auth("solr:" + token.Secret))
		c.ok(opCreate, "/solr", "", creatorACL, 0)
		entry := encode(1, 31, "user", "solr")
		want(t, "ACL", string(c.ok(opGetACL, "/solr").Bytes(len(entry))), string(entry))
		c.ok(opAddWatch, "/solr", 1)

		c.silent.Store(true)
		must(admin.RevokeToken(t.Context(), root, "solr", token.Hash.ID()))
		c.wantClosed(time.Second)
		c = mustHandshake(t, cluster.dial(2), c)
		c.expect(codeNoAuth, get("/solr"))
		c.expect(codeAuthFailed, auth("solr:"+token.Secret))
	})
}

// The audit log records opened sessions, writes, denied requests and failed logins on the ZooKeeper port, with the
// client's address, but not successful reads. Neither it nor the server's log contains a password or znode data.
func TestWritesDenialsAndFailedLoginsAreAudited(t *testing.T) {
	var lines testutil.Buffer
	var log *audit.Log
	audited := setup{service: func(c *service.Config) {
		log = audit.New(audit.Config{Destination: &lines, Logger: c.Logger})
		c.Audit, c.Login.Users = log, plainUsers{"bob": "correct horse"}
	}}
	withCluster(t, audited, func(t *testing.T, cluster *testCluster) {
		defer log.Close()
		bob, stranger := cluster.connect(0), cluster.connect(0)
		bob.ok(auth("bob:correct horse"))
		bob.send(encode(opCreate, "/a", "private data", creatorACL, 0), get("/a"), set("/a", "private data"))
		time.Sleep(time.Second)
		stranger.expect(codeNoAuth, get("/a"))
		stranger.expect(codeNoAuth, set("/a", ""))
		stranger.expect(codeAuthFailed, auth("bob:wrong horse"))
		time.Sleep(time.Second)

		var got []string
		for line := range strings.Lines(lines.String()) {
			var r audit.Record
			want(t, "decoding a line", json.Unmarshal([]byte(line), &r), nil)
			want(t, "origin", r.Protocol+" "+r.Address.String(), "zookeeper 192.0.2.1")
			got = append(got, fmt.Sprint(r.User, " ", r.Op, r.Paths, " ", r.Result))
		}
		want(t, "records", strings.Join(got, ","),
			" open_session[] ok, open_session[] ok,bob create[/a] ok,bob set[/a] ok, read[/a] no_auth, set[/a] no_auth, login[] auth_failed")
		if text := lines.String() + cluster.log.String(); strings.Contains(text, "horse") || strings.Contains(text, "private") {
			t.Errorf("the logs contain a password (horse) or data (private), want neither:\n%s", text)
		}
	})
}

// A client certificate gives its connection an x509 identity, and the connection is closed when the certificate expires. A
// certificate from another CA is rejected. Without TLS, only ruok is served, unless Plaintext is set.
func TestThePortServesTLSAndAuthenticatesClientCertificates(t *testing.T) {
	var server *tls.Config
	secure := setup{server: func(c *Config) { c.TLS = func() *tls.Config { return server } }}
	withCluster(t, secure, func(t *testing.T, cluster *testCluster) {
		ca, roots := must(certs.NewAuthority("test", time.Hour)), x509.NewCertPool()
		caPEM, _, _ := ca.PEM()
		roots.AppendCertsFromPEM(caPEM)
		pair := func(cert, key []byte, err error) []tls.Certificate {
			return []tls.Certificate{must(tls.X509KeyPair(must(cert, err), key))}
		}
		server = &tls.Config{
			Certificates: pair(ca.IssueMember(certs.For{Name: "m", Hosts: []string{"member0"}, Life: time.Hour})),
			ClientAuth:   tls.VerifyClientCertIfGiven, ClientCAs: roots,
		}
		dial := func(own []tls.Certificate) *tls.Conn {
			return tls.Client(cluster.dial(0), &tls.Config{RootCAs: roots, ServerName: "member0", Certificates: own})
		}

		c := cluster.connectOver(dial(pair(ca.IssueClient(certs.For{Name: "bob", Life: 20 * time.Second}))))
		c.wantBody(c.ok(opWhoAmI), 2, "x509", "CN=bob", "ip", "192.0.2.1")
		c.ok(opAuth, 0, "x509", "")
		c.ok(opCreate, "/a", "", creatorACL, 0)
		anonymous := cluster.connectOver(dial(nil))
		anonymous.expect(codeNoAuth, get("/a"))
		anonymous.expect(codeAuthFailed, opAuth, 0, "x509", "")

		foreign := must(certs.NewAuthority("test", time.Hour))
		if handshake(t, dial(pair(foreign.IssueClient(certs.For{Name: "bob", Life: time.Hour}))), &client{}) != nil {
			t.Error("a certificate from another CA was accepted")
		}
		if handshake(t, cluster.dial(0), &client{}) != nil || cluster.word(0, "srvr") != "" {
			t.Error("a client without TLS was served")
		}
		want(t, "ruok without TLS", cluster.word(0, "ruok"), "imok")
		c.wantClosed(21 * time.Second) // The certificate expires.
	})
	optional := setup{server: func(c *Config) { c.TLS, c.Plaintext = func() *tls.Config { return server }, true }}
	withCluster(t, optional, func(t *testing.T, cluster *testCluster) { cluster.connect(0).ok(get("/")) })
}

package server

import (
	"strings"
	"testing"
	"time"

	"holt/internal/service"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// A client gives up a handshake with an isolated member and resumes its session on the leader. When the partition heals, the
// delayed handshake must not take the session away from the new connection.
func TestAnAbandonedHandshakeLeavesTheNewerConnectionAlone(t *testing.T) {
	s, nextLink := withLinks(threeMembers)
	withCluster(t, s, func(t *testing.T, cluster *testCluster) {
		leader, delayed := cluster.Leader(), cluster.Followers()[0]
		first := cluster.connect(leader)
		first.ok(create("/lock", znode.Ephemeral))
		first.conn.Close()
		nextLink()

		cluster.Isolate(delayed)
		attempt, attemptLink := cluster.dial(delayed), nextLink()
		attempt.Write(frame(0, first.lastZxid, 30_000, first.session, first.password, false))
		time.Sleep(100 * time.Millisecond)
		attempt.Close()
		attemptLink.change(func() { attemptLink.peerClosed = true })

		c := mustHandshake(t, cluster.dial(leader), first)
		cluster.Heal()
		time.Sleep(HandshakeTimeout)
		c.ok(set("/lock", "still held"))
	})
}

// Config.MaxSessionTimeout caps the timeout of new and resumed sessions on the ZooKeeper port, and appears in conf. A
// session that is opened through another protocol may have a longer timeout.
func TestMaxSessionTimeoutAppliesOnlyToTheZooKeeperPort(t *testing.T) {
	const limit = 40 * time.Second
	withCluster(t, setup{server: func(c *Config) { c.MaxSessionTimeout = limit }}, func(t *testing.T, cluster *testCluster) {
		want(t, "a timeout below the cap", cluster.connect(0).timeout, testTimeout)
		c := mustHandshake(t, cluster.dial(0), &client{timeout: time.Minute})
		want(t, "timeout of a new session", c.timeout, limit)
		c = mustHandshake(t, cluster.dial(0), &client{timeout: time.Hour, session: c.session, password: c.password})
		want(t, "timeout after a reconnect", c.timeout, limit)
		want(t, "conf shows the cap", strings.Contains(cluster.word(0, "conf"), "maxSessionTimeout=40000\n"), true)

		_, res, err := cluster.members[0].service.OpenSession(t.Context(), &service.Caller{}, "", "", time.Minute)
		want(t, "error of opening a session over another protocol", err, nil)
		want(t, "timeout over another protocol", res.Ops[0].Session.Timeout, time.Minute.Milliseconds())
	})
}

// Digest credentials with no colon or several, an empty part, a newline or invalid UTF-8 get the identities that
// ZooKeeper 3.8.0 derives. Another client gains access to their znodes with the same credentials, but not with
// different ones.
func TestUnusualDigestCredentialsGetTheSameIdentitiesAsInZooKeeper(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		for credentials, digest := range map[string]string{
			"nocolon":    "nocolon:Ra+cHr2ZoHvBjtNArFGNGlVie4g=",
			"":           ":2jmj7l5rSw0yVb/vlWAYkK/YBwk=",
			":pw":        ":krPDEYdCl854cFNT6IXnoMv+VVA=",
			"u:":         "u:IX23jg4I7W2/R//KoV8VL1UfuBM=",
			"a:b:c":      "a:cLzgnoJ6mP5qz3w+mwvPE2vDgu0=",
			"a\nb:x":     "a\nb:Ew+2DZW1L542vZL8nQEQrMQvLOs=",
			"\xff\xfe:x": "\ufffd\ufffd:sgm2wdkksskeePf9Lr02TkUKDiU=",
		} {
			owner, other := cluster.connect(0), cluster.connect(0)
			owner.ok(auth(credentials))
			user, _, _ := strings.Cut(digest, ":")
			owner.wantBody(owner.ok(opWhoAmI), 2, "digest", user, "ip", "192.0.2.1")
			path := owner.ok(opCreate, "/n", "", creatorACL, znode.PersistentSequential).Text()
			expected := encode(1, 31, "digest", digest)
			want(t, "ACL", string(owner.ok(opGetACL, path).Bytes(len(expected))), string(expected))
			other.ok(auth(credentials + "x"))
			other.expect(codeNoAuth, set(path, ""))
			other.ok(auth(credentials))
			other.ok(set(path, ""))
		}
	})
}

// If logins are required, digest credentials without a colon or a user name, or with a newline or invalid UTF-8, get
// AuthFailed.
func TestUnusualDigestLoginsDoNotBypassRequiredLogins(t *testing.T) {
	closed := setup{service: func(c *service.Config) { c.Login.RequireLogin = true }}
	withCluster(t, closed, func(t *testing.T, cluster *testCluster) {
		for _, credentials := range []string{"root", "", ":secret", "root\n:secret", "root:secret\xff"} {
			cluster.connect(0).expect(codeAuthFailed, auth(credentials))
		}
	})
}

// A client may call exists on the ancestors of a subtree whose policy grants it access, as Curator does before it creates a
// lock. The stat shows only the creation, no watch is set, and other reads and other paths are still denied.
func TestExistsSucceedsOnTheAncestorsOfAGrant(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		admin, c := cluster.connect(0), cluster.connect(0)
		admin.ok(auth("root:secret"))
		c.ok(auth("billing:pw"))
		billing := acl.DigestOf("billing", "pw")
		dropBox := must(acl.NewList([]acl.Entry{{ID: billing, Perms: acl.Create}}))
		for path, policy := range map[string]acl.List{
			"/": onlyFor(acl.DigestOf("ops", "pw")), "/teams/pay": onlyFor(billing), "/future/pay": onlyFor(billing), "/inbox": dropBox,
			"/other/search": onlyFor(acl.DigestOf("search", "pw")),
		} {
			cluster.write(znode.SetPolicyOp(znode.MustPath(path), policy))
		}
		admin.ok(opCreate, "/teams", "secret", creatorACL, 0)
		admin.ok(multi(opMulti, create("/teams/pay", 0), create("/teams/payroll", 0), create("/other", 0), create("/team", 0), create("/inbox", 0)))
		admin.ok(set("/teams", "changed"))

		got := c.ok(watching(opExists, "/teams")).stat()
		want(t, "stat", got, stat{Czxid: got.Czxid, Mzxid: got.Czxid, Pzxid: got.Czxid, Ctime: got.Ctime, Mtime: got.Ctime})
		c.ok(opExists, "/", false)
		c.ok(opExists, "/inbox", false)
		c.expect(codeNoNode, watching(opExists, "/future"))
		want(t, "watches", cluster.members[0].server.Stats().Watches, 0)
		for _, path := range []string{"/teams/payroll", "/teams/missing", "/team", "/other", "/other/search"} {
			c.expect(codeNoAuth, opExists, path, false)
		}
		for _, request := range []encoded{get("/teams"), encode(opGetChildren, "/teams", false), encode(opGetACL, "/teams")} {
			c.expect(codeNoAuth, request)
		}
		cluster.connect(0).expect(codeNoAuth, opExists, "/teams", false)

		c.send(create("/teams/pay/a", 0), encode(opExists, "/teams", false), create("/teams/pay/b", 0))
		for range 3 {
			c.wantResponse(codeOK)
		}
	})
}

// The ZooKeeper port refuses to create a name with a character above U+FFFF. If another protocol has created such a znode,
// clients can still read, change and delete it.
func TestNamesThatJavaCannotUseAreNotCreated(t *testing.T) {
	const name = "/launch-\U0001F680"
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		for _, mode := range []znode.Mode{znode.Persistent, znode.EphemeralSequential, znode.Container} {
			c.expect(codeBadArguments, create(name, mode))
		}
		c.wantBody(c.ok(multi(opMulti, create("/a", 0), create(name, 0))), failedItems(codeOK, codeBadArguments))
		c.ok(create("/\u2603", 0))

		cluster.write(znode.CreateOp(znode.MustPath(name), "from HTTP", znode.Persistent))
		want(t, "data", c.ok(get(name)).Text(), "from HTTP")
		c.ok(multi(opMulti, set(name, "x"), create(name+"/child", 0), del(name+"/child"), del(name)))
		c.expect(codeNoNode, get(name))
	})
}

// A check op in a multi fails with NoAuth if the caller may not read the znode, even if the same multi has created it.
func TestCheckNeedsTheReadPermission(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		owner, stranger := cluster.connect(0), cluster.connect(0)
		owner.ok(auth("owner:pw"))
		owner.ok(opCreate, "/private", "", creatorACL, 0)
		for _, version := range []int{anyVersion, 0, 7} {
			stranger.wantBody(stranger.ok(multi(opMulti, encode(opCheck, "/private", version))), failedItems(codeNoAuth))
			stranger.wantBody(stranger.ok(multi(opMulti, encode(opCheck, "/missing", version))), failedItems(codeNoNode))
		}
		owner.wantBody(owner.ok(multi(opMulti, encode(opCheck, "/private", anyVersion))), opCheck, false, codeOK, endOfItems)
		writeOnly := encode(opCreate, "/new", "", 1, 2, "world", "anyone", 0)
		checkNew := encode(opCheck, "/new", anyVersion)
		owner.wantBody(owner.ok(multi(opMulti, writeOnly, checkNew)), failedItems(codeOK, codeNoAuth))
		owner.wantBody(owner.ok(multi(opMulti, create("/new", 0), checkNew)), opCreate, false, codeOK, "/new", opCheck, false, codeOK, endOfItems)
		deleteNew := encode(opDelete, "/new", anyVersion)
		owner.wantBody(owner.ok(multi(opMulti, deleteNew, writeOnly, checkNew)), failedItems(codeOK, codeOK, codeNoAuth))
		owner.wantBody(owner.ok(multi(opMulti, deleteNew, create("/new", 0), deleteNew, checkNew)), failedItems(codeOK, codeOK, codeOK, codeNoNode))
	})
}

func TestChecksOfAZnodeCreatedInTheSameMultiDoNotCountTowardMaxReadBytes(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		const size = 500_000
		items := []encoded{encode(opCreate, "/large", strings.Repeat("x", size), openACL, znode.Persistent)}
		for range znode.MaxReadBytes/size + 1 {
			items = append(items, encode(opCheck, "/large", anyVersion))
		}
		c := cluster.connect(0)
		c.ok(multi(opMulti, items...))
		c.ok(opExists, "/large", false)
	})
}

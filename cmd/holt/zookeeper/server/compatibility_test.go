package server

import (
	"strings"
	"testing"
	"time"

	"holt/raftfsm/znode"
	"holt/sessions/service"
)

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

		c := handshake(t, cluster.dial(leader), first)
		cluster.Heal()
		time.Sleep(HandshakeTimeout)
		c.ok(set("/lock", "still held"))
	})
}

func TestTheSessionCapAppliesOnlyToThisPort(t *testing.T) {
	const limit = 40 * time.Second
	withCluster(t, setup{server: func(c *Config) { c.MaxSessionTimeout = limit }}, func(t *testing.T, cluster *testCluster) {
		want(t, "a timeout below the cap", cluster.connect(0).timeout, testTimeout)
		c := handshake(t, cluster.dial(0), &client{timeout: time.Minute})
		want(t, "timeout of a new session", c.timeout, limit)
		c = handshake(t, cluster.dial(0), &client{timeout: time.Hour, session: c.session, password: c.password})
		want(t, "timeout after a reconnect", c.timeout, limit)
		want(t, "conf shows the cap", strings.Contains(cluster.word(0, "conf"), "maxSessionTimeout=40000\n"), true)

		_, res, err := cluster.members[0].service.OpenSession(t.Context(), &service.Caller{}, "", "", time.Minute)
		want(t, "error", err, nil)
		want(t, "timeout over another protocol", res.Ops[0].Session.Timeout, time.Minute.Milliseconds())
	})
}

// The digests are those that ZooKeeper 3.8.0 derives.
func TestUnusualDigestLoginsProveZooKeepersIdentities(t *testing.T) {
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

func TestUnusualDigestLoginsAreNoWayAroundRequiredLogins(t *testing.T) {
	closed := setup{service: func(c *service.Config) { c.Login.RequireLogin = true }}
	withCluster(t, closed, func(t *testing.T, cluster *testCluster) {
		for _, credentials := range []string{"root", "", ":secret", "root\n:secret", "root:secret\xff"} {
			cluster.connect(0).expect(codeAuthFailed, auth(credentials))
		}
	})
}

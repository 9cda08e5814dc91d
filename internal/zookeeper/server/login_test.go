package server

import (
	"testing"
	"time"

	"holt/internal/service"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
)

// fencingDigest has the form of the random login that YARN's ResourceManager adds at each start.
const fencingDigest = "rm1.example:8032:5512093847561"

// After accounts have been created, a SASL client can still add a digest login with an unknown name, but an anonymous client
// cannot. Names of current, removed and built-in users are rejected, and creating an account with the digest's name closes
// the connection.
func TestAccountsDoNotLockOutASASLClientWithItsOwnDigest(t *testing.T) {
	withSASL(t, true, func(t *testing.T, cluster saslCluster) {
		admin, root := cluster.members[0].service, cluster.superuser()
		running := cluster.connectAs("kafka")
		running.ok(auth(fencingDigest))
		for _, name := range []string{"current", "removed"} {
			must(admin.SetUser(t.Context(), root, name, service.UserUpdate{}))
		}
		must(admin.RemoveUser(t.Context(), root, "removed"))
		time.Sleep(2 * service.RevocationInterval)
		running.ok(get("/"))
		cluster.connectAs("kafka").ok(auth(fencingDigest))

		cluster.connect(0).expect(codeAuthFailed, auth(fencingDigest))
		for _, name := range []string{"current", "removed", admin.Logins().Superuser(), login.MemberUser} {
			cluster.connectAs("kafka").expect(codeAuthFailed, auth(name+":guess"))
		}
		must(admin.SetUser(t.Context(), root, "rm1.example", service.UserUpdate{}))
		running.wantClosed(2 * service.RevocationInterval)
	})
}

// After a reconnect, a digest login with an unknown name is accepted, but grants access only once the session's user has
// logged in again. The Java client resends its logins in reverse order, and kazoo in any order.
func TestAResentDigestWaitsForTheLoginThatAllowedIt(t *testing.T) {
	for _, requireLogin := range []bool{false, true} {
		t.Logf("logins are required: %t", requireLogin)
		withCluster(t, new(editableUsers).setup(setup{}, requireLogin), func(t *testing.T, cluster *testCluster) {
			c := cluster.connect(0)
			c.ok(auth("ann:pw"))
			c.ok(auth(fencingDigest))
			c.ok(opCreate, "/fenced", "", 1, 31, "digest", acl.OldDigestOf("rm1.example", "8032:5512093847561").Name, 0)

			c = mustHandshake(t, cluster.dial(0), c)
			c.ok(auth(fencingDigest))
			if requireLogin {
				c.expect(codeLoginRequired, get("/fenced"))
			} else {
				c.expect(codeNoAuth, get("/fenced"))
			}
			want(t, "the session waits for a login", cluster.sessionOf(c).LoginDeadline != 0, true)

			c = mustHandshake(t, cluster.dial(0), c)
			c.ok(auth(fencingDigest))
			c.ok(auth("ann:pw"))
			c.ok(get("/fenced"))
			c.expect(codeAuthFailed, auth("bob:guess"))
		})
	}
}

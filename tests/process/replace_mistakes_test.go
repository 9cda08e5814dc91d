package process

import (
	"fmt"
	"maps"
	"net"
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

// If two servers start with HOLT_REPLACE for the same dead member, one becomes the voter. The other exits with status 2
// and creates no data directory.
func TestOnlyOneOfTwoReplacementsTakesTheName(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	c.Members[2].Kill()
	winner, loser := newReplacement(t, c.Members[2]).Start(), newReplacement(t, c.Members[2]).Start()
	harness.Eventually(t, harness.ReadyTime, "one replacement exits", func() bool { return winner.Ended() || loser.Ended() })
	if winner.Ended() {
		winner, loser = loser, winner
	}
	if status := loser.Exit(endTime); status != 2 || !loser.Log.Has("is still running at "+winner.URL) {
		t.Errorf("the losing replacement exited with status %d, want 2 and a message that names %s", status, winner.URL)
	}
	wantNoDataDirectory(t, loser)
	now := c.Of(c.Members[0], c.Members[1], winner.Ready())
	now.Votes(harness.SettleTime, winner)
	if known := now.Known("c"); known.RaftAddr != winner.RaftAddr {
		t.Errorf("the cluster lists member c as %+v, want the winning replacement's address %s", known, winner.RaftAddr)
	}
}

// A replaced member that restarts with its old data and addresses is not ready, and logs that it must be stopped. holt
// doctor reports that it has no leader, and suggests a command that shows the replacement. The replacement remains the
// voter, even after a restart with HOLT_REPLACE still set.
func TestAReplacedMemberThatRestartsDoesNotTakeItsNameBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	old := c.Members[2]
	awaitWrite(t, old, "/before")
	old.Kill()
	m := newReplacement(t, old).Start().Ready()
	now := c.Of(c.Members[0], c.Members[1], m)
	now.Votes(harness.SettleTime, m)

	old.Start().Listening()
	harness.Eventually(t, harness.ReadyTime, "the old member says that it must be stopped", func() bool { return old.Log.Has("has been replaced, stop it", m.RaftAddr) })
	if status := old.Status("/readyz"); status != 503 {
		t.Errorf("/readyz of the old member = %d, want 503", status)
	}
	o := newOnCall(t, old)
	f := o.awaitFinding(wire.Critical, "quorum", "c hears from no leader")
	o.awaitSuccess(o.advised(f, "holt cluster") + " --endpoints " + c.Members[0].URL + " | grep -F " + m.URL)
	restartGracefully(m) // HOLT_REPLACE is still set.
	awaitWrite(t, m, "/after")
	if known := now.Known("c"); known.RaftAddr != m.RaftAddr || !known.Voter {
		t.Errorf("after the old member returned, the cluster lists c as %+v, want a voter at the replacement's address %s", known, m.RaftAddr)
	}
}

func TestTwoDeadMembersOfFiveAreReplacedAtOnce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 5, nil).Start()
	awaitWrite(t, c.Members[0], "/before")
	leader, followers := c.Leader(), c.Followers()
	leader.Kill()
	followers[0].Kill()
	first, second := newReplacement(t, leader).Start(), newReplacement(t, followers[0]).Start()
	c.Of(followers[1], first.Ready(), second.Ready()).Votes(harness.SettleTime, first, second)

	followers[1].Kill()
	followers[2].Kill()
	awaitWrite(t, first, "/after") // This needs the votes of both replacements.
	restartGracefully(second)
	c.Of(followers[3], first, second).Equal()
	if status := second.Status("/v1/znodes/before"); status != 200 {
		t.Errorf("reading a write from before the replacements returned status %d, want 200", status)
	}
}

// Without a quorum, a replacement waits. It continues when one of the two members comes back.
func TestAReplacementWaitsWhileTwoOfThreeMembersAreDead(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	c.Members[1].Kill()
	c.Members[2].Kill()
	m := newReplacement(t, c.Members[2]).Start()
	harness.Eventually(t, harness.SettleTime, "the replacement waits for a leader", func() bool { return m.Log.Has("no leader responds") })
	wantNoDataDirectory(t, m)
	c.Members[1].Start()
	c.Of(c.Members[0], m.Ready()).Votes(harness.SettleTime, m)
}

// The cluster requires logins and authenticates peers by certificate. A replacement with a certificate from another CA
// is rejected, and one with a valid certificate becomes a voter.
func TestAMemberOfAClosedClusterWithTLSIsReplaced(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, dir := bin.NewCluster(t, 3, harness.Env{"HOLT_SUPER": rootDigest, "HOLT_REQUIRE_LOGIN": "true"}), t.TempDir()
	secure := func(m *harness.Member, dir string) *harness.Member {
		host, _, _ := net.SplitHostPort(m.HTTPAddr)
		certificates(t, dir, m.Name+"="+host)
		delete(m.Env, "HOLT_PEER_SECRET")
		cert, key := fmt.Sprintf("%s/%s.crt", dir, m.Name), fmt.Sprintf("%s/%s.key", dir, m.Name)
		m.URL, m.TLS = "https://"+m.HTTPAddr, clientTLSConfig(t, dir)
		maps.Copy(m.Env, harness.Env{
			"HOLT_TLS_CERT": cert, "HOLT_TLS_KEY": key, "HOLT_TLS_CLIENT_CA": dir + "/ca.crt", "HOLT_URL": m.URL,
			"HOLT_PEER_TLS_CERT": cert, "HOLT_PEER_TLS_KEY": key, "HOLT_PEER_TLS_CA": dir + "/ca.crt",
			"HOLT_CLUSTER": strings.ReplaceAll(m.Env["HOLT_CLUSTER"], "http://", "https://"),
		})
		return m
	}
	for _, m := range c.Members {
		secure(m, dir)
	}
	c.Start().Members[2].Kill()
	o := newOnCall(t, c.Members[0])
	o.env["HOLT_CA"] = dir + "/ca.crt"

	foreign := secure(newReplacement(t, c.Members[2]), t.TempDir()) // Its certificate is from another CA.
	foreign.Env["HOLT_CA"] = dir + "/ca.crt"
	foreign.Start()
	harness.Eventually(t, harness.SettleTime, "the cluster rejects the foreign certificate", func() bool { return foreign.Log.Has("peer certificate was not accepted") })
	wantNoDataDirectory(t, foreign)

	m := secure(newReplacement(t, c.Members[2]), dir).Start().Ready()
	o.awaitSuccess("holt cluster | grep -F " + m.URL + " | grep -E 'follower|leader'")
	c.Members[1].Kill()
	o.awaitSuccess("holt set /after yes")
}

// The new machine has the addresses of the dead member, but another name. It exits with status 2 without creating a data
// directory, and the dead member remains a voter.
func TestAReplacementWithAnUnknownNameIsRefused(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	dead := c.Members[2]
	dead.Kill()
	dead.Wipe()
	maps.Copy(dead.Env, harness.Env{"HOLT_REPLACE": "true", "HOLT_NAME": "d"})
	if status := dead.Start().Exit(harness.SettleTime); status != 2 || !dead.Log.Has(`has no member "d"`) {
		t.Errorf("a replacement named d exited with status %d, want 2 and a message that there is no such member", status)
	}
	wantNoDataDirectory(t, dead)
	if known := c.Known("c"); !known.Voter {
		t.Errorf("the dead member is now %+v, want it still listed as a voter", known)
	}
}

package zookeeper

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

// With --discover, holt session ls and show report the connection and watches of another member's ZooKeeper client.
// Without it, ls omits them. That member's metrics count the session, its watches and its exists request.
func TestOperatorsSeeSessionsAndWatches(t *testing.T) {
	t.Parallel()
	c := zktest.Start(t, bin, 3, nil)
	asked, connected := c.Members[0], c.Members[1]
	conn := zktest.Connect(t, roomyTimeout, zktest.Addr(connected))
	_, _, _, err := conn.ExistsW("/config")
	check(t, err)
	_, _, _, err = conn.ChildrenW("/")
	check(t, err)
	c.Equal()

	owner := fmt.Sprint("s", conn.SessionID())
	for pattern, args := range map[string][]string{
		`(?m)^` + owner + ` .*  ` + connected.Name + ` +2  127\.0\.0\.1 +zookeeper$`:                       {"ls", "-l", "--connections", "--discover"},
		`(?m)^` + owner + ` .*  - +-  from=127\.0\.0\.1$`:                                                  {"ls", "--connections"},
		`connection +127\.0\.0\.1:\d+ to ` + connected.Name + `\nwatch +children /\nwatch +data /config\n`: {"show", owner, "--discover"},
	} {
		args = append(append([]string{"session"}, args...), "--endpoints", asked.URL)
		out, err := bin.Command(t.Context(), args...).CombinedOutput()
		if err != nil || !regexp.MustCompile(pattern).Match(out) {
			t.Errorf("holt %q returned %v, want success and output that matches %s; it printed:\n%s", args, err, pattern, out)
		}
	}
	for metric, want := range map[string]float64{"holt_zookeeper_sessions": 1, "holt_zookeeper_watches": 2, `holt_zookeeper_requests_total{op="exists"}`: 1} {
		if got := connected.Metric(metric); got != want {
			t.Errorf("%s is %v, want %v", metric, got, want)
		}
	}
}

// A script that restarts the members one at a time waits for zk_synced_followers. The observer must not stand in for a voter.
func TestMntrCountsOnlyTheFollowersThatAreAlive(t *testing.T) {
	t.Parallel()
	c := zktest.Start(t, bin, 3, nil)
	c.NewJoiner(bin, "observer", harness.Env{"HOLT_VOTER": "false"}).Start().Ready()
	await := func(followers int, voters ...*harness.Member) {
		t.Helper()
		want := regexp.MustCompile(fmt.Sprintf(`(?s)zk_synced_followers\t%d\n.*zk_synced_observers\t1\n`, followers))
		harness.Eventually(t, zktest.Patience, "the leader's mntr matches "+want.String(), func() bool {
			return slices.ContainsFunc(voters, func(m *harness.Member) bool { return want.MatchString(zktest.Word(zktest.Addr(m), "mntr")) })
		})
	}
	voters := c.Members[:3]
	await(2, voters...)
	voters[0].Kill()
	await(1, voters[1:]...)
	voters[0].Start()
	await(2, voters...)
}

package zookeeper

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

const (
	// kazooSuiteTime limits a run of kazoo's test suite.
	kazooSuiteTime = 20 * time.Minute
	// minKazooTests guards against a run that selects only a part of the suite.
	minKazooTests = 220
)

// testKazooSuite runs the tests in Debian's kazoo package. testdata/holt_cluster.py is the pytest plugin that points them
// at the cluster, and lists those that do not apply.
func testKazooSuite(t *testing.T, c *zktest.Cluster) {
	tests := filepath.Join(requireKazoo(t), "tests")
	requireFile(t, "/usr/lib/python3/dist-packages/pytest", "python3-pytest")
	addrs := ""
	for _, m := range c.Members {
		addrs += zktest.Addr(m) + " "
	}
	pytest := c.Run("pytest", []string{"PYTHONPATH=" + testdata(""), "PYTHONDONTWRITEBYTECODE=1", "HOLT_MEMBERS=" + addrs},
		python, "-u", "-m", "pytest", "-p", "holt_cluster", "-p", "no:cacheprovider", "--capture=no", "--quiet", "--tb=short", "--show-capture=no",
		"--disable-warnings", "-rfEs", tests)

	// Some tests stop and start a member. The plugin prints such a request and waits for a line of input.
	harness.Eventually(t, kazooSuiteTime, "pytest exits", func() bool {
		for i, m := range c.Members {
			if stop := fmt.Sprintf("<stop member %d>", i); pytest.Printed(stop) {
				pytest.Expect(stop)
				m.Kill()
				pytest.Send("done")
			}
			if start := fmt.Sprintf("<start member %d>", i); pytest.Printed(start) {
				pytest.Expect(start)
				zktest.AwaitServing(t, m.Start())
				pytest.Send("done")
			}
		}
		return pytest.Ended()
	})
	summary := regexp.MustCompile(`(\d+) passed.*`).FindStringSubmatch(pytest.Log.String())
	if status := pytest.Exit(zktest.Patience); status != 0 || summary == nil {
		t.Fatalf("pytest exited with status %d, want 0 and a summary of the passed tests", status)
	}
	t.Log(summary[0])
	if passed, _ := strconv.Atoi(summary[1]); passed < minKazooTests {
		t.Errorf("%d of kazoo's tests passed, want at least %d", passed, minKazooTests)
	}
}

package zookeeper

import (
	"fmt"
	"testing"

	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// checkCountersInADocument lets a program count below a document, and gives every key the type of its value after each step.
func checkCountersInADocument(t *testing.T, start func(*zktest.Cluster) *zktest.Program) {
	c, cli := startWithSuperuser(t, 1, nil)
	dir := t.TempDir()
	cli.run(0, "apply", "/app", writeFile(t, dir, "app.yaml", "limit: 5\n"))
	program := start(c)
	for count := 100; count <= 300; count += 100 { // The bytes of 200 are not UTF-8 in Curator's encoding, unlike those of 100.
		program.Ask("count", fmt.Sprintf("counted %d %d\n", count, count))
		cli.run(0, "apply", "/app", writeFile(t, dir, "live.yaml", cli.run(0, "export", "/app", "--format", "yaml")), "--declare")
	}
	cli.run(7, "set", "/app/limit", "many")
}

func TestKazoosCountersWorkInsideADocument(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	requireKazoo(t)
	checkCountersInADocument(t, func(c *zktest.Cluster) *zktest.Program {
		return c.Run("kazoo", nil, python, "-u", testdata("kazoo_counters.py"), c.ConnectString())
	})
}

func TestCuratorsCountersWorkInsideADocument(t *testing.T) {
	tier.Long(t)
	checkCountersInADocument(t, func(c *zktest.Cluster) *zktest.Program {
		return c.Run("Curator", []string{"JDK_JAVA_OPTIONS=" + javaFlags + " -Dorg.slf4j.simpleLogger.defaultLogLevel=warn"},
			"java", "-cp", curatorClassPath(t), testdata("Counters.java"), c.ConnectString())
	})
}

package zookeeper

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// The Java example in docs/guides/java.md waits for a lock that an HTTP client holds. It then wins an election, prints a
// changed configuration value, registers a service and exits with status 0.
func TestExampleOfTheJavaPage(t *testing.T) {
	tier.Long(t)
	page, err := os.ReadFile(filepath.Join(bin.Root, "docs", "guides", "java.md"))
	check(t, err)
	_, code, _ := strings.Cut(string(page), "\n```java\n")
	code, _, _ = strings.Cut(code, "\n```")
	var jars []string
	for _, name := range []string{"curator-recipes", "curator-framework", "curator-client", "zookeeper", "guava", "slf4j-api"} {
		jars = append(jars, requireFile(t, "/usr/share/java/"+name+".jar", "libcurator-recipes-java"))
	}
	c := zktest.Start(t, bin, 3, nil)
	ctx, http := t.Context(), c.Client(0)
	session, err := http.OpenSession(ctx, roomyTimeout)
	check(t, err)
	defer session.Leave()
	lock, err := session.Mutex("/locks/printer").Lock(ctx)
	check(t, err)

	source := writeFile(t, t.TempDir(), "Example.java", code)
	program := c.Run("Example.java", []string{"JDK_JAVA_OPTIONS=" + javaFlags}, "java", "-cp", strings.Join(jars, ":"), source, c.ConnectString())
	program.Await("the example waits for the lock", func() bool {
		queue, err := http.Stat(ctx, "/locks/printer", client.Linearizable)
		return err == nil && queue.Stat.NumChildren == 2
	})
	if program.Printed("printing") {
		t.Error("the example acquired a lock that another client holds")
	}
	check(t, lock.Unlock(ctx))
	program.Expect("leading")
	for leader, err := range http.Leaders(ctx, "/scheduler") {
		if err != nil || string(leader.Data) != "10.0.0.1:80" {
			t.Errorf("Leaders() = %q, %v, want 10.0.0.1:80", leader.Data, err)
		}
		break
	}
	_, err = http.Put(ctx, "/config", []byte("blue"), client.Any())
	check(t, err)
	program.Expect("config blue")
	program.Await("the example is registered", func() bool {
		_, err := http.Stat(ctx, "/services/api/host-1", client.Linearizable)
		return err == nil
	})
	program.Send("")
	if status := program.Exit(harness.SettleTime); status != 0 {
		t.Errorf("the example exited with status %d, want 0", status)
	}
}

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/raftfsm/znode"
)

// import --exact replaces the tree and the sessions with those of a ZooKeeper data directory. It changes nothing in a
// dry run, with invalid flags, without --replace for a nonempty tree, or without --allow-missing for a znode that holt
// cannot store.
func TestExactImportChangesNothingUntilItsBlockersAreResolved(t *testing.T) {
	s := serve(t)
	dir := filepath.Join("testdata", "zookeeper-exact") // /holt, 30 other znodes and the ephemeral /lock
	exact := func(exit int, flags ...string) string {
		t.Helper()
		out, stderr := mustExit(t, exit, "", append([]string{"import", "/", "--exact", "--from-zookeeper", dir}, flags...)...)
		return out + stderr
	}
	config := filepath.Join(t.TempDir(), "zoo.cfg") // as copied from a server
	if err := os.WriteFile(config, []byte("clientPort=2181\ndataDir="+filepath.ToSlash(config)+".missing"), 0o600); err != nil {
		t.Fatal(err)
	}
	before := s.State().Zxid
	for _, step := range []struct{ printed, want string }{
		{exact(cli.ExitLeftOut, "--dry-run"), "blocker: the cluster's tree is not empty"},
		{exact(cli.ExitLeftOut, "--replace"), `blocker: holt cannot store 1 znode, and would leave out any descendants too: "/holt"`},
		{exact(cli.ExitDone, "--replace", "--allow-missing", "--dry-run"), "warning: only one server was read"},
		{exact(cli.ExitRefused, "--allow-missing"), "--replace discards its znodes"},
		{exact(cli.ExitUsage, "--log-dir", dir, "--log-dir", dir), "once for each --from-zookeeper"},
		{exact(cli.ExitLeftOut, "--dry-run", "--log-dir", dir, "--from-zookeeper", config), "setting: clientPort"},
		{exact(cli.ExitLeftOut, "--dry-run"), "warning: the member that responded has no ZooKeeper port"},
		{exact(cli.ExitUsage, "--idempotency-key", "k"), "no idempotency key"},
	} {
		if !strings.Contains(step.printed, step.want) {
			t.Errorf("the import printed %q, want %q", step.printed, step.want)
		}
	}
	mustExit(t, cli.ExitUsage, "", "import", "/app", "--exact", "--from-zookeeper", dir)
	mustExit(t, cli.ExitUsage, "", "import", "/", "--exact")
	if s.State().Zxid != before {
		t.Fatalf("after the blocked imports and dry runs, the zxid is %d, want it unchanged at %d", s.State().Zxid, before)
	}

	out := exact(cli.ExitDone, "--replace", "--allow-missing", "--json")
	state := s.State()
	if !strings.HasPrefix(out, fmt.Sprintf(`{"zxid":%d,`, state.Zxid)) || !strings.Contains(out, `"sessions":1,"ephemerals":1,`) ||
		!strings.Contains(out, "has no ZooKeeper port") {
		t.Errorf("the import printed %s, want zxid %d, 1 session, 1 ephemeral and a warning about the port", out, state.Zxid)
	}
	if lock := state.Tree.Get(znode.MustPath("/lock")); dataAt(s, "/app") != "(none)" || lock == nil || state.Sessions.Get(lock.Owner()) == nil {
		t.Errorf("after the import, /app = %q and /lock = %+v, want no /app, and /lock owned by a live session", dataAt(s, "/app"), lock)
	}
}

func TestADryRunFromZooKeeperListsTwentyZnodesAsTextAndAllAsJSON(t *testing.T) {
	serve(t)
	args := []string{"import", "/new", "--from-zookeeper", filepath.Join("testdata", "zookeeper-exact"), "--dry-run"}
	if out, _ := mustExit(t, cli.ExitDone, "", args...); strings.Count(out, "+ /new") != 20 || !strings.Contains(out, "and 12 more") {
		t.Errorf("the dry run printed:\n%s\nwant 20 znodes and a count of the other 12", out)
	}
	if out, _ := mustExit(t, cli.ExitDone, "", append(args, "--json")...); strings.Count(out, "\n") != 32 {
		t.Errorf("the dry run with --json printed:\n%s\nwant all 32 lines", out)
	}
}

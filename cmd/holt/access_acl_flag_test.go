//go:build !windows

package main

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/processtest"
)

// loopbackOnly is an ACL that the test's own client passes.
const loopbackOnly = "ip:127.0.0.1:cdrwa"

// expectOutput runs a command line without quoting and checks its exit status and a part of its output.
func expectOutput(t *testing.T, exit int, want, line string) {
	t.Helper()
	if got, out, err := holt(t.Context(), "", strings.Fields(line)...); got != exit || !strings.Contains(out+err, want) {
		t.Errorf("holt %s: status %d and %q, want status %d and %q", line, got, out+err, exit, want)
	}
}

// protectedZnodes fails the test if a znode in the subtree is open, and returns the size of the subtree.
func protectedZnodes(t *testing.T, s *clienttest.Server, path string) (count int) {
	t.Helper()
	for n := range s.State().Tree.Subtree(znode.MustPath(path)) {
		count++
		if n.ACL().IsOpen() {
			t.Errorf("%s has the open ACL, want a restricted one", n.Path())
		}
	}
	return count
}

// --acl applies to the znodes and parents that create, set, queue put and barrier raise create. The flag can be
// repeated, and an empty or invalid ACL is a usage error.
func TestACLFlagProtectsNewZnodes(t *testing.T) {
	s := serve(t)
	for _, line := range []string{"create /t/a/b x --parents", "set /t/c/d x --parents", "queue put /t/q x", "barrier raise /t/b"} {
		expectOutput(t, 0, "", line+" --acl "+loopbackOnly)
	}
	if n := protectedZnodes(t, s, "/t"); n != 8 {
		t.Errorf("%d znodes were created, want 8", n)
	}
	expectOutput(t, 0, "", "create /two --acl "+loopbackOnly+" --acl x509:CN=a,O=b:r,world:anyone:r")
	expectOutput(t, 0, "x509:CN=a,O=b:r\nworld:anyone:r\n", "acl get /two")
	expectOutput(t, cli.ExitUsage, "empty", "create /bad --acl=")
	expectOutput(t, cli.ExitUsage, "--acl", "create /bad --acl nonsense")
}

// The subcommands that run a program, such as lock and elect, leave none of their znodes open if --acl is given.
func TestACLFlagProtectsTheZnodesOfRunningCommands(t *testing.T) {
	s := serve(t)
	expectOutput(t, 0, "", "queue put /queue x --acl "+loopbackOnly)
	for path, c := range map[string]struct {
		line   string
		znodes int
	}{
		"/lock": {"lock /lock", 2}, "/elect": {"elect /elect", 2}, "/register": {"register /register/a", 2},
		"/once": {"once /once --every 1h", 2}, "/barrier": {"barrier together /barrier 1", 3}, "/queue": {"queue take /queue", 3},
	} {
		p := startSubcommand(t, s, false, append(strings.Fields(c.line), "--acl", loopbackOnly, "--", "sleep", "60")...)
		processtest.Eventually(t, "the znodes of "+c.line, func() bool {
			return s.State().Tree.Get(znode.MustPath(path)) != nil && protectedZnodes(t, s, path) == c.znodes
		})
		p.Signal(syscall.SIGTERM)
		p.Exit()
	}
}

// set --acl replaces both the data and the ACL of an existing znode, or neither if --version does not match.
func TestSetWithACLProtectsAnExistingZnode(t *testing.T) {
	s := serve(t)
	expectOutput(t, 0, "", "set /app/x secret --acl "+loopbackOnly+",x509:CN=a,O=b:r")
	expectOutput(t, 0, "x509:CN=a,O=b:r\n", "acl get /app/x")
	expectOutput(t, cli.ExitPrecondition, "", "set /app secret --version 7 --acl "+loopbackOnly)
	if dataAt(s, "/app/x") != "secret" || dataAt(s, "/app") != "one" || !s.State().Tree.Get(znode.MustPath("/app")).ACL().IsOpen() {
		t.Errorf("/app/x = %q, and /app = %q with the ACL %v, want secret, and one with the open ACL",
			dataAt(s, "/app/x"), dataAt(s, "/app"), s.State().Tree.Get(znode.MustPath("/app")).ACL())
	}
}

// acl set --recursive updates more znodes than fit in one transaction, and reports those that the caller may not change
// or read. With --migrate-digests, it turns digest entries into user entries.
func TestRecursiveACLSetUpdatesAWholeSubtree(t *testing.T) {
	s := serve(t)
	for i := range 256 { // more than fit in one transaction
		s.Apply(znode.CreateOp(znode.MustPath(fmt.Sprint("/app/x/", i)), "", znode.Persistent))
	}
	expectOutput(t, 0, "", "acl set /app/x/7 world:anyone:r")
	expectOutput(t, 7, "258 changed, 1 failed", "acl set /app --recursive "+loopbackOnly)
	protectedZnodes(t, s, "/app")

	expectOutput(t, 0, "", "acl set /app/y "+loopbackOnly+" digest:"+acl.DigestOf("ann", "x").Name+":rw")
	expectOutput(t, 0, "1 changed, 0 failed", "acl set /app -R --migrate-digests")
	expectOutput(t, 0, "\nuser:ann:rw\n", "acl get /app/y")
	expectOutput(t, cli.ExitUsage, "", "acl set /app -R")

	expectOutput(t, 0, "", "acl set /app/y world:anyone:a")
	expectOutput(t, 7, "lack read permission on 1", "acl set /app -R --migrate-digests")
}

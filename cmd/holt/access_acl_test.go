package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// acl set accepts the format that acl get prints, and auth stands for the user given with --user. A caller without read
// permission is refused by get and diff, and gets a partial export. export and import carry ACLs, diff compares them,
// and --no-acls omits them. The login can also come from the environment. A malformed ACL or an incomplete login is a
// usage error.
func TestACLsOnTheCommandLine(t *testing.T) {
	serve(t)
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("secret\r\nmore\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(exit int, want string, args ...string) {
		t.Helper()
		if got, out, err := holt(t.Context(), "", args...); got != exit || !strings.Contains(out+err, want) {
			t.Errorf("holt %s: exit status %d, %s%s; want %d and %q", strings.Join(args, " "), got, out, err, exit, want)
		}
	}
	bob := []string{"--user", "bob", "--password-file", file}
	as := func(args ...string) []string { return append(args, bob...) }
	run(0, "world:anyone:cdrwa\n", "acl", "get", "/app")
	run(2, "auth stands for", "acl", "set", "/app", "auth::cdrwa")
	run(0, "digest:bob:huAluaVu3uER", as("acl", "set", "/app", "auth::cdrwa")...)
	run(7, "no_auth", "get", "/app", "--json")
	run(0, "one", as("get", "/app")...)
	export := filepath.Join(t.TempDir(), "export")
	run(10, "you lack read permission on 1 of its znodes", "export", "/", "-o", export)
	run(2, "you lack read permission on 1 of its znodes", "diff", "/", "@"+export)
	run(10, `"left_out":1`, "export", "/", "-o", export, "--json")
	run(0, "znodes of /", as("export", "/", "-o", export)...)
	run(0, "4 created", as("import", "/copy", "--dry-run", "-i", export)...)
	run(0, "4 created", as("import", "/copy", "-i", export)...)
	run(7, "no_auth", "get", "/copy/app", "--json")
	run(0, "", as("diff", "/app", "/copy/app")...)
	run(0, "world:anyone:ra\n", as("acl", "set", "/copy/app", "world:anyone:ra", "auth::a")...)
	run(1, "~ /copy/app (acl)", as("diff", "/app", "/copy/app")...)
	run(0, "", as("diff", "/app", "/copy/app", "--no-acls")...)
	run(0, "= /copy/app (acl)", as("import", "/copy", "--dry-run", "-i", export)...)
	run(0, "~ /copy/app (acl)", as("import", "/copy", "--dry-run", "--replace", "-i", export)...)
	run(0, "1 updated, 3 unchanged", as("import", "/copy", "--replace", "-i", export)...)
	run(0, "world:anyone:r\n", as("acl", "set", "/copy/app", "auth::cdrwa", "world:anyone:r")...)
	run(10, "cannot be imported", "export", "/copy/app", "-o", export)
	run(2, "the hash of bob:x is missing", as("import", "/more", "-i", export)...)
	run(0, "znodes of /", "export", "/copy/app", "--no-acls", "-o", export)
	run(0, "3 created", as("import", "/more", "-i", export)...)
	run(2, "scheme:id:perms", "acl", "set", "/app", "everybody")
	run(2, "--password-file", "get", "/app", "--user", "bob")
	run(2, "no such file", "get", "/app", "--user", "bob", "--password-file", "/no/such/file")
	run(2, "--user", "get", "/app", "--password-file", file)
	t.Setenv("HOLT_USER", "bob")
	t.Setenv("HOLT_PASSWORD_FILE", file)
	run(0, "one", "get", "/app")
	run(0, "world:anyone:r\n", "acl", "set", "/app", "world:anyone:r", "ip:10.0.0.0/8:w")
}

// If no superuser is configured, a denied administrative subcommand names the cause and advises setting HOLT_SUPER
// instead of logging in. An ordinary write that an ACL denies still advises --user.
func TestADenialWithoutASuperuserSaysHowToConfigureOne(t *testing.T) {
	serve(t)
	mustExit(t, cli.ExitDone, "", "create", "/motd", "hello", "--acl", "world:anyone:r")
	for command, cause := range map[string]string{
		"snapshot save -":                "a znode has an ACL",
		"session kill s1":                "a znode has an ACL",
		"cluster transfer":               "a znode has an ACL",
		"quota rm /app":                  "a znode has an ACL",
		"policy set /app world:anyone:r": "the first policy",
		"user ls":                        "the accounts",
		"token ls ann":                   "the accounts",
	} {
		exit, _, message := holt(t.Context(), "", strings.Fields(command)...)
		if exit != cli.ExitRefused || !strings.Contains(message, cause) || !strings.Contains(message, "set HOLT_SUPER") {
			t.Errorf("holt %s exited with %d and printed %q, want a refusal with %q and the advice to set HOLT_SUPER", command, exit, message, cause)
		}
		if strings.Contains(message, "--user") || strings.Contains(message, "group") {
			t.Errorf("holt %s printed %q, want no advice to use a login that cannot exist", command, message)
		}
	}
	if _, _, message := holt(t.Context(), "", "set", "/motd", "new"); !strings.Contains(message, "--user") {
		t.Errorf("a write that an ACL denies printed %q, want the advice to log in", message)
	}
}

func TestAPrintedACLMeansTheSameToSet(t *testing.T) {
	serve(t)
	for _, id := range []string{"sso:a,b:c", "sso:x:r,world:anyone", "sso:x:r world:anyone", "sso:a\u200db"} {
		mustExit(t, 0, "", "acl", "set", "/app/x", fmt.Sprintf("group:%q:r", id), "ip:127.0.0.1:cdrwa")
		printed, _ := mustExit(t, 0, "", "acl", "get", "/app/x")
		mustExit(t, 0, "", append([]string{"acl", "set", "/app/y"}, strings.Fields(printed)...)...)
		out, _ := mustExit(t, 0, "", "acl", "get", "/app/y", "--json")
		var got wire.ACL
		if err := json.Unmarshal([]byte(out), &got); err != nil || len(got.ACL) != 2 || got.ACL[0].ID != id {
			t.Errorf("acl set read %q as %s, want the group %q and one address", printed, out, id)
		}
	}
}

// longACL returns an ACL with n entries that admits the tests.
func longACL(n int) string {
	entries := []string{"ip:127.0.0.1:cdrwa"}
	for i := 1; i < n; i++ {
		entries = append(entries, fmt.Sprintf("ip:10.0.%d.%d:r", i/256, i%256))
	}
	return strings.Join(entries, ",")
}

// The ACLs of these 101 znodes have more JSON values than one transaction may have.
func TestLongACLsAreSetCopiedAndMovedInBatches(t *testing.T) {
	tier.Slow(t)
	addChildren(serve(t), "/long", 100, "v")
	expectRun(t, 0, "101 changed", "acl set -R /long "+longACL(700))
	expectRun(t, 0, "", "cp /long /copy")
	expectRun(t, 0, "", "mv /copy /moved")
	expectRun(t, 0, "", "diff /long /moved")
	expectRun(t, cli.ExitRefused, "does not fit in one transaction", "cp --atomic /long /atomic")
}

// Each of these ACLs has 60 KB, so together they exceed the bytes of a transaction, but not those of a request.
func TestLargeACLsAreSetInBatches(t *testing.T) {
	tier.Slow(t)
	addChildren(serve(t), "/large", 100, "v")
	entries := "ip:127.0.0.1:cdrwa"
	for i := range 300 {
		entries += fmt.Sprintf(",x509:CN=%0200d:r", i)
	}
	expectRun(t, 0, "101 changed", "acl set -R /large "+entries)
}

// After the subcommand has listed the queue, an item appears and a claim is replaced. Both get the former ACL.
func TestARecursiveChangeReachesTheItemsThatAppearMeanwhile(t *testing.T) {
	for _, newACL := range []string{"auth::cdrwa", "user:heir:cdrwa"} {
		s := serve(t)
		ann := loginFlags(t, "ann")
		expectRun(t, 0, "", "queue put /jobs first --acl auth::cdrwa,user:removed:r,world:anyone:cd"+ann)
		item := znode.CreateSequentialOp(znode.Prefix(znode.MustPath("/jobs/item-")), "late", znode.PersistentSequential)
		claim := znode.CreateOp(znode.MustPath("/jobs/item-0000000000/taken"), "", znode.Persistent)
		item.ItemACL, claim.ItemACL = true, true
		s.Apply(claim)
		beforeTxn(s, 1, func() { s.Apply(item, znode.DeleteOp(claim.Path), claim) })
		expectRun(t, 0, "4 changed, 0 failed", "acl set --recursive /jobs "+newACL+ann)
		state, _ := s.Node.State()
		for n := range state.Tree.Subtree(znode.MustPath("/jobs")) {
			if strings.Contains(n.ACL().Encoded(), "removed") {
				t.Errorf("after a change to %s, %s still has its former ACL", newACL, n.Path())
			}
		}
	}
}

func TestAnACLIsRefusedAtAnOpenLockWithItsRemedy(t *testing.T) {
	serve(t)
	ann := " --acl auth::cdrwa" + loginFlags(t, "ann")
	expectRun(t, 0, "", "lock /l -- true")
	for _, line := range []string{"lock /l" + ann + " -- true", "queue put /l job" + ann, "barrier raise /l" + ann, "once /l --every 1h" + ann + " -- true"} {
		exit, _, message := holt(t.Context(), "", strings.Fields(line)...)
		if exit == 0 || !strings.Contains(message, "'holt acl set'") || strings.Contains(message, "--limit") || strings.Contains(message, "another path") {
			t.Errorf("holt %s: exit status %d, %q; want a refusal whose only remedy is holt acl set", line, exit, message)
		}
	}
	expectRun(t, 0, "", "create /made")
	expectRun(t, 0, "", "barrier raise /made"+ann)
	expectRun(t, 0, "", "once /made --every 1h"+ann+" -- true")
}

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/internal/base/textfile/textfiletest"
	"holt/internal/service/login"
	"holt/internal/zookeeper/migrate"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// backupWithAccess writes a backup in which /app has the given ACL and, unless it is "", the given policy.
func backupWithAccess(t *testing.T, aclText, policyText string) string {
	t.Helper()
	list := func(text string) acl.List {
		entries, _ := acl.Parse(text) // NewList rejects the empty result of an error.
		l, err := acl.NewList(entries)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	app := znode.MustPath("/app")
	ops := []znode.Op{znode.CreateOp(app, "", znode.Persistent), znode.SetACLOp(app, list(aclText))}
	if policyText != "" {
		ops = append(ops, znode.SetPolicyOp(app, list(policyText)))
	}
	m := znode.NewMachine()
	m.SetRules(znode.Version9Rules)
	super, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	for _, op := range ops {
		if r := m.Apply(&znode.Txn{Ops: []znode.Op{op}, Who: super}); r.Code != znode.OK {
			t.Fatalf("applying %+v: %v", op, r.Code)
		}
	}
	var encoded strings.Builder
	if err := m.State().Encode(&encoded); err != nil {
		t.Fatal(err)
	}
	return encoded.String()
}

// export --to-zookeeper drops the access rules that ZooKeeper cannot represent. It is refused if that would drop a
// policy or all entries of an ACL, and exits with status 10 if it drops only some entries. With --force it succeeds.
// The report lists the dropped rules in each case.
func TestExportToZookeeperRefusesToOpenAccess(t *testing.T) {
	for _, c := range []struct {
		name, acl, policy string
		exit              int
		listed            string
	}{
		{"nothing lost", "world:anyone:r", "", cli.ExitDone, "wrote 2 znodes"},
		{"a policy", "world:anyone:cdrwa", "group:pay:cdrwa", cli.ExitRefused, "opens access (1):\n  /app: group:pay:cdrwa\n"},
		{"all entries", "user:ann:cdrwa", "", cli.ExitRefused, "has access (1):\n  /app: user:ann:cdrwa\n"},
		{"some entries", "user:ann:cdrwa,world:anyone:r", "", cli.ExitLeftOut, "in ZooKeeper (1):\n  /app: user:ann:cdrwa\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			backup, dir := backupWithAccess(t, c.acl, c.policy), filepath.Join(t.TempDir(), "data")
			_, report := mustExit(t, c.exit, backup, "export", "--from-snapshot", "-", "--to-zookeeper", dir)
			if !strings.Contains(report, c.listed) {
				t.Errorf("the report lacks %q:\n%s", c.listed, report)
			}
			if _, err := os.Stat(dir); (err == nil) == (c.exit == cli.ExitRefused) {
				t.Errorf("after status %d, Stat(%s) = %v; want the directory to exist unless the export was refused", c.exit, dir, err)
			}
			_, report = mustExit(t, cli.ExitDone, backup, "export", "--from-snapshot", "-", "--to-zookeeper", t.TempDir(), "--force")
			if !strings.Contains(report, c.listed) || !strings.HasPrefix(report, "wrote ") {
				t.Errorf("the forced export printed\n%s\nwant a report that starts with \"wrote\" and contains %q", report, c.listed)
			}
		})
	}
}

// Without the password of ann, the export would be refused.
func TestExportToZookeeperReadsPasswordsInCommonEncodings(t *testing.T) {
	backup := backupWithAccess(t, "user:ann:cdrwa", "")
	for name, contents := range textfiletest.Forms("# users\nann:secret\n") {
		t.Run(name, func(t *testing.T) {
			passwords := textfiletest.Write(t, contents)
			mustExit(t, cli.ExitDone, backup, "export", "--from-snapshot", "-", "--to-zookeeper", t.TempDir(), "--passwords", passwords)
		})
	}
}

func TestExportToZookeeperReportsAsJSON(t *testing.T) {
	s := serveAllModes(t)
	_, text := mustExit(t, cli.ExitDone, "", "export", "--to-zookeeper", t.TempDir(), "--json")
	var r migrate.ExportReport
	if err := json.Unmarshal([]byte(text), &r); err != nil || strings.Contains(text, "null") {
		t.Fatalf("the report is %s (%v), want valid JSON without null", text, err)
	}
	if r.Zxid != uint64(s.State().Zxid) || r.Znodes != 7 || r.Sessions != 1 || r.Ephemerals != 1 || r.Properties[0].Name != "zookeeper.extendedTypesEnabled" {
		t.Errorf("the report is %s, want zxid %d, 7 znodes, 1 session, 1 ephemeral and extendedTypesEnabled", text, s.State().Zxid)
	}
}

// export --to-zookeeper rejects invalid or conflicting flags, a directory that already holds an export, and a truncated
// backup, and creates no directory.
func TestExportToZookeeperRejectsBadInput(t *testing.T) {
	serve(t)
	dir, used := filepath.Join(t.TempDir(), "data"), t.TempDir()
	mustExit(t, cli.ExitDone, "", "export", "--to-zookeeper", used)
	for _, args := range [][]string{
		{"--to-zookeeper="}, {"--to-zookeeper=-"}, {"--to-zookeeper", used}, {"--to-zookeeper", used, "--force"}, {"--force"}, {"--passwords", "file"},
		{"--to-zookeeper", dir, "/app"}, {"--to-zookeeper", dir, "--no-acls"}, {"--to-zookeeper", dir, "--no-data"}, {"--to-zookeeper", dir, "--depth=1"},
		{"--to-zookeeper", dir, "--at=1"}, {"--to-zookeeper", dir, "-o", "file"}, {"--to-zookeeper", dir, "--from-snapshot="},
		{"--to-zookeeper", dir, "--passwords="},
	} {
		mustExit(t, cli.ExitUsage, "", append([]string{"export"}, args...)...)
	}
	backup := backupWithAccess(t, "world:anyone:r", "")
	mustExit(t, cli.ExitFailed, backup[:len(backup)-1], "export", "--to-zookeeper", dir, "--from-snapshot", "-")
	if _, err := os.Stat(dir); err == nil {
		t.Errorf("after the rejected exports, %s exists, want no directory", dir)
	}
}

// After a znode is rewritten with the same data, holt diff reports a difference only with --stats. That flag rejects an
// export whose lines have no stat.
func TestDiffComparesStatsOnRequest(t *testing.T) {
	s := serve(t)
	before, _ := mustExit(t, cli.ExitDone, "", "export", "/app")
	mustExit(t, cli.ExitDone, before, "diff", "-", "/app", "--stats")
	s.Apply(znode.SetOp(znode.MustPath("/app/x"), "é"))
	mustExit(t, cli.ExitDone, before, "diff", "-", "/app")
	if out, _ := mustExit(t, cli.ExitFailed, before, "diff", "-", "/app", "--stats"); out != "~ /app/x (version, mzxid, mtime)\n" {
		t.Errorf("holt diff --stats printed %q, want a change of the version, mzxid and mtime of /app/x", out)
	}
	if _, message := mustExit(t, cli.ExitUsage, `{"path":"/app","mode":"persistent","data":""}`, "diff", "-", "/app", "--stats"); !strings.Contains(message, "no stat") {
		t.Errorf("a line without a stat gives %q, want an error about the missing stat", message)
	}
}

// holt diff reports a usage error for an invalid zk:// URL, incomplete ZooKeeper login flags, or --stats with --at. The
// error does not repeat a password from the URL.
func TestDiffRejectsBadZookeeperArguments(t *testing.T) {
	serve(t)
	for args, want := range map[string]string{
		"/ zk://":                          "names no server",
		"/ zk://host/app":                  "is not host:port",
		"/ zk://ann:hunter2@host/app":      "cannot contain a login",
		"/ / --zookeeper-user ann":         "requires a side",
		"/ / --zookeeper-password-file pw": "requires --zookeeper-user",
		"/ --at 1 --stats":                 "cannot be combined",
	} {
		_, message := mustExit(t, cli.ExitUsage, "", strings.Fields("diff "+args)...)
		if !strings.Contains(message, want) || strings.Contains(message, "hunter2") {
			t.Errorf("holt diff %s printed %q, want %q and no password", args, message, want)
		}
	}
}

// ZooKeeper's data directory cannot require a login, so the way back would open a cluster that has no ACLs at all.
func TestExportToZookeeperNeedsForceToDropARequiredLogin(t *testing.T) {
	for _, required := range []bool{true, false} {
		_, file := accountServer(t, func(cfg *login.Config) { cfg.RequireLogin = required })
		t.Setenv("HOLT_USER", "root")
		t.Setenv("HOLT_PASSWORD_FILE", file("root"))
		dir := filepath.Join(t.TempDir(), "zookeeper")
		args := []string{"export", "/", "--to-zookeeper", dir}
		if required {
			_, stderr := mustExit(t, cli.ExitRefused, "", args...)
			if _, err := os.Stat(dir); err == nil || !strings.Contains(stderr, "HOLT_REQUIRE_LOGIN") {
				t.Errorf("the export printed %q and Stat() = %v, want a refusal that names the setting, and no directory", stderr, err)
			}
			args = append(args, "--force")
		}
		mustExit(t, cli.ExitDone, "", args...)
	}
}

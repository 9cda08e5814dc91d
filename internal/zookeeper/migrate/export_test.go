package migrate

import (
	"context"
	"errors"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	guard "holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

var exportTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// exportOf applies ops to an empty state as the superuser, and prepares its export.
func exportOf(t *testing.T, passwords Passwords, ops ...znode.Op) *Export {
	t.Helper()
	m := znode.NewMachine()
	m.SetRules(znode.Version9Rules)
	m.Advance(exportTime.UnixMilli(), 1)
	super, err := guard.NewWho(guard.ID{Scheme: guard.Super})
	if err != nil {
		t.Fatal(err)
	}
	for _, op := range ops {
		if r := m.Apply(&znode.Txn{Ops: []znode.Op{op}, Who: super}); r.Code != znode.OK {
			t.Fatalf("applying %+v: %v", op, r.Code)
		}
	}
	e, err := NewExport(m.State(), ExportOptions{Now: exportTime, Passwords: passwords})
	if err != nil {
		t.Fatalf("NewExport() = %v, want nil", err)
	}
	return e
}

// readExport writes an export and reads its snapshot.
func readExport(t *testing.T, e *Export) *tree {
	t.Helper()
	dir := t.TempDir()
	if err := e.Write(t.Context(), dir, io.Discard); err != nil {
		t.Fatalf("writing the export failed: %v, want it to succeed", err)
	}
	snapshots, err := listFiles(dir, snapshotName())
	if err != nil || len(snapshots) != 1 || snapshots[0].zxid != e.Report.ZooKeeperZxid {
		t.Fatalf("the snapshots are %v (%v), want one at %#x", snapshots, err, e.Report.ZooKeeperZxid)
	}
	read, err := readSnapshotFile(t.Context(), snapshots[0].path)
	if err != nil {
		t.Fatalf("reading the exported snapshot failed: %v, want it to be valid", err)
	}
	return read
}

func parseList(t *testing.T, text string) guard.List {
	t.Helper()
	entries, err := guard.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	l, err := guard.NewList(entries)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func createEmpty(path string) znode.Op {
	return znode.CreateOp(znode.MustPath(path), "", znode.Persistent)
}

// An export keeps the ACL entries that ZooKeeper supports, converts users with known passwords to digests, and drops other
// users and groups. Its report counts the znodes that lose some or all access, names the required ZooKeeper properties, and
// shows no hash.
func TestExportConvertsACLsWithoutGrantingMore(t *testing.T) {
	sha256 := "digest:" + guard.DigestOf("ann", "secret").Name + ":r"
	sha1 := "digest:" + guard.OldDigestOf("ann", "secret").Name + ":r"
	otherSHA1 := "digest:" + guard.OldDigestOf("cy", "x").Name + ":w"
	const noAccess = "world:anyone:"
	for _, c := range []struct {
		name, acl, rootACL string
		passwords          Passwords
		want               string
		locked, narrowed   int64
		property           string
	}{
		{name: "supported", acl: "ip:10.0.0.0/8:r,x509:CN=a:w," + sha1, want: "ip:10.0.0.0/8:r,x509:CN=a:w," + sha1},
		{name: "sasl", acl: "sasl:kafka:cdrwa", want: "sasl:kafka:cdrwa", property: "zookeeper.authProvider.sasl"},
		{name: "closed on purpose", acl: noAccess, want: noAccess},
		{name: "some accounts", acl: "group:pay:cdrwa,world:anyone:r", want: "world:anyone:r", narrowed: 1},
		{name: "only accounts", acl: "user:ann:r,group:pay:cdrwa", want: noAccess, locked: 1},
		{name: "the rest grants nothing", acl: "user:ann:r,ip:10.0.0.1:", want: "ip:10.0.0.1:", locked: 1},
		{name: "a known user", acl: "user:ann:r," + sha256, passwords: Passwords{"ann": {"secret"}}, want: sha1},
		{name: "a group with a user's name", acl: "group:ann:r", passwords: Passwords{"ann": {"secret"}}, want: noAccess, locked: 1},
		{name: "an issuer with a user's name", acl: "user:ann:bob:r", passwords: Passwords{"ann": {"secret"}}, want: noAccess, locked: 1},
		{name: "SHA-256 only", acl: sha256, want: sha256, property: "zookeeper.DigestAuthenticationProvider.digestAlg"},
		{name: "both hashes in a tree", acl: sha256, rootACL: otherSHA1, want: sha256, locked: 1},
		{name: "a wrong password", acl: sha256 + "," + otherSHA1, passwords: Passwords{"ann": {"wrong"}}, want: sha256 + "," + otherSHA1, narrowed: 1},
		{name: "one of two passwords", acl: sha256, rootACL: otherSHA1, passwords: Passwords{"ann": {"old", "secret"}}, want: sha1},
	} {
		t.Run(c.name, func(t *testing.T) {
			ops := []znode.Op{createEmpty("/a"), znode.SetACLOp(znode.MustPath("/a"), parseList(t, c.acl))}
			if c.rootACL != "" {
				ops = append(ops, znode.SetACLOp(znode.Root, parseList(t, c.rootACL)))
			}
			e := exportOf(t, c.passwords, ops...)
			var entries, properties []string
			for _, id := range readExport(t, e).find("/a").acl.ids {
				entries = append(entries, id.scheme+":"+id.id+":"+guard.Perms(id.perms).String())
			}
			if got := strings.Join(entries, ","); got != c.want {
				t.Errorf("the ACL is %s, want %s", got, c.want)
			}
			r := e.Report
			for _, p := range r.Properties {
				properties = append(properties, p.Name)
			}
			if r.Locked.Count != c.locked || r.Narrowed.Count != c.narrowed || strings.Join(properties, " ") != c.property {
				t.Errorf("the report is %+v, want %d locked, %d narrowed and the property %q", r, c.locked, c.narrowed, c.property)
			}
			if listed := strings.Join(slices.Concat(r.Locked.First, r.Narrowed.First), " "); strings.Contains(listed, "=") {
				t.Errorf("the report shows a password hash: %s", listed)
			}
		})
	}
}

// ZooKeeper has no subtree policies, so the export's report lists a policy that restricts access, and the export must
// be forced. A policy that grants everyone all permissions is not listed.
func TestExportListsOnlyThePoliciesThatRestrictAccess(t *testing.T) {
	r := exportOf(t, nil, znode.SetPolicyOp(znode.MustPath("/open"), parseList(t, "user:ann:r,world:anyone:cdrwa")),
		znode.SetPolicyOp(znode.MustPath("/read-only"), parseList(t, "world:anyone:r"))).Report
	if want := []string{"/read-only: world:anyone:r"}; !slices.Equal(r.Policies.First, want) || !r.NeedsForce() {
		t.Errorf("the policies are %q and NeedsForce() = %t, want %q and true", r.Policies.First, r.NeedsForce(), want)
	}
}

// An export writes ordinary quotas below /zookeeper/quota. It reports as lost those on the root, below another quota,
// in /zookeeper, and on names that ZooKeeper reserves or rejects.
func TestExportSelectsTheQuotasThatZooKeeperSupports(t *testing.T) {
	var ops []znode.Op
	for _, path := range []string{"/", "/a", "/a-b/c", "/a-b/d", "/a/b/nested", "/b/zookeeper_limits2", "/zookeeper/x", "/😀"} {
		ops = append(ops, znode.SetQuotaOp(znode.MustPath(path), znode.QuotaLimits{Count: 5, Bytes: znode.Unlimited}))
	}
	e := exportOf(t, nil, ops...)
	read := readExport(t, e)
	for _, path := range []string{"/a", "/a-b/c", "/a-b/d"} {
		if n := read.find(quotaPath + path + "/" + limitName); n == nil || string(n.data) != "count=5,bytes=-1" {
			t.Errorf("the limits of %s are %+v, want count=5,bytes=-1", path, n)
		}
	}
	if r := e.Report; r.Quotas.Count != 5 || !r.Lossy() || len(r.Properties) != 0 {
		t.Errorf("the report is %+v and Lossy() = %t, want 5 dropped quotas, no property and true", r, r.Lossy())
	}
}

// A sequence counter that does not fit in 31 bits is exported as MaxInt32 and reported as a loss. A smaller one is
// unchanged.
func TestExportReportsACounterThatZooKeeperCannotContinue(t *testing.T) {
	e := exportOf(t, nil, createEmpty("/fits"), znode.RaiseOp(znode.MustPath("/fits"), math.MaxInt32-1),
		createEmpty("/beyond"), znode.RaiseOp(znode.MustPath("/beyond"), 1<<32+5))
	read := readExport(t, e)
	if fits, beyond := read.find("/fits").created, read.find("/beyond").created; fits != math.MaxInt32-1 || beyond != math.MaxInt32 {
		t.Errorf("the counters are %d and %d, want %d and %d", fits, beyond, math.MaxInt32-1, math.MaxInt32)
	}
	if r := e.Report; r.Counters.Count != 1 || !strings.HasPrefix(r.Counters.First[0], "/beyond: ") || !r.Lossy() {
		t.Errorf("the report is %+v and Lossy() = %t, want only the counter of /beyond and true", r, r.Lossy())
	}
}

// The export of a day-old state starts a new ZooKeeper epoch above any zxid that the cluster could have issued during that
// day.
func TestExportOfAnOldBackupExceedsTheZxidsIssuedSince(t *testing.T) {
	for _, zxid := range []znode.Zxid{1, 1<<32 - 1, znode.ClockZxid(exportTime.UnixMilli()), znode.MaxLiftedZxid, znode.MaxRestoredZxid} {
		s := exportOf(t, nil, createEmpty("/a")).state.Lift(zxid)
		e, err := NewExport(s, ExportOptions{Now: exportTime.Add(24 * time.Hour)})
		if err != nil {
			t.Fatalf("at zxid %#x, NewExport() = %v, want nil", zxid, err)
		}
		issued := uint64(zxid) + 24*3600*1e6 // a million transactions per second
		if got := e.Report.ZooKeeperZxid; got <= issued || got > math.MaxInt64 || uint32(got) != 0 {
			t.Errorf("the export of zxid %#x starts at %#x, want the start of a valid epoch above %#x", zxid, got, issued)
		}
	}
}

// A cancelled Write leaves the target directory as it was, and a successful one creates a private version-2 directory
// in it. Write rejects a target that already contains an export, is a file, or is itself named version-2.
func TestExportLeavesNoFilesIfCanceledAndRejectsUnsuitableTargets(t *testing.T) {
	e := exportOf(t, nil, znode.CreateOp(znode.MustPath("/a"), strings.Repeat("x", 2*lineBuffer), znode.Persistent))
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "myid"), []byte("1"), 0o600); err != nil {
		t.Fatal(err)
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := e.Write(cancelled, dir, io.Discard); !errors.Is(err, context.Canceled) {
		t.Errorf("an interrupted Write() = %v, want %v", err, context.Canceled)
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("an interrupted export left %v, want only myid", files)
	}
	if err := errors.Join(os.Mkdir(filepath.Join(dir, versionDir), 0o755), e.Write(t.Context(), dir, io.Discard)); err != nil {
		t.Fatalf("writing beside myid and into an empty %s: %v", versionDir, err)
	}
	if info, err := os.Stat(filepath.Join(dir, versionDir)); err != nil {
		t.Errorf("after the export, Stat(%s) = %v, want the directory to exist", versionDir, err)
	} else if info.Mode().Perm() != 0o700 {
		t.Errorf("the exported directory has the mode %#o, want 0700", info.Mode().Perm())
	}
	for _, target := range []string{dir, filepath.Join(dir, "myid"), filepath.Join(t.TempDir(), versionDir)} {
		if err := e.Write(t.Context(), target, io.Discard); err == nil {
			t.Errorf("Write(%s) succeeded, want an error", target)
		}
	}
}

// ParsePasswords reads lines of the form user:password, and allows several for one user. The error for a malformed line has
// the line number but not the password.
func TestParsePasswords(t *testing.T) {
	got, err := ParsePasswords("\ufeff# comment\r\nann:a: b\r\n\n  bob:#1\rann:second")
	if want := (Passwords{"ann": {"a: b", "second"}, "bob": {"#1"}}); err != nil || !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("ParsePasswords() = %q, %v, want %q", got, err, want)
	}
	for _, line := range []string{"hunter2", "ann:", ":hunter2", "ann :hunter2", "ann: hunter2", "ann:hunter2 ", "a\x00n:hunter2"} {
		if _, err := ParsePasswords("bob:x\n" + line); err == nil || !strings.Contains(err.Error(), "line 2") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("ParsePasswords(%q) = %v, want an error for line 2 that omits the password", line, err)
		}
	}
}

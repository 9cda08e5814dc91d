package migrate

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/znode"
)

// put writes a file into the version-2 subdirectory of a data directory, and returns its path.
func put(t testing.TB, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, versionDir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func root(created int32) snapshotZnode {
	return snapshotZnode{path: "", acl: openACLNumber, created: created}
}

func openZnode(path, data string, zxid int64) snapshotZnode {
	return snapshotZnode{path: path, data: data, acl: openACLNumber, zxid: zxid}
}

// outline summarizes each line as path=data/N, where N is the number of children ever created.
func (m *readResult) outline() (out []string) {
	for _, p := range m.order {
		l := m.lines[p]
		out = append(out, fmt.Sprintf("%s=%s/%d", p, l.Data, l.Created))
	}
	return out
}

// Replaying a log over a snapshot must give the tree that ZooKeeper would have after a restart with those files.
func TestLogReplayMatchesZooKeeper(t *testing.T) {
	const s1, s2 = 0x1001, 0x1002
	rootOnly := snapshotOf(nil, root(0))
	tests := map[string]struct {
		snapshot string
		log      []string
		want     []string
	}{
		"transactions before the snapshot are skipped": {
			rootOnly, []string{txnOf(s1, 4, txnCreate, createBody("/old", "", false, 1)), txnOf(s1, 5, txnCreate, createBody("/old2", "", false, 2)),
				txnOf(s1, 6, txnCreate, createBody("/new", "", false, 3))},
			[]string{"/=/3", "/new=/0"}},
		"a create that is already in the snapshot updates only the counter": {
			snapshotOf(nil, root(0), openZnode("/a", "newer", 7)),
			[]string{txnOf(s1, 6, txnCreate, createBody("/a", "first", false, 4))},
			[]string{"/=/4", "/a=newer/0"}},
		"a znode and its child are recreated during the snapshot": {
			snapshotOf(nil, root(3), snapshotZnode{"/a", "second", openACLNumber, 8, 1, 0}, openZnode("/a/x", "", 9)),
			[]string{
				txnOf(s1, 6, txnCreate, createBody("/a", "first", false, 2)),
				txnOf(s1, 7, txnDelete, text("/a")),
				txnOf(s1, 8, txnCreate, createBody("/a", "second", false, 3)),
				txnOf(s1, 9, txnCreate, createBody("/a/x", "", false, 1)),
			},
			[]string{"/=/3", "/a=second/1", "/a/x=/0"}},
		"changes below a parent that the snapshot lacks are ignored": {
			rootOnly, []string{
				txnOf(s1, 6, txnCreate, createBody("/gone/x", "", false, 1)),
				txnOf(s1, 7, txnSetData, text("/gone/x")+text("d")+num(int32(1))),
				txnOf(s1, 8, txnDelete, text("/gone/x")),
			},
			[]string{"/=/0"}},
		"a successful multi, a failed multi and an error": {
			rootOnly, []string{
				txnOf(s1, 6, txnMulti, multiBody(opOf(txnCreate, createBody("/m", "1", false, 1)), opOf(txnCheck, text("/m")+num(int32(0))),
					opOf(txnSetData, text("/m")+text("2")+num(int32(1))), opOf(txnCreate, createBody("/m/a", "", false, 1)), opOf(txnDelete, text("/m/a")))),
				txnOf(s1, 7, txnMulti, multiBody(opOf(txnError, num(int32(0))), opOf(txnError, num(int32(-103))), opOf(txnDelete, text("/m")))),
				txnOf(s1, 8, txnError, num(int32(-101))),
			},
			[]string{"/=/1", "/m=2/1"}},
		"closing a session deletes the ephemerals that its transaction lists": {
			rootOnly, []string{
				txnOf(s1, 6, txnCreateSession, num(int32(1000))),
				txnOf(s1, 7, txnCreate, createBody("/e1", "", true, 1)),
				txnOf(s2, 8, txnCreate, createBody("/e2", "", true, 2)),
				txnOf(s1, 9, txnCloseSession, num(int32(1))+text("/e1")+strings.Repeat("d", digestBytes)),
			},
			[]string{"/=/2", "/e2=/0"}},
		"closing a session without a list deletes its ephemerals in the tree": {
			snapshotOf([]int64{s1}, root(1), snapshotZnode{"/e0", "", openACLNumber, 4, 0, s1}),
			[]string{
				txnOf(s1, 6, txnCreate, createBody("/e1", "", true, 2)),
				txnOf(s1, 7, txnCloseSession, ""),
			},
			[]string{"/=/2"}},
		"a create in the old format without a counter": {
			rootOnly, []string{txnOf(s1, 6, txnCreate, text("/v0")+text("d")+openACLs+num(false))},
			[]string{"/=/1", "/v0=d/0"}},
		"a tree digest follows a transaction": {
			rootOnly, []string{txnOf(s1, 6, txnCreate, createBody("/a", "", false, 1)+num(int32(2))+num(int64(99)))},
			[]string{"/=/1", "/a=/0"}},
		"the zxid counter restarts in a new epoch": {
			rootOnly, []string{txnOf(s1, 6, txnCreate, createBody("/a", "", false, 1)), txnOf(s1, 1<<32+1, txnCreate, createBody("/b", "", false, 2))},
			[]string{"/=/2", "/a=/0", "/b=/0"}},
		"an ACL that the snapshot lacks comes from the log": {
			snapshotOf(nil, root(1), snapshotZnode{"/a", "", 9, 6, 0, 0}), []string{txnOf(s1, 6, txnCreate, createBody("/a", "", false, 1))},
			[]string{"/=/1", "/a=/0"}},
		"the last ACL that was set applies": {
			snapshotOf(nil, root(1), snapshotZnode{"/a", "", 1, 5, 0, 0}), []string{txnOf(s1, 6, txnSetACL, text("/a")+openACLs+num(int32(1)))},
			[]string{"/=/1", "/a=/0"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			put(t, dir, "snapshot.5", tt.snapshot)
			put(t, dir, "log.4", logOf(tt.log...))
			m := readAll(t, dir, Options{})
			if got := m.outline(); !slices.Equal(got, tt.want) {
				t.Errorf("the tree is %q, want %q", got, tt.want)
			}
			for path, got := range m.acls {
				if got != openACL && m.lines[path].Mode != "ephemeral" { // Read omits the ACLs of ephemeral znodes.
					t.Errorf("the ACL of %s is %q, want %q", path, got, openACL)
				}
			}
		})
	}
}

// Read keeps world, digest, ip and x509 ACL entries. An entry that holt cannot represent is an error, unless NarrowACLs
// removes the entry or DropACLs removes all ACLs. The report counts the affected znodes.
func TestACLsAreImported(t *testing.T) {
	set := func(zxid int64, path string, ids ...identity) string {
		body := text(path) + num(int32(len(ids)))
		for _, i := range ids {
			body += num(i.perms) + text(i.scheme) + text(i.id)
		}
		return txnOf(1, zxid, txnSetACL, body+num(int32(1)))
	}
	dir := t.TempDir()
	put(t, dir, "snapshot.5", snapshotOf(nil, root(3), snapshotZnode{"/a", "", 1, 5, 0, 0}, openZnode("/b", "", 5), openZnode("/c", "", 5)))
	const bob = "bob:D/InIHSb7yEEbrWz8b9l71RjZJU="
	supported := set(6, "/b", identity{31, "digest", bob}, identity{1, "ip", "10.1.2.3/8"}, identity{2, "x509", "CN=ann,O=b"})
	want := map[string]string{"/": openACL, "/a": "world:anyone:r", "/b": "digest:" + bob + ":cdrwa,ip:10.0.0.0/8:r,x509:CN=ann,O=b:w", "/c": openACL}
	put(t, dir, "log.6", logOf(supported))
	if m := readAll(t, dir, Options{}); !maps.Equal(m.acls, want) || m.report.LeftOut() {
		t.Errorf("the ACLs are %q (omissions: %t), want %q and no omissions", m.acls, m.report.LeftOut(), want)
	}
	for narrowed, ids := range map[string][]identity{
		"world:anyone:r": {{31, "plugin", "ann@EXAMPLE"}, {1, "world", "anyone"}}, "world:anyone:": {{31, "digest", "ann:x"}},
	} {
		put(t, dir, "log.6", logOf(supported, set(7, "/c", ids...)))
		var refused *ACLError
		if _, err := tryReadAll(t, dir, Options{}); !errors.As(err, &refused) || refused.Path != "/c" || refused.Count != 1 {
			t.Errorf("with the ACL %v, Read() = %v, want an ACLError for only /c", ids, err)
		}
		want["/c"] = narrowed
		if m := readAll(t, dir, Options{NarrowACLs: true}); !maps.Equal(m.acls, want) || m.report.ACLsNarrowed != 1 || !m.report.LeftOut() {
			t.Errorf("with NarrowACLs, the ACLs are %q and the report is %+v, want %q with one reported as narrowed", m.acls, m.report, want)
		}
		if m := readAll(t, dir, Options{DropACLs: true}); m.acls["/b"] != "" || m.report.ACLsDropped != 3 {
			t.Errorf("with DropACLs, the ACLs are %q with %d dropped, want none on /b and 3 dropped", m.acls, m.report.ACLsDropped)
		}
	}
}

// Read fails for a data directory whose snapshot or transaction log is truncated, corrupted or malformed, or whose log
// has a gap in its zxids.
func TestDamagedFilesAreErrors(t *testing.T) {
	good := snapshotOf([]int64{1}, root(1), openZnode("/a", "data", 3))
	create := txnOf(1, 6, txnCreate, createBody("/b", "", false, 2))
	head := logMagic + num(int32(2)) + num(int64(0))
	tests := map[string]struct{ snapshot, log string }{
		"an empty snapshot":              {"", ""},
		"a snapshot cut off":             {good[:len(good)-20], ""},
		"a snapshot without an end":      {good[:len(good)-13], ""},
		"a corrupted snapshot":           {strings.Replace(good, "data", "dbta", 1), ""},
		"another format":                 {withChecksum(snapshotMagic + num(int32(3))), ""},
		"no root":                        {snapshotOf(nil), ""},
		"a znode without a parent":       {snapshotOf(nil, root(0), openZnode("/a/b", "", 1)), ""},
		"a znode without a name":         {snapshotOf(nil, root(0), openZnode("//", "", 1)), ""},
		"an oversized length":            {snapshotMagic + num(int32(2)) + num(int64(0)) + num([]int32{0, 0}) + num(int32(1<<31-1)), ""},
		"a negative length":              {snapshotMagic + num(int32(2)) + num(int64(0)) + num([]int32{0, 0}) + num(int32(-7)), ""},
		"gzip cut off":                   {gzipped(good)[:40], ""},
		"a log as a snapshot":            {logOf(create), ""},
		"a corrupted log":                {good, strings.Replace(logOf(create), "/b", "/c", 1)},
		"a log of another kind":          {good, strings.Replace(logOf(create), logMagic, "nope", 1)},
		"an oversized transaction":       {good, head + num(int64(0)) + num(int32(1<<31-1))},
		"a type that is not known":       {good, logOf(txnOf(1, 6, 99, ""))},
		"a multi in a multi":             {good, logOf(txnOf(1, 6, txnMulti, multiBody(opOf(txnMulti, multiBody()))))},
		"a multi that is cut off":        {good, logOf(txnOf(1, 6, txnMulti, num(int32(2))+num(int32(1))+num(int32(1<<30))))},
		"a transaction cut off":          {good, logOf(txnOf(1, 6, txnCreate, text("/x")))},
		"a transaction is missing":       {good, logOf(create, txnOf(1, 8, txnDelete, text("/b")))},
		"a gap at the start of an epoch": {good, logOf(create, txnOf(1, 1<<32+2, txnDelete, text("/b")))},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			put(t, dir, "snapshot.5", tt.snapshot)
			if tt.log != "" {
				put(t, dir, "log.6", tt.log)
			}
			if m, err := tryReadAll(t, dir, Options{}); err == nil {
				t.Errorf("the damaged files were read as %q, want an error", m.outline())
			}
		})
	}
}

// A log can end in a partial transaction if the server was killed, or if the file was copied while it ran.
func TestAPartialTransactionAtTheEndOfALogIsIgnored(t *testing.T) {
	complete := strings.TrimRight(logOf(txnOf(1, 6, txnCreate, createBody("/a", "", false, 1)), txnOf(1, 7, txnCreate, createBody("/b", "", false, 2))), "\x00")
	cut := len(strings.TrimRight(logOf(txnOf(1, 6, txnCreate, createBody("/a", "", false, 1))), "\x00"))
	for end := cut + 1; end < len(complete); end++ {
		for _, filled := range []string{"", strings.Repeat("\x00", 500)} {
			dir := t.TempDir()
			put(t, dir, "snapshot.5", snapshotOf(nil, root(0)))
			put(t, dir, "log.6", complete[:end]+filled)
			m := readAll(t, dir, Options{})
			if got := m.outline(); !slices.Equal(got, []string{"/=/1", "/a=/0"}) || m.report.Zxid != 6 {
				t.Fatalf("with the log cut at byte %d and followed by %d zeros, the tree is %q at zxid %d, want only / and /a at zxid 6",
					end, len(filled), got, m.report.Zxid)
			}
		}
	}
}

func gzipped(s string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write([]byte(s)); err != nil {
		panic(err)
	}
	if err := z.Close(); err != nil {
		panic(err)
	}
	return b.String()
}

// Read accepts a gzip snapshot, and fails with ErrSnappy for an invalid snappy one. In a data directory, it skips the
// invalid snapshot with a note, and uses the previous one and the log.
func TestGzipSnapshotsAreReadAndInvalidSnappyOnesRejected(t *testing.T) {
	dir := t.TempDir()
	good := snapshotOf(nil, root(1), openZnode("/a", "data", 3))
	m := readAll(t, put(t, dir, "snapshot.5.gz", gzipped(good)), Options{})
	if got := m.outline(); !slices.Equal(got, []string{"/=/1", "/a=data/0"}) || m.report.Zxid != 5 {
		t.Errorf("the tree is %q at %d, want / and /a at zxid 5", got, m.report.Zxid)
	}
	if _, err := tryReadAll(t, put(t, dir, "snapshot.6.snappy", string(snappyMagic)+good), Options{}); !errors.Is(err, ErrSnappy) {
		t.Errorf("reading an invalid snappy snapshot: %v, want ErrSnappy", err)
	}
	// In a data directory, that snapshot is skipped, because the previous one and the log contain everything.
	put(t, dir, "log.6", logOf(txnOf(1, 6, txnCreate, createBody("/b", "", false, 2))))
	m = readAll(t, dir, Options{})
	if got := m.outline(); !slices.Equal(got, []string{"/=/2", "/a=data/0", "/b=/0"}) || !m.hasNote("snappy") {
		t.Errorf("the tree is %q, the notes %q; want /, /a and /b, and a note about snappy", got, m.report.Notes)
	}
}

// When Read gets a single snapshot file, its report notes if the snapshot contains changes after the zxid in its name.
// If the name has no zxid, the report notes that and uses the highest zxid in the tree.
func TestASnapshotWithoutLogsGetsNotesOnItsLimitations(t *testing.T) {
	dir := t.TempDir()
	m := readAll(t, put(t, dir, "snapshot.5", snapshotOf(nil, root(1), openZnode("/a", "", 7))), Options{})
	if m.report.Zxid != 5 || !m.hasNote("while the tree was changing") {
		t.Errorf("zxid %d, notes %q; want 5 and a note that the tree was changing", m.report.Zxid, m.report.Notes)
	}
	m = readAll(t, put(t, dir, "backup", snapshotOf(nil, root(1), openZnode("/a", "", 7))), Options{})
	if m.report.Zxid != 7 || !m.hasNote("no zxid") {
		t.Errorf("zxid %d, notes %q; want 7 and a note that the file name has no zxid", m.report.Zxid, m.report.Notes)
	}
}

// Read finds ZooKeeper's transaction logs in Options.LogDir or through a symbolic link, and reads logs compressed with
// gzip. If it finds no logs, its error advises --log-dir.
func TestLogsMayBeInASeparateDirectoryLinkedOrCompressed(t *testing.T) {
	data, logs := t.TempDir(), t.TempDir()
	put(t, data, "snapshot.5", snapshotOf(nil, root(0)))
	put(t, logs, "log.6", logOf(txnOf(1, 6, txnCreate, createBody("/a", "", false, 1))))
	if _, err := tryReadAll(t, data, Options{}); err == nil || !strings.Contains(err.Error(), "--log-dir") {
		t.Errorf("without the logs: %v, want advice to use --log-dir", err)
	}
	empty := t.TempDir()
	if _, err := tryReadAll(t, data, Options{LogDir: empty}); err == nil || !strings.Contains(err.Error(), empty+" has no transaction logs") {
		t.Errorf("with a log directory that has no logs: %v, want an error that names it", err)
	}
	if m := readAll(t, data, Options{LogDir: logs}); len(m.order) != 2 {
		t.Errorf("with the logs: %q, want 2 znodes", m.order)
	}
	put(t, logs, "log.7.gz", gzipped(logOf(txnOf(1, 7, txnCreate, createBody("/b", "", false, 1)))))
	if err := os.Symlink(filepath.Join(logs, versionDir, "log.6"), filepath.Join(data, versionDir, "log.6")); err != nil {
		t.Fatal(err)
	}
	if m := readAll(t, data, Options{}); len(m.order) != 2 {
		t.Errorf("with a link to a log: %q, want 2 znodes", m.order)
	}
	if m := readAll(t, data, Options{LogDir: logs}); len(m.order) != 3 {
		t.Errorf("with a compressed log: %q, want 3 znodes", m.order)
	}
}

// An import skips and reports each subtree whose root has too much data, an invalid or reserved name, or a path that is too
// deep. The result depends on the options MaxDataBytes and Into.
func TestUnsupportedZnodesAreSkippedWithTheirSubtrees(t *testing.T) {
	large := strings.Repeat("x", znode.DefaultDataBytes)
	deep := strings.Repeat("/d", znode.MaxPathDepth)
	znodes := []snapshotZnode{root(0), openZnode("/big", large+"x", 1), openZnode("/big/below", "", 1), openZnode("/fits", large, 1),
		openZnode("/holt", "", 1), openZnode("/holt/x", "", 1), openZnode("/bad\x01", "", 1), openZnode("/zookeeper", "", 1), openZnode("/zookeeper/quota", "", 1),
		openZnode("/zookeeper/quota/fits", "", 1), openZnode("/zookeeper/quota/fits/zookeeper_limits", "count=1", 1)}
	for p := "/d"; len(p) <= len(deep)+2; p += "/d" {
		znodes = append(znodes, openZnode(p, "", 1))
	}
	source := put(t, t.TempDir(), "snapshot.5", snapshotOf(nil, znodes...))
	if raised := readAll(t, source, Options{MaxDataBytes: znode.MaxDataBytes}); raised.report.SkippedRoots != 3 {
		t.Errorf("with a raised limit, %d subtrees are left out, want 3", raised.report.SkippedRoots)
	}
	m := readAll(t, source, Options{})
	if len(m.order) != 2+znode.MaxPathDepth || len(m.lines["/fits"].Data) != znode.DefaultDataBytes || m.order[len(m.order)-2] != deep {
		t.Errorf("got %d lines that end with %q, and %d bytes in /fits; want the root, a chain of %d times /d, and /fits with %d bytes",
			len(m.order), m.order[max(len(m.order)-2, 0):], len(m.lines["/fits"].Data), znode.MaxPathDepth, znode.DefaultDataBytes)
	}
	if m.report.SkippedRoots != 4 || len(m.report.Skipped) != 4 || !m.hasNote("quota on /fits") {
		t.Errorf("the report is %+v, want 4 skipped subtrees and a note on the quota of /fits", m.report)
	}
	// Below another root, the name holt is not reserved, but the depth limit is reached sooner.
	m = readAll(t, source, Options{Into: "/from/zk"})
	if _, ok := m.lines["/from/zk/holt/x"]; !ok || m.order[0] != "/from/zk" || m.report.SkippedRoots != 3 {
		t.Errorf("the paths begin with %q and the report is %+v, want a tree at /from/zk with holt/x, and 3 skipped subtrees", m.order[:3], m.report)
	}
}

// The import report counts all dropped ACLs and skipped subtrees, but lists only MaxListed of each.
func TestListsOfTheReportAreBounded(t *testing.T) {
	znodes := []snapshotZnode{root(0)}
	for i := range 3 * MaxListed {
		znodes = append(znodes, snapshotZnode{fmt.Sprintf("/a%d", i), "", 1, 1, 0, 0}, openZnode(fmt.Sprintf("/b%d\x01", i), "", 1))
	}
	r := readAll(t, put(t, t.TempDir(), "snapshot.5", snapshotOf(nil, znodes...)), Options{DropACLs: true}).report
	if r.ACLsDropped != 3*MaxListed || len(r.DroppedACLs) != MaxListed || r.SkippedRoots != 3*MaxListed || len(r.Skipped) != MaxListed {
		t.Errorf("%d ACLs, %d listed; %d skipped, %d listed; want %d of each, with %d listed", r.ACLsDropped, len(r.DroppedACLs), r.SkippedRoots, len(r.Skipped), 3*MaxListed, MaxListed)
	}
}

// ZooKeeper encodes a znode's mode in its ephemeralOwner. kindOf distinguishes persistent, container, TTL and ephemeral
// znodes, and returns the TTL. The ID of a known session means ephemeral even if it looks like a TTL.
func TestKindOfDecodesTheEphemeralOwnerField(t *testing.T) {
	const known = ^int64(0x00ff_ffff_ffff_ff00) // a session of server 255 that looks like a TTL
	tests := []struct {
		owner uint64
		kind  kind
		ttl   int64
	}{
		{0, persistent, 0},
		{0x8000000000000000, container, 0},
		{0xff00000000000001, ttl, 1},
		{0xff0000ffffffffff, ttl, znode.MaxTTL},
		{0xff00000000000000, ephemeral, 0},    // no TTL at all
		{0xff00010000000001, ephemeral, 0},    // a session of server 255
		{0x100000000000001, ephemeral, 0},     // a session of server 1
		{0x8000000000002710, ttl, 10_000},     // as 3.5.3 wrote it
		{0x8001234512345678, ephemeral, 0},    // a session of server 128
		{uint64(1)<<63 | 1<<40, ephemeral, 0}, // too long for a TTL
		{0xff000000000000ff, ephemeral, 0},    // the known session
	}
	for _, tt := range tests {
		k, ms := kindOf(int64(tt.owner), func(id int64) bool { return id == known })
		if k != tt.kind || ms != tt.ttl {
			t.Errorf("kindOf(%#x) = %v with a TTL of %d ms, want %v with %d ms", tt.owner, k, ms, tt.kind, tt.ttl)
		}
	}
}

// parseEnsemble splits a ZooKeeper connection string into its servers and chroot, and rejects malformed ones. Read
// fails for a source that is a missing file, a bare word, an empty directory or an empty string.
func TestEnsembleAddressesAreParsedAndInvalidSourcesRejected(t *testing.T) {
	for source, want := range map[string]struct {
		servers []string
		root    string
	}{
		"a:1":             {[]string{"a:1"}, "/"},
		"a:1,b:2/app/x":   {[]string{"a:1", "b:2"}, "/app/x"},
		"[::1]:2181/":     {[]string{"[::1]:2181"}, "/"},
		"a:1/app/":        {[]string{"a:1"}, "/app"},
		"a:1/holt":        {[]string{"a:1"}, "/holt"},
		"a":               {},
		"a:1,":            {[]string{"a:1"}, "/"},
		"a:1, b:2/app":    {[]string{"a:1", "b:2"}, "/app"},
		"zk://a:1,b:2/x":  {[]string{"a:1", "b:2"}, "/x"},
		" , /x":           {},
		"a:1//x":          {},
		"a:1/zookeeper/x": {},
		":1":              {},
		strings.Repeat("a:1,", maxServers) + "b:1": {},
	} {
		servers, root, err := parseEnsemble(source)
		if !slices.Equal(servers, want.servers) && err == nil || root != want.root && err == nil || (err == nil) != (want.root != "") {
			t.Errorf("parseEnsemble(%.50q) = %q, %q, %v; want %+v (empty means an error)", source, servers, root, err, want)
		}
	}
	for _, source := range []string{"/no/such/file", "nosuch", t.TempDir(), ""} {
		if _, err := Read(t.Context(), source, &bytes.Buffer{}, Options{}); err == nil {
			t.Errorf("Read(%q) succeeded, want an error", source)
		}
	}
}

// If the newest snapshot is unreadable, Read falls back to the previous one only if the log reaches the unreadable
// snapshot's zxid, which no log does if it begins an epoch. A follower that was far behind receives a snapshot in place
// of log entries, so its older files can look complete although they are not.
func TestTheLogsMustReachTheZxidOfAnUnreadableSnapshot(t *testing.T) {
	del := func(zxid int64) string { return txnOf(1, zxid, txnDelete, text("/nothing")) }
	const other = 1 << 32 // the next epoch
	tests := map[string]struct {
		damaged  string // the name of a newer snapshot
		log      []string
		complete bool
	}{
		"the log ends before the snapshot":             {"snapshot.9", []string{del(6), del(7), del(8)}, false},
		"there is no log":                              {"snapshot.9", nil, false},
		"the log's epoch ends before the snapshot":     {"snapshot.9", []string{del(6), del(7), del(8), del(other + 1)}, false},
		"the log reaches the snapshot":                 {"snapshot.9", []string{del(6), del(7), del(8), del(9)}, true},
		"the log reaches the snapshot and a new epoch": {"snapshot.9", []string{del(6), del(7), del(8), del(9), del(other + 1)}, true},
		"the snapshot begins an epoch":                 {"snapshot.100000000", []string{del(6), del(other + 1)}, false},
		"the snapshot begins an empty epoch":           {"snapshot.100000000", []string{del(6)}, false},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			put(t, dir, "snapshot.5", snapshotOf(nil, root(0)))
			put(t, dir, tt.damaged, "")
			put(t, dir, "log.6", logOf(tt.log...))
			m, err := tryReadAll(t, dir, Options{})
			if (err == nil) != tt.complete {
				t.Errorf("Read() = %v, %v; want success: %t", m, err, tt.complete)
			}
		})
	}
}

// The import reports application znodes below /zookeeper as skipped, but not ZooKeeper's own config and quota znodes.
func TestUsersZnodesInTheSystemTreeAreReported(t *testing.T) {
	dir := t.TempDir()
	put(t, dir, "log.6", logOf(txnOf(1, 6, txnCreate, createBody("/new", "", false, 2))))
	system := []snapshotZnode{
		root(1), openZnode("/zookeeper", "", 0), openZnode("/zookeeper/config", "server.1=a", 0), openZnode("/zookeeper/quota", "", 0),
		openZnode("/zookeeper/quota/a", "", 1), openZnode("/zookeeper/quota/a/"+limitName, "count=1,bytes=-1", 2),
		openZnode("/zookeeper/quota/a/"+usageName, "count=0,bytes=0", 3), openZnode("/zookeeper-app", "kept", 3),
	}
	put(t, dir, "snapshot.5", snapshotOf(nil, system...))
	if r := readAll(t, dir, Options{}).report; r.LeftOut() {
		t.Errorf("with only ZooKeeper's own znodes, the import skips %q, want nothing", r.Skipped)
	}
	put(t, dir, "snapshot.5", snapshotOf(nil, append(system,
		openZnode("/zookeeper/app", "", 4), openZnode("/zookeeper/app/colour", "blue", 4),
		openZnode("/zookeeper/config/mine", "", 4), openZnode("/zookeeper/quota/note", "text", 5))...))
	want := `"/zookeeper/app" "/zookeeper/config/mine" "/zookeeper/quota/note"`
	r := readAll(t, dir, Options{}).report
	if got := strings.ReplaceAll(strings.Join(r.Skipped, " "), ": holt reserves /zookeeper", ""); got != want || !r.LeftOut() {
		t.Errorf("the import skips %s and LeftOut() = %t, want %s and true", got, r.LeftOut(), want)
	}
}

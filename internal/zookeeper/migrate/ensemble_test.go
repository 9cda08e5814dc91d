package migrate

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/wire"
	"holt/tests/ensemble"
	"holt/tests/tier"
)

// line holds the comparable fields of one line of Read's output.
type line struct {
	Path     string `json:"path"`
	Mode     string `json:"mode"`
	TTL      int64  `json:"ttl_ms"`
	Created  int64  `json:"created"`
	Data     string `json:"data"`
	Encoding string `json:"encoding"`
}

// readResult holds the lines that Read wrote, by path, along with their order and the report.
type readResult struct {
	lines  map[string]line
	acls   map[string]string // in the form scheme:id:perms
	order  []string
	report *Report
}

// data returns the decoded data of a znode.
func (m *readResult) data(t testing.TB, path string) string {
	t.Helper()
	l, ok := m.lines[path]
	switch {
	case !ok:
		t.Fatalf("the output of Read has no line for %s", path)
	case l.Encoding == "base64":
		b, err := base64.StdEncoding.DecodeString(l.Data)
		if err != nil {
			t.Fatalf("decoding the data of %s failed: %v, want valid base64", path, err)
		}
		return string(b)
	case l.Encoding != "utf8":
		t.Fatalf("%s: encoding %q, want utf8 or base64", path, l.Encoding)
	}
	return l.Data
}

func (m *readResult) hasNote(note string) bool {
	return slices.ContainsFunc(m.report.Notes, func(n string) bool { return strings.Contains(n, note) })
}

// readAll reads a source, and checks that the lines are sorted and that the report's totals match them.
func readAll(t testing.TB, source string, opt Options) *readResult {
	t.Helper()
	m, err := tryReadAll(t, source, opt)
	if err != nil {
		t.Fatalf("reading %s: %v", source, err)
	}
	return m
}

func tryReadAll(t testing.TB, source string, opt Options) (*readResult, error) {
	t.Helper()
	var out bytes.Buffer
	report, err := Read(t.Context(), source, &out, opt)
	if err != nil {
		return nil, err
	}
	m := &readResult{lines: map[string]line{}, acls: map[string]string{}, report: report}
	bytesOfData := 0
	for text := range strings.Lines(out.String()) {
		var l struct {
			line
			ACL []wire.ACLEntry `json:"acl"`
		}
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			t.Fatalf("decoding the line %q: %v", text, err)
		}
		m.lines[l.Path] = l.line
		var entries []string
		for _, e := range l.ACL {
			entries = append(entries, e.Scheme+":"+e.ID+":"+e.Perms)
		}
		m.acls[l.Path] = strings.Join(entries, ",")
		m.order = append(m.order, l.Path)
		bytesOfData += len(m.data(t, l.Path))
	}
	// Paths are compared name by name, so that each znode is followed directly by its descendants.
	byNames := func(a, b string) int { return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/")) }
	if len(m.order) > 1 && m.order[0] == "/" {
		if !slices.IsSortedFunc(m.order[1:], byNames) {
			t.Fatalf("the lines are out of order: %q", m.order)
		}
	} else if !slices.IsSortedFunc(m.order, byNames) {
		t.Fatalf("the lines are out of order: %q", m.order)
	}
	if int(report.Znodes) != len(m.order) || len(m.lines) != len(m.order) || int(report.Bytes) != bytesOfData {
		t.Fatalf("the report says %d znodes and %d bytes, want them to match the %d lines of %d paths with %d bytes", report.Znodes, report.Bytes,
			len(m.order), len(m.lines), bytesOfData)
	}
	return m, nil
}

// asSeenLive returns the lines as a live ensemble reports them: containers and TTL znodes appear to be persistent.
func asSeenLive(lines map[string]line) map[string]line {
	out := maps.Clone(lines)
	for p, l := range out {
		if l.Mode == "container" || l.Mode == "persistent_with_ttl" {
			l.Mode, l.TTL = "persistent", 0
			out[p] = l
		}
	}
	return out
}

func wantSameLines(t testing.TB, what string, got, want map[string]line) {
	t.Helper()
	for p := range want {
		if got[p] != want[p] {
			t.Errorf("%s: %s is %.200v, want %.200v", what, p, got[p], want[p])
		}
	}
	for p := range got {
		if _, ok := want[p]; !ok {
			t.Errorf("%s: found the unexpected znode %s", what, p)
		}
	}
}

var open = zk.WorldACL(zk.PermAll)

// createSampleTree creates znodes of every kind, and returns the path of one with a restrictive ACL.
func createSampleTree(t testing.TB, c *zk.Conn) (restricted string) {
	t.Helper()
	must := func(path string, err error) string {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return path
	}
	create := func(path, data string, flags int32) string { return must(c.Create(path, []byte(data), flags, open)) }
	create("/app", "config of the app", 0)
	create("/app/binary", "\x00\xff\xfe<&>", 0)
	create("/app/empty", "", 0)
	create("/app/größe \u2028 <b>", "söme text", 0)
	must(c.Create("/app/null", nil, 0, open))
	create("/app/large", strings.Repeat("0123456789abcdef", 30_000), 0)
	create("/queue", "", 0)
	for range 5 {
		create("/queue/n-", "x", zk.FlagSequence)
	}
	for _, name := range []string{"n-0000000001", "n-0000000003"} {
		if err := c.Delete("/queue/"+name, -1); err != nil {
			t.Fatal(err)
		}
	}
	create("/app/alive", "me", zk.FlagEphemeral)
	must(c.CreateContainer("/box", []byte("b"), zk.FlagContainer, open))
	create("/box/in", "", 0)
	must(c.CreateTTL("/mayfly", []byte("m"), zk.FlagTTL, open, 7*time.Hour))
	create("/many", "", 0)
	for i := range 300 {
		create(fmt.Sprintf("/many/%03d", 299-i), fmt.Sprint(i), 0)
	}
	deep := "/deep"
	create(deep, "", 0)
	for i := range 30 {
		deep += fmt.Sprintf("/%d", i)
		create(deep, "", 0)
	}
	if _, err := c.Set("/app", []byte("config, changed"), -1); err != nil {
		t.Fatal(err)
	}
	_, err := c.Multi(&zk.CreateRequest{Path: "/multi", Data: []byte("1"), Acl: open}, &zk.CreateRequest{Path: "/multi/a", Acl: open},
		&zk.SetDataRequest{Path: "/multi", Data: []byte("2"), Version: -1}, &zk.DeleteRequest{Path: "/multi/a", Version: -1})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Multi(&zk.CreateRequest{Path: "/multi/b", Acl: open}, &zk.CheckVersionRequest{Path: "/multi", Version: 77}); err == nil {
		t.Fatal("a multi with a wrong version succeeded")
	}
	must(c.Create("/secret", []byte("s"), 0, zk.DigestACL(zk.PermAll, "ann", "pass")))
	if _, err := c.SetACL("/app/empty", zk.WorldACL(zk.PermRead|zk.PermAdmin), -1); err != nil {
		t.Fatal(err)
	}
	return "/app/empty"
}

// Read returns the same znodes from a real ZooKeeper server, its data directory and its last snapshot, except that a
// live server shows containers and TTL znodes as persistent. The test also checks the znode modes and the report, that
// an unreadable znode fails a live read, and that a chroot limits the read to its subtree.
func TestALiveServerItsDataDirectoryAndASnapshotGiveTheSameTree(t *testing.T) {
	tier.Integration(t)
	server := ensemble.Start(t)
	c := server.Client()
	createSampleTree(t, c)
	opt := Options{DropACLs: true}

	fromDir := readAll(t, server.Copy(), opt) // while the server runs
	if got := fromDir.data(t, "/app"); got != "config, changed" {
		t.Errorf("/app has %q, want \"config, changed\"", got)
	}
	if got := fromDir.data(t, "/app/binary"); got != "\x00\xff\xfe<&>" {
		t.Errorf("/app/binary has %q, want the original binary data", got)
	}
	for path, want := range map[string]line{
		"/box":                {Path: "/box", Mode: "container", Created: 1, Data: "b", Encoding: "utf8"},
		"/mayfly":             {Path: "/mayfly", Mode: "persistent_with_ttl", TTL: 7 * 3600 * 1000, Data: "m", Encoding: "utf8"},
		"/app/alive":          {Path: "/app/alive", Mode: "ephemeral", Data: "me", Encoding: "utf8"},
		"/queue":              {Path: "/queue", Mode: "persistent", Created: 5, Encoding: "utf8"},
		"/many":               {Path: "/many", Mode: "persistent", Created: 300, Encoding: "utf8"},
		"/multi":              {Path: "/multi", Mode: "persistent", Created: 1, Data: "2", Encoding: "utf8"},
		"/":                   {Path: "/", Mode: "persistent", Created: 8, Encoding: "utf8"},
		"/app/null":           {Path: "/app/null", Mode: "persistent", Encoding: "utf8"},
		"/multi/b":            {},
		"/zookeeper":          {},
		"/queue/n-0000000001": {},
	} {
		if fromDir.lines[path] != want {
			t.Errorf("%s is %+v, want %+v", path, fromDir.lines[path], want)
		}
	}
	r := fromDir.report
	if r.Ephemerals != 1 || r.Containers != 1 || r.TTLs != 1 || r.ACLsDropped != 2 || r.Zxid == 0 || r.NullData == 0 {
		t.Errorf("the report is %+v, want 1 ephemeral, 1 container, 1 TTL znode, 2 dropped ACLs, a zxid and null data", r)
	}
	if want := []string{"/app/empty: world:anyone:ra", "/secret: digest:ann:x:cdrwa"}; !slices.Equal(r.DroppedACLs, want) {
		t.Errorf("the ACLs dropped are %q, want %q", r.DroppedACLs, want)
	}

	// A restarted server writes a snapshot. The session and its ephemeral znode survive the restart.
	server.Restart()
	again := readAll(t, server.Dir, opt)
	wantSameLines(t, "the data directory after a restart", again.lines, fromDir.lines)
	snapshots := server.Snapshots()
	alone := readAll(t, snapshots[len(snapshots)-1], opt)
	wantSameLines(t, "the last snapshot alone", alone.lines, fromDir.lines)
	if alone.report.Zxid < r.Zxid {
		t.Errorf("the snapshot is at zxid %#x, want at least the data directory's %#x", alone.report.Zxid, r.Zxid)
	}

	// A live server enforces ACLs.
	if _, err := tryReadAll(t, server.Addr, opt); err == nil || !strings.Contains(err.Error(), "/secret") {
		t.Errorf("reading a live server with an unreadable znode: %v, want an error that names /secret", err)
	}
	c = server.Client()
	if err := c.AddAuth("digest", []byte("ann:pass")); err != nil {
		t.Fatal(err)
	}
	if _, err := c.SetACL("/secret", zk.WorldACL(zk.PermRead), -1); err != nil {
		t.Fatal(err)
	}
	live := readAll(t, server.Addr, opt)
	wantSameLines(t, "the live server", live.lines, asSeenLive(fromDir.lines))
	if !live.hasNote("one consistent state") || live.hasNote("WARNING") || !live.hasNote("containers") {
		t.Errorf("the notes of a quiet server are %q, want a consistent state, a note on containers and no warning", live.report.Notes)
	}
	part := readAll(t, server.Addr+"/app", opt)
	for p := range fromDir.lines {
		if _, ok := part.lines[p]; ok != (p == "/app" || strings.HasPrefix(p, "/app/")) {
			t.Errorf("with the chroot /app, %s was read: %v, want %v", p, ok, !ok)
		}
	}
	if part.order[0] != "/app" {
		t.Errorf("the first line is for %s, want /app", part.order[0])
	}
}

// A data directory contains the password hashes of ACLs, but a live server hides them from callers without the admin
// permission. Reading it then fails unless NarrowACLs is set.
func TestDigestACLsAreReadFromFilesButHiddenByALiveServer(t *testing.T) {
	tier.Integration(t)
	server := ensemble.Start(t)
	c := server.Client()
	bobs := append(zk.DigestACL(zk.PermAll, "super", "test"), zk.WorldACL(zk.PermRead)...)
	for path, list := range map[string][]zk.ACL{"/a": zk.WorldACL(zk.PermRead), "/b": bobs} {
		if _, err := c.Create(path, nil, 0, list); err != nil {
			t.Fatal(err)
		}
	}
	want := map[string]string{"/": openACL, "/a": "world:anyone:r", "/b": "digest:super:D/InIHSb7yEEbrWz8b9l71RjZJU=:cdrwa,world:anyone:r"}
	if m := readAll(t, server.Dir, Options{}); !maps.Equal(m.acls, want) || m.report.LeftOut() {
		t.Errorf("the ACLs in the data directory are %q (omissions: %t), want %q and no omissions", m.acls, m.report.LeftOut(), want)
	}
	var out bytes.Buffer
	_, err := Read(t.Context(), server.Addr, &out, Options{})
	var refused *ACLError
	if !errors.As(err, &refused) || refused.Path != "/b" || refused.Count != 1 || out.Len() != 0 {
		t.Errorf("Read() = %v after writing %d bytes, want an ACLError for /b and no output", err, out.Len())
	}
	want["/b"] = "world:anyone:r"
	if m := readAll(t, server.Addr, Options{NarrowACLs: true}); !maps.Equal(m.acls, want) || m.report.ACLsNarrowed != 1 {
		t.Errorf("the ACLs of the live server are %q with %d narrowed, want %q with 1", m.acls, m.report.ACLsNarrowed, want)
	}
}

// ZooKeeper takes its snapshots while writes continue. Read combines such a snapshot with the log, and gets the same
// tree as from the live server. If the newest snapshot is damaged, it uses the previous one. A missing log file is an
// error.
func TestAFuzzySnapshotAndItsLogGiveTheStateAtTheEnd(t *testing.T) {
	tier.Integration(t)
	server := ensemble.Start(t, "zookeeper.snapCount=300", "zookeeper.snapshot.compression.method=gz")
	c := server.Client()
	if _, err := c.Create("/w", nil, 0, open); err != nil {
		t.Fatal(err)
	}
	churn(t, c, 3000)
	if n := len(server.Snapshots()); n < 3 {
		t.Fatalf("there are only %d snapshots, want at least 3", n)
	}
	copied := server.Copy()
	live, fromDir := readAll(t, server.Addr, Options{}), readAll(t, copied, Options{})
	wantSameLines(t, "the data directory", fromDir.lines, live.lines)

	// If the newest snapshot is damaged, the previous one and more of the log give the same tree.
	snapshots, err := listFiles(copied, snapshotName())
	if err != nil {
		t.Fatal(err)
	}
	newest := snapshots[len(snapshots)-1].path
	if err := os.Truncate(newest, 1000); err != nil {
		t.Fatal(err)
	}
	older := readAll(t, copied, Options{})
	wantSameLines(t, "the snapshot before", older.lines, live.lines)
	if !older.hasNote("skipped an unreadable snapshot") {
		t.Errorf("the notes %q do not mention the damaged snapshot", older.report.Notes)
	}
	// A gap in the logs is an error. Only the first snapshot is kept, because later ones are taken at random points and might
	// not need the missing log.
	for _, s := range snapshots[1:] {
		if err := os.Remove(s.path); err != nil {
			t.Fatal(err)
		}
	}
	logs, err := listFiles(copied, logName())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(logs[len(logs)-2].path); err != nil {
		t.Fatal(err)
	}
	if _, err := tryReadAll(t, copied, Options{}); err == nil || !strings.Contains(err.Error(), "missing") {
		t.Errorf("with a log missing: %v, want an error about the missing transactions", err)
	}
}

// churn concurrently creates, changes and deletes znodes and small subtrees below /w.
func churn(t testing.TB, c *zk.Conn, rounds int) {
	t.Helper()
	const workers = 16
	failed := make(chan error, workers)
	for w := range workers {
		go func() {
			for i := range rounds / workers {
				dir := fmt.Sprintf("/w/%d-%d", w, i%4)
				var err error
				switch i % 7 {
				case 0, 3:
					_, err = c.Create(dir, []byte(fmt.Sprint(i)), 0, open)
				case 1, 4:
					_, err = c.Create(dir+"/s-", []byte(fmt.Sprint(i)), zk.FlagSequence, open)
				case 2:
					_, err = c.Multi(&zk.SetDataRequest{Path: "/w", Data: []byte(fmt.Sprint(w, i)), Version: -1},
						&zk.CreateRequest{Path: dir + "/m", Acl: open})
				case 5:
					_, err = c.Set(dir, []byte(fmt.Sprint("set", i)), -1)
				case 6:
					err = deleteWithChildren(c, dir)
				}
				if err != nil && !slices.Contains([]error{zk.ErrNoNode, zk.ErrNodeExists, zk.ErrNotEmpty}, err) {
					failed <- err
					return
				}
			}
			failed <- nil
		}()
	}
	for range workers {
		if err := <-failed; err != nil {
			t.Fatal(err)
		}
	}
}

// deleteWithChildren deletes a znode and its children.
func deleteWithChildren(c *zk.Conn, dir string) error {
	names, _, err := c.Children(dir)
	if err != nil {
		return err
	}
	for _, n := range names {
		if err := c.Delete(dir+"/"+n, -1); err != nil {
			return err
		}
	}
	return c.Delete(dir, -1)
}

func TestReadWarnsIfALiveTreeChangesDuringTheWalk(t *testing.T) {
	tier.Integration(t)
	server := ensemble.Start(t)
	c := server.Client()
	creates := []any{&zk.CreateRequest{Path: "/00", Acl: open}, &zk.CreateRequest{Path: "/49", Acl: open}}
	for i := range walkWindow { // These keep /49 out of the window in which /00 is read.
		creates = append(creates, &zk.CreateRequest{Path: fmt.Sprint("/00/", i), Acl: open})
	}
	if _, err := c.Multi(creates...); err != nil {
		t.Fatal(err)
	}
	// Read writes its first bytes during its second pass, so the tree changes during that pass.
	changed := false
	w := writerFunc(func(p []byte) (int, error) {
		if !changed {
			changed = true
			if _, err := c.Set("/49", []byte("new"), -1); err != nil {
				t.Errorf("changing /49: %v", err)
			}
		}
		return len(p), nil
	})
	if _, err := c.Set("/00", bytes.Repeat([]byte("x"), 2*lineBuffer), -1); err != nil {
		t.Fatal(err)
	}
	report, err := Read(t.Context(), server.Addr, w, Options{})
	if err != nil {
		t.Fatalf("while the tree changes, Read() = %v, want nil", err)
	}
	if m := (&readResult{report: report}); !changed || !m.hasNote("WARNING") {
		t.Errorf("the notes are %q (tree changed: %t), want a change and a warning about it", report.Notes, changed)
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// If its context is cancelled while it reads a live ZooKeeper server, Read returns context.Canceled.
func TestReadingEndsWithItsContext(t *testing.T) {
	tier.Integration(t)
	server := ensemble.Start(t)
	c := server.Client()
	for i := range 40 {
		if _, err := c.Create(fmt.Sprintf("/%02d", i), bytes.Repeat([]byte("x"), 8<<10), 0, open); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	w := writerFunc(func(p []byte) (int, error) { cancel(); return len(p), nil })
	if _, err := Read(ctx, server.Addr, w, Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("Read() = %v after a cancellation, want context.Canceled", err)
	}
}

// Reading a live server reports the znodes that users created below /zookeeper as skipped, even an unreadable one. A read of
// only /app reports no omissions.
func TestALiveImportNamesUnreadableZnodesInTheSystemTree(t *testing.T) {
	tier.Integration(t)
	server := ensemble.Start(t)
	c := server.Client()
	for _, path := range []string{"/app", "/zookeeper/open"} {
		if _, err := c.Create(path, nil, 0, zk.WorldACL(zk.PermAll)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Create("/zookeeper/secret", nil, 0, zk.DigestACL(zk.PermAll, "ann", "password")); err != nil {
		t.Fatal(err)
	}
	if r := readAll(t, server.Addr, Options{}).report; len(r.Skipped) != 2 || !strings.Contains(r.Skipped[1], "/zookeeper/secret") {
		t.Errorf("the import skips %q, want both znodes below /zookeeper", r.Skipped)
	}
	if r := readAll(t, server.Addr+"/app", Options{}).report; r.LeftOut() {
		t.Errorf("the import of /app skips %q, want nothing", r.Skipped)
	}
}

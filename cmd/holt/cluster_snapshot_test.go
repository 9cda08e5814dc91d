package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"

	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/processtest"
	"holt/httpapi/apitest"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// saveTo saves a backup of garden's server.
func saveTo(t *testing.T) (s *clienttest.Server, file string) {
	t.Helper()
	s, file = garden(t), filepath.Join(t.TempDir(), "backup")
	ends(t, cli.ExitDone, "", "snapshot", "save", file)
	return s, file
}

func TestABackupIsSavedLookedAtAndRestored(t *testing.T) {
	s, file := saveTo(t)
	zxid := s.State().Zxid
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	if _, said := ends(t, cli.ExitUsage, "", "snapshot", "save", file); !strings.Contains(said, "--force") {
		t.Error(said)
	}
	_, said := ends(t, cli.ExitDone, "", "snapshot", "save", file, "--force", "--json", "--consistency", "linearizable")
	type backupReport struct {
		File  string
		Zxid  uint64
		Bytes int64
	}
	var is backupReport
	b, err := os.ReadFile(file)
	if err != nil || json.Unmarshal([]byte(said), &is) != nil || is != (backupReport{file, uint64(zxid), int64(len(b))}) {
		t.Errorf("%v, said %s of %d bytes", err, said, len(b))
	}
	if out, _ := ends(t, cli.ExitDone, "", "snapshot", "save", "-"); out != string(b) {
		t.Error("on standard output it is another")
	}
	for _, in := range [][2]string{{file, ""}, {"-", string(b)}} {
		if out, _ := ends(t, cli.ExitDone, in[1], "snapshot", "verify", in[0]); !strings.Contains(out, "is intact") {
			t.Error(out)
		}
	}
	out, _ := ends(t, cli.ExitDone, "", "snapshot", "inspect", file, "--json", "--top", "2")
	type subtreeSize struct {
		Path   string
		Znodes int
		Bytes  int64
	}
	var has struct {
		Format, Znodes, Sessions, Ephemerals int
		Zxid                                 uint64
		DataBytes                            int64 `json:"data_bytes"`
		Largest                              []subtreeSize
	}
	if err := json.Unmarshal([]byte(out), &has); err != nil {
		t.Fatal(err)
	}
	tree := s.State().Tree
	if has.Zxid != uint64(zxid) || has.Znodes != tree.Len() || has.DataBytes != tree.Bytes() || has.Sessions != 1 || has.Ephemerals != 1 || has.Format != s.State().Format() ||
		len(has.Largest) != 2 || has.Largest[0] != (subtreeSize{"/", tree.Len(), tree.Bytes()}) || has.Largest[1] != (subtreeSize{"/app", tree.Len() - 1, tree.Bytes()}) {
		t.Errorf("%+v", has)
	}
	if out, _ := ends(t, cli.ExitDone, "", "snapshot", "inspect", file); !strings.Contains(out, "last change  1970-01-01T00:00:00Z\n") || !strings.Contains(out, "/app\n") {
		t.Error(out)
	}

	s.Apply(znode.PutOp(znode.MustPath("/app"), "newer"))
	if _, said := ends(t, cli.ExitRefused, "", "snapshot", "restore", file); !strings.Contains(said, "--replace") || dataAt(s, "/app") != "newer" {
		t.Error(said)
	}
	out, _ = ends(t, cli.ExitDone, "", "snapshot", "restore", file, "--replace", "--json")
	if !strings.Contains(out, `"from":`) || dataAt(s, "/app") != "one" || dataAt(s, "/app/e") != "(none)" {
		t.Error(out)
	}
	ends(t, cli.ExitDone, string(b), "snapshot", "restore", "-", "--replace")
	if s.State().Zxid <= znode.ClockZxid(s.State().Time) {
		t.Errorf("zxid %d", s.State().Zxid)
	}
}

func TestBackupsThatFail(t *testing.T) {
	tier.Slow(t)
	s, file := saveTo(t)
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	bad := filepath.Join(t.TempDir(), "bad")
	if err := os.WriteFile(bad, b[:len(b)-1], 0o600); err != nil {
		t.Fatal(err)
	}
	before := s.State().Zxid
	for _, c := range []struct {
		args string
		exit int
		says string
	}{
		{"verify " + bad, cli.ExitFailed, "ends too early"},
		{"inspect " + bad, cli.ExitFailed, "ends too early"},
		{"inspect " + file + " --top -1", cli.ExitUsage, "--top"},
		{"verify /no/such/file", cli.ExitFailed, "no such file"},
		{"restore /no/such/file", cli.ExitFailed, "no such file"},
		{"restore " + bad + " --replace", cli.ExitUsage, "holt snapshot verify"},
		{"save /no/such/folder/file", cli.ExitFailed, "no such file"},
		{"restore " + file + " --replace --endpoints http://" + processtest.RefusingAddr(t), cli.ExitUnreachable, "no response"},
	} {
		if _, said := ends(t, c.exit, "", append([]string{"snapshot"}, strings.Fields(c.args)...)...); !strings.Contains(said, c.says) || strings.Count(said, "\n") != 1 {
			t.Errorf("%s: said %q, want %q", c.args, said, c.says)
		}
	}
	if s.State().Zxid != before {
		t.Error("something was done")
	}
	// A member that cannot be reached is passed over; one that has the backup is the last that is asked.
	ends(t, cli.ExitDone, "", "snapshot", "restore", file, "--replace", "--endpoints", "http://"+processtest.RefusingAddr(t)+","+s.URL)
	s.Node.Fail(apitest.Faults{Propose: command.ErrUnknown})
	ends(t, cli.ExitUnknown, "", "snapshot", "restore", file, "--replace")
	s.Node.Fail(apitest.Faults{Propose: command.ErrNoLeader})
	ends(t, cli.ExitUnreachable, "", "snapshot", "restore", file, "--replace", "--endpoints", s.URL+","+s.URL)
	s.Node.Fail(apitest.Faults{})
	s.Lose(1)
	ends(t, cli.ExitUnknown, "", "snapshot", "restore", file, "--replace", "--endpoints", s.URL+","+s.URL)
}

// A backup that breaks off on the way leaves no file, and one that comes in full but wrong neither.
func TestASaveThatIsCutOff(t *testing.T) {
	s := garden(t)
	file := filepath.Join(t.TempDir(), "backup")
	for what, c := range map[string]struct {
		exit   int
		answer http.HandlerFunc
	}{
		"cut": {cli.ExitUnreachable, func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write([]byte("holtstate"))
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}},
		"wrong": {cli.ExitFailed, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("holtstate, but not one")) }},
	} {
		s.Before(c.answer)
		_, said := ends(t, c.exit, "", "snapshot", "save", file, "--endpoints", s.URL)
		entries, err := os.ReadDir(filepath.Dir(file))
		if err != nil || len(entries) > 0 {
			t.Errorf("%s: %v, %v; said %s", what, entries, err, said)
		}
	}
}

// Whoever interrupts a restore before the backup has gone out knows that nothing was done.
func TestARestoreThatIsInterrupted(t *testing.T) {
	s := garden(t)
	before := s.State().Zxid
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if exit, _, said := holt(ctx, "x", "snapshot", "restore", "-", "--replace"); exit == cli.ExitDone || exit == cli.ExitUnknown {
		t.Errorf("exit %d, said %s", exit, said)
	}
	if s.State().Zxid != before {
		t.Error("something was done")
	}
}

func TestABackupWhoseNameEndsInAgeIsNeverPlaintext(t *testing.T) {
	serve(t)
	key, err := age.GenerateX25519Identity() //nolint:staticcheck // Existing X25519 keys must keep working.
	if err != nil {
		t.Fatal(err)
	}
	public := key.Recipient().String()
	for _, tt := range []struct {
		name, variable string
		flags          []string
		exit           int
		prefix         string
	}{
		{"a.age", "", nil, cli.ExitUsage, ""},
		{"a.age", "invalid", nil, cli.ExitUsage, ""},
		{"a.age", public + ", " + public, nil, cli.ExitDone, "age-"},
		{"a.age", "invalid", []string{"--recipient", public}, cli.ExitDone, "age-"},
		{"a.snapshot", public, nil, cli.ExitDone, "holt"},
	} {
		t.Setenv("HOLT_BACKUP_RECIPIENTS", tt.variable)
		file := filepath.Join(t.TempDir(), tt.name)
		ends(t, tt.exit, "", append([]string{"snapshot", "save", file}, tt.flags...)...)
		if content, _ := os.ReadFile(file); string(content[:min(len(content), 4)]) != tt.prefix {
			t.Errorf("%+v: the file starts with %.10q", tt, content)
		}
	}
}

func TestSnapshotSaveRefusesATerminal(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	for destination, refused := range map[string]bool{
		"-":            true,
		"--force -":    true,
		"/dev/tty":     true,
		"- >/dev/null": false,
		"/dev/null":    false,
		"- >backup":    false,
	} {
		before := len(e.server.Requests())
		term := e.startOnTerminal("holt snapshot save " + destination + `; echo "exited $?"; read line`)
		status := term.Await(`exited (\d+)\s`)
		got := status == "2" && strings.Contains(term.Output(), "to a terminal")
		if asked := len(e.server.Requests()) > before; got != refused || asked == refused {
			t.Errorf("holt snapshot save %s printed %q, want a refusal: %t", destination, term.Output(), refused)
		}
	}
}

// The test follows "A full tree" in docs/troubleshooting.md.
func TestRunbookForAFullTreeFindsTheLeak(t *testing.T) {
	tier.Slow(t)
	for _, c := range []struct {
		name, parent string
		count, bytes int
		shared       bool // the parent also holds healthy data
	}{
		{name: "empty znodes", parent: "/orders", count: 11_000},
		{name: "large values", parent: "/orders", count: 10, bytes: 100_000},
		{name: "below healthy data", parent: "/apps/3/cache", count: 500},
		{name: "empty znodes below the root", parent: "/", count: 200, shared: true},
		{name: "large values beside healthy data", parent: "/apps", count: 10, bytes: 100_000, shared: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := serve(t)
			create := func(format string, count, bytes int) {
				applyNumbered(s, format, count, func(p znode.Path) znode.Op {
					op := createEmpty(p)
					op.Data = strings.Repeat("x", bytes)
					return op
				})
			}
			create("/apps/%d/setting", 12, 100)
			healthy := s.State().Tree.Len()
			prefix := path.Join(c.parent, "leak-")
			create(prefix+"%d", c.count, c.bytes)
			s.Node.SetSettings(znode.Settings{QuotaBytes: s.State().LiveBytes()})
			if _, _, stderr := holt(t.Context(), "", "set", "/new", "x"); !strings.Contains(stderr, "quota_exceeded") {
				t.Fatalf("a write to the full tree printed %q, want quota_exceeded", stderr)
			}

			backup, _ := ends(t, cli.ExitDone, "", "snapshot", "save", "-")
			out, _ := ends(t, cli.ExitDone, backup, "snapshot", "inspect", "-")
			found := regexp.MustCompile(`mostly in +(\S+) .* such as (\S+)`).FindStringSubmatch(out)
			if found == nil || found[1] != c.parent || !strings.HasPrefix(found[2], prefix) || !strings.Contains(out, "  "+c.parent+"\n") {
				t.Fatalf("inspect does not point at %s*:\n%s", prefix, out)
			}
			if c.shared {
				names, _ := ends(t, cli.ExitDone, "", "ls", found[1], "--prefix", "leak-")
				for name := range strings.FieldsSeq(names) {
					ends(t, cli.ExitDone, "", "rm", "-r", "--batch", path.Join(found[1], name))
				}
			} else {
				ends(t, cli.ExitDone, "", "rm", "-r", "--batch", found[1])
			}
			if got := s.State().Tree.Len(); got != healthy {
				t.Errorf("%d znodes remain, want the %d healthy ones", got, healthy)
			}
			ends(t, cli.ExitDone, "", "set", "/new", "x")
		})
	}
}

func TestInspectKeepsTheColumnsThatScriptsRead(t *testing.T) {
	s := serve(t)
	backup, _ := ends(t, cli.ExitDone, "", "snapshot", "save", "-")
	out, _ := ends(t, cli.ExitDone, backup, "snapshot", "inspect", "-", "--top=1")
	_, table, _ := strings.Cut(out, "\nlargest subtrees:\n")
	tree := s.State().Tree
	want := fmt.Sprintf("ZNODES BYTES PATH %d %d /", tree.Len(), tree.Bytes())
	if got := strings.Join(strings.Fields(table), " "); got != want {
		t.Errorf("the fields of the table are %q, want %q", got, want)
	}
}

func TestInspectMeasuresAsTheSizeLimitDoes(t *testing.T) {
	s := serve(t)
	session, _ := ends(t, cli.ExitDone, "", "session", "open")
	before := s.State().LiveBytes()
	ends(t, cli.ExitDone, "", "create", "/leak", strings.Repeat("x", 5000), "--ephemeral", "--session="+strings.TrimSpace(session), "--acl", "world:anyone:r")
	want := s.State().LiveBytes() - before

	backup, err := s.Node.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	out, _ := ends(t, cli.ExitDone, string(backup), "snapshot", "inspect", "-", "--json", "--top=2")
	var report struct {
		Largest []struct {
			Path string
			Size int64
		}
	}
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		t.Fatal(err)
	}
	if got := report.Largest; len(got) != 2 || got[1].Path != "/leak" || got[1].Size != want {
		t.Errorf("largest = %+v, want / and then /leak with the size %d", got, want)
	}
}

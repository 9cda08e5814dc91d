package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/znode"
	"holt/tests/processtest"
)

// serveAllModes is like serve, but adds a container, a TTL znode, a sequential znode and an ephemeral znode.
func serveAllModes(t *testing.T) *clienttest.Server {
	t.Helper()
	s := serve(t)
	ttl := znode.CreateOp(znode.MustPath("/app/ttl"), "", znode.PersistentWithTTL)
	ttl.TTL = 60_000
	s.Apply(znode.CreateOp(znode.MustPath("/app/box"), "", znode.Container), ttl)
	for _, args := range []string{"create /app/x/n- --sequential", "create /app/x/n- --sequential", "rm /app/x/n-0000000001"} {
		if exit, _, err := holt(t.Context(), "", strings.Fields(args)...); exit != cli.ExitDone {
			t.Fatalf("holt %s: exit status %d, stderr %q; want 0", args, exit, err)
		}
	}
	key := znode.SessionKey{1}
	s.Apply(znode.OpenSessionOp(key, 10_000))
	txn := &znode.Txn{Ops: []znode.Op{znode.CreateOp(znode.MustPath("/app/e"), "mine", znode.Ephemeral)}, Session: &key}
	if r, err := s.Node.Propose(t.Context(), txn); err != nil || r.Code != znode.OK {
		t.Fatalf("creating the ephemeral znode: %+v, %v", r, err)
	}
	return s
}

// mustExit runs a command line, ends the test unless it exits with the given status, and returns both output streams.
func mustExit(t *testing.T, exit int, in string, args ...string) (out, err string) {
	t.Helper()
	got, out, err := holt(t.Context(), in, args...)
	if got != exit {
		t.Fatalf("holt %v: exit status %d, want %d, output %s%s", args, got, exit, out, err)
	}
	return out, err
}

func TestImportRejectsYAMLAndSuggestsHoltApply(t *testing.T) {
	runCommandCases(t, []commandCase{{args: "import /new", in: "host: db1\n", exit: cli.ExitUsage, err: "holt apply", at: "/new=(none)"}})
}

// A subtree that is exported to a file and imported at another path is identical, except for its ephemeral znode. diff
// reports that znode and any later changes.
func TestExportImportDiff(t *testing.T) {
	s := serveAllModes(t)
	file := filepath.Join(t.TempDir(), "app.ndjson")
	_, stderr := mustExit(t, cli.ExitDone, "", "export", "/app", "-o", file)
	if want := fmt.Sprintf("7 znodes of /app at zxid %d, ", s.State().Zxid); !strings.HasPrefix(stderr, want) {
		t.Errorf("export printed the summary %q, want the prefix %q", stderr, want)
	}
	if info, err := os.Stat(file); err != nil {
		t.Errorf("Stat() = %v, want export to have written the file", err)
	} else if info.Mode().Perm() != 0o600 {
		t.Errorf("the export has the mode %#o, want 0600", info.Mode().Perm())
	}
	out, _ := mustExit(t, cli.ExitDone, "", "import", "/copy", "-i", file)
	if want := "skipped /copy/e\n6 created, 0 updated, 0 unchanged, 0 kept, 1 skipped\n"; out != want {
		t.Errorf("import printed %q, want %q", out, want)
	}
	mustExit(t, cli.ExitDone, "", "diff", "/app", "/copy", "--no-ephemerals", "--counters")
	mustExit(t, cli.ExitDone, "", "diff", "@"+file, "/copy", "--no-ephemerals", "--counters")
	if out, _ = mustExit(t, cli.ExitFailed, "", "diff", "/app", "/copy"); out != "- /copy/e\n" {
		t.Errorf("diff printed %q, want only the missing ephemeral znode", out)
	}
	if out, _ = mustExit(t, cli.ExitDone, "", "create", "/copy/x/n-", "--sequential"); out != "/copy/x/n-0000000002\n" {
		t.Errorf("the next sequential znode is %q, want number 2", out)
	}
	if out, _ = mustExit(t, cli.ExitFailed, "", "diff", "/app", "/copy", "--counters"); out != "- /copy/e\n~ /copy/x (counter)\n+ /copy/x/n-0000000002\n" {
		t.Errorf("diff --counters printed %q, want the ephemeral znode, the counter and the new child", out)
	}
	mustExit(t, cli.ExitDone, "", "set", "/copy/y", "other")
	if out, _ = mustExit(t, cli.ExitFailed, "", "diff", "/app", s.URL+"/copy", "--no-ephemerals", "--json"); out !=
		`{"change":"added","path":"/copy/x/n-0000000002","what":[]}`+"\n"+`{"change":"changed","path":"/copy/y","what":["data"]}`+"\n" {
		t.Errorf("diff --json printed %q, want the new child and the changed data", out)
	}
	mustExit(t, cli.ExitFailed, "", "diff", "/app", "/copy", "--no-ephemerals", "--no-data")
}

// One cluster's export can be piped into another's import. A dry run predicts the result, and a repeat changes nothing.
func TestExportCanBePipedIntoImport(t *testing.T) {
	from, to := serveAllModes(t), serve(t)
	to.Apply(znode.SetOp(znode.MustPath("/app"), "here before"))
	lines, stderr := mustExit(t, cli.ExitDone, "", "export", "--endpoints", from.URL)
	if !strings.HasPrefix(stderr, "8 znodes of / at zxid ") {
		t.Errorf("stderr %q, want a summary of 8 znodes", stderr)
	}
	out, _ := mustExit(t, cli.ExitDone, lines, "import", "/", "--dry-run")
	want := "= /app (data)\n+ /app/box\n+ /app/ttl\n+ /app/x/n-0000000000\n3 created, 0 updated, 3 unchanged, 1 kept, 1 skipped\n"
	if out != want {
		t.Errorf("import --dry-run printed %q, want %q", out, want)
	}
	out, _ = mustExit(t, cli.ExitDone, lines, "import", "/", "--dry-run", "--replace")
	if want = strings.NewReplacer("=", "~", "0 updated", "1 updated", "1 kept", "0 kept").Replace(want); out != want {
		t.Errorf("import --dry-run --replace printed %q, want %q", out, want)
	}
	if got := dataAt(to, "/app/box"); got != "(none)" {
		t.Errorf("after the dry runs, /app/box exists with the data %q, want it absent", got)
	}
	if out, _ = mustExit(t, cli.ExitDone, lines, "import", "/", "--replace"); out != "skipped /app/e\n3 created, 1 updated, 3 unchanged, 0 kept, 1 skipped\n" {
		t.Errorf("import --replace printed %q, want 3 created, 1 updated, 3 unchanged and /app/e skipped", out)
	}
	mustExit(t, cli.ExitDone, "", "diff", from.URL+"/", to.URL, "--no-ephemerals", "--counters")
	if out, _ = mustExit(t, cli.ExitDone, lines, "import", "/", "--json"); out !=
		fmt.Sprintf(`{"zxid":%d,"made":0,"changed":0,"same":7,"kept":0,"skipped":1,"skipped_paths":["/app/e"],"lines":8}`, to.State().Zxid)+"\n" {
		t.Errorf("the repeated import printed %q, want 7 unchanged and /app/e skipped", out)
	}
}

// Invalid arguments and files give a specific error, and a failed export leaves no file. Valid edge cases, such as an
// empty side of a diff, work. The import of a truncated file keeps the complete lines and reports its progress.
func TestExportImportAndDiffHandleBadInput(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	good := `{"path":"/a","mode":"persistent","data":"one"}` + "\n"
	whole := write("whole", good+`{"path":"/a/b","mode":"persistent","data":"two"}`)
	cut := write("cut", good+`{"path":"/a/b","mode":"pers`)
	unsorted := write("unsorted", good+`{"path":"/a/c","mode":"persistent","data":""}`+"\n"+`{"path":"/a/b","mode":"persistent","data":""}`)
	noData := write("bare", `{"path":"/a","mode":"persistent"}`)
	empty := write("empty", "")
	out := filepath.Join(dir, "out")
	runCommandCases(t, []commandCase{
		{args: "export /none -o " + out, exit: cli.ExitNotFound, err: "no_node"},
		{args: "export app", exit: cli.ExitUsage, err: "must begin with /"},
		{args: "export /app --depth -1", exit: cli.ExitUsage, err: "--depth"},
		{args: "export /app -o /no/such/folder/out", exit: cli.ExitFailed, err: "no such file"},
		{args: "import", exit: cli.ExitUsage, err: "<path>"},
		{args: "import /new -i " + filepath.Join(dir, "none"), exit: cli.ExitFailed, err: "no such file"},
		{args: "import /new -i " + empty, exit: cli.ExitUsage, err: "the body has no lines"},
		{args: "import /new -i " + noData, exit: cli.ExitUsage, err: "line 1: the field data is missing"},
		{args: "import /no/parent -i " + whole, exit: cli.ExitNotFound, err: "(no_node); use --parents", at: "/no=(none)"},
		{args: "import /no/parent --parents -i " + whole, out: "2 created.*\n", at: "/no/parent/b=two"},
		{args: "import /new --drop-acls -i " + whole, exit: cli.ExitUsage, err: "--from-zookeeper"},
		{args: "import /new --from-zookeeper x -i " + whole, exit: cli.ExitUsage, err: "from-zookeeper"},
		{args: "import /new --from-zookeeper " + whole, exit: cli.ExitFailed, err: "ZooKeeper"},
		{args: "import /new --dry-run -i " + unsorted, out: `\+ /new\n\+ /new/c\n\+ /new/b\n3 created.*\n`, at: "/new=(none)"},
		{args: "import /new --dry-run -i " + empty, exit: cli.ExitUsage, err: "the body has no lines"},
		{args: "import /new --input=", in: good, exit: cli.ExitUsage, err: "must not be empty", at: "/new=(none)"},
		{args: "import /new --from-zookeeper=", in: good, exit: cli.ExitUsage, err: "must not be empty", at: "/new=(none)"},
		{args: "import /new --from-zookeeper " + processtest.RefusingAddr(t) + " --timeout 50ms", exit: cli.ExitFailed, err: "within 50ms"},
		{args: "import /new -i -", in: good, out: "1 created.*\n", at: "/new=one"},
		{args: "diff /app /none", exit: 2, err: "no_node"},
		{args: "diff - -", exit: 2, err: "standard input"},
		{args: "diff @" + whole + " @" + cut, exit: 2, out: "(?s).*", err: cut + ", line 2"},
		{args: "diff @" + whole + " @" + unsorted, exit: 2, out: "(?s).*", err: "not the order of an export"},
		{args: "diff @" + whole + " @" + noData, exit: 2, out: "(?s).*", err: "has no data for /a"},
		{args: "diff @" + whole + " @" + noData + " --no-data", exit: 1, out: "- /a/b\n"},
		{args: "diff @" + empty + " -", in: good, exit: 1, out: `\+ /a\n`},
		{args: "diff @" + whole + " @" + empty, exit: 1, out: "- /a\n- /a/b\n"},
		{args: "diff @" + whole + " /app", exit: 1, out: `- /app/b\n\+ /app/x\n\+ /app/y\n`},
		{args: "diff http://%zz /app", exit: 2, err: "%zz"},
	})
	if left, err := os.ReadDir(dir); err != nil || len(left) != 5 {
		t.Errorf("after the failed exports, the directory contains %v (%v), want only the 5 input files", left, err)
	}
	t.Run("a truncated second line", func(t *testing.T) {
		s := serve(t)
		_, stderr := mustExit(t, cli.ExitUsage, "", "import", "/new", "-i", cut)
		if !strings.Contains(stderr, "after 1 line: 1 created") || !strings.Contains(stderr, "line 2: ") || !strings.Contains(stderr, "correct the export") {
			t.Errorf("stderr %q, want the progress, the number of the invalid line and advice", stderr)
		}
		if dataAt(s, "/new") != "one" {
			t.Errorf("after the failed import, /new = %q, want \"one\" from the valid first line", dataAt(s, "/new"))
		}
	})
}

// A truncated export fails and leaves no file. If it was piped, import and diff fail too.
func TestAnExportThatIsCutOff(t *testing.T) {
	s := serveAllModes(t)
	for name, handler := range map[string]http.HandlerFunc{
		"in the middle of a line": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Holt-Zxid", "0")
			w.Header().Set("Trailer", "Holt-Znodes")
			io.WriteString(w, `{"path":"/app","mode":"persistent","data":""}`+"\n"+`{"path":"/app/x"`)
			http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		},
		"with fewer lines than the trailer announces": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Holt-Zxid", "0")
			w.Header().Set("Trailer", "Holt-Znodes")
			io.WriteString(w, `{"path":"/app","mode":"persistent","data":""}`+"\n")
			w.Header().Set("Holt-Znodes", "2")
		},
	} {
		s.Before(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/sync" {
				handler(w, r)
			}
		})
		file := filepath.Join(t.TempDir(), "out")
		_, stderr := mustExit(t, cli.ExitUnreachable, "", "export", "/app", "-o", file)
		if _, err := os.Stat(file); !strings.Contains(stderr, "interrupted after line 1") || !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: stderr %q, Stat error %v; want an interruption after line 1 and no file", name, stderr, err)
		}
		piped, _ := mustExit(t, cli.ExitUnreachable, "", "export", "/app")
		s.Before(nil)
		for _, command := range []string{"import /copy", "import /copy --dry-run", "diff - /app"} {
			exit, _, stderr := holt(t.Context(), piped, strings.Fields(command)...)
			if exit == cli.ExitDone || !strings.Contains(stderr, "'holt export' failed") || strings.Contains(stderr, "correct the export") {
				t.Errorf("%s: holt %s exited with %d and printed %q, want it to blame the failed export", name, command, exit, stderr)
			}
		}
		for _, input := range []string{piped, ""} {
			if exit, out, _ := holt(t.Context(), input, "import", "/copy"); exit == cli.ExitDone {
				t.Errorf("%s: the import of %q succeeded with %q, want an error", name, input, out)
			}
		}
	}
}

// slowInput delays its first bytes, and records how many requests were sent before them.
type slowInput struct {
	io.Reader
	began    bool
	requests *atomic.Int64 // the number of requests that the server has received
	early    int64         // that number when the first bytes were read
}

func (u *slowInput) Read(p []byte) (int, error) {
	if !u.began {
		u.began = true
		<-time.After(100 * time.Millisecond)
		u.early = u.requests.Load()
	}
	return u.Reader.Read(p)
}

// A member waits only a limited time for each line, so a slow producer must not use up that time.
func TestImportSendsNoRequestBeforeItHasInput(t *testing.T) {
	s := serve(t)
	var requests atomic.Int64
	s.Before(func(http.ResponseWriter, *http.Request) { requests.Add(1) })
	for _, args := range [][]string{{"import", "/new", "--dry-run"}, {"import", "/new"}} {
		requests.Store(0)
		in := &slowInput{Reader: strings.NewReader(`{"path":"/a","mode":"persistent","data":""}` + "\n"), requests: &requests}
		var out strings.Builder
		exit := execute(t.Context(), &commands{}, args, &cli.Console{In: in, Out: &out, Err: io.Discard})
		if exit != cli.ExitDone || !strings.Contains(out.String(), "1 created") || in.early != 0 || requests.Load() == 0 {
			t.Errorf("%v: exit status %d, output %q; %d requests, %d of them before there was a line; want 0, 1 created and no early request", args, exit, out.String(), requests.Load(), in.early)
		}
	}
}

// abortingBody is a request body that aborts the connection once the server has read the given number of bytes.
type abortingBody struct {
	io.ReadCloser
	left int
}

func (d *abortingBody) Read(p []byte) (int, error) {
	if d.left <= 0 {
		panic(http.ErrAbortHandler)
	}
	n, err := d.ReadCloser.Read(p)
	d.left -= n
	return n, err
}

// The import of a file is retried automatically. Standard input cannot be reread, so the user is advised to repeat the
// import.
func TestImportResumesAfterABrokenConnection(t *testing.T) {
	s := serve(t)
	var lines strings.Builder
	lines.WriteString(`{"path":"/a","mode":"persistent","data":""}` + "\n")
	for i := range 2000 {
		fmt.Fprintf(&lines, `{"path":"/a/%05d","mode":"persistent","data":"%d"}`+"\n", i, i)
	}
	file := filepath.Join(t.TempDir(), "in")
	if err := os.WriteFile(file, []byte(lines.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	attempts := 0
	s.Before(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut {
			return
		}
		if attempts++; attempts > 2 {
			return
		}
		r.Body = &abortingBody{r.Body, 60_000}
	})
	out, _ := mustExit(t, cli.ExitDone, "", "import", "/copy", "-i", file)
	if want := "2001 created, 0 updated, 0 unchanged, 0 kept, 0 skipped\n"; out != want || attempts != 3 {
		t.Errorf("import printed %q after %d attempts, want %q after 3", out, attempts, want)
	}
	attempts = 0
	_, stderr := mustExit(t, cli.ExitUnknown, lines.String(), "import", "/other")
	if !strings.Contains(stderr, "run the import again") {
		t.Errorf("stderr %q, want advice to run the import again", stderr)
	}
	s.Before(nil)
	out, _ = mustExit(t, cli.ExitDone, lines.String(), "import", "/other")
	if !strings.Contains(out, " 0 updated") || dataAt(s, "/other/01999") != "1999" {
		t.Errorf("the repeated import printed %q and left /other/01999 = %q, want 0 updated and 1999", out, dataAt(s, "/other/01999"))
	}
}

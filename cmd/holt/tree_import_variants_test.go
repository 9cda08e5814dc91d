package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// holt import accepts a byte order mark, CRLF, siblings in any order and a missing final newline. It rejects other
// formats and invalid lines with an error that names the problem. A dry run gives the same result in each case.
func TestImportAndItsDryRunAgreeOnFileVariants(t *testing.T) {
	root := `{"path":"/a","mode":"persistent","data":"one"}` + "\n"
	b, c := `{"path":"/a/b","mode":"persistent","data":"two"}`+"\n", `{"path":"/a/c","mode":"persistent","data":""}`+"\n"
	utf16 := "\xff\xfe"
	for _, r := range root {
		utf16 += string([]byte{byte(r), 0})
	}
	const good = ""
	for name, tt := range map[string]struct{ text, wantErr string }{
		"plain":                 {root + b + c, good},
		"a BOM":                 {"\uFEFF" + root + b + c, good},
		"a BOM and CRLF":        {"\uFEFF" + strings.ReplaceAll(root+b+c, "\n", "\r\n"), good},
		"two files in one":      {root + "\uFEFF" + b + "\n" + c, good},
		"siblings in any order": {root + c + b, good},
		"no newline at the end": {strings.TrimSpace(root + b), good},
		"indented JSON":         {"{\n  \"path\": \"/a\"\n}\n", "line 1: it ends in the middle: write each znode on one line"},
		"a list":                {"[\n" + root + "]", "jq -c"},
		"UTF-16":                {utf16, "UTF-16"},
		"CR":                    {strings.ReplaceAll(root+b, "\n", "\r"), "end each line with a newline"},
		"an export of etcd":     {`{"header":{"revision":3},"kvs":[{"key":"L2E=","value":"MQ=="}],"count":1}`, "expected one znode per line"},
		"an export of Consul":   {"[\n\t{\n\t\t\"key\": \"a\"\n\t}\n]\n", "write each znode on one line with path, mode and data"},
		"a dump":                {`{"a":{"b":"two"}}`, "expected one znode per line"},
		"Latin 1":               {root + strings.ReplaceAll(b, "two", "caf\xe9"), "line 2: invalid JSON: it is not valid UTF-8"},
		"a misspelt field":      {root + strings.ReplaceAll(b, "data", "value"), "line 2"},
		"a field twice":         {root + strings.ReplaceAll(b, `"data":"two"`, `"data":"x","data":"y"`), "line 2"},
		"no data":               {root + strings.ReplaceAll(b, `,"data":"two"`, ""), "line 2: the field data is missing"},
		"an unknown mode":       {root + strings.ReplaceAll(b, "persistent", "durable"), "line 2: mode must be"},
		"a ttl without mode":    {root + strings.ReplaceAll(b, `"data"`, `"ttl_ms":5,"data"`), "line 2"},
		"broken base64":         {root + strings.ReplaceAll(b, `"data"`, `"encoding":"base64","data"`), "line 2"},
		"a missing parent":      {root + strings.ReplaceAll(b, "/a/b", "/a/x/y"), "line 2: the parent of /a/x/y is missing"},
		"another tree":          {root + strings.ReplaceAll(b, "/a/b", "/b"), "line 2: /b is not below /a"},
		"a path with dots":      {root + strings.ReplaceAll(b, "/a/b", "/a/.."), "line 2"},
		"too much data":         {root + strings.ReplaceAll(b, "two", strings.Repeat("x", 1<<20+1)), "line 2: the data of /a/b has more than 1048576 bytes"},
		"nothing":               {"\n", "no lines"},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t)
			file := filepath.Join(t.TempDir(), "tree")
			if err := os.WriteFile(file, []byte(tt.text), 0o600); err != nil {
				t.Fatal(err)
			}
			dry, dryOut, dryErr := holt(t.Context(), "", "import", "/new", "--dry-run", "-i", file)
			if dataAt(s, "/new") != "(none)" {
				t.Fatal("the dry run created /new")
			}
			exit, out, err := holt(t.Context(), "", "import", "/new", "-i", file)
			if exit != dry || (exit == cli.ExitDone) != (tt.wantErr == good) || !strings.Contains(err, tt.wantErr) || !strings.Contains(dryErr, tt.wantErr) {
				t.Fatalf("the dry run exited with status %d: %s\nthe import with status %d: %s\nwant the same status and the error %q", dry, dryErr, exit, err, tt.wantErr)
			}
			if exit == cli.ExitDone && !strings.HasSuffix(dryOut, out) {
				t.Errorf("the dry run printed %q and the import %q, want the same totals", dryOut, out)
			}
		})
	}
}

// txn, pipeline and diff accept a byte order mark and CRLF, and set stores them unchanged. Common mistakes get a
// specific error: JSON that spans lines, an unknown field or mode, an oversized line, a value that starts with a dash,
// a missing parent, and deleting the root.
func TestSubcommandsHandleInputVariantsAndMistakes(t *testing.T) {
	runCommandCases(t, []commandCase{
		{args: "txn -", in: "\uFEFF" + `[{"op":"set","path":"/app","data":"1.50"}]` + "\r\n", out: "set /app version 1\n", at: "/app=1.50"},
		{args: "pipeline", in: "\uFEFF" + `{"op":"set","path":"/app","data":"two"}` + "\r\n" + `{"op":"set","path":"/app","data":"three"}`,
			out: `{"line":1,.*"code":"ok".*}\n{"line":2,.*"code":"ok".*}\n`, at: "/app=three"},
		{args: "pipeline", in: "{\"txn\":[\n{\"op\":\"set\",\"path\":\"/app\",\"data\":\"two\"},\n{\"op\":\"set\",\"path\":\"/app\",\"data\":\"three\"}\n]}\n",
			exit: cli.ExitUsage, out: `{"line":1,.*"code":"bad_arguments".*}\n`, err: "jq -c", at: "/app=one"},
		{args: "diff - /app", in: "\uFEFF" + `{"path":"/app","mode":"persistent","data":"one"}` + "\r\n", exit: cli.ExitFailed, out: `\+ /app/x\n\+ /app/y\n`},
		{args: "diff - /app", in: `{"path":"/app","mode":"persistent","value":"one"}`, exit: cli.ExitUsage, err: `line 1: unknown field "value"`},
		{args: "diff - /app", in: `{"path":"/app","mode":"Persistent","data":"one"}`, exit: cli.ExitUsage, err: `line 1: mode must be persistent, `},
		{args: "diff - /app", in: `{"path":"/app","mode":"lasting","data":"one"}`, exit: cli.ExitUsage, err: `line 1: mode must be persistent, `},
		{args: "pipeline", in: "\n" + strings.Repeat("x", cli.MaxInput+1), exit: cli.ExitUsage, err: "line 2 is longer than 41943040 bytes"},
		{args: "set /app -5", exit: cli.ExitUsage, err: "put -- before", at: "/app=one"},
		{args: "set /app -- -5", at: "/app=-5"},
		{args: "set /none/x 5", exit: cli.ExitNotFound, err: "--parents to create"},
		{args: "create /none/x 5", exit: cli.ExitNotFound, err: "--parents to create"},
		{args: "rm /", exit: cli.ExitUsage, err: "the root znode / cannot be deleted"},
		{args: "set /app -", in: "\uFEFFas it is\r\n", at: "/app=\uFEFFas it is\r\n"},
	})
}

// import --from-zookeeper skips a znode that is too large for holt, lists it as text or JSON, and exits with status 10
// unless --allow-missing is given.
func TestAnImportFromZooKeeperReportsSkippedZnodes(t *testing.T) {
	serve(t)
	source := filepath.Join("testdata", "zookeeper-large") // /big has a byte more than a znode may have, and a child
	out, stderr := mustExit(t, cli.ExitLeftOut, "", "import", "/new", "--from-zookeeper", source)
	const totals = "3 created, 0 updated, 0 unchanged, 0 kept, 1 skipped\n"
	if out != totals || !strings.Contains(stderr, `"/big": `) || !strings.Contains(stderr, "--allow-missing") {
		t.Errorf("printed %q, stderr %q; want %q and a warning about /big", out, stderr, totals)
	}
	out, _ = mustExit(t, cli.ExitLeftOut, "", "import", "/new", "--from-zookeeper", source, "--json")
	if !strings.Contains(out, `"same":3`) || !strings.Contains(out, `"zookeeper":{"znodes":3,`) || !strings.Contains(out, `"left_out":1,"left_out_list":["\"/big\": `) {
		t.Errorf("import --json printed %q, want 3 unchanged znodes and /big left out", out)
	}
	if out, _ = mustExit(t, cli.ExitLeftOut, "", "import", "/other", "--from-zookeeper", source, "--dry-run"); !strings.HasSuffix(out, totals) {
		t.Errorf("the dry run printed %q, want it to end with %q", out, totals)
	}
	mustExit(t, cli.ExitDone, "", "import", "/new", "--from-zookeeper", source, "--allow-missing")
	mustExit(t, cli.ExitUsage, "", "import", "/new", "--allow-missing")
}

package main

import (
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// holt edit writes only if the editor has changed the file and no other client has changed the znode. It drops a final
// newline that the editor added. After a conflict, a denial or a failed editor, it keeps the draft and prints its name.
func TestEditWritesWithCompareAndSwap(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, stored, editor string
		status               int
		want, draft          string
	}{
		{"a change", "old\n", `grep -q old "${1%.json}.json" && echo new >"$1"`, cli.ExitDone, "new\n", ""},
		{"an editor that renames and adds a newline", "old", `echo new >next; mv next "$1"`, cli.ExitDone, "new", ""},
		{"no change", "old", `holt set /a.json theirs; echo >>"$1"`, cli.ExitDone, "theirs", ""},
		{"an editor that adds a Windows newline", "a\r\nb", `printf 'a\r\nc\r\n' >"$1"`, cli.ExitDone, "a\r\nc", ""},
		{"an editor that handles an interrupt", "old", `kill -INT $PPID "$(cat pid)"; holt get /a.json; echo new >"$1"`, cli.ExitDone, "new", ""},
		{"a deleted file", "old", `rm "$1"`, cli.ExitFailed, "old", ""},
		{"a concurrent write", "old", `holt set /a.json theirs; echo mine >"$1"`, cli.ExitPrecondition, "theirs", "mine\n"},
		{"a recreated znode", "old", `holt rm /a.json; holt set /a.json theirs; echo mine >"$1"`, cli.ExitPrecondition, "theirs", "mine\n"},
		{"a denied write", "old", `holt acl set /a.json world:anyone:r; echo mine >"$1"`, cli.ExitRefused, "old", "mine\n"},
		{"a failed editor", "old", `echo mine >"$1"; exit 1`, cli.ExitFailed, "old", "mine\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			e := newScriptEnv(t, test.editor)
			put(e.server, "/a.json", test.stored)
			status, out := e.run(`env TMPDIR="$PWD" EDITOR='sh program' sh -c 'echo $$ >pid; exec holt edit /a.json'`)
			if got := dataAt(e.server, "/a.json"); status != test.status || got != test.want {
				t.Errorf("exit status %d and data %q, want %d and %q; output: %s", status, got, test.status, test.want, out)
			}
			drafts, _ := filepath.Glob(filepath.Join(e.dir, "holt-edit-*"))
			draft := strings.Join(drafts, "")
			if fileText(draft) != test.draft || !strings.Contains(out, draft) || draft == "" && strings.Contains(out, "your changes") {
				t.Errorf("the draft file %q holds %q and the output is %q; want %q, and a mention of the draft only if there is one",
					draft, fileText(draft), out, test.draft)
			}
		})
	}
}

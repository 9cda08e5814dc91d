package main

import (
	"bytes"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// onTerminal runs a command line as if standard error were a terminal, and returns the text written there.
func onTerminal(t *testing.T, args string) string {
	t.Helper()
	var stderr bytes.Buffer
	if exit := execute(t.Context(), &commands{}, strings.Fields(args), &cli.Console{In: strings.NewReader(""), Out: io.Discard, Err: &stderr, Terminal: true}); exit != cli.ExitDone {
		t.Errorf("holt %s: exit status %d, stderr %s; want 0", args, exit, stderr.String())
	}
	return stderr.String()
}

// On a terminal, export, import, snapshot save and snapshot restore show a byte count and erase it at the end. With
// --json or without a terminal, export shows no progress.
func TestLongSubcommandsShowProgressOnlyOnATerminal(t *testing.T) {
	serve(t)
	dir := t.TempDir()
	export, backup := filepath.Join(dir, "export"), filepath.Join(dir, "backup")
	for _, c := range []struct{ args, want string }{
		{"export /app -o " + export, `(\r\x1b\[Kholt export: [0-9]+ B)+\r\x1b\[K3 znodes of /app .*\n`},
		{"export /app", `(\r\x1b\[Kholt export: [0-9]+ B)+\r\x1b\[K3 znodes of /app .*\n`},
		{"snapshot save " + backup, `(\r\x1b\[Kholt snapshot save: [0-9.]+ (B|KiB))+\r\x1b\[K[0-9]+ bytes, .*\n`},
		{"import /new -i " + export, `(\r\x1b\[Kholt import: [0-9]+ B of [0-9]+ B \([0-9]+ %\))+\r\x1b\[K`},
		{"snapshot restore --replace " + backup, `(\r\x1b\[Kholt snapshot restore: [0-9.]+ (B|KiB) of [0-9.]+ (B|KiB) \([0-9]+ %\))+\r\x1b\[K`},
		{"import /new --dry-run -i " + export, `(\r\x1b\[Kholt import: [0-9]+ B of [0-9]+ B \([0-9]+ %\))+\r\x1b\[K`},
		{"export /app --json -o " + export, `{.*}\n`},
	} {
		if stderr := onTerminal(t, c.args); !regexp.MustCompile(`\A` + c.want + `\z`).MatchString(stderr) {
			t.Errorf("holt %s printed %q, want a match for %q", c.args, stderr, c.want)
		}
	}
	if _, _, stderr := holt(t.Context(), "", "export", "/app", "-o", export); strings.Contains(stderr, "\r") {
		t.Errorf("without a terminal, holt export printed %q, want no progress", stderr)
	}
}

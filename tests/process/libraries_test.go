package process

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// Programs that use common HTTP libraries get the expected results from two compare-and-swaps with one ETag, a session
// from opening to closing, long polls, and a resumed stream of non-ASCII text. The two EventSource libraries run only
// the stream.
func TestCommonHTTPLibraries(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const (
		text   = "Zürich Århus 入口 выход 🦦 a\u0085b\u2028c\u2029d"
		stream = "stream " + text + "\n"
		all    = "swap 200 412\nsession 200 200 204 410\npoll " + text + " 304\n" + stream
	)
	m := bin.NewMember(t, "a").Start().Ready()
	if _, err := m.Client().Put(t.Context(), "/text", []byte(text), client.Any()); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(bin.Root, "tests", "process", "testdata", "libraries")
	for i, c := range []struct{ library, probe, command, want string }{
		{"curl", "curl -V && jq -V", `sh "$DIR/curl.sh"`, all},
		{"requests", "/usr/bin/python3 -c 'import requests'", `/usr/bin/python3 "$DIR/with_requests.py"`, all},
		{"fetch", "node -v", `node "$DIR/fetch.mjs"`, all},
		{"HttpClient", "java -d jdk.compiler", `java -XX:TieredStopAtLevel=1 "$DIR/Scenarios.java"`, all},
		{
			"event-source-polyfill", "ls ../npm/node_modules/event-source-polyfill",
			`node "$DIR/event-source.mjs" event-source-polyfill`, stream,
		},
		{
			"fetch-event-source", "ls ../npm/node_modules/@microsoft/fetch-event-source",
			`node "$DIR/event-source.mjs" @microsoft/fetch-event-source`, stream,
		},
	} {
		t.Run(c.library, func(t *testing.T) {
			t.Parallel()
			if exec.Command("sh", "-c", c.probe).Run() != nil {
				needs.Missing(t, c.library+" (tests/scripts/install installs it)")
			}
			ctx, cancel := context.WithTimeout(t.Context(), harness.SettleTime)
			defer cancel()
			cmd := exec.CommandContext(ctx, "sh", "-c", fmt.Sprintf("exec %s %s/v1 /%d/Århus", c.command, m.URL, i))
			cmd.Dir = t.TempDir()
			cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C.UTF-8", "DIR=" + dir}
			cmd.Stderr = harness.NewLog(t, c.library)
			if got, err := cmd.Output(); err != nil || string(got) != c.want {
				t.Errorf("the program printed %q (error: %v), want %q", got, err, c.want)
			}
		})
	}
}

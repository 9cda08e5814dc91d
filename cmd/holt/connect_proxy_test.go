package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// proxyErrorPage returns a handler that responds with an HTML page, as a proxy in front of the members might.
func proxyErrorPage(status int, server string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "text/html")
		w.Header().Set("Server", server)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, "<html><body>this is nginx</body></html>")
	}
}

// If a proxy responds with an HTML page in place of a member, the error quotes the proxy's Server header. It advises a
// retry for status 502, and connecting to a member directly for the statuses that a retry would not change.
func TestErrorsNameTheProxyThatResponded(t *testing.T) {
	s := serve(t)
	export := `{"path":"/new","mode":"persistent","data":"x"}`
	for _, tt := range []struct {
		status   int
		in, args string
		exit     int
		again    bool // whether the error should advise a retry
	}{
		{413, "", "set /app two", cli.ExitRefused, false},
		{413, export, "import /new", cli.ExitRefused, false},
		{413, `{"op":"create","path":"/p"}`, "pipeline --timeout 2s", cli.ExitUnknown, false},
		{200, "", "get /app", cli.ExitFailed, false},
		{200, "", "ls /app", cli.ExitFailed, false},
		{200, "", "set /app two", cli.ExitUnknown, false},
		{200, `{"op":"create","path":"/p"}`, "pipeline --timeout 2s", cli.ExitUnknown, false},
		{403, "", "set /app two", cli.ExitFailed, false},
		{403, "", "ls /app", cli.ExitFailed, false},
		{302, export, "import /new", cli.ExitFailed, false},
		{502, "", "set /app two --timeout 1s", cli.ExitUnknown, true},
	} {
		s.Before(proxyErrorPage(tt.status, "nginx/1.22.1"))
		exit, _, stderr := holt(t.Context(), tt.in, strings.Fields(tt.args)...)
		again := strings.Contains(stderr, "; to retry safely") || strings.Contains(stderr, "; repeat the command with") || strings.Contains(stderr, "run the import again")
		if exit != tt.exit || !strings.Contains(stderr, "nginx/1.22.1") || again != tt.again || !again && !strings.Contains(stderr, "connect to a member directly") {
			t.Errorf("HTTP %d in response to %s: exit status %d, stderr %q; want %d, the proxy's name, and advice to retry (%t) or else to connect directly",
				tt.status, tt.args, exit, stderr, tt.exit, tt.again)
		}
	}
}

// Without its trailer, an export may be incomplete. It fails, leaves no file, and blames the proxy instead of the members.
func TestAnExportFailsIfAProxyDropsItsHTTPTrailer(t *testing.T) {
	s := serve(t)
	s.Before(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Server", "nginx/1.22.1")
		w.Header().Set("Holt-Zxid", "7")
		_, _ = io.WriteString(w, `{"path":"/app","mode":"persistent","data":""}`+"\n")
	})
	file := filepath.Join(t.TempDir(), "out")
	exit, _, stderr := holt(t.Context(), "", "export", "/app", "-o", file)
	if _, err := os.Stat(file); err == nil || exit != cli.ExitFailed || !strings.Contains(stderr, "drops trailers (nginx/1.22.1)") || strings.Contains(stderr, "no response") {
		t.Errorf("exit status %d, stderr %q, Stat error %v; want 1, a message about dropped trailers and no file", exit, stderr, err)
	}
}

//go:build !windows

package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// The default name consists of the host, the process ID and the program's base name, and never includes arguments. It
// is truncated and stripped of control characters, so that it is valid.
func TestDefaultSessionName(t *testing.T) {
	install := func(name string) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, nil, 0o700); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for _, test := range []struct {
		name, host string
		command    []string
		want       string
	}{
		{"program in PATH", "web-1", []string{"sh", "-c", "mysql -pSECRET"}, "web-1:7 sh"},
		{"program with a directory", "web-1", []string{install("backup.sh")}, "web-1:7 backup.sh"},
		{"quoted command line", "web-1", []string{"mysql -pSECRET"}, "web-1:7"},
		{"quoted command line that ends in a program", "web-1", []string{"env KEY=SECRET /bin/sh"}, "web-1:7"},
		{"no program", "web-1", nil, "web-1:7"},
		{"control characters", "web\xff\n", []string{install("a\x1b\u202eb")}, "web\ufffd:7 ab"},
		{"long host", strings.Repeat("h", 255), []string{"sh"}, strings.Repeat("h", maxHostBytes) + ":7 sh"},
		{"long program", "ab", []string{install(strings.Repeat("ж", 100))}, "ab:7 " + strings.Repeat("ж", 61)},
	} {
		got := defaultSessionName(test.host, 7, test.command)
		if err := (znode.Label{Name: got}).Validate(); got != test.want || err != nil {
			t.Errorf("%s: defaultSessionName() = %q (%v), want the valid name %q", test.name, got, err, test.want)
		}
	}
}

// If a cluster of an older release rejects session names, OpenSession retries without the default name. It does not
// after another error, or if the user chose the name. The test's server accepts any session without a name, so a
// success shows that there was a second attempt.
func TestADefaultNameIsDroppedOnlyIfItCausedTheRefusal(t *testing.T) {
	for _, tt := range []struct {
		status  int
		code    wire.Code
		detail  string
		dropped bool
	}{
		{503, wire.Behind, "a session name needs cluster version 6, but the cluster is at version 5", true},
		{503, wire.Behind, "a session with a name is for clusters of which every member is of this version, or a later one", true},
		{400, wire.BadArguments, `parameter "name" is not known here`, true},
		{503, wire.Behind, "the cluster is awaiting data", false},
		{400, wire.BadArguments, "the timeout is too long", false},
	} {
		t.Run(tt.detail, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Holt-Zxid", "1")
				if r.URL.Query().Has("name") {
					w.Header().Set("Content-Type", "application/problem+json")
					w.WriteHeader(tt.status)
					_ = json.NewEncoder(w).Encode(wire.Problem{Code: tt.code, Status: tt.status, Detail: tt.detail})
					return
				}
				w.WriteHeader(http.StatusCreated)
				_, _ = io.WriteString(w, `{"id":"0123456789abcdef0123456789abcdef","owner":"s1","timeout_ms":60000}`)
			}))
			defer server.Close()
			c, err := client.New(client.Config{Endpoints: []string{server.URL}, Timeout: time.Second})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			for _, chosen := range []*string{nil, new("billing")} {
				flags := OpenFlags{SessionName: chosen}
				flags.NameAfter([]string{"sh"})
				s, err := flags.OpenSession(t.Context(), c, 0)
				if err == nil {
					s.Leave()
				}
				if wantErr := chosen != nil || !tt.dropped; (err != nil) != wantErr {
					t.Errorf("OpenSession() with the name %q = %v, want an error: %t", flags.ChosenName(), err, wantErr)
				}
			}
		})
	}
}

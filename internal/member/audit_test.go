package member

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"holt/tests/processtest"
)

// putZnode writes a znode and fails the test unless it is created.
func putZnode(t *testing.T, addr, path string) {
	t.Helper()
	req, _ := http.NewRequest(http.MethodPut, "http://"+addr+"/v1/znodes"+path, nil)
	res, err := http.DefaultClient.Do(req)
	if err != nil || res.StatusCode != http.StatusCreated {
		t.Fatalf("PUT %s: %v, %v; want status 201", path, res, err)
	}
	res.Body.Close()
}

// After the audit log has been renamed, the member creates a new file with mode 0600 without needing a signal. Once the
// member has exited, that file contains only the record of the write that followed the rename.
func TestAuditLogIsReopenedAfterARenameAndFlushedAtShutdown(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "audit.log")
	s := processtest.Serve(t, "", "HOLT_AUDIT_LOG="+path)
	addr := s.Ready()
	putZnode(t, addr, "/before")
	processtest.Eventually(t, "the first line is written", func() bool {
		text, _ := os.ReadFile(path)
		return strings.Contains(string(text), "/before")
	})
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	putZnode(t, addr, "/after")
	s.Signal(syscall.SIGTERM)
	s.Exit()
	text, _ := os.ReadFile(path)
	var line struct {
		Member string
		Paths  []string
	}
	if err := json.Unmarshal(text, &line); err != nil || line.Member != "m1" || line.Paths[0] != "/after" {
		t.Errorf("the new file contains %q: %v, want one record of m1 for /after", text, err)
	}
	if info, err := os.Stat(path); err != nil {
		t.Errorf("Stat(new audit log) = %v, want the file to exist", err)
	} else if info.Mode().Perm() != 0o600 {
		t.Errorf("the new audit log has the mode %#o, want 0600", info.Mode().Perm())
	}
}

func TestMemberKeepsServingAndCountsDroppedLinesIfItsAuditLogFails(t *testing.T) {
	for name, c := range map[string]struct{ shell, destination string }{
		"full disk":   {"", "/dev/full"},
		"broken pipe": {"mkfifo pipe && exec 3<>pipe >pipe 3<&-", "-"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if c.destination == "/dev/full" && runtime.GOOS != "linux" {
				t.Skip("only Linux has /dev/full")
			}
			s := processtest.Serve(t, c.shell, "HOLT_AUDIT_LOG="+c.destination)
			addr := s.Ready()
			putZnode(t, addr, "/a")
			s.Await("dropping lines of the audit log")
			putZnode(t, addr, "/b")
			res, err := http.Get("http://" + addr + "/metrics")
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			if metrics, _ := io.ReadAll(res.Body); !regexp.MustCompile(`\nholt_audit_lines_dropped_total [12]\n`).Match(metrics) {
				t.Errorf("after two writes, the metric is %q, want holt_audit_lines_dropped_total to be 1 or 2",
					regexp.MustCompile(`\nholt_audit_lines_dropped_total .*`).Find(metrics))
			}
		})
	}
}

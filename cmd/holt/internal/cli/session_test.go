//go:build !windows

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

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

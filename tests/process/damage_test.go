package process

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// The files of a data directory that these tests damage.
const (
	logFile      = "raft.db"
	journalFile  = "raft.journal"
	identityFile = "identity.json"
)

// boltPage is the size of a page of the log file on the machines the tests run on, in bytes.
const boltPage = 4096

// stoppedMemberWithData returns a killed member whose log file holds 200 znodes and the marker. It restarts the member
// once, which moves the entries from the journal to the log file.
func stoppedMemberWithData(t *testing.T, name string) *harness.Member {
	t.Helper()
	m := bin.NewMember(t, name).Start().Ready()
	c := m.Client()
	for i := range 200 {
		if _, err := c.Put(t.Context(), fmt.Sprintf("/n%03d", i), bytes.Repeat([]byte{'x'}, 2000), client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Put(t.Context(), "/marked", []byte(marker), client.Any()); err != nil {
		t.Fatal(err)
	}
	m.Kill()
	m.Start().Ready().Kill()
	return m
}

// marker is znode data that tests can search for in a member's files.
const marker = "a sentence that is in one entry alone"

// In each case, the log, the journal or the identity file is missing, corrupt or taken from another member. The member
// exits with the status for storage errors and a message that names the directory, the damage and the remedy. It prints
// no stack trace, and its files keep their sizes.
func TestAMemberRefusesADamagedDataDirectory(t *testing.T) {
	t.Parallel()
	original, other := stoppedMemberWithData(t, "model"), stoppedMemberWithData(t, "other")
	for name, c := range map[string]struct {
		damage      func(t *testing.T, dir string)
		wantMessage string
	}{
		"the log is empty":     {func(t *testing.T, dir string) { truncate(t, filepath.Join(dir, logFile), 0) }, "may have voted"},
		"the log is missing":   {func(t *testing.T, dir string) { remove(t, filepath.Join(dir, logFile)) }, "may have voted"},
		"the log is truncated": {truncateLog, "cut short"},
		"a page is zeroed":     {zeroPages, "damaged"},
		"the log is garbage": {func(t *testing.T, dir string) {
			write(t, filepath.Join(dir, logFile), bytes.Repeat([]byte("no log "), 9000))
		}, logFile},
		"the log is from another member":     {func(t *testing.T, dir string) { copyFile(t, other.Dir, dir, logFile) }, "does not belong"},
		"the journal is missing":             {func(t *testing.T, dir string) { remove(t, filepath.Join(dir, journalFile)) }, "missing"},
		"the journal is truncated":           {func(t *testing.T, dir string) { truncate(t, filepath.Join(dir, journalFile), 1*mib) }, "cut short"},
		"the journal is from another member": {func(t *testing.T, dir string) { copyFile(t, other.Dir, dir, journalFile) }, "does not belong"},
		"the identity is from another member": {func(t *testing.T, dir string) { copyFile(t, other.Dir, dir, identityFile) },
			"belongs to member"},
		"the identity is missing":   {func(t *testing.T, dir string) { remove(t, filepath.Join(dir, identityFile)) }, "no identity file"},
		"the identity is malformed": {func(t *testing.T, dir string) { write(t, filepath.Join(dir, identityFile), []byte("{")) }, identityFile},
	} {
		t.Run(name, func(t *testing.T) {
			m := bin.NewMember(t, original.Name)
			if err := os.CopyFS(m.Dir, os.DirFS(original.Dir)); err != nil {
				t.Fatal(err)
			}
			c.damage(t, m.Dir)
			before := fileSizes(t, m.Dir)
			if code := m.Start().Exit(endTime); code != exitStorage {
				t.Errorf("the member exited with status %d, want %d", code, exitStorage)
			}
			if !m.Log.Has(m.Dir, c.wantMessage, "what to do: ") {
				t.Errorf("the log lacks a message with the directory, %q and a remedy:\n%s", c.wantMessage, m.Log)
			}
			if strings.Contains(m.Log.String(), "goroutine ") {
				t.Errorf("the log contains a stack trace, want only a message:\n%s", m.Log)
			}
			if after := fileSizes(t, m.Dir); after != before {
				t.Errorf("the refused start changed the file sizes from %s to %s", before, after)
			}
		})
	}
}

// This is the control for TestAMemberRefusesADamagedDataDirectory: copying a data directory does not damage it.
func TestTheUndamagedCopyStarts(t *testing.T) {
	t.Parallel()
	original := stoppedMemberWithData(t, "model")
	m := bin.NewMember(t, original.Name)
	if err := os.CopyFS(m.Dir, os.DirFS(original.Dir)); err != nil {
		t.Fatal(err)
	}
	// The copied Raft log contains the original member's addresses.
	m.Env["HOLT_RAFT_ADDR"], m.Env["HOLT_HTTP_ADDR"] = original.Env["HOLT_RAFT_ADDR"], original.Env["HOLT_HTTP_ADDR"]
	m.URL = original.URL
	z, err := m.Start().Ready().Client().Get(t.Context(), "/marked", client.Linearizable)
	if err != nil || string(z.Data) != marker {
		t.Fatalf("Get(/marked) on the copy = %v, %v, want %q", z, err, marker)
	}
}

// One byte of a znode's data is changed in raft.db. The member neither serves the znode nor becomes ready, and exits
// with the status for storage errors and a suggested remedy.
func TestOneFlippedByteInAnEntryIsNeverServed(t *testing.T) {
	t.Parallel()
	m := stoppedMemberWithData(t, "flipped")
	path := filepath.Join(m.Dir, logFile)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(b, []byte(marker)) {
		t.Fatal("the data is not in the log file: nothing to damage")
	}
	flipped := strings.Replace(marker, "sentence", "sentance", 1)
	write(t, path, bytes.ReplaceAll(b, []byte(marker), []byte(flipped)))

	m.Start()
	for !m.Ended() {
		if status, _, body := m.Get("/v1/znodes/marked"); status == http.StatusOK {
			t.Fatalf("the member with the damaged log served /marked as %q, want no successful read", body)
		}
		if m.Status("/readyz") == http.StatusOK {
			t.Fatal("the member is ready on a damaged log")
		}
	}
	if code := m.Exit(endTime); code != exitStorage {
		t.Errorf("the member exited with status %d, want %d", code, exitStorage)
	}
	if !m.Log.Has("replace the member") && !m.Log.Has("what to do: ") {
		t.Errorf("the message suggests no remedy:\n%s", m.Log)
	}
}

// fileSizes returns the names and sizes of the files in a directory, as JSON.
func fileSizes(t *testing.T, dir string) string {
	t.Helper()
	sizes := map[string]int64{}
	list, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range list {
		info, err := e.Info()
		if err != nil {
			t.Fatal(err)
		}
		if !e.IsDir() {
			sizes[e.Name()] = info.Size()
		}
	}
	b, _ := json.Marshal(sizes)
	return string(b)
}

// truncateLog cuts the log file in the middle of its data, not counting the preallocated space at its end.
func truncateLog(t *testing.T, dir string) {
	path := filepath.Join(dir, logFile)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	truncate(t, path, int64(len(bytes.TrimRight(b, "\x00")))/2/boltPage*boltPage)
}

// zeroPages zeroes the pages of the log file that contain the marker.
func zeroPages(t *testing.T, dir string) {
	path := filepath.Join(dir, logFile)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(b, []byte(marker)) / boltPage * boltPage
	for at > 0 { // Zero every copy, because only one of them is in use.
		clear(b[at : at+boltPage])
		if at = bytes.Index(b, []byte(marker)); at > 0 {
			at = at / boltPage * boltPage
		}
	}
	write(t, path, b)
}

func truncate(t *testing.T, path string, size int64) {
	t.Helper()
	if err := os.Truncate(path, size); err != nil {
		t.Fatal(err)
	}
}

func remove(t *testing.T, path string) {
	t.Helper()
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path string, b []byte) {
	t.Helper()
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

func copyFile(t *testing.T, from, to, name string) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(from, name))
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(to, name), b)
}

package guard

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"holt/tests/tier"
)

// checkFileEnv names the file that the test binary, started again as a child, is to check.
const checkFileEnv = "GUARD_TEST_CHECK_FILE"

// exitFound is the exit status of a child that has found damage.
const exitFound = 3

func TestMain(m *testing.M) {
	path := os.Getenv(checkFileEnv)
	if path == "" {
		os.Exit(m.Run())
	}
	if err := CheckFile(path); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(exitFound)
	}
}

func checkInChild(path string) error {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), checkFileEnv+"="+path, "GORACE=atexit_sleep_ms=0")
	return CheckInChild(cmd, path)
}

func TestCheckFileAcceptsAnIntactOrMissingFile(t *testing.T) {
	dir := usedDirectory(t)
	if err := CheckFile(filepath.Join(dir, BoltFile)); err != nil {
		t.Fatalf("CheckFile() of an intact file = %v, want nil", err)
	}
	if err := checkInChild(filepath.Join(dir, BoltFile)); err != nil {
		t.Fatalf("CheckInChild() of an intact file = %v, want nil", err)
	}
	if err := CheckFile(filepath.Join(dir, "no such file")); err != nil {
		t.Fatalf("CheckFile() of a missing file = %v, want nil", err)
	}
}

// Each of the first data pages is zeroed in turn. Either the check in a child process refuses the file, or the page was
// unused and every entry is still readable.
func TestAZeroedPageIsDetectedOrHarmless(t *testing.T) {
	tier.Slow(t)
	const pages, last = 16, 400
	dir := t.TempDir()
	sound := filepath.Join(dir, "sound.db")
	db, err := openBolt(osFiles{}, sound)
	noError(t, err)
	want := entries(1, last, 1)
	for run := range slices.Chunk(want, 100) {
		noError(t, db.StoreLogs(run))
	}
	noError(t, db.DeleteRange(1, last/2)) // This leaves unused pages.
	want = want[last/2:]
	noError(t, db.Close())

	page := os.Getpagesize()
	refused := 0
	for n := 2; n < 2+pages; n++ {
		path := filepath.Join(dir, fmt.Sprintf("zeroed%d.db", n))
		b, err := os.ReadFile(sound)
		noError(t, err)
		clear(b[n*page : (n+1)*page])
		noError(t, os.WriteFile(path, b, 0o600))

		err = checkInChild(path)
		if err == nil {
			readAll(t, path, want)
			continue
		}
		var bad *StoreError
		if !errors.As(err, &bad) || bad.Reason != ReasonDamaged || bad.Path != path {
			t.Errorf("with page %d zeroed, the check returned %v, want a StoreError that reports %s as damaged", n, err, path)
		}
		refused++
	}
	if refused == 0 || refused == pages {
		t.Errorf("%d of %d files were refused, want some refused and some accepted", refused, pages)
	}
}

// readAll opens a store and compares every entry.
func readAll(t *testing.T, path string, want []*raft.Log) {
	t.Helper()
	db, err := openBolt(osFiles{}, path)
	noError(t, err)
	defer db.Close()
	for _, w := range want {
		var got raft.Log
		if err := db.GetLog(w.Index, &got); err != nil || !slices.Equal(got.Data, w.Data) {
			t.Fatalf("%s passed the check, but GetLog(%d) = %v, %v, want %v", path, w.Index, got.Data, err, w.Data)
		}
	}
}

// If the child process that checks raft.db cannot start, CheckInChild returns an error that is not a StoreError.
func TestACheckerThatCannotStartIsNotReportedAsDamage(t *testing.T) {
	err := CheckInChild(exec.Command(filepath.Join(t.TempDir(), "no such program")), "raft.db")
	var bad *StoreError
	if err == nil || errors.As(err, &bad) {
		t.Errorf("CheckInChild() = %v, want an error that is not a StoreError", err)
	}
}

func TestPrefixWriterKeepsOnlyTheFirstBytes(t *testing.T) {
	h := &prefixWriter{limit: 5}
	for _, s := range []string{"abc", "def", "ghi"} {
		if n, err := h.Write([]byte(s)); n != 3 || err != nil {
			t.Errorf("Write(%q) = %d, %v, want 3, nil", s, n, err)
		}
	}
	if string(h.kept) != "abcde" {
		t.Errorf("the writer kept %q, want abcde", h.kept)
	}
}

// If the child process that checks raft.db reports a memory fault, the error says that the file seems damaged and includes
// the child's output. Some damage crashes the child before it can finish the check.
func TestACheckerThatFaultsIsReportedAsDamage(t *testing.T) {
	err := CheckInChild(exec.Command("sh", "-c", "echo fatal error: fault; exit 2"), "raft.db")
	if err == nil || !strings.Contains(err.Error(), "seems damaged") || !strings.Contains(err.Error(), "fatal error: fault") {
		t.Errorf("CheckInChild() = %v, want a report of damage that includes the child's output", err)
	}
}

// A permission error, or a checker that is killed or runs out of memory, is not reported as damage. The error advises
// keeping the data directory.
func TestAFailureWithoutEvidenceIsNotDamage(t *testing.T) {
	errs := []error{Damaged("snapshots", &os.PathError{Op: "open", Path: "state.bin", Err: syscall.EACCES}, "the snapshot is damaged")}
	for _, script := range []string{"echo permission denied; exit 1", "kill -9 $$", "echo fatal error: out of memory; exit 2"} {
		errs = append(errs, CheckInChild(exec.Command("sh", "-c", script), "raft.db"))
	}
	for _, err := range errs {
		if text := fmt.Sprint(err); strings.Contains(text, "damaged") || !strings.Contains(text, "keep the data directory") {
			t.Errorf("the check failed with %q, want the advice to keep the directory and no mention of damage", text)
		}
	}
}

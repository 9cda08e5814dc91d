// Package contract holds openapi.yaml to what others make of it: a client that is generated from it works, and a linter finds no error.
package contract

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"holt/httpapi/client/clienttest"
	"holt/tests/harness"
	"holt/tests/needs"
)

func TestMain(m *testing.M) { os.Exit(needs.Main(m)) }

// document is where openapi.yaml is.
func document(t *testing.T) string {
	t.Helper()
	root, err := harness.FindRoot()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(root, "openapi.yaml")
}

// A client that oapi-codegen makes of the whole document is built, and reads a znode. The program is a module of its own, so that the
// project does not depend on what generated code needs.
func TestAGeneratedClientReadsAZnode(t *testing.T) {
	s := clienttest.New()
	defer s.Close()
	dir := filepath.Join(filepath.Dir(document(t)), ".cache/contract") // always the same, or all would be compiled each time
	for _, old := range []string{"main.go", "go.mod", "go.sum", "api/gen.go"} {
		if err := os.Remove(filepath.Join(dir, old)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll(filepath.Join(dir, "api"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS("testdata/client")); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"tool", "oapi-codegen", "-package", "api", "-generate", "types,client", "-o", "api/gen.go", document(t)},
		{"run", ".", s.URL},
	} {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir, cmd.Env = dir, slices.Concat(os.Environ(), harness.GoEnv(), []string{"GOGC=400"})
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("go %s: %v\n%s", args, err, out)
		}
	}
}

// Redocly's recommended rules find no error.
func TestTheLinterFindsNoError(t *testing.T) {
	file := document(t)
	redocly := filepath.Join(filepath.Dir(file), "tests/npm/node_modules/.bin/redocly")
	needs.Program(t, "node")
	needs.Program(t, redocly)
	cmd := exec.CommandContext(t.Context(), redocly, "lint", "--extends=recommended", "--format=json", file)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "REDOCLY_TELEMETRY=off", "REDOCLY_SUPPRESS_UPDATE_NOTICE=true") // it asks nobody else
	var out, said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &said
	err := cmd.Run()
	var report struct {
		Totals   struct{ Errors int }
		Problems []struct {
			Severity, RuleID, Message string
			Location                  []struct{ Pointer string }
		}
	}
	if bad := json.Unmarshal(out.Bytes(), &report); bad != nil {
		t.Fatalf("%v, %v: %s%s", err, bad, out.Bytes(), said.Bytes())
	}
	for _, p := range report.Problems {
		if p.Severity == "error" {
			t.Errorf("%s: %s %v", p.RuleID, p.Message, p.Location)
		}
	}
	if err != nil || report.Totals.Errors > 0 {
		t.Errorf("%d errors, %v: %s", report.Totals.Errors, err, said.Bytes())
	}
}

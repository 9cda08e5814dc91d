// Package contract lints openapi.yaml. tests/clients/run uses clients that are generated from it.
package contract

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

func TestMain(m *testing.M) { os.Exit(needs.Main(m)) }

// specPath returns the path of openapi.yaml.
func specPath(t *testing.T) string {
	t.Helper()
	root, err := harness.FindRoot()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(root, "openapi.yaml")
}

// openapi.yaml has no errors under Redocly's recommended rules.
func TestTheLinterFindsNoError(t *testing.T) {
	tier.Integration(t)
	file := specPath(t)
	redocly := filepath.Join(filepath.Dir(file), "tests/npm/node_modules/.bin/redocly")
	needs.Program(t, "node")
	needs.Program(t, redocly)
	cmd := exec.CommandContext(t.Context(), redocly, "lint", "--extends=recommended", "--format=json", file)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "REDOCLY_TELEMETRY=off", "REDOCLY_SUPPRESS_UPDATE_NOTICE=true") // Keep Redocly off the network.
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &stderr
	err := cmd.Run()
	var report struct {
		Totals   struct{ Errors int }
		Problems []struct {
			Severity, RuleID, Message string
			Location                  []struct{ Pointer string }
		}
	}
	if decodeErr := json.Unmarshal(out.Bytes(), &report); decodeErr != nil {
		t.Fatalf("redocly returned %v, and its report is not valid JSON (%v): %s%s", err, decodeErr, out.Bytes(), stderr.Bytes())
	}
	for _, p := range report.Problems {
		if p.Severity == "error" {
			t.Errorf("openapi.yaml violates the rule %s: %s %v", p.RuleID, p.Message, p.Location)
		}
	}
	if err != nil || report.Totals.Errors > 0 {
		t.Errorf("redocly found %d errors and returned %v, want none: %s", report.Totals.Errors, err, stderr.Bytes())
	}
}

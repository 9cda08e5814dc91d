// Package tier assigns tests to tiers. A test chooses its tier with one call in its first line. Without such a call, it
// is a quick test that needs only Go. docs/contributing.md describes the tiers.
package tier

import (
	"fmt"
	"os"
	"testing"
)

// LongEnabled reports whether the tests of all tiers run, at their full size.
func LongEnabled() bool { return os.Getenv("HOLT_TEST_LONG") != "" }

// IntegrationEnabled reports whether the integration tests run.
func IntegrationEnabled() bool { return os.Getenv("HOLT_TEST_INTEGRATION") != "" || LongEnabled() }

// Slow marks a package test that takes more than about a second. The flag -short skips it, and so does "make test".
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow test: omit -short to run it")
	}
}

// Integration marks a test that needs another program, a privilege or the git history.
func Integration(t testing.TB) {
	t.Helper()
	if !IntegrationEnabled() {
		t.Skip("integration test: set HOLT_TEST_INTEGRATION=1 to run it")
	}
}

// IntegrationPackage marks all tests of a package as integration tests. Call it in TestMain. Unless those tests are
// enabled, it exits before the package sets anything up.
func IntegrationPackage() {
	if !IntegrationEnabled() {
		// The go command recognizes the first line, and reports the package as "[no tests to run]".
		fmt.Println("testing: warning: no tests to run\nintegration tests: set HOLT_TEST_INTEGRATION=1 to run them")
		os.Exit(0)
	}
}

// Long marks an expensive test whose claim a cheaper test shows in part. It may have an integration test's requirements.
func Long(t testing.TB) {
	t.Helper()
	if !LongEnabled() {
		t.Skip("long test: set HOLT_TEST_LONG=1 to run it")
	}
}

// Race marks a test that "make test-integration" repeats under the race detector. It never skips the test.
func Race(testing.TB) {}

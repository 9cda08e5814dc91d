package main

import (
	"os"
	"testing"
	"testing/fstest"

	"holt/tests/tier"
)

// If a go test flag such as -skip excludes a test of the requested tier, the runner fails and names that test.
func TestRunFailsIfItsArgumentsSkipASelectedTest(t *testing.T) {
	tier.Slow(t)
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", fstest.MapFS{
		"go.mod":       {Data: []byte("module holt")},
		"tier/tier.go": {Data: []byte("package tier; func Slow() {}")},
		"a/a_test.go": {Data: []byte(`package a; import ("testing"; "holt/tier")
			func TestOne(*testing.T) { tier.Slow() }
			func TestTwo(*testing.T) { tier.Slow() }`)},
	}); err != nil {
		t.Fatal(err)
	}
	const want = "NOT RUN\ta\tTestTwo"
	if err := run("Slow", []string{"-vet=off", "-skip=TestTwo"}); err == nil || err.Error() != want {
		t.Errorf("run() = %v, want %q", err, want)
	}
}

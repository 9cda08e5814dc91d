package needs

import (
	"strings"
	"testing"
)

// A missing program fails a test if CI=true. Otherwise, the test is skipped and listed in the report.
func TestAMissingProgramFailsInCIAndSkipsElsewhere(t *testing.T) {
	t.Setenv("HOLT_TEST_INTEGRATION", "1")
	t.Setenv("CI", "true")
	strict := &fakeTB{TB: t, name: "TestStrict"}
	strict.run(func() { Program(strict, "no-such-program") })
	if !strict.failed || strict.skipped || Report() != "" {
		t.Errorf("with CI=true: failed %v, skipped %v, report %q, want a failure and an empty report", strict.failed, strict.skipped, Report())
	}

	t.Setenv("CI", "")
	lenient := &fakeTB{TB: t, name: "TestLenient"}
	lenient.run(func() { Program(lenient, "no-such-program") })
	if lenient.failed || !lenient.skipped {
		t.Errorf("without CI: failed %v, skipped %v, want only a skip", lenient.failed, lenient.skipped)
	}
	if got := Report(); !strings.Contains(got, "no-such-program") || !strings.Contains(got, "TestLenient") {
		t.Errorf("Report() = %q, want the names of the program and the test", got)
	}

	installed := &fakeTB{TB: t, name: "TestThere"}
	installed.run(func() { Program(installed, "go") })
	if installed.failed || installed.skipped {
		t.Error("Program() reported the installed program go as missing")
	}
}

// If neither the integration tests nor the long tests are enabled, Program fails the calling test even though the
// program is installed.
func TestOnlyIntegrationTestsMayNeedAProgram(t *testing.T) {
	t.Setenv("HOLT_TEST_INTEGRATION", "")
	t.Setenv("HOLT_TEST_LONG", "")
	unmarked := &fakeTB{TB: t, name: "TestUnmarked"}
	unmarked.run(func() { Program(unmarked, "go") })
	if !unmarked.failed {
		t.Error("a test outside the integration tier was allowed to need a program")
	}
}

// fakeTB records whether a test failed or was skipped.
type fakeTB struct {
	testing.TB
	name            string
	failed, skipped bool
}

func (e *fakeTB) run(f func()) {
	defer func() { _ = recover() }()
	f()
}

func (e *fakeTB) Name() string          { return e.name }
func (e *fakeTB) Helper()               {}
func (e *fakeTB) Fatalf(string, ...any) { e.failed = true; panic("ended") }
func (e *fakeTB) Skipf(string, ...any)  { e.skipped = true; panic("ended") }

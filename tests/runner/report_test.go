package main

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
)

// report summarizes the output of go test -json, and counts a run with a failed test as failed. It prints build errors,
// notes about omitted tests and the logs of failed or unfinished tests, but not the log of a test that passed.
func TestReportShowsEveryFailureAndHidesOtherLogs(t *testing.T) {
	const events = `{"Action":"build-output","Output":"syntax error\n"}
not JSON
{"Action":"output","Package":"a","Test":"TestPasses","Output":"hidden\n"}
{"Action":"pass","Package":"a","Test":"TestPasses"}
{"Action":"output","Package":"a","Output":"LEFT OUT, no strace\n"}
{"Action":"pass","Package":"a","Elapsed":2}
{"Action":"output","Package":"b","Test":"TestHangs","Output":"panic: test timed out\n"}
{"Action":"output","Package":"b","Test":"TestFails","Output":"got 1, want 2\n"}
{"Action":"fail","Package":"b","Test":"TestFails"}
{"Action":"fail","Package":"b"}
`
	const want = `syntax error
not JSON
LEFT OUT, no strace
ok	a	2.0s
got 1, want 2
panic: test timed out
FAIL	b	TestFails
FAIL	b
[0s] 1 tests passed, 1 failed, 0 skipped
`
	synctest.Test(t, func(t *testing.T) {
		var got strings.Builder
		if _, passed := report(&got, strings.NewReader(events)); passed {
			t.Error("report() counted a run with a failed test as passed, want failed")
		}
		if got.String() != want {
			t.Errorf("the report is:\n%s\nwant:\n%s", &got, want)
		}
	})
}

// checkRan returns an error that names each selected test that -short skipped or that is missing from the output of go
// test. It returns nil if all selected tests ran.
func TestASelectedTestThatDidNotRunIsAnError(t *testing.T) {
	const events = `{"Action":"pass","Package":"holt/a","Test":"TestOne"}
{"Action":"output","Package":"holt/a","Test":"TestSlow","Output":"    a_test.go:9: slow test: omit -short to run it\n"}
{"Action":"skip","Package":"holt/a","Test":"TestSlow"}
{"Action":"pass","Package":"holt/a"}
`
	synctest.Test(t, func(t *testing.T) {
		finished, _ := report(io.Discard, strings.NewReader(events))
		selected := selection{{"a", "TestOne"}: true}
		if err := selected.checkRan(finished); err != nil {
			t.Errorf("checkRan() = %v, want nil", err)
		}
		selected[testID{"a", "TestSlow"}], selected[testID{"b", "TestOne"}] = true, true
		if err := selected.checkRan(finished); err == nil || err.Error() != "NOT RUN\ta\tTestSlow\nNOT RUN\tb\tTestOne" {
			t.Errorf("checkRan() = %v, want an error that names the skipped test and the test in b", err)
		}
	})
}

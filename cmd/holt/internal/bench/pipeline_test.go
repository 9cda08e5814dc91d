package bench

import (
	"strings"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/raftfsm/command"
)

// The pipeline workload counts applied lines as successes, and lines that are rejected with disk_full or no_node as
// errors.
func TestPipelineCountsRejectedLinesAsErrors(t *testing.T) {
	s := start(t)
	cfg := quickConfig(t, s)
	a, err := newDataset(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := a.fill(t.Context()); err != nil {
		t.Fatal(err)
	}
	p := a.pipeline(2)
	run := func(d time.Duration) sample { return p.run(t.Context(), d) }
	if got := sampleUntilNonEmpty(run); got.lat.n == 0 || got.errors != 0 {
		t.Errorf("got %d successful lines and %d errors (first: %v), want only successes", got.lat.n, got.errors, got.firstErr)
	}
	s.Node.Fail(apitest.Faults{Propose: command.ErrDiskFull})
	got := sampleUntilNonEmpty(run)
	if got.lat.n != 0 || got.errors == 0 || got.firstErr == nil || !strings.Contains(got.firstErr.Error(), "disk_full") {
		t.Errorf("with a full disk, got %d successful lines and %d errors (first: %v), want only disk_full", got.lat.n, got.errors, got.firstErr)
	}
	s.Node.Fail(apitest.Faults{})
	if err := a.remove(t.Context()); err != nil {
		t.Fatal(err)
	}
	got = sampleUntilNonEmpty(run)
	if got.lat.n != 0 || got.errors == 0 || got.firstErr == nil || !strings.Contains(got.firstErr.Error(), "no_node") {
		t.Errorf("without the znodes, got %d successful lines and %d errors (first: %v), want only no_node", got.lat.n, got.errors, got.firstErr)
	}
}

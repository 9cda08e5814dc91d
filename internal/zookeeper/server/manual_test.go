package server

import (
	"os"
	"slices"
	"testing"

	"holt/internal/service/limits"
	"holt/raftfsm/znode"
	"holt/tests/tour"
)

// manualLimits returns the numbers in the first two columns of a table in docs/reference/limits.md, by the name of the limit.
func manualLimits(t *testing.T, heading string) map[string][]int64 {
	t.Helper()
	text, err := os.ReadFile("../../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	numbers := map[string][]int64{}
	for _, row := range tour.Rows(t, string(text), heading) {
		numbers[row[0]] = tour.Quantities(t, row[0]+": "+row[1])
	}
	return numbers
}

// The table of the ZooKeeper port's limits in docs/reference/limits.md has the same numbers as the code.
func TestManualHasTheLimitsOfThePort(t *testing.T) {
	smallest, err := limits.New(limits.Config{MaxBytes: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	constants := map[string][]int64{
		"Size of a request":                                  {int64(frameLimit(znode.DefaultDataBytes))},
		"Time to complete the handshake":                     {HandshakeTimeout.Milliseconds()},
		"Time for a client to accept 128 KiB of output":      {maxWriteBytes, MaxWriteStall.Milliseconds(), slowClientGrace.Milliseconds()},
		"ACLs to which the scheme auth expands in one multi": {int64(znode.TxnLimitsFor(znode.DefaultDataBytes).Bytes)},
		"Response to a multiRead":                            {MaxMultiReadBytes},
		"Watches of a member":                                {smallest.Limit(limits.ConnectionWatches), watchUnitBytes},
		"Unsent events of a connection":                      {reservedEvents},
	}
	for name, got := range manualLimits(t, "| limit | value | when it is exceeded |") {
		if !slices.Equal(got, constants[name]) {
			t.Errorf("%s: docs/reference/limits.md has %d, want %d", name, got, constants[name])
		}
		delete(constants, name)
	}
	for name := range constants {
		t.Errorf("docs/reference/limits.md has no row %q", name)
	}
}

// docs/reference/limits.md correctly states how the size and the number of ops of a ZooKeeper request are limited when the data
// limit is raised above 1 MiB.
func TestManualHasTheLimitOfALargeRequest(t *testing.T) {
	got := manualLimits(t, "| limit | with a value D above 1 MiB |")["Request on the ZooKeeper port"]
	for _, d := range []int{2 * znode.DefaultDataBytes, znode.MaxDataBytes} {
		slack, bytesPerOp := frameLimit(d)-d, d/znode.TxnLimitsFor(d).Work
		if !slices.Equal(got, []int64{int64(slack), int64(bytesPerOp)}) {
			t.Errorf("docs/reference/limits.md has the numbers %d, want D + %d bytes and D / %d ops for D = %d", got, slack, bytesPerOp, d)
		}
	}
}

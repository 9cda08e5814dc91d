package clients

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// The example program in httpapi/clients/sse continues its watch on another member, and prints each written value once
// and in order, including one that was written while it had no stream.
func TestTheSSEExampleResumesAfterItsMemberStops(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "sse")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", program, "../../httpapi/clients/sse").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	c := bin.NewCluster(t, 3, nil).Start()
	writer := c.Client(2)
	var want []string
	write := func(value string) {
		t.Helper()
		_, err := writer.Put(t.Context(), "/app", []byte(value), client.Any())
		check(t, err)
		want = append(want, value)
	}
	args := append([]string{"-c", `exec "$0" "$@" >"$0.log" 2>&1`, program, "/v1/watch/app?include=data"}, c.URLs(0)...)
	example := bin.StartProgram(t, nil, "sh", args...)
	output := func() string {
		text, _ := os.ReadFile(program + ".log") // The file may not exist yet.
		return string(text)
	}
	await := func(text string) {
		t.Helper()
		harness.EventuallyObserved(t, harness.SettleTime, "the example prints "+text, func() (any, bool) {
			printed := output()
			return printed[max(0, len(printed)-500):], strings.Contains(printed, text)
		})
	}
	await("the stream is open")
	write(strings.Repeat("x", 100_000))
	write("before the stop")
	await("before the stop")

	// The example is frozen, so that the next write happens while it has no stream.
	example.Signal(syscall.SIGSTOP)
	c.Members[0].Signal(syscall.SIGTERM)
	c.Members[0].Exit(harness.SettleTime)
	write("without a stream")
	example.Signal(syscall.SIGCONT)
	write("after the stop")
	await("after the stop")

	var got []string
	for line := range strings.Lines(output()) {
		var message struct{ Events []struct{ Data string } }
		if json.Unmarshal([]byte(line), &message) == nil {
			got = append(got, message.Events[0].Data)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the example printed the values %.20q, want %.20q", got, want)
	}
}

package clients

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"holt/tests/harness"
)

// BenchmarkBurstInAGroup measures the CPU time that a Python or TypeScript client needs to follow a service discovery
// group while all of its instances are replaced. It compares groups of 500 and 5,000 instances.
func BenchmarkBurstInAGroup(b *testing.B) {
	for language, program := range map[string][]string{"python": {python(), "group_reader.py"}, "typescript": {"node", "group_reader.js"}} {
		for _, reader := range []string{"polls", "iterates"} {
			b.Run(language+"/"+reader, func(b *testing.B) {
				m := bin.NewMember(b, "a").Start().Ready()
				var small, large float64
				for b.Loop() {
					small += burstCost(b, m, program, reader, 500)
					large += burstCost(b, m, program, reader, 5000)
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(1000*small/float64(b.N), "cpu-ms/500")
				b.ReportMetric(1000*large/float64(b.N), "cpu-ms/5000")
				b.ReportMetric(large/small, "ratio")
			})
		}
	}
}

// burstCost replaces every member of a new group, with a transaction for each change, and returns the reader's CPU seconds.
func burstCost(b *testing.B, m *harness.Member, program []string, reader string, size int) (seconds float64) {
	group := "/" + rand.Text()
	const createOp = `{"op":"create","path":"%s/%s","data":"10.0.0.1:80","parents":true}` + "\n"
	const deleteOp = `{"op":"delete","path":"%s/%s"}` + "\n"
	var fill, burst strings.Builder
	for range size {
		name := rand.Text()
		fmt.Fprintf(&fill, createOp, group, name)
		fmt.Fprintf(&burst, deleteOp, group, name)
		fmt.Fprintf(&burst, createOp, group, rand.Text())
	}
	fmt.Fprintf(&burst, createOp, group, "last")
	send := func(ops string) {
		response, err := http.Post(m.URL+"/v1/pipeline", "application/x-ndjson", strings.NewReader(ops))
		check(b, err)
		defer response.Body.Close()
		results, err := io.ReadAll(response.Body)
		if err != nil || strings.Count(string(results), `"code":"ok"`) < strings.Count(ops, "\n") {
			b.Fatalf("the pipeline returned %.500s, %v; want ok for each op", results, err)
		}
	}
	send(fill.String())

	cmd := command(b, []string{"HOLT_ENDPOINTS=" + m.URL}, program[0], program[1], group, reader)
	cmd.Stderr = harness.NewLog(b, program[1])
	output, err := cmd.StdoutPipe()
	check(b, err)
	check(b, cmd.Start())
	_, err = fmt.Fscanln(output, new(string))
	check(b, err)
	send(burst.String())
	_, err = fmt.Fscanln(output, &seconds)
	check(b, err)
	check(b, cmd.Wait())
	return seconds
}

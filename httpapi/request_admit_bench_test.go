package httpapi_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/raftfsm/znode"
)

// dialBenchServer returns a function that sends one request to a new server and skips the response.
func dialBenchServer(b *testing.B, admission bool) func(raw string) {
	n := apitest.NewNode()
	b.Cleanup(n.Close)
	path := znode.MustPath("/app/config")
	res, err := n.Propose(b.Context(), &znode.Txn{Ops: []znode.Op{znode.PutOp(path.Parent(), ""), znode.PutOp(path, strings.Repeat("x", 256))}})
	if err != nil {
		b.Fatal(err)
	}
	cfg := n.Config()
	cfg.Proposer = instantProposer{res}
	api, err := cfg.NewAPI()
	if err != nil {
		b.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	if admission {
		l = httpapi.LimitsOf(api).Listen(l)
	} else {
		httpapi.ExemptFromAdmission(api)
	}
	s := httpapi.NewServer("", api.Handler(), cfg.Logger)
	go func() { _ = s.Serve(httpapi.Listener(l)) }()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { c.Close(); s.Close() })
	in := bufio.NewReader(c)
	return func(raw string) {
		if _, err := io.WriteString(c, raw); err != nil {
			b.Fatal(err)
		}
		skipResponse(b, in)
	}
}

// BenchmarkAdmission alternates between a server with admission control and one without, in rounds of 200 requests. It
// reports the median of the extra CPU time, and the extra allocations for each request. Writes complete at once, without
// Raft, and the CPU time includes a minimal client.
func BenchmarkAdmission(b *testing.B) {
	const round = 200
	for _, req := range benchRequests {
		b.Run(req.name, func(b *testing.B) {
			servers := [2]func(string){dialBenchServer(b, false), dialBenchServer(b, true)}
			var ratios []float64
			var allocations [2]uint64
			for b.Loop() {
				var cpu [2]time.Duration
				for k := range 2 {
					i := (k + len(ratios)) % 2
					var before, after runtime.MemStats
					runtime.ReadMemStats(&before)
					begun := processCPU(b)
					for range round {
						servers[i](req.raw)
					}
					cpu[i] = processCPU(b) - begun
					runtime.ReadMemStats(&after)
					allocations[i] += after.Mallocs - before.Mallocs
				}
				ratios = append(ratios, float64(cpu[1])/float64(cpu[0]))
			}
			slices.Sort(ratios)
			b.ReportMetric(100*(ratios[len(ratios)/2]-1), "extra-cpu-%")
			b.ReportMetric((float64(allocations[1])-float64(allocations[0]))/float64(round*len(ratios)), "extra-allocs/request")
		})
	}
}

// BenchmarkOversizedInput reports the CPU time and the memory that it takes to reject input past a limit.
func BenchmarkOversizedInput(b *testing.B) {
	n := apitest.NewNode()
	defer n.Close()
	api, err := n.Config().NewAPI()
	if err != nil {
		b.Fatal(err)
	}
	for _, in := range oversizedInputs {
		b.Run(in.name, func(b *testing.B) {
			method, target, _ := strings.Cut(in.request, " ")
			body := in.body()
			b.ReportAllocs()
			begun := processCPU(b)
			for b.Loop() {
				api.Handler().ServeHTTP(&discardWriter{http.Header{}}, httptest.NewRequest(method, "http://localhost"+target, strings.NewReader(body)))
			}
			b.ReportMetric((processCPU(b)-begun).Seconds()/float64(b.N), "cpu-s/op")
		})
	}
}

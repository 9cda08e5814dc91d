//go:build unix

package httpapi_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
)

// BenchmarkPoliciesAndToken compares the CPU time of a request with a token under 1,000 policies to that of an anonymous
// request to a server without any. The two alternate, so that other load affects them equally. The servers have no log,
// which makes the relative cost of a write higher than in a cluster.
func BenchmarkPoliciesAndToken(b *testing.B) {
	const batch = 500
	for method, rest := range map[string]string{"GET": "\r\n", "PUT": "Content-Length: 256\r\n\r\n" + strings.Repeat("y", 256)} {
		b.Run(method, func(b *testing.B) {
			var conns [2]*bufio.ReadWriter
			var requests [2]string
			for i := range conns {
				conns[i], requests[i] = policyBenchServer(b, i == 1)
				requests[i] = method + " /v1/znodes/teams/t500/db HTTP/1.1\r\nHost: 127.0.0.1:7070\r\n" + requests[i] + rest
			}
			var took [2]time.Duration
			for b.Loop() {
				for i, conn := range conns {
					before := cpu(b)
					for range batch {
						if _, err := conn.WriteString(requests[i]); err != nil || conn.Flush() != nil {
							b.Fatal("the request could not be sent")
						}
						skipAnswer(b, conn.Reader)
					}
					took[i] += cpu(b) - before
				}
			}
			b.ReportMetric(float64(took[0].Nanoseconds())/float64(b.N*batch), "ns/open")
			b.ReportMetric(100*(float64(took[1])/float64(took[0])-1), "%more")
		})
	}
}

// policyBenchServer starts a server and returns a connection to it. If it is guarded, it also returns a token's header.
func policyBenchServer(b *testing.B, guarded bool) (conn *bufio.ReadWriter, header string) {
	node := apitest.NewNode()
	b.Cleanup(node.Close)
	cfg := node.Config()
	withSuperuser(&cfg)
	api, err := cfg.NewAPI()
	if err != nil {
		b.Fatal(err)
	}
	send := func(method, target, body string) []byte {
		r, w := httptest.NewRequest(method, "http://127.0.0.1"+target, strings.NewReader(body)), httptest.NewRecorder()
		r.SetBasicAuth("root", "root")
		r.Header.Set("Content-Type", "application/json")
		if api.Handler().ServeHTTP(w, r); w.Code >= 300 {
			b.Fatalf("%s %s: %s", method, target, w.Body)
		}
		return w.Body.Bytes()
	}
	send("PUT", "/v1/znodes/teams/t500/db?parents=true", strings.Repeat("x", 256))
	if guarded {
		for i := range 1000 {
			send("PUT", fmt.Sprintf("/v1/policies/teams/t%d", i), fmt.Sprintf(`{"acl":[{"scheme":"group","id":"ops","perms":"r"},{"scheme":"group","id":"t%d","perms":"cdrwa"}]}`, i))
		}
		send("PUT", "/v1/users/ann", `{"groups":["t500"]}`)
		var issued wire.IssuedToken
		if err := json.Unmarshal(send("POST", "/v1/users/ann/tokens", `{}`), &issued); err != nil {
			b.Fatal(err)
		}
		header = "Authorization: Bearer " + issued.Secret + "\r\n"
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	s := httpapi.NewServer("", api.Handler(), slog.New(slog.DiscardHandler))
	go func() { _ = s.Serve(listener) }()
	c, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _, _ = c.Close(), s.Close() })
	return bufio.NewReadWriter(bufio.NewReader(c), bufio.NewWriter(c)), header
}

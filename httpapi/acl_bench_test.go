//go:build unix

package httpapi_test

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// cpu returns the CPU time that this process has used.
func cpu(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkACLOverhead reports how much more CPU an authenticated request under three ACLs takes than an anonymous request
// for an open znode. It alternates between the two, so that other load on the machine affects both equally.
func BenchmarkACLOverhead(b *testing.B) {
	const batchSize = 500
	for _, method := range []string{"GET", "PUT"} {
		b.Run(method, func(b *testing.B) {
			l, err := acl.NewList([]acl.Entry{{ID: acl.DigestOf("ann", "ann"), Perms: acl.All}})
			if err != nil {
				b.Fatal(err)
			}
			var open [2]*bufio.ReadWriter
			var raw [2]string
			for i, list := range []acl.List{{}, l} {
				op := znode.Op{Kind: znode.Create, Path: znode.MustPath("/a/b/c"), Data: strings.Repeat("x", 256), Parents: true, ACL: list}
				node := apitest.NewNode()
				defer node.Close()
				if _, err := node.Propose(b.Context(), &znode.Txn{Ops: []znode.Op{op}}); err != nil {
					b.Fatal(err)
				}
				cfg := node.Config()
				cfg.Login.Users = &fakeUsers{of: map[string]string{"ann": "ann"}}
				a, err := cfg.NewAPI()
				if err != nil {
					b.Fatal(err)
				}
				listener, err := net.Listen("tcp", "127.0.0.1:0")
				if err != nil {
					b.Fatal(err)
				}
				s := httpapi.NewServer("", a.Handler(), slog.New(slog.DiscardHandler))
				go func() { _ = s.Serve(listener) }()
				defer s.Close()
				c, err := net.Dial("tcp", listener.Addr().String())
				if err != nil {
					b.Fatal(err)
				}
				defer c.Close()
				open[i] = bufio.NewReadWriter(bufio.NewReader(c), bufio.NewWriter(c))
				raw[i] = method + " /v1/znodes/a/b/c HTTP/1.1\r\nHost: 127.0.0.1:7070"
				if i == 1 {
					raw[i] += strings.ReplaceAll(basic("ann"), "\n", "\r\n")
				}
				if method == "PUT" {
					raw[i] += "\r\nContent-Length: 256\r\n\r\n" + strings.Repeat("y", 256)
				} else {
					raw[i] += "\r\n\r\n"
				}
			}
			var took [2]time.Duration
			for b.Loop() {
				for i := range took {
					before := cpu(b)
					for range batchSize {
						if _, err := io.WriteString(open[i], raw[i]); err != nil {
							b.Fatal(err)
						}
						if err := open[i].Flush(); err != nil {
							b.Fatal(err)
						}
						skipResponse(b, open[i].Reader)
					}
					took[i] += cpu(b) - before
				}
			}
			b.ReportMetric(float64(took[0].Nanoseconds())/float64(b.N*batchSize), "ns/open")
			b.ReportMetric(float64(took[1].Nanoseconds())/float64(b.N*batchSize), "ns/guarded")
			b.ReportMetric(100*(float64(took[1])/float64(took[0])-1), "%more")
		})
	}
}

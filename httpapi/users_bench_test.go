//go:build unix

package httpapi_test

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// BenchmarkTokenWithPolicies compares the CPU time of an anonymous request to an open server with that of a request
// with a token to a server that has 1,000 accounts and 1,000 policies. It alternates between the two, so that both see
// the same load from other processes. The times include the client, but not Raft.
func BenchmarkTokenWithPolicies(b *testing.B) {
	const requestsPerRound = 200
	for _, method := range []string{"GET", "PUT"} {
		b.Run(method, func(b *testing.B) {
			var conns [2]*bufio.ReadWriter
			var requests [2]string
			for i, teams := range []int{0, 1000} {
				var header string
				conns[i], header = dialServerWithTeams(b, teams)
				requests[i] = method + " /v1/znodes/teams/t500/config HTTP/1.1\r\nHost: 127.0.0.1:7070\r\n" + header + "\r\n"
				if method == "PUT" {
					requests[i] = strings.TrimSuffix(requests[i], "\r\n") + "Content-Length: 256\r\n\r\n" + strings.Repeat("y", 256)
				}
			}
			var took [2]time.Duration
			for b.Loop() {
				for i, conn := range conns {
					before := cpu(b)
					for range requestsPerRound {
						if _, err := io.WriteString(conn, requests[i]); err != nil || conn.Flush() != nil {
							b.Fatal("cannot send the request")
						}
						skipResponse(b, conn.Reader)
					}
					took[i] += cpu(b) - before
				}
			}
			b.ReportMetric(float64(took[0].Nanoseconds())/float64(b.N*requestsPerRound), "ns/open")
			b.ReportMetric(float64(took[1].Nanoseconds())/float64(b.N*requestsPerRound), "ns/token")
			b.ReportMetric(100*(float64(took[1])/float64(took[0])-1), "%more")
		})
	}
}

// dialServerWithTeams connects to a new server on which each team has a policy, an account and a token. It also returns
// the header line that logs in as team 500, or "" if there is no such team.
func dialServerWithTeams(b *testing.B, teams int) (conn *bufio.ReadWriter, header string) {
	node := apitest.NewNode()
	b.Cleanup(node.Close)
	super, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	apply := func(op znode.Op) {
		if res, err := node.Propose(b.Context(), &znode.Txn{Who: super, Ops: []znode.Op{op}}); err != nil || res.Code != znode.OK {
			b.Fatalf("Propose() = %v, %v, want success", res, err)
		}
	}
	apply(znode.Op{Kind: znode.Create, Path: znode.MustPath("/teams/t500/config"), Data: strings.Repeat("x", 256), Parents: true})
	for i := range teams {
		name := fmt.Sprint("t", i)
		token, hash := login.NewToken()
		l, _ := acl.NewList([]acl.Entry{{Scheme: acl.Group, Name: name, Perms: acl.All}})
		apply(znode.SetPolicyOp(znode.MustPath("/teams/"+name), l))
		apply((&znode.AccountChange{Action: znode.SetUser, User: name, SetGroups: true, Groups: []string{name}}).Op())
		apply((&znode.AccountChange{Action: znode.CreateToken, User: name, Token: znode.Token{Hash: hash}}).Op())
		if i == 500 {
			header = "Authorization: Bearer " + token + "\r\n"
		}
	}
	api, err := node.Config().NewAPI()
	if err != nil {
		b.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	server := httpapi.NewServer("", api.Handler(), slog.New(slog.DiscardHandler))
	go func() { _ = server.Serve(listener) }()
	b.Cleanup(func() { _ = server.Close() })
	c, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close() })
	return bufio.NewReadWriter(bufio.NewReader(c), bufio.NewWriter(c)), header
}

package tests

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"

	"holt/httpapi/client"
)

// portEverywhere is a port that is free on all addresses. It is below those that the kernel gives to connections, one of which might
// have it by the time that a member listens.
func portEverywhere(t *testing.T) int {
	t.Helper()
	for range 100 {
		port := 16000 + rand.IntN(16000)
		l, err := net.Listen("tcp", fmt.Sprintf("0.0.0.0:%d", port))
		if err != nil {
			continue
		}
		l.Close()
		return port
	}
	t.Fatal("no port is free")
	return 0
}

// Members are known to each other by host names, which are looked up at each connection; what a member listens on is
// its own business.
func TestMembersAreKnownByHostName(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil)
	var list []string
	for _, m := range c.Members {
		port := portEverywhere(t)
		m.Env["HOLT_RAFT_ADDR"] = fmt.Sprintf("0.0.0.0:%d", port)
		list = append(list, fmt.Sprintf("%s=localhost:%d=%s", m.Name, port, m.URL))
	}
	for _, m := range c.Members {
		m.Env["HOLT_CLUSTER"] = strings.Join(list, ",")
	}
	c.Start()
	for i, m := range c.Members {
		if _, err := c.Client(i).Put(t.Context(), "/by-"+m.Name, []byte("x"), client.CreateOnly()); err != nil {
			t.Errorf("through member %s: %v", m.Name, err)
		}
	}
	follower := c.Followers()[0]
	follower.Kill()
	follower.Start().Ready()
	c.Equal()
}

package process

import (
	"bytes"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/testutil"
)

// flippingWriter changes one bit in the first write that contains "limit=100", unless flipped is already set.
type flippingWriter struct {
	io.Writer
	flipped *atomic.Bool
}

func (w flippingWriter) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("limit=100")) && !w.flipped.Swap(true) {
		b = bytes.Replace(b, []byte("limit=100"), []byte("limit=900"), 1)
	}
	return w.Writer.Write(b)
}

// proxyPeers puts a proxy before the Raft port of each member of an unstarted cluster.
func proxyPeers(t *testing.T, c *harness.Cluster, faultFor func(*harness.Member) func(io.Writer) io.Writer) {
	t.Helper()
	relayPeers(t, c, func(m *harness.Member) testutil.Relay { return testutil.Relay{Fault: faultFor(m)} })
}

// relayPeers is like proxyPeers for any kind of relay. It sets the target of each.
func relayPeers(t *testing.T, c *harness.Cluster, relayFor func(*harness.Member) testutil.Relay) {
	t.Helper()
	var list []string
	for _, m := range c.Members {
		target := m.RaftAddr
		relay := relayFor(m)
		relay.Target = func() string { return target }
		list = append(list, m.Name+"="+relay.Start(t, "127.0.0.1:0")+"="+m.URL)
	}
	for _, m := range c.Members {
		m.Env["HOLT_CLUSTER"] = strings.Join(list, ",")
	}
}

// A proxy flips a bit of a write once on its way to each member: in the command that a follower forwards to the leader,
// and in an append to each follower. The write still succeeds, every member has the original value, and the follower
// logs that a message was damaged in the network.
func TestABitThatFlipsBetweenMembersIsNotStored(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil)
	proxyPeers(t, c, func(*harness.Member) func(io.Writer) io.Writer {
		flipped := new(atomic.Bool)
		return func(w io.Writer) io.Writer { return flippingWriter{w, flipped} }
	})
	follower := c.Start().Followers()[0]
	if _, err := follower.Alone().Client(0).Put(t.Context(), "/quota", []byte("limit=100"), client.Any()); err != nil {
		t.Fatalf("the write whose messages were damaged failed: %v, want it to succeed", err)
	}
	for _, m := range c.Members {
		if status, out := holt(t, "get", "/quota", "--consistency=linearizable", "--endpoints", m.URL); status != 0 || strings.TrimSpace(out) != "limit=100" {
			t.Errorf("member %s has %q (status %d), want limit=100", m.Name, out, status)
		}
	}
	harness.Eventually(t, harness.ReadyTime, "the follower reports the damage", func() bool { return follower.Log.Has("damaged in the network", "task=peer_messages") })
}

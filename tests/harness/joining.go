package harness

import (
	"maps"
	"os"
	"testing"
	"time"

	"holt/httpapi/wire"
)

// NewGrowing returns a cluster of n unstarted members, named a, b, c and so on. When they are started, the first
// bootstraps a single-member cluster and the others join it.
func (b *Binary) NewGrowing(t testing.TB, n int, extraEnv Env) *Cluster {
	t.Helper()
	c := b.NewCluster(t, n, extraEnv)
	for i, m := range c.Members {
		delete(m.Env, "HOLT_CLUSTER")
		if i > 0 {
			m.Env["HOLT_JOIN"] = c.Members[0].URL
		}
	}
	return c
}

// NewJoiner returns an unstarted member that is configured to join the cluster through any of its members.
func (c *Cluster) NewJoiner(b *Binary, name string, extraEnv Env) *Member {
	c.t.Helper()
	m := b.NewMember(c.t, name)
	first := c.Members[0]
	m.Env["HOLT_PEER_SECRET"] = first.Env["HOLT_PEER_SECRET"]
	for i, other := range c.Members {
		if i > 0 {
			m.Env["HOLT_JOIN"] += ","
		}
		m.Env["HOLT_JOIN"] += other.URL
	}
	maps.Copy(m.Env, extraEnv)
	return m
}

// Of returns a Cluster that contains only the given members, so that a test can examine them separately.
func (c *Cluster) Of(members ...*Member) *Cluster { return &Cluster{Members: members, t: c.t} }

// Wipe removes the member's data directory. The member must not be running.
func (m *Member) Wipe() {
	m.t.Helper()
	if err := os.RemoveAll(m.Dir); err != nil {
		m.t.Fatal(err)
	}
}

// Move assigns new addresses to a stopped member. They take effect at its next start.
func (m *Member) Move() {
	m.t.Helper()
	m.HTTPAddr, m.RaftAddr = freeAddrs(m.t, m.bin.takeHost())
	m.URL = "http://" + m.HTTPAddr
	m.Env["HOLT_HTTP_ADDR"], m.Env["HOLT_URL"] = m.HTTPAddr, m.URL
	m.Env["HOLT_RAFT_ADDR"], m.Env["HOLT_RAFT_ADVERTISE"] = m.RaftAddr, m.RaftAddr
}

// Known returns the cluster's record of the named member. It returns the zero value if the member is unknown or the
// request fails.
func (c *Cluster) Known(name string) wire.Member {
	c.t.Helper()
	cl, err := c.Client(0).Cluster(c.t.Context())
	if err != nil {
		return wire.Member{}
	}
	for _, m := range cl.Members {
		if m.ID == name {
			return m
		}
	}
	return wire.Member{}
}

// Votes waits until each of the given members is a voter.
func (c *Cluster) Votes(within time.Duration, members ...*Member) {
	c.t.Helper()
	for _, m := range members {
		Eventually(c.t, within, "member "+m.Name+" is a voter", func() bool { return c.Known(m.Name).Voter })
	}
}

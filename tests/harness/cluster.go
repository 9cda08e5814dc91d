package harness

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
)

// SettleTime limits how long a cluster may take to elect a leader or to converge. It allows for a heavily loaded
// machine.
const SettleTime = 3 * time.Minute

// Cluster is a group of members that are configured as each other's peers.
type Cluster struct {
	Members []*Member

	t           testing.TB
	initSettled atomic.Bool // the cluster has been initialized, or the test does that itself
}

// NewCluster returns a cluster of n unstarted members, named a, b, c and so on. They share a peer secret, so the
// cluster needs Init, which Member.Ready calls at the first start.
func (b *Binary) NewCluster(t testing.TB, n int, extraEnv Env) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	var list []string
	for i := range n {
		m := b.NewMember(t, string(rune('a'+i)))
		list = append(list, fmt.Sprintf("%s=%s=%s", m.Name, m.RaftAddr, m.URL))
		m.cluster = c
		c.Members = append(c.Members, m)
	}
	for _, m := range c.Members {
		m.Env["HOLT_CLUSTER"] = strings.Join(list, ",")
		m.Env["HOLT_PEER_SECRET"] = "a secret of the tests"
		maps.Copy(m.Env, extraEnv)
	}
	return c
}

// Start starts all members and waits until they are ready.
func (c *Cluster) Start() *Cluster {
	c.t.Helper()
	for _, m := range c.Members {
		m.Start()
	}
	for _, m := range c.Members {
		m.Ready()
	}
	return c
}

// URLs returns the URLs of all members, starting with the member at index first.
func (c *Cluster) URLs(first int) []string {
	var out []string
	for i := range c.Members {
		m := c.Members[(first+i)%len(c.Members)]
		out = append(append(out, m.URL), m.Later...)
	}
	return out
}

// Client returns a client of all members that tries the member at index first before the others.
func (c *Cluster) Client(first int) *client.Client {
	return newClient(c.t, c.Members[0].TLS, c.URLs(first)...)
}

// Leader waits until a running member is the leader and returns that member.
func (c *Cluster) Leader() *Member {
	c.t.Helper()
	var leader *Member
	Eventually(c.t, SettleTime, "the cluster has a leader", func() bool {
		for _, m := range c.Members {
			if m.running() && m.Metric("holt_raft_is_leader") == 1 {
				leader = m
			}
		}
		return leader != nil
	})
	return leader
}

// Followers waits for a leader and returns all other members.
func (c *Cluster) Followers() []*Member {
	c.t.Helper()
	leader := c.Leader()
	var out []*Member
	for _, m := range c.Members {
		if m != leader {
			out = append(out, m)
		}
	}
	return out
}

// Equal waits until all members have reached the same zxid, and fails the test unless their states are then identical
// byte for byte. It returns the size of the state in bytes. The caller must not write to the cluster during the call.
func (c *Cluster) Equal() int {
	c.t.Helper()
	states, zxid := c.statesAtOneZxid(client.Local)
	// The leader changes the settings without a new zxid, possibly between two reads. A difference is certain only if no
	// state changes when its member catches up.
	Eventually(c.t, SettleTime, "the states are equal or no longer change", func() bool {
		if !slices.ContainsFunc(states, func(s string) bool { return s != states[0] }) {
			return true
		}
		latest, latestZxid := c.statesAtOneZxid(client.Linearizable)
		if latestZxid != zxid || slices.Equal(latest, states) { // A later transaction could hide the difference.
			return true
		}
		states = latest
		return false
	})
	for i, s := range states[1:] {
		if s != states[0] {
			c.t.Fatalf("members %s and %s are at the same zxid with different states, of %d and %d bytes; they differ from byte %d",
				c.Members[0].Name, c.Members[i+1].Name, len(states[0]), len(s), firstDifference(states[0], s))
		}
	}
	return len(states[0])
}

// statesAtOneZxid waits until all members have reached the same zxid, and returns their encoded states and that zxid.
func (c *Cluster) statesAtOneZxid(consistency client.Consistency) (states []string, zxid string) {
	c.t.Helper()
	states = make([]string, len(c.Members))
	Eventually(c.t, SettleTime, "all members are at the same zxid", func() bool {
		zxids := make(map[string]bool)
		for i, m := range c.Members {
			status, header, body := m.Get("/v1/snapshot?consistency=" + string(consistency))
			if status != http.StatusOK {
				return false
			}
			zxid = header.Get("Holt-Zxid")
			// The format version follows the magic string. It changes without a new zxid soon after all members are up
			// (see State.Rules), so it must match too.
			zxids[zxid+body[:min(len(body), len("holtstate")+1)]] = true
			states[i] = body
		}
		return len(zxids) == 1
	})
	return states, zxid
}

// firstDifference returns the offset of the first byte at which a and b differ.
func firstDifference(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// Zxid returns the highest zxid that any running member has applied.
func (c *Cluster) Zxid() uint64 {
	var z uint64
	for _, m := range c.Members {
		z = max(z, uint64(max(0, m.Metric("holt_zxid"))))
	}
	return z
}

// Alone returns a Cluster that contains only m, so that its clients know no other member.
func (m *Member) Alone() *Cluster { return &Cluster{Members: []*Member{m}, t: m.t} }

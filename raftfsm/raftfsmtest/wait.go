package raftfsmtest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"holt/raftfsm/znode"
)

// pollEvery is the interval, in virtual time, at which a condition is checked.
const pollEvery = time.Millisecond

// Eventually waits until ok returns true, and fails the test if that takes longer than Patience.
//
// A member's timer may fire at the same instant as a poll. So that ok and the caller do not see only a part of its
// effects, each poll first lets the clock advance, which in a bubble happens only once every goroutine is blocked.
// Unlike synctest.Wait, this works in several goroutines at once.
func (c *Cluster) Eventually(what string, ok func() bool) {
	c.t.Helper()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for limit := time.Now().Add(Patience); ; <-tick.C {
		time.Sleep(time.Nanosecond)
		if ok() {
			return
		}
		if time.Now().After(limit) {
			c.t.Fatalf("%s: timed out after %v\n%s", what, Patience, c.Describe())
		}
	}
}

// Leader returns the index of the leader with the highest term, or -1 if there is no leader. The term matters because
// an isolated member may consider itself the leader for a while.
func (c *Cluster) Leader() int {
	leader, term := -1, uint64(0)
	for i := range c.hosts {
		n := c.Node(i)
		if n == nil {
			continue
		}
		if s := n.Stats(); s.Leader && s.Term > term {
			leader, term = i, s.Term
		}
	}
	return leader
}

// WaitLeader waits until a member other than the given ones is the leader, and returns its index.
func (c *Cluster) WaitLeader(not ...int) int {
	c.t.Helper()
	leader := -1
	c.Eventually("a leader", func() bool {
		leader = c.Leader()
		if slices.Contains(not, leader) {
			return false
		}
		return leader >= 0
	})
	return leader
}

// WaitReady waits until every running member has caught up, and returns the leader's index. Like Converge, it ignores
// nodes that have not joined yet or have been removed.
func (c *Cluster) WaitReady() int {
	c.t.Helper()
	c.Eventually("all members ready", func() bool {
		for _, i := range c.memberNodes() {
			if !c.Node(i).Ready() {
				return false
			}
		}
		return c.Leader() >= 0
	})
	return c.Leader()
}

// Followers returns the indexes of the running members other than the leader.
func (c *Cluster) Followers() []int {
	var out []int
	leader := c.Leader()
	for i := range c.hosts {
		if i != leader && c.Node(i) != nil {
			out = append(out, i)
		}
	}
	return out
}

// Converge waits until all running members have applied all committed entries, checks that their states are identical
// byte for byte, and returns that state.
func (c *Cluster) Converge() *znode.State {
	c.t.Helper()
	c.WaitReady()
	c.Eventually("all members at the same index", func() bool {
		leader := c.Leader()
		if leader < 0 {
			return false
		}
		want := c.Node(leader).Stats()
		for _, i := range c.memberNodes() {
			s := c.Node(i).Stats()
			if !s.Ready || s.AppliedIndex != want.LastIndex || s.LastIndex != want.LastIndex || s.Zxid != want.Zxid {
				return false
			}
		}
		return true
	})
	states := c.States()
	var first *znode.State
	var wantBytes []byte
	for _, i := range c.memberNodes() {
		s := states[i]
		if s == nil {
			continue
		}
		var b bytes.Buffer
		if err := s.Encode(&b); err != nil {
			c.t.Fatal(err)
		}
		if first == nil {
			first, wantBytes = s, b.Bytes()
		} else if !bytes.Equal(b.Bytes(), wantBytes) {
			c.t.Fatalf("%s has a different state from the preceding members:\n%s\nand\n%s", c.hosts[i].name, List(first), List(s))
		}
	}
	return first
}

// States returns the local state of each member. The entry is nil for a member that is down or has not caught up.
func (c *Cluster) States() []*znode.State {
	out := make([]*znode.State, len(c.hosts))
	for i := range c.hosts {
		if n := c.Node(i); n != nil {
			if s, err := n.State(); err == nil {
				out[i] = s
			}
		}
	}
	return out
}

// Logged reports whether the members' recent log output contains text.
func (c *Cluster) Logged(text string) bool { return strings.Contains(c.logs.String(), text) }

// Describe returns one status line per member, for use in test failure messages.
func (c *Cluster) Describe() string {
	var b strings.Builder
	for i, h := range c.hosts {
		n := c.Node(i)
		if n == nil {
			fmt.Fprintf(&b, "%s is down\n", h.name)
			continue
		}
		s := n.Stats()
		fmt.Fprintf(&b, "%s leader=%t ready=%t term=%d zxid=%d applied=%d commit=%d last=%d proposals=%d", h.name, s.Leader, s.Ready, s.Term, s.Zxid,
			s.AppliedIndex, s.CommitIndex, s.LastIndex, s.Proposals)
		fmt.Fprintf(&b, " version=%d noVote=%t digestZxid=%d\n", n.ClusterVersion(), s.NoVote, s.DigestZxid)
	}
	return b.String()
}

// List formats a state as text, with one line per znode.
func List(s *znode.State) string {
	var b strings.Builder
	fmt.Fprintf(&b, "zxid %d, time %d\n", s.Zxid, s.Time)
	for n := range s.Tree.All() {
		fmt.Fprintf(&b, "%s = %q %+v\n", n.Path(), n.Data(), n.Stat())
	}
	return b.String()
}

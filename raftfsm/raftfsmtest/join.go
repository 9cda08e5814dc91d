package raftfsmtest

import (
	"strings"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
)

func (c *Cluster) addHost(name string) *host {
	disk := newDisk(c.cfg.JournalBytes)
	h := &host{name: name, index: len(c.hosts), disk: disk, snaps: snapshotsOn(disk), addr: name + ":7"}
	c.byIndex[h.index].Store(h)
	c.hosts = append(c.hosts, h)
	return h
}

// AddHost adds a machine with an empty disk and returns its index. Once started, its process waits to join the cluster,
// and it becomes a member when the existing members are asked to add it.
func (c *Cluster) AddHost() int {
	c.t.Helper()
	if len(c.hosts) >= MaxMembers {
		c.t.Fatalf("a cluster can have at most %d machines", MaxMembers)
	}
	h := c.addHost(hostName(len(c.hosts)))
	h.joined = true
	return h.index
}

// Spec returns the specification with which host i is added as a member.
func (c *Cluster) Spec(i int, voter bool) command.MemberSpec {
	h := c.hosts[i]
	return command.MemberSpec{Name: h.name, RaftAddr: h.addr, URL: "http://" + h.name, Voter: voter}
}

// Move changes the port of a member that is down. The change takes effect at the next start.
func (c *Cluster) Move(i int, port string) {
	c.t.Helper()
	h := c.hosts[i]
	if h.up.Load() != nil {
		c.t.Fatalf("cannot move %s while it is up", h.name)
	}
	h.addr = h.machine() + ":" + port
}

// Copy adds a machine whose disk is a snapshot of that of host i, which may be running, and returns its index. The copy has the
// same member name and a new address.
func (c *Cluster) Copy(i int) int {
	c.t.Helper()
	j := c.AddHost()
	c.hosts[j].name = c.hosts[i].name
	c.CopyDisk(i, j)
	return j
}

// CopyDisk replaces the disk of a host that is down with a snapshot of another host's disk.
func (c *Cluster) CopyDisk(from, to int) {
	c.t.Helper()
	c.Wipe(to)
	synctest.Wait() // No file changes while every other goroutine is blocked.
	src, dst := c.hosts[from], c.hosts[to]
	dst.joined = src.joined
	src.snaps.CopyTo(dst.snaps)
	src.disk.journal.CopyTo(&dst.disk.journal)
	src.disk.mu.Lock()
	defer src.disk.mu.Unlock()
	dst.disk.visible = src.disk.durable.clone()
	dst.disk.durable = src.disk.durable.clone()
}

// CopySettings makes a host advertise the address of another one from its next start on, as a cloned machine does.
func (c *Cluster) CopySettings(from, to int) { c.hosts[to].advertised = c.hosts[from].addr }

// SwapAddresses exchanges the addresses of two members and updates the configurations on every disk, as
// raftfsm.Readdress does for a data directory. All members must be down.
func (c *Cluster) SwapAddresses(i, j int) {
	c.t.Helper()
	c.dying.Wait()
	a, b := c.hosts[i], c.hosts[j]
	a.addr, b.addr = b.addr, a.addr
	readdress := func(conf raft.Configuration) raft.Configuration {
		conf = conf.Clone()
		for k, s := range conf.Servers {
			for _, h := range []*host{a, b} {
				if string(s.ID) == h.name {
					old, _, _ := strings.Cut(string(s.Address), " ")
					conf.Servers[k].Address = raft.ServerAddress(h.addr) + s.Address[len(old):]
				}
			}
		}
		return conf
	}
	for _, h := range c.hosts {
		if h.up.Load() != nil {
			c.t.Fatalf("cannot swap addresses while %s is up", h.name)
		}
		for _, l := range c.Log(h.index) {
			if l.Type == raft.LogConfiguration {
				l.Data = raft.EncodeConfiguration(readdress(raft.DecodeConfiguration(l.Data)))
				h.disk.forge(l)
			}
		}
		h.snaps.Reconfigure(readdress)
	}
}

// Wipe replaces the disk of a member that is down with an empty one. At its next start, the member tries to join an
// existing cluster.
func (c *Cluster) Wipe(i int) {
	c.t.Helper()
	h := c.hosts[i]
	if h.up.Load() != nil {
		c.t.Fatalf("cannot wipe the disk of %s while it is up", h.name)
	}
	h.disk, h.joined = newDisk(c.cfg.JournalBytes), true
	h.snaps = snapshotsOn(h.disk)
}

// Empty is like Wipe for an initial member, but it keeps the initial startup configuration, so the member bootstraps
// the cluster again.
func (c *Cluster) Empty(i int) {
	c.t.Helper()
	c.Wipe(i)
	c.hosts[i].joined = false
}

// memberNodes returns the indexes of the running nodes that consider themselves members.
func (c *Cluster) memberNodes() []int {
	var out []int
	for i := range c.hosts {
		if n := c.Node(i); n != nil && n.IsMember() {
			out = append(out, i)
		}
	}
	return out
}

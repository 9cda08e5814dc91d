package raftfsmtest

import (
	"bytes"
	"errors"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
)

// Forge replaces every occurrence of old with other in the log of member i and writes valid checksums, which simulates
// a machine with faulty memory. The member must be down, and the strings must have the same length. Forge returns the
// number of entries that it changed.
func (c *Cluster) Forge(i int, old, other string) (entries int) {
	c.t.Helper()
	if c.Node(i) != nil || len(old) != len(other) {
		c.t.Fatalf("cannot replace %q with %q on %s (running: %t): the member must be down and the lengths must be equal", old, other, c.Name(i), c.Node(i) != nil)
	}
	for _, l := range c.Log(i) {
		if l.Type != raft.LogCommand || !bytes.Contains(l.Data, []byte(old)) {
			continue
		}
		var e command.Entry
		if err := e.Decode(l.Data); err != nil {
			c.t.Fatal(err)
		}
		for k, b := range e.Commands {
			e.Commands[k] = bytes.ReplaceAll(b, []byte(old), []byte(other))
		}
		l.Data, l.Extensions = e.Append(nil), nil // The extensions hold the checksums of the original.
		c.hosts[i].disk.forge(l)
		entries++
	}
	return entries
}

// Log returns a copy of the log entries on the disk of member i, including uncommitted ones.
func (c *Cluster) Log(i int) []*raft.Log {
	c.t.Helper()
	store := c.logStore(i)
	first, err := store.FirstIndex()
	last, err2 := store.LastIndex()
	if err := errors.Join(err, err2); err != nil {
		c.t.Fatal(err)
	}
	var all []*raft.Log
	for at := max(first, 1); at <= last; at++ {
		l := new(raft.Log)
		if err := store.GetLog(at, l); errors.Is(err, raft.ErrLogNotFound) {
			continue // the entry was deleted concurrently
		} else if err != nil {
			c.t.Fatal(err)
		}
		l.Data = bytes.Clone(l.Data)
		all = append(all, l)
	}
	return all
}

// logStore returns the log store of member i. If the member is down, its journal is first flushed to the underlying
// log.
func (c *Cluster) logStore(i int) raft.LogStore {
	h := c.hosts[i]
	if p := h.up.Load(); p != nil {
		return p.disk
	}
	h.awaitExit()
	m, err := h.disk.mount(func(error) {})
	if err == nil {
		err = m.Close()
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return h.disk
}

// LogVersion returns the highest log version that any command in the log of member i requires.
func (c *Cluster) LogVersion(i int) uint8 {
	c.t.Helper()
	newest := uint8(1)
	for _, l := range c.Log(i) {
		var e command.Entry
		if l.Type != raft.LogCommand {
			continue
		}
		if err := e.Decode(l.Data); err != nil {
			c.t.Fatal(err)
		}
		for _, b := range e.Commands {
			_, since, err := command.KindOf(b, command.LogVersion)
			if err != nil {
				c.t.Fatal(err)
			}
			newest = max(newest, since)
		}
	}
	return newest
}

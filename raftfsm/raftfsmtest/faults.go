package raftfsmtest

import (
	"bytes"
	"encoding/binary"
	"sync/atomic"
	"syscall"
	"time"
)

// The first byte of a request of raft.NetworkTransport is its type. The request follows as a MessagePack map.
const (
	rpcAppendEntries   = 0
	rpcInstallSnapshot = 2
)

// An append is usually a frame instead: its length, the call ID 1, its kind, and the number of entries.
const (
	frameCallID = 1
	frameAppend = 9
	frameHead   = 6
)

// Side is one end of a snapshot transfer.
type Side int

// The ends of a snapshot transfer.
const (
	Sender Side = iota
	Receiver
)

// Trigger reports on a fault that waits for a particular Raft request. A cluster has at most one armed fault, and
// the fault fires at most once.
type Trigger struct{ fired atomic.Bool }

// Fired reports whether the fault has happened.
func (t *Trigger) Fired() bool { return t.fired.Load() }

// rpcFault is a fault that is injected into the first Raft request that matches. Exactly one of the three actions is set.
type rpcFault struct {
	Trigger
	matches func(conn *dialedConn, request []byte) bool

	beforeRequest func(conn *dialedConn)                           // runs before the request is written
	writeBody     func(conn *dialedConn, body []byte) (int, error) // replaces the first write after the request
	loseResponse  func(conn *dialedConn)                           // runs when the response arrives, which is then lost
}

func (c *Cluster) arm(f *rpcFault) *Trigger {
	c.dialed.armed.Store(f)
	return &f.Trigger
}

// Disarm cancels the armed fault, if there is one. A fault that has already chosen its request may still break that
// request, but no longer cuts a link or freezes a member.
func (c *Cluster) Disarm() {
	c.dialed.disarming.Lock()
	defer c.dialed.disarming.Unlock()
	c.dialed.disarmed.Add(1)
	c.dialed.armed.Store(nil)
}

// untilDisarmed returns a function that runs its argument unless Disarm has been called in the meantime.
func (c *Cluster) untilDisarmed() func(effect func()) {
	before := c.dialed.disarmed.Load()
	return func(effect func()) {
		c.dialed.disarming.Lock()
		defer c.dialed.disarming.Unlock()
		if c.dialed.disarmed.Load() == before {
			effect()
		}
	}
}

// Freeze makes member i look to the others like a process that was sent SIGSTOP: it neither sends nor receives
// anything, but its connections stay open. Its timers keep running. Thaw, Heal and a crash end the freeze.
func (c *Cluster) Freeze(i int) { c.net.SetPaused(c.hosts[i].machine(), true) }

// Pause is like Freeze, but ends after the given time, and also stops Raft's main loop at the member's next append. A leader
// that is sent a write therefore continues to believe that it leads, as after SIGSTOP. Its other goroutines keep running, because
// a process that resumes may run any of them first.
func (c *Cluster) Pause(i int, length time.Duration) {
	p, machine := c.hosts[i].up.Load(), c.hosts[i].machine()
	if p == nil {
		return
	}
	p.pausedUntil.Store(new(time.Now().Add(length)))
	c.net.SetPaused(machine, true)
	time.AfterFunc(length, func() { c.net.SetPaused(machine, false) })
}

func (p *process) sleepWhilePaused() {
	if until := p.pausedUntil.Load(); until != nil {
		time.Sleep(time.Until(*until))
	}
}

// Frozen reports whether member i is frozen.
func (c *Cluster) Frozen(i int) bool { return c.net.Paused(c.hosts[i].machine()) }

// Thaw undoes Freeze.
func (c *Cluster) Thaw(i int) { c.net.SetPaused(c.hosts[i].machine(), false) }

// FreezeInSnapshot freezes one side of the next snapshot transfer once the given fraction, from 0 to 1, of the
// snapshot has been delivered. For a snapshot above 256 KiB, the fraction applies to the first 256 KiB.
func (c *Cluster) FreezeInSnapshot(side Side, fraction float64) *Trigger {
	inject := c.untilDisarmed()
	f := &rpcFault{matches: func(_ *dialedConn, request []byte) bool { return isRequest(request, rpcInstallSnapshot) }}
	f.writeBody = func(conn *dialedConn, body []byte) (int, error) {
		n, err := conn.Conn.Write(body[:int(fraction*float64(len(body)))])
		if err != nil {
			return n, err
		}
		if n < len(body) || side == Sender {
			time.Sleep(time.Nanosecond) // Virtual time advances only after the receiver has read those bytes.
		}
		inject(func() { c.net.SetPaused([]string{Sender: conn.from, Receiver: conn.to}[side], true) })
		f.fired.Store(true)
		if n == len(body) {
			return n, nil
		}
		rest, err := conn.Conn.Write(body[n:])
		return n + rest, err
	}
	return c.arm(f)
}

// LoseResponse lets member i process the next append with at least minEntries entries, or the next snapshot, and
// then breaks the connection, so that the leader never sees the response. If cut is set, the link between the two
// also stays cut until Mend or Heal.
func (c *Cluster) LoseResponse(i, minEntries int, cut bool) *Trigger {
	inject := c.untilDisarmed()
	to := c.hosts[i].machine()
	return c.arm(&rpcFault{
		matches: func(conn *dialedConn, request []byte) bool {
			return conn.to == to && (isRequest(request, rpcInstallSnapshot) || countEntries(request) >= minEntries)
		},
		loseResponse: func(conn *dialedConn) {
			if cut {
				inject(func() { c.net.Cut(conn.from, conn.to) })
			}
		},
	})
}

// FreezeBeforeAppend freezes the next member that sends an append or a heartbeat, before anything is delivered.
func (c *Cluster) FreezeBeforeAppend() *Trigger {
	inject := c.untilDisarmed()
	return c.arm(&rpcFault{
		matches:       func(_ *dialedConn, request []byte) bool { return countEntries(request) >= 0 },
		beforeRequest: func(conn *dialedConn) { inject(func() { c.net.SetPaused(conn.from, true) }) },
	})
}

// recordData returns the data in the records of a write, or nil if the write belongs to a handshake.
func recordData(b []byte) (data []byte) {
	const head = 8 // the length, its complement and a checksum
	for len(b) > head {
		size := binary.BigEndian.Uint16(b)
		if size != ^binary.BigEndian.Uint16(b[2:]) || int(size) > len(b)-head {
			return nil
		}
		data = append(data, b[head:head+size]...)
		b = b[head+size:]
	}
	return data
}

// isRequest reports whether a write starts a Raft request of the given type. Every request has the field Addr near
// its start, which distinguishes it from the other traffic between members.
func isRequest(b []byte, rpcType byte) bool {
	return len(b) > 1 && b[0] == rpcType && b[1]&0xf0 == 0x80 && bytes.Contains(b[:min(len(b), 64)], []byte("Addr"))
}

// countEntries returns the number of log entries in a write that starts an append, or -1 for any other write.
func countEntries(b []byte) int {
	if len(b) > frameHead && int(binary.BigEndian.Uint32(b)) == len(b)-4 && b[4] == frameCallID && b[5] == frameAppend {
		entries, _ := binary.Uvarint(b[frameHead:])
		return int(entries)
	}
	if !isRequest(b, rpcAppendEntries) {
		return -1
	}
	return bytes.Count(b, []byte("AppendedAt"))
}

// Write injects the armed fault if b starts a request that matches it.
func (c *dialedConn) Write(b []byte) (int, error) {
	if f := c.fault.Load(); f != nil && f.writeBody != nil {
		c.fault.Store(nil)
		return f.writeBody(c, b)
	}
	if f := c.set.armed.Load(); f != nil && f.matches(c, recordData(b)) && c.set.armed.CompareAndSwap(f, nil) {
		if f.beforeRequest != nil {
			f.beforeRequest(c)
			f.fired.Store(true)
			return c.Conn.Write(b)
		}
		c.fault.Store(f)
		n, err := c.Conn.Write(b)
		if err != nil { // The connection was already dead, so wait for the next attempt.
			c.set.armed.CompareAndSwap(nil, f)
		}
		return n, err
	}
	return c.Conn.Write(b)
}

// Read drops the response to a request that has triggered LoseResponse.
func (c *dialedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	f := c.fault.Load()
	if err != nil || f == nil || f.loseResponse == nil {
		return n, err
	}
	f.loseResponse(c)
	f.fired.Store(true)
	c.Close()
	return 0, syscall.ECONNRESET
}

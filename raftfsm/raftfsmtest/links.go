package raftfsmtest

import (
	"context"
	"math/rand/v2"
	"net"
	"time"

	"holt/raftfsm/peer/peertest"
)

// Network describes the distances between the members. It is not a fault, so Heal does not change it. The zero value delivers
// all messages immediately.
type Network struct {
	// RoundTrip is the shortest round trip between two members.
	RoundTrip time.Duration
	// Jitter is the limit of a random delay that is added in each direction.
	Jitter time.Duration
	// Distant is the index of the member to whose links the following fields apply.
	Distant int
	// DistantRoundTrip replaces RoundTrip if it is longer.
	DistantRoundTrip time.Duration
	// DistantBytesPerSecond limits the bandwidth of each connection, unless it is zero.
	DistantBytesPerSecond int
}

// RandomNetwork returns the network for a seed. Of all seeds, a quarter have no delay, half have equal round trips of up to 10 ms,
// and a quarter also have one of the first three members up to 60 ms away. The function has its own generator, so it does not
// change the faults that a test derives from the same seed.
func RandomNetwork(seed uint64) Network {
	const stream = 0x6e6574 // differs from the streams of the tests
	random := rand.New(rand.NewPCG(seed, stream))
	between := func(low, high time.Duration) time.Duration {
		return low + time.Duration(random.Int64N(int64(high-low)))
	}
	kind := random.IntN(4)
	if kind == 0 {
		return Network{}
	}
	n := Network{RoundTrip: between(200*time.Microsecond, 10*time.Millisecond)}
	n.Jitter = between(0, n.RoundTrip/2)
	if kind == 1 {
		n.Distant = random.IntN(3)
		n.DistantRoundTrip = between(20*time.Millisecond, 60*time.Millisecond)
	}
	return n
}

// LongestRoundTrip returns the longest time that a small message and its response can take in the current network. It may be
// called from any goroutine.
func (c *Cluster) LongestRoundTrip() time.Duration {
	n := c.network.Load()
	return max(n.RoundTrip, n.DistantRoundTrip) + 2*n.Jitter
}

// SetNetwork replaces Config.Network. It also affects open connections.
func (c *Cluster) SetNetwork(n Network) {
	c.network.Store(&n)
	distant := hostName(n.Distant)
	c.net.SetLatency(func(from, to string) peertest.Latency {
		latency := peertest.Latency{Delay: n.RoundTrip / 2, Jitter: n.Jitter}
		if from == distant || to == distant {
			latency.Delay = max(latency.Delay, n.DistantRoundTrip/2)
			latency.BytesPerSecond = n.DistantBytesPerSecond
		}
		return latency
	})
}

// direction identifies the connections that one machine dials to another.
type direction struct{ from, to string }

// linkFault affects the connections of one direction.
type linkFault struct {
	breakAfterCall time.Duration
	noVoteRequests bool
	noDials        bool
	delay          time.Duration
	mtu            int // see LoseLargePackets
}

func (c *Cluster) direction(from, to int) direction {
	return direction{c.hosts[from].machine(), c.hosts[to].machine()}
}

// BlockDials makes new connections from one member to another hang, until Heal. Open connections keep working.
func (c *Cluster) BlockDials(from, to int) {
	c.dialed.faults.Store(c.direction(from, to), linkFault{noDials: true})
}

// Sever silently drops the traffic of the open connections that one member has dialed to another, until they time out.
func (c *Cluster) Sever(from, to int) {
	d := c.direction(from, to)
	c.net.Sever(d.from, d.to)
}

// SlowLink delays each write on the connections that one member dials to another, until Heal.
func (c *Cluster) SlowLink(from, to int, each time.Duration) {
	c.dialed.faults.Store(c.direction(from, to), linkFault{delay: each})
}

// LoseLargePackets makes each connection that one member dials to another deliver nothing more once a write exceeds mtu bytes. After
// Heal, the next write closes such a connection.
func (c *Cluster) LoseLargePackets(from, to, mtu int) {
	c.dialed.faults.Store(c.direction(from, to), linkFault{mtu: mtu})
}

func (d *dialed) fault(from, to string) linkFault {
	value, _ := d.faults.Load(direction{from, to})
	fault, _ := value.(linkFault)
	return fault
}

// awaitDialable blocks while dials in the given direction are blocked.
func (d *dialed) awaitDialable(ctx context.Context, from, to string) error {
	for d.fault(from, to).noDials {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return &net.OpError{Op: "dial", Net: "mem", Err: ctx.Err()}
		}
	}
	return nil
}

// These are the types of the Raft requests for a vote, and for the election that completes a leadership transfer.
const (
	rpcRequestVote = 1
	rpcTimeoutNow  = 3
)

// BlockVoteRequests drops the requests for votes that a member sends, until Heal.
func (c *Cluster) BlockVoteRequests(from int) {
	for to := range c.Len() {
		c.dialed.faults.Store(c.direction(from, to), linkFault{noVoteRequests: true})
	}
}

// BreakAfterElectionCall makes a connection from one member to another fail some time after it has delivered a call for an
// election, without the response. It lasts until Heal.
func (c *Cluster) BreakAfterElectionCall(from, to int, after time.Duration) {
	c.dialed.faults.Store(c.direction(from, to), linkFault{breakAfterCall: after})
}

// ElectionCalls returns how often a leader has told its successor to take over.
func (c *Cluster) ElectionCalls() int { return int(c.dialed.electionCalls.Load()) }

// BlockTransfers drops the requests with which a leader tells its successor to take over, for the rest of the test.
func (c *Cluster) BlockTransfers() { c.dialed.noTransfers.Store(true) }

// delayedConn is a dialed connection that is subject to the faults of its link and to BlockTransfers.
type delayedConn struct{ *dialedConn }

// Write waits for the link's delay and then writes b.
func (c delayedConn) Write(b []byte) (int, error) {
	fault := c.set.fault(c.from, c.to)
	const maxCallBytes = 512 // Larger writes are not worth decoding.
	if len(b) <= maxCallBytes && isRequest(recordData(b), rpcTimeoutNow) {
		c.set.electionCalls.Add(1)
		if c.set.noTransfers.Load() {
			return len(b), nil
		}
		if fault.breakAfterCall > 0 {
			n, _ := c.dialedConn.Write(b)
			time.Sleep(fault.breakAfterCall)
			return n, net.ErrClosed
		}
	}
	if fault.noVoteRequests && isRequest(recordData(b), rpcRequestVote) {
		return len(b), nil
	}
	if fault.mtu > 0 && (len(b) > fault.mtu || c.clogged.Load()) {
		c.clogged.Store(true)
		return len(b), nil
	}
	if c.clogged.Load() {
		c.Close()
	}
	time.Sleep(fault.delay)
	return c.dialedConn.Write(b)
}

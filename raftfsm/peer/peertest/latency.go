package peertest

import (
	"bytes"
	"context"
	"math/rand/v2"
	"time"
)

// window is the number of bytes that may be in transit in one direction of a connection before its writer blocks.
const window = 4 << 20

// Latency describes how long bytes travel from one host to another. They arrive in order, and their writer does not wait for
// them. The zero value delivers them immediately.
type Latency struct {
	// Delay is the shortest time of travel, which is half a round trip.
	Delay time.Duration
	// Jitter is the limit of a random time that is added to Delay for each write.
	Jitter time.Duration
	// BytesPerSecond is the bandwidth of each connection. Zero means that it is unlimited.
	BytesPerSecond int
}

// travelTime returns the time of travel of one packet.
func (l Latency) travelTime() time.Duration { return l.Delay + rand.N(l.Jitter+1) }

// SetLatency sets the latency of all links, including those of open connections. Any goroutine may call between.
func (n *Network) SetLatency(between func(from, to string) Latency) { n.latency.Store(&between) }

// latencyOf returns a function that reports the current latency from one host to another.
func (n *Network) latencyOf(from, to string) func() Latency {
	return func() Latency {
		if between := n.latency.Load(); between != nil {
			return (*between)(from, to)
		}
		return Latency{}
	}
}

// awaitRoundTrip waits for one round trip between two hosts, or until ctx is done.
func (n *Network) awaitRoundTrip(ctx context.Context, a, b string) {
	if d := n.latencyOf(a, b)().travelTime() + n.latencyOf(b, a)().travelTime(); d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
}

// transit holds the segments that have been written to a pipe and have not arrived yet.
type transit struct {
	segments  []segment // oldest first
	bytes     int       // the total size of the segments
	busyUntil time.Time // when the bandwidth allows the next byte to leave
}

// A segment is the data of one write. A segment without data delays the end of the stream.
type segment struct {
	data []byte
	due  time.Time
}

// transmit sends data towards the reader. The caller holds p.mu.
func (p *pipe) transmit(data []byte) {
	latency := p.latency()
	t := &p.transit
	if latency == (Latency{}) && len(t.segments) == 0 {
		p.buf = append(p.buf, data...)
		return
	}
	if now := time.Now(); t.busyUntil.Before(now) {
		t.busyUntil = now
	}
	if latency.BytesPerSecond > 0 {
		t.busyUntil = t.busyUntil.Add(time.Duration(len(data)) * time.Second / time.Duration(latency.BytesPerSecond))
	}
	due := t.busyUntil.Add(latency.travelTime())
	t.segments = append(t.segments, segment{bytes.Clone(data), due})
	t.bytes += len(data)
	time.AfterFunc(time.Until(due), func() { p.change(p.deliver) })
}

// deliver passes the segments that are due to the reader. A segment waits for all earlier ones. The caller holds p.mu.
func (p *pipe) deliver() {
	t := &p.transit
	for len(t.segments) > 0 && !t.segments[0].due.After(time.Now()) {
		p.buf = append(p.buf, t.segments[0].data...)
		t.bytes -= len(t.segments[0].data)
		t.segments = t.segments[1:]
	}
}

// loseTail discards a random number of the newest segments.
func (t *transit) loseTail() {
	kept := rand.N(len(t.segments) + 1)
	for _, s := range t.segments[kept:] {
		t.bytes -= len(s.data)
	}
	t.segments = t.segments[:kept]
}

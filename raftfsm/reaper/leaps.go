package reaper

import (
	"time"

	"holt/raftfsm/znode"
)

const (
	// maxSparedTTL is the longest TTL that is spared after a leap.
	maxSparedTTL = time.Minute
	// minLeap is how far the time must get ahead of the monotonic clock between two checks to count as a leap.
	minLeap = time.Second
)

// leaps remembers when the cluster's time jumped forward. A short TTL is usually a lease, such as the claim on a queue
// item, and its holder counts on a clock that did not jump. Such a znode is therefore spared for one TTL of monotonic
// time after the first leap that follows its last write. Later leaps do not extend that, so it still expires.
type leaps struct {
	last reading // from the latest check
	// recent holds the leaps within maxSparedTTL, oldest first, each with the latest time that a write before it can have.
	// It also keeps one earlier leap, which stands for all others.
	recent []reading
}

// reading is the cluster's time at one moment.
type reading struct {
	at   time.Time // on the monotonic clock
	time int64     // in milliseconds since the Unix epoch
}

// observe notes the cluster's current time.
func (l *leaps) observe(now int64) {
	current := reading{time.Now(), now}
	latest := l.last.time + current.at.Sub(l.last.at).Milliseconds() + minLeap.Milliseconds()
	if !l.last.at.IsZero() && now > latest {
		l.recent = append(l.recent, reading{current.at, latest})
	}
	l.last = current
	for len(l.recent) > 1 && time.Since(l.recent[1].at) >= maxSparedTTL {
		l.recent = l.recent[1:]
	}
	for i := range l.recent { // If the time is set back, later writes must not appear to precede these leaps.
		l.recent[i].time = min(l.recent[i].time, now)
	}
}

// spare reports whether an expired znode must be kept for now.
func (l *leaps) spare(n *znode.Znode) bool {
	if !n.Mode().HasTTL() || n.TTL() > maxSparedTTL.Milliseconds() {
		return false
	}
	due, _ := n.Due()
	for _, leap := range l.recent {
		if written := due - n.TTL(); written < leap.time {
			return time.Since(leap.at).Milliseconds() < n.TTL()
		}
	}
	return false
}

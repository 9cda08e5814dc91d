package raftfsm

import (
	"log/slog"
	"time"
)

// A scan of the state works for scanSlice and then pauses for scanPauseFactor times as long. It is that quick because it
// keeps an old state in memory. The rest between scans is at least scanRestFactor times their work, which limits their
// average cost to 0.5% of one CPU.
const (
	scanSlice       = 2 * time.Millisecond
	scanPauseFactor = 9
	scanRestFactor  = 200
)

// scanState verifies the state in memory again and again, and stops the member if it is damaged. The comparison of
// digests cannot find such damage until the damaged value is overwritten.
func (n *Node) scanState() {
	if n.cfg.DigestEvery <= 0 {
		return
	}
	for rest := n.cfg.DigestEvery; n.sleep(rest); {
		var work time.Duration
		resumed := time.Now()
		err := n.progress.latest.Load().state.Verify(func() bool {
			slice := time.Since(resumed)
			if slice < scanSlice {
				return true
			}
			work += slice
			running := n.sleep(scanPauseFactor * slice)
			resumed = time.Now()
			return running
		})
		if err != nil {
			stopMember(n.log, n.cfg.Fatal, err)
			return
		}
		n.digests.scans.Add(1)
		rest = max(n.cfg.DigestEvery, scanRestFactor*(work+time.Since(resumed)))
	}
}

// stopMember reports an error after which the member's state must not be used. fatal is Config.Fatal.
func stopMember(log *slog.Logger, fatal func(error), err error) {
	if fatal == nil {
		panic("raftfsm: " + err.Error())
	}
	log.Error("stopping this member after a fatal error", "error", err)
	fatal(err)
}

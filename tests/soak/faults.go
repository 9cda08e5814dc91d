package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"

	"holt/tests/harness"
)

// stopTime limits how long a member may take to shut down gracefully.
const stopTime = 30 * time.Second

// disruptAt lists the times of the disruptions as percentages of the run. Each disruption restarts the members one by
// one, kills the leader, and then kills a random member. The quiet time between disruptions is long enough to reveal
// growth.
var disruptAt = []int{5, 55}

// disruption records one round of restarts and kills.
type disruption struct {
	from, to time.Duration // times since the start of the run
	restarts int
	kills    int
}

func describeDisruptions(all []disruption) string {
	var sum disruption
	for _, f := range all {
		sum.restarts, sum.kills = sum.restarts+f.restarts, sum.kills+f.kills
	}
	return fmt.Sprintf("%d graceful restarts and %d restarts after a kill", sum.restarts, sum.kills)
}

// disrupt performs the scheduled disruptions until ctx is done, and returns a record of each. Between them, the
// leader must stay and no member may turn clients away.
func disrupt(ctx context.Context, s *standaloneTB, c *harness.Cluster, began time.Time, length time.Duration) (out []disruption) {
	endCalm := c.ExpectCalm()
	defer func() { endCalm() }()
	for _, part := range disruptAt {
		select {
		case <-time.After(time.Until(began.Add(length * time.Duration(part) / 100))):
		case <-ctx.Done():
			return out
		}
		endCalm()
		f := disruption{from: time.Since(began)}
		for _, m := range c.Members {
			m.Signal(syscall.SIGTERM)
			if code := m.Exit(stopTime); code != 0 {
				s.Errorf("member %s exited with status %d after SIGTERM, want 0", m.Name, code)
			}
			m.Start().Ready()
			f.restarts++
		}
		for _, m := range []*harness.Member{c.Leader(), c.Members[rand.IntN(len(c.Members))]} {
			m.Restart().Ready()
			f.kills++
		}
		f.to = time.Since(began)
		out = append(out, f)
		endCalm = c.ExpectCalm()
	}
	<-ctx.Done()
	return out
}

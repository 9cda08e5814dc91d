package harness

import (
	"fmt"
	"strings"
)

// disturbances are the log messages of a member that turns clients away or resigns.
var disturbances = []string{"makes no progress", "giving up leadership"}

// ExpectCalm begins a period without injected faults. The returned function ends it, and fails the test if the term has
// changed, a connection between members was lost, or a member has reported a lack of progress.
func (c *Cluster) ExpectCalm() (end func()) {
	before := c.disturbances()
	return func() {
		c.t.Helper()
		for what, now := range c.disturbances() {
			if now > before[what] {
				c.t.Errorf("%s went from %v to %v although no fault was injected", what, before[what], now)
			}
		}
	}
}

func (c *Cluster) disturbances() map[string]float64 {
	counts := make(map[string]float64)
	for _, m := range c.Members {
		for _, metric := range []string{"holt_raft_term", "holt_peer_connections_lost_total"} {
			counts[fmt.Sprintf("%s of member %s", metric, m.Name)] = m.Metric(metric)
		}
		for _, message := range disturbances {
			counts[fmt.Sprintf("the count of %q in the log of member %s", message, m.Name)] = float64(strings.Count(m.Log.String(), message))
		}
	}
	return counts
}

package raftfsmtest

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// Rule is an invariant that every Cluster checks while it runs. A broken rule often needs a second fault before a client can
// see it, so it fails the test at once.
type Rule string

// The rules of Raft, and that of the lease.
const (
	OneLeader           Rule = "a term has one leader"
	OneVote             Rule = "a member casts one vote in a term"
	VotesSurvive        Rule = "a vote survives a restart"
	TermsNeverFall      Rule = "a member's term never falls"
	LogsMatch           Rule = "logs that share an entry are identical up to it"
	CommitsStay         Rule = "a committed entry never changes"
	CommitsAreDurable   Rule = "a committed entry is durable on a quorum"
	LeadersHaveCommits  Rule = "a leader has every entry that was committed in an earlier term"
	TermCoversData      Rule = "a member's term covers its log and its snapshot"
	LatestConfiguration Rule = "a member uses the latest configuration in its snapshot and log"
	LeasesHold          Rule = "no session expires within its timeout of an acknowledged renewal"
)

// Waive stops checking the given rules. It is for a test that breaks them on purpose, for example by forging an entry or by
// wiping a quorum of the disks. It may be called from any goroutine.
func (c *Cluster) Waive(rules ...Rule) {
	for _, rule := range rules {
		c.verdicts.silenced.Store(rule, nil)
	}
}

// ForgetHistory makes the rules of Raft apply to a new cluster on the same machines, whose terms and indexes start again.
func (c *Cluster) ForgetHistory() {
	c.raft.mu.Lock()
	defer c.raft.mu.Unlock()
	clear(c.raft.entries)
	clear(c.raft.commits)
	clear(c.raft.lastCommits)
	clear(c.raft.leaders)
}

// verdicts reports broken rules to the test. It is safe for concurrent use.
type verdicts struct {
	t        testing.TB
	silenced sync.Map // the rules that have been waived or reported, as keys
}

// broken fails the test, unless the rule has been waived or was already reported.
func (v *verdicts) broken(rule Rule, format string, args ...any) {
	if _, silenced := v.silenced.LoadOrStore(rule, nil); !silenced {
		v.t.Errorf("%s: the rule %q is broken: %s", time.Now().Format("15:04:05.000"), rule, fmt.Sprintf(format, args...))
	}
}

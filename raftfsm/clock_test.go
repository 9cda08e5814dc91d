package raftfsm_test

import (
	"fmt"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

const month = 30 * 24 * time.Hour

func plainPut(p string) znode.Op { return znode.PutOp(path(p), "x") }

// wantClusterTime checks that a write is dated offset after the right time.
func wantClusterTime(t *testing.T, c *raftfsmtest.Cluster, offset time.Duration) {
	t.Helper()
	leader := c.WaitLeader()
	mustPropose(t, c, leader, plainPut("/tick"))
	if got := time.Until(time.UnixMilli(c.States()[leader].Time)); (got - offset).Abs() > time.Second {
		t.Fatalf("with the leader %s, the cluster's time is off by %v, want %v", c.Name(leader), got, offset)
	}
}

// setAllClocks sets the clocks of all members, either while they run or while they are all down.
func setAllClocks(c *raftfsmtest.Cluster, offset time.Duration, restart bool) {
	for i := range c.Len() {
		if restart {
			c.Crash(i)
		}
		c.SetClockOffset(i, offset)
	}
	for i := range c.Len() {
		if restart {
			c.Start(i)
		}
	}
	c.WaitReady()
}

// The leader's clock jumps by a month. The cluster's time stays within a second of the correct time across a restart
// and changes of leader. A session and a znode with a TTL both still expire, and neither expires early.
func TestOneWrongClockDoesNotMoveTheTime(t *testing.T) {
	tier.Slow(t)
	const ttl, timeout = 20 * time.Second, 4 * time.Second
	for _, voters := range []int{2, 3, 5} {
		for _, offset := range []time.Duration{month, -month} {
			t.Run(fmt.Sprint(voters, " voters and ", offset), func(t *testing.T) {
				withReapersOn(t, voters, func(t *testing.T, c *reaperCluster) {
					awaitClusterVersion(c.Cluster, command.LogVersion)
					created, wrong := time.Now(), c.Leader()
					mustPropose(t, c.Cluster, wrong, withTTL("/ttl", ttl))
					session := c.open(wrong, timeout)

					c.SetClockOffset(wrong, offset)
					wantClusterTime(t, c.Cluster, 0)
					c.wantEndBetween(session, created.Add(timeout), time.Now().Add(timeout+grace))
					wantClusterTime(t, c.Cluster, 0)

					c.Restart(wrong)
					c.WaitReady()
					for range voters {
						c.handOver(c.WaitLeader())
						wantClusterTime(t, c.Cluster, 0)
					}
					if voters > 2 {
						c.Crash((wrong + 1) % voters)
						time.Sleep(3 * time.Second)
						c.handOver(c.WaitLeader())
						wantClusterTime(t, c.Cluster, 0)
					}
					c.wantDeletedBetween("/ttl", created.Add(ttl-time.Millisecond), time.Now().Add(ttl+reapSlack))
				})
			})
		}
	}
}

// All members restart, one with a clock that is a month behind and one with a clock that is a month ahead. The first
// write still gets the correct modification time.
func TestTheFirstLeaderChecksItsClockBeforeItsFirstWrite(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for range 5 {
			for i := range 3 {
				c.Crash(i)
				c.SetClockOffset(i, time.Duration(i-1)*month)
			}
			for i := range 3 {
				c.Start(i)
			}
			mustPropose(t, c, 2, plainPut("/first")) // This write waits for the election.
			c.WaitReady()
			if got := time.Since(time.UnixMilli(c.States()[2].Tree.Get(path("/first")).Stat().Mtime)); got.Abs() > time.Minute {
				t.Fatalf("the first write is dated %v ago, want within a minute of now", got)
			}
		}
	})
}

// The cluster's time follows when all clocks jump by a month, and again when they are corrected. TTLs do not expire
// early, except after the initial forward jump, which looks like a system suspend.
func TestTimeRecoversAfterAllClocksWereWrong(t *testing.T) {
	tier.Slow(t)
	const ttl, settle = 15 * time.Second, 3 * time.Second
	for _, voters := range []int{1, 2, 3} {
		for _, offset := range []time.Duration{month, -month} {
			for _, restart := range []bool{false, true} {
				t.Run(fmt.Sprint(voters, " voters, ", offset, ", restart ", restart), func(t *testing.T) {
					withReapersOn(t, voters, func(t *testing.T, c *reaperCluster) {
						awaitClusterVersion(c.Cluster, command.LogVersion)
						before := time.Now()
						mustPropose(t, c.Cluster, 0, withTTL("/before", ttl))

						setAllClocks(c.Cluster, offset, restart)
						time.Sleep(settle)
						wantClusterTime(t, c.Cluster, offset)
						during := time.Now()
						mustPropose(t, c.Cluster, 0, withTTL("/during", ttl))

						setAllClocks(c.Cluster, 0, restart)
						mustPropose(t, c.Cluster, 0, plainPut("/tick"))
						time.Sleep(settle)
						wantClusterTime(t, c.Cluster, 0)
						after := time.Now()
						mustPropose(t, c.Cluster, 0, withTTL("/after", time.Second))

						c.wantDeletedBetween("/after", after.Add(time.Second-time.Millisecond), after.Add(time.Second+reapSlack))
						if looksLikeSleep := offset > 0; !looksLikeSleep {
							c.wantDeletedBetween("/before", before.Add(ttl-time.Millisecond), after.Add(ttl+reapSlack))
						}
						c.wantDeletedBetween("/during", during.Add(ttl-time.Millisecond), after.Add(ttl+reapSlack))
						c.Converge()
					})
				})
			}
		}
	}
}

// Setting the cluster's time back needs a cluster version above 9. After a clock that was a month ahead is corrected,
// the time stands still while the version is held at 9, and returns to the clock's time after Upgrade.
func TestTheTimeIsCorrectedOnlyAfterTheUpgrade(t *testing.T) {
	plan := newUpgradePlan(1, 9)
	withCluster(t, plan.config(), func(t *testing.T, c *raftfsmtest.Cluster) {
		setAllClocks(c, month, true)
		wantClusterTime(t, c, month)
		frozen := time.Now()
		c.SetClockOffset(0, 0)
		plan.restart(c, 0, command.LogVersion, true)
		time.Sleep(5 * time.Second)
		wantClusterTime(t, c, month-time.Since(frozen))
		if got := c.LogVersion(0); got != 9 {
			t.Errorf("while the upgrade is held, the log needs version %d, want 9", got)
		}
		if err := c.Node(0).Upgrade(t.Context()); err != nil {
			t.Fatalf("Upgrade() = %v, want nil", err)
		}
		time.Sleep(2 * time.Second)
		wantClusterTime(t, c, 0)
	})
}

// A member restarts with its clock reset from 2027 to 2000. The cluster's time stays in 2027.
func TestAClockThatWasResetDoesNotSetTheTimeBack(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		today := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
		setAllClocks(c, time.Until(today), true)
		wantClusterTime(t, c, time.Until(today))
		setAllClocks(c, 0, true) // The clock of the bubble is in the year 2000.
		time.Sleep(5 * time.Second)
		wantClusterTime(t, c, time.Until(today))
	})
}

func TestATTLCreatedAfterTheClockWasSetBackExpiresOnTime(t *testing.T) {
	const ttl = 20 * time.Second
	withReapersOn(t, 1, func(t *testing.T, c *reaperCluster) {
		setAllClocks(c.Cluster, ttl/2, true)
		wantClusterTime(t, c.Cluster, ttl/2)
		setAllClocks(c.Cluster, 0, true)
		time.Sleep(2 * time.Second)
		created := time.Now()
		mustPropose(t, c.Cluster, 0, withTTL("/ttl", ttl))
		c.wantDeletedBetween("/ttl", created.Add(ttl-time.Millisecond), created.Add(ttl+reapSlack))
	})
}

// All clocks jump ahead by 25 hours. A TTL of an hour expires and one of a month does not. A retry with the same
// idempotency key still returns the stored outcome.
func TestASystemSuspendExpiresTTLsButNotStoredOutcomes(t *testing.T) {
	const slept = 25 * time.Hour
	for _, voters := range []int{1, 3} {
		withReapersOn(t, voters, func(t *testing.T, c *reaperCluster) {
			awaitClusterVersion(c.Cluster, command.LogVersion)
			txn := &znode.Txn{Ops: []znode.Op{withTTL("/hour", time.Hour), withTTL("/month", month)}}
			txn.Once = znode.NewOnce("key", txn)
			if _, err := c.Node(0).Propose(t.Context(), txn); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2500 * time.Millisecond)

			setAllClocks(c.Cluster, slept, false)
			wantClusterTime(t, c.Cluster, slept) // This write precedes the leader's periodic check.
			time.Sleep(3 * time.Second)
			if s := c.Converge(); s.Tree.Get(path("/hour")) != nil || s.Tree.Get(path("/month")) == nil {
				t.Errorf("with %d voters, /hour is %v and /month is %v, want only /month", voters, s.Tree.Get(path("/hour")), s.Tree.Get(path("/month")))
			}
			if r, err := c.Node(0).Propose(t.Context(), txn); err != nil || !r.Replayed {
				t.Errorf("with %d voters, the retry returned %+v, %v, want the stored outcome", voters, r, err)
			}
		})
	}
}

// The clock of an idle single member is set back by a minute, a znode with a TTL of 20 seconds is created, and the
// clock is corrected. The znode expires after 20 real seconds, not at the forward jump.
func TestCorrectingASlowClockDoesNotShortenTTLsInAnIdleCluster(t *testing.T) {
	const ttl = 20 * time.Second
	withReapersOn(t, 1, func(t *testing.T, c *reaperCluster) {
		time.Sleep(2 * time.Minute)
		setAllClocks(c.Cluster, -time.Minute, false) // That is still after the last write.
		created := time.Now()
		mustPropose(t, c.Cluster, 0, withTTL("/ttl", ttl))
		time.Sleep(4 * time.Second)
		setAllClocks(c.Cluster, 0, false)
		c.wantDeletedBetween("/ttl", created.Add(ttl-time.Millisecond), created.Add(ttl+reapSlack))
	})
}

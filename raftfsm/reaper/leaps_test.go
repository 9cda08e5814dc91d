package reaper

import (
	"testing"
	"time"
)

func (f *fake) leap(d time.Duration) { f.set(func() { f.ahead += d }) }

// After a forward clock jump past its deadline, a znode with a TTL of up to a minute gets one more full TTL. A znode
// with a longer TTL is deleted without that delay.
func TestAClockJumpGivesZnodesWithShortTTLsOneMoreTTL(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/short", 10*time.Second), withTTL("/minute", time.Minute), withTTL("/long", time.Minute+time.Millisecond))
		f.leap(2 * time.Minute)
		f.advance(10 * time.Second)
		f.wantPaths("/short", "/minute")
		f.advance(reapDelay)
		f.wantPaths("/minute")
		f.advance(50 * time.Second)
		f.wantPaths()
	})
}

// Repeated clock jumps do not keep a znode alive unless its data is also set.
func TestRepeatedClockJumpsKeepOnlyARenewedZnodeAlive(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/renewed", 10*time.Second), withTTL("/abandoned", 10*time.Second))
		for round := range 40 {
			f.leap(2 * time.Minute)
			f.advance(3 * time.Second)
			f.do(setData("/renewed"))
			if round >= 3 {
				f.wantPaths("/renewed")
			}
		}
	})
}

// After a forward clock jump, a znode with a short TTL gets one more TTL. That time starts at the jump, even if the member
// becomes leader only later.
func TestANewLeaderCountsTheExtraTTLFromAClockJumpThatItSawAsAFollower(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/claim", 30*time.Second))
		f.set(func() { f.leads = false })
		f.leap(2 * time.Minute)
		f.advance(20 * time.Second)
		f.set(func() { f.leads = true })
		f.advance(10 * time.Second)
		f.wantPaths("/claim")
		f.advance(reapDelay)
		f.wantPaths()
	})
}

// A znode with a short TTL gets one more TTL after a forward clock jump (a leap), even if the clock was further ahead
// earlier and was then set back.
func TestALeapAfterASetbackSparesShortTTLs(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.leap(time.Hour)
		f.advance(time.Minute)
		f.leap(-time.Hour)
		f.advance(time.Minute)
		f.do(withTTL("/claim", 10*time.Second))
		f.leap(2 * time.Minute)
		f.advance(10 * time.Second)
		f.wantPaths("/claim")
	})
}

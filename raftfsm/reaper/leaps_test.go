package reaper

import (
	"testing"
	"time"
)

func (f *fake) leap(d time.Duration) { f.set(func() { f.ahead += d }) }

func TestALeapSparesShortTTLsForOneTTL(t *testing.T) {
	tell(t, func(f *fake) {
		f.do(withTTL("/short", 10*time.Second), withTTL("/minute", time.Minute), withTTL("/long", time.Minute+time.Millisecond))
		f.leap(2 * time.Minute)
		f.pass(10 * time.Second)
		f.holds("/short", "/minute")
		f.pass(soon)
		f.holds("/minute")
		f.pass(50 * time.Second)
		f.holds()
	})
}

func TestFurtherLeapsSpareOnlyARenewedZnode(t *testing.T) {
	tell(t, func(f *fake) {
		f.do(withTTL("/renewed", 10*time.Second), withTTL("/abandoned", 10*time.Second))
		for round := range 40 {
			f.leap(2 * time.Minute)
			f.pass(3 * time.Second)
			f.do(setData("/renewed"))
			if round >= 3 {
				f.holds("/renewed")
			}
		}
	})
}

func TestANewLeaderCountsFromTheLeapThatItSawAsAFollower(t *testing.T) {
	tell(t, func(f *fake) {
		f.do(withTTL("/claim", 30*time.Second))
		f.set(func() { f.leads = false })
		f.leap(2 * time.Minute)
		f.pass(20 * time.Second)
		f.set(func() { f.leads = true })
		f.pass(10 * time.Second)
		f.holds("/claim")
		f.pass(soon)
		f.holds()
	})
}

func TestALeapAfterASetbackSparesShortTTLs(t *testing.T) {
	tell(t, func(f *fake) {
		f.leap(time.Hour)
		f.pass(time.Minute)
		f.leap(-time.Hour)
		f.pass(time.Minute)
		f.do(withTTL("/claim", 10*time.Second))
		f.leap(2 * time.Minute)
		f.pass(10 * time.Second)
		f.holds("/claim")
	})
}

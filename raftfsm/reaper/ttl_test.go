package reaper

import (
	"testing"
	"time"

	"holt/raftfsm/znode"
)

const ttl = 20 * time.Second

func TestZnodeIsDeletedWhenItsTTLExpires(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/t", ttl))
		f.do(withTTL("/long", time.Hour))
		f.do(persistent("/p"))
		f.advance(ttl - time.Millisecond)
		f.wantPaths("/t", "/long", "/p")
		f.advance(reapDelay)
		f.wantPaths("/long", "/p")
		f.advance(time.Hour)
		f.wantPaths("/p")
		if f.reaped[znode.PersistentWithTTL] != 2 || f.reaped[znode.Container] != 0 {
			t.Errorf("deletions by mode = %v, want only 2 znodes with a TTL", f.reaped)
		}
	})
}

func TestReaperWakesAtAKnownDeadlineBetweenPeriodicScans(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/t", CheckEvery+CheckEvery/2))
		f.advance(CheckEvery + CheckEvery/2 + batchPause)
		f.wantPaths()
	})
}

func TestASetRestartsTheTTL(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/t", ttl))
		for range 5 {
			f.advance(ttl - time.Millisecond)
			f.wantPaths("/t")
			f.do(setData("/t"))
		}
		f.advance(ttl - time.Millisecond)
		f.wantPaths("/t")
		f.advance(reapDelay)
		f.wantPaths()
	})
}

// Children prevent the deletion of a znode, but do not restart its TTL.
func TestChildrenKeepAZnodeWithATTL(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/t", ttl))
		f.do(withTTL("/used", ttl), persistent("/used/a"))
		f.advance(ttl / 2)
		f.do(persistent("/t/a"))
		f.do(remove("/t/a"))
		f.advance(ttl/2 + reapDelay)
		f.wantPaths("/used", "/used/a")
		f.advance(time.Hour)
		f.wantPaths("/used", "/used/a")
		f.do(remove("/used/a"))
		f.advance(reapDelay)
		f.wantPaths()
	})
}

// The data is set between the reaper's scan and its transaction, so the znode stays for another TTL.
func TestZnodeSurvivesAConcurrentRenewal(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/t", ttl))
		f.set(func() { f.before = func() { f.do(setData("/t")) } })
		f.advance(2*ttl - time.Millisecond)
		f.wantPaths("/t")
		if all := f.proposed(); len(all) != 1 || all[0].codes[0] != znode.BadVersion {
			t.Errorf("proposed %+v, want one batch that fails with BadVersion", all)
		}
		f.advance(reapDelay)
		f.wantPaths()
	})
}

func TestNestedTTLZnodesAndContainersWaitForTheirChildren(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/a", ttl), withTTL("/a/b", ttl), withTTL("/a/b/c", 2*ttl), container("/k"), withTTL("/k/t", ttl))
		f.advance(ttl + linger - time.Millisecond)
		f.wantPaths("/a", "/a/b", "/a/b/c", "/k")
		f.advance(reapDelay)
		f.wantPaths("/a", "/a/b", "/a/b/c") // The container was deleted after its child expired.
		f.advance(ttl - linger + time.Millisecond)
		f.wantPaths()
	})
}

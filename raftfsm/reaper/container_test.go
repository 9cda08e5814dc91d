package reaper

import (
	"slices"
	"testing"
	"time"

	"holt/raftfsm/znode"
)

const (
	grace  = znode.ContainerGrace * time.Millisecond
	linger = znode.ContainerLinger * time.Millisecond
)

// A container stays while it has children, and is deleted ContainerLinger (the linger time) after its last child.
func TestEmptyContainerIsDeletedAfterTheLingerTime(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(container("/c"))
		f.do(persistent("/c/a"))
		f.do(persistent("/c/b"))
		f.advance(time.Hour)
		f.wantPaths("/c", "/c/a", "/c/b")
		f.do(remove("/c/a"))
		f.advance(time.Hour)
		f.wantPaths("/c", "/c/b")
		f.do(remove("/c/b"))
		f.advance(linger - time.Millisecond)
		f.wantPaths("/c")
		f.advance(time.Millisecond + batchPause) // The reaper wakes at the deadline, without waiting for its next periodic check.
		f.wantPaths()
		if f.reaped[znode.Container] != 1 || f.reaped[znode.PersistentWithTTL] != 0 {
			t.Errorf("deletions by mode = %v, want only 1 container", f.reaped)
		}
	})
}

// A container is deleted once it has been empty for ContainerLinger (the linger time). Each deletion of its last child
// restarts that time. Setting the container's data does not.
func TestReusingAContainerRestartsItsLingerTime(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(container("/c"))
		for range 5 {
			f.do(persistent("/c/a"))
			f.do(remove("/c/a"))
			f.advance(linger - time.Millisecond)
			f.wantPaths("/c")
		}
		f.do(persistent("/c/a"), remove("/c/a")) // in one transaction as well
		f.advance(linger - time.Millisecond)
		f.do(setData("/c")) // This does not restart the linger time.
		f.wantPaths("/c")
		if all := f.proposed(); len(all) > 0 {
			t.Errorf("proposed %+v, want no proposals", all)
		}
		f.advance(reapDelay)
		f.wantPaths()
	})
}

// A container that never had a child is deleted ContainerGrace after its creation. Setting its data does not extend that
// time.
func TestUnusedContainerIsDeletedAfterTheGracePeriod(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(container("/c"))
		f.advance(grace - time.Second)
		f.do(setData("/c"))
		f.advance(time.Second - time.Millisecond)
		f.wantPaths("/c")
		f.advance(reapDelay)
		f.wantPaths()
	})
}

func TestNestedContainersAreDeletedFromTheLeavesUp(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(container("/c"), container("/c/d"), container("/c/d/e"), container("/c/d/e/f"), persistent("/c/d/e/f/g"),
			persistent("/p"), container("/p/q"), persistent("/p/q/r"))
		f.do(remove("/c/d/e/f/g"), remove("/p/q/r"))
		f.advance(linger - time.Millisecond)
		f.wantPaths("/c", "/c/d", "/c/d/e", "/c/d/e/f", "/p", "/p/q")
		for _, left := range [][]string{{"/c", "/c/d", "/c/d/e", "/p"}, {"/c", "/c/d", "/p"}, {"/c", "/p"}, {"/p"}} { // /p is not a container
			f.advance(time.Millisecond + batchPause)
			f.wantPaths(left...)
			f.advance(linger - time.Millisecond - batchPause) // The linger time starts when the inner container is deleted.
			f.wantPaths(left...)
		}
		var order []string
		for _, b := range f.proposed() {
			order = append(order, b.paths...)
		}
		if want := []string{"/c/d/e/f", "/p/q", "/c/d/e", "/c/d", "/c"}; !slices.Equal(order, want) {
			t.Errorf("reaped in the order %q, want %q", order, want)
		}
	})
}

// A child is created between the reaper's scan and its transaction. The container stays until it is empty again.
func TestContainerSurvivesAConcurrentChildCreation(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(container("/c"), persistent("/c/a"))
		f.do(remove("/c/a"))
		f.set(func() { f.before = func() { f.do(persistent("/c/b")) } })
		f.advance(linger + reapDelay)
		f.wantPaths("/c", "/c/b")
		if all := f.proposed(); len(all) != 1 || all[0].codes[0] != znode.NotEmpty {
			t.Errorf("proposed %+v, want one batch that fails with NotEmpty", all)
		}
		f.do(remove("/c/b")) // The earlier rejection does not delay the next attempt.
		f.advance(linger - time.Millisecond)
		f.wantPaths("/c")
		f.advance(reapDelay)
		f.wantPaths()
	})
}

// A child is created and deleted between the reaper's scan and its transaction. The container's deletion is rejected,
// and the container stays for another ContainerLinger (the linger time). The rejection does not delay the deletion of a
// znode with an earlier deadline.
func TestConcurrentUseOfAContainerRestartsItsLingerTime(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/t", time.Second), persistent("/t/a"))
		f.do(container("/c"), persistent("/c/a"))
		f.do(remove("/c/a"))
		f.set(func() { f.before = func() { f.do(persistent("/c/b"), remove("/c/b")) } })
		f.advance(linger + batchPause)
		if all := f.proposed(); len(all) != 1 || all[0].codes[0] != znode.BadVersion {
			t.Errorf("proposed %+v, want one batch that fails with BadVersion", all)
		}
		f.do(remove("/t/a"))
		f.advance(reapDelay)
		f.wantPaths("/c")
		f.advance(linger - batchPause - reapDelay - time.Millisecond)
		f.wantPaths("/c")
		f.advance(reapDelay)
		f.wantPaths()
	})
}

// A container is recreated between the reaper's scan and its transaction. That transaction fails, even though a clock
// jump has made the new container due as well. The next scan deletes it.
func TestStaleDeletionDoesNotMatchARecreatedContainer(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(container("/c"), persistent("/c/a"))
		f.do(remove("/c/a"))
		f.set(func() {
			f.before = func() {
				f.do(remove("/c"))
				f.do(container("/c"))
				f.do(persistent("/c/a"))
				f.do(remove("/c/a"), setData("/c"), persistent("/c/b"))
				f.do(remove("/c/b"))
				f.set(func() { f.ahead = linger })
			}
		})
		f.advance(linger + reapDelay)
		f.wantPaths()
		codes := []znode.Code{}
		for _, b := range f.proposed() {
			codes = append(codes, b.codes...)
		}
		if !slices.Equal(codes, []znode.Code{znode.BadVersion, znode.OK}) {
			t.Errorf("result codes = %v, want BadVersion and then OK", codes)
		}
	})
}

// A container that is created, given a child and emptied in one transaction is deleted after ContainerLinger. One that
// never had a child stays for the longer ContainerGrace, and one with a child is not deleted.
func TestContainerDeadlineDependsOnTheResultOfItsTransaction(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(container("/used"), persistent("/used/a"), remove("/used/a"))
		f.do(container("/full"), persistent("/full/a"))
		f.do(container("/new"))
		f.advance(linger - time.Millisecond)
		f.wantPaths("/used", "/full", "/full/a", "/new")
		f.advance(reapDelay)
		f.wantPaths("/full", "/full/a", "/new")
		f.advance(grace)
		f.wantPaths("/full", "/full/a")
	})
}

// Thousands of containers become empty at once. They are deleted one batch at a time, within the rate limit.
func TestReapingIsPaced(t *testing.T) {
	const n, perTxn = 5000, 500
	for name, latency := range map[string]time.Duration{"quick": 0, "slow": 300 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			runReaperTest(t, func(f *fake) {
				f.set(func() { f.latency = latency })
				all := numbered("/c", n, container)
				for chunk := range slices.Chunk(all, perTxn) {
					f.do(chunk...)
				}
				began := time.Now().Add(linger)
				for _, c := range all {
					f.do(persistent(c.Path.String()+"/a"), remove(c.Path.String()+"/a"))
				}
				least := n * time.Second / MaxPerSecond
				most := (n/BatchSize + 1) * (batchPause + latency)
				f.advance(linger + most + reapDelay)
				f.wantPaths()
				batches := f.proposed()
				if took := batches[len(batches)-1].at.Sub(began); took < least-batchPause {
					t.Errorf("deleting %d containers took %v, want at least %v", n, took, least-batchPause)
				}
				for i, b := range batches {
					within := len(b.paths)
					for j := i - 1; j >= 0 && b.at.Sub(batches[j].at) < time.Second; j-- {
						within += len(batches[j].paths)
					}
					if within > MaxPerSecond+BatchSize || len(b.paths) > BatchSize {
						t.Fatalf("batch %d has %d paths, with %d in the last second, want at most %d and %d", i, len(b.paths), within, BatchSize, MaxPerSecond+BatchSize)
					}
				}
				if f.reaped[znode.Container] != n {
					t.Errorf("deletions by mode = %v, want %d containers", f.reaped, n)
				}
			})
		})
	}
}

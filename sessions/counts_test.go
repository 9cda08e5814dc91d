package sessions

import (
	"testing"
	"time"
)

// The leader counts every renewal, touch and stall. A follower counts the requests that it sends.
func TestLeasesAreCounted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 2)
		defer f.close()
		f.open(1, 10*time.Second)
		f.open(2, 10*time.Second)
		for range 3 {
			f.mustKeepalive(1, 1)
			f.mustKeepalive(1, 2)
		}
		f.members[1].leases.Touch(key(2))
		time.Sleep(time.Second)
		leader, other := f.members[0].leases.Counts(), f.members[1].leases.Counts()
		if leader.Kept != 2 || leader.Renewals != 6 || leader.Touches != 1 || leader.Questions != 0 || leader.Stalls != 0 {
			t.Errorf("the leader counted %+v, want 2 leases, 6 renewals, 1 touch, and no requests or stalls", leader)
		}
		if other.Kept != 0 || other.Renewals != 0 || other.Questions != 7 {
			t.Errorf("the follower counted %+v, want 7 requests and no leases or renewals", other)
		}
		f.members[0].set(func(m *member) { m.latency = 2 * stallLimit })
		f.mustKeepalive(0, 1)
		if n := f.members[0].leases.Counts().Stalls; n != 1 {
			t.Errorf("after a slow quorum check, the leader counted %d stalls, want 1", n)
		}
	})
}

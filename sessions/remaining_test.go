package sessions

import (
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// Keepalive and Lookup on a follower with a slow link to the leader do not overstate ExpiresIn: the session is still
// alive when that much time has passed since the call returned.
func TestRemainingTimeExcludesTransit(t *testing.T) {
	for _, call := range []string{"Keepalive", "Lookup"} {
		inVirtualTime(t, func(t *testing.T) {
			f := clusterWithLeader(t, 3)
			defer f.close()
			owner := f.open(1, 3*time.Second).Owner
			follower := f.members[1]
			follower.set(func(m *member) { m.latency = 900 * time.Millisecond })
			var leases []command.Lease
			var err error
			if call == "Keepalive" {
				leases, err = follower.leases.Keepalive(t.Context(), []znode.SessionKey{key(1)})
			} else {
				leases, err = follower.leases.Lookup(t.Context(), []znode.Owner{owner})
			}
			if err != nil || leases[0].ExpiresIn <= 0 {
				t.Fatalf("%s returned %+v, %v, want a positive remaining time", call, leases, err)
			}
			time.Sleep(time.Duration(leases[0].ExpiresIn) * time.Millisecond)
			if !f.isAlive(1) {
				t.Errorf("%s reported %d ms, but the session expired sooner", call, leases[0].ExpiresIn)
			}
		})
	}
}

// A call that needs several requests to the leader subtracts the wait for the later ones from the earlier leases.
func TestRemainingTimeExcludesLaterBatches(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 3)
		defer f.close()
		f.open(0, 10*time.Second)
		f.members[1].set(func(m *member) { m.latency = 900 * time.Millisecond })
		keys := make([]znode.SessionKey, MaxBatch+1)
		for i := range keys {
			keys[i] = key(i)
		}
		leases, err := f.members[1].leases.Keepalive(t.Context(), keys)
		if err != nil {
			t.Fatalf("Keepalive() of MaxBatch+1 sessions = %v, want nil", err)
		}
		if want := int64(10_000 - 4*900); leases[0].ExpiresIn != want {
			t.Errorf("after two round trips the first lease has %d ms, want %d", leases[0].ExpiresIn, want)
		}
	})
}

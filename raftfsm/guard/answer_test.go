package guard

import (
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// responseDropper drops the response to the first snapshot that is installed.
type responseDropper struct {
	Underlying
	installs *atomic.Int32
}

func (f responseDropper) InstallSnapshot(id raft.ServerID, at raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	err := f.Underlying.InstallSnapshot(id, at, req, resp, data)
	if err == nil && f.installs.Add(1) == 1 {
		return errors.New("the connection closed before the response arrived")
	}
	return err
}

// A lagging member installs a snapshot, but its response is dropped. The member must still catch up. The leader resends
// the snapshot, and nothing else, until it gets a response, so the member must not refuse a snapshot that it already
// has.
func TestAMemberCatchesUpIfItsSnapshotResponseIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var installs atomic.Int32
		all := newCluster(t, 3, func(int) memberOptions {
			return memberOptions{guarded: true, trailing: 5, carrier: func(u Underlying) Underlying { return responseDropper{u, &installs} }}
		})
		lead := awaitLeader(10*time.Second, all...)
		write(t, lead, "common", 5)
		away := without(all, lead)[0]
		disconnect(away, all)
		write(t, lead, "kept", 50)
		noError(t, lead.raft.Snapshot().Error())
		write(t, lead, "after", 2)
		connect(away, all)
		want, _ := lead.fsm.seen()
		var have []string
		if !eventually(time.Minute, func() bool { have, _ = away.fsm.seen(); return slices.Equal(have, want) }) {
			t.Errorf("after a minute, the lagging member has applied %q, want the leader's %q", have, want)
		}
		if n := installs.Load(); n < 1 {
			t.Error("no snapshot was installed, so no response was dropped")
		}
		for _, m := range all {
			m.stop(t)
		}
	})
}

package raftfsm

import (
	"testing"

	"holt/raftfsm/guard"
	"holt/raftfsm/znode"
)

// A member's share is the disk space that is available to it. If the disk is marked as full at the first sample, the
// share must be plausible as the disk's capacity: at least the free space, and below MaxSettingBytes.
func TestTheFirstDiskShareOnAFullDiskIsAPlausibleCapacity(t *testing.T) {
	n := &Node{cfg: Config{Storage: &Storage{Dir: t.TempDir()}}}
	free, err := guard.FreeBytes(n.cfg.Storage.Dir)
	noError(t, err)
	n.disk.full.Store(true)
	n.sampleDiskShare()
	if got := n.disk.shares.first.bytes; got < int64(free) || got >= znode.MaxSettingBytes {
		t.Errorf("the first share has %d bytes, want the capacity of a disk with %d free bytes", got, free)
	}
}

// Members may share a disk. When lostSince computes the space that other programs took, it assumes that each other
// member may use as much as this one.
func TestDiskUsageOfOtherMembersIsNotAttributedToOtherPrograms(t *testing.T) {
	const disk, used = 1000, 50
	for name, tt := range map[string]struct {
		otherMembers int
		taken, want  int64
	}{
		"separate disks":               {2, 0, 0},
		"one disk":                     {2, 2 * used, 0},
		"one disk and another program": {2, 2*used + 30, 30},
		"a single member":              {0, 2 * used, 2 * used},
	} {
		now := diskShare{bytes: disk - tt.taken, used: used}
		if got := now.lostSince(diskShare{bytes: disk}, tt.otherMembers); got != tt.want {
			t.Errorf("%s: lostSince() = %d bytes taken by other programs, want %d", name, got, tt.want)
		}
	}
}

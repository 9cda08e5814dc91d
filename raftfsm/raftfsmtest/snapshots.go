package raftfsmtest

import (
	"time"

	"holt/raftfsm/guard/guardtest"
)

// snapshotsOn returns a snapshot store that outlives the member's process and rejects writes while the disk is frozen.
func snapshotsOn(disk *Disk) *guardtest.Snapshots {
	return &guardtest.Snapshots{Fault: func() error {
		disk.mu.Lock()
		delay := disk.snapshotDelay
		disk.mu.Unlock()
		time.Sleep(delay)
		if disk.isFrozen() {
			return ErrNoSpace
		}
		return nil
	}}
}

// DamageSnapshots makes all snapshots on member i's disk unreadable.
func (c *Cluster) DamageSnapshots(i int) { c.hosts[i].snaps.Damage() }

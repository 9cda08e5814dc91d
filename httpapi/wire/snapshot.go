package wire

// Restored is the response to PUT /v1/snapshot.
type Restored struct {
	Zxid   uint64 `json:"zxid"`   // the zxid of the restored state, greater than all earlier zxids
	From   uint64 `json:"from"`   // the zxid at which the backup was taken
	Znodes int64  `json:"znodes"` // the number of znodes after the restore, including the root
	// KeptAccess lists the parts of the cluster's state that the backup did not replace, separated by commas: policies,
	// accounts or quotas.
	KeptAccess string `json:"kept_access,omitempty"`
	// Policies is nil unless the cluster kept its policies and there is something to report about them.
	Policies *RestoredPolicies `json:"policies,omitempty"`
	// StandIns is nil unless ephemerals of the ended sessions have stayed.
	StandIns *StandIns `json:"stand_ins,omitempty"`
	// Claims is the number of items that stay claimed until a TTL ends.
	Claims int `json:"claims,omitempty"`
	// Released is nil unless locks or claims that should have stayed have no place in the restored tree.
	Released *ReleasedLocks `json:"released,omitempty"`
}

// ReleasedLocks lists the held locks, claims and ZooKeeper ephemerals that a restore has deleted at once.
type ReleasedLocks struct {
	Paths []string `json:"paths"`          // at most 1,000
	More  int      `json:"more,omitempty"` // the number of further paths
}

// StandIns describes the sessions that hold the locks, claims and ZooKeeper ephemerals of the sessions that a restore has ended.
type StandIns struct {
	Sessions   int64 `json:"sessions"`
	Ephemerals int64 `json:"ephemerals"`
	TimeoutMs  int64 `json:"timeout_ms"` // the longest of their timeouts
}

// RestoredPolicies compares the policies after a restore with those in the backup. Each list has at most 1,000 paths.
type RestoredPolicies struct {
	// Returned lists the subtrees that got their policy back.
	Returned []string `json:"returned,omitempty"`
	// Differing lists the subtrees that returned without their policy, or that are more open than in the backup.
	Differing []string `json:"differing,omitempty"`
	// MoreDiffering is the number of paths that Differing omits.
	MoreDiffering int `json:"more_differing,omitempty"`
}

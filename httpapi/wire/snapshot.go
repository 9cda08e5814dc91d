package wire

// Restored is the response to PUT /v1/snapshot.
type Restored struct {
	Zxid   uint64 `json:"zxid"`   // the zxid of the restored state, greater than all earlier zxids
	From   uint64 `json:"from"`   // the zxid at which the backup was taken
	Znodes int64  `json:"znodes"` // the number of znodes after the restore, including the root
	// KeptAccess lists the parts of the cluster's state that the backup did not replace, separated by commas: policies,
	// accounts or quotas.
	KeptAccess string `json:"kept_access,omitempty"`
}

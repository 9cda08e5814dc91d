package wire

// QuotaLimits is the body of PUT /v1/quotas{path}. A nil limit means unlimited, and at least one is required.
type QuotaLimits struct {
	// Count limits the number of znodes in the subtree, including its root.
	Count *int64 `json:"count,omitempty"`
	// Bytes limits the total size of their data, and of the part of each path and ACL beyond 256 bytes.
	Bytes *int64 `json:"bytes,omitempty"`
	// Hard rejects writes that would exceed a limit. A soft quota only causes a warning.
	Hard bool `json:"hard"`
}

// Quota is the quota of a subtree, with its usage.
type Quota struct {
	Path string `json:"path"`
	QuotaLimits
	UsedCount int64 `json:"used_count"`
	UsedBytes int64 `json:"used_bytes"`
	Exceeded  bool  `json:"exceeded"` // whether the usage is above a limit
}

// Quotas is the response to GET /v1/quotas?all=true.
type Quotas struct {
	Quotas []Quota `json:"quotas"`
}

// StateSize is the size of a member's state and the cluster's limit on it. Both are absent until a limit is in force.
type StateSize struct {
	StateBytes int64 `json:"state_bytes,omitempty"`
	QuotaBytes int64 `json:"quota_bytes,omitempty"`
	// HistoryBytes is the additional size of the previous versions. It travels in the header Holt-History-Bytes of a ClusterReport.
	HistoryBytes int64 `json:"-"`
}

// SessionsKilled is the response to DELETE /v1/sessions.
type SessionsKilled struct {
	Killed    int `json:"killed"`
	Remaining int `json:"remaining"` // matching sessions that the request did not reach within its time limit
}

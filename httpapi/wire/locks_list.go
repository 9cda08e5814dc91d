package wire

// Locks is the response to GET /v1/locks?all=true.
type Locks struct {
	Locks []LockSummary `json:"locks"`
	Next  string        `json:"next"` // the after parameter for the next page, or "" on the last page
}

// LockSummary describes a lock, an election or a semaphore that has a holder or a waiter.
type LockSummary struct {
	Path  string `json:"path"`
	Kind  string `json:"kind"`            // one of the LockKind constants; later versions may add others
	Limit int    `json:"limit,omitempty"` // the maximum number of holders of a semaphore, or 0 if it is unknown
	// The counts include the entries that Holders and Waiting omit.
	HolderCount int         `json:"holder_count"`
	WaiterCount int         `json:"waiter_count"`
	Holders     []LockPlace `json:"holders"` // the first holders
	Waiting     []LockPlace `json:"waiting"` // the first waiters, in queue order
}

// The values of LockSummary.Kind.
const (
	LockKindLock      = "lock" // an exclusive lock, or an election that is built on one
	LockKindReadWrite = "read_write"
	LockKindSemaphore = "semaphore"
	LockKindElection  = "election"
)

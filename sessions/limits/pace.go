package limits

import "runtime"

// paceBatch is the number of goroutines that a loop may wake before it lets them run. It is below 61, because a goroutine
// that yields may get its next turn after that many others.
const paceBatch = 32

// Pace must be called in each iteration of a loop that wakes or starts a goroutine for each of many clients, with the number
// of the iteration. The caller must hold no lock.
//
// Go's scheduler has no priorities. If thousands of goroutines became runnable at once, Raft's heartbeats would wait behind
// them until the cluster replaced its leader.
func Pace(iteration int) {
	if iteration%paceBatch == paceBatch-1 {
		runtime.Gosched()
	}
}

package command

import "fmt"

// MemberSpec is the desired configuration of a cluster member.
type MemberSpec struct {
	Name     string // never changes
	RaftAddr string // host:port; the host is resolved at each dial
	URL      string // address for clients
	// Voter makes the member a voter once it has caught up. Otherwise it is an observer, which serves reads and streams
	// and forwards writes.
	Voter bool
	// UpdateOnly makes the leader reject the change unless the member exists.
	UpdateOnly bool `json:",omitempty"`
}

// ChangeReason is the reason that a membership change was rejected. A rejected change has no effect.
type ChangeReason int

// The reasons for rejecting a membership change.
const (
	// ChangeInvalid means that the request is invalid.
	ChangeInvalid ChangeReason = iota + 1
	// ChangeNoMember means that no member has the given name.
	ChangeNoMember
	// ChangeInProgress means that another change is in progress. The request can be retried.
	ChangeInProgress
	// ChangeUnsafe means that too few voters are reachable to form a quorum before or after the change.
	ChangeUnsafe
	// ChangeUpgradeBlocked means that the cluster version cannot be raised, because a member is too old or unreachable.
	ChangeUpgradeBlocked
)

// ChangeError is a rejected membership change. A change can also fail with the other errors of this package: after
// ErrNoLeader it was not applied, and after ErrUnknown it may still be.
type ChangeError struct {
	Reason ChangeReason
	Detail string // human-readable explanation
}

// Error returns e.Detail.
func (e *ChangeError) Error() string { return e.Detail }

// Refuse returns a *ChangeError with a formatted detail.
func Refuse(r ChangeReason, format string, args ...any) error {
	return &ChangeError{r, fmt.Sprintf(format, args...)}
}

package diagnosis

import (
	"time"

	"holt/internal/base/background"
	"holt/raftfsm"
	"holt/raftfsm/znode"
)

// Facts is what a member tells the others for a diagnosis, in addition to its raftfsm.Report. It is sent as JSON, because
// members of different releases may have different fields. Its times are by the member's own clock.
type Facts struct {
	Now time.Time
	// Settings maps each variable of holt serve to its value, without secrets.
	Settings map[string]string
	// Superuser is a fingerprint of HOLT_SUPER. It is compared and never shown.
	Superuser string
	// OpenAddresses lists the addresses on which other machines have full access without a login.
	OpenAddresses []string
	// AnonymousAddresses takes the place of OpenAddresses on a member that has a superuser.
	AnonymousAddresses []string
	// Failures holds the standing failures of the member's background tasks.
	Failures    []background.Failure
	HasLeader   bool
	DiskReserve uint64
	// TypicalSync is the median duration of the recent appends to the log, or 0 if there were too few.
	TypicalSync time.Duration
	// Elections holds the latest changes of the leader that the member has seen, oldest first.
	Elections      []Election
	DigestDisputed bool
	Backups        *Backups // nil if the member has no schedule
	Certificates   []Certificate
	Throttling     Throttling
	FailedLogins   FailedLogins
}

// FailedLogins describes the current run of failed logins. It is zero if there has been none for loginMemory.
type FailedLogins struct {
	First, Last time.Time
	Count       int
	// Users names the existing users whose logins failed most recently.
	Users []string
}

// Election records that a member became the leader.
type Election struct {
	Time   time.Time
	Term   uint64
	Leader string
}

// Backups describes a member's scheduled backups.
type Backups struct {
	Every time.Duration
	// Current is the last time at which the store held the current state or, before that, when the member started.
	Current time.Time
	// FailingSince is the time of the first failure since the last success, or zero. Error is that of the latest attempt.
	FailingSince time.Time
	Error        string
}

// Certificate describes a certificate that a member uses.
type Certificate struct {
	Variable            string // the setting that names its file
	NotBefore, NotAfter time.Time
	CA                  string `json:",omitempty"` // the quoted name, if this is a CA in the chain of that file's certificate
}

// Throttling describes the current run of rejections for overload. It is zero if there has been none for throttleMemory.
type Throttling struct {
	Since      time.Time
	Rejections int64
	// Clients names the clients with the most recent rejections.
	Clients []string
}

// Examination is everything that the checks look at.
type Examination struct {
	// Now is the time by the clock of the examining member.
	Now    time.Time
	Status raftfsm.Status
	// Outside means that the examining member has been removed or has not joined yet.
	Outside bool
	// Members is in the order of Status.Members. It ends with the examining member if they do not include it.
	Members []Member
	// State is the examining member's state, or nil if it has not caught up since it started.
	State *znode.State
	// SettledIndex is a log index that some member had applied at least maxLag ago, or 0.
	SettledIndex uint64
	// Accepted names the checks whose warnings are reported as notes.
	Accepted []string
}

// Member holds the responses of one member.
type Member struct {
	raftfsm.MemberStatus
	Report *raftfsm.Report // nil if the member did not respond
	Facts  *Facts          // nil if it did not respond
	Err    error           // why Facts is nil
	// ClockOffset is how far its clock is ahead of the examining member's, give or take ClockError. Both need Facts.
	ClockOffset, ClockError time.Duration
}

// localTime converts a time by the member's clock to the examining member's.
func (m *Member) localTime(t time.Time) time.Time {
	if m.ClockOffset.Abs() <= m.ClockError {
		return t
	}
	return t.Add(-m.ClockOffset)
}

// member returns the named member, or nil.
func (e *Examination) member(name string) *Member {
	for i := range e.Members {
		if e.Members[i].Name == name {
			return &e.Members[i]
		}
	}
	return nil
}

// withFacts yields the members that have reported facts.
func (e *Examination) withFacts(yield func(*Member) bool) {
	for i := range e.Members {
		if m := &e.Members[i]; m.Facts != nil && !yield(m) {
			return
		}
	}
}

// reachable yields the members that have sent a report.
func (e *Examination) reachable(yield func(*Member) bool) {
	for i := range e.Members {
		if m := &e.Members[i]; m.Report != nil && !yield(m) {
			return
		}
	}
}

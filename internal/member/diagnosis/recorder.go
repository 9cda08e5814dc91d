package diagnosis

import (
	"slices"
	"sync"
	"time"
)

const (
	// A disk is judged by its last maxSyncs appends within syncMemory, if there were at least minSyncs.
	maxSyncs, minSyncs = 16, 5
	syncMemory         = 2 * time.Minute
	// maxElections limits Facts.Elections.
	maxElections = 64
	// throttleMemory is how long a run of rejections lasts beyond the last one.
	throttleMemory = time.Minute
	// loginMemory is how long a run of failed logins lasts beyond the last one.
	loginMemory = 2 * time.Minute
	// maxFailedUsers limits FailedLogins.Users.
	maxFailedUsers = 3
	// maxErrorBytes limits the text of an error in Facts.
	maxErrorBytes = 500
)

// Recorder remembers what has recently happened to one member. It is safe for concurrent use, and no method waits.
type Recorder struct {
	now func() time.Time

	mu        sync.Mutex // guards the fields below
	syncs     [maxSyncs]timedSync
	nextSync  int
	elections []Election
	backups   Backups
	logins    FailedLogins

	rejections    int64 // the total at the last call of Rejected
	lastRejection time.Time
	throttling    Throttling
}

type timedSync struct {
	ended time.Time
	took  time.Duration
}

// NewRecorder returns a Recorder that reads the member's wall clock with now.
func NewRecorder(now func() time.Time) *Recorder {
	return &Recorder{now: now, backups: Backups{Current: now()}}
}

// Synced records an append to the log.
func (r *Recorder) Synced(took time.Duration) {
	ended := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.syncs[r.nextSync] = timedSync{ended, took}
	r.nextSync = (r.nextSync + 1) % maxSyncs
}

// Elected records that the member has learned of a leader. It ignores a leader that it has only lost sight of in between.
func (r *Recorder) Elected(leader string, term uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.elections); n > 0 && r.elections[n-1].Term == term {
		return
	}
	r.elections = append(r.elections, Election{r.now(), term, leader})
	r.elections = r.elections[max(0, len(r.elections)-maxElections):]
}

// BackedUp records that the store of scheduled backups held the current state at the given time.
func (r *Recorder) BackedUp(at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.backups = Backups{Current: at}
}

// BackupFailed records a failed attempt at a scheduled backup.
func (r *Recorder) BackupFailed(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.backups.FailingSince.IsZero() {
		r.backups.FailingSince = r.now()
	}
	text := err.Error()
	r.backups.Error = text[:min(len(text), maxErrorBytes)]
}

// Rejected records the total number of requests that the member has rejected for overload.
func (r *Recorder) Rejected(total int64) {
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.lastRejection) > throttleMemory {
		r.throttling = Throttling{}
	}
	if total <= r.rejections {
		return
	}
	if r.throttling.Rejections == 0 {
		r.throttling.Since = now
	}
	r.throttling.Rejections += total - r.rejections
	r.rejections, r.lastRejection = total, now
}

// LoginFailed records a login with wrong or expired credentials. user is "" unless that user exists.
func (r *Recorder) LoginFailed(user string) {
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.logins.Last) > loginMemory {
		r.logins = FailedLogins{First: now}
	}
	r.logins.Last = now
	r.logins.Count++
	if users := r.logins.Users; user != "" && !slices.Contains(users, user) {
		r.logins.Users = append([]string{user}, users[:min(len(users), maxFailedUsers-1)]...) // Facts shares the old slice.
	}
}

// Facts returns the facts that the Recorder knows. backupEvery is 0 if the member has no schedule.
func (r *Recorder) Facts(backupEvery time.Duration) *Facts {
	f := &Facts{Now: r.now()}
	r.mu.Lock()
	defer r.mu.Unlock()
	f.Elections, f.Throttling = slices.Clone(r.elections), r.throttling
	if f.Now.Sub(r.logins.Last) <= loginMemory {
		f.FailedLogins = r.logins
	}
	if backupEvery != 0 {
		f.Backups = new(r.backups)
		f.Backups.Every = backupEvery
	}
	var recent []time.Duration
	for _, s := range r.syncs {
		if f.Now.Sub(s.ended) <= syncMemory {
			recent = append(recent, s.took)
		}
	}
	if len(recent) >= minSyncs {
		slices.Sort(recent)
		f.TypicalSync = recent[len(recent)/2]
	}
	return f
}

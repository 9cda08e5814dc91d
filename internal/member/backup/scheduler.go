package backup

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm/znode"
)

const (
	// pollInterval is how often a Scheduler looks at the clock, which may jump, and at the cluster's lineage.
	pollInterval = time.Second
	// retryInterval is the longest wait after a failed backup.
	retryInterval = time.Minute
	// attemptTimeout limits one backup, and thus how long it keeps an old state in memory.
	attemptTimeout = time.Hour
	// quorumTimeout limits the wait for a linearizable read.
	quorumTimeout = 2 * time.Second
)

// Member is the member whose state a Scheduler saves.
type Member interface {
	// State returns the local state, or an error if the member has not caught up since it started.
	State() (*znode.State, error)
	// Linearizable returns a state that includes every acknowledged write.
	Linearizable(ctx context.Context) (*znode.State, error)
	// OthersUploading reports whether Scheduler.Uploading is true on any other member that responds.
	OthersUploading(ctx context.Context) bool
}

// Config configures a Scheduler.
type Config struct {
	Member Member
	Store  Store
	// Shared means that all members use the same store, so that one of them writes each period's backup.
	Shared     bool
	Recipients Recipients
	// Every is the length of a period, and Keep is the number of backups to keep.
	Every time.Duration
	Keep  int
	// Prepare, which may be nil, makes the store usable before each attempt.
	Prepare func() error
	// CheckSpace, which may be nil, returns an error if a backup of the state must not be written.
	CheckSpace func(*znode.State) error
	// Succeeded receives each time at which the store is known to have held the current state. Failed is called for
	// each failed attempt.
	Succeeded func(time.Time)
	Failed    func(error)
	// Wrote, which may be nil, receives the path of each backup that this member has written.
	Wrote  func(path string)
	Logger *slog.Logger
	// Now returns the wall-clock time. The default is time.Now.
	Now func() time.Time
}

// Scheduler writes a backup in each period in which the state has changed. It takes the schedule from the names in the
// store, so a restart neither delays nor repeats a backup.
type Scheduler struct {
	cfg       Config
	started   time.Time // in whole seconds, like the time in a name
	writing   *background.Status
	uploading atomic.Bool
	listed    atomic.Pointer[[]Info] // the result of the last listing
	pruning   *background.Status

	// These fields belong to Run.
	failed     []string  // the backups that have failed, but are still in the store
	obsolete   []string  // the backups that pruning has not been able to delete yet
	aloneSince time.Time // when a due backup first found no quorum, or zero

	// These times are compared only on the monotonic clock; see takenAt.
	firstListed map[string]time.Time // by name
	lastListing time.Time
}

// NewScheduler returns a Scheduler that does nothing until Run is called.
func NewScheduler(cfg Config) *Scheduler {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	writing := background.Track(cfg.Logger, background.Task{
		Name: "backups", Problem: "failed to write a scheduled backup", Action: "repair HOLT_BACKUP_DIR; meanwhile run 'holt snapshot save FILE'", Severe: true,
	})
	return &Scheduler{cfg: cfg, writing: writing, started: cfg.Now().Truncate(time.Second), pruning: background.Track(cfg.Logger, pruningTask)}
}

// Uploading reports whether the member is writing a backup to a shared store, or is about to.
func (s *Scheduler) Uploading() bool { return s.uploading.Load() }

// Newest returns the cluster's newest known backup that is not later than at. If all are later, it returns the newest of
// them. ok is false if no backup is known.
func (s *Scheduler) Newest(at znode.At) (newest Info, ok bool) {
	listed := s.listed.Load()
	if listed == nil || len(*listed) == 0 {
		return Info{}, false
	}
	for _, b := range slices.Backward(*listed) {
		if at.Includes(b.Moment()) {
			return b, true
		}
	}
	return (*listed)[len(*listed)-1], true
}

// Moment returns the zxid of a scheduled backup, and a time that none of its transactions exceeds.
func (i Info) Moment() znode.Moment {
	return znode.Moment{Zxid: i.Zxid, Time: i.Time.Add(time.Second - time.Millisecond).UnixMilli()} // A name has whole seconds.
}

// Run writes backups until ctx is done.
func (s *Scheduler) Run(ctx context.Context) {
	var due time.Time
	var lineage *znode.Lineage // nil until the member has a state
	for {
		pause := pollInterval
		if state, err := s.cfg.Member.State(); err == nil {
			if lineage == nil || *lineage != state.Lineage {
				lineage, due = new(state.Lineage), time.Time{}
			}
			// A backup is also due if the clock has been put back.
			if now := s.cfg.Now(); !now.Before(due) || due.Sub(now) > 2*s.cfg.Every+pollInterval {
				due = s.runOnce(ctx, state)
			}
			pause = min(pause, due.Sub(s.cfg.Now()))
		}
		if !background.Sleep(ctx, pause) {
			return
		}
	}
}

// runOnce writes a backup if one is due, and returns when to check again.
func (s *Scheduler) runOnce(ctx context.Context, local *znode.State) (next time.Time) {
	attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	s.deleteObsolete(attempt) // This clears the failure even if the member writes no further backup.
	next, err := s.backUpIfDue(attempt, local)
	if err == nil {
		return next
	}
	if ctx.Err() == nil { // Otherwise the member is shutting down.
		s.cfg.Failed(err)
		s.writing.Report(err, "dir", s.cfg.Store.Path(""), "zxid", uint64(local.Zxid))
	}
	return s.cfg.Now().Add(min(s.cfg.Every, retryInterval))
}

func (s *Scheduler) backUpIfDue(ctx context.Context, state *znode.State) (next time.Time, err error) {
	if s.cfg.Prepare != nil {
		if err := s.cfg.Prepare(); err != nil {
			return time.Time{}, err
		}
	}
	if !s.cfg.Shared {
		s.removeIncomplete(ctx, state.Lineage) // The directory may not have been mounted at the start.
	}
	if s.cfg.Shared {
		// A member that cannot reach the store must not keep the others from taking their turn.
		if next, due, err := s.checkDue(ctx, state.Lineage); !due {
			return next, err
		}
		// Of two members that both set the flag before they ask, at least one sees the other's.
		s.uploading.Store(true)
		defer s.uploading.Store(false)
		asked := time.Now()
		if s.cfg.Member.OthersUploading(ctx) {
			// A silent member makes asking slow. With a shorter pause, the others would nearly always see each other's flags.
			return s.soon().Add(rand.N(4*time.Since(asked) + 1)), nil
		}
	}
	if next, due, err := s.checkDue(ctx, state.Lineage); !due {
		return next, err
	}
	began := s.cfg.Now()
	state, current := s.currentState(ctx, state)
	if state == nil {
		return s.soon(), nil
	}
	info := Info{Lineage: state.Lineage, Zxid: state.Zxid, Time: s.cfg.Now(), Encrypted: len(s.cfg.Recipients) > 0}
	if !s.isStored(info, current) {
		if err := s.write(ctx, state, info); err != nil {
			return time.Time{}, err
		}
	} else if !s.isUpToDate(ctx, state) {
		return s.cfg.Now().Add(min(s.cfg.Every, retryInterval)), nil
	}
	s.writing.Report(nil)
	s.cfg.Succeeded(info.Time)
	return began.Add(s.cfg.Every), nil
}

// isStored reports whether the last listing makes a backup of a state unnecessary. current is as for currentState.
func (s *Scheduler) isStored(state Info, current bool) bool {
	backups := *s.listed.Load()
	if len(backups) == 0 {
		return false
	}
	newest := backups[len(backups)-1] // After a rollback, an older backup with the same zxid holds another state.
	if !s.isPlausible(newest, state.Time) || newest.Encrypted != state.Encrypted {
		return false
	}
	sameKeys := !newest.Encrypted || !newest.Time.Before(s.started) // A restart may have changed the recipients.
	return (newest.Zxid == state.Zxid && sameKeys) || (newest.Zxid > state.Zxid && !current)
}

// isUpToDate reports whether a quorum confirms that nothing has changed since a state. The state of a member that is cut off
// does not change either, but its backup must not count as current.
func (s *Scheduler) isUpToDate(ctx context.Context, state *znode.State) bool {
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	latest, err := s.cfg.Member.Linearizable(ctx)
	return err == nil && latest.Zxid == state.Zxid
}

// checkDue reports whether the store lacks a backup of the current period. If it has one, next is the end of that period.
func (s *Scheduler) checkDue(ctx context.Context, lineage znode.Lineage) (next time.Time, due bool, err error) {
	backups, err := s.list(ctx, lineage)
	if err != nil {
		return time.Time{}, false, err
	}
	now := s.cfg.Now()
	var latest time.Time
	for _, b := range backups {
		if taken := s.takenAt(b, now); taken.After(latest) {
			latest = taken
		}
	}
	if next = latest.Add(s.cfg.Every); !now.Before(next) {
		return time.Time{}, true, nil
	}
	s.aloneSince = time.Time{}
	s.writing.Report(nil)
	s.cfg.Succeeded(latest)
	return next, false, nil
}

// currentState returns the state to back up, and whether a later backup could exist only through a rollback of the data
// directories. A member without a quorum may be behind, so it first leaves the store to the others for half a
// period, and the result is nil meanwhile. Even a directory may be one that the members share.
func (s *Scheduler) currentState(ctx context.Context, local *znode.State) (state *znode.State, current bool) {
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	if state, err := s.cfg.Member.Linearizable(ctx); err == nil {
		s.aloneSince = time.Time{}
		if state.Lineage != local.Lineage { // The listing is that of the earlier lineage.
			return nil, false
		}
		return state, true
	}
	if s.aloneSince.IsZero() {
		s.aloneSince = s.cfg.Now()
	}
	if s.cfg.Now().Sub(s.aloneSince) < s.cfg.Every/2 {
		return nil, false
	}
	return local, false
}

// soon returns a time shortly after now. It is random, so that members that have met do not meet again.
func (s *Scheduler) soon() time.Time {
	wait := min(s.cfg.Every/4, 10*pollInterval)
	return s.cfg.Now().Add(wait/2 + rand.N(wait))
}

func (s *Scheduler) write(ctx context.Context, state *znode.State, info Info) error {
	if s.cfg.CheckSpace != nil {
		if err := s.cfg.CheckSpace(state); err != nil {
			return err
		}
	}
	info.Name = info.scheduledName()
	if err := Save(ctx, s.cfg.Store, info.Name, s.cfg.Recipients, state.Encode); err != nil {
		s.failed = append(s.failed, info.Name)                            // Even a failed upload may have been completed.
		if errors.Is(err, errUnverified) || errors.Is(err, ErrMismatch) { // No other writer uses this name.
			err = errors.Join(err, discard(ctx, s.cfg.Store, info.Name))
		}
		return err
	}
	s.failed = slices.DeleteFunc(s.failed, func(name string) bool { return name == info.Name })
	if err := s.prune(ctx, info); err != nil {
		return err
	}
	if s.cfg.Wrote != nil {
		s.cfg.Wrote(s.cfg.Store.Path(info.Name))
	}
	s.cfg.Logger.Info("wrote a backup", "file", s.cfg.Store.Path(info.Name), "zxid", uint64(state.Zxid), "znodes", state.Tree.Len())
	return nil
}

// list lists the scheduled backups of a lineage by age, except those that have failed, and remembers them for Newest.
func (s *Scheduler) list(ctx context.Context, lineage znode.Lineage) ([]Info, error) {
	backups, err := listLineage(ctx, s.cfg.Store, lineage)
	if err != nil {
		return nil, err
	}
	var failed []string
	backups = slices.DeleteFunc(backups, func(b Info) bool {
		if !slices.Contains(s.failed, b.Name) {
			return false
		}
		failed = append(failed, b.Name)
		return true
	})
	s.failed = failed
	s.noteListed(backups)
	s.sortByAge(backups)
	s.listed.Store(&backups)
	return backups, nil
}

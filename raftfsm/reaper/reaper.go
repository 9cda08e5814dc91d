package reaper

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm/znode"
)

const (
	// CheckEvery is the longest interval between checks. It bounds the delay in noticing a short TTL or a change of
	// leader.
	CheckEvery = time.Second
	// LeaderGrace is how long a new leader waits before reaping, so that pending writes are applied first.
	LeaderGrace = time.Second
	// MaxPerSecond limits the deletions proposed per second.
	MaxPerSecond = 1000
	// BatchSize limits the deletions proposed together, each in its own transaction. Larger batches would delay other
	// writes, and smaller ones cost more per znode.
	BatchSize = 64
	// RetryAfter is the delay before a rejected deletion of an unchanged znode is retried.
	RetryAfter = 10 * time.Second

	// batchPause is the delay between batches.
	batchPause = time.Second * BatchSize / MaxPerSecond
	// failPause is the delay after a batch has failed or its outcome is unknown.
	failPause = time.Second
	// proposeTimeout limits the wait for a batch. After that its outcome is unknown.
	proposeTimeout = 5 * time.Second
	// maxBacklog is the number of expired znodes above which the backlog is reported as a failure.
	maxBacklog = 10 * MaxPerSecond
)

var expiryTask = background.Task{
	Name: "expiry", Problem: "TTL znodes or containers have expired faster than they can be deleted, so some outlive their time",
	Action: "find the program that creates them with 'holt top --discover'; 'holt rm -r --batch PATH' deletes a subtree that is not needed",
}

// Member is the part of a cluster member that a Reaper uses.
type Member interface {
	// State returns the member's local state without blocking.
	State() (*znode.State, error)
	// LeaderTerm returns the current term and reports whether this member is the leader and has applied an entry of
	// that term. It does not block.
	LeaderTerm() (term uint64, leads bool)
	// ProposeAll applies independent transactions and returns their results. Errors are those of package command.
	ProposeAll(ctx context.Context, txns []znode.Txn) ([]*znode.Result, error)
}

// Config configures a Reaper.
type Config struct {
	// Member provides the state and proposes the deletions. It is required.
	Member Member
	// Logger receives debug messages and the report of a large backlog. If it is nil, they are discarded.
	Logger *slog.Logger
	// Now is the clock with which the member timestamps log entries. The default is time.Now.
	Now func() time.Time
	// Reaped, if not nil, is called after each batch with the number of deleted znodes of one mode: znode.Container or
	// znode.PersistentWithTTL. Deletions with an unknown outcome are not counted. It must not block.
	Reaped func(mode znode.Mode, n int)
}

// Reaper deletes expired znodes in a background goroutine.
type Reaper struct {
	cfg    Config
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	backlog atomic.Int64
	status  *background.Status

	// The remaining fields are used only by the goroutine.
	term  uint64 // the term in which this member leads, or 0
	sweep sweep
	fresh freshExpiries
	leaps leaps
}

// Start starts a Reaper.
func Start(cfg Config) *Reaper {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Reaped == nil {
		cfg.Reaped = func(znode.Mode, int) {}
	}
	r := &Reaper{cfg: cfg, status: background.Track(cfg.Logger, expiryTask)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.wg.Go(r.run)
	return r
}

// Close stops the reaper and waits for its goroutine. A batch that was already proposed may still be applied.
func (r *Reaper) Close() error {
	r.cancel()
	r.wg.Wait()
	return nil
}

// Backlog returns the number of expired znodes that did not fit into the latest batch. It is 0 unless this member leads.
func (r *Reaper) Backlog() int { return int(r.backlog.Load()) }

// reportBacklog publishes the number of expired znodes that wait behind the given one.
func (r *Reaper) reportBacklog(count int, oldest *znode.Znode) {
	r.backlog.Store(int64(count))
	var err error
	if count > maxBacklog {
		err = fmt.Errorf("%d are waiting, and the oldest is %q", count, oldest.Path().String())
	}
	r.status.Report(err)
}

// clearBacklog records that this member has no expired znodes waiting.
func (r *Reaper) clearBacklog() {
	r.fresh.reset()
	r.reportBacklog(0, nil)
}

func (r *Reaper) run() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-timer.C:
			timer.Reset(r.tick())
		}
	}
}

// tick proposes at most one batch and returns the delay until the next tick.
func (r *Reaper) tick() time.Duration {
	term, leads := r.cfg.Member.LeaderTerm()
	switch {
	case !leads:
		r.term = 0
		r.clearBacklog()
		r.leaps.observe(r.cfg.Now().UnixMilli()) // This member may lead before the spared TTLs have passed.
		return CheckEvery
	case term != r.term:
		r.term = term
		r.sweep = sweep{}
		r.fresh = freshExpiries{}
		return LeaderGrace
	}
	s, err := r.cfg.Member.State()
	if err != nil {
		return CheckEvery
	}
	// Apply will use at least this time, unless the clock is set back first.
	now := max(s.Time, r.cfg.Now().UnixMilli())
	r.leaps.observe(now)
	r.fresh.forgetOldRejections()
	batch, next := r.sweep.next(s.Tree, now, r.mustWait)
	swept := len(batch)
	if next <= now {
		r.reportBacklog(s.Tree.NumExpired(now)-len(batch), batch[0])
		// The scan never returns to an earlier expiry, so it stops at the state's time. Writes that are still in flight can
		// add expiries between that time and now.
		fresh := r.fresh.take(s.Tree, s.Time, batch[swept-1], r.mustWait)
		swept -= len(fresh)
		copy(batch[swept:], fresh)
	} else {
		r.clearBacklog()
	}
	if len(batch) == 0 {
		return min(CheckEvery, max(batchPause, time.Duration(min(next-now, CheckEvery.Milliseconds()))*time.Millisecond))
	}
	if !r.propose(batch, swept) {
		r.fresh.reset() // The znodes that it gave to this batch need another turn.
		return failPause
	}
	return batchPause
}

// mustWait reports whether the deletion of an expired znode must not be proposed yet.
func (r *Reaper) mustWait(n *znode.Znode) bool { return r.leaps.spare(n) || r.fresh.isRejected(n) }

// propose proposes the deletion of a batch and reports whether its results are known. The first swept znodes come from the
// sweep, and the others have overtaken it.
func (r *Reaper) propose(batch []*znode.Znode, swept int) bool {
	txns := make([]znode.Txn, len(batch))
	for i, n := range batch {
		txns[i].Ops = []znode.Op{znode.ReapOp(n.Path(), tagOf(n))}
	}
	ctx, cancel := context.WithTimeout(r.ctx, proposeTimeout)
	defer cancel()
	results, err := r.cfg.Member.ProposeAll(ctx, txns)
	if err != nil {
		r.cfg.Logger.Debug("deleting expired znodes failed or has an unknown outcome", "znodes", len(batch), "term", r.term, "error", err)
		return false
	}
	var containers, ttls, refused int
	for i, res := range results {
		switch {
		case res.Code != znode.OK:
			refused++
			switch {
			case !unchanged(batch[i], res):
			case i < swept:
				r.sweep.refused = true
			default:
				r.fresh.reject(batch[i])
			}
		case batch[i].Mode() == znode.Container:
			containers++
		default:
			ttls++
		}
	}
	r.sweep.advance(batch[swept-1], len(batch) == BatchSize)
	r.reportReaped(znode.Container, containers)
	r.reportReaped(znode.PersistentWithTTL, ttls)
	r.cfg.Logger.Debug("deleted expired znodes", "containers", containers, "ttls", ttls, "refused", refused, "term", r.term)
	return true
}

func (r *Reaper) reportReaped(m znode.Mode, n int) {
	if n > 0 {
		r.cfg.Reaped(m, n)
	}
}

// tagOf returns a tag that distinguishes n from any later znode or version at the same path.
func tagOf(n *znode.Znode) znode.Tag { return znode.Tag{Version: n.Version(), Czxid: n.Czxid()} }

// unchanged reports whether the deletion of n was rejected although n had not changed, in which case the next scan
// would select it again. Any other rejection is visible to the next scan. The expiry is compared too, because a
// container that was used in the meantime keeps its tag.
func unchanged(n *znode.Znode, res *znode.Result) bool {
	found := res.Ops[0].Znode
	return res.Code == znode.BadVersion && found != nil && tagOf(found) == tagOf(n) && dueKeyOf(found) == dueKeyOf(n)
}

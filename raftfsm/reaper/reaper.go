package reaper

import (
	"context"
	"log/slog"
	"sync"
	"time"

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
)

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
	// Logger receives debug messages. If it is nil, they are discarded.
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

	// The remaining fields are used only by the goroutine.
	term  uint64 // the term in which this member leads, or 0
	sweep sweep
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
	r := &Reaper{cfg: cfg}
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
		r.leaps.observe(r.cfg.Now().UnixMilli()) // This member may lead before the spared TTLs have passed.
		return CheckEvery
	case term != r.term:
		r.term, r.sweep = term, sweep{}
		return LeaderGrace
	}
	s, err := r.cfg.Member.State()
	if err != nil {
		return CheckEvery
	}
	// Apply will use at least this time, unless the clock is set back first.
	now := max(s.Time, r.cfg.Now().UnixMilli())
	r.leaps.observe(now)
	batch, next := r.sweep.next(s.Tree, now, r.leaps.spare)
	if len(batch) == 0 {
		return min(CheckEvery, max(batchPause, time.Duration(min(next-now, CheckEvery.Milliseconds()))*time.Millisecond))
	}
	if !r.propose(batch) {
		return failPause
	}
	return batchPause
}

// propose proposes the deletion of a batch and reports whether its results are known.
func (r *Reaper) propose(batch []*znode.Znode) bool {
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
			if unchanged(batch[i], res) {
				r.sweep.refused = true
			}
		case batch[i].Mode() == znode.Container:
			containers++
		default:
			ttls++
		}
	}
	r.sweep.advance(batch)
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

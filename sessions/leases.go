package sessions

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// Member is what leases need of the member they are on.
type Member interface {
	// Propose carries out a transaction. Errors are those of package command.
	Propose(ctx context.Context, txn *znode.Txn) (*znode.Result, error)
	// State is this member's own, without waiting for anyone.
	State() (*znode.State, error)
	// LeaderTerm says whether this member leads, in which term, and has applied an entry of it. It does not wait.
	LeaderTerm() (term uint64, leads bool)
	// Confirm returns nil once a quorum has confirmed, after the call, that this member leads, and all that was committed
	// before the call is applied here and was told to Leases.Applied.
	Confirm(ctx context.Context) error
	// AskLeader sends a payload to Leases.OnAsk of the member that leads, if that is another, and returns its answer.
	AskLeader(ctx context.Context, payload []byte) ([]byte, error)
}

// Config is what Leases are made of.
type Config struct {
	// Logger gets what happens. Nil: nobody does.
	Logger *slog.Logger
}

// askTimeout bounds one question to the leader.
const askTimeout = 2 * time.Second

// Leases keeps the leases while its member leads, and asks whoever does otherwise. All its methods can be called by many.
type Leases struct {
	tracker  *tracker
	renewals *batcher[znode.SessionKey]
	lookups  *batcher[znode.Owner] // questions that renew nothing
	member   Member                // since Start; of the goroutines that it starts

	ctx    context.Context // ends everything
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu     sync.Mutex // guards what follows
	closed bool
}

// New is leases of a member that is not there yet: until Start, questions wait and nobody expires.
func New(cfg Config) *Leases {
	log := cfg.Logger
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	l := &Leases{}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.tracker = newTracker(l.ctx, log)
	l.renewals = newBatcher(l.askRenewal)
	l.lookups = newBatcher(l.askLookup)
	return l
}

// Start begins to work for a member. It is called once.
func (l *Leases) Start(m Member) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	l.member, l.tracker.member = m, m
	l.wg.Go(l.tracker.run)
	l.wg.Go(func() { l.renewals.run(l.ctx) })
	l.wg.Go(func() { l.lookups.run(l.ctx) })
}

// Close ends what is waiting with command.ErrShuttingDown and waits for all goroutines. Nobody expires by it.
func (l *Leases) Close() error {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.cancel()
	l.renewals.close()
	l.lookups.close()
	l.wg.Wait()
	return nil
}

// Applied takes the changes of sessions by committed commands, in their order, once a state that has them can be read. It does
// not block and does not keep the slice.
func (l *Leases) Applied(changes []command.SessionChange) { l.tracker.applied(changes) }

// OnAsk answers a question that another member sent to its leader with AskLeader. The error says that this member cannot answer now.
func (l *Leases) OnAsk(ctx context.Context, payload []byte) ([]byte, error) {
	q, err := decodeQuestion(payload)
	if err != nil {
		return nil, err
	}
	answers, err := l.tracker.answer(ctx, q)
	if err != nil {
		return nil, err
	}
	return appendAnswers(nil, q.kind, answers), nil
}

// Keepalive renews the sessions with these keys, through whoever leads, and says of each how it stands, in their order.
// It waits for a leader as long as ctx lasts, and so it does for the end of a session that is being proposed.
//
// Any error means that nothing is known to be renewed: command.ErrNoLeader when ctx ends first, command.ErrThrottled when
// more than MaxWaiting are waiting on this member, command.ErrShuttingDown.
func (l *Leases) Keepalive(ctx context.Context, keys []znode.SessionKey) ([]command.Lease, error) {
	return l.renewals.get(ctx, keys)
}

// Lookup says how sessions stand, in the order of their names, without renewing them. Errors are those of Keepalive.
func (l *Leases) Lookup(ctx context.Context, owners []znode.Owner) ([]command.Lease, error) {
	return l.lookups.get(ctx, owners)
}

// Touch passes on in the background that the session with this key was heard of. It never waits. If the leader cannot be
// asked at once, or more than MaxTouches are waiting, it is forgotten.
func (l *Leases) Touch(k znode.SessionKey) { l.renewals.touch(k) }

// askRenewal asks the leader once. Where nobody waits for the answer, the leader need not confirm anything.
func (l *Leases) askRenewal(ctx context.Context, keys []znode.SessionKey, waitedFor bool) ([]answer, error) {
	kind := askTouch
	if waitedFor {
		kind = askRenew
	}
	answers, err := l.ask(ctx, &question{kind: kind, keys: keys})
	// The leader recorded each renewal after this request was sent, so the whole timeout remained at that moment. The
	// leader's own figure is already reduced by its wait for a quorum, which the batcher would subtract a second time.
	for i := range answers {
		answers[i].lease.ExpiresIn = answers[i].lease.Timeout
	}
	return answers, err
}

func (l *Leases) askLookup(ctx context.Context, owners []znode.Owner, _ bool) ([]answer, error) {
	return l.ask(ctx, &question{kind: askLookup, owners: owners})
}

// ask asks the leader once: the tracker of this member if that leads, and another member if not.
func (l *Leases) ask(ctx context.Context, q *question) ([]answer, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	l.tracker.tally.questions.Add(1)
	if _, leads := l.member.LeaderTerm(); leads {
		return l.tracker.answer(ctx, q)
	}
	b, err := l.member.AskLeader(ctx, q.encode())
	if err != nil {
		return nil, err
	}
	answers, err := decodeAnswers(b, q.kind)
	if err == nil && q.kind != askTouch && len(answers) != len(q.keys)+len(q.owners) {
		err = errors.New("the leader answered another question")
	}
	return answers, err
}

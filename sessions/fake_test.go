package sessions

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fake is a cluster whose members share one state and have no log. Proposals are applied everywhere at once, and the
// test chooses the leader.
type fake struct {
	testing.TB
	state   atomic.Pointer[znode.State]
	members []*member

	mu        sync.Mutex // guards the fields below
	machine   *znode.Machine
	term      uint64
	leader    *member // nil if there is no leader
	ends      []sessionEnd
	endsByKey map[znode.SessionKey]sessionEnd
	requests  []leaderRequest
}

// sessionEnd is the end of a session, as it was applied.
type sessionEnd struct {
	session *znode.Session
	at      time.Time
	term    uint64 // of the leader
}

// leaderRequest records a request that reached a leader.
type leaderRequest struct {
	at   time.Time
	from *member
	kind requestKind
	keys int
}

// member is a member of a fake cluster. Tests inject faults through its fields, at any time.
type member struct {
	*fake
	name   string
	leases *Leases

	mu       sync.Mutex // guards the fields below
	term     uint64     // the term in which it believes that it leads, or 0
	cut      bool       // partitioned from all other members
	latency  time.Duration
	confirm  func(ctx context.Context) error                                  // if not nil, replaces Confirm
	propose  func(ctx context.Context, txn *znode.Txn) (*znode.Result, error) // if not nil, replaces Propose
	stalled  chan struct{}                                                    // if not nil, calls block until it is closed
	stallAt  string                                                           // if not empty, only this call blocks
	stateErr error

	unreachable bool               // a quorum cannot send requests to it
	committed   uint64             // the commit index; the applied index is always 0
	unapplied   *command.Unapplied // returned by ConfirmLeases
	health      command.Health
	counts
}

// counts is how often a member was called.
type counts struct {
	confirms, proposed    int
	inFlight, maxInFlight int // proposals
}

func (m *member) counted() counts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.counts
}

// cluster returns a fake cluster without a leader.
func cluster(tb testing.TB, members int) *fake {
	f := &fake{TB: tb, machine: znode.NewMachine(), endsByKey: make(map[znode.SessionKey]sessionEnd)}
	f.state.Store(f.machine.State())
	for i := range members {
		f.members = append(f.members, &member{fake: f, name: string(rune('a' + i)), leases: New(Config{})})
	}
	for _, m := range f.members {
		m.leases.Start(m)
	}
	return f
}

// clusterWithLeader returns a fake cluster whose first member is the leader and tracks the leases.
func clusterWithLeader(tb testing.TB, members int) *fake {
	f := cluster(tb, members)
	f.lead(0)
	time.Sleep(tick + time.Millisecond)
	return f
}

func (f *fake) close() {
	for _, m := range f.members {
		if err := m.leases.Close(); err != nil {
			f.Errorf("Close() on member %s = %v, want nil", m.name, err)
		}
	}
}

// lead makes a member the leader of the next term, and notifies the previous leader.
func (f *fake) lead(i int) {
	f.depose(true)
	f.mu.Lock()
	f.leader = f.members[i]
	f.term++
	term := f.term
	f.mu.Unlock()
	f.members[i].set(func(m *member) { m.term = term })
}

// depose ends the leader's term. Unless it is notified, it still believes that it leads.
func (f *fake) depose(notified bool) {
	f.mu.Lock()
	old := f.leader
	f.leader = nil
	f.mu.Unlock()
	if old != nil && notified {
		old.set(func(m *member) { m.term = 0 })
	}
}

func (m *member) set(change func(*member)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(m)
}

// stall blocks the member at the named call, or at any call if at is empty, until resume.
func (m *member) stall(at string) {
	m.set(func(m *member) { m.stalled, m.stallAt = make(chan struct{}), at })
}

func (m *member) resume() {
	m.set(func(m *member) { close(m.stalled); m.stalled = nil })
}

// stallPoint blocks while the member is stalled at this call.
func (m *member) stallPoint(at string) {
	m.mu.Lock()
	c := m.stalled
	if m.stallAt != at && (m.stallAt != "" || at == "state") {
		c = nil // State is also called under the tracker's lock, and waiting for a mutex stops virtual time.
	}
	m.mu.Unlock()
	if c != nil {
		<-c
	}
}

func (m *member) State() (*znode.State, error) {
	s := m.fake.state.Load()
	m.stallPoint("state")
	m.mu.Lock()
	defer m.mu.Unlock()
	return s, m.stateErr
}

func (m *member) LeaderTerm() (uint64, bool) {
	m.stallPoint("term")
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.term, m.term != 0
}

// leads reports whether this member is the real leader and can reach a quorum.
func (m *member) leads() bool {
	m.fake.mu.Lock()
	defer m.fake.mu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.leader == m && m.term == m.fake.term && !m.cut
}

func (m *member) Confirm(ctx context.Context) error {
	m.mu.Lock()
	m.confirms++
	override, latency := m.confirm, m.latency
	m.mu.Unlock()
	m.stallPoint("confirm")
	defer m.stallPoint("confirmed")
	if override != nil {
		return override(ctx)
	}
	if !sleep(ctx, latency) || !m.leads() {
		return command.ErrNoLeader
	}
	return nil
}

func (m *member) ConfirmLeases(ctx context.Context) (*command.Unapplied, error) {
	err := m.Confirm(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unapplied, err
}

func (m *member) ApplyProgress() (applied, committed uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return 0, m.committed
}

func (m *member) Propose(ctx context.Context, txn *znode.Txn) (*znode.Result, error) {
	m.mu.Lock()
	m.proposed++
	m.inFlight++
	m.maxInFlight = max(m.maxInFlight, m.inFlight)
	override, latency := m.propose, m.latency
	m.mu.Unlock()
	defer m.set(func(m *member) { m.inFlight-- })
	m.stallPoint("propose")
	if override != nil {
		return override(ctx, txn)
	}
	if !sleep(ctx, latency) {
		return nil, command.ErrUnknown
	}
	m.mu.Lock()
	cut := m.cut
	m.mu.Unlock()
	if cut {
		<-ctx.Done()
		return nil, command.ErrUnknown
	}
	return m.apply(txn)
}

// apply applies a transaction in the current term.
func (f *fake) apply(txn *znode.Txn) (*znode.Result, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.leader == nil {
		return nil, command.ErrNoLeader
	}
	f.machine.Advance(time.Now().UnixMilli(), f.term)
	r := f.machine.Apply(txn)
	f.state.Store(f.machine.State())
	var changes []command.SessionChange
	if r.Session != nil {
		changes = append(changes, command.SessionChange{Session: r.Session, Kind: command.SessionUsed})
	}
	if s := r.Ops[0].Session; s != nil && r.Code == znode.OK {
		kind := command.SessionOpened
		if !f.machine.Lives(s.Owner) {
			kind = command.SessionClosed
			e := sessionEnd{s, time.Now(), f.term}
			f.ends = append(f.ends, e)
			f.endsByKey[s.Key] = e
		}
		changes = append(changes, command.SessionChange{Session: s, Kind: kind})
	}
	for _, m := range f.members {
		m.leases.Applied(changes)
	}
	return r, nil
}

func (m *member) AskLeader(ctx context.Context, payload []byte) ([]byte, error) {
	m.fake.mu.Lock()
	to := m.leader
	m.fake.mu.Unlock()
	m.mu.Lock()
	cut, latency := m.cut, m.latency
	m.mu.Unlock()
	if to == nil || to == m || cut || to.isCut() || !sleep(ctx, latency) {
		return nil, command.ErrNoLeader
	}
	to.stallPoint("ask")
	q, err := decodeRequest(payload)
	if err != nil {
		m.Errorf("decodeRequest() of a request from member %s = %v, want nil", m.name, err)
	}
	m.fake.mu.Lock()
	m.fake.requests = append(m.fake.requests, leaderRequest{time.Now(), m, q.kind, len(q.keys) + len(q.owners)})
	m.fake.mu.Unlock()
	b, err := to.leases.OnAsk(ctx, payload)
	if err == nil && (!sleep(ctx, latency) || to.isCut() || m.isCut()) {
		err = errors.New("the response was lost")
	}
	if err != nil {
		return nil, errors.Join(command.ErrNoLeader, err)
	}
	return b, nil
}

func (m *member) isCut() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cut
}

// leaseCount returns the number of leases that the member tracks.
func (m *member) leaseCount() int {
	t := m.leases.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leading == nil {
		return 0
	}
	return len(t.leading.table.leases)
}

// key returns the key of session i.
func key(i int) (k znode.SessionKey) {
	var id [16]byte
	binary.BigEndian.PutUint64(id[:], uint64(i)+1)
	return sha256.Sum256(id[:])
}

// open opens a session.
func (f *fake) open(i int, timeout time.Duration) *znode.Session {
	f.Helper()
	r, err := f.apply(&znode.Txn{Ops: []znode.Op{znode.OpenSessionOp(key(i), timeout.Milliseconds())}})
	if err != nil || r.Code != znode.OK {
		f.Fatalf("session %d cannot be opened: %v, %v", i, r, err)
	}
	return r.Ops[0].Session
}

// isAlive reports whether a session is alive in the state.
func (f *fake) isAlive(i int) bool { return f.state.Load().Sessions.ByKey(key(i)) != nil }

// endOf returns when a session ended, or the zero time if it has not.
func (f *fake) endOf(i int) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.endsByKey[key(i)].at
}

// ended returns the sessions that have ended, in order.
func (f *fake) ended() []sessionEnd {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.ends)
}

func (f *fake) lenEnded() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.ends)
}

// keepalive renews session i through member m, with the given timeout.
func (f *fake) keepalive(m, i int, within time.Duration) (command.Lease, error) {
	ctx, cancel := context.WithTimeout(f.Context(), within)
	defer cancel()
	leases, err := f.members[m].leases.Keepalive(ctx, []znode.SessionKey{key(i)})
	if err != nil {
		return command.Lease{}, err
	}
	return leases[0], nil
}

// mustKeepalive renews a session that must be alive.
func (f *fake) mustKeepalive(m, i int) command.Lease {
	f.Helper()
	l, err := f.keepalive(m, i, time.Minute)
	if err != nil || !l.Alive {
		f.Fatalf("Keepalive(session %d) on member %d = %+v, %v, want a live session", i, m, l, err)
	}
	return l
}

// inVirtualTime runs a test in virtual time.
func inVirtualTime(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, test)
}

// sleep waits for d, and reports whether ctx is still active.
func sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

func (m *member) Reachable() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.unreachable
}

func (m *member) Health() command.Health {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.health
}

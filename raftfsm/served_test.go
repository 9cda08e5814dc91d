package raftfsm_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/sessions"
	"holt/tests/properties"
)

// servedCluster is a cluster whose members serve streams and track leases like real servers, with a witness that records all
// changes.
type servedCluster struct {
	*raftfsmtest.Cluster
	t       *testing.T
	witness properties.Witness
	hubs    [raftfsmtest.MaxMembers]atomic.Pointer[watch.Hub] // nil while the member is down
	leases  [raftfsmtest.MaxMembers]atomic.Pointer[sessions.Leases]
	opened  atomic.Uint64 // counts sessions, so that each gets a unique key

	mu   sync.Mutex // guards the fields below
	last znode.Zxid // the last zxid that recordEnds has examined
	ends map[znode.Owner]time.Time
}

// witnessedHub passes each state to the witness first, so that the witness has seen every event before a stream receives it.
type witnessedHub struct {
	c   *servedCluster
	hub *watch.Hub
}

func (b witnessedHub) Publish(s *znode.State) {
	b.c.witness.Publish(s)
	b.c.recordEnds(s)
	b.hub.Publish(s)
}

// recordEnds records the time at which the first member applies the end of each session.
func (c *servedCluster) recordEnds(s *znode.State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.Zxid <= c.last {
		return
	}
	records, complete := s.Events.After(c.last)
	c.last = s.Zxid
	if !complete {
		return // The witness reports the gap.
	}
	for r := range records {
		for _, notice := range r.Told {
			if r.Events[notice.Event].Type == znode.SessionEnded {
				c.ends[notice.Owner] = time.Now()
			}
		}
	}
}

// ended returns when a session ended, or the zero time if it is alive.
func (c *servedCluster) ended(o znode.Owner) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ends[o]
}

// withServedCluster runs a test in a synctest bubble with a ready servedCluster. cfg.Attach may supply the members' settings.
func withServedCluster(t *testing.T, cfg raftfsmtest.Config, test func(t *testing.T, c *servedCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &servedCluster{t: t, ends: map[znode.Owner]time.Time{}}
		settings := cfg.Attach
		cfg.Attach = func(i int) (a raftfsmtest.Attachment) {
			if settings != nil {
				a = settings(i)
			}
			served := c.attach(i)
			a.Watchers, a.Sessions = served.Watchers, served.Sessions
			a.Opened, a.Closed = served.Opened, served.Closed
			return a
		}
		c.Cluster = raftfsmtest.New(t, cfg)
		c.WaitReady()
		test(t, c)
	})
}

func (c *servedCluster) attach(i int) raftfsmtest.Attachment {
	hub := watch.NewHub(watch.Config{})
	leases := sessions.New(sessions.Config{Logger: slog.New(slog.DiscardHandler)})
	return raftfsmtest.Attachment{
		Watchers: witnessedHub{c, hub},
		Sessions: leases,
		Opened: func(n *raftfsm.Node) {
			leases.Start(n)
			c.hubs[i].Store(hub)
			c.leases[i].Store(leases)
		},
		Closed: func() {
			c.hubs[i].CompareAndSwap(hub, nil)
			c.leases[i].CompareAndSwap(leases, nil)
			hub.Close()
			_ = leases.Close()
		},
	}
}

// truth returns the effects of all transactions so far.
func (c *servedCluster) truth() *properties.Truth {
	c.t.Helper()
	truth, err := c.witness.Truth()
	if err != nil {
		c.t.Fatal(err)
	}
	return truth
}

// holder is the client that holds a session.
type holder struct {
	key     znode.SessionKey
	owner   znode.Owner
	timeout time.Duration
}

// repair removes all faults, waits until every member has caught up, and returns the leader.
func (c *servedCluster) repair() int {
	c.Heal()
	for i := range c.Len() {
		c.Disk(i).Slow(0)
		if c.Node(i) == nil {
			c.Start(i)
		}
	}
	return c.WaitReady()
}

// newKey returns an unused session key.
func (c *servedCluster) newKey() (k znode.SessionKey) {
	binary.BigEndian.PutUint64(k[:], c.opened.Add(1))
	return k
}

// open opens a session through member i and fails the test on error.
func (c *servedCluster) open(i int, timeout time.Duration) holder {
	c.t.Helper()
	k := c.newKey()
	r := mustPropose(c.t, c.Cluster, i, znode.OpenSessionOp(k, timeout.Milliseconds()))
	return holder{k, r.Ops[0].Session.Owner, timeout}
}

// do proposes a transaction through member i with the given timeout.
func (c *servedCluster) do(i int, within time.Duration, txn *znode.Txn) (*znode.Result, error) {
	n := c.Node(i)
	if n == nil {
		return nil, command.ErrShuttingDown
	}
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	return n.Propose(ctx, txn)
}

// proposeAs is like do, for one op of a session.
func (c *servedCluster) proposeAs(h holder, i int, within time.Duration, op znode.Op) (*znode.Result, error) {
	return c.do(i, within, &znode.Txn{Ops: []znode.Op{op}, Session: &h.key})
}

// proposeOp is like do, for one op without a session.
func (c *servedCluster) proposeOp(i int, within time.Duration, op znode.Op) (*znode.Result, error) {
	return c.do(i, within, &znode.Txn{Ops: []znode.Op{op}})
}

// mustProposeAs is like proposeAs, but fails the test unless the op succeeds.
func (c *servedCluster) mustProposeAs(h holder, i int, op znode.Op) *znode.Result {
	c.t.Helper()
	r, err := c.proposeAs(h, i, time.Minute, op)
	if err != nil || r.Code != znode.OK {
		c.t.Fatalf("an op of session %s through %s = %+v, %v, want success\n%s", h.owner, c.Name(i), r, err, c.Describe())
	}
	return r
}

// keepalive renews a session through member i.
func (c *servedCluster) keepalive(h holder, i int, within time.Duration) (command.Lease, error) {
	l := c.leases[i].Load()
	if l == nil {
		return command.Lease{}, command.ErrShuttingDown
	}
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	leases, err := l.Keepalive(ctx, []znode.SessionKey{h.key})
	if err != nil {
		return command.Lease{}, err
	}
	c.Renewed(leases[0])
	return leases[0], nil
}

// mustRenew renews a session through member i and fails the test on error.
func (c *servedCluster) mustRenew(h holder, i int) {
	c.t.Helper()
	l, err := c.keepalive(h, i, 10*time.Second)
	if err != nil || !l.Alive || l.Owner != h.owner || l.Timeout != h.timeout.Milliseconds() {
		c.t.Fatalf("keepalive of %s through %s: %+v, %v, want a live lease with that owner and a timeout of %d ms\n%s", h.owner, c.Name(i), l, err, h.timeout.Milliseconds(), c.Describe())
	}
	if left := time.Duration(l.ExpiresIn) * time.Millisecond; left > h.timeout || left < h.timeout-100*time.Millisecond {
		c.t.Errorf("just after a renewal, session %s has %v left, want about %v", h.owner, left, h.timeout)
	}
}

// isAlive reports whether the session is alive in member i's state. It returns true if the member is down.
func (c *servedCluster) isAlive(h holder, i int) bool {
	if n := c.Node(i); n != nil {
		if s, err := n.State(); err == nil {
			return s.Sessions.Get(h.owner) != nil
		}
	}
	return true
}

// wantEndBetween waits until the first member has applied the end of a session, and checks that this happened between from
// and to. Other members may still have the session.
func (c *servedCluster) wantEndBetween(h holder, from, to time.Time) {
	c.t.Helper()
	c.Eventually(fmt.Sprintf("session %s ends", h.owner), func() bool { return !c.ended(h.owner).IsZero() })
	switch at := c.ended(h.owner); {
	case at.Before(from):
		c.t.Errorf("session %s with timeout %v ended %v too early", h.owner, h.timeout, from.Sub(at))
	case at.After(to):
		c.t.Errorf("session %s with timeout %v ended %v too late", h.owner, h.timeout, at.Sub(to))
	}
}

// grace is how long after its timeout a silent session may still be alive.
const grace = time.Second

// orphans returns the ephemeral znodes whose session has ended or that are missing from the session table.
func orphans(s *znode.State) (out []string) {
	n := 0
	for node := range s.Tree.All() {
		o := node.Owner()
		if o == 0 {
			continue
		}
		n++
		if s.Sessions.Get(o) == nil {
			out = append(out, fmt.Sprintf("%s of %s", node.Path(), o))
		}
	}
	if n != s.Sessions.NumEphemerals() {
		out = append(out, fmt.Sprintf("the tree has %d ephemerals and the session table %d", n, s.Sessions.NumEphemerals()))
	}
	return out
}

// wantEndedWithEphemerals checks that the given paths, which are all of a session's ephemerals, were deleted by the transaction
// that ended the session, and for that reason.
func wantEndedWithEphemerals(t *testing.T, truth *properties.Truth, o znode.Owner, reason znode.Reason, paths ...string) {
	t.Helper()
	end, over := truth.Ends()[o]
	if !over || end.Reason != reason {
		t.Errorf("session %s: ended = %t with reason %q, want an end with reason %q", o, over, end.Reason, reason)
	}
	for _, p := range paths {
		if !end.Deleted[p] {
			t.Errorf("session %s ended at zxid %d without deleting its ephemeral %s", o, end.Zxid, p)
		}
	}
	if len(end.Deleted) != len(paths) {
		t.Errorf("the end of session %s deleted %v, want %v", o, end.Deleted, paths)
	}
}

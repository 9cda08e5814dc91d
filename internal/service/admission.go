package service

import (
	"context"
	"sync"

	"holt/internal/service/limits"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// The cost of a write is measured in the unit of limits.MaxWriteWork: one op or one deleted znode.
const (
	// bytesPerWork and childrenPerWork are the data to replicate and the names to list that cost one unit.
	bytesPerWork    = 1 << 10
	childrenPerWork = 100
	// checkedPerWork is the number of znodes that the check of a document visits for one unit.
	checkedPerWork = 20
	// policiesPerWork is the number of policies, and of KiB in them, that one unit copies.
	policiesPerWork = 10
	// maxProbedZnodes bounds the znodes that are counted to estimate the cost of recursive deletes. Beyond it, the
	// deletes are assumed to be as large as they may be.
	maxProbedZnodes = 1024
)

// maxLaneRenewals bounds the renewals of one session in limits.RenewalLane, so that a client which renews its own
// session in a tight loop cannot fill the lane.
const maxLaneRenewals = 4

// maxLaneHolders bounds the requests in limits.RenewalLane that renew or release a lock or a claim, so that most of the lane
// is left to the renewals of sessions.
const maxLaneHolders = 512

// Client returns the client to which the caller's work is charged.
func (c *Caller) Client() limits.ClientID {
	return limits.ClientID{User: c.Identity.VerifiedName(), Address: c.Address}
}

// proposeAdmitted proposes transactions once the backlog of writes has room for their cost. Because the backlog is
// short, renewals and the writes of other clients never wait long for it. A patient caller waits until ctx ends, and any
// other is rejected early.
func (s *Service) proposeAdmitted(ctx context.Context, c *Caller, txns []znode.Txn, patient bool, timeUp <-chan struct{}) ([]*znode.Result, error) {
	first := &txns[0].Ops[0]
	if c.Claim == nil || first.Kind == znode.CloseSession { // Ending a session relieves the member, and happens only once.
		return s.proposer.ProposeAllUntil(ctx, txns, timeUp)
	}
	if err := s.admitReplicated(c, first); err != nil {
		return nil, err
	}
	write, err := c.Claim.BeginWrite(ctx, s.estimateWork(txns), patient)
	if err != nil {
		return nil, err
	}
	defer write.Finish()
	if write.Waited() {
		if err := s.logins.Check(&c.Identity); err != nil {
			return nil, err
		}
	}
	results, err := s.proposer.ProposeAllUntil(ctx, txns, timeUp)
	if err == nil && first.Kind == znode.OpenSession && len(results) > 0 {
		s.noteSessionUser(c, results[0])
	}
	return results, err
}

// estimateWork returns the probable cost of applying transactions to the current tree. A transaction that is rejected
// costs as much as one that succeeds, and unlike that one it can be repeated.
func (s *Service) estimateWork(txns []znode.Txn) int64 {
	work, bytes, probed := 0, 0, 0
	for i := range txns {
		parents, listed, deleted, checked := 0, 0, 0, 0
		for k := range txns[i].Ops {
			op := &txns[i].Ops[k]
			bytes += op.Bytes() + len(op.Path.String())
			switch {
			case op.Parents:
				parents += op.Path.Depth()
			case op.Kind == znode.Children:
				listed += s.countChildren(op.Path)
			case op.Kind == znode.SetPolicy || op.Kind == znode.RemovePolicy:
				work += s.policyWork()
			case op.Kind == znode.CheckDocument:
				checked += s.countSubtree(op.Path, &probed)
			case op.Recursive:
				deleted += s.countSubtree(op.Path, &probed)
			}
		}
		work += len(txns[i].Ops) + min(parents, znode.MaxParents) + min(listed, znode.MaxReadBytes)/childrenPerWork +
			min(deleted, znode.MaxTreeDelete) + min(checked, znode.MaxDocumentZnodes)/checkedPerWork
	}
	return int64(work + bytes/bytesPerWork)
}

// policyWork returns the cost of changing a policy, which copies and hashes the whole table.
func (s *Service) policyWork() int {
	state, err := s.reader.State()
	if err != nil {
		return 0
	}
	return state.Policies.Len()/policiesPerWork + state.Policies.Bytes()/(policiesPerWork*bytesPerWork)
}

func (s *Service) countChildren(p znode.Path) int {
	if state, err := s.reader.State(); err == nil {
		if n := state.Tree.Get(p); n != nil {
			return int(n.NumChildren())
		}
	}
	return 0
}

// countSubtree returns the size of a subtree, or znode.MaxTreeDelete if it is not known. *probed is the number of znodes
// that have been counted for this estimate.
func (s *Service) countSubtree(p znode.Path, probed *int) (size int) {
	state, err := s.reader.State()
	if err != nil {
		return znode.MaxTreeDelete
	}
	for n := range state.Tree.ScanSubtree(p) {
		size++
		if *probed++; *probed+int(n.NumChildren()) > maxProbedZnodes {
			return znode.MaxTreeDelete
		}
	}
	return size
}

// renewalLane counts the requests in limits.RenewalLane.
type renewalLane struct {
	mu       sync.Mutex               // guards the fields below
	inFlight map[znode.SessionKey]int // the renewals of each session
	holders  int                      // the requests from EnterHolderLane
}

// EnterRenewalLane admits a renewal that did not fit into limits.Requests. It succeeds only for a session that this
// member knows to be alive, and then leave must be called after the renewal. The caller must have a Claim.
func (s *Service) EnterRenewalLane(c *Caller, key znode.SessionKey) (leave func(), ok bool) {
	if state, err := s.reader.State(); err != nil || state.Sessions.ByKey(key) == nil {
		return nil, false
	}
	lane := &s.renewalLane
	lane.mu.Lock()
	defer lane.mu.Unlock()
	if lane.inFlight[key] == maxLaneRenewals || !c.Claim.TryAcquire(limits.RenewalLane, 1) {
		return nil, false
	}
	if lane.inFlight == nil {
		lane.inFlight = map[znode.SessionKey]int{}
	}
	lane.inFlight[key]++
	return func() {
		c.Claim.Release(limits.RenewalLane, 1)
		lane.mu.Lock()
		defer lane.mu.Unlock()
		if lane.inFlight[key]--; lane.inFlight[key] == 0 {
			delete(lane.inFlight, key)
		}
	}, true
}

// EnterHolderLane is like EnterRenewalLane, for a request that renews or releases a lock or a claim.
func (s *Service) EnterHolderLane(c *Caller) (leave func(), ok bool) {
	lane := &s.renewalLane
	lane.mu.Lock()
	defer lane.mu.Unlock()
	if lane.holders == maxLaneHolders || !c.Claim.TryAcquire(limits.RenewalLane, 1) {
		return nil, false
	}
	lane.holders++
	return func() {
		c.Claim.Release(limits.RenewalLane, 1)
		lane.mu.Lock()
		defer lane.mu.Unlock()
		lane.holders--
	}, true
}

// RenewAllFor is RenewAll for a list that a client has sent. The list is charged to the caller's Claim, so that lists
// of unknown sessions cannot fill the queue in which the renewals of live sessions wait for the leader.
func (s *Service) RenewAllFor(ctx context.Context, c *Caller, keys []znode.SessionKey) ([]command.Lease, error) {
	pool, n := limits.LiveLeases, int64(len(keys))
	if state, err := s.reader.State(); err == nil {
		live := 0
		for _, key := range keys {
			if state.Sessions.ByKey(key) != nil {
				live++
			}
		}
		if 2*live < len(keys) {
			pool = limits.UnknownLeases
		}
	}
	if err := c.Claim.Wait(ctx, pool, n); err != nil {
		return nil, err
	}
	defer c.Claim.Release(pool, n)
	return s.RenewAll(ctx, keys)
}

// chargeStreamPaths charges the paths of a subscription to the caller, and returns the number of units taken. A single
// path is free, because the number of streams bounds those.
func chargeStreamPaths(c *Caller, f *Filter) (int64, error) {
	if c.Claim == nil || len(f.Paths) < 2 {
		return 0, nil
	}
	if c.Claim.Acquire(limits.StreamPaths, int64(len(f.Paths))) != nil {
		return 0, ErrTooManySubscriptions
	}
	return int64(len(f.Paths)), nil
}

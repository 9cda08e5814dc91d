package httpapi

import (
	"context"
	"sync"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// remainingLease returns the number of milliseconds for which the session is certain to stay alive, counted from now. It
// renews the session unless more than half of the timeout is known to remain.
func (req *request) remainingLease(lr *lockRequest) (int64, error) {
	if remaining := time.Until(lr.leaseUntil).Milliseconds(); remaining > lr.session.Timeout/2 {
		return remaining, nil
	}
	ctx, cancel := context.WithTimeout(req.r.Context(), req.api.cfg.LinearWait)
	defer cancel()
	lease, err := req.api.renew(ctx, *req.holder)
	return max(0, lease.ExpiresIn), err
}

// waitingSessions tracks the leases of the sessions that wait for locks on this member, from the renewals that pass
// through this member. A waiter can then be granted its lock without a round trip to the leader.
type waitingSessions struct {
	mu  sync.Mutex // guards all
	all map[znode.SessionKey]*waitingSession
}

type waitingSession struct {
	until    time.Time
	requests int // the number of waiting requests
}

// enter registers a request that starts to wait. Its session cannot expire before the given time.
func (ws *waitingSessions) enter(key znode.SessionKey, until time.Time) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	s := ws.all[key]
	if s == nil {
		s = &waitingSession{}
		if ws.all == nil {
			ws.all = map[znode.SessionKey]*waitingSession{}
		}
		ws.all[key] = s
	}
	s.requests++
	s.extend(until)
}

// leave unregisters a request, and returns the time before which its session cannot expire.
func (ws *waitingSessions) leave(key znode.SessionKey) (until time.Time) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	s := ws.all[key]
	if s.requests--; s.requests == 0 {
		delete(ws.all, key)
	}
	return s.until
}

func (s *waitingSession) extend(until time.Time) {
	if until.After(s.until) {
		s.until = until
	}
}

// recordRenewals records leases that have just been renewed.
func (ws *waitingSessions) recordRenewals(keys []znode.SessionKey, leases []command.Lease) {
	now := time.Now()
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if len(ws.all) == 0 {
		return
	}
	for i, key := range keys {
		if s := ws.all[key]; s != nil && leases[i].Alive {
			s.extend(now.Add(time.Duration(leases[i].ExpiresIn) * time.Millisecond))
		}
	}
}

// keepalive renews sessions, and records the new leases of those that wait for locks on this member.
func (a *API) keepalive(ctx context.Context, keys []znode.SessionKey) ([]command.Lease, error) {
	leases, err := a.cfg.Sessions.Keepalive(ctx, keys)
	if err == nil {
		a.inLine.recordRenewals(keys, leases)
	}
	return leases, err
}

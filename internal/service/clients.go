package service

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

const (
	// censusRestFactor limits the CPU time spent on counting sessions and watches. A count is reused for this many times
	// as long as it took.
	censusRestFactor = 20
	// minSessionUsers is the number of remembered users of sessions below which the ended sessions are not removed.
	minSessionUsers = 1024
)

// sessionCensus attributes the replicated sessions and watches to clients. The state records only the address from
// which a session was opened. This member also remembers the users of the sessions that were opened through it.
type sessionCensus struct {
	mu       sync.Mutex // guards the fields below
	users    map[znode.Owner]string
	pruneAt  int // the size of users at which the ended sessions are next removed
	counts   map[limits.ClientID]replicatedUsage
	heaviest replicatedUsage // the maximum of each field over counts
	expires  time.Time       // when counts must be recomputed
}

type replicatedUsage struct{ sessions, watches int64 }

// noteSessionUser remembers the user that has opened a session, if there is one.
func (s *Service) noteSessionUser(c *Caller, res *znode.Result) {
	user := c.Client().User
	if user == "" || res == nil || res.Code != znode.OK {
		return
	}
	state, err := s.reader.State()
	census := &s.census
	census.mu.Lock()
	defer census.mu.Unlock()
	if census.users == nil {
		census.users = map[znode.Owner]string{}
	}
	if err == nil && len(census.users) >= census.pruneAt {
		maps.DeleteFunc(census.users, func(o znode.Owner, _ string) bool {
			return znode.Zxid(o) <= state.Zxid && state.Sessions.Get(o) == nil
		})
		census.pruneAt = 2*len(census.users) + minSessionUsers
	}
	census.users[res.Ops[0].Session.Owner] = user
}

// clientOf returns the key of the client that a session belongs to. census.mu must be held.
func (census *sessionCensus) clientOf(s *znode.Session) limits.ClientID {
	if s == nil {
		return limits.ClientID{}
	}
	if user := census.users[s.Owner]; user != "" {
		return limits.ClientID{User: user}
	}
	from, _ := netip.ParseAddr(s.Label.From) // A session without an address belongs to the unknown client.
	return limits.ClientID{Address: from}
}

// refresh counts the sessions and watches of each client, unless the last count is recent. census.mu must be held.
func (census *sessionCensus) refresh(sessions *znode.Sessions) {
	begun := time.Now()
	if begun.Before(census.expires) {
		return
	}
	census.counts, census.heaviest = map[limits.ClientID]replicatedUsage{}, replicatedUsage{}
	for s := range sessions.All(0) {
		census.add(census.clientOf(s), replicatedUsage{sessions: 1})
	}
	var owner znode.Owner
	var run int64
	for next := range sessions.WatchOwners() {
		if next != owner {
			census.add(census.clientOf(sessions.Get(owner)), replicatedUsage{watches: run})
			owner, run = next, 0
		}
		run++
	}
	census.add(census.clientOf(sessions.Get(owner)), replicatedUsage{watches: run})
	if took := time.Since(begun); took > time.Millisecond {
		census.expires = begun.Add(censusRestFactor * took)
	}
}

func (census *sessionCensus) add(id limits.ClientID, more replicatedUsage) {
	if more == (replicatedUsage{}) {
		return
	}
	u := census.counts[id]
	u = replicatedUsage{u.sessions + more.sessions, u.watches + more.watches}
	census.counts[id] = u
	census.heaviest = replicatedUsage{max(census.heaviest.sessions, u.sessions), max(census.heaviest.watches, u.watches)}
}

// admitReplicated rejects a new session or watch of a heavy client once the cluster is close to its limit, so that the
// remainder stays available to the others. The state machine enforces the limit itself.
func (s *Service) admitReplicated(c *Caller, op *znode.Op) error {
	if op.Kind != znode.OpenSession && (op.Kind != znode.AddWatch || c.Session == nil) {
		return nil
	}
	state, err := s.reader.State()
	if err != nil {
		return nil // A member that has not caught up can still forward the write.
	}
	pool, used := limits.Sessions, int64(state.Sessions.Len())
	if op.Kind == znode.AddWatch {
		pool, used = limits.Watches, int64(state.Sessions.NumCountedWatches())
	}
	if state.ReserveIsScarce() { // The size limit can be reached long before the limit on the number.
		used = max(used, s.limits.Limit(pool))
	}
	if !s.limits.Scarce(pool, used) {
		return nil
	}
	census := &s.census
	census.mu.Lock()
	census.refresh(state.Sessions)
	id, more := c.Client().Key(), replicatedUsage{sessions: 1}
	heaviest, held := census.heaviest.sessions, census.counts[id].sessions
	if pool == limits.Watches {
		id, more = census.clientOf(state.Sessions.ByKey(*c.Session)), replicatedUsage{watches: 1}
		heaviest, held = census.heaviest.watches, census.counts[id].watches
	}
	census.mu.Unlock()
	if err := c.Claim.AdmitReplicated(pool, used, heaviest, held); err != nil {
		return err
	}
	census.mu.Lock()
	defer census.mu.Unlock()
	census.add(id, more) // The count may be reused for a while.
	return nil
}

// Clients returns the usage of this member's clients in no particular order, together with the sessions and watches that
// each client has in the whole cluster. It needs MonitorRole.
func (s *Service) Clients(c *Caller) ([]limits.ClientUsage, error) {
	if err := s.RequireRole(c, MonitorRole); err != nil {
		return nil, err
	}
	all := s.limits.Clients()
	state, err := s.reader.State()
	if err != nil {
		return all, nil // The local usage matters most while this member is struggling to catch up.
	}
	s.census.mu.Lock()
	s.census.refresh(state.Sessions)
	counts := maps.Clone(s.census.counts)
	s.census.mu.Unlock()
	fill := func(u *limits.ClientUsage) {
		key := u.ID.Key()
		u.Held[limits.Sessions], u.Held[limits.Watches] = counts[key].sessions, counts[key].watches
		delete(counts, key)
	}
	for i := range all {
		fill(&all[i])
	}
	for id := range counts {
		all = append(all, limits.ClientUsage{ID: id})
		fill(&all[len(all)-1])
	}
	return all, nil
}

// PoolUsage returns the usage of a pool, which for a replicated pool comes from this member's state.
func (s *Service) PoolUsage(p limits.Pool) limits.PoolUsage {
	u := s.limits.Usage(p)
	switch state, err := s.reader.State(); {
	case err == nil && p == limits.Sessions:
		u.InUse = int64(state.Sessions.Len())
	case err == nil && p == limits.Watches:
		u.InUse = int64(state.Sessions.NumCountedWatches())
	}
	return u
}

package znode

import "github.com/cespare/xxhash/v2"

// From Version9Rules on, the tables that every team can add to are shared, so that no team can use one up for the others or
// for the superuser. Only growth is judged, so a table that was already fuller when the rules changed stays as it is.
const (
	// superuserDivisor is the ratio of the limits on policies and tokens to their part that only the superuser may fill.
	superuserDivisor = 32

	// policyPoolDivisor is the ratio of the size limit to the bytes of policies that the subtrees with hard quotas share.
	policyPoolDivisor = 16
	// modestPolicies and modestPolicyBytes are what such a subtree may have however full the table is.
	modestPolicies    = 16
	modestPolicyBytes = 16 << 10

	// modestTokens is the number of tokens that an account may have however full the table is. Two allow a rotation.
	modestTokens = 2
	// tokenPool is the number of tokens beyond which the rest is kept for accounts with few.
	tokenPool = MaxTokens - MaxTokens/16
)

// sharedPool is the rule by which clients share a budget. A client may hold factor times as much as remains free, so that
// one client alone stops at factor/(factor+1) of the pool, and each further one leaves the same part of the rest.
type sharedPool struct {
	size, factor int64
	modest       int64 // a client may hold this much even if the pool is full
}

// admits reports whether a client may hold held units when all clients together hold used.
func (p sharedPool) admits(held, used int64) bool {
	return held <= p.modest || held <= p.factor*(p.size-used)
}

// leavesSuperuserPart reports whether a table with the given usage still has the superuser's part of its limit free.
func leavesSuperuserPart(used, limit int) bool { return used <= limit-limit/superuserDivisor }

// policiesWithinShare reports whether the caller may turn the table of policies into changed by a change at p.
//
// A policy has no owner, and a team can rearrange its own policies at will. They are therefore charged to the nearest hard
// quota, which only the superuser can set.
func (m *Machine) policiesWithinShare(changed *Policies, p Path) bool {
	grows := changed.Len() > m.policies.Len() || changed.Bytes() > m.policies.Bytes()
	if m.rules < Version9Rules || m.caller.Super() || !grows {
		return true
	}
	if !leavesSuperuserPart(changed.Len(), MaxPolicies) || !leavesSuperuserPart(changed.Bytes(), MaxPolicyBytes) {
		return false
	}
	root, ok := m.quotas.nearestHard(p)
	if !ok {
		return true
	}
	var count, bytes int64
	for path, l := range changed.byPath { // The totals do not depend on the order.
		if policy := (Policy{Path{path}, l}); root.Covers(policy.Path) {
			count++
			bytes += int64(policy.bytes() + policyOverhead)
		}
	}
	countPool := sharedPool{size: MaxPolicies, factor: 1, modest: modestPolicies}
	bytePool := sharedPool{size: MaxPolicyBytes, factor: 1, modest: modestPolicyBytes}
	if limit := m.settings.QuotaBytes; limit != 0 {
		bytePool.size = min(bytePool.size, limit/policyPoolDivisor)
	}
	return countPool.admits(count, int64(changed.Len())) && bytePool.admits(bytes, changed.size())
}

// nearestHard returns the path of the nearest hard quota at or above p.
func (qs *Quotas) nearestHard(p Path) (root Path, ok bool) {
	for range p.Depth() + 1 {
		if q, _ := qs.Get(p); q.Hard {
			return p, true
		}
		p = p.Parent()
	}
	return Path{}, false
}

// tokensWithinShare reports whether the caller may turn the table of accounts into changed, in which it has the account a.
func (m *Machine) tokensWithinShare(changed *Accounts, a *Account) bool {
	if m.rules < Version9Rules || m.caller.Super() || changed.byToken.Len() <= m.accounts.byToken.Len() {
		return true
	}
	used, pool := changed.byToken.Len(), sharedPool{size: tokenPool, factor: 1, modest: modestTokens}
	return leavesSuperuserPart(used, MaxTokens) && pool.admits(int64(len(a.Tokens)), int64(used))
}

// clientKey identifies the client to which a share of a cluster-wide table is charged. It is an odd hash of a verified
// user name, or of the address of a client that has none. Clients of which neither is known share one key.
type clientKey uint64

// noClient is the key of everything that was stored before Version9Rules.
const noClient clientKey = 0

func userKey(name string) clientKey { return clientKey(xxhash.Sum64String(name)<<2 | 1) }

func addressKey(address string) clientKey { return clientKey(xxhash.Sum64String(address)<<2 | 3) }

// clientOf returns the client that sent a transaction. A member that has not caught up forwards transactions without an
// author, but adds the caller's identities if an ACL or a policy requires them.
func clientOf(txn *Txn, rules Rules) clientKey {
	switch author := txn.Author; {
	case rules < Version9Rules:
		return noClient
	case author.User() != "" && !author.Unverified():
		return userKey(author.User())
	case author != "":
		return addressKey(string(author[1 : 1+author.addressBytes()]))
	case txn.Who.User() != "":
		return userKey(txn.Who.User())
	}
	return addressKey("")
}

// Sessions and watches belong to no subtree, so no quota limits them, although they count towards the size of the state.
// A cluster that has a hard quota therefore shares them among its clients, from Version9Rules on. Without a hard quota, any
// client can fill the state with znodes, and a limit on its sessions would protect no one.
const (
	// sessionPoolDivisor is the ratio of the size limit to the bytes of sessions and watches that all clients share.
	sessionPoolDivisor = 4
	// sessionBytesFactor and sessionCountFactor are the factors of the sharedPools. One client alone may fill three
	// quarters of the bytes, and fifteen sixteenths of MaxSessions and MaxWatches.
	sessionBytesFactor = 3
	sessionCountFactor = 15
	// modestSessionBytes is what a client may hold however full the pools are. It is enough for 200 sessions.
	modestSessionBytes = 64 << 10
)

// holding measures sessions and their watches, including the spent ones.
type holding struct{ sessions, watches, bytes int64 }

func (h holding) plus(o holding) holding {
	return holding{h.sessions + o.sessions, h.watches + o.watches, h.bytes + o.bytes}
}

func (h holding) negated() holding { return holding{-h.sessions, -h.watches, -h.bytes} }

func (s *Session) holding() holding { return holding{sessions: 1, bytes: s.size()} }

func (w *Watch) holding() holding { return holding{watches: 1, bytes: w.size()} }

// client returns the client to which the session and its watches are charged.
func (s *Session) client() clientKey {
	if s.User.Name != "" {
		return userKey(s.User.Name)
	}
	return addressKey(s.Label.From)
}

// holdings holds the holding of each session and of each client. It is derived from the session table, which keeps it
// current, and is not part of the state. The methods of a nil *holdings do nothing.
type holdings struct {
	bySession map[Owner]sessionHolding
	byClient  map[clientKey]holding
}

type sessionHolding struct {
	client clientKey
	holding
}

// countHoldings returns the holdings of the table. They are first counted when they can matter, so that a cluster with
// few sessions and watches does no work for them.
func (s *Sessions) countHoldings() *holdings {
	if s.holdings != nil {
		return s.holdings
	}
	h := &holdings{bySession: make(map[Owner]sessionHolding, s.Len()), byClient: make(map[clientKey]holding)}
	for session := range s.All(0) {
		h.open(session)
	}
	treeOf(s.byOwner).Scan(func(w *Watch) bool { h.add(w.Owner, w.holding()); return true })
	treeOf(s.spent).Scan(func(w SpentWatch) bool { h.add(w.Owner, w.holding()); return true })
	s.holdings = h
	return h
}

func (h *holdings) open(s *Session) {
	if h != nil {
		h.bySession[s.Owner] = sessionHolding{client: s.client()}
		h.add(s.Owner, s.holding())
	}
}

// add adds to the holding of a live session and of its client.
func (h *holdings) add(o Owner, more holding) {
	if h == nil {
		return
	}
	session, live := h.bySession[o]
	if !live {
		return
	}
	h.bySession[o] = sessionHolding{session.client, session.plus(more)}
	h.byClient[session.client] = h.byClient[session.client].plus(more)
	if h.byClient[session.client] == (holding{}) {
		delete(h.byClient, session.client)
	}
}

// end removes a session together with its watches.
func (h *holdings) end(o Owner) {
	if h != nil {
		h.add(o, h.bySession[o].negated())
		delete(h.bySession, o)
	}
}

// update moves a session and its watches to another client if its user has changed.
func (h *holdings) update(old, s *Session) {
	if h == nil || old.User == s.User {
		return
	}
	watches := h.bySession[s.Owner].plus(old.holding().negated())
	h.end(s.Owner)
	h.open(s)
	h.add(s.Owner, watches)
}

// sessionsWithinShare reports whether the client of s may hold one more session or watch.
func (m *Machine) sessionsWithinShare(s *Session, more holding) bool {
	if m.rules < Version9Rules || m.quotas.hard == 0 {
		return true
	}
	used := holding{int64(m.sessions.Len()), int64(m.sessions.numCounted()), m.sessions.size}.plus(more)
	if m.admitsHolding(used, used, more) { // No client holds more than all of them together.
		return true
	}
	return m.admitsHolding(m.sessions.countHoldings().byClient[s.client()].plus(more), used, more)
}

// admitsHolding reports whether a client may have the holding held, which includes more, when all clients together have
// used.
func (m *Machine) admitsHolding(held, used, more holding) bool {
	sessions := sharedPool{size: MaxSessions, factor: sessionCountFactor}
	watches := sharedPool{size: MaxWatches, factor: sessionCountFactor}
	bytes := sharedPool{size: m.settings.QuotaBytes / sessionPoolDivisor, factor: sessionBytesFactor}
	switch {
	case held.bytes <= modestSessionBytes:
		return true
	case more.sessions > 0 && !sessions.admits(held.sessions, used.sessions):
		return false
	case more.watches > 0 && !watches.admits(held.watches, used.watches):
		return false
	}
	return m.settings.QuotaBytes == 0 || bytes.admits(held.bytes, used.bytes)
}

// loginWithinShare reports whether the transaction's session may get the user of l.
//
// A ZooKeeper session is opened before its login, so this is where its user's share is checked. A session that has
// ephemeral znodes and no user yet is exempt, so that no client loses a lock because it logs in after an upgrade or an
// import. A session with a certificate is not, because each login would free the certificate's share for another one.
func (m *Machine) loginWithinShare(l Login) bool {
	if !l.User.Replaces(m.session.User) || (m.session.User.Name == "" && m.usageOf(m.session.Owner).ephemerals > 0) {
		return true
	}
	s := *m.session
	s.User = l.User
	return m.sessionsWithinShare(&s, s.holding())
}

package znode

// Sessions and watches belong to no subtree, so no quota limits them, although they count towards the size of the state.
// A cluster that has a hard quota therefore shares them among its clients, from EighthRules on. Without a hard quota, any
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
	if m.rules < EighthRules || m.quotas.hard == 0 {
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

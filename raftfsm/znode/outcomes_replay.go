package znode

// evictionsPerOutcome limits how many expired outcomes are processed each time a new one is stored. It is greater than
// one so that a backlog shrinks, and small enough to keep each transaction cheap.
const evictionsPerOutcome = 16

// lookupOutcome returns the outcome stored under key. An expired outcome counts as absent even if it has not been
// evicted yet; otherwise the result would depend on unrelated writes.
func (m *Machine) lookupOutcome(key [16]byte) (o outcome, ok bool) {
	if o, ok = m.outcomes.find(key); ok && o.due < m.now && !m.ownerAlive(o.owner) {
		ok = false
	}
	return o, ok
}

// ownerAlive reports whether o names a live session.
func (m *Machine) ownerAlive(o Owner) bool { return o != 0 && m.sessions.Get(o) != nil }

// storeOutcome stores the result of txn and evicts expired or excess outcomes.
func (m *Machine) storeOutcome(txn *Txn, r *Result) {
	one := outcome{key: txn.Once.Key, fingerprint: txn.Once.Print, zxid: r.Zxid, due: m.now + OutcomeTime}
	if m.session != nil {
		one.owner = m.session.Owner
	} else if s := r.Ops[0].Session; s != nil && txn.Ops[0].Kind == OpenSession {
		one.owner = s.Owner
	}
	m.body = appendOutcome(m.body[:0], txn, r)
	one.body = m.body
	m.outcomes.store(m.clientOf(txn), one)
	if cap(m.body) > chunkBytes {
		m.body = nil
	}
	for range evictionsPerOutcome {
		if !m.evictExpiredOutcome() {
			break
		}
	}
	m.outcomes.trim(m.retention.outcomes, m.retention.outcomeBytes)
	m.dirty = true
}

// evictExpiredOutcome removes the oldest outcome if it has expired, and reports whether it had. If the outcome's
// session is still alive, the outcome is appended again with a new expiry.
func (m *Machine) evictExpiredOutcome() bool {
	t := m.outcomes
	if t.count == 0 {
		return false
	}
	q := t.byExpiry.first()
	o := q.at(q.head())
	if o.due >= m.now {
		return false
	}
	if m.ownerAlive(o.owner) && t.byKey[o.key] == q.head() {
		o.due = m.now + OutcomeTime
		t.store(q.client, o)
	}
	t.dropOldest(q)
	return true
}

// replay returns the result of a retried transaction from its stored outcome.
func (m *Machine) replay(txn *Txn, o outcome) *Result {
	r := newResult(len(txn.Ops))
	r.Zxid, r.Replayed = o.zxid, true
	c := checkedReader{b: o.body}
	if o.fingerprint != txn.Once.Print || !c.outcome(r, o.zxid, len(txn.Ops)) {
		r.Ops = append(r.Ops[:0], refused(IdempotencyMismatch, txn.Ops[0].Path, nil))
		r.refuse(len(txn.Ops))
		r.Zxid, r.Replayed = m.zxid, false
		return r
	}
	// The outcome has an owner if the transaction's session was alive at the time.
	r.SessionOver = r.Code == SessionExpired && txn.Session != nil && o.owner == 0
	for i := range r.Ops { // Fill in the paths that the outcome omits.
		op := &r.Ops[i]
		if op.kept != nil && op.kept.path == (Path{}) {
			op.kept.path = Path{txn.Ops[i].Path.String() + op.kept.number}
		}
		if i == r.Failed && op.Path == (Path{}) || op.Loaded == LoadedNot {
			op.Path = txn.Ops[i].Path
		}
	}
	if i, denied := m.firstUnreadableOp(txn); i >= 0 {
		r.Ops = append(make([]OpResult, i), denied)
		r.refuse(len(txn.Ops))
		r.Zxid, r.Replayed = m.zxid, false
		return r
	}
	r.Gone = r.Code == OK && o.owner != 0 && !m.ownerAlive(o.owner) && endedWithSession(txn, r, o.owner)
	return r
}

// endedWithSession reports whether the transaction had effects and all of them ended with the session: it opened the
// session or wrote the session's ephemeral znodes. Parents that were created for those znodes are ignored, because the
// client cares about the znodes that it asked for.
func endedWithSession(txn *Txn, r *Result, owner Owner) bool {
	held := false
	for i := range txn.Ops {
		op := &r.Ops[i]
		own := op.Found() && op.Stat().EphemeralOwner == owner.String()
		switch kind := txn.Ops[i].Kind; {
		case kind == OpenSession, own && (kind == Create || kind == Put || kind == Set || kind == SetACL):
			held = true
		case kind == Check, kind == CheckSession, txn.Ops[i].Reads(), own && kind == Delete:
		default:
			return false
		}
	}
	return held
}

package znode

import "fmt"

// importedName is the name of every imported session. The ZooKeeper port gives its own sessions the same name.
const importedName = "zookeeper"

// spareImportZxids is how far an import continues above the zxid of its files. It covers 16 elections, which clients may
// have seen while the ensemble was being stopped.
const spareImportZxids = 17 << 32

// Importable returns an error that wraps ErrNotRestorable unless s can be passed to Import.
func (s *State) Importable() error {
	t := s.Sessions.imported
	fresh := t != nil && t.first == 1 && s.Sessions.Len() == len(t.ids) && s.Zxid <= MaxLiftedZxid
	for session := range s.Sessions.All(0) {
		fresh = fresh && s.Sessions.Imported(session.Owner)
	}
	if !fresh {
		return fmt.Errorf("%w: it was not converted from the files of ZooKeeper", ErrNotRestorable)
	}
	return nil
}

// Import replaces the machine's tree and sessions with those of a ZooKeeper server in one transaction, and returns the
// sessions that this ended and opened. s must be Importable, and EighthRules must be in force.
//
// It differs from Restore in that the sessions of s stay alive and every znode keeps its stat. The quotas of s are added
// to the machine's, whose policies and accounts stay.
func (m *Machine) Import(s *State) (ended, opened []*Session) {
	source := s.Sessions.imported
	first := Owner(max(m.zxid, s.Zxid+spareImportZxids, ClockZxid(m.now)) + 1)
	z := Zxid(first) + Zxid(len(source.ids))
	tree := s.Tree.withoutTrails()
	ended = m.replaceTree(tree, z, m.now)
	m.sessions.setImported(newImportedSessions(source.sourceZxid, first, source.ids))
	for from := range s.Sessions.All(0) {
		o := first + from.Owner - source.first
		session := &Session{Key: importedKey(o), Owner: o, Timeout: from.Timeout, Opened: m.now, Used: z, Label: Label{Name: importedName}}
		m.sessions.open(session)
		opened = append(opened, session)
		for p := range s.Sessions.Ephemerals(from.Owner) {
			tree.set(tree.Get(p).withOwner(o))
			m.addEphemeral(o, p)
		}
	}
	quotas := s.Quotas.copy()
	for q := range m.quotas.All() {
		if _, replaced := quotas.Get(q.Path); !replaced && quotas.Len() < MaxQuotas {
			quotas.set(q)
		}
	}
	m.quotas = quotas.recounted(tree, m.rules)
	m.overage = m.bytesOverQuota()
	return ended, opened
}

// withOwner returns a copy of the ephemeral znode n that belongs to o.
func (n *Znode) withOwner(o Owner) *Znode {
	c, extra := *n, *n.extra
	extra.owner = o
	c.extra = &extra
	return &c
}

// forgetImport makes the backup s storable in formats that have no imported sessions. Those formats require an ephemeral
// znode to be newer than its session. Restore drops such znodes, so their zxids can be changed.
func (s *State) forgetImport() {
	if s.Sessions.imported == nil {
		return
	}
	tree, sessions := s.Tree.Copy(), s.Sessions.Copy()
	treeOf(s.Sessions.ephemerals).Scan(func(e ephemeral) bool {
		if sessions.Imported(e.owner) {
			n := tree.Get(e.path).withOwner(e.owner)
			n.czxid, n.mzxid, n.extra.pzxid = s.Zxid, s.Zxid, s.Zxid
			tree.set(n)
		}
		return true
	})
	sessions.sum -= sessions.imported.sum
	sessions.imported = nil
	s.Tree, s.Sessions = tree, sessions
}

package znode

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"holt/raftfsm/acl"
)

// importedName is the name of every imported session. The ZooKeeper port gives its own sessions the same name.
const importedName = "zookeeper"

// UsesZooKeeper reports whether the session belongs to one of ZooKeeper's clients. It goes by the session's name, and by its
// takeovers, which only that protocol has.
func (s *Session) UsesZooKeeper() bool { return s.Label.Name == importedName || s.takeovers > 0 }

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
// sessions that this ended and opened. s must be Importable, and Version9Rules must be in force.
//
// It differs from Restore in that the sessions of s stay alive and every znode keeps its stat. The quotas of s are added
// to the machine's, whose policies and accounts stay.
func (m *Machine) Import(s *State) (ended, opened []*Session) {
	source := s.Sessions.imported
	first := Owner(max(m.zxid, s.Zxid+spareImportZxids, ClockZxid(m.now)) + 1)
	z := Zxid(first) + Zxid(len(source.ids))
	tree := s.Tree.withoutTrails()
	ended = m.replaceTree(tree, z, m.now, nil)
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

// ImportedZnode is a znode of a ZooKeeper server.
type ImportedZnode struct {
	Path Path
	Data []byte // nil means null
	ACL  acl.List
	Preserved
	Czxid, Mzxid, Pzxid Zxid
	Created, Children   uint64 // children ever created, and current children
	Session             uint64 // ZooKeeper's ID of the session of an ephemeral znode
	Container           bool
	TTL                 int64 // milliseconds
}

// ImportBuilder builds the state that Machine.Import takes.
type ImportBuilder struct {
	state *State
	now   int64
	text  []byte // reusable buffer
}

// NewImportBuilder begins the state of a ZooKeeper server at a zxid. timeouts holds the timeout of each session in
// milliseconds, by ID. Containers that have lost their children count as emptied at the time now.
func NewImportBuilder(zxid Zxid, timeouts map[uint64]int64, now int64) (*ImportBuilder, error) {
	switch {
	case zxid > MaxLiftedZxid:
		return nil, fmt.Errorf("the zxid %#x exceeds the limit of %#x", uint64(zxid), uint64(MaxLiftedZxid))
	case len(timeouts) > MaxSessions:
		return nil, fmt.Errorf("there are %d sessions; the limit is %d", len(timeouts), MaxSessions)
	}
	ids := slices.Sorted(maps.Keys(timeouts))
	s := &State{Zxid: max(zxid, Zxid(len(ids))+1), Rules: Version9Rules, Tree: emptyTree(), Sessions: newSessions()}
	s.Events.resetTo(s.Zxid)
	s.Sessions.setImported(newImportedSessions(zxid, 1, ids))
	for i, id := range ids {
		o := Owner(i + 1)
		timeout := min(max(timeouts[id], MinSessionTimeout), MaxSessionTimeout)
		s.Sessions.open(&Session{Key: importedKey(o), Owner: o, Timeout: timeout, Used: Zxid(o)})
	}
	return &ImportBuilder{state: s, now: now}, nil
}

// Add adds a znode. The znodes must be added in the order of Tree.All, and their child counts must be correct; otherwise
// DecodeState rejects the result.
func (b *ImportBuilder) Add(z *ImportedZnode) error {
	path := z.Path.String()
	b.text = append(append(b.text[:0], path...), z.Data...)
	n := Znode{
		text: unsafe.String(&b.text[0], len(b.text)), borrowed: true, null: z.Data == nil, acl: z.ACL,
		pathLen: uint16(len(path)), nameAt: uint16(strings.LastIndexByte(path, '/') + 1),
		czxid: z.Czxid, mzxid: z.Mzxid, ctime: z.Ctime, mtime: z.Mtime, version: z.Version,
	}
	extra := znodeExtra{pzxid: z.Pzxid, created: z.Created, children: z.Children, aversion: z.Aversion, ttl: z.TTL}
	if z.Session != 0 {
		if extra.owner = b.state.Sessions.ImportedOwner(z.Session); extra.owner == 0 {
			return fmt.Errorf("znode %q belongs to the unknown session %#x", path, z.Session)
		}
		b.state.Sessions.addEphemeral(extra.owner, z.Path)
	}
	if z.Container {
		extra.ttl = isContainer
		if z.Created > 0 {
			extra.noteIfEmptied(b.now)
		}
	}
	if extra != (znodeExtra{pzxid: z.Czxid}) {
		n.extra = new(extra)
	}
	if n.version == 0 && (n.mzxid != n.czxid || n.mtime != n.ctime) {
		return fmt.Errorf("znode %q was modified but has version 0", path)
	}
	if reason := checkStat(&n, n.flags(), b.state.Zxid); reason != "" {
		return fmt.Errorf("znode %q %s", path, reason)
	}
	b.state.Tree.load(&n)
	return nil
}

// SetQuota adds a quota. All znodes must have been added.
func (b *ImportBuilder) SetQuota(p Path, limits QuotaLimits) error {
	if b.state.Quotas.Len() >= MaxQuotas {
		return fmt.Errorf("there are more than %d quotas", MaxQuotas)
	}
	if err := limits.Validate(); err != nil {
		return err
	}
	b.state.Quotas.set(Quota{Path: p, QuotaLimits: limits, Used: b.state.Tree.usage(p, b.state.Rules)})
	return nil
}

// State returns the result. The builder must not be used afterwards.
func (b *ImportBuilder) State() *State { return b.state }

// importedSessions records the sessions that an exact import took over from ZooKeeper. It is immutable, and lasts until
// the next restore or import, so that the ID of an ended session is still recognized.
//
// ZooKeeper's session IDs use all 64 bits, whereas an Owner is a zxid. The import therefore reserves one zxid for each
// session, and only the ZooKeeper port translates between the two.
type importedSessions struct {
	sourceZxid Zxid     // the last zxid of the imported files
	first      Owner    // the owner of ids[0]; the others follow without gaps
	ids        []uint64 // ascending
	sum        uint64   // contribution to the digest
}

// sectionImported is the tag of importedSection, and the prefix of the hash of importedSessions.
const sectionImported = 24

func newImportedSessions(sourceZxid Zxid, first Owner, ids []uint64) *importedSessions {
	t := &importedSessions{sourceZxid: sourceZxid, first: first, ids: ids}
	t.sum = t.hash()
	return t
}

// hash is 0 if t is nil.
func (t *importedSessions) hash() uint64 {
	if t == nil {
		return 0
	}
	return xxhash.Sum64(t.append([]byte{sectionImported}))
}

func (t *importedSessions) append(b []byte) []byte {
	return appendNums(appendNums(b, uint64(t.sourceZxid), uint64(t.first), uint64(len(t.ids))), t.ids...)
}

// setImported records the import in a table that has none.
func (s *Sessions) setImported(t *importedSessions) {
	s.imported = t
	s.sum += t.sum
}

// Imported reports whether o is the public name of an imported session, which may have ended.
func (s *Sessions) Imported(o Owner) bool {
	t := s.imported
	return t != nil && o >= t.first && o-t.first < Owner(len(t.ids))
}

// ZooKeeperID returns the ID by which ZooKeeper's clients know the session o. It is 0 for the zero Owner.
func (s *Sessions) ZooKeeperID(o Owner) uint64 {
	if s.Imported(o) {
		return s.imported.ids[o-s.imported.first]
	}
	return uint64(o)
}

// ImportedOwner returns the public name of the imported session with the given ZooKeeper ID, which may have ended. It
// returns 0 if no such session was imported.
func (s *Sessions) ImportedOwner(id uint64) Owner {
	if s.imported == nil {
		return 0
	}
	i, found := slices.BinarySearch(s.imported.ids, id)
	if !found {
		return 0
	}
	return s.imported.first + Owner(i)
}

// ImportGap returns the zxids that the last exact import skipped: the imported files end at after, and the cluster
// continued at before. ok is false if the tree does not come from an exact import.
func (s *Sessions) ImportGap() (after, before Zxid, ok bool) {
	if s.imported == nil {
		return 0, 0, false
	}
	return s.imported.sourceZxid, Zxid(s.imported.first), true
}

// unusedOwner returns the first zxid from z on that is not the ID of an imported session. ZooKeeper's IDs can be as small
// as a zxid if the server's own ID is 0.
func (s *Sessions) unusedOwner(z Zxid) Zxid {
	for s.ImportedOwner(uint64(z)) != 0 { // Each iteration passes one of the finitely many IDs.
		z++
	}
	return z
}

// importedKey returns the key of an imported session. The hashed text is longer than a session ID, so no ID has this key,
// and the session cannot be used over HTTP.
func importedKey(o Owner) SessionKey {
	return sha256.Sum256(binary.BigEndian.AppendUint64([]byte("imported from ZooKeeper"), uint64(o)))
}

// importedSection stores the importedSessions.
var importedSection = optionalSection{
	tag:     sectionImported,
	present: func(s *State) bool { return s.Sessions.imported != nil },
	encode:  func(e *encoder, s *State) { e.write(s.Sessions.imported.append(nil)) },
	decode: func(d *decoder, s *State) error {
		source, first := Zxid(d.count(uint64(s.Zxid))), Owner(d.count(math.MaxInt64))
		var ids []uint64
		last := uint64(0)
		for range d.count(MaxSessions) {
			id := d.num()
			if d.bad != nil {
				return d.bad
			}
			if id <= last {
				return corrupt("the imported session %#x is out of order", id)
			}
			ids, last = append(ids, id), id
		}
		if d.bad != nil {
			return d.bad
		}
		if d.version < formatDigest || first == 0 || Zxid(first)+Zxid(len(ids)) > s.Zxid {
			return corrupt("the record of the imported sessions is invalid")
		}
		s.Sessions.setImported(newImportedSessions(source, first, ids))
		return nil
	},
}

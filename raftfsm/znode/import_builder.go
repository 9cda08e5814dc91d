package znode

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unsafe"

	"holt/raftfsm/acl"
)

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
	s := &State{Zxid: max(zxid, Zxid(len(ids))+1), Rules: EighthRules, Tree: emptyTree(), Sessions: newSessions()}
	s.History.resetTo(s.Zxid)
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
		if extra.ttl = isContainer; z.Created > 0 {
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

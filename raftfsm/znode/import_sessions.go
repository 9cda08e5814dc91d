package znode

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
)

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

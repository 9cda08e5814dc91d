package lockqueue

import (
	"fmt"
	"strings"
)

// Role is the part that an ephemeral znode plays in a lock recipe, as far as its name shows.
type Role uint8

// The roles, with examples of their names. The parts in capitals vary.
const (
	// NoRole is the role of every name that no known recipe creates, such as that of a registered service.
	NoRole Role = iota
	// Contender requests a lock: sSESSION-lock-N (holt), _c_ID-lock-N (Curator and go-zookeeper), ID__lock__N (kazoo).
	// The elections of holt and kazoo and Curator's LeaderSelector are such locks.
	Contender
	// Reader requests a read-write lock for reading: _c_ID-__READ__N (Curator), ID__rlock__N (kazoo).
	Reader
	// Writer requests Curator's read-write lock for writing: _c_ID-__WRIT__N.
	Writer
	// Candidate takes part in an election: _c_ID-latch-N (Curator's LeaderLatch), ID-n_N (ZooKeeper's own recipe).
	Candidate
	// CuratorLease is a lease of Curator's semaphore: _c_ID-lease-N.
	CuratorLease
	// KazooLease has the name of a lease of kazoo's semaphore, which is 32 hexadecimal digits. Other recipes use such names too.
	KazooLease
)

// marks lists the texts that the recipes put before the sequence number.
var marks = []struct {
	text string
	role Role
}{
	{"lock-", Contender}, {"__lock__", Contender}, {"__READ__", Reader}, {"__rlock__", Reader}, {"__WRIT__", Writer},
	{"latch-", Candidate}, {"n_", Candidate}, {"candidate-", Candidate}, {"lease-", CuratorLease},
}

// RoleOf returns the role of an ephemeral znode, given its name and the public name of the session that owns it.
func RoleOf(name, session string) Role {
	const kazooLeaseLength = 32
	if len(name) == kazooLeaseLength && strings.Trim(name, digits+"abcdef") == "" {
		return KazooLease
	}
	before := strings.TrimRight(name, digits)
	if len(name)-len(before) < numberDigits {
		return NoRole
	}
	// holt's own entries may have any mark, but they always name their session.
	_, afterHolder, hasHolder := strings.Cut(before, holderEnd)
	if !hasHolder {
		afterHolder = before
	}
	if mark, ok := strings.CutPrefix(afterHolder, session); ok && mark != "" && !strings.ContainsAny(mark[:1], digits) {
		return Contender
	}
	for _, mark := range marks {
		rest, ok := strings.CutSuffix(before, mark.text)
		if ok && (mark.text[0] == '_' || !endsWithLetter(rest)) { // "block-" is not a lock
			return mark.role
		}
	}
	return NoRole
}

// IsLockEntry reports whether an ephemeral znode certainly belongs to a lock or to Curator's election. Registries also use the names
// of the other roles. It calls session.String only for a numbered name.
func IsLockEntry[S fmt.Stringer](name string, session S) bool {
	before := strings.TrimRight(name, digits)
	if len(name)-len(before) < numberDigits {
		return false
	}
	role := RoleOf(name, session.String())
	return role == Contender || role == Reader || role == Writer || role == Candidate && strings.HasSuffix(before, "-latch-")
}

func endsWithLetter(s string) bool {
	if s == "" {
		return false
	}
	c := s[len(s)-1]
	return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
}

// Grants decides which entries hold a lock in the eyes of their own clients, while the queue is scanned from its start.
// It differs from Queue only for a Reader. holt waits for a Reader as for an exclusive entry, but the Reader's own
// library proceeds if only readers are ahead of it.
type Grants struct {
	admitted admission
	blocked  bool // whether an exclusive or a waiting entry has been seen
}

// Next reports whether the next entry of the queue holds the lock.
func (g *Grants) Next(k Kind, role Role) bool {
	holds := g.admitted.next(k)
	if role == Reader {
		return !g.blocked
	}
	if !holds || !k.Shared {
		g.blocked = true
	}
	return holds
}

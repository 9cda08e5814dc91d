package migrate

import "holt/raftfsm/znode"

// kind is the lifetime of a znode.
type kind uint8

const (
	persistent kind = iota
	ephemeral
	container
	ttl
)

func (k kind) String() string {
	return [...]string{"persistent", "ephemeral", "container", "persistent_with_ttl"}[k]
}

// Special values of the ephemeral owner, from ZooKeeper's EphemeralType. The bytes ff 00 00 followed by five more bytes
// encode a TTL. The highest bit alone marks a container. In ZooKeeper 3.5.3, the highest bit with other bits set
// encodes a TTL.
const (
	containerOwner = uint64(1) << 63
	ttlOwner       = uint64(0xff) << 56
	ttlMask        = uint64(1)<<40 - 1
)

// kindOf derives a znode's kind and its TTL in milliseconds from its ephemeral owner. A session ID from a server
// numbered 128 or higher can look like a TTL, so known reports which IDs are known to be sessions.
func kindOf(owner int64, known func(int64) bool) (kind, int64) {
	o := uint64(owner)
	switch {
	case o == 0:
		return persistent, 0
	case o == containerOwner:
		return container, 0
	case known(owner):
		return ephemeral, 0
	case o&^ttlMask == ttlOwner && o != ttlOwner:
		return ttl, int64(o & ttlMask)
	case o&^containerOwner <= znode.MaxTTL && o&containerOwner != 0:
		return ttl, int64(o &^ containerOwner)
	}
	return ephemeral, 0
}

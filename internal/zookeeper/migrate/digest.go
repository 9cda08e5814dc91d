package migrate

import (
	"bytes"
	"hash/crc32"
	"unicode"

	"holt/internal/zookeeper/jute"
)

// digestVersion is the version of the digest that ZooKeeper 3.6 to 3.9 compute.
const digestVersion = 2

// loggedDigest is the digest of the whole tree after a transaction. Its version is 0 if the server logged none.
type loggedDigest struct {
	version int32
	sum     uint64
}

// contradictsDigest reports whether the tree differs from the one that the server had after its last transaction. It is
// false if that cannot be determined.
//
// The server hashes paths in the default character set of its JVM. Before Java 18, that is ASCII if the locale is not set.
func (t *tree) contradictsDigest() bool {
	inUTF8 := func(path []byte) []byte { return path }
	return t.digest.version == digestVersion && t.contradictsDigestIn(inUTF8) && t.contradictsDigestIn(inASCII)
}

// inASCII encodes a path as Java's character set US-ASCII does.
func inASCII(path []byte) []byte {
	return bytes.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return '?'
		}
		return r
	}, path)
}

// contradictsDigestIn is contradictsDigest for one character set.
func (t *tree) contradictsDigestIn(encode func(path []byte) []byte) bool {
	var sum uint64
	var buf []byte
	complete := true
	var add func(path []byte, n *node)
	add = func(path []byte, n *node) {
		complete = complete && n.size == int64(len(n.data))
		buf = n.appendStoredStat(append(append(buf[:0], encode(path)...), n.data...))
		sum += uint64(crc32.ChecksumIEEE(buf))
		if string(path) == systemPath { // The digest leaves out its descendants.
			return
		}
		for name, child := range n.children {
			add(append(append(path, '/'), name...), child)
		}
	}
	add(make([]byte, 0, 1024), t.root)
	return complete && sum != t.digest.sum
}

// appendStoredStat appends the fields of the stat in the order in which the digest covers them.
func (n *node) appendStoredStat(b []byte) []byte {
	for _, v := range [...]int64{n.czxid, n.mzxid, n.pzxid, n.ctime, n.mtime} {
		b = jute.AppendLong(b, v)
	}
	for _, v := range [...]int32{n.version, n.created, n.aversion} {
		b = jute.AppendInt(b, v)
	}
	return jute.AppendLong(b, n.owner)
}

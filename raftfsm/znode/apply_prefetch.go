package znode

import (
	"bytes"
	"runtime"
)

const (
	// prefetchOps is the number of ops whose memory is fetched together.
	prefetchOps = 32
	// minPrefetchZnodes is the size from which a tree and its history no longer fit in the processor's cache.
	minPrefetchZnodes = 5000

	cacheLineBytes = 64
)

// prefetch reads the memory that the first few of ops need if they overwrite znodes. It changes no result.
//
// An overwrite in a large tree spends much of its time on a chain of cache misses: the leaf, the znode, its data and its
// previous versions. The processor can wait for many misses at once if they are close together and independent, so each loop
// here follows one link of all the chains.
func (t *Tree) prefetch(ops []Op) {
	if len(ops) < 2 || t.Len() < minPrefetchZnodes {
		return
	}
	type chain struct {
		leaf  *btreeLeaf
		tag   byte
		znode *Znode
	}
	chains := make([]chain, 0, prefetchOps)
	for i := range min(len(ops), prefetchOps) {
		if op := &ops[i]; op.Kind == Set || op.Kind == Put {
			key := keyOf(op.Path)
			chains = append(chains, chain{leaf: t.znodes.leafFor(key), tag: key.tag()})
		}
	}
	var sum int
	for _, c := range chains {
		sum += c.leaf.count + touch(c.leaf.tags[:])
	}
	found := chains[:0]
	for _, c := range chains {
		if i := bytes.IndexByte(c.leaf.tags[:c.leaf.count], c.tag); i >= 0 && c.leaf.offsets[i] == isLoose {
			found = append(found, chain{znode: c.leaf.loose(i)})
		}
	}
	for _, c := range found {
		sum += len(c.znode.text) + c.znode.trail().earlier.count
	}
	for _, c := range found {
		sum += touch(c.znode.text) + touch(c.znode.trail().earlier.tail)
	}
	runtime.KeepAlive(sum) // Otherwise the compiler would omit the reads.
}

// touch reads the first cache lines of b.
func touch[Bytes string | []byte](b Bytes) (sum int) {
	for i := 0; i < min(len(b), maxInlineText); i += cacheLineBytes {
		sum += int(b[i])
	}
	return sum
}

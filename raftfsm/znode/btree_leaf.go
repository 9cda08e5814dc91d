package znode

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math"
	"slices"
	"strings"
	"unsafe"

	"holt/raftfsm/acl"
)

const (
	// maxLeafZnodes is the number of znodes at which a leaf is split. A leaf then nearly fills a size class of the allocator.
	maxLeafZnodes = 62
	// maxPackedText is the length of the longest path and data that are packed. A revision copies any text of this length,
	// so it never keeps the records of a leaf in memory.
	maxPackedText = maxInlineText
	// packedHeadBytes is the size of a packed znode without its text. See btreeLeaf.appendRecord.
	packedHeadBytes = 5*8 + 2 + 3*2
)

// btreeLeaf holds consecutive znodes of a znodeBTree. Each is either loose, which means that it is an object of its own, or
// packed into a record.
//
// A garbage collection takes time for each object, so it marks a packed tree several times as fast. A write always stores
// a loose znode, and the leaf is packed again once a third of it has changed. That bounds both the copying for each write
// and the memory that obsolete records use. Whether a znode is packed affects no result, and may differ between members.
type btreeLeaf struct {
	nodeHeader
	changes int        // an estimate of the znodes that packing would add to the records or drop from them
	records []byte     // append-only, and shared with copies of the leaf
	acls    []acl.List // the distinct ACLs of the records, except the open one; likewise append-only

	// offsets holds the offset of each znode's record, or isLoose.
	offsets [maxLeafZnodes]uint16
	// tags holds a one-byte hash of each znode's path, so that a lookup rarely reads any other znode. See find.
	tags [maxLeafZnodes]byte
	// pointers holds the *Znode of a loose znode, and the *znodeExtra of a packed one.
	pointers [maxLeafZnodes]unsafe.Pointer
}

// isLoose is the offset of a znode that has no record.
const isLoose = math.MaxUint16

// isPackable reports whether n is small and has no fields outside the Znode that are its own.
func (n *Znode) isPackable() bool {
	return len(n.text) <= maxPackedText && n.isPlain() && n.trail().cost() == 0
}

// ownText gives n a copy of its text if that is borrowed. No other goroutine can have seen such a znode.
func (n *Znode) ownText() *Znode {
	if n.borrowed {
		n.text, n.borrowed = strings.Clone(n.text), false
	}
	return n
}

// appendRecord packs n as znode i. l.records must not outgrow the range of the offsets.
func (l *btreeLeaf) appendRecord(i int, n *Znode) {
	var head [packedHeadBytes]byte
	le := binary.LittleEndian
	le.PutUint64(head[0:], uint64(n.czxid))
	le.PutUint64(head[8:], uint64(n.mzxid))
	le.PutUint64(head[16:], uint64(n.ctime))
	le.PutUint64(head[24:], uint64(n.mtime))
	le.PutUint64(head[32:], uint64(n.version))
	if n.null {
		head[40] = 1
	}
	head[40] |= byte(n.valueType) << 1
	if !n.acl.IsOpen() {
		if !slices.Contains(l.acls, n.acl) {
			l.acls = append(l.acls, n.acl)
		}
		head[41] = byte(1 + slices.Index(l.acls, n.acl))
	}
	le.PutUint16(head[42:], uint16(len(n.text))) // The fields that a search reads are next to the path.
	le.PutUint16(head[44:], n.pathLen)
	le.PutUint16(head[46:], n.nameAt)
	l.offsets[i], l.pointers[i] = uint16(len(l.records)), unsafe.Pointer(n.extra)
	l.records = append(append(l.records, head[:]...), n.text...)
}

// loose returns znode i, or nil if it is packed.
func (l *btreeLeaf) loose(i int) *Znode {
	if l.offsets[i] != isLoose {
		return nil
	}
	return (*Znode)(l.pointers[i])
}

func (l *btreeLeaf) setLoose(i int, n *Znode) {
	l.offsets[i], l.pointers[i] = isLoose, unsafe.Pointer(n.ownText())
}

// at returns znode i. A packed znode is decoded into scratch, or into a new Znode if scratch is nil.
func (l *btreeLeaf) at(i int, scratch *Znode) *Znode {
	if n := l.loose(i); n != nil {
		return n
	}
	if scratch == nil {
		scratch = new(Znode)
	}
	r, le := l.records[l.offsets[i]:], binary.LittleEndian
	*scratch = Znode{
		text: unsafe.String(&r[packedHeadBytes], le.Uint16(r[42:])), extra: (*znodeExtra)(l.pointers[i]),
		czxid: Zxid(le.Uint64(r[0:])), mzxid: Zxid(le.Uint64(r[8:])),
		ctime: int64(le.Uint64(r[16:])), mtime: int64(le.Uint64(r[24:])), version: int64(le.Uint64(r[32:])),
		pathLen: le.Uint16(r[44:]), nameAt: le.Uint16(r[46:]), null: r[40]&1 != 0, valueType: Type(r[40] >> 1), borrowed: true,
	}
	if r[41] != 0 {
		scratch.acl = l.acls[r[41]-1]
	}
	return scratch
}

// key returns the key of znode i.
func (l *btreeLeaf) key(i int) sortKey {
	if n := l.loose(i); n != nil {
		return n.sortKey()
	}
	r, le := l.records[l.offsets[i]:], binary.LittleEndian
	return sortKey{unsafe.String(&r[packedHeadBytes], le.Uint16(r[44:])), int(le.Uint16(r[46:]))}
}

// search returns the index at which k is or belongs.
func (l *btreeLeaf) search(k sortKey) (i int, found bool) {
	for high := l.count; i < high; {
		middle := (i + high) / 2
		switch order := k.compare(l.key(middle)); {
		case order == 0:
			return middle, true
		case order < 0:
			high = middle
		default:
			i = middle + 1
		}
	}
	return i, false
}

// tagSeed differs between processes, so clients cannot choose paths whose tags collide.
var tagSeed = maphash.MakeSeed()

func (k sortKey) tag() byte { return byte(maphash.String(tagSeed, k.path)) }

// find returns the index of the znode with the key k. It is faster than search, which has a cache miss or two at each step.
func (l *btreeLeaf) find(k sortKey) (i int, found bool) {
	for tag := k.tag(); ; i++ {
		skipped := bytes.IndexByte(l.tags[i:l.count], tag)
		if skipped < 0 {
			return 0, false
		}
		if i += skipped; l.key(i).path == k.path {
			return i, true
		}
	}
}

// indexAfter returns the number of znodes whose keys are at most k.
func (l *btreeLeaf) indexAfter(k sortKey) int {
	i, found := l.search(k)
	if found {
		i++
	}
	return i
}

// replace makes n znode i.
func (l *btreeLeaf) replace(i int, n *Znode) {
	if old := l.loose(i); old == nil || n.isPackable() && !old.isPackable() {
		l.changes++
	}
	l.setLoose(i, n)
}

// insert adds n before znode i, and splits l if it is then full.
func (l *btreeLeaf) insert(i int, n *Znode) sibling {
	l.move(i+1, l, i)
	l.tags[i] = n.sortKey().tag()
	l.setLoose(i, n)
	if n.isPackable() {
		l.changes++
	}
	if l.count < maxLeafZnodes {
		return sibling{}
	}
	const half = maxLeafZnodes / 2
	if l.changes > 0 || len(l.records) > 0 {
		l.changes = half
	}
	l.records, l.acls = slices.Clip(l.records), slices.Clip(l.acls)
	right := &btreeLeaf{nodeHeader: l.nodeHeader, changes: l.changes, records: l.records, acls: l.acls}
	right.move(0, l, half)
	l.count = half
	clear(l.pointers[half:])
	return right.asSibling()
}

// remove deletes znode i.
func (l *btreeLeaf) remove(i int) {
	if l.loose(i) == nil {
		l.changes++
	}
	l.move(i, l, i+1)
	l.pointers[l.count] = nil
}

// move replaces the znodes of l from index to on with those of source from index from on. Both leaves must have the same
// records, unless source has none.
func (l *btreeLeaf) move(to int, source *btreeLeaf, from int) {
	end := source.count
	copy(l.pointers[to:], source.pointers[from:end])
	copy(l.offsets[to:], source.offsets[from:end])
	copy(l.tags[to:], source.tags[from:end])
	l.count = to + end - from
}

// absorb appends the znodes of right, which must fit without a split.
func (l *btreeLeaf) absorb(right *btreeLeaf) {
	if len(right.records) == 0 { // Loose znodes can move without being read.
		l.move(l.count, right, 0)
		l.changes += right.changes
		return
	}
	for i := range right.count {
		l.insert(l.count, right.at(i, nil))
	}
}

func (l *btreeLeaf) asSibling() sibling {
	k := l.key(0)
	return sibling{btreeNode{leaf: l}, sortKey{strings.Clone(k.path), k.nameAt}}
}

// load appends n to l or, if there is no space, to a new sibling. See znodeBTree.load.
func (l *btreeLeaf) load(n *Znode, packed bool) sibling {
	size := packedHeadBytes + len(n.text)
	if packed && len(l.records) == 0 {
		l.records = slices.Grow(l.records, size*(maxLeafZnodes-1-l.count))
	}
	if l.count == maxLeafZnodes-1 || packed && cap(l.records)-len(l.records) < size {
		if len(l.records) < cap(l.records)*3/4 {
			l.records = slices.Clone(l.records)
		}
		right := &btreeLeaf{generation: l.generation}
		right.load(n, packed)
		return right.asSibling()
	}
	l.tags[l.count] = n.sortKey().tag()
	l.count++
	if packed {
		l.appendRecord(l.count-1, n)
	} else {
		l.setLoose(l.count-1, n)
	}
	return sibling{}
}

func (l *btreeLeaf) needsPacking() bool { return l.changes > l.count/3 }

// pack replaces the records with new ones for all packable znodes, unless that would change nothing.
func (l *btreeLeaf) pack() {
	var scratch Znode
	size, gain := 0, false
	for i := range l.count {
		if n := l.at(i, &scratch); n.isPackable() {
			size += packedHeadBytes + len(n.text)
			gain = gain || n != &scratch
		}
	}
	l.changes = 0
	if !gain && size == len(l.records) {
		return
	}
	old := *l
	l.records, l.acls = make([]byte, 0, size), nil
	for i := range l.count {
		if n := old.at(i, &scratch); n.isPackable() {
			l.appendRecord(i, n)
		}
	}
}

// updateTrails implements Tree.updateTrails for one leaf. It calls stored with each new loose znode.
func (l *btreeLeaf) updateTrails(update, stored func(*Znode)) {
	n := new(Znode)
	for i := range l.count {
		*n = *l.at(i, n)
		before := n.extra
		update(n)
		switch {
		case n.extra == before:
		case l.loose(i) == nil && n.isPackable():
			l.pointers[i] = unsafe.Pointer(n.extra)
		default:
			l.replace(i, new(*n))
			stored(l.loose(i))
		}
	}
}

package guard

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
)

// The layout of the pages of a bbolt file, in native byte order. A page header holds the page's ID (8 bytes), its type (2),
// its number of elements (2) and the number of further pages that it spans (4). The elements follow, and then their keys and
// values without padding.
const (
	pageOffType     = 8
	pageOffCount    = 10
	pageOffOverflow = 12
	branchPage      = 1
	leafPage        = 2
	// A branch element holds the offset of its key (4 bytes), the key's length (4) and the child's page ID (8). A leaf element
	// holds flags (4), the offset of its key (4), the key's length (4) and the value's length (4).
	elementSize = 16
	bucketFlag  = 1
	// The value of a bucket starts with the ID of its root page (8 bytes) and a sequence number (8). If the ID is 0, the
	// only page of the bucket follows.
	bucketHeaderSize = 16
	// maxTreeDepth limits the recursion. A tree of this depth has room for more entries than a disk.
	maxTreeDepth = 32
)

// The buckets of raft-boltdb.
const (
	bucketStable = "conf"
	bucketLogs   = "logs"
)

// boltContents is what inspectBolt found in a file.
type boltContents struct {
	keys map[string]bool // the keys of the stable store; false if the value has no checksum yet
	gap  logGap
}

// logGap is the last range of indexes that is missing from the middle of a log. It is zero if there is none.
type logGap struct{ first, last uint64 }

// inspectBolt verifies the structure of the raft.db at path, and the values of its stable store. It returns a *StoreError if
// the file is damaged or locked. A missing or empty file has no contents.
//
// bbolt has no checksums outside its meta pages, and trusts every count and offset. Its own check accepts a page whose count
// hides its last keys, and other damage makes it crash or exhaust the memory. The layout is redundant enough to reveal such
// damage, even in a file that an older program wrote.
func inspectBolt(path string) (boltContents, error) {
	contents := boltContents{keys: make(map[string]bool)}
	size, err := fileSize(path)
	if err != nil || size == 0 {
		return contents, err
	}
	f, err := os.Open(path)
	if err != nil {
		return contents, err
	}
	defer f.Close()
	if !tryLock(f, syscall.LOCK_SH) {
		return contents, errLocked(path)
	}
	m, err := currentMeta(f)
	if err != nil {
		return contents, err
	}
	file, err := syscall.Mmap(int(f.Fd()), 0, int(m.highWater)*int(m.pageSize), syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return contents, fmt.Errorf("map %s into memory: %w", path, err)
	}
	w := &pageWalker{file: file, pageSize: uint64(m.pageSize), used: make([]bool, m.highWater), contents: &contents}
	if err = catchPanic(func() error { return w.walkFile(m.root) }); err != nil {
		err = refuse(ReasonDamaged, path, err, "the database is damaged")
	}
	return contents, errors.Join(err, syscall.Munmap(file))
}

// pageWalker visits the pages of a bbolt file that are in use.
type pageWalker struct {
	file      []byte
	pageSize  uint64
	used      []bool // by page ID
	contents  *boltContents
	buckets   []string
	lastIndex uint64
	lastChunk []byte // the key
}

// element is one key of a page.
type element struct {
	key, value []byte
	flags      uint32 // only in a leaf
	child      uint64 // only in a branch
}

func (w *pageWalker) walkFile(root uint64) error {
	if _, err := w.walkPage(root, 0, w.visitBucket); err != nil {
		return err
	}
	complete := slices.Equal(w.buckets, []string{bucketStable, bucketLogs}) ||
		slices.Equal(w.buckets, []string{bucketStable, bucketChunks, bucketLogs})
	if !complete && len(w.buckets) > 0 { // A new file has no buckets.
		return fmt.Errorf("it has the buckets %q", w.buckets)
	}
	return nil
}

func (w *pageWalker) visitBucket(e element) error {
	if e.flags != bucketFlag || len(e.value) < bucketHeaderSize {
		return fmt.Errorf("%.40q is not a bucket", e.key)
	}
	visit := w.visitValue
	switch string(e.key) {
	case bucketLogs:
		visit = w.visitEntry
	case bucketChunks:
		visit = w.visitChunk
	case bucketStable:
	default:
		return fmt.Errorf("unknown bucket %.40q", e.key)
	}
	w.buckets = append(w.buckets, string(e.key))
	if root := binary.NativeEndian.Uint64(e.value); root != 0 {
		first, err := w.walkPage(root, 0, visit)
		if err == nil && first == nil { // bbolt stores an empty bucket inline.
			return fmt.Errorf("page %d is empty", root)
		}
		return err
	}
	page := e.value[bucketHeaderSize:]
	if len(page) < pageHeaderSize || binary.NativeEndian.Uint16(page[pageOffType:]) != leafPage {
		return fmt.Errorf("bucket %q has no leaf page", e.key)
	}
	end, err := forEachElement(page, visit)
	if err == nil && end != uint64(len(page)) {
		return fmt.Errorf("bucket %q has %d bytes, but its keys and values end after %d", e.key, len(page), end)
	}
	return err
}

func (w *pageWalker) visitValue(e element) error {
	if e.flags != 0 {
		return fmt.Errorf("the value of %.40q has the flags %#x", e.key, e.flags)
	}
	_, err := decodeValue(e.key, e.value)
	if err != nil && !errors.Is(err, errNoChecksum) {
		return fmt.Errorf("the value of %.40q: %w", e.key, err)
	}
	w.contents.keys[string(e.key)] = err == nil
	return nil
}

func (w *pageWalker) visitEntry(e element) error {
	if e.flags != 0 || len(e.key) != 8 || binary.BigEndian.Uint64(e.key) <= w.lastIndex {
		return fmt.Errorf("the key after log entry %d is invalid or out of order", w.lastIndex)
	}
	index := binary.BigEndian.Uint64(e.key)
	if w.lastIndex != 0 && index != w.lastIndex+1 {
		w.contents.gap = logGap{w.lastIndex + 1, index - 1}
	}
	w.lastIndex = index
	return nil
}

func (w *pageWalker) visitChunk(e element) error {
	if e.flags != 0 || len(e.key) != chunkKeyBytes || bytes.Compare(e.key, w.lastChunk) <= 0 {
		return fmt.Errorf("the key after chunk %x is invalid or out of order", w.lastChunk)
	}
	w.lastChunk = e.key
	return nil
}

// walkPage calls visit for every key in the subtree of a page, in order. It returns the first key, or nil if there is none.
func (w *pageWalker) walkPage(id uint64, depth int, visit func(element) error) (first []byte, err error) {
	page, err := w.claimPage(id)
	if err != nil {
		return nil, err
	}
	pageType := binary.NativeEndian.Uint16(page[pageOffType:])
	if (pageType != branchPage && pageType != leafPage) || depth > maxTreeDepth {
		return nil, fmt.Errorf("page %d has the type %#x at depth %d", id, pageType, depth)
	}
	_, err = forEachElement(page, func(e element) error {
		if first == nil {
			first = e.key
		}
		if pageType == leafPage {
			return visit(e)
		}
		childFirst, err := w.walkPage(e.child, depth+1, visit)
		if err == nil && (childFirst == nil || !bytes.Equal(childFirst, e.key)) {
			return fmt.Errorf("its child %d starts with another key", e.child)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("page %d: %w", id, err)
	}
	return first, nil
}

// claimPage returns a page together with the further pages that it spans, and verifies that none of them is used twice.
func (w *pageWalker) claimPage(id uint64) ([]byte, error) {
	const metaPages = 2
	if id < metaPages || id >= uint64(len(w.used)) {
		return nil, fmt.Errorf("page %d is outside the file", id)
	}
	page := w.file[id*w.pageSize:]
	pages := 1 + uint64(binary.NativeEndian.Uint32(page[pageOffOverflow:]))
	if binary.NativeEndian.Uint64(page) != id || id+pages > uint64(len(w.used)) {
		return nil, fmt.Errorf("the header of page %d is invalid", id)
	}
	for i := id; i < id+pages; i++ {
		if w.used[i] {
			return nil, fmt.Errorf("page %d is used twice", i)
		}
		w.used[i] = true
	}
	return page[:pages*w.pageSize], nil
}

// forEachElement calls visit for the elements of a branch or leaf page, and returns the offset at which their data ends.
// Each key must start exactly where the preceding data ends, which confirms the count and the lengths.
func forEachElement(page []byte, visit func(element) error) (end uint64, err error) {
	order := binary.NativeEndian
	isLeaf := order.Uint16(page[pageOffType:]) == leafPage
	count := uint64(order.Uint16(page[pageOffCount:]))
	end = pageHeaderSize + count*elementSize
	if end > uint64(len(page)) {
		return 0, fmt.Errorf("%d elements do not fit", count)
	}
	for i := range count {
		at := pageHeaderSize + i*elementSize
		header := page[at : at+elementSize]
		var e element
		var valueSize uint64
		if isLeaf {
			e.flags, valueSize = order.Uint32(header), uint64(order.Uint32(header[12:]))
			header = header[4:]
		} else {
			e.child = order.Uint64(header[8:])
		}
		keyStart := at + uint64(order.Uint32(header))
		keyEnd := keyStart + uint64(order.Uint32(header[4:]))
		if keyStart != end || keyEnd+valueSize > uint64(len(page)) {
			return 0, fmt.Errorf("element %d has an invalid offset or length", i)
		}
		end = keyEnd + valueSize
		e.key, e.value = page[keyStart:keyEnd], page[keyEnd:end]
		if err := visit(e); err != nil {
			return 0, err
		}
	}
	return end, nil
}

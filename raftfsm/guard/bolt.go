package guard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

const (
	// initialMmapSize is the initial size of the memory map of raft.db, in bytes. It is large because growing the map
	// blocks all readers. It reserves only address space, not memory.
	initialMmapSize = 1 << 30
	// lockTimeout is how long to wait for another process to release its lock on raft.db or the data directory.
	lockTimeout = time.Second
)

// boltOptions returns the options for raft.db. The freelist is rebuilt by a scan when the file is opened instead of
// being written with every commit, which halves the cost of a small append.
func boltOptions() *bbolt.Options {
	return &bbolt.Options{
		Timeout: lockTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, InitialMmapSize: initialMmapSize,
	}
}

// openBolt opens or creates the log and stable store at path for exclusive use. If another process has it open, the
// error is a *StoreError with ReasonLocked. Everything that can be read from the returned store is durable.
//
// An earlier process may have been killed before it synced its last transaction, or its sync may have failed, in which
// case a later sync succeeds without writing anything. Only the last meta page can be in doubt, because bbolt writes it
// after it has synced the pages that it refers to. raft-boltdb starts with an empty transaction, which copies the
// contents of that page to the other meta page and syncs it. TestOpenBoltRewritesOnlyTheLastMetaPage verifies this.
//
// A damaged page can crash the process during the freelist scan, which bbolt runs in its own goroutine. openBolt
// therefore inspects the pages first, and returns a *StoreError for damage.
func openBolt(names files, path string) (*Bolt, error) {
	lock, err := lockDirectoryOf(path)
	if err != nil {
		return nil, err
	}
	contents, err := inspectBolt(path)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	store, file, err := openBoltStore(path)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	if err := removeIfExists(path + replacementSuffix); err != nil { // An interrupted Shrink may have left this file.
		return nil, errors.Join(fmt.Errorf("open %s: %w", path, err), store.Close(), lock.Close())
	}
	b := &Bolt{files: names, path: path, lock: lock, store: store, file: file, gap: contents.gap}
	for key, hasChecksum := range contents.keys {
		b.keys.Store(key, hasChecksum)
	}
	return b, nil
}

// openBoltStore opens and locks the file at path, and also returns the handle that the store owns. It fails if the file was
// replaced while it waited for the lock.
func openBoltStore(path string) (*raftboltdb.BoltStore, *os.File, error) {
	var opened *os.File
	options := boltOptions()
	options.OpenFile = func(name string, flag int, mode os.FileMode) (f *os.File, err error) {
		f, err = os.OpenFile(name, flag, mode)
		opened = f
		return f, err
	}
	store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: options})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, nil, errLocked(path)
	case err != nil:
		return nil, nil, fmt.Errorf("open %s: %w", path, err)
	}
	if !isFileAt(opened, path) { // The previous lock holder replaced the file and then released the old one.
		return nil, nil, errors.Join(errLocked(path), store.Close())
	}
	return store, opened, nil
}

// isFileAt reports whether path still refers to the open file f.
func isFileAt(f *os.File, path string) bool {
	open, err1 := f.Stat()
	named, err2 := os.Stat(path)
	return err1 == nil && err2 == nil && os.SameFile(open, named)
}

// A bbolt file starts with two meta pages, which are written alternately. Each consists of a page header followed by
// these fields in native byte order. The checksum is the FNV-1a hash of the 56 bytes before it.
const (
	pageHeaderSize   = 16
	metaSize         = 64
	metaOffVersion   = 4
	metaOffPageSize  = 8
	metaOffRoot      = 16
	metaOffFreelist  = 32
	metaOffHighWater = 40 // first page that is not in use
	metaOffTxid      = 48
	metaOffChecksum  = 56
	metaMagic        = 0xED0CDAED
	metaVersion      = 2
	minPageSize      = 512
	maxPageSize      = 64 << 10
	noFreelist       = ^uint64(0)
)

// meta holds the fields of a meta page that this package uses.
type meta struct {
	pageSize  uint32
	root      uint64 // the page that lists the buckets
	freelist  uint64 // the page that lists the free pages, or noFreelist
	highWater uint64
	txid      uint64
}

func readMeta(r io.ReaderAt, at int64) (meta, error) {
	b := make([]byte, metaSize)
	if _, err := r.ReadAt(b, at+pageHeaderSize); err != nil {
		return meta{}, err
	}
	order := binary.NativeEndian
	h := fnv.New64a()
	h.Write(b[:metaOffChecksum])
	switch {
	case order.Uint32(b) != metaMagic:
		return meta{}, errors.New("not a bbolt meta page")
	case order.Uint32(b[metaOffVersion:]) != metaVersion:
		return meta{}, fmt.Errorf("unsupported bbolt format version %d", order.Uint32(b[metaOffVersion:]))
	case order.Uint64(b[metaOffChecksum:]) != h.Sum64():
		return meta{}, errors.New("checksum mismatch")
	}
	m := meta{
		pageSize:  order.Uint32(b[metaOffPageSize:]),
		root:      order.Uint64(b[metaOffRoot:]),
		freelist:  order.Uint64(b[metaOffFreelist:]),
		highWater: order.Uint64(b[metaOffHighWater:]),
		txid:      order.Uint64(b[metaOffTxid:]),
	}
	if m.pageSize < minPageSize || m.pageSize > maxPageSize {
		return meta{}, fmt.Errorf("invalid page size %d", m.pageSize)
	}
	return m, nil
}

// highWaterBytes returns the high-water mark of a bbolt file in bytes. It includes both live and free pages.
func highWaterBytes(path string) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	first, err := readMeta(f, 0)
	if err != nil {
		return 0, err
	}
	second, err := readMeta(f, int64(first.pageSize))
	if err != nil {
		return 0, err
	}
	return int64(max(first.highWater, second.highWater)) * int64(first.pageSize), nil
}

// readCurrentMeta is like currentMeta for the file at path.
func readCurrentMeta(path string) (meta, error) {
	f, err := os.Open(path)
	if err != nil {
		return meta{}, fmt.Errorf("check %s: %w", path, err)
	}
	defer f.Close()
	return currentMeta(f)
}

// currentMeta returns the newer meta page. It verifies that both are intact and that the file extends to its high-water
// mark. bbolt itself would continue with only one valid meta page and silently lose the last batch that it acknowledged. A
// crash cannot tear a meta page, because its fields fit in one sector.
func currentMeta(f *os.File) (meta, error) {
	path := f.Name()
	first, err := readMeta(f, 0)
	if err != nil {
		return meta{}, refuse(ReasonDamaged, path, err, "the first meta page is damaged")
	}
	second, err := readMeta(f, int64(first.pageSize))
	if err != nil {
		return meta{}, refuse(ReasonDamaged, path, err, "the second meta page is damaged")
	}
	current := first
	if second.txid > first.txid {
		current = second
	}
	info, err := f.Stat() // Stat comes after reading the meta pages, because a running process may grow the file.
	if err != nil {
		return meta{}, fmt.Errorf("check %s: %w", path, err)
	}
	if want := current.highWater * uint64(current.pageSize); uint64(info.Size()) < want {
		return meta{}, refuse(ReasonDamaged, path, nil, "the file was cut short: it has %d bytes but should have at least %d", info.Size(), want)
	}
	return current, nil
}

// hasRaftState reports whether the store contains a log entry, a term or a vote.
func hasRaftState(store Raw) (bool, error) {
	last, err := store.LastIndex()
	if err != nil || last > 0 {
		return last > 0, err
	}
	for _, key := range []string{keyCurrentTerm, keyVote, keyVoteTerm} {
		_, err := store.Get([]byte(key))
		if err == nil {
			return true, nil
		}
		if !errors.Is(err, errKeyNotFound) {
			return false, err
		}
	}
	return false, nil
}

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
	// initialMmapSize is how much address space raft.db is mapped into from the start, in bytes: growing a map stops all readers. It
	// costs no memory.
	initialMmapSize = 1 << 30
	// lockTimeout is how long to wait for another process to let go of raft.db.
	lockTimeout = time.Second
)

// boltOptions are those of raft.db. The list of free pages is not written with every commit but found by a scan at open, which halves the cost
// of a small append.
func boltOptions() *bbolt.Options {
	return &bbolt.Options{
		Timeout: lockTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, InitialMmapSize: initialMmapSize,
	}
}

// OpenBolt opens or creates the log and vote store at path, for one process only: *StoreError with ReasonLocked when another has it. What can
// be read from it is durable.
//
// An earlier process may have been killed before it had synced its last transaction, or its sync may have failed, and after that another
// one succeeds without having written anything. Only the last meta page can be in doubt, since bolt writes it after the pages it leads to
// were synced. raft-boltdb begins with a transaction that changes nothing: it writes the content of that page anew, to the
// other meta page, and syncs it. (TestOpeningWritesTheLastTransactionAnew)
//
// A damaged page can end the whole process during the scan for free pages, in a goroutine of bbolt's own; CheckFile in a child process
// finds it before.
func OpenBolt(path string) (*Bolt, error) { return openBolt(osFiles{}, path) }

func openBolt(names files, path string) (*Bolt, error) {
	lock, err := lockDirectoryOf(path)
	if err != nil {
		return nil, err
	}
	store, err := openLibrary(path)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	if err := removeAny(path + besideSuffix); err != nil { // of an exchange that was cut short
		return nil, errors.Join(fmt.Errorf("open %s: %w", path, err), store.Close(), lock.Close())
	}
	return &Bolt{files: names, path: path, lock: lock, store: store}, nil
}

// openLibrary opens the file at path, if it is that once nobody else has it.
func openLibrary(path string) (*raftboltdb.BoltStore, error) {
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
		return nil, errLocked(path)
	case err != nil:
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	if !isAt(opened, path) { // its owner has exchanged it for another, and let go of this one
		return nil, errors.Join(errLocked(path), store.Close())
	}
	return store, nil
}

// isAt says whether f is still the file that path names.
func isAt(f *os.File, path string) bool {
	open, err1 := f.Stat()
	named, err2 := os.Stat(path)
	return err1 == nil && err2 == nil && os.SameFile(open, named)
}

// A bolt file begins with two meta pages, written in turn. Each has a page header and then these fields, in the machine's byte order.
// The checksum is FNV-1a of the 56 bytes before it.
const (
	pageHeaderSize   = 16
	metaSize         = 64
	metaOffVersion   = 4
	metaOffPageSize  = 8
	metaOffHighWater = 40 // first page that is not in use
	metaOffTxid      = 48
	metaOffChecksum  = 56
	metaMagic        = 0xED0CDAED
	metaVersion      = 2
	minPageSize      = 512
	maxPageSize      = 64 << 10
)

// meta is what a meta page says of the file.
type meta struct {
	pageSize  uint32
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
		return meta{}, errors.New("not a bolt meta page")
	case order.Uint32(b[metaOffVersion:]) != metaVersion:
		return meta{}, fmt.Errorf("bolt format version %d", order.Uint32(b[metaOffVersion:]))
	case order.Uint64(b[metaOffChecksum:]) != h.Sum64():
		return meta{}, errors.New("checksum differs")
	}
	m := meta{
		pageSize:  order.Uint32(b[metaOffPageSize:]),
		highWater: order.Uint64(b[metaOffHighWater:]),
		txid:      order.Uint64(b[metaOffTxid:]),
	}
	if m.pageSize < minPageSize || m.pageSize > maxPageSize {
		return meta{}, fmt.Errorf("page size %d", m.pageSize)
	}
	return m, nil
}

// inUse is how many bytes of a file its last transaction counts on or has freed.
func inUse(path string) (int64, error) {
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

// checkMeta compares the file's own account of itself with the file: both meta pages must be whole and the file must reach its
// high-water mark. bolt itself goes on with one meta page, and thereby loses the last batch it acknowledged. A crash cannot
// leave one torn, since its bytes lie in one sector.
func checkMeta(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("check %s: %w", path, err)
	}
	defer f.Close()
	first, err := readMeta(f, 0)
	if err != nil {
		return refuse(ReasonDamaged, path, err, "first meta page is damaged")
	}
	second, err := readMeta(f, int64(first.pageSize))
	if err != nil {
		return refuse(ReasonDamaged, path, err, "second meta page is damaged")
	}
	current := first
	if second.txid > first.txid {
		current = second
	}
	info, err := f.Stat() // after the meta pages were read: the file of a live process only grows
	if err != nil {
		return fmt.Errorf("check %s: %w", path, err)
	}
	if want := current.highWater * uint64(current.pageSize); uint64(info.Size()) < want {
		return refuse(ReasonDamaged, path, nil, "file is cut short: %d bytes, of %d in use", info.Size(), want)
	}
	return nil
}

// used reports whether a raft store was ever run on: it holds an entry, a term or a vote.
func used(store Raw) (bool, error) {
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

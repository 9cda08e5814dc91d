package migrate

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"hash/adler32"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
)

const (
	snapshotMagic = "ZKSN"
	logMagic      = "ZKLG"
	formatVersion = 2
	// openACLNumber represents world:anyone:cdrwa in a snapshot.
	openACLNumber = -1
	// readBuffer is the size of the file read buffer in bytes.
	readBuffer = 256 << 10
)

// ErrSnappy indicates a snapshot in an unknown version of the Snappy stream format.
var ErrSnappy = errors.New("this version of the snappy format is not supported: have the server write the snapshot with " +
	"snapshot.compression.method=gz (or CHECKED)")

// The first bytes of compressed snapshots.
var (
	gzipMagic   = []byte{0x1f, 0x8b}
	snappyMagic = []byte("\x82SNAPPY\x00")
)

// snapshotName matches a snapshot file. The zxid in the name is the last transaction that the snapshot is guaranteed to
// contain.
var snapshotName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^snapshot\.([0-9a-f]{1,16})(\.gz|\.snappy)?$`) })

// readSnapshotAlone reads a snapshot without its transaction logs.
func readSnapshotAlone(ctx context.Context, path string, notes *notes) (*tree, error) {
	t, err := readSnapshotFile(ctx, path)
	if err != nil {
		return nil, err
	}
	if m := snapshotName().FindStringSubmatch(filepath.Base(path)); m == nil {
		t.zxid = t.newest
		notes.add("the file name has no zxid; the highest zxid in its znodes is %#x", t.zxid)
	} else if t.zxid, err = strconv.ParseUint(m[1], 16, 64); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if t.newest > t.zxid {
		notes.add("this snapshot was written while the tree was changing: it started at zxid %#x but has znodes as new as %#x, so it "+
			"may be inconsistent; read the data directory with its transaction logs to get one consistent state", t.zxid, t.newest)
	}
	notes.add("changes made after this snapshot are missing, because the transaction logs were not read")
	return t, nil
}

// readSnapshotFile reads a snapshot file, which may be compressed with gzip or Snappy.
func readSnapshotFile(ctx context.Context, path string) (*tree, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	t, err := readSnapshot(ctx, f)
	if err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", path, err)
	}
	return t, nil
}

// readSnapshot reads a snapshot and verifies its checksum.
func readSnapshot(ctx context.Context, r io.Reader) (*tree, error) {
	in := bufio.NewReaderSize(r, readBuffer)
	head, _ := in.Peek(len(snappyMagic))
	switch {
	case bytes.HasPrefix(head, gzipMagic):
		z, err := gzip.NewReader(in)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		in = bufio.NewReaderSize(z, readBuffer)
	case bytes.HasPrefix(head, snappyMagic):
		z, err := newSnappyReader(in)
		if err != nil {
			return nil, err
		}
		in = bufio.NewReaderSize(z, readBuffer)
	case bytes.HasPrefix(head, []byte(logMagic)):
		return nil, fmt.Errorf("%w: this is a transaction log; read the data directory that contains it", ErrCorrupt)
	}
	checksum := adler32.New()
	d := newStreamDecoder(in, checksum)
	readHeader(d, snapshotMagic)
	t := newTree()
	for n := d.Count(); n > 0 && d.Err() == nil; n-- {
		t.openSession(d.Long(), d.Int())
	}
	acls := readACLs(d)
	if err := readNodes(ctx, d, t, acls); err != nil {
		return nil, err
	}
	sum := int64(checksum.Sum32())
	if d.Long() != sum || d.Text() != "/" || d.Err() != nil {
		d.Corrupt("checksum mismatch")
		return nil, d.Err()
	}
	return t, nil
}

// readHeader reads the file header that snapshots and logs share.
func readHeader(d *decoder, magic string) {
	got := d.Bytes(len(magic))
	if d.Err() == nil && string(got) != magic {
		d.Corrupt("the file starts with %q instead of %s", got, magic)
	}
	if v := d.Int(); d.Err() == nil && v != formatVersion {
		d.Corrupt("unsupported format version %d; only version %d is supported", v, formatVersion)
	}
	d.Long() // database ID, unused
}

func readACLs(d *decoder) map[int64]*acl {
	acls := map[int64]*acl{}
	for n := d.Count(); n > 0 && d.Err() == nil; n-- {
		number := d.Long()
		acls[number] = d.acl()
	}
	acls[openACLNumber] = nil
	return acls
}

// readNodes reads the znodes. The root has the path "", and the path "/" ends the list.
func readNodes(ctx context.Context, d *decoder, t *tree, acls map[int64]*acl) error {
	for i := 0; ; i++ {
		path := d.Text()
		if d.Err() != nil {
			return d.Err()
		}
		if path == "/" {
			break
		}
		if i%checkEvery == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		n := readNode(d, t, acls)
		if d.Err() != nil {
			return d.Err()
		}
		if err := t.put(path, n); err != nil {
			return err
		}
	}
	if t.root == nil {
		return fmt.Errorf("%w: the snapshot has no root znode", ErrCorrupt)
	}
	return nil
}

// readNode reads a znode's data, ACL number and stat.
func readNode(d *decoder, t *tree, acls map[int64]*acl) *node {
	n := &node{}
	n.data, n.size = d.data()
	number := d.Long()
	n.czxid, n.mzxid = d.Long(), d.Long()
	n.ctime, n.mtime = d.Long(), d.Long()
	n.version, n.created, n.aversion = d.Int(), d.Int(), d.Int()
	n.owner, n.pzxid = d.Long(), d.Long()
	t.newest = max(t.newest, uint64(n.czxid), uint64(n.mzxid), uint64(n.pzxid))
	var ok bool
	if n.acl, ok = acls[number]; !ok {
		n.acl = &acl{missing: true, number: number}
	}
	return n
}

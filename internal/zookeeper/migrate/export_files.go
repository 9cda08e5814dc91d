package migrate

import (
	"context"
	"errors"
	"fmt"
	"hash/adler32"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"holt/internal/base/atomicfile"
	"holt/internal/base/dirsync"
	"holt/internal/base/filename"
	"holt/internal/zookeeper/jute"
	"holt/raftfsm/znode"
)

// CheckExportDir returns an error unless an export may be written to dir, which is to become ZooKeeper's dataDir. It may
// contain other files, such as myid, but no snapshots, logs or epochs: a server would combine those with the export.
func CheckExportDir(dir string) error {
	if filepath.Base(filename.Clean(dir)) == versionDir {
		return fmt.Errorf("give ZooKeeper's dataDir, which is the parent of %s", dir)
	}
	inner := filename.Join(dir, versionDir)
	info, err := os.Lstat(inner)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.IsDir():
		if files, err := os.ReadDir(inner); err != nil || len(files) == 0 {
			return err
		}
	}
	return fmt.Errorf("%s already exists; move it away, or choose another directory", inner)
}

// Write creates dir/version-2 with a snapshot and the epoch files. That directory appears atomically, and only its owner
// can read it. progress receives a copy of the snapshot's bytes.
func (e *Export) Write(ctx context.Context, dir string, progress io.Writer) error {
	if err := CheckExportDir(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	temporary, err := os.MkdirTemp(dir, "."+versionDir+".*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary)
	zxid := e.Report.ZooKeeperZxid
	writeEpoch := func(w io.Writer) error {
		_, err := fmt.Fprint(w, zxid>>epochShift)
		return err
	}
	for name, write := range map[string]func(io.Writer) error{
		"acceptedEpoch": writeEpoch, "currentEpoch": writeEpoch,
		fmt.Sprintf("snapshot.%x", zxid): func(w io.Writer) error { return e.writeSnapshot(ctx, io.MultiWriter(w, progress)) },
	} {
		if err := atomicfile.Write(filename.Join(temporary, name), write); err != nil {
			return err
		}
	}
	if err := dirsync.Sync(temporary); err != nil {
		return err
	}
	inner := filename.Join(dir, versionDir)
	if err := os.Remove(inner); err != nil && !errors.Is(err, fs.ErrNotExist) { // This removes only an empty directory.
		return err
	}
	if err := os.Rename(temporary, inner); err != nil {
		return err
	}
	return dirsync.Sync(dir)
}

// writeSnapshot writes a snapshot without sessions.
//
// It ends at the first checksum, without the tree's digest (since ZooKeeper 3.6) and the last zxid (since 3.9). Every
// server accepts that, and computes the digest itself. Those sections have no tags, so a server that has disabled the first
// would misread the second. The digest also depends on the default character set of the server's JVM.
func (e *Export) writeSnapshot(ctx context.Context, w io.Writer) error {
	const noDatabaseID, noSessions = -1, 0
	system := e.systemZnodes() // This adds an ACL.
	checksum := adler32.New()
	summed := io.MultiWriter(w, checksum)
	b := jute.AppendLong(jute.AppendInt([]byte(snapshotMagic), formatVersion), noDatabaseID)
	b = e.acls.appendTable(jute.AppendInt(b, noSessions))
	for n := range e.znodes(nil) {
		b = e.convert(n).appendTo(b)
		if len(b) < lineBuffer {
			continue
		}
		if _, err := summed.Write(b); err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		b = b[:0]
	}
	for _, n := range system {
		b = n.appendTo(b)
	}
	if _, err := summed.Write(jute.AppendText(b, "/")); err != nil {
		return err
	}
	_, err := w.Write(jute.AppendText(jute.AppendLong(nil, int64(checksum.Sum32())), "/"))
	return err
}

// appendTable appends the ACLs in the format of ZooKeeper's ACL cache.
func (t *exportACLs) appendTable(b []byte) []byte {
	b = jute.AppendInt(b, int32(len(t.ordered)))
	for _, a := range t.ordered {
		b = jute.AppendInt(jute.AppendLong(b, a.number), int32(len(a.entries)))
		for _, e := range a.entries {
			b = jute.AppendText(jute.AppendText(jute.AppendInt(b, int32(e.Perms)), e.Scheme.String()), e.Name)
		}
	}
	return b
}

// exportZnode is a znode as a snapshot stores it.
type exportZnode struct {
	path, data          string
	null                bool
	acl                 int64
	czxid, mzxid, pzxid int64
	ctime, mtime        int64
	version, aversion   int32
	// created is the number of children ever created. ZooKeeper takes sequence numbers from it, and shows clients a
	// cversion of twice that number minus the current children. A child that is left out therefore counts as deleted.
	created int32
	owner   uint64
}

// convert returns n with the stat that holt's ZooKeeper port shows for it.
func (e *Export) convert(n *znode.Znode) exportZnode {
	s := n.Stat()
	out := exportZnode{
		path: n.Path().String(), data: n.Data(), null: n.Null(), acl: e.acls.add(n.ACL()),
		czxid: int64(s.Czxid), mzxid: int64(s.Mzxid), pzxid: int64(s.Pzxid), ctime: s.Ctime, mtime: s.Mtime,
		version: int32(s.Version & math.MaxInt32), aversion: int32(s.Aversion & math.MaxInt32), created: int32(min(n.Created(), math.MaxInt32)),
	}
	if e.shrunk[n.Path()] {
		out.pzxid = int64(e.Report.ZooKeeperZxid)
	}
	switch {
	case n.Path().IsRoot():
		out.path = ""
	case n.Mode() == znode.Container:
		out.owner = containerOwner
	case n.Mode().HasTTL():
		out.owner = ttlOwner | uint64(n.TTL())
	}
	return out
}

func (n exportZnode) appendTo(b []byte) []byte {
	b = jute.AppendText(b, n.path)
	if n.null {
		b = jute.AppendNull(b)
	} else {
		b = jute.AppendText(b, n.data)
	}
	for _, v := range [...]int64{n.acl, n.czxid, n.mzxid, n.ctime, n.mtime} {
		b = jute.AppendLong(b, v)
	}
	b = jute.AppendInt(jute.AppendInt(jute.AppendInt(b, n.version), n.created), n.aversion)
	return jute.AppendLong(jute.AppendLong(b, int64(n.owner)), n.pzxid)
}

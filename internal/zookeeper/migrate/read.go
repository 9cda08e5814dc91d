package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"holt/internal/base/plural"
	"holt/internal/zookeeper/jute"
	"holt/raftfsm/znode"
)

// Options control how a tree is read.
type Options struct {
	// DropACLs migrates znodes without their ACLs, which leaves them open to everyone.
	DropACLs bool
	// NarrowACLs omits the ACL entries that holt cannot represent. Otherwise such an entry is an error.
	NarrowACLs bool
	// Into, if not empty, is the path in holt for the root of the source subtree. Use it for a tree whose paths holt
	// rejects, such as /holt. The lists in the report still use the source paths.
	Into string
	// LogDir is the directory of the transaction logs, if they are stored apart from the snapshots (dataLogDir). It is
	// only valid if the source is a data directory.
	LogDir string
	// Timeout limits the time to open a session with a live ensemble. The default is 30 seconds.
	Timeout time.Duration
	// MaxDataBytes is the data limit of the target cluster. A larger znode is reported and left out. The default is
	// znode.DefaultDataBytes.
	MaxDataBytes int64
	// Preserve adds versions, times, null data and the source's zxid to the lines, for an import with preserve=true.
	Preserve bool
	// User and Password are digest credentials for a live ensemble. If User is empty, the ensemble is read anonymously.
	User, Password string
	// Progress, if not nil, is called after each znode of a live ensemble with the number read so far in this pass. Pass 1
	// reads the metadata and writes nothing. Pass 2 reads the data too.
	Progress func(pass int, znodes int64)
}

// ACLError indicates that some ACLs have entries that holt cannot represent. No output was written.
type ACLError struct {
	Path  string // the first such znode
	ACL   string // its ACL
	Count int64  // number of such znodes
}

func (e *ACLError) Error() string {
	return fmt.Sprintf("the ACLs of %s have entries that holt cannot represent; the first is %s (%s). holt supports only the schemes world, digest, "+
		"ip and x509. A live ensemble hides digest hashes from clients without the admin permission, but a server's data directory contains them",
		plural.Count(e.Count, "znode"), e.Path, e.ACL)
}

// ErrCorrupt is wrapped by errors about files that are damaged or were not written by ZooKeeper.
var ErrCorrupt = jute.ErrCorrupt

// Read writes the tree at source to w as one JSON line per znode, with parents first and siblings sorted by name.
// source is the path of a snapshot file, the path of a data directory (version-2 or its parent), or
// host:port[,host:port...][/path] for a live ensemble. After an error from w, ctx or the source, the output is
// incomplete. After an *ACLError, nothing has been written.
func Read(ctx context.Context, source string, w io.Writer, opt Options) (*Report, error) {
	if opt.Into != "" {
		if _, err := znode.ParsePath(opt.Into); err != nil {
			return nil, err
		}
	}
	info, err := os.Stat(source)
	switch {
	case err == nil && opt.User != "":
		return nil, fmt.Errorf("%s is not a live ensemble, so it needs no login", source)
	case err == nil && info.IsDir():
		return readFiles(ctx, w, opt, func(notes *notes) (*tree, error) { return readDataDir(ctx, source, opt.LogDir, notes) })
	case opt.LogDir != "":
		return nil, fmt.Errorf("%s is not a data directory; pass ZooKeeper's dataDir, or omit the log directory", source)
	case err == nil && info.Mode().IsRegular():
		return readFiles(ctx, w, opt, func(notes *notes) (*tree, error) { return readSnapshotAlone(ctx, source, notes) })
	case err == nil:
		return nil, fmt.Errorf("%s is neither a file nor a directory", source)
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case strings.HasPrefix(source, "/") || strings.HasPrefix(source, ".") || !strings.Contains(source, ":"):
		return nil, fmt.Errorf("%s: no such file or directory, and not a list of servers (host:port,...)", source)
	}
	servers, root, err := parseEnsemble(source)
	if err != nil {
		return nil, err
	}
	return readLive(ctx, servers, root, w, opt)
}

// readFiles writes the tree that load reads from the files.
func readFiles(ctx context.Context, w io.Writer, opt Options, load func(*notes) (*tree, error)) (*Report, error) {
	var notes notes
	t, err := load(&notes)
	if err != nil {
		return nil, err
	}
	survey := newConverter(io.Discard, "/", opt)
	if err := t.walk(ctx, survey.surveyACL); err != nil {
		return nil, err
	}
	if err := survey.checkACLs(); err != nil {
		return nil, err
	}
	m := newConverter(w, "/", opt)
	m.sourceZxid = max(t.zxid, t.newest)
	if err := t.walk(ctx, m.write); err != nil {
		return nil, err
	}
	if err := t.walk(ctx, findUsersSystemZnodes(m.skip)); err != nil {
		return nil, err
	}
	for _, path := range t.quotas() {
		m.quota(path)
	}
	return m.finish(t.zxid, notes)
}

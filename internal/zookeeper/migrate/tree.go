package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// checkEvery is the number of znodes or transactions between checks for cancellation.
const checkEvery = 4096

// node is one znode of a tree in memory.
type node struct {
	children map[string]*node // nil until the first child is added
	data     []byte           // nil if the data is null or too large
	size     int64            // size of the data, even if it is too large
	acl      *acl             // nil means world:anyone:cdrwa
	owner    int64
	czxid    int64
	mzxid    int64
	pzxid    int64
	created  int32 // children ever created: the cversion that ZooKeeper stores
	metadata
}

// tree is the state recovered from a server's files. Transactions are replayed as ZooKeeper replays them after a
// restart. Its snapshots are fuzzy (written while the tree changes), so the snapshot may already contain the effect of
// a transaction or of a later one that reverses it.
type tree struct {
	root       *node
	ephemerals map[int64]map[string]struct{} // paths by session; may include deleted znodes
	sessions   map[int64]struct{}            // IDs that are known to be sessions
	timeouts   map[int64]int32               // milliseconds, by the ID of each live session
	digest     loggedDigest                  // what the last transaction says about the tree
	newEpochs  int                           // how often the replay moved on to another epoch
	zxid       uint64                        // the last transaction that the tree is guaranteed to contain
	newest     uint64                        // the highest zxid in any znode of the snapshot
	replayed   int64                         // transactions applied from logs
	// laterSnapshots holds the newer snapshots, which are unreadable, in order. The server reached each of them, so the
	// logs must too. No log reaches one that begins an epoch, and it may hold transactions that the server never logged.
	laterSnapshots []file
	// rootWritten is set if the replay changed the data or the ACL of the root. ZooKeeper logs wrong digests from such a
	// write until it next has no write in flight.
	rootWritten bool
}

func newTree() *tree {
	return &tree{ephemerals: map[int64]map[string]struct{}{}, sessions: map[int64]struct{}{}, timeouts: map[int64]int32{}}
}

func (t *tree) openSession(id int64, timeout int32) {
	t.sessions[id], t.timeouts[id] = struct{}{}, timeout
}

func (t *tree) isSession(id int64) bool {
	_, ok := t.sessions[id]
	return ok
}

// find returns the znode at path, or nil. Both "" and "/" name the root.
func (t *tree) find(path string) *node {
	n := t.root
	for rest := strings.TrimPrefix(path, "/"); rest != "" && n != nil; {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		n = n.children[name]
	}
	return n
}

// splitPath returns the parent's path and the last name. Both are "" if path is not a valid path below the root.
func splitPath(path string) (parent, name string) {
	if !strings.HasPrefix(path, "/") || strings.Contains(path, "//") {
		return "", ""
	}
	parent, name, _ = strings.CutLast(path, "/")
	return parent, name
}

// put adds a znode from a snapshot. Its parent must exist.
func (t *tree) put(path string, n *node) error {
	if path == "" {
		t.root = n
		return nil
	}
	dir, name := splitPath(path)
	parent := t.find(dir)
	if name == "" || parent == nil {
		return fmt.Errorf("%w: znode %.200q has no parent", ErrCorrupt, path)
	}
	t.attach(parent, path, name, n)
	return nil
}

func (t *tree) attach(parent *node, path, name string, n *node) {
	if parent.children == nil {
		parent.children = map[string]*node{}
	}
	parent.children[name] = n
	if k, _ := kindOf(n.owner, t.isSession); k != ephemeral {
		return
	}
	if t.ephemerals[n.owner] == nil {
		t.ephemerals[n.owner] = map[string]struct{}{}
	}
	t.ephemerals[n.owner][path] = struct{}{}
}

// create replays a create. created is the parent's count of created children afterwards, or -1 in logs from old
// versions. An existing znode is kept, because it comes from a snapshot written after this transaction.
func (t *tree) create(path string, n *node, created int32) {
	dir, name := splitPath(path)
	parent := t.find(dir)
	if name == "" || parent == nil {
		return
	}
	if created == -1 {
		created = parent.created + 1
	}
	parent.created, parent.pzxid = max(parent.created, created), max(parent.pzxid, n.czxid)
	if old := parent.children[name]; old == nil {
		t.attach(parent, path, name, n)
	} else if old.acl != nil && old.acl.missing && old.czxid == n.czxid {
		old.acl = n.acl
	}
}

// remove replays a delete. Any children came from later transactions, so they are removed too and will be replayed.
func (t *tree) remove(path string, zxid uint64) {
	dir, name := splitPath(path)
	parent := t.find(dir)
	if name == "" || parent == nil {
		return
	}
	parent.pzxid = max(parent.pzxid, int64(zxid)) // The snapshot may lack the child and still have the earlier pzxid.
	if n := parent.children[name]; n != nil && n.owner != 0 {
		delete(t.ephemerals[n.owner], path)
	}
	delete(parent.children, name)
}

// closeSession deletes the paths listed in the transaction and all other ephemeral znodes of the session.
func (t *tree) closeSession(id int64, paths []string, zxid uint64) {
	for _, p := range paths {
		t.remove(p, zxid)
	}
	for p := range t.ephemerals[id] {
		if n := t.find(p); n != nil && n.owner == id {
			t.remove(p, zxid)
		}
	}
	delete(t.ephemerals, id)
	delete(t.timeouts, id)
}

// walk calls visit for each znode, with parents first and siblings sorted by name. visit reports whether to descend
// into the znode's children.
func (t *tree) walk(ctx context.Context, visit func(*sourceZnode) (bool, error)) error {
	seen := 0
	var below func(path string, n *node) error
	below = func(path string, n *node) error {
		if seen++; seen%checkEvery == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		k, ms := kindOf(n.owner, t.isSession)
		f := &sourceZnode{path: path, kind: k, ttl: ms, created: int64(n.created), data: n.data, size: n.size, acl: n.acl, metadata: n.metadata}
		if in, err := visit(f); err != nil || !in {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(n.children)) {
			if err := below(strings.TrimSuffix(path, "/")+"/"+name, n.children[name]); err != nil {
				return err
			}
		}
		return nil
	}
	return below("/", t.root)
}

// limitName is the name of the znode that holds a quota's limits, under /zookeeper/quota/PATH.
const limitName = "zookeeper_limits"

// quotaPath is where ZooKeeper keeps its quotas.
const quotaPath = systemPath + "/quota"

// quotas returns up to MaxListed paths that have a quota.
func (t *tree) quotas() (paths []string) {
	t.eachQuota(func(path, _ string) { appendLimited(&paths, path) })
	return paths
}

// eachQuota calls visit with the path and the limits of each quota.
func (t *tree) eachQuota(visit func(path, limits string)) {
	var below func(path string, n *node)
	below = func(path string, n *node) {
		for _, name := range slices.Sorted(maps.Keys(n.children)) {
			if name == limitName {
				visit("/"+strings.TrimPrefix(path, "/"), string(n.children[name].data))
			} else {
				below(path+"/"+name, n.children[name])
			}
		}
	}
	if n := t.find(quotaPath); n != nil {
		below("", n)
	}
}

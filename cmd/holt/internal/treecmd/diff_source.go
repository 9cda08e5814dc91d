package treecmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/codec"
	"holt/httpapi/wire"
	"holt/internal/document"
	"holt/internal/member/backup"
	"holt/raftfsm/znode"
)

// treeSide is a cursor over one of the two subtrees being compared. Znodes arrive in export order, so the two sides can
// be merged without holding either in memory.
type treeSide struct {
	name  string
	next  func() ([]byte, error) // returns io.EOF after the last line
	close func()
	skip  func(*client.TreeNode) bool // selects the znodes to skip; may be nil

	allowLeftOut bool  // whether a cluster may leave out the znodes that the caller cannot read
	leftOut      int64 // the number of those znodes, once the side has ended

	backup *znode.State // the backup that the side reads, or nil
	path   string       // the path of a subtree that is read from a cluster
	// zookeeper means that the side is read over ZooKeeper's protocol, which hides containers and TTLs.
	zookeeper bool

	node *client.TreeNode // the current znode; nil after the last one
	root string           // path of the first znode
	at   string           // path of node relative to root; "" for the root itself
	line int64
}

// fileSide reads an export or a backup from a file, an s3:// URL, or standard input if name is "-". A backup has no lines
// until selectSubtree is called.
func fileSide(ctx context.Context, con *cli.Console, name string, keys *identityFlags) (*treeSide, error) {
	in, err := cli.OpenInput(ctx, con, name)
	if err != nil {
		return nil, err
	}
	if name == cli.Stdio {
		name = "standard input"
	}
	buffered := bufio.NewReader(in)
	if backup.IsBackup(buffered) {
		defer in.Close()
		state, err := keys.decode(con, buffered, name)
		return &treeSide{name: name, backup: state, close: func() {}}, err
	}
	lines := client.NewTreeLines(buffered)
	first := true
	next := func() ([]byte, error) {
		text, err := lines.Next()
		if err == nil { // files are checked strictly, whereas a newer member may send unknown fields
			text = []byte(wire.WithoutMark(string(text)))
			err = checkExportLine(string(text))
		}
		if first && err != nil && err != io.EOF {
			err = fmt.Errorf("%w; if this is not an export but a configuration file or directory, use 'holt apply PATH FILE --dry-run --prune'", err)
		}
		first = false
		return text, err
	}
	return &treeSide{name: name, next: next, close: func() { in.Close() }}, nil
}

// checkExportLine rejects a malformed line, which would otherwise be reported as a difference.
func checkExportLine(text string) error {
	if _, values := wire.CountJSON(text); values > wire.MaxJSONValues {
		return fmt.Errorf("the line has more than the limit of %d JSON values", wire.MaxJSONValues)
	}
	line, err := codec.DecodeTreeLine(text)
	if err != nil {
		return err
	}
	if mode, ok := znode.ParseMode(cmp.Or(line.Mode, string(client.Persistent))); !ok || mode.Sequential() {
		return fmt.Errorf("mode must be persistent, ephemeral, container or persistent_with_ttl, not %q", line.Mode)
	}
	return nil
}

// liveSide reads a subtree from a cluster. If absent is true, a missing znode is treated as an empty subtree.
func liveSide(ctx context.Context, c *client.Client, path string, how client.TreeQuery, absent bool) (*treeSide, error) {
	tree, err := c.Tree(ctx, path, how)
	if errors.Is(err, client.NoNode) && absent {
		return &treeSide{name: path, path: path, next: func() ([]byte, error) { return nil, io.EOF }, close: func() {}}, nil
	}
	if err != nil {
		return nil, err
	}
	s := &treeSide{name: path, path: path, close: func() { tree.Close() }}
	s.next = func() ([]byte, error) {
		line, err := tree.Next()
		if err == io.EOF {
			s.leftOut = tree.LeftOut()
		}
		if s.leftOut > 0 && !s.allowLeftOut {
			err = cli.LeftOut(s.leftOut) // unreadable znodes would otherwise look as if they did not exist
		}
		return line, err
	}
	return s, nil
}

// rootPath returns the path of the subtree, before the first call of advance. It is that of the root for a backup, and for
// an export whose first line advance will reject.
func (s *treeSide) rootPath() string {
	if s.backup != nil || s.path != "" {
		return cmp.Or(s.path, "/")
	}
	next := s.next
	first, err := next()
	s.next = func() ([]byte, error) {
		s.next = next
		return first, err
	}
	if n, parseErr := client.ParseTreeLine(first); err == nil && parseErr == nil {
		return n.Path
	}
	return "/"
}

func (s *treeSide) read() (*client.TreeNode, error) {
	text, err := s.next()
	if err != nil {
		return nil, err
	}
	return client.ParseTreeLine(text)
}

// advance moves to the next znode that is not skipped.
func (s *treeSide) advance() error {
	for {
		n, err := s.read()
		if err == io.EOF {
			s.node = nil
			return nil
		}
		var failed *client.Error
		if errors.As(err, &failed) || (err != nil && s.zookeeper) {
			return err
		}
		s.line++
		if err == nil {
			n.Mode = cmp.Or(n.Mode, client.Persistent)
			err = s.setCurrent(n)
		}
		if err != nil {
			return fmt.Errorf("%s, line %d: %w", s.name, s.line, err)
		}
		if s.skip == nil || !s.skip(n) {
			return nil
		}
	}
}

// setCurrent makes n the current znode, after checking that it is under the root and in export order.
func (s *treeSide) setCurrent(n *client.TreeNode) error {
	if s.line == 1 {
		s.root, s.node, s.at = n.Path, n, ""
		return nil
	}
	below, ok := strings.CutPrefix(n.Path, strings.TrimSuffix(s.root, "/"))
	if !ok || below == "" || below[0] != '/' || below == "/" {
		return fmt.Errorf("%s is not below %s", n.Path, s.root)
	}
	if !treeLess(s.at, below) {
		return fmt.Errorf("%s comes after %s%s, which is not the order of an export", n.Path, strings.TrimSuffix(s.root, "/"), s.at)
	}
	s.node, s.at = n, below
	return nil
}

// treeLess reports whether path a precedes path b in export order.
func treeLess(a, b string) bool { return document.ComparePaths(a, b) < 0 }

// treeDiff compares two trees.
type treeDiff struct {
	root     string // prefix of the reported paths; "" means the root of the second subtree
	data     bool   // whether to compare the data
	acls     bool
	counters bool
	stats    bool
	found    func(cli.TreeChange) error

	added, removed, changed, same int64
}

// mergeSides calls visit for each relative path of either side, in export order. A znode is nil if its side lacks it.
func mergeSides(a, b *treeSide, visit func(inA, inB *client.TreeNode) error) error {
	err := errors.Join(a.advance(), b.advance())
	for err == nil && (a.node != nil || b.node != nil) {
		switch {
		case b.node == nil, a.node != nil && treeLess(a.at, b.at):
			err = errors.Join(visit(a.node, nil), a.advance())
		case a.node == nil, treeLess(b.at, a.at):
			err = errors.Join(visit(nil, b.node), b.advance())
		default:
			err = errors.Join(visit(a.node, b.node), a.advance(), b.advance())
		}
	}
	return err
}

// run compares the two sides and calls found for each difference.
func (d *treeDiff) run(a, b *treeSide) error {
	setRoot := func() { d.root = cmp.Or(d.root, b.root, a.root) }
	defer setRoot() // Every znode may have been skipped.
	return mergeSides(a, b, func(inA, inB *client.TreeNode) error {
		setRoot()
		switch {
		case inB == nil:
			d.removed++
			return d.found(cli.TreeChange{Change: "removed", Path: d.path(a.at), What: []string{}})
		case inA == nil:
			d.added++
			return d.found(cli.TreeChange{Change: "added", Path: d.path(b.at), What: []string{}})
		}
		return d.compareZnode(a, b)
	})
}

func (d *treeDiff) path(at string) string {
	if at == "" {
		return d.root
	}
	return strings.TrimSuffix(d.root, "/") + at
}

// compareZnode compares a znode that exists on both sides.
func (d *treeDiff) compareZnode(a, b *treeSide) error {
	what := []string{}
	if d.data {
		for _, s := range []*treeSide{a, b} {
			if s.node.Data == nil {
				return fmt.Errorf("%s has no data for %s: export it with the data, or compare with --no-data", s.name, s.node.Path)
			}
		}
		if string(a.node.Data) != string(b.node.Data) {
			what = append(what, "data")
		} else if !a.zookeeper && !b.zookeeper && !sameType(a.node, b.node) {
			what = append(what, "type")
		}
	}
	hidden := a.zookeeper || b.zookeeper // whether containers and TTLs are hidden
	if isEphemeral(a.node) != isEphemeral(b.node) || (!hidden && a.node.Mode != b.node.Mode) {
		what = append(what, "mode")
	}
	if !hidden && a.node.TTL != b.node.TTL {
		what = append(what, "ttl")
	}
	if d.acls && !sameACL(a.node.ACL, b.node.ACL) {
		what = append(what, "acl")
	}
	if d.counters && a.node.Created != b.node.Created {
		what = append(what, "counter")
	}
	if d.stats {
		fields, err := statDifferences(a, b)
		if err != nil {
			return err
		}
		what = append(what, fields...)
	}
	if len(what) == 0 {
		d.same++
		return nil
	}
	d.changed++
	return d.found(cli.TreeChange{Change: "changed", Path: d.path(b.at), What: what})
}

// sameType reports whether two znodes with equal data take the same texts, and whether documents read them alike. Those do not
// show the empty data of a parent.
func sameType(a, b *client.TreeNode) bool {
	isHidden := func(n *client.TreeNode) bool { return len(n.Data) == 0 && n.Stat != nil && n.Stat.NumChildren > 0 }
	x, y := recordedType(a), recordedType(b)
	if x.IsDeclared() || y.IsDeclared() {
		return x == y
	}
	return x == y || isHidden(a) || isHidden(b) || document.TypeOf(string(a.Data), x) == document.TypeOf(string(b.Data), y)
}

// openACL is the effective ACL of a znode that has none.
var openACL = []wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: "cdrwa"}}

// sameACL reports whether two ACLs are equal as far as they are known. A nil ACL comes from an export without ACLs and
// matches any other. So does the hash "x", which callers without admin permission see in place of the real one.
func sameACL(a, b []wire.ACLEntry) bool {
	return a == nil || b == nil || slices.EqualFunc(a, b, func(x, y wire.ACLEntry) bool {
		if x.Scheme == "digest" && y.Scheme == "digest" {
			user, hash, _ := strings.Cut(x.ID, ":")
			other, sum, _ := strings.Cut(y.ID, ":")
			if user == other && (hash == "x" || sum == "x") {
				return x.Perms == y.Perms
			}
		}
		return x == y
	})
}

package migrate

import (
	"context"
	"maps"
	"slices"
	"strings"

	"holt/internal/base/plural"
	guard "holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// exactConverter converts a tree to a state, and records in the report what is lost or will behave differently.
type exactConverter struct {
	tree     *tree
	report   *Preflight
	dropACLs bool

	builder     *znode.ImportBuilder
	parents     []parentZnode    // the znodes that have children
	timeouts    map[uint64]int64 // of the sessions to import
	schemes     map[string]bool
	lastACL     *acl // neighbors usually share their ACL, so the last conversion is kept
	lastList    guard.List
	lastIsLossy bool

	unstorable, lossyACLs, droppedACLs, orphans, overflowed, unusedContainers, systemACLs examples
}

type parentZnode struct {
	path string // "" for the root
	node *node
}

// convert consumes the tree.
func (c *exactConverter) convert(ctx context.Context, now int64) (_ *znode.State, err error) {
	c.timeouts, c.schemes = map[uint64]int64{}, map[string]bool{}
	c.report.digestUsers = map[string]bool{}
	for id, timeout := range c.tree.timeouts {
		if id != 0 {
			c.timeouts[uint64(id)] = int64(timeout)
			c.report.countSession(int64(timeout))
		}
	}
	quotas := c.convertQuotas()
	if err := c.dropSystemTree(ctx); err != nil {
		return nil, err
	}
	c.survey("", c.tree.root)
	if c.builder, err = znode.NewImportBuilder(znode.Zxid(c.report.Zxid), c.timeouts, now); err != nil {
		return nil, err
	}
	if err := c.addZnodes(ctx); err != nil {
		return nil, err
	}
	for _, q := range quotas {
		if err := c.builder.SetQuota(q.Path, q.QuotaLimits); err != nil {
			return nil, err
		}
	}
	state := c.builder.State()
	c.summarize(state)
	return state, nil
}

// dropSystemTree removes /zookeeper, which the ZooKeeper port provides itself.
func (c *exactConverter) dropSystemTree(ctx context.Context) error {
	visit := findUsersSystemZnodes(c.unstorable.add)
	err := c.tree.walk(ctx, func(f *sourceZnode) (bool, error) {
		// ZooKeeper itself restricts /zookeeper/config, and does so again after a switch back.
		if f.acl != nil && (f.path == systemPath || within(f.path, quotaPath)) {
			c.systemACLs.add(f.path, "")
		}
		return visit(f)
	})
	delete(c.tree.root.children, systemPath[1:])
	return err
}

// survey collects the parents at and below n, and removes the znodes that holt cannot store.
func (c *exactConverter) survey(path string, n *node) {
	if len(n.children) > 0 {
		c.parents = append(c.parents, parentZnode{path, n})
	}
	for name, child := range n.children {
		childPath := path + "/" + name
		if reason := unstorableReason(childPath, child.size); reason != "" {
			c.unstorable.add(childPath, reason)
			delete(n.children, name)
			continue
		}
		if k, _ := kindOf(child.owner, c.tree.isSession); k == ephemeral {
			if _, alive := c.tree.timeouts[child.owner]; !alive { // ZooKeeper deletes such znodes when it starts.
				c.timeouts[uint64(child.owner)] = 0
				c.orphans.add(childPath, "")
			}
		}
		c.survey(childPath, child)
	}
}

// addZnodes adds all znodes in the order of a znode.Tree, which is by parent and then by name.
func (c *exactConverter) addZnodes(ctx context.Context) error {
	if root := c.tree.root; root.size > int64(len(root.data)) {
		c.unstorable.add("/", unstorableReason("/", root.size))
	}
	if err := c.add(znode.Root, c.tree.root); err != nil {
		return err
	}
	slices.SortFunc(c.parents, func(a, b parentZnode) int { return strings.Compare(a.path, b.path) })
	for _, parent := range c.parents {
		if err := ctx.Err(); err != nil {
			return err
		}
		path := znode.Root
		if parent.path != "" {
			path = znode.MustPath(parent.path) // The survey has checked it.
		}
		for _, name := range slices.Sorted(maps.Keys(parent.node.children)) {
			if err := c.add(path.Child(name), parent.node.children[name]); err != nil {
				return err
			}
		}
		parent.node.children = nil // The children's memory can be reused.
	}
	return nil
}

func (c *exactConverter) add(path znode.Path, n *node) error {
	// holt's counters have 64 bits, so one that has become negative continues above 2³¹.
	z := znode.ImportedZnode{
		Path: path, Data: n.data, ACL: c.convertACL(path, n.acl),
		Version: int64(uint32(n.version)), Aversion: int64(uint32(n.aversion)), Ctime: n.ctime, Mtime: n.mtime,
		Czxid: znode.Zxid(n.czxid), Mzxid: znode.Zxid(n.mzxid), Pzxid: znode.Zxid(max(n.pzxid, n.czxid)),
		Children: uint64(len(n.children)),
	}
	z.Created = max(uint64(uint32(n.created)), z.Children)
	if n.version == 0 && n.mzxid != n.czxid {
		z.Version = 1 << 32
	}
	if max(z.Version, z.Aversion, int64(2*z.Created-z.Children)) >= 1<<31 {
		c.overflowed.add(path.String(), "")
	}
	switch k, ms := kindOf(n.owner, c.tree.isSession); k {
	case ephemeral:
		z.Session = uint64(n.owner)
	case container:
		z.Container = true
		c.report.Containers++
		if z.Created == 0 {
			c.unusedContainers.add(path.String(), "")
		}
	case ttl:
		z.TTL = ms
		c.report.TTLs++
	}
	if size := int64(len(n.data)); size > c.report.LargestBytes {
		c.report.LargestPath, c.report.LargestBytes = path.String(), size
	}
	return c.builder.Add(&z)
}

func (c *exactConverter) convertACL(path znode.Path, a *acl) guard.List {
	if a == nil {
		c.schemes["world"] = true
		return guard.List{}
	}
	if a != c.lastACL {
		list, whole := a.list()
		c.lastACL, c.lastList, c.lastIsLossy = a, list, !whole
		for _, id := range a.ids {
			c.schemes[id.scheme] = true
			if id.scheme == "digest" {
				user, _, _ := strings.Cut(id.id, ":")
				c.report.digestUsers[user] = true
			}
		}
	}
	if c.dropACLs {
		c.droppedACLs.add(path.String(), "")
		return guard.List{}
	}
	if c.lastIsLossy {
		c.lossyACLs.add(path.String(), a.String())
	}
	return c.lastList
}

// summarize completes the report.
func (c *exactConverter) summarize(s *znode.State) {
	p := c.report
	p.Znodes, p.DataBytes, p.StateBytes = int64(s.Tree.Len()), s.Tree.Bytes(), s.Size()
	p.Ephemerals, p.Quotas = int64(s.Sessions.NumEphemerals()), int64(s.Quotas.Len())
	p.Schemes = slices.Sorted(maps.Keys(c.schemes))
	if c.schemes["sasl"] && !c.dropACLs {
		p.Add(Setting, "ACLs use the scheme sasl: set HOLT_SASL_JAAS_FILE, or those clients cannot log in")
	}
	if c.schemes["x509"] && !c.dropACLs {
		p.Add(Setting, "ACLs use the scheme x509, so those clients log in with certificates: %s", clientCAAdvice)
	}
	var exceeded examples
	for q := range s.Quotas.All() {
		if q.Hard && q.Exceeded() {
			exceeded.add(q.Path.String(), plural.Count(q.Used.Count, "znode")+", "+plural.Count(q.Used.Bytes, "byte"))
		}
	}
	for _, kind := range []struct {
		severity Severity
		found    examples
		text     string
	}{
		{Blocker, c.unstorable, "holt cannot store %s, and would leave out any descendants too"},
		{Blocker, c.lossyACLs, "holt cannot represent some ACL entries of %s, so those identities would lose their access"},
		{Warning, c.droppedACLs, "--drop-acls opens %s to everyone"},
		{Warning, exceeded, "the hard quota on %s is exceeded, so writes that add to the subtree will fail; holt also counts long paths and ACLs"},
		{Warning, c.systemACLs, "holt does not keep the ACLs in /zookeeper, so if you switch back, set them again on %s"},
		{Warning, c.orphans, "holt will delete %s whose session has already ended"},
		{Warning, c.overflowed, "a version of %s has passed 2³¹ − 1, which holt shows without its sign bit"},
		{Warning, c.unusedContainers, "holt deletes a container that never had a child after 5 minutes, which affects %s"},
	} {
		if kind.found.count > 0 {
			p.Add(kind.severity, kind.text+": %s", plural.Count(kind.found.count, "znode"), kind.found)
		}
	}
}

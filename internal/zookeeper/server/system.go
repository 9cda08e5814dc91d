package server

import (
	"slices"
	"strings"

	"holt/internal/service"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// ZooKeeper has three system znodes that clients expect to find. This port shows them as empty and read-only, although
// they are not in the tree. A real /zookeeper, which HTTP clients can create, is hidden behind them.

const (
	systemName = "zookeeper"
	systemRoot = "/" + systemName
)

var (
	systemRootPath = znode.MustPath(systemRoot)
	// systemChildren are the children of systemRoot. config must be empty, because Curator would replace its connect
	// string with the addresses in it.
	systemChildren = []string{"config", "quota"}
	systemACL, _   = acl.NewList([]acl.Entry{{Scheme: acl.World, Name: acl.Anyone, Perms: acl.Read}})
)

// inSystemTree reports whether p is /zookeeper or below it.
func inSystemTree(p znode.Path) bool {
	rest, ok := strings.CutPrefix(p.String(), systemRoot)
	return ok && (rest == "" || rest[0] == '/')
}

// isSystemZnode reports whether p is one of the three system znodes.
func isSystemZnode(p znode.Path) bool {
	return p == systemRootPath || p.Parent() == systemRootPath && slices.Contains(systemChildren, p.Name())
}

// systemStat returns the stat of a system znode. As in ZooKeeper, a child that was never created lowers the cversion.
func systemStat(p znode.Path) znode.Stat {
	if p != systemRootPath {
		return znode.Stat{}
	}
	n := int64(len(systemChildren))
	return znode.Stat{NumChildren: n, Cversion: -n}
}

// statOf returns the stat of n as this port shows it, where the root has /zookeeper among its children.
func statOf(view service.View, n *znode.Znode) znode.Stat {
	s := clientStat(n)
	if n.Path().IsRoot() {
		s.Cversion--
		if view.Unchecked().Tree.Get(systemRootPath) == nil {
			s.NumChildren++
		}
	}
	return s
}

// systemWriteCode returns the result of an op on a path in the system tree, where nothing can be changed.
func systemWriteCode(r *request, op *znode.Op) code {
	exists := !op.Mode.Sequential() && isSystemZnode(op.Path)
	switch {
	case op.Kind == znode.Create && exists:
		return codeNodeExists
	case op.Kind == znode.Create && isSystemZnode(op.Path.Parent()):
		return codeNoAuth
	case !exists:
		return codeNoNode
	case op.Kind == znode.Delete:
		return codeBadArguments
	case op.Kind != znode.Check:
		return codeNoAuth
	case r.argument != anyVersion && r.argument != 0:
		return codeBadVersion
	}
	return codeOK
}

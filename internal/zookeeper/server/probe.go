package server

import (
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// answerProbe answers an exists for a path that the caller may not read, if service.View.Probe allows it. Curator checks
// every ancestor in this way before it creates a znode. The request sets no watch.
func (x *executor) answerProbe(r *request) (answered bool, err error) {
	if r.opcode != opExists || x.view.Unchecked().Policies == nil {
		return false, nil
	}
	path, invalid := znode.ParsePath(r.path)
	if invalid != nil || inSystemTree(path) || x.view.Require(path, acl.Read) == nil {
		return false, nil
	}
	stat, exists, allowed := x.view.Probe(path)
	switch {
	case !allowed:
		return false, nil
	case !exists:
		return true, x.respond(r.xid, codeNoNode)
	}
	if err := x.begin(r.xid, x.view.Zxid, codeOK); err != nil {
		return true, err
	}
	x.out = appendStat(x.out, &stat, 0)
	return true, x.end()
}

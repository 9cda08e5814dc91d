package server

import (
	"strings"

	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/internal/zookeeper/jute"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// MaxMultiReadBytes limits the response to a multiRead. A larger one is replaced by an error, never cut short.
const MaxMultiReadBytes = 4 * znode.MaxDataBytes

// multiReadItemBytes is the size of a result in a multiRead, without its data or children.
const multiReadItemBytes = 81

// juteNames is the encoding of the names in a list of children.
var juteNames = &znode.NameFormat{Append: jute.AppendText}

// target is the result of looking up the path of a read.
type target struct {
	code  code
	valid bool // whether path is set; a read treats an invalid path as a missing znode
	path  znode.Path
	znode *znode.Znode // nil for a system znode, and unless code is codeOK
}

// lookUp finds a znode in the view on behalf of the caller. The error is set if permission is denied.
func (x *executor) lookUp(text string, forACL bool) (target, error) {
	path, err := znode.ParsePath(text)
	if err != nil {
		return target{code: codeNoNode}, nil
	}
	t := target{valid: true, path: path}
	switch {
	case inSystemTree(path):
		if !isSystemZnode(path) {
			t.code = codeNoNode
		}
	case forACL:
		t.znode, err = x.view.GetACL(path)
	default:
		t.znode, err = x.view.Get(path)
	}
	switch {
	case err == nil:
	case service.ErrorOf(err).Code == service.NoNode:
		t.code, err = codeNoNode, nil
	default:
		t.code = codeNoAuth
	}
	return t, err
}

// find is like lookUp for the path of a request, and records a denial in the audit log.
func (x *executor) find(r *request) target {
	t, denied := x.lookUp(r.path, r.opcode == opGetACL)
	x.auditDenial(r, denied)
	return t
}

func (x *executor) auditDenial(r *request, denied error) {
	if denied != nil {
		x.recordFailure(r, denied)
	}
}

func (t *target) stat(view service.View) znode.Stat {
	if t.znode == nil {
		return systemStat(t.path)
	}
	return statOf(view, t.znode)
}

// read handles exists, getData, getChildren, getChildren2 and getACL.
func (x *executor) read(r *request) (err error) {
	if answered, err := x.answerProbe(r); answered {
		return err
	}
	var t target
	if !r.watch {
		t = x.find(r)
	} else if t, err = x.findAndWatch(r); err != nil {
		return err
	}
	size := responseBytes(r.opcode, &t)
	if err := x.reserveOutput(size); err != nil {
		return err
	}
	if err := x.begin(r.xid, x.view.Zxid, t.code); err != nil {
		return err
	}
	if t.code == codeOK {
		x.growOutput(size + multiReadItemBytes)
		if err := x.appendRead(r.opcode, &t); err != nil {
			return err
		}
	}
	return x.end()
}

// appendRead appends the body of the response to a successful read.
func (x *executor) appendRead(op opcode, t *target) error {
	switch {
	case op == opGetChildren || op == opGetChildren2:
		if err := x.appendChildren(t); err != nil || op == opGetChildren {
			return err
		}
	case op == opGetData && t.znode == nil:
		x.out = jute.AppendText(x.out, "")
	case op == opGetData:
		x.out = appendData(x.out, t.znode)
	case op == opGetACL && t.znode == nil:
		x.out = appendACL(x.out, systemACL, false)
	case op == opGetACL:
		x.out = appendACL(x.out, t.znode.ACL(), !x.view.Can(t.znode, acl.Admin))
	}
	var owner znode.Owner
	if t.znode != nil {
		owner = t.znode.Owner()
	}
	stat := t.stat(x.view)
	x.out = appendStat(x.out, &stat, x.view.ZooKeeperID(owner))
	return nil
}

func (x *executor) appendChildren(t *target) error {
	count := t.stat(x.view).NumChildren
	if count > manyChildren {
		if err := x.c.acquire(limits.Compute, 1); err != nil {
			return err
		}
		defer x.c.claim.Release(limits.Compute, 1)
	}
	x.out = jute.AppendInt(x.out, int32(count))
	switch {
	case count == 0:
	case t.znode == nil:
		for _, name := range systemChildren {
			x.out = jute.AppendText(x.out, name)
		}
	default:
		for names := x.view.Unchecked().Tree.Names(t.path, 0, int(t.znode.NumChildren())); names.More(); {
			if cap(x.out)-len(x.out) < znode.MaxNameRunBytes { // The names may be longer than was estimated.
				x.growOutput(len(x.out))
			}
			x.out = names.AppendRun(x.out, juteNames)
		}
		if count > t.znode.NumChildren() {
			x.out = jute.AppendText(x.out, systemName)
		}
	}
	return nil
}

// multiRead serves all items from one state. As in ZooKeeper, each item succeeds or fails alone and sets no watch.
func (x *executor) multiRead(r *request) error {
	if r.rest != nil {
		return x.handleLong(r, x.multiRead)
	}
	targets, size := make([]target, len(r.items)), 0
	for i := range r.items {
		targets[i] = x.find(&r.items[i])
		size += multiReadItemBytes + responseBytes(r.items[i].opcode, &targets[i])
	}
	if err := x.reserveOutput(min(size, MaxMultiReadBytes)); err != nil {
		return err
	}
	if err := x.begin(r.xid, x.view.Zxid, codeOK); err != nil {
		return err
	}
	x.growOutput(min(size, MaxMultiReadBytes))
	for i := range targets {
		t := &targets[i]
		op := r.items[i].opcode
		if t.code != codeOK {
			x.out = appendFailedItem(x.out, t.code)
		} else {
			x.out = appendItemHeader(x.out, op, codeOK)
			if err := x.appendRead(op, t); err != nil {
				return err
			}
		}
		if len(x.out)-x.start > MaxMultiReadBytes {
			x.out = x.out[:x.start]
			return x.respond(r.xid, x.exceeded(r, "bytes in one response", MaxMultiReadBytes))
		}
	}
	x.out = appendEndOfItems(x.out)
	return x.end()
}

// sync makes the following reads linearizable. Unlike ZooKeeper's, it is confirmed by a quorum.
func (x *executor) sync(r *request) error {
	if !x.synced {
		if err := x.flush(); err != nil {
			return err
		}
		if _, err := x.service.Latest(x.c.ctx, &x.c.caller); err != nil {
			return err
		}
		if err := x.refresh(); err != nil {
			return err
		}
		x.synced = true
	}
	if err := x.begin(r.xid, x.view.Zxid, codeOK); err != nil {
		return err
	}
	x.out = jute.AppendText(x.out, r.path)
	return x.end()
}

// getEphemerals lists the session's own ephemeral znodes whose paths begin with a text.
func (x *executor) getEphemerals(r *request) error {
	if err := x.begin(r.xid, x.view.Zxid, codeOK); err != nil {
		return err
	}
	prefix := r.path
	if strings.TrimSpace(prefix) == "" {
		prefix = ""
	}
	start, count := len(x.out), int32(0)
	x.out = jute.AppendInt(x.out, 0)
	for p := range x.view.Ephemerals(service.SessionRef{Key: x.c.caller.Session}, x.c.session.Owner) {
		if strings.HasPrefix(p.String(), prefix) && !inSystemTree(p) {
			x.out = jute.AppendText(x.out, p.String())
			count++
		}
	}
	jute.PutInt(x.out[start:], count)
	return x.end()
}

// getAllChildrenNumber counts the descendants of a znode. As in ZooKeeper, their ACLs do not matter, but the children of
// a znode that a policy hides are left out.
func (x *executor) getAllChildrenNumber(r *request) error {
	t := x.find(r)
	if t.code != codeOK {
		return x.respond(r.xid, t.code)
	}
	count := int(t.stat(x.view).NumChildren)
	if t.znode != nil && count > 0 {
		if err := x.c.acquire(limits.Searches, 1); err != nil {
			return err
		}
		count = -1 // The scan includes the znode itself.
		for n := range x.view.Unchecked().Tree.Within(t.path, "") {
			if p := n.Path(); p == t.path || !inSystemTree(p) && x.view.PolicyAllows(p.Parent(), acl.Read) {
				count++
			}
		}
		x.c.claim.Release(limits.Searches, 1)
		if t.path.IsRoot() {
			count += 1 + len(systemChildren)
		}
	}
	if err := x.begin(r.xid, x.view.Zxid, codeOK); err != nil {
		return err
	}
	x.out = jute.AppendInt(x.out, int32(count))
	return x.end()
}

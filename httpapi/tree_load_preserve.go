package httpapi

import (
	"fmt"
	"strconv"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// requirePreserving rejects a load with preserve=true unless the caller is the superuser. Such a load can move versions
// back and the zxid of the whole cluster forward.
func (l *treeLoad) requirePreserving() error {
	s := l.req.api.service
	if err := s.RequireSuperuser(&l.req.caller); err != nil {
		return err
	}
	return s.RequireRules("an import that preserves versions and times", znode.SeventhRules)
}

// preserve adds the versions, times and null data of a line to its op, and records the line's highest zxid.
func (l *treeLine) preserve(in *wire.TreeLine) error {
	s := in.Stat
	if s == nil {
		return badArguments("the field stat is missing, and preserve=true requires it")
	}
	l.op.Null = in.Null
	l.op.Preserved = &znode.Preserved{Version: s.Version, Aversion: s.Aversion, Ctime: s.Ctime, Mtime: s.Mtime}
	if l.sourceZxid = znode.Zxid(max(in.SourceZxid, s.Czxid, s.Mzxid, s.Pzxid)); l.sourceZxid > znode.MaxLiftedZxid {
		return badArguments(fmt.Sprintf("the zxid %d is too large to preserve; the limit is %d", l.sourceZxid, znode.MaxLiftedZxid))
	}
	return nil
}

// applyBatch applies batch number n. If the batch preserves metadata, it first lifts the zxid above those of its lines,
// so that no znode gets a lower zxid than it had in the source.
func (l *treeLoad) applyBatch(b *treeBatch, n int) (*znode.Result, error) {
	req := l.req
	write := func(step string, ops []znode.Op) (*znode.Result, error) {
		key := l.key
		if key != "" {
			key += "\x00" + step + " " + strconv.Itoa(n) // No client's key contains a NUL.
		}
		return req.api.service.WriteRetrying(req.r.Context(), &req.caller, key, ops, MaxLoadWait, req.api.ending)
	}
	if b.sourceZxid > 0 {
		if now, err := req.api.service.Current(nil); err != nil || now.Zxid <= b.sourceZxid {
			if res, err := write("lift", []znode.Op{znode.LiftZxidOp(b.sourceZxid)}); err != nil || res.Code != znode.OK {
				return res, err
			}
		}
	}
	return write("tree", b.ops)
}

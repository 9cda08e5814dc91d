package httpapi

import (
	"errors"
	"io"
	"strconv"
	"strings"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// treeShape checks that lines are in preorder: each znode is followed directly by its descendants. Siblings can be in
// any order.
type treeShape struct {
	target    znode.Path // the destination of the first line's znode
	from      string     // the path in the first line, or "" before it is read
	ancestors []treeDir  // the last line's znode and its ancestors
}

// treeDir is a znode whose descendants may still follow.
type treeDir struct {
	from    string // its path in the input
	to      znode.Path
	created uint64 // the number of children ever created in the source
	loaded  uint64 // the number of children loaded
	skipped bool   // whether its whole subtree is skipped
}

// locate returns the destination of a line's znode and the index of its parent in above, which is -1 for the first line.
func (s *treeShape) locate(in *treeLine) (to znode.Path, parent int, err error) {
	path := in.path.String()
	if s.from == "" {
		s.from = path
		return s.target, -1, nil
	}
	if path == s.from || s.from != "/" && !strings.HasPrefix(path, s.from+"/") {
		return to, 0, badArguments(path + " is not below " + s.from + ", the path of the first line").about(in.path)
	}
	up := in.path.Parent().String()
	parent = len(s.ancestors) - 1
	for parent >= 0 && s.ancestors[parent].from != up {
		parent--
	}
	if parent < 0 {
		return to, 0, badArguments("the parent of " + path +
			" is missing or out of order: each znode must be followed directly by its descendants").about(in.path)
	}
	to, err = znode.ParsePath(strings.TrimSuffix(s.target.String(), "/") + strings.TrimPrefix(path, strings.TrimSuffix(s.from, "/")))
	if err != nil {
		return to, 0, badPath(path, err)
	}
	return to, parent, nil
}

// TreeReader validates the lines of a tree exactly as PUT /v1/tree{path} does, without a cluster. It is meant for dry
// runs, and is not safe for concurrent use.
type TreeReader struct {
	// Preserve corresponds to preserve=true. Set it before the first call of Next.
	Preserve bool

	lines   *treeLines
	shape   treeShape
	maxData int
}

// TreeZnode is a znode as it would be loaded.
type TreeZnode struct {
	Path    znode.Path // the destination
	Mode    znode.Mode
	TTL     int64 // in milliseconds
	Data    string
	ACL     []wire.ACLEntry // nil if the line has none
	Skipped bool            // the znode is ephemeral or below one; only Path is set then
	// Preserved is nil unless TreeReader.Preserve is set.
	Preserved *znode.Preserved
}

// NewTreeReader returns a reader for a load at target, on a server that accepts maxData bytes per znode.
func NewTreeReader(r io.Reader, target znode.Path, maxData int) *TreeReader {
	return &TreeReader{lines: newTreeLines(r, service.DataLimit(maxData)), shape: treeShape{target: target}, maxData: maxData}
}

// Next returns the next znode, or io.EOF after the last one. ProblemOf describes any other error.
func (t *TreeReader) Next() (*TreeZnode, error) {
	text, err := t.lines.next()
	if err == io.EOF && t.shape.from == "" {
		return nil, badArguments("the body has no lines")
	}
	if err == io.EOF {
		return nil, io.EOF
	}
	var in treeLine
	if err == nil {
		in, err = parseTreeLine(string(text), service.DataLimit(t.maxData), t.Preserve)
	}
	var out *TreeZnode
	if err == nil {
		out, err = t.take(&in)
	}
	if err != nil {
		return nil, t.lines.lineProblem(err)
	}
	return out, nil
}

func (t *TreeReader) take(in *treeLine) (*TreeZnode, error) {
	s := &t.shape
	to, parent, err := s.locate(in)
	if err != nil {
		return nil, err
	}
	out := &TreeZnode{Path: to, Mode: in.op.Mode, TTL: in.op.TTL, Data: in.op.Data, Preserved: in.op.Preserved}
	if in.op.WithACL {
		for e := range in.op.ACL.Entries() {
			out.ACL = append(out.ACL, wire.ACLEntry{Scheme: e.Scheme.String(), ID: e.Name, Perms: e.Perms.String()})
		}
	}
	if s.ancestors = s.ancestors[:parent+1]; in.ephemeral || parent >= 0 && s.ancestors[parent].skipped {
		out = &TreeZnode{Path: to, Skipped: true}
	}
	s.ancestors = append(s.ancestors, treeDir{from: in.path.String(), to: to, skipped: out.Skipped})
	return out, nil
}

// lineProblem returns the problem for an error in the line that was read last.
func (t *treeLines) lineProblem(err error) *problem {
	at := "line " + strconv.FormatInt(t.n, 10) + ": "
	var p *problem
	switch {
	case errors.Is(err, errLongLine):
		p = hangUp(tooLargeProblem(at+"the line has more than "+strconv.Itoa(t.limit)+" bytes", t.limit, -1))
	case isFull(err):
		p = hangUp(problemOf(err))
	case !t.intact():
		p = hangUp(badArguments(at + "the body was interrupted: " + err.Error()))
	default:
		p = problemOf(err)
		p.Detail = at + p.Detail
	}
	line := t.n
	p.Line = &line
	return p
}

// ProblemOf returns the problem that a server would send for an error of a TreeReader. It returns false for any other
// error.
func ProblemOf(err error) (wire.Problem, bool) {
	var p *problem
	if !errors.As(err, &p) {
		return wire.Problem{}, false
	}
	return p.Problem, true
}

package httpapi

import (
	"errors"
	"io"
	"strconv"
	"strings"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// treeShape is how the lines of a tree hang together: parents first, and all below a znode right behind it. Siblings come in any order.
type treeShape struct {
	target znode.Path // where the first line's znode comes to
	from   string     // the path of the first line; "" before it
	above  []treeDir  // the znodes on the way to the last line, itself included
}

// treeDir is a znode that further lines may be below of.
type treeDir struct {
	from    string // its path in the lines
	to      znode.Path
	created uint64 // children it had created
	loaded  uint64 // children that were loaded
	skipped bool   // with all below
}

// place says where the znode of a line comes to, and which of those above is its parent; -1 of the first line.
func (s *treeShape) place(in *treeLine) (to znode.Path, parent int, err error) {
	path := in.path.String()
	if s.from == "" {
		s.from = path
		return s.target, -1, nil
	}
	if path == s.from || s.from != "/" && !strings.HasPrefix(path, s.from+"/") {
		return to, 0, badArguments(path + " is not below " + s.from + ", the path of the first line").about(in.path)
	}
	up := in.path.Parent().String()
	parent = len(s.above) - 1
	for parent >= 0 && s.above[parent].from != up {
		parent--
	}
	if parent < 0 {
		return to, 0, badArguments("the line of the parent of " + path +
			" is missing, or its lines are not together: parents come first, and all below a znode right behind it").about(in.path)
	}
	to, err = znode.ParsePath(strings.TrimSuffix(s.target.String(), "/") + strings.TrimPrefix(path, strings.TrimSuffix(s.from, "/")))
	if err != nil {
		return to, 0, badPath(path, err)
	}
	return to, parent, nil
}

// TreeReader reads the lines of a tree as PUT /v1/tree{path} does and refuses what that refuses, without a cluster: for who wants to know
// before. It is for one goroutine.
type TreeReader struct {
	lines   *treeLines
	shape   treeShape
	maxData int
}

// TreeZnode is a znode as it would be loaded.
type TreeZnode struct {
	Path    znode.Path // where it comes to
	Mode    znode.Mode
	TTL     int64 // ms
	Data    string
	ACL     []wire.ACLEntry // nil if its line has none
	Skipped bool            // it is an ephemeral, or below one; then there is its path alone
}

// NewTreeReader reads lines whose first znode would come to target, on a server that takes so much data for one.
func NewTreeReader(r io.Reader, target znode.Path, maxData int) *TreeReader {
	return &TreeReader{lines: newTreeLines(r), shape: treeShape{target: target}, maxData: maxData}
}

// Next is the next znode, io.EOF behind the last one. An error is about a line: see ProblemOf.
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
		in, err = parseTreeLine(string(text), t.maxData)
	}
	var out *TreeZnode
	if err == nil {
		out, err = t.take(&in)
	}
	if err != nil {
		return nil, t.lines.fault(err)
	}
	return out, nil
}

func (t *TreeReader) take(in *treeLine) (*TreeZnode, error) {
	s := &t.shape
	to, parent, err := s.place(in)
	if err != nil {
		return nil, err
	}
	out := &TreeZnode{Path: to, Mode: in.op.Mode, TTL: in.op.TTL, Data: in.op.Data}
	if in.op.WithACL {
		for e := range in.op.ACL.Entries() {
			out.ACL = append(out.ACL, wire.ACLEntry{Scheme: e.Scheme.String(), ID: e.Name, Perms: e.Perms.String()})
		}
	}
	if s.above = s.above[:parent+1]; in.ephemeral || parent >= 0 && s.above[parent].skipped {
		out = &TreeZnode{Path: to, Skipped: true}
	}
	s.above = append(s.above, treeDir{from: in.path.String(), to: to, skipped: out.Skipped})
	return out, nil
}

// fault is what is wrong with the line that was read last, or could not be.
func (t *treeLines) fault(err error) *problem {
	at := "line " + strconv.FormatInt(t.n, 10) + ": "
	var p *problem
	switch {
	case errors.Is(err, errLongLine):
		p = hangUp(tooMany(at+"it has more than "+strconv.Itoa(MaxTreeLineBytes)+" bytes", MaxTreeLineBytes, -1))
	case !t.whole():
		p = hangUp(badArguments(at + "the body broke off: " + err.Error()))
	default:
		p = problemOf(err)
		p.Detail = at + p.Detail
	}
	line := t.n
	p.Line = &line
	return p
}

// ProblemOf is what a server would answer to this error of a TreeReader; false if it is none of its.
func ProblemOf(err error) (wire.Problem, bool) {
	var p *problem
	if !errors.As(err, &p) {
		return wire.Problem{}, false
	}
	return p.Problem, true
}

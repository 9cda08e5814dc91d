package httpapi

import (
	"errors"
	"io"
	"mime"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// treeLoad is a tree on its way into the cluster: the goroutine of the request reads lines and gathers a batch while the one before
// it is carried out. What it holds is two batches and a line.
type treeLoad struct {
	treeShape
	req     *request
	replace bool
	parents bool // whether those of target are made
	key     string

	body  slowBody
	lines *treeLines

	batch *treeBatch // being gathered
	under chan batchEnd
	next  int // the number of the next batch
	done  wire.TreeLoaded
	again bool // whether all batches were carried out before, under the same key
}

// putTree answers PUT /v1/tree{path}: loads what GET gave, in batches. Each is a transaction; sent again, what is there already is
// the same.
func (a *API) putTree(req *request) error {
	l := &treeLoad{req: req, body: slowBody{req: req}, batch: new(treeBatch), again: true}
	l.done.SkippedPaths = []string{}
	var err error
	if l.target, err = req.znodePath(); err != nil {
		return err
	}
	if l.replace, err = req.query.flag("replace"); err != nil {
		return err
	}
	if l.parents, err = req.query.flag("parents"); err != nil {
		return err
	}
	if err := req.checkLines(); err != nil {
		return err
	}
	if err := req.countAsStream(); err != nil {
		return err
	}
	l.key = req.key
	if err := req.awaitSeen(); err != nil {
		return err
	}
	defer req.readUntilEnding()()
	l.lines = newTreeLines(&l.body)
	if err := l.run(); err != nil {
		return l.problem(err)
	}
	req.setWriteDeadline(time.Now().Add(a.cfg.AnswerTimeout))
	if l.next == 0 {
		req.setOwnZxid()
	} else {
		req.setZxid(znode.Zxid(l.done.Zxid))
	}
	if l.key != "" && l.again && l.next > 0 {
		req.Header()["Idempotent-Replayed"] = replayed
	}
	return req.writeValue(http.StatusOK, &l.done)
}

// checkLines refuses a body that says it is not lines of JSON, as they are.
func (req *request) checkLines() error {
	for _, coding := range req.r.Header["Content-Encoding"] {
		if !strings.EqualFold(strings.TrimSpace(coding), "identity") {
			return badArguments("the body must come as it is, not in content coding " + quoted(coding))
		}
	}
	t := req.r.Header.Get("Content-Type")
	if t == "" {
		return nil
	}
	if media, _, err := mime.ParseMediaType(t); err != nil || media != typeNDJSON[0] {
		return badArguments("the body is application/x-ndjson (curl -T FILE), not " + quoted(t))
	}
	return nil
}

// readUntilEnding ends the wait for more of the body when the member stops; it gives what ends the watch over it.
func (req *request) readUntilEnding() (end func()) {
	over, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-req.api.ending:
			req.setReadDeadline(time.Now())
		case <-over:
		}
	}()
	return func() { close(over); <-ended }
}

// run reads and loads all lines.
func (l *treeLoad) run() error {
	defer l.abandon()
	for {
		text, err := l.lines.next()
		if err == nil {
			err = l.line(text)
		}
		switch {
		case err == nil:
			continue
		case err == io.EOF && l.from == "":
			return badArguments("the body has no lines")
		case err == io.EOF:
			if err := l.closeDirs(0); err != nil {
				return err
			}
			return l.finishBatches()
		case errors.As(err, new(*batchError)):
			return err
		}
		err = l.lineError(err)
		if l.lines.whole() { // what came before a bad line is loaded, as it would be if the line were the first of another body
			if err := l.finishBatches(); err != nil {
				return err
			}
		}
		return err
	}
}

// line takes a line into the batch.
func (l *treeLoad) line(text []byte) error {
	in, err := parseTreeLine(string(text), l.req.api.settings.MaxDataBytes)
	if err != nil {
		return err
	}
	to, parent, err := l.place(&in)
	switch {
	case err != nil:
		return err
	case parent < 0:
		return l.firstLine(in)
	}
	if err := l.closeDirs(parent + 1); err != nil {
		return err
	}
	return l.load(in, to, &l.above[parent])
}

// firstLine is line for the first, which is at the target wherever it was.
func (l *treeLoad) firstLine(in treeLine) error {
	if !l.target.IsRoot() {
		var ops []znode.Op
		if l.parents {
			for p := l.target.Parent(); !p.IsRoot(); p = p.Parent() {
				ops = append([]znode.Op{znode.LoadOp(p, "", znode.Persistent, 0, false)}, ops...)
			}
		} else {
			ops = append(ops, znode.CheckOp(l.target.Parent()))
		}
		l.batch.ops, l.batch.own = ops, len(ops)
	}
	return l.load(in, l.target, &treeDir{})
}

// load takes a znode into the batch, or notes that it cannot be loaded.
func (l *treeLoad) load(in treeLine, to znode.Path, parent *treeDir) error {
	dir := treeDir{from: in.path.String(), to: to, created: in.created, skipped: in.ephemeral || parent.skipped}
	if dir.skipped {
		l.batch.count(l.lines.n)
		l.batch.skip(to)
	} else {
		parent.loaded++
		op := in.op
		op.Path, op.Replace = to, l.replace
		if err := l.checkACL(&op); err != nil {
			return err
		}
		if err := l.add(op); err != nil {
			return err
		}
		l.batch.count(l.lines.n)
	}
	l.above = append(l.above, dir) // behind the last use of parent, which this may move
	return nil
}

// checkACL refuses an ACL before all members have them in a load. One that is open to all is left out then: it is what a znode that is made has.
func (l *treeLoad) checkACL(op *znode.Op) error {
	if !op.WithACL {
		return nil
	}
	err := l.req.api.service.RequireRules("a tree with ACLs", znode.FifthRules)
	if err != nil && op.ACL.IsOpen() {
		op.WithACL, err = false, nil
	}
	return err
}

// closeDirs ends the znodes deeper than depth: nothing below them follows. What their sequential children are numbered from goes on from
// where it was.
func (l *treeLoad) closeDirs(depth int) error {
	for i := len(l.above) - 1; i >= depth; i-- {
		if d := &l.above[i]; !d.skipped && d.created > d.loaded {
			if err := l.add(znode.RaiseOp(d.to, d.created)); err != nil {
				return err
			}
		}
		l.above = l.above[:i]
	}
	return nil
}

// lineError says which line an error is about.
func (l *treeLoad) lineError(err error) error {
	p := l.lines.fault(err)
	switch {
	case errors.Is(err, errEnding):
		ending := hangUp(refuse(wire.ShuttingDown, "the member is shutting down; send all again to another"))
		ending.Line = p.Line
		return ending
	case errors.Is(err, os.ErrDeadlineExceeded):
		p.Detail = "line " + strconv.FormatInt(l.lines.n, 10) + ": too little arrived within " + l.req.api.cfg.BodyTimeout.String()
	}
	return p
}

// problem is the problem of a load that broke off, with what was done before.
func (l *treeLoad) problem(err error) error {
	req := l.req
	p := problemOf(err)
	if failed := new(batchError); errors.As(err, &failed) {
		p = problemOf(failed.err)
		if p.Line == nil {
			p.Line = &failed.first
		}
	}
	if (p.Code == wire.BadArguments || p.Code == wire.InvalidACL) && l.done.Lines > 0 || p.Code == wire.TooLarge {
		p.Detail += "; the lines before it are loaded"
	}
	p.Loaded = &l.done
	if !p.zxided && l.done.Zxid > 0 {
		p = p.at(znode.Zxid(l.done.Zxid))
	}
	if !p.hangUp && req.r.ProtoMajor == 1 && l.lines.err == nil {
		// A client that is still sending would not read the answer, and a connection that is closed under it might lose it.
		req.setReadDeadline(time.Now().Add(drainTime))
		if _, err := io.CopyN(io.Discard, req.r.Body, MaxDrainBytes); err != io.EOF {
			p.hangUp = true
		}
	}
	req.setWriteDeadline(time.Now().Add(req.api.cfg.AnswerTimeout))
	return p
}

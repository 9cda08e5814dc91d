package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"strings"

	"holt/httpapi"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// there is what a dry run keeps of a znode that is there, so that the lines of an export may come in any order that an import takes.
type there struct {
	mode client.Mode
	ttl  int64 // ms
	data [sha256.Size]byte
	acl  []wire.ACLEntry
}

// compare is --dry-run: it reads the export as a server does, and says what it would make of it.
func (cmd *importCmd) compare(ctx context.Context, con *console, c *client.Client, open func() (io.ReadCloser, error)) error {
	into, err := znode.ParsePath(cmd.Path)
	if err != nil {
		return usageError{err}
	}
	in, err := begun(open, nil)() // first: a member does not wait for whoever reads a tree
	if err != nil {
		return err
	}
	defer in.Close()
	limits, err := c.Limits(ctx)
	if err != nil {
		return err
	}
	live, err := cmd.live(ctx, c, into)
	if err != nil {
		return err
	}
	var made, changed, same, kept, skipped int64
	for export := httpapi.NewTreeReader(in, into, int(limits.DataBytes)); ; {
		n, err := export.Next()
		if err == io.EOF {
			break
		}
		if problem, ok := httpapi.ProblemOf(err); ok {
			return advised{&client.Error{Op: "reading the export", Problem: problem}, "correct the export and run it again", ""}
		}
		if err != nil {
			return err
		}
		change := treeChange{Path: n.Path.String(), What: []string{}}
		old, is := live[change.Path]
		switch {
		case n.Skipped:
			skipped++
			continue
		case !is:
			made++
			change.Change = "added"
		default:
			if change.What = old.differs(n); len(change.What) == 0 {
				same++
				continue
			}
			if cmd.Replace && !slices.ContainsFunc(change.What, func(what string) bool { return what != "data" && what != "acl" }) {
				changed++
				change.Change = "changed"
			} else {
				kept++
				change.Change = "kept"
			}
		}
		if cmd.JSON {
			err = writeJSON(con.out, change)
		} else {
			err = con.printChange(change)
		}
		if err != nil {
			return err
		}
	}
	if cmd.JSON {
		return nil
	}
	_, err = io.WriteString(con.out, summary(made, changed, same, kept, skipped)+"\n")
	return err
}

// live is what there is at and below a path, which an import needs the parent of.
func (cmd *importCmd) live(ctx context.Context, c *client.Client, into znode.Path) (map[string]there, error) {
	all := make(map[string]there)
	tree, err := c.Tree(ctx, into.String(), client.TreeQuery{WithData: true, WithACL: true})
	if errors.Is(err, client.NoNode) {
		if !cmd.Parents {
			_, err := c.Stat(ctx, into.Parent().String(), client.Local)
			if errors.Is(err, client.NoNode) {
				return nil, advised{err, "--parents makes it", ""}
			}
			return all, err
		}
		return all, nil
	}
	if err != nil {
		return nil, err
	}
	defer tree.Close()
	for {
		line, err := tree.Next()
		if err == io.EOF {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		n, err := client.ParseTreeLine(line)
		if err != nil {
			return nil, err
		}
		if slices.Equal(n.ACL, openACL) {
			n.ACL = openACL // which nearly all have: once is enough
		}
		all[strings.Clone(n.Path)] = there{n.Mode, n.TTL.Milliseconds(), sha256.Sum256(n.Data), n.ACL}
	}
}

// differs says in what the znode of an export is another. The root has no mode to differ in.
func (t there) differs(n *httpapi.TreeZnode) []string {
	what := []string{}
	if t.data != sha256.Sum256([]byte(n.Data)) {
		what = append(what, "data")
	}
	if !n.Path.IsRoot() && string(t.mode) != n.Mode.String() {
		what = append(what, "mode")
	}
	if !n.Path.IsRoot() && t.ttl != n.TTL {
		what = append(what, "ttl")
	}
	if !sameACL(t.acl, n.ACL) {
		what = append(what, "acl")
	}
	return what
}

package main

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"holt/httpapi/client"
)

type exportCmd struct {
	clientFlags
	readFlags
	sessionFlags
	Path   string `arg:"" default:"/" help:"The znode that is exported with all below it (/ by default)." completes:"znode"`
	Output string `short:"o" placeholder:"FILE" help:"Where to (standard output by default). A file is there when it is whole, not before; only its owner can read a new one. What is no regular file is written into." completes:"file"`
	NoData bool   `help:"Without the data: for looking and comparing, not for import."`
	NoACLs bool   `name:"no-acls" help:"Without the ACLs: what is imported from it is open to all."`
	Depth  *int   `placeholder:"N" help:"Only so many levels below the znode."`
}

// Help is the end of the help text.
func (cmd *exportCmd) Help() string {
	return `A line of JSON for each znode, parents first, all as they were at one zxid: what holt import reads. How many there were, how
many bytes were written, and the zxid are said on standard error (as JSON with --json). On standard output an export that broke
off looks like one that did not, but for the exit code.`
}

// exported says what an export was, for --json.
type exported struct {
	Path   string `json:"path"`
	Zxid   uint64 `json:"zxid"`
	Znodes int64  `json:"znodes"`
	Bytes  int64  `json:"bytes"` // written

	LeftOut int64 `json:"left_out,omitempty"` // znodes that may not be read; what is below them is not counted
	Masked  int64 `json:"masked,omitempty"`   // znodes whose ACL lacks the hashes
}

// Run exports.
func (cmd *exportCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	if cmd.Depth != nil && *cmd.Depth < 0 {
		return usagef("--depth is a number from 0")
	}
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	tree, err := cmd.as(c).Tree(ctx, cmd.Path, client.TreeQuery{Depth: cmd.Depth, WithData: !cmd.NoData, WithACL: !cmd.NoACLs, Consistency: cmd.Consistency})
	if err != nil {
		return err
	}
	defer tree.Close()
	done := exported{Path: cmd.Path, Zxid: tree.Zxid}
	err = con.save("export", cmp.Or(cmd.Output, stdio), func(w io.Writer) error { return done.write(w, tree) })
	switch {
	case err != nil:
		return err
	case cmd.JSON:
		err = writeJSON(con.err, done)
	default:
		_, err = fmt.Fprintf(con.err, "%d znodes of %s at zxid %d, %d bytes\n", done.Znodes, done.Path, done.Zxid, done.Bytes)
	}
	switch {
	case err != nil:
	case done.LeftOut > 0:
		err = leftOutError(done.LeftOut)
	case done.Masked > 0:
		err = maskedError(done.Masked)
	}
	return err
}

// maskedError is a tree that no import takes: so many of its ACLs lack the hashes.
type maskedError int64

func (n maskedError) Error() string {
	return fmt.Sprintf("no import takes it: you may not change the ACLs of %d of its znodes, so they came without hashes (ask as somebody who may, or --no-acls)", int64(n))
}

// leftOutError is a tree without what its reader may not read: so many znodes, with all below them.
type leftOutError int64

func (n leftOutError) Error() string {
	return fmt.Sprintf("not all of the tree is there: you may not read %d of its znodes, nor what is below them", int64(n))
}

// write writes all that is left of a tree, a line each, and counts it.
func (e *exported) write(w io.Writer, tree *client.Tree) error {
	for {
		line, err := tree.Next()
		if err == io.EOF {
			e.Znodes, e.LeftOut, e.Masked = tree.Lines(), tree.LeftOut(), tree.Masked()
			return nil
		}
		if err != nil {
			return err
		}
		n, err := w.Write(line)
		if err == nil {
			_, err = io.WriteString(w, "\n")
		}
		if err != nil {
			return fmt.Errorf("writing the export: %w", err)
		}
		e.Bytes += int64(n) + 1
	}
}

package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

type aclCmd struct {
	Get aclGetCmd `cmd:"" help:"Print who may do what with a znode, an entry a line."`
	Set aclSetCmd `cmd:"" exits:"3,5,6,7" help:"Say who may do what with a znode. What is below it has ACLs of its own."`
}

type aclGetCmd struct {
	clientFlags
	readFlags
	Path string `arg:"" help:"The znode." completes:"znode"`
}

// Run prints the entries as set takes them.
func (cmd *aclGetCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	list, err := c.ACL(ctx, cmd.Path, cmd.Consistency)
	if err != nil {
		return err
	}
	return cmd.print(con.out, list)
}

func (f *clientFlags) print(w io.Writer, list *wire.ACL) error {
	if f.JSON {
		return writeJSON(w, list)
	}
	for _, e := range list.ACL {
		if _, err := fmt.Fprintf(w, "%s:%s:%s\n", e.Scheme, e.ID, e.Perms); err != nil {
			return err
		}
	}
	return nil
}

type aclSetCmd struct {
	clientFlags
	Path    string   `arg:"" help:"The znode." completes:"znode"`
	Entries []string `arg:"" name:"entry" help:"scheme:id:perms, such as world:anyone:r; auth::cdrwa is --user."`
}

// Run sets the ACL and prints it.
func (cmd *aclSetCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	entries, err := client.ParseACL(cmd.Entries...)
	if err != nil {
		return usageError{err}
	}
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	list, err := c.SetACL(ctx, cmd.Path, entries, client.Any())
	if err != nil {
		return err
	}
	return cmd.print(con.out, list)
}

// openACL is that of a znode without one.
var openACL = []wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: "cdrwa"}}

// sameACL says whether two lists say the same, as far as both are known: nil is a tree without ACLs, and who may not change a list sees no hashes in it.
func sameACL(a, b []wire.ACLEntry) bool {
	return a == nil || b == nil || slices.EqualFunc(a, b, func(x, y wire.ACLEntry) bool {
		if x.Scheme == "digest" && y.Scheme == "digest" {
			user, hash, _ := strings.Cut(x.ID, ":")
			other, sum, _ := strings.Cut(y.ID, ":")
			if user == other && (hash == "x" || sum == "x") {
				return x.Perms == y.Perms
			}
		}
		return x == y
	})
}

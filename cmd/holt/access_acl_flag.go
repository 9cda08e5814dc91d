package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
)

// maxSetConflicts bounds how often set --acl starts over because another client created or deleted the znode.
const maxSetConflicts = 10

// aclFlags is the flag of the subcommands that create znodes.
type aclFlags struct {
	ACL aclText `name:"acl" placeholder:"ENTRY" help:"ACL of the znodes that this command creates, missing parents included, as scheme:id:perms. Repeat the flag or separate entries with commas."`
}

// aclText is an ACL in the format of client.Making.ACL. It is empty if the flag was not given.
type aclText string

// UnmarshalText adds the entries of one occurrence of the flag. An empty value is an error, because an unset shell
// variable must not leave a znode open.
func (a *aclText) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		return errors.New("the ACL is empty; give entries such as auth::cdrwa")
	}
	if _, err := acl.Parse(string(text)); err != nil {
		return err
	}
	if *a != "" {
		*a += ","
	}
	*a += aclText(text)
	return nil
}

// setWithACL writes the data and the ACL in one transaction, whether or not the znode exists.
func (cmd *setCmd) setWithACL(ctx context.Context, c *client.Client, data []byte, only client.Precondition) (w *client.Written, err error) {
	create := func() (*client.Written, error) {
		return c.PutAs(ctx, cmd.Path, data, client.CreateOnly(), client.Making{Parents: cmd.Parents, ACL: string(cmd.ACL)})
	}
	switch {
	case only == client.CreateOnly():
		return create()
	case only != client.Any():
		return cmd.replaceWithACL(ctx, c, data, only)
	case cmd.IdempotencyKey != nil:
		return nil, usagef("--acl with --idempotency-key requires --create, --existing, --version or --tag")
	}
	for range maxSetConflicts {
		if w, err = cmd.replaceWithACL(ctx, c, data, only); !errors.Is(err, client.NoNode) {
			break
		}
		if w, err = create(); !errors.Is(err, client.NodeExists) {
			break
		}
	}
	return w, err
}

// replaceWithACL replaces the ACL and the data of an existing znode. The ACL comes first, so that watchers and the
// history never see the new data under the old ACL.
func (cmd *setCmd) replaceWithACL(ctx context.Context, c *client.Client, data []byte, only client.Precondition) (*client.Written, error) {
	entries := client.CreateOp(cmd.Path, nil, client.Making{ACL: string(cmd.ACL)}).ACL
	done, err := c.Txn(ctx, []wire.Op{{Op: "set_acl", Path: cmd.Path, ACL: entries}, client.SetOp(cmd.Path, data, only)})
	if err != nil {
		return nil, err
	}
	w := &client.Written{Path: cmd.Path}
	if stat := done.Results[1].Stat; stat != nil {
		w.Stat = *stat
	}
	return w, nil
}

// setACLOp returns an op that replaces the ACL of a znode if its ACL has not changed since stat was read.
func setACLOp(path string, entries []wire.ACLEntry, stat *wire.Stat) (wire.Op, error) {
	encoded, err := json.Marshal(entries)
	if err != nil {
		return wire.Op{}, fmt.Errorf("%s: %w", path, err)
	}
	return wire.Op{Op: "set_acl", Path: path, ACL: encoded, Version: &stat.Aversion, Czxid: &stat.Czxid}, nil
}

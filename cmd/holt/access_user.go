package main

import (
	"context"
	"fmt"

	"holt/raftfsm/acl"
)

type digestCmd struct {
	User         string `arg:"" help:"The user name."`
	PasswordFile string `placeholder:"FILE" completes:"file" help:"A file whose first line is the password. Without it, holt prompts for the password or reads it from standard input."`
}

// Help returns the detailed description for --help.
func (cmd *digestCmd) Help() string {
	return `The output is user:hash, which is the form that HOLT_SUPER takes. For a user who has an account or is in the users file,
prefer the ACL entry user:NAME:PERMS. For any other, put the output between "digest:" and the permissions:

    holt acl set /app "digest:$(holt digest bob):cdrwa"`
}

// Run prints the digest. It does not contact the cluster.
func (cmd *digestCmd) Run(ctx context.Context, con *console) error {
	if why := acl.CheckUser(cmd.User); why != "" {
		return usagef("%s", why)
	}
	password, err := con.newPassword(ctx, cmd.User, cmd.PasswordFile)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(con.out, acl.DigestOf(cmd.User, password).Name)
	return err
}

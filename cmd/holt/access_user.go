package main

import (
	"context"
	"fmt"

	"holt/cmd/holt/users"
	"holt/raftfsm/acl"
)

type userCmd struct {
	Add userAddCmd `cmd:"" help:"Add a user to the list of HOLT_USERS_FILE, or give one another password."`
}

type userAddCmd struct {
	Name         string `arg:"" help:"The user."`
	UsersFile    string `env:"HOLT_USERS_FILE" placeholder:"FILE" completes:"file" help:"The list. It is made if it is not there; only its owner can read a new one."`
	PasswordFile string `placeholder:"FILE" completes:"file" help:"File with the password in its first line. Else it is asked for, or comes on standard input."`
}

// Help is the end of the help text.
func (cmd *userAddCmd) Help() string {
	return `The list has a salted, slow hash (bcrypt) of each password, as htpasswd -B writes it. Members read it again by themselves. Each has a list of
its own: copy the file to all. To take a user away, delete the line.

An ACL names a user with their password: after a change of it set the ACL again.`
}

// Run adds.
func (cmd *userAddCmd) Run(ctx context.Context, con *console) error {
	if cmd.UsersFile == "" {
		return usagef("where is the list? --users-file or HOLT_USERS_FILE says so")
	}
	if why := acl.CheckUser(cmd.Name); why != "" {
		return usagef("%s", why)
	}
	password, err := con.newPassword(ctx, cmd.Name, cmd.PasswordFile)
	if err != nil {
		return err
	}
	added, err := users.Set(cmd.UsersFile, cmd.Name, password)
	if err != nil {
		return err
	}
	what := "has another password"
	if added {
		what = "is added"
	}
	_, err = fmt.Fprintf(con.out, "%s %s in %s\n", cmd.Name, what, cmd.UsersFile)
	return err
}

type digestCmd struct {
	User         string `arg:"" help:"The user."`
	PasswordFile string `placeholder:"FILE" completes:"file" help:"File with the password in its first line. Else it is asked for, or comes on standard input."`
}

// Help is the end of the help text.
func (cmd *digestCmd) Help() string {
	return `It prints user:hash, the value of HOLT_SUPER. In an ACL digest: comes before it and the permissions behind:

    holt acl set /app "digest:$(holt digest bob):cdrwa"`
}

// Run prints the digest. No member is asked.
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

package main

import (
	"context"
	"fmt"

	"holt/cmd/holt/users"
	"holt/raftfsm/acl"
)

type userCmd struct {
	Add userAddCmd `cmd:"" help:"Add a user to the users file, or change a password."`
}

type userAddCmd struct {
	Name         string `arg:"" help:"The user name."`
	UsersFile    string `env:"HOLT_USERS_FILE" placeholder:"FILE" completes:"file" help:"The users file. If it does not exist, it is created and is readable only by its owner."`
	PasswordFile string `placeholder:"FILE" completes:"file" help:"A file whose first line is the password. Without it, holt prompts for the password or reads it from standard input."`
}

// Help returns the detailed description for --help.
func (cmd *userAddCmd) Help() string {
	return `The users file stores a salted bcrypt hash of each password, in the format of htpasswd -B. Every member reads its own
copy and reloads it automatically, so copy the file to all members. To remove a user, delete that user's line.

Warning: an ACL identifies a user by a digest of the name and the password. After a password change, the user loses
access until you set those ACLs again.`
}

// Run adds the user or changes the password.
func (cmd *userAddCmd) Run(ctx context.Context, con *console) error {
	if cmd.UsersFile == "" {
		return usagef("no users file given; pass --users-file or set HOLT_USERS_FILE")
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
	format := "changed the password of %s in %s\n"
	if added {
		format = "added %s to %s\n"
	}
	_, err = fmt.Fprintf(con.out, format, cmd.Name, cmd.UsersFile)
	return err
}

type digestCmd struct {
	User         string `arg:"" help:"The user name."`
	PasswordFile string `placeholder:"FILE" completes:"file" help:"A file whose first line is the password. Without it, holt prompts for the password or reads it from standard input."`
}

// Help returns the detailed description for --help.
func (cmd *digestCmd) Help() string {
	return `The output is user:hash, which is the form that HOLT_SUPER takes. In an ACL entry, put it between "digest:" and the
permissions:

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

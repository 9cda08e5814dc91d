package main

import (
	"context"
	"regexp"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

type setCmd struct {
	clientFlags
	sessionFlags
	keyFlags
	Path     string  `arg:"" help:"The znode to write." completes:"znode"`
	Data     string  `arg:"" help:"The data. Use - for standard input, @FILE for a file, and @@x for the text @x."`
	Version  *int64  `xor:"when" placeholder:"N" help:"Write only if the znode exists and has this version (compare-and-swap)."`
	Tag      string  `xor:"when" placeholder:"T" help:"Write only if the znode has this ETag, as printed by holt stat. Unlike a version, an ETag also changes when the znode is deleted and recreated."`
	Create   bool    `xor:"when" help:"Write only if the znode does not exist."`
	Existing bool    `xor:"when" help:"Write only if the znode exists."`
	Parents  bool    `help:"Create missing parents."`
	ACL      aclText `name:"acl" placeholder:"ENTRY" help:"Also set the ACL, as scheme:id:perms, in the same transaction. It replaces the ACL of an existing znode. Repeat the flag or separate entries with commas."`
}

// Run writes the data. It prints nothing, except for the new stat with --json.
func (cmd *setCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	only, err := cmd.precondition()
	if err != nil {
		return err
	}
	data, err := dataOf(cmd.Data, con)
	if err != nil {
		return err
	}
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	writer, err := cmd.keyed(cmd.as(c))
	if err != nil {
		return err
	}
	var w *client.Written
	if cmd.ACL != "" {
		w, err = cmd.setWithACL(ctx, writer, data, only)
	} else {
		w, err = writer.PutAs(ctx, cmd.Path, data, only, client.Making{Parents: cmd.Parents})
	}
	if !cmd.Existing && cmd.Version == nil && cmd.Tag == "" {
		err = suggestParents(err)
	}
	if err != nil || !cmd.JSON {
		return cmd.advise(err)
	}
	return writeJSON(con.out, wire.Written{Path: w.Path, Stat: w.Stat})
}

func (cmd *setCmd) precondition() (client.Precondition, error) {
	switch {
	case cmd.Parents && (cmd.Existing || cmd.Version != nil || cmd.Tag != ""):
		return client.Any(), usagef("--parents cannot be used with --existing, --version or --tag, which require an existing znode")
	case cmd.Create:
		return client.CreateOnly(), nil
	case cmd.Existing:
		return client.Exists(), nil
	}
	return versionOrTag(cmd.Version, cmd.Tag)
}

// tagForm matches an ETag as stat prints it, or a bare version. The quotes are optional.
var tagForm = regexp.MustCompile(`^("[0-9]+(\.[0-9]+)?"|[0-9]+(\.[0-9]+)?)$`)

// versionOrTag returns the precondition for --version and --tag. A value that no znode could match is a usage error
// rather than a failed precondition; otherwise a script that retries failed preconditions would loop forever.
func versionOrTag(version *int64, tag string) (client.Precondition, error) {
	switch {
	case version != nil && *version < 0:
		return client.Any(), usagef("--version must not be negative; omit it to accept any version")
	case version != nil:
		return client.Version(*version), nil
	case tag != "" && !tagForm.MatchString(tag):
		return client.Any(), usagef("--tag %q is not an ETag as printed by 'holt stat'", tag)
	case tag != "":
		return client.Tag(tag), nil
	}
	return client.Any(), nil
}

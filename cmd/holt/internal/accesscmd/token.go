package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"text/tabwriter"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/setting"
)

type Token struct {
	Create tokenCreateCmd `cmd:"" exits:"3,6,7" help:"Create a token for a user and print it."`
	Ls     tokenLsCmd     `cmd:"" exits:"3,6,7" help:"List a user's tokens, without their secrets."`
	Revoke tokenRevokeCmd `cmd:"" exits:"3,6,7" help:"Revoke a token on all members."`
}

type tokenCreateCmd struct {
	cli.ClientFlags
	cli.SessionFlags
	Account string   `arg:"" name:"name" help:"The user that the token logs in as. The user must have an account."`
	Label   string   `name:"name" placeholder:"TEXT" empty:"ok" help:"A label that identifies the token in 'holt token ls'."`
	TTL     lifetime `name:"ttl" placeholder:"DURATION" help:"The token's lifetime, such as 12h or 90d. Without it, the token lives as long as the cluster allows, by default forever."`
}

// Help returns the detailed description for --help.
func (*tokenCreateCmd) Help() string {
	return `The token is printed only once, because the cluster stores only its hash. Save it in a file that only its user can read,
and pass that file to --token-file:

    (umask 077; holt token create pay --name deploy --ttl 90d > pay.token)

Creating a token requires a login with a password: that of the user, or that of a superuser.`
}

// Run prints the token, and nothing else, so that the output can be saved as a token file.
func (cmd *tokenCreateCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	issued, err := c.CreateToken(ctx, cmd.Account, cmd.Label, time.Duration(cmd.TTL))
	if err != nil {
		return err
	}
	if cmd.TTL == 0 && !issued.Expires.IsZero() && !cmd.JSON {
		fmt.Fprintf(con.Err, "the token expires at %s, because the cluster limits the lifetime of tokens\n", timeOr(issued.Expires, ""))
	}
	return con.Report(issued, "%s\n", issued.Secret)
}

// lifetime is a positive duration.
type lifetime time.Duration

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *lifetime) UnmarshalText(text []byte) error {
	d, err := setting.ParseDuration(string(text))
	if err != nil || d <= 0 {
		return fmt.Errorf("expected a positive duration, such as 12h or 90d, not %q", text)
	}
	*l = lifetime(d)
	return nil
}

type tokenLsCmd struct {
	cli.ClientFlags
	cli.ReadFlags
	Account string `arg:"" name:"name" optional:"" empty:"ok" help:"The user. The default is the caller."`
}

// Run prints a table of the tokens that have not expired.
func (cmd *tokenLsCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	user, err := userOrCaller(ctx, c, cmd.Account)
	if err != nil {
		return err
	}
	tokens, err := c.Tokens(ctx, user)
	if err != nil {
		return err
	}
	if cmd.JSON {
		return cli.WriteJSON(con.Out, &wire.Tokens{Tokens: tokens})
	}
	table := tabwriter.NewWriter(con.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "ID\tCREATED\tEXPIRES\tNAME\tLAST USED")
	for _, t := range tokens {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n",
			cli.Printable(t.ID), timeOr(t.Created, "-"), timeOr(t.Expires, "never"), cmp.Or(cli.Printable(t.Name), "-"), timeOr(t.LastUsed, "-"))
	}
	return table.Flush()
}

// timeOr formats a time, or returns the replacement if it is zero.
func timeOr(t time.Time, replacement string) string {
	if t.IsZero() {
		return replacement
	}
	return t.UTC().Format(time.RFC3339)
}

type tokenRevokeCmd struct {
	cli.ClientFlags
	cli.SessionFlags
	Account string `arg:"" name:"name" help:"The user that the token belongs to."`
	ID      string `arg:"" help:"The token's ID, as shown by 'holt token ls'."`
}

// Run revokes the token.
func (cmd *tokenRevokeCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	if err := c.RevokeToken(ctx, cmd.Account, cmd.ID); err != nil {
		return err
	}
	return con.Report(map[string]string{"user": cmd.Account, "revoked": cmd.ID}, "revoked token %s of %s\n", cmd.ID, cli.Printable(cmd.Account))
}

// userOrCaller returns name, or the caller's verified user name if name is empty.
func userOrCaller(ctx context.Context, c *client.Client, name string) (string, error) {
	if name != "" {
		return name, nil
	}
	identities, err := c.WhoAmI(ctx)
	if err != nil {
		return "", err
	}
	for _, id := range identities {
		if id.Scheme == "user" {
			return id.ID, nil
		}
	}
	return "", cli.Usagef("the caller has no account; name the user as an argument")
}

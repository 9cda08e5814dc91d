package cli

import "holt/httpapi/client"

// DocumentFlags are the flags of subcommands that can read a subtree as a document.
type DocumentFlags struct {
	Document bool   `help:"Read the whole subtree as one JSON document."`
	Slashes  string `enum:"split,escape" default:"split" help:"With --document: split (default), or escape to read %2F in a name as a slash."`
}

// DocumentClient returns a client that reads documents as the flags say.
func (f *DocumentFlags) DocumentClient(c *client.Client) (*client.Client, error) {
	switch {
	case client.Slashes(f.Slashes) != client.EscapeSlashes:
		return c, nil
	case !f.Document:
		return nil, Usagef("--slashes requires --document")
	}
	return c.WithSlashes(client.EscapeSlashes), nil
}

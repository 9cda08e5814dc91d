package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/internal/complete"
	"holt/httpapi/client"
)

const (
	// completeTimeout limits the lookup of znode paths, since the user is waiting at the prompt.
	completeTimeout = time.Second
	// maxCompleted is the maximum number of znodes offered.
	maxCompleted = 200
)

type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"The shell: bash, zsh or fish."`
}

// Help returns the detailed description for --help.
func (*completionCmd) Help() string {
	return `Add the matching line to ~/.bashrc, to ~/.zshrc after compinit, or to ~/.config/fish/config.fish. The deb and rpm
packages install the scripts for you.

  source <(holt completion bash)
  source <(holt completion zsh)
  holt completion fish | source

Znode paths are completed too, by querying a member from HOLT_ENDPOINTS or --endpoints.`
}

// Run prints the script.
func (cmd *completionCmd) Run(con *cli.Console) error {
	_, err := fmt.Fprint(con.Out, map[string]string{"bash": complete.Bash, "zsh": complete.Zsh, "fish": complete.Fish}[cmd.Shell])
	return err
}

// completeCmd is the hidden subcommand that the completion scripts run.
type completeCmd struct {
	cli.ClientFlags
	Shell string   `arg:"" enum:"bash,zsh,fish" help:"The calling shell."`
	Words []string `arg:"" help:"The words after the program name, up to the cursor. bash passes the whole line and its own idea of the last word."`
}

// Run prints the completions of the last word, one per line. For zsh and fish, each is followed by a tab and its
// description. The line ":files" asks the shell to complete file names.
func (cmd *completeCmd) Run(ctx context.Context, con *cli.Console, parsed *kong.Context) error {
	words, shown := cmd.Words, func(c complete.Candidate) (string, bool) { return c.Word + "\t" + cli.OneLine(c.Help), true }
	if cmd.Shell == "bash" {
		if len(words) != 2 {
			return cli.Usagef("bash completion takes two arguments: the line and its last word")
		}
		line, piece := words[0], words[1]
		all, typed := complete.SplitBash(line)
		words, shown = all[1:], func(c complete.Candidate) (string, bool) { return complete.ForBash(c.Word, typed, piece) }
	}
	found, files := complete.Line(parsed.Model.Node, words, func(word string, flags map[string]string) []complete.Candidate {
		return cmd.znodes(ctx, word, flags)
	})
	for _, c := range found {
		if line, ok := shown(c); ok && !strings.ContainsFunc(c.Word, unicode.IsControl) {
			fmt.Fprintln(con.Out, line)
		}
	}
	if files {
		fmt.Fprintln(con.Out, ":files")
	}
	return nil
}

// znodes returns the paths that start with word, or nothing if no member responds in time. If the only match has
// children, it is also returned with a trailing slash, so that the shell does not append a space.
func (cmd *completeCmd) znodes(ctx context.Context, word string, flags map[string]string) (found []complete.Candidate) {
	if word == "" {
		word = "/"
	}
	if given, ok := flags["endpoints"]; ok {
		cmd.Endpoints = strings.Split(given, ",")
	}
	cmd.AcceptStaleReads() // A stale suggestion is better than a slow one.
	c, err := cmd.Client()
	if err != nil || word[0] != '/' {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, completeTimeout)
	defer cancel()
	dir := word[:strings.LastIndexByte(word, '/')+1]
	parent := cmp.Or(strings.TrimSuffix(dir, "/"), "/")
	page, err := c.Children(ctx, parent, client.ChildrenQuery{Limit: maxCompleted, Prefix: word[len(dir):], WithStat: true})
	if err != nil {
		return nil
	}
	for _, child := range page.Children {
		found = append(found, complete.Candidate{Word: dir + child.Name})
	}
	switch {
	case page.Next != "":
		found = append(found, complete.Candidate{Word: word, Help: "more matches exist"}) // keeps the shell from inserting a prefix that only this page has in common
	case len(found) == 1 && page.Children[0].Stat.NumChildren > 0:
		found = append(found, complete.Candidate{Word: found[0].Word + "/"})
	}
	return found
}

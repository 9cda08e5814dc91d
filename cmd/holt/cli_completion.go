package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/complete"
	"holt/httpapi/client"
)

const (
	// completeTimeout bounds asking a cluster for znodes while somebody waits for a Tab.
	completeTimeout = time.Second
	// maxCompleted is how many znodes are shown.
	maxCompleted = 200
)

type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

// Help is the end of the help text.
func (*completionCmd) Help() string {
	return `Put this line into ~/.bashrc, into ~/.zshrc behind compinit, or into ~/.config/fish/config.fish; the deb and rpm packages need no line:

  source <(holt completion bash)
  source <(holt completion zsh)
  holt completion fish | source

Paths of znodes are completed, too: at each Tab a member of HOLT_ENDPOINTS or --endpoints is asked for them.`
}

// Run prints the script.
func (cmd *completionCmd) Run(con *console) error {
	_, err := fmt.Fprint(con.out, map[string]string{"bash": complete.Bash, "zsh": complete.Zsh, "fish": complete.Fish}[cmd.Shell])
	return err
}

// completeCmd is what those scripts run.
type completeCmd struct {
	clientFlags
	Shell string   `arg:"" enum:"bash,zsh,fish" help:"Which asks."`
	Words []string `arg:"" help:"Those behind the name of the program, up to the cursor. Of bash the whole line up to there, and what it takes for the last word."`
}

// Run prints what the last word may become, a line each, for zsh and fish with its help behind a tab; and :files where the name of a file fits.
func (cmd *completeCmd) Run(ctx context.Context, con *console, parsed *kong.Context) error {
	words, shown := cmd.Words, func(c complete.Candidate) (string, bool) { return c.Word + "\t" + oneLine(c.Help), true }
	if cmd.Shell == "bash" {
		if len(words) != 2 {
			return usagef("of bash this needs the line and its last word")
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
			fmt.Fprintln(con.out, line)
		}
	}
	if files {
		fmt.Fprintln(con.out, ":files")
	}
	return nil
}

// znodes are those whose paths begin with word; none where no member says so in time. One that is alone and has children is there with a slash as
// well, so that no shell takes the word to have ended.
func (cmd *completeCmd) znodes(ctx context.Context, word string, flags map[string]string) (found []complete.Candidate) {
	if word == "" {
		word = "/"
	}
	if given, ok := flags["endpoints"]; ok {
		cmd.Endpoints = strings.Split(given, ",")
	}
	c, err := cmd.connect()
	if err != nil || word[0] != '/' {
		return nil
	}
	defer c.Close()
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
		found = append(found, complete.Candidate{Word: word, Help: "there are more"}) // what all of these begin with may be more than all have
	case len(found) == 1 && page.Children[0].Stat.NumChildren > 0:
		found = append(found, complete.Candidate{Word: found[0].Word + "/"})
	}
	return found
}

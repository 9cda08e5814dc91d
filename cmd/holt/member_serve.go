//go:build !windows

package main

import (
	"fmt"
	"os"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/member"
)

// serveCmd is holt serve.
type serveCmd struct {
	member.Config `embed:""`
}

// Help is behind the flags in --help.
func (serveCmd) Help() string {
	return "Each flag is also a variable: --http-addr is HOLT_HTTP_ADDR. Flags win; a misspelt variable is an error; an " +
		"empty one counts as unset. With nothing set this is a durable cluster of one on this machine alone."
}

// Run serves until a signal, or until the disk can no longer be trusted.
func (s *serveCmd) Run(parsed *kong.Context) error {
	given := make(map[string]bool)
	for _, f := range parsed.Flags() {
		given[f.Name] = f.Set
	}
	cfg, err := member.Load(s.Config, func(flag string) bool { return given[flag] })
	if err != nil {
		return err
	}
	return member.Run(cfg, member.Process{Version: buildVersion(), CheckLog: checkInChild, Fatal: func(why error) {
		fmt.Fprintln(os.Stderr, sentence("serve", why))
		os.Exit(exitUnusable)
	}})
}

//go:build !windows

package main

import (
	"cmp"
	"context"
	"fmt"
	"text/tabwriter"

	"holt/cmd/holt/member"
	"holt/cmd/holt/setting"
	"holt/raftfsm"
)

// readdressCmd is holt readdress.
type readdressCmd struct {
	Members string `arg:"" name:"list" help:"Where members are now, as in HOLT_CLUSTER: NAME=RAFT_ADDR=URL,… Who is not in it stays where it is."`
	DataDir string `env:"HOLT_DATA_DIR" default:"./holt-data" placeholder:"DIR" help:"The data folder of a member; it must not run (default ${default})." completes:"file"`
	JSON    bool   `name:"json" help:"Print JSON, errors too (as problems, on standard error)."`
}

// Help is behind the flags in --help.
func (readdressCmd) Help() string {
	return "For a cluster of which so many members have moved at once that no majority finds each other. Nothing is lost: only the addresses " +
		"that the folder knows members by become others. (A member that moves while a majority stays tells the others itself.)\n\n" +
		"Stop all members, run this with the same list on each folder, then start all. HOLT_RAFT_ADDR and HOLT_HTTP_ADDR are where a member " +
		"listens now; HOLT_RAFT_ADVERTISE and HOLT_URL, if they are set, must be as in the list. HOLT_CLUSTER counts on the first start only. " +
		"It may be run again, with other addresses, too."
}

// readdressedMember is a member as holt readdress --json prints it.
type readdressedMember struct {
	ID          string `json:"id"`
	RaftAddr    string `json:"raft_addr"`
	URL         string `json:"url"`
	OldRaftAddr string `json:"old_raft_addr"`
	OldURL      string `json:"old_url"`
}

// Run replaces the addresses and tells all there are.
func (cmd *readdressCmd) Run(_ context.Context, con *console) error {
	moved, err := member.ParseMembers(cmd.Members)
	if err != nil {
		return usageError{err}
	}
	for _, m := range moved {
		if setting.Unspecified(m.RaftAddr) {
			return usagef("no other member can reach %q at %s", m.Name, m.RaftAddr)
		}
	}
	cmd.DataDir = cmp.Or(cmd.DataDir, member.DefaultDataDir) // an empty variable counts as unset
	lived, err := raftfsm.Lived(cmd.DataDir)
	if err != nil {
		return err
	}
	if !lived {
		return usagef("--data-dir %s is not the data folder of a member%s", cmd.DataDir, setting.PathHint(cmd.DataDir))
	}
	if err := checkInChild(cmd.DataDir); err != nil {
		return err
	}
	all, err := raftfsm.Readdress(cmd.DataDir, moved)
	if err != nil {
		return err
	}
	if cmd.JSON {
		out := []readdressedMember{}
		for _, m := range all {
			out = append(out, readdressedMember{m.Is.Name, m.Is.RaftAddr, m.Is.URL, m.Was.RaftAddr, m.Was.URL})
		}
		return writeJSON(con.out, out)
	}
	t := tabwriter.NewWriter(con.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "MEMBER\tRAFT ADDRESS\tURL\tWAS AT")
	for _, m := range all {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", m.Is.Name, m.Is.RaftAddr, cmp.Or(m.Is.URL, "-"), m.Was.RaftAddr)
	}
	return t.Flush()
}

//go:build !windows

package membercmd

import (
	"cmp"
	"context"
	"fmt"
	"text/tabwriter"

	"holt/cmd/holt/internal/cli"
	"holt/internal/base/setting"
	"holt/internal/member"
	"holt/raftfsm"
)

// Readdress is holt readdress.
type Readdress struct {
	Members string `arg:"" name:"list" help:"The new addresses, in the format of HOLT_CLUSTER: NAME=RAFT_ADDR=URL,... Members that are not listed keep their addresses."`
	DataDir string `env:"HOLT_DATA_DIR" default:"./holt-data" placeholder:"DIR" help:"The data directory of a stopped member (default ${default})." completes:"file"`
	cli.JSONFlags
}

// Help returns the detailed description for --help.
func (Readdress) Help() string {
	return `Use this when so many members have moved at once that they can no longer form a quorum. It changes only the stored
addresses, so no data is lost. You do not need it while a quorum keeps its addresses, because a member that has moved
then announces its new address itself.

Stop all members, run this subcommand with the same list on each data directory, and start all members again. Set
HOLT_RAFT_ADDR and HOLT_HTTP_ADDR to the new listen addresses. If HOLT_RAFT_ADVERTISE and HOLT_URL are set, they must
match the list. HOLT_CLUSTER is used only on the first start.

It is safe to run this subcommand again, including with different addresses.`
}

// readdressedMember is a member as holt readdress --json prints it.
type readdressedMember struct {
	ID          string `json:"id"`
	RaftAddr    string `json:"raft_addr"`
	URL         string `json:"url"`
	OldRaftAddr string `json:"old_raft_addr"`
	OldURL      string `json:"old_url"`
}

// Run updates the addresses and prints all the members.
func (cmd *Readdress) Run(_ context.Context, con *cli.Console) (err error) {
	defer func() { err = withOwnerAdvice(cmd.DataDir, err) }()
	moved, err := member.ParseMembers(cmd.Members)
	if err != nil {
		return cli.Usage(err)
	}
	for _, m := range moved {
		if setting.Unspecified(m.RaftAddr) {
			return cli.Usagef("no other member can reach %q at %s", m.Name, m.RaftAddr)
		}
	}
	lived, err := raftfsm.Lived(cmd.DataDir)
	if err != nil {
		return err
	}
	if !lived {
		return cli.Usagef("--data-dir %s is not a member's data directory%s", cmd.DataDir, setting.PathHint(cmd.DataDir))
	}
	if err := checkInChild(cmd.DataDir); err != nil {
		return err
	}
	return keepOwner(cmd.DataDir, func() error { return cmd.readdress(con, moved) })
}

func (cmd *Readdress) readdress(con *cli.Console, moved []raftfsm.Member) error {
	all, err := raftfsm.Readdress(cmd.DataDir, moved)
	if err != nil {
		return err
	}
	if cmd.JSON {
		out := []readdressedMember{}
		for _, m := range all {
			out = append(out, readdressedMember{m.Is.Name, m.Is.RaftAddr, m.Is.URL, m.Was.RaftAddr, m.Was.URL})
		}
		return cli.WriteJSON(con.Out, out)
	}
	t := tabwriter.NewWriter(con.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "MEMBER\tRAFT ADDRESS\tURL\tWAS AT")
	for _, m := range all {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", m.Is.Name, m.Is.RaftAddr, cmp.Or(m.Is.URL, "-"), m.Was.RaftAddr)
	}
	return t.Flush()
}

package raftfsm

import (
	"fmt"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// requireDecodable refuses a command that would stop a member of the previous release. The service proposes none, so this is only a
// second line of defense.
func (n *Node) requireDecodable(cmd *command.Command) error {
	if rules := n.progress.latest.Load().state.Rules; rules < znode.Version14Rules && !cmd.FitsVersion13() {
		return fmt.Errorf("%w: the write %s", command.ErrBehind, command.NeedsVersion(znode.Version14Rules, rules))
	}
	return nil
}

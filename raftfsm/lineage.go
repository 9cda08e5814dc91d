package raftfsm

import (
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// newLineage returns a random lineage, which is never the unknown one.
func newLineage() znode.Lineage { return max(znode.Lineage(newOrigin()), 1) }

// rulesCommands returns the commands that switch to the rules r. The lineage shares their entry, so that no state has
// rules that support a lineage but lacks one.
func rulesCommands(r znode.Rules) [][]byte {
	commands := [][]byte{command.NewRules{Rules: r}.Append(nil)}
	if r >= znode.EighthRules {
		commands = append(commands, command.NewLineage{Lineage: newLineage()}.Append(nil))
	}
	return commands
}

// applyLineage applies a NewLineage command. A stale command is ignored.
func (f *fsm) applyLineage(b []byte, stale bool) error {
	var l command.NewLineage
	err := l.Decode(b)
	if err == nil && !stale {
		f.machine.SetLineage(l.Lineage)
	}
	return err
}

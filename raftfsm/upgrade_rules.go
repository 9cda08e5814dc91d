package raftfsm

import (
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// The delay between checks for whether all members support newer rules doubles from minRulesPause to maxRulesPause.
// Members that start together are usually up within the first delay.
const minRulesPause, maxRulesPause = 25 * time.Millisecond, 8 * time.Second

// newerRules returns the newest rules that this member supports, and whether they are newer than the active rules.
func (n *Node) newerRules() (newest znode.Rules, newer bool) {
	newest = command.RulesOf(n.cfg.LogVersion)
	return newest, n.progress.latest.Load().state.Rules < newest
}

// initialRules returns the commands for the first entry of a term. A leader without other members need not check for
// compatibility, so it enables the newest rules immediately.
func (n *Node) initialRules() [][]byte {
	newest, newer := n.newerRules()
	if len(n.servers()) > 1 || !newer {
		return nil
	}
	return [][]byte{command.NewRules{Rules: newest}.Append(nil)}
}

// upgradeRules enables the newest rules once this member is the leader and all members support them. It returns when
// any leader has enabled them.
func (n *Node) upgradeRules() {
	for pause := minRulesPause; ; pause = min(2*pause, maxRulesPause) {
		newest, newer := n.newerRules()
		if !newer {
			return
		}
		if term, leads := n.LeaderTerm(); leads {
			if err := n.proposeRules(term, newest); err != nil {
				n.log.Debug("cannot enable newer rules yet", "error", err)
			}
		}
		again := time.NewTimer(pause)
		select {
		case <-again.C:
		case <-n.termOpened:
			pause = minRulesPause / 2 // the loop doubles it
		case <-n.stop:
		}
		again.Stop()
		if n.ctx.Err() != nil {
			return
		}
	}
}

// proposeRules proposes the newest rules that all members support, if they are newer than the active rules.
func (n *Node) proposeRules(term uint64, newest znode.Rules) error {
	var err error
	for r := newest; r > n.progress.latest.Load().state.Rules; r-- {
		if err = n.checkReadByAll(n.ctx, command.VersionOf(r)); err == nil {
			_, err = n.proposeLogCommand(term, n.rulesCommands(r)...)
			return err
		}
	}
	return err
}

// applyRules applies a change of rules. A stale command is ignored.
func (f *fsm) applyRules(b []byte, stale bool) error {
	var r command.NewRules
	err := r.Decode(b)
	if err == nil && !stale {
		f.machine.SetRules(r.Rules)
	}
	return err
}

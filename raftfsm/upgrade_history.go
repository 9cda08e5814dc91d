package raftfsm

import (
	"errors"
	"fmt"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// A program of cluster version 8 recorded previous versions of znodes incorrectly after it had loaded a snapshot. While a
// cluster is at that version, its healthy members can therefore have different histories. This file
// removes the difference when the version is raised.

// errHistoriesUnknown means that the members' histories could not be compared.
var errHistoriesUnknown = errors.New("the members' histories could not be compared")

// repairHistories compares the given members' histories. If they differ, it returns the commands that discard them all. Every
// member must run a program without the fault, so that histories that are equal now stay equal.
func (n *Node) repairHistories(term uint64, members []server) (commands [][]byte, err error) {
	state := n.progress.latest.Load().state
	if !state.HistoryMayDiffer() {
		return nil, nil
	}
	index, err := n.proposeLogCommand(term, command.Mark{Version: znode.DigestOfHistory}.Append(nil))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotReady, err)
	}
	digests := n.askDigests(index)
	differ := false
	for _, s := range members {
		theirs, ok := digests[s.Name]
		if !ok {
			return nil, fmt.Errorf("%w, because member %s has not caught up", errHistoriesUnknown, s.Name)
		}
		differ = differ || theirs.digest != digests[n.cfg.Name].digest
	}
	if !differ {
		return nil, nil
	}
	n.log.Warn("the members have different previous versions of znodes; raising the cluster version discards them, and keeps all current data")
	// Turning the history off and on again starts an empty one.
	settings := n.progress.latest.Load().state.Settings
	off := command.NewSettings{Settings: znode.Settings{QuotaBytes: settings.QuotaBytes}}
	return [][]byte{off.Append(nil), command.NewSettings{Settings: settings}.Append(nil)}, nil
}

package apitest

import (
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// requireDecodable panics if txns would stop a member of the previous release.
func (n *Node) requireDecodable(txns []znode.Txn) {
	if n.machine.Rules() < znode.Version14Rules && !(&command.Command{Txns: txns}).FitsVersion13() {
		panic("apitest: the API proposed a transaction that needs cluster version 14")
	}
}

package command

import "holt/raftfsm/znode"

// FitsVersion13 reports whether a member that knows only log version 13 can decode the transactions of c.
func (c *Command) FitsVersion13() bool {
	for i := range c.Txns {
		for k := range c.Txns[i].Ops {
			op := &c.Txns[i].Ops[k]
			setsTTL := op.Kind == znode.Set && op.TTL != 0
			if moreFlags(op) != 0 || op.Aversion != nil || setsTTL {
				return false
			}
		}
	}
	return true
}

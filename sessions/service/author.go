package service

import "holt/raftfsm/znode"

// setAuthor names the caller as the author of its transactions, if previous versions are being kept. They are kept only
// under SeventhRules, so an author never reaches a member that cannot decode it.
func (s *Service) setAuthor(c *Caller, txns []znode.Txn) {
	if state, err := s.reader.State(); err != nil || !state.Versions.Enabled() {
		return
	}
	author := znode.NewAuthor(c.Identity.ClaimedUser(), c.Identity.User() != "", c.Address)
	for i := range txns {
		if ops := txns[i].Ops; len(ops) > 1 || ops[0].Session == nil { // A session op changes no persistent znode.
			txns[i].Author = author
		}
	}
}

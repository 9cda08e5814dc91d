package service

import (
	"slices"

	"holt/raftfsm/znode"
)

// setAuthor names the caller as the author of its transactions. The state needs the author for the previous versions of
// znodes, and to charge a stored outcome to its client. Both imply SeventhRules, so an author never reaches a member that
// cannot decode it.
func (c *Caller) setAuthor(state *znode.State, txns []znode.Txn) {
	var author znode.Author
	for i := range txns {
		storesOutcome := txns[i].Once != nil && state.Rules >= znode.EighthRules
		storesVersion := state.Versions.Enabled() && slices.ContainsFunc(txns[i].Ops, mayChangePersistentZnodes)
		if !storesOutcome && !storesVersion {
			continue
		}
		if author == "" {
			author = c.author()
		}
		txns[i].Author = author
	}
}

func mayChangePersistentZnodes(op znode.Op) bool {
	switch op.Kind {
	case znode.Create, znode.Put:
		return !op.Mode.Ephemeral() || op.Parents
	case znode.Set, znode.Delete, znode.Load, znode.SetACL, znode.EraseHistory:
		return true
	}
	return false
}

// author prefers a verified user name to the subject of a certificate, and that to an unverified name.
func (c *Caller) author() znode.Author {
	switch names := c.Identity.Names(); {
	case names.User != "":
		return znode.NewAuthor(names.User, true, c.Address)
	case names.Certificate != "":
		return znode.NewAuthor(names.Certificate, true, c.Address)
	default:
		return znode.NewAuthor(names.UnverifiedUser, false, c.Address)
	}
}

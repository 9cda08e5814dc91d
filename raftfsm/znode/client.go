package znode

import "github.com/cespare/xxhash/v2"

// clientKey identifies the client to which a share of a cluster-wide table is charged. It is an odd hash of a verified
// user name, or of the address of a client that has none. Clients of which neither is known share one key.
type clientKey uint64

// noClient is the key of everything that was stored before EighthRules.
const noClient clientKey = 0

func userKey(name string) clientKey { return clientKey(xxhash.Sum64String(name)<<2 | 1) }

func addressKey(address string) clientKey { return clientKey(xxhash.Sum64String(address)<<2 | 3) }

// clientOf returns the client that sent a transaction. A member that has not caught up forwards transactions without an
// author, but adds the caller's identities if an ACL or a policy requires them.
func (m *Machine) clientOf(txn *Txn) clientKey {
	switch author := txn.Author; {
	case m.rules < EighthRules:
		return noClient
	case author.User() != "" && !author.Unverified():
		return userKey(author.User())
	case author != "":
		return addressKey(string(author[1 : 1+author.addressBytes()]))
	case txn.Who.User() != "":
		return userKey(txn.Who.User())
	}
	return addressKey("")
}

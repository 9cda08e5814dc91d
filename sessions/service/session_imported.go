package service

import (
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"

	"holt/raftfsm/znode"
)

// errAwaitingImport turns away a client whose session may still be imported.
var errAwaitingImport = errors.New("the client has a session of a ZooKeeper server, and the tree is empty; " +
	"it is disconnected until 'holt import --exact' has finished, or until it is restarted")

// zooKeeperPassword returns the password that ZooKeeper gives the session with an ID: the first bytes of a java.util.Random
// whose seed is the ID combined with a public constant. Anyone can compute it.
func zooKeeperPassword(sessionID uint64) (password SessionID) {
	const secret, multiplier, increment, mask = 0xB3415C00, 0x5DEECE66D, 0xB, 1<<48 - 1
	seed := sessionID ^ secret ^ multiplier
	for i := 0; i < len(password); i += 4 {
		seed = (seed*multiplier + increment) & mask
		binary.LittleEndian.PutUint32(password[i:], uint32(seed>>16))
	}
	return password
}

// findForTakeOver returns the live session for which a ZooKeeper client presents this ID and password, or nil if the client
// must be told that its session has expired. After an error, the client must be told nothing. seen is the client's last zxid.
func findForTakeOver(state *znode.State, id uint64, password SessionID, seen znode.Zxid) (*znode.Session, error) {
	sessions, key := state.Sessions, password.Key()
	if own := sessions.Get(znode.Owner(id)); own != nil && subtle.ConstantTimeCompare(own.Key[:], key[:]) == 1 {
		return own, nil
	}
	if password != zooKeeperPassword(id) {
		return nil, nil
	}
	after, before, imported := sessions.ImportGap()
	// A zxid whose counter is 0 marks an election, which changes nothing. Clients see one if the servers are stopped in turn.
	seenMissing := seen > after && seen < before && uint32(seen) != 0
	owner := sessions.ImportedOwner(id)
	live := sessions.Get(owner)
	switch {
	case owner != 0 && live == nil: // Whatever the client has seen, it would otherwise retry forever.
		return nil, nil
	case !imported && state.Tree.Len() == 1:
		return nil, errAwaitingImport
	case seenMissing: // The client may believe that it holds a lock that the imported tree gives to another session.
		return nil, fmt.Errorf("the client has seen zxid %#x, but the imported files end at %#x; "+
			"import the files of the newest server with --replace, or restart the client", uint64(seen), uint64(after))
	}
	return live, nil
}

package login

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"holt/raftfsm/znode"
)

// tokenUses remembers when each token was last accepted by this member. It has at most one entry for each token that
// existed at the last call of TokenUses or was created since.
type tokenUses struct {
	mu     sync.RWMutex // guards byHash
	byHash map[znode.TokenHash]*lastUse
}

// lastUse is a time in seconds since the Unix epoch. All credentials of one token share it.
type lastUse struct{ atomic.Int64 }

// touch sets the time to now. It writes at most once a second, so that a busy token's requests do not contend.
func (u *lastUse) touch() {
	if now := time.Now().Unix(); u.Load() != now {
		u.Store(now)
	}
}

func (u *lastUse) unixMilli() int64 { return u.Load() * 1000 }

func (t *tokenUses) find(hash znode.TokenHash) *lastUse {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byHash[hash]
}

func (t *tokenUses) findOrAdd(hash znode.TokenHash) *lastUse {
	if use := t.find(hash); use != nil {
		return use
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byHash == nil {
		t.byHash = make(map[znode.TokenHash]*lastUse)
	}
	if t.byHash[hash] == nil {
		t.byHash[hash] = new(lastUse)
	}
	return t.byHash[hash]
}

// LastUsed returns the time of a token's last known use, on this member or as recorded for the cluster, in milliseconds
// since the Unix epoch. It returns 0 if there is none.
func (a *Authenticator) LastUsed(token *znode.Token) int64 {
	if use := a.tokenUses.find(token.Hash); use != nil {
		return max(token.LastUsed, use.unixMilli())
	}
	return token.LastUsed
}

// TokenUses returns the uses on this member that are more than minAge later than those in the replicated accounts. It
// also forgets the tokens that no longer exist.
func (a *Authenticator) TokenUses(minAge time.Duration) (uses []znode.TokenUse) {
	t := &a.tokenUses
	t.mu.RLock()
	all := maps.Clone(t.byHash)
	t.mu.RUnlock()
	accounts, err := a.cfg.Accounts.Current() // These are at least as new as the accounts that accepted any token above.
	if err != nil {
		return nil
	}
	for hash, use := range all {
		account := accounts.ByToken(hash)
		if account == nil {
			t.mu.Lock()
			delete(t.byHash, hash)
			t.mu.Unlock()
		} else if at := use.unixMilli(); at-account.Token(hash).LastUsed > minAge.Milliseconds() {
			uses = append(uses, znode.TokenUse{Hash: hash, At: at})
		}
	}
	return uses
}

package znode

import (
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/btree"
)

// Limits of the accounts.
const (
	// MaxAccounts limits the number of accounts, including the removed ones, whose names stay on record.
	MaxAccounts = 50_000
	// MaxAccountNameBytes limits the name of an account.
	MaxAccountNameBytes = 128
	// MaxAccountGroups limits the groups of one account, so that all its identities fit in an acl.Who.
	MaxAccountGroups = 32
	// MaxAccountTokens limits the unexpired tokens of one account.
	MaxAccountTokens = 100
	// MaxTokens limits the tokens of all accounts together.
	MaxTokens = 100_000
	// MaxTokenNameBytes limits the name of a token.
	MaxTokenNameBytes = 128
	// MaxPasswordHashBytes limits the hash of a password.
	MaxPasswordHashBytes = 256
)

// Account is a replicated user. It is immutable.
type Account struct {
	Name string
	// Removed marks the record of a removed account. It has no password, groups or tokens, and keeps the name from
	// falling back to the users file or to an unverified login.
	Removed bool
	// PasswordHash is a slow hash, which this package treats as opaque. It is "" if the account has no password.
	PasswordHash string
	// Groups is sorted and has no duplicates.
	Groups []string
	// Tokens is in order of creation.
	Tokens []Token
}

// TokenHash is the SHA-256 hash of a token's secret.
type TokenHash [sha256.Size]byte

// ID returns the public identifier of the token.
func (h TokenHash) ID() string { return hex.EncodeToString(h[:8]) }

// Token describes a token of an account. Its times are in milliseconds since the Unix epoch.
type Token struct {
	Hash    TokenHash
	Name    string // a label for people; it may be empty and need not be unique
	Created int64
	Expires int64 // 0 if the token never expires
	// LastUsed is 0 if no use has been recorded. Only RecordTokenUse sets it.
	LastUsed int64
}

// Expired reports whether the token has expired at the time now.
func (t *Token) Expired(now int64) bool { return t.Expires != 0 && t.Expires <= now }

// Token returns the account's token with the given hash, or nil.
func (a *Account) Token(h TokenHash) *Token {
	if i := slices.IndexFunc(a.Tokens, func(t Token) bool { return t.Hash == h }); i >= 0 {
		return &a.Tokens[i]
	}
	return nil
}

// Accounts is an immutable table of accounts. A nil *Accounts is the empty table.
type Accounts struct {
	byName  sortedMap[string, *Account]
	byToken sortedMap[string, *Account] // keyed by the bytes of the TokenHash
	bytes   int                         // total size of the encoded accounts
	sum     uint64                      // sum of the hashes of the encoded accounts
}

// Any reports whether an account exists or has existed.
func (t *Accounts) Any() bool { return t != nil }

// Lookup returns the record with the given name, which may be that of a removed account, or nil.
func (t *Accounts) Lookup(name string) *Account {
	if t == nil {
		return nil
	}
	a, _ := t.byName.Get(name)
	return a
}

// Get returns the account with the given name, or nil if there is none or it was removed.
func (t *Accounts) Get(name string) *Account {
	if a := t.Lookup(name); a != nil && !a.Removed {
		return a
	}
	return nil
}

// ByToken returns the account that has a token with the given hash, or nil. The token may have expired.
func (t *Accounts) ByToken(h TokenHash) *Account {
	if t == nil {
		return nil
	}
	a, _ := t.byToken.Get(string(h[:]))
	return a
}

// All yields the accounts that have not been removed, sorted by name.
func (t *Accounts) All() iter.Seq[*Account] {
	return func(yield func(*Account) bool) {
		if t != nil {
			mapOf(t.byName).Scan(func(_ string, a *Account) bool { return a.Removed || yield(a) })
		}
	}
}

// The overhead of an account and of a token in the size of a state, in addition to their encodings.
const accountOverhead, tokenOverhead = 192, 128

// size returns the table's contribution to the size of the state.
func (t *Accounts) size() int64 {
	if t == nil {
		return 0
	}
	return int64(t.bytes + t.byName.Len()*accountOverhead + t.byToken.Len()*tokenOverhead)
}

// digestSum returns the table's contribution to the Digest, which is 0 for the empty table.
func (t *Accounts) digestSum() uint64 {
	if t == nil {
		return 0
	}
	return t.sum
}

// clone returns a copy-on-write copy of t, which put may modify until the copy is shared.
func (t *Accounts) clone() *Accounts {
	if t == nil {
		return &Accounts{byName: new(btree.Map[string, *Account]), byToken: new(btree.Map[string, *Account])}
	}
	return &Accounts{byName: mapOf(t.byName).Copy(), byToken: mapOf(t.byToken).Copy(), bytes: t.bytes, sum: t.sum}
}

// put stores a, in place of any record with its name.
func (t *Accounts) put(a *Account) {
	if old, replaced := t.byName.Set(a.Name, a); replaced {
		t.updateTotals(old, -1)
		for _, token := range old.Tokens {
			t.byToken.Delete(string(token.Hash[:]))
		}
	}
	t.updateTotals(a, +1)
	for _, token := range a.Tokens {
		t.byToken.Set(string(token.Hash[:]), a)
	}
}

func (t *Accounts) updateTotals(a *Account, sign int) {
	encoded := appendAccount(nil, a)
	var h hasher
	h.add(sectionAccounts, xxhash.Sum64(encoded))
	t.bytes += sign * len(encoded)
	t.sum += uint64(sign) * h.sum()
}

// withinLimits reports whether the table has at most MaxAccounts records and MaxTokens tokens.
func (t *Accounts) withinLimits() bool {
	return t.byName.Len() <= MaxAccounts && t.byToken.Len() <= MaxTokens
}

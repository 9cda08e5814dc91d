package znode

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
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

// AccountAction is the type of an AccountChange.
type AccountAction uint8

// The actions. Their numbers are stored in the log.
const (
	// SetUser creates an account or changes its password or groups.
	SetUser AccountAction = iota + 1
	// RemoveUser removes an account together with its tokens.
	RemoveUser
	// CreateToken adds a token to an account, and discards the account's expired tokens.
	CreateToken
	// RevokeToken removes a token.
	RevokeToken
	accountActions
)

var accountActionNames = [accountActions]string{
	SetUser: "set_user", RemoveUser: "remove_user", CreateToken: "create_token", RevokeToken: "revoke_token",
}

func (a AccountAction) String() string {
	if a > 0 && a < accountActions {
		return accountActionNames[a]
	}
	return "unknown"
}

// AccountChange holds the arguments of a ChangeAccount op. It contains only hashes, which the proposer has computed.
//
// Apply rejects it with NoAuth if the caller may not make it, with NoNode if the account or the token does not exist,
// with NodeExists if MustBeNew is violated, and with QuotaExceeded at a limit.
type AccountChange struct {
	Action AccountAction
	User   string

	// PasswordHash is the new hash for SetUser, or "" to keep the password.
	PasswordHash string
	// Groups, which must be sorted, replaces the account's groups if SetGroups is true.
	Groups    []string
	SetGroups bool
	// MustExist and MustBeNew are preconditions of SetUser.
	MustExist, MustBeNew bool

	// Token is the token that CreateToken adds. RevokeToken uses only its Hash.
	Token Token
}

// Flags of an encoded AccountChange.
const (
	changeSetGroups = 1 << iota
	changeMustExist
	changeMustBeNew
)

// Op returns the op that makes the change. The change must be valid.
func (c *AccountChange) Op() Op { return Op{Kind: ChangeAccount, Path: Root, Data: c.encode()} }

func (c *AccountChange) encode() string {
	var flags byte
	for flag, set := range [...]bool{changeSetGroups: c.SetGroups, changeMustExist: c.MustExist, changeMustBeNew: c.MustBeNew} {
		if set {
			flags |= byte(flag)
		}
	}
	b := appendString(appendString([]byte{byte(c.Action), flags}, c.User), c.PasswordHash)
	return string(appendToken(appendGroups(b, c.Groups), &c.Token))
}

// AccountChange returns the arguments of a valid ChangeAccount op. They do not share memory with the op.
func (op *Op) AccountChange() AccountChange {
	r := checkedReader{b: []byte(op.Data)}
	action, flags := AccountAction(r.byte()), r.byte()
	return AccountChange{
		Action: action, User: r.str(MaxAccountNameBytes), PasswordHash: r.str(MaxPasswordHashBytes), Groups: r.groups(), Token: r.token(),
		SetGroups: flags&changeSetGroups != 0, MustExist: flags&changeMustExist != 0, MustBeNew: flags&changeMustBeNew != 0,
	}
}

// Validate returns an error if Apply cannot process the change. The error is suitable for showing to the client.
func (c *AccountChange) Validate() error {
	switch {
	case c.Action == 0 || c.Action >= accountActions:
		return fmt.Errorf("unknown account action %d", c.Action)
	case len(c.PasswordHash) > MaxPasswordHashBytes:
		return errors.New("the password hash is too long")
	}
	return errors.Join(CheckAccountName(c.User), checkGroups(c.Groups), c.Token.validate())
}

func (op *Op) validateAccountChange() error {
	if op.Kind != ChangeAccount {
		return nil
	}
	c := op.AccountChange()
	if !op.Path.IsRoot() || c.encode() != op.Data {
		return fmt.Errorf("the arguments of %s are malformed", op.Kind)
	}
	return c.Validate()
}

// growsAccounts reports whether the op can make the accounts larger. Taking access away must work on a full disk.
func (op *Op) growsAccounts() bool {
	action := op.AccountChange().Action
	return action != RemoveUser && action != RevokeToken
}

// Permitted reports whether a caller that is not a superuser may make the change to its own account a. A user can
// change the password and the tokens, but not the groups.
func (c *AccountChange) Permitted(a *Account) bool {
	return a != nil && c.Action != RemoveUser && (!c.SetGroups || slices.Equal(c.Groups, a.Groups))
}

// changeAccount applies a ChangeAccount op. It is alone in its transaction, so it never has to be rolled back.
func (m *Machine) changeAccount(op *Op) OpResult {
	c := op.AccountChange()
	old := m.accounts.Get(c.User)
	switch {
	case m.rules < AccountRules:
		return refused(BadArguments, op.Path, nil) // The proposer should have checked the rules.
	case !m.caller.Super() && !(m.caller.IsUser(c.User) && c.Permitted(old)):
		return refused(NoAuth, op.Path, nil)
	case old == nil && (c.Action != SetUser || c.MustExist), c.Action == RevokeToken && old.Token(c.Token.Hash) == nil:
		return refused(NoNode, op.Path, nil)
	case old != nil && c.MustBeNew, c.Action == CreateToken && m.accounts.ByToken(c.Token.Hash) != nil:
		return refused(NodeExists, op.Path, nil)
	}
	changed, table := c.applyTo(old, m.now), m.accounts.clone()
	table.put(changed)
	if len(changed.Tokens) > MaxAccountTokens || !table.withinLimits() {
		return refused(QuotaExceeded, op.Path, nil)
	}
	if !m.tokensWithinShare(table, changed) {
		return exceeded(ShareLimit, op.Path)
	}
	m.accounts, m.dirty = table, true
	return OpResult{Created: old == nil}
}

// applyTo returns the account that results from the change. old is nil for a new account.
func (c *AccountChange) applyTo(old *Account, now int64) *Account {
	a := Account{Name: c.User}
	if old != nil {
		a = *old
	}
	switch c.Action {
	case SetUser:
		if c.PasswordHash != "" {
			a.PasswordHash = c.PasswordHash
		}
		if c.SetGroups {
			a.Groups = c.Groups
		}
	case RemoveUser:
		a = Account{Name: c.User, Removed: true}
	case CreateToken:
		a.Tokens = append(slices.DeleteFunc(slices.Clone(a.Tokens), func(t Token) bool { return t.Expired(now) }), c.Token)
	case RevokeToken:
		a.Tokens = slices.DeleteFunc(slices.Clone(a.Tokens), func(t Token) bool { return t.Hash == c.Token.Hash })
	}
	return &a
}

// MaxTokenUses limits the tokens of one RecordTokenUse op.
const MaxTokenUses = 1000

// TokenUse says that a token was used at a time, in milliseconds since the Unix epoch.
type TokenUse struct {
	Hash TokenHash
	At   int64
}

// RecordTokenUseOp returns an op that advances Token.LastUsed. It ignores tokens that no longer exist, so it is never
// rejected and is safe to repeat. It takes 1 to MaxTokenUses uses and requires TokenUseRules.
func RecordTokenUseOp(uses []TokenUse) Op {
	var b []byte
	for _, use := range uses {
		b = appendNums(append(b, use.Hash[:]...), uint64(use.At))
	}
	return Op{Kind: RecordTokenUse, Path: Root, Data: string(b)}
}

// tokenUses returns the arguments of a RecordTokenUse op, and whether they are well-formed.
func (op *Op) tokenUses() (uses []TokenUse, ok bool) {
	r := checkedReader{b: []byte(op.Data)}
	for len(r.b) > 0 && len(uses) < MaxTokenUses {
		var use TokenUse
		copy(use.Hash[:], r.take(len(use.Hash)))
		use.At = int64(r.num())
		uses = append(uses, use)
	}
	return uses, !r.bad && len(r.b) == 0 && len(uses) > 0
}

func (op *Op) validateTokenUses() error {
	if op.Kind != RecordTokenUse {
		return nil
	}
	if _, ok := op.tokenUses(); !ok || !op.Path.IsRoot() {
		return fmt.Errorf("the arguments of %s are malformed", op.Kind)
	}
	return nil
}

// recordTokenUse applies a RecordTokenUse op. It is alone in its transaction, so it never has to be rolled back.
func (m *Machine) recordTokenUse(op *Op) OpResult {
	if m.rules < TokenUseRules {
		return refused(BadArguments, op.Path, nil) // The proposer should have checked the rules.
	}
	uses, _ := op.tokenUses()
	var changed []*Account
	copies := make(map[*Account]*Account)
	for _, use := range uses {
		at := min(use.At, m.now) // A time from a clock that is far ahead would hide all later uses.
		old := m.accounts.ByToken(use.Hash)
		if old == nil || old.Token(use.Hash).LastUsed >= at {
			continue
		}
		if copies[old] == nil {
			a := *old
			a.Tokens = slices.Clone(a.Tokens)
			copies[old], changed = &a, append(changed, &a)
		}
		token := copies[old].Token(use.Hash)
		token.LastUsed = max(token.LastUsed, at)
	}
	if len(changed) > 0 {
		m.accounts, m.dirty = m.accounts.clone(), true
		for _, a := range changed {
			m.accounts.put(a)
		}
	}
	return OpResult{}
}

// hasUsedTokens reports whether a use has been recorded for any token of the account.
func (a *Account) hasUsedTokens() bool {
	return slices.ContainsFunc(a.Tokens, func(t Token) bool { return t.LastUsed != 0 })
}

// hasUsedTokens reports whether a use has been recorded for any token, which only TokenUseRules can store.
func (t *Accounts) hasUsedTokens() bool {
	for a := range t.All() {
		if a.hasUsedTokens() {
			return true
		}
	}
	return false
}

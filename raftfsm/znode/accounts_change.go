package znode

import (
	"errors"
	"fmt"
	"slices"
)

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
	case m.rules < SeventhRules:
		return refused(BadArguments, op.Path, nil) // The proposer should have checked the rules.
	case !m.caller.Super() && !(m.caller.IsUser(c.User) && c.Permitted(old)):
		return refused(NoAuth, op.Path, nil)
	case old == nil && (c.Action != SetUser || c.MustExist), c.Action == RevokeToken && old.Token(c.Token.Hash) == nil:
		return refused(NoNode, op.Path, nil)
	case old != nil && c.MustBeNew, c.Action == CreateToken && m.accounts.ByToken(c.Token.Hash) != nil:
		return refused(NodeExists, op.Path, nil)
	}
	changed, table := c.applyTo(old, m.now), m.accounts.clone()
	if table.put(changed); len(changed.Tokens) > MaxAccountTokens || !table.withinLimits() {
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

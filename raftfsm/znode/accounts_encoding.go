package znode

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"holt/raftfsm/acl"
)

// sectionAccounts is the tag of the accounts in an encoded state, and the prefix of their hashes. The section holds
// their number, and then each encoded account as a string, sorted by name.
const sectionAccounts = 11

// maxAccountBytes is an upper bound on the size of an encoded account.
const maxAccountBytes = 32 << 10

// Flags of an encoded account.
const (
	accountRemoved  = 1
	accountLastUsed = 2 // the tokens are followed by the time of each one's last use
)

// appendAccount appends the encoding of an account.
func appendAccount(b []byte, a *Account) []byte {
	if !a.hasUsedTokens() {
		return appendCredentials(b, a, 0)
	}
	b = appendCredentials(b, a, accountLastUsed)
	for i := range a.Tokens {
		b = appendNums(b, uint64(a.Tokens[i].LastUsed))
	}
	return b
}

// appendCredentials appends the name, the flags, the password hash, the groups and the tokens.
func appendCredentials(b []byte, a *Account, flags byte) []byte {
	if a.Removed {
		flags |= accountRemoved
	}
	b = appendString(append(appendString(b, a.Name), flags), a.PasswordHash)
	b = appendNums(appendGroups(b, a.Groups), uint64(len(a.Tokens)))
	for i := range a.Tokens {
		b = appendToken(b, &a.Tokens[i])
	}
	return b
}

func appendGroups(b []byte, groups []string) []byte {
	b = appendNums(b, uint64(len(groups)))
	for _, g := range groups {
		b = appendString(b, g)
	}
	return b
}

func appendToken(b []byte, t *Token) []byte {
	return appendNums(appendString(append(b, t.Hash[:]...), t.Name), uint64(t.Created), uint64(t.Expires))
}

func (c *checkedReader) groups() (groups []string) {
	for n := c.num(); n > 0 && !c.bad; n-- {
		groups = append(groups, c.str(acl.MaxGroupBytes))
	}
	return groups
}

func (c *checkedReader) token() (t Token) {
	copy(t.Hash[:], c.take(len(t.Hash)))
	t.Name, t.Created, t.Expires = c.str(MaxTokenNameBytes), int64(c.num()), int64(c.num())
	return t
}

// decodeAccount parses and validates an untrusted encoding.
func decodeAccount(b []byte) (*Account, error) {
	c := checkedReader{b: b}
	name, flags := c.str(MaxAccountNameBytes), c.byte()
	a := &Account{Name: name, Removed: flags&accountRemoved != 0}
	a.PasswordHash, a.Groups = c.str(MaxPasswordHashBytes), c.groups()
	for n := c.num(); n > 0 && !c.bad; n-- {
		a.Tokens = append(a.Tokens, c.token())
	}
	if flags&accountLastUsed != 0 {
		for i := range a.Tokens {
			a.Tokens[i].LastUsed = int64(c.num())
		}
	}
	switch {
	case c.bad || !slices.Equal(b, appendAccount(nil, a)) || len(a.Tokens) > MaxAccountTokens:
		return nil, errors.New("the encoding is invalid")
	case a.Removed && (a.PasswordHash != "" || len(a.Groups)+len(a.Tokens) > 0):
		return nil, errors.New("a removed account has credentials or groups")
	}
	for i := range a.Tokens {
		if err := a.Tokens[i].validate(); err != nil {
			return nil, err
		}
	}
	return a, errors.Join(CheckAccountName(a.Name), checkGroups(a.Groups))
}

// CheckAccountName returns an error if no account can have this name.
func CheckAccountName(name string) error {
	if len(name) > MaxAccountNameBytes {
		return fmt.Errorf("the user name is %d bytes; the limit for an account is %d", len(name), MaxAccountNameBytes)
	}
	if problem := acl.CheckUser(name); problem != "" {
		return errors.New(problem)
	}
	return nil
}

func checkGroups(groups []string) error {
	if len(groups) > MaxAccountGroups {
		return fmt.Errorf("the account has %d groups; the limit is %d", len(groups), MaxAccountGroups)
	}
	for i, g := range groups {
		if problem := acl.CheckGroup(g); problem != "" {
			return errors.New(problem)
		}
		if i > 0 && groups[i-1] >= g {
			return errors.New("the groups must be sorted and unique")
		}
	}
	return nil
}

func (t *Token) validate() error {
	switch {
	case len(t.Name) > MaxTokenNameBytes || !utf8.ValidString(t.Name) || strings.ContainsFunc(t.Name, unicode.IsControl):
		return fmt.Errorf("a token's name must be UTF-8 text of at most %d bytes, without control characters", MaxTokenNameBytes)
	case min(t.Created, t.Expires, t.LastUsed) < 0:
		return errors.New("a token's times must not be negative")
	}
	return nil
}

func hasAccounts(s *State) bool { return s.Accounts.Any() }

func (e *encoder) accounts(s *State) {
	e.num(uint64(s.Accounts.byName.Len()))
	mapOf(s.Accounts.byName).Scan(func(_ string, a *Account) bool {
		e.buf = appendAccount(e.buf[:0], a)
		e.num(uint64(len(e.buf)))
		e.write(e.buf)
		return e.err == nil
	})
}

func (d *decoder) accounts(s *State) error {
	table, last, tokens := s.Accounts.clone(), "", 0
	for range d.count(MaxAccounts) {
		b, err := d.str(maxAccountBytes)
		if err != nil {
			return err
		}
		a, err := decodeAccount(b)
		if err != nil {
			return corrupt("the account after %q is invalid: %v", last, err)
		}
		if a.hasUsedTokens() && s.Rules < TokenUseRules {
			return corrupt("the account %q records the use of tokens, which its rules do not allow", a.Name)
		}
		table.put(a)
		if tokens += len(a.Tokens); a.Name <= last || tokens != table.byToken.Len() || !table.withinLimits() {
			return corrupt("the account %q is out of order, or its tokens are duplicates or too numerous", a.Name)
		}
		s.Accounts, last = table, a.Name
	}
	return nil
}

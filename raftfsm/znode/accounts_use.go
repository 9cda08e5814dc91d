package znode

import (
	"fmt"
	"slices"
)

// MaxTokenUses limits the tokens of one RecordTokenUse op.
const MaxTokenUses = 1000

// TokenUse says that a token was used at a time, in milliseconds since the Unix epoch.
type TokenUse struct {
	Hash TokenHash
	At   int64
}

// RecordTokenUseOp returns an op that advances Token.LastUsed. It ignores tokens that no longer exist, so it is never
// rejected and is safe to repeat. It takes 1 to MaxTokenUses uses and requires EighthRules.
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
	if m.rules < EighthRules {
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

// hasUsedTokens reports whether a use has been recorded for any token, which only EighthRules can store.
func (t *Accounts) hasUsedTokens() bool {
	for a := range t.All() {
		if a.hasUsedTokens() {
			return true
		}
	}
	return false
}

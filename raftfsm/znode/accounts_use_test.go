package znode

import "testing"

// rigWithTokens returns a rig at the time 5000, in which ann has the tokens 1 and 2.
func rigWithTokens(t *testing.T, rules Rules) *rig {
	r := newRig(t).at(5000)
	r.SetRules(rules)
	r.changeAs("root", AccountChange{Action: SetUser, User: "ann"})
	r.changeAs("root", AccountChange{Action: CreateToken, User: "ann", Token: Token{Hash: TokenHash{1}}})
	r.changeAs("root", AccountChange{Action: CreateToken, User: "ann", Token: Token{Hash: TokenHash{2}}})
	return r
}

func (r *rig) recordUses(uses ...TokenUse) Code {
	r.Helper()
	txn := &Txn{Ops: []Op{RecordTokenUseOp(uses)}}
	if err := txn.Validate(); err != nil {
		r.Fatal(err)
	}
	return r.Apply(txn).Code
}

func TestTheLastUseOfATokenOnlyAdvances(t *testing.T) {
	r := rigWithTokens(t, NewestRules)
	before := r.State()
	r.recordUses(TokenUse{TokenHash{1}, 3000}, TokenUse{TokenHash{1}, 2000}, TokenUse{TokenHash{2}, 9000}, TokenUse{TokenHash{3}, 1000})
	after := decode(t, r.encoded())
	if tokens := after.Accounts.Get("ann").Tokens; tokens[0].LastUsed != 3000 || tokens[1].LastUsed != 5000 {
		t.Errorf("tokens = %+v, want the last uses 3000 and 5000, which is the machine's time", tokens)
	}
	if before.Accounts.hasUsedTokens() || after.Digest() != r.Digest() {
		t.Error("the earlier state has changed, or the digest changes in a snapshot")
	}
	r.recordUses(TokenUse{TokenHash{1}, 2500}, TokenUse{TokenHash{3}, 4000})
	if r.Zxid() != after.Zxid {
		t.Errorf("zxid = %d after uses that change nothing, want %d", r.Zxid(), after.Zxid)
	}
	if dropped := before.AccessDroppedBy(after); dropped != nil {
		t.Errorf("AccessDroppedBy() = %v for a backup that differs only in the last uses, want nil", dropped)
	}
	if plain := after.Plain(); plain.Rules != EighthRules {
		t.Errorf("Plain() has the rules %d, which cannot store a use", plain.Rules)
	}
}

func TestUsesOfTokensNeedEighthRules(t *testing.T) {
	r := rigWithTokens(t, SeventhRules)
	if code := r.recordUses(TokenUse{TokenHash{1}, 3000}); code != BadArguments || r.accounts.hasUsedTokens() {
		t.Errorf("code = %s, want %s and no change", code, BadArguments)
	}
}

func TestMalformedUsesOfTokensAreRejected(t *testing.T) {
	valid := RecordTokenUseOp([]TokenUse{{TokenHash{1}, 3000}})
	invalid := []Op{RecordTokenUseOp(make([]TokenUse, MaxTokenUses+1))}
	for n := range len(valid.Data) {
		invalid = append(invalid, Op{Kind: RecordTokenUse, Path: Root, Data: valid.Data[:n]})
	}
	for _, op := range invalid {
		if op.Validate() == nil {
			t.Errorf("Validate() = nil for %d bytes of data, want an error", len(op.Data))
		}
	}
}

package znode

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"holt/raftfsm/acl"
)

func accountRig(t testing.TB) *rig {
	r := newRig(t)
	r.SetRules(NewestRules)
	return r
}

// changeAs applies a change as the given user, or as the superuser if the name is "root".
func (r *rig) changeAs(user string, c AccountChange) Code {
	r.Helper()
	id := acl.ID{Scheme: acl.User, Name: user}
	if user == "root" {
		id = acl.ID{Scheme: acl.Super}
	}
	who, _ := acl.NewWho(id)
	txn := &Txn{Who: who, Ops: []Op{c.Op()}}
	if err := txn.Validate(); err != nil {
		r.Fatal(err)
	}
	return r.Apply(txn).Code
}

// modelAccount is an account in the naive model.
type modelAccount struct {
	hash   string
	groups []string
	tokens map[TokenHash]bool
}

func applyToModel(model map[string]*modelAccount, caller string, c AccountChange) Code {
	a := model[c.User]
	if caller != "root" && (caller != c.User || a == nil || c.Action == RemoveUser || c.SetGroups && !slices.Equal(c.Groups, a.groups)) {
		return NoAuth
	}
	if a == nil && (c.Action != SetUser || c.MustExist) {
		return NoNode
	}
	switch c.Action {
	case SetUser:
		if a != nil && c.MustBeNew {
			return NodeExists
		} else if a == nil {
			a = &modelAccount{tokens: map[TokenHash]bool{}}
			model[c.User] = a
		}
		if c.PasswordHash != "" {
			a.hash = c.PasswordHash
		}
		if c.SetGroups {
			a.groups = c.Groups
		}
	case RemoveUser:
		delete(model, c.User)
	case CreateToken:
		for _, other := range model {
			if other.tokens[c.Token.Hash] {
				return NodeExists
			}
		}
		a.tokens[c.Token.Hash] = true
	case RevokeToken:
		if !a.tokens[c.Token.Hash] {
			return NoNode
		}
		delete(a.tokens, c.Token.Hash)
	}
	return OK
}

// Random changes to users and tokens, by the superuser and by ordinary users, give the same codes and accounts as a
// naive model. The digest changes exactly on success, earlier states are unaffected, and the accounts survive
// snapshots.
func TestAccountsMatchANaiveModel(t *testing.T) {
	const tokens = 6
	rng, r, model := rand.New(rand.NewPCG(1, 2)), accountRig(t), map[string]*modelAccount{}
	users := []string{"ann", "bob", "cid"}
	for step := range 3000 {
		c := AccountChange{Action: SetUser + AccountAction(rng.IntN(4)), User: users[rng.IntN(3)]}
		if c.Action == SetUser {
			c.PasswordHash, c.MustExist, c.MustBeNew = []string{"", "h1", "h2"}[rng.IntN(3)], rng.IntN(5) == 0, rng.IntN(5) == 0
			c.Groups, c.SetGroups = [][]string{nil, {"a"}, {"a", "b"}}[rng.IntN(3)], rng.IntN(2) == 0
		} else {
			c.Token.Hash[0] = byte(rng.IntN(tokens))
		}
		caller := []string{"root", "root", c.User, "bob"}[rng.IntN(4)]
		before := r.State()
		accountBefore := fmt.Sprint(before.Accounts.Lookup(c.User))
		got, want := r.changeAs(caller, c), applyToModel(model, caller, c)
		if got != want || (got != OK) != (r.Digest() == before.Digest()) || fmt.Sprint(before.Accounts.Lookup(c.User)) != accountBefore {
			t.Fatalf("step %d: %+v as %s = %s, want %s; the digest went from %v to %v, want a change exactly on success; the earlier state has the account %s, want %s", step, c, caller, got, want, before.Digest(), r.Digest(), fmt.Sprint(before.Accounts.Lookup(c.User)), accountBefore)
		}
		if step%100 == 0 {
			reloaded := decode(t, r.encoded())
			if reloaded.Digest() != r.Digest() || reloaded.LiveBytes() != r.liveBytes() {
				t.Fatalf("step %d: the snapshot has the digest %v and %d live bytes, want %v and %d", step, reloaded.Digest(), reloaded.LiveBytes(), r.Digest(), r.liveBytes())
			}
			r.Machine = FromState(reloaded)
		}
		actual := map[string]*modelAccount{}
		for a := range r.accounts.All() {
			actual[a.Name] = &modelAccount{a.PasswordHash, a.Groups, map[TokenHash]bool{}}
		}
		for i := range tokens {
			if a := r.accounts.ByToken(TokenHash{byte(i)}); a != nil {
				actual[a.Name].tokens[TokenHash{byte(i)}] = a == r.accounts.Get(a.Name)
			}
		}
		if !reflect.DeepEqual(actual, model) {
			for _, user := range users {
				t.Logf("%s has the account %+v, and %+v in the model", user, actual[user], model[user])
			}
			t.Fatalf("step %d: after %+v as %s, the accounts %v differ from the model", step, c, caller, slices.Sorted(maps.Keys(actual)))
		}
	}
}

// The digest depends on an account's existence, password hash and groups, and on each token's hash, name, creation time
// and expiry.
func TestTheStateDigestCoversAccountsAndTheirTokens(t *testing.T) {
	seen := map[Digest]bool{}
	for _, c := range []AccountChange{
		{Action: SetUser}, {Action: SetUser, PasswordHash: "h"}, {Action: SetUser, SetGroups: true, Groups: []string{"g"}}, {Action: RemoveUser},
		{Action: CreateToken}, {Action: CreateToken, Token: Token{Hash: TokenHash{1}}}, {Action: CreateToken, Token: Token{Name: "n"}},
		{Action: CreateToken, Token: Token{Created: 1}}, {Action: CreateToken, Token: Token{Expires: 1}},
	} {
		r := accountRig(t)
		c.User = "ann"
		if r.changeAs("root", AccountChange{Action: SetUser, User: "ann"}) != OK || r.changeAs("root", c) != OK || seen[r.State().Digest()] {
			t.Errorf("after %+v, the account is %+v and the digest is a duplicate: %t; want the change applied and a new digest", c, r.accounts.Get("ann"), seen[r.State().Digest()])
		}
		seen[r.State().Digest()] = true
	}
}

// An account with MaxAccountTokens tokens gets QuotaExceeded for another one. Once a token has expired, the new token
// replaces it.
func TestExpiredTokensMakeRoomForNewOnes(t *testing.T) {
	r := accountRig(t).at(1000)
	r.changeAs("root", AccountChange{Action: SetUser, User: "ann"})
	add := func(i int) Code {
		return r.changeAs("ann", AccountChange{Action: CreateToken, User: "ann", Token: Token{Hash: TokenHash{byte(i)}, Expires: int64(2000 + i)}})
	}
	for i := range MaxAccountTokens {
		add(i)
	}
	if code := add(MaxAccountTokens); code != QuotaExceeded {
		t.Errorf("a token above the limit got %s, want QuotaExceeded", code)
	}
	r.at(2000)
	code := add(MaxAccountTokens)
	if expired, valid := r.accounts.ByToken(TokenHash{0}) != nil, r.accounts.ByToken(TokenHash{1}) != nil; code != OK || expired || !valid {
		t.Errorf("adding a token after one expired = %s, expired token kept = %t, valid token kept = %t, want ok, false and true", code, expired, valid)
	}
}

func TestTheLargestAccountSurvivesASnapshot(t *testing.T) {
	r := accountRig(t)
	c := AccountChange{Action: SetUser, User: fmt.Sprintf("%0*d", MaxAccountNameBytes, 0), PasswordHash: fmt.Sprintf("%0*d", MaxPasswordHashBytes, 0), SetGroups: true}
	for i := range MaxAccountGroups {
		c.Groups = append(c.Groups, fmt.Sprintf("%0*d", acl.MaxGroupBytes, i))
	}
	r.changeAs("root", c)
	for i := range MaxAccountTokens {
		token := Token{Hash: TokenHash{byte(i)}, Name: fmt.Sprintf("%0*d", MaxTokenNameBytes, i), Created: 1 << 62, Expires: 1 << 62}
		r.changeAs("root", AccountChange{Action: CreateToken, User: c.User, Token: token})
	}
	if a := decode(t, r.encoded()).Accounts.Get(c.User); a == nil || len(a.Tokens) != MaxAccountTokens {
		t.Errorf("the decoded account is %+v, want one with %d tokens", a, MaxAccountTokens)
	}
}

func TestMalformedAccountOpsAndSnapshotsAreRejected(t *testing.T) {
	valid := AccountChange{Action: SetUser, User: "ann", PasswordHash: "h", SetGroups: true, Groups: []string{"a", "b"}}
	op := valid.Op()
	var invalid []Txn
	for n := range len(op.Data) {
		invalid = append(invalid, Txn{Ops: []Op{{Kind: ChangeAccount, Path: Root, Data: op.Data[:n]}}})
	}
	for _, c := range []AccountChange{{User: "ann"}, {Action: SetUser}, {Action: SetUser, User: "ann", Groups: []string{"b", "a"}}} {
		invalid = append(invalid, Txn{Ops: []Op{c.Op()}})
	}
	invalid = append(invalid, Txn{Ops: []Op{op, create("/a")}}, Txn{Ops: []Op{op}, Once: &Once{}},
		Txn{Ops: []Op{{Kind: ChangeAccount, Path: Root, Data: op.Data + "x"}}}, Txn{Ops: []Op{{Kind: ChangeAccount, Path: path("/a"), Data: op.Data}}})
	for _, txn := range invalid {
		if txn.Validate() == nil {
			t.Errorf("Validate(%+v) = nil, want an error", txn)
		}
	}
	r := accountRig(t)
	r.changeAs("root", valid)
	r.changeAs("root", AccountChange{Action: CreateToken, User: "ann", Token: Token{Name: "n"}})
	checkDamageIsDetected(t, r.encoded())
}

// Restore does not bring back an account that was removed after the backup, but RestoreWithAccess does. A cluster that
// never had accounts gets those of the backup from Restore too.
func TestRestoreKeepsAccountsUnlessAccessIsRestored(t *testing.T) {
	r := accountRig(t)
	r.changeAs("root", AccountChange{Action: SetUser, User: "ann"})
	backup := decode(t, encode(t, r.State().Plain()))
	r.changeAs("root", AccountChange{Action: RemoveUser, User: "ann"})
	r.Restore(backup)
	if r.State().Accounts.Get("ann") != nil {
		t.Error("an old backup brought back a removed account")
	}
	r.RestoreWithAccess(backup)
	if r.State().Accounts.Get("ann") == nil {
		t.Error("a restore with access did not bring back the account")
	}
	fresh := accountRig(t)
	fresh.Restore(backup)
	if fresh.State().Accounts.Get("ann") == nil {
		t.Error("a cluster without accounts did not get those of the backup")
	}
}

// After random transactions, rollbacks and snapshots, HasDigestEntry reports a user exactly if some znode's ACL has a
// digest entry for that user.
func TestTheIndexOfDigestEntriesFollowsTheTree(t *testing.T) {
	rng, r := rand.New(rand.NewPCG(3, 4)), accountRig(t)
	super, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	lists := []acl.List{{}, singleEntryACL(acl.DigestOf("ann", "1"), acl.All), singleEntryACL(acl.DigestOf("ann", "2"), acl.Read), singleEntryACL(acl.DigestOf("bob", "1"), acl.All)}
	for step := range 2000 {
		var ops []Op
		for range 1 + rng.IntN(3) { // Many of these transactions are rolled back.
			p, l := []string{"/a", "/b", "/a/c"}[rng.IntN(3)], lists[rng.IntN(len(lists))]
			ops = append(ops, []Op{{Kind: Put, Path: path(p), ACL: l, Parents: true}, SetACLOp(path(p), l), DeleteTreeOp(path(p))}[rng.IntN(3)])
		}
		r.Apply(&Txn{Who: super, Ops: ops})
		states := []*State{r.State()}
		if step%100 == 0 {
			states = append(states, decode(t, r.encoded()))
		}
		for _, s := range states {
			for _, user := range []string{"ann", "bob"} {
				want := false
				for n := range s.Tree.All() {
					want = want || slices.Contains(slices.Collect(n.acl.DigestUsers()), user)
				}
				if s.HasDigestEntry(user) != want {
					t.Fatalf("step %d: HasDigestEntry(%s) = %t, want %t", step, user, !want, want)
				}
			}
		}
	}
}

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

// A token's LastUsed never decreases, is capped at the machine's time, and survives a snapshot. Uses that change nothing
// consume no zxid. A backup with recorded uses needs Version9Rules, and AccessDroppedBy ignores them.
func TestTheLastUseOfATokenOnlyAdvances(t *testing.T) {
	r := rigWithTokens(t, NewestRules)
	before := r.State()
	r.recordUses(TokenUse{TokenHash{1}, 3000}, TokenUse{TokenHash{1}, 2000}, TokenUse{TokenHash{2}, 9000}, TokenUse{TokenHash{3}, 1000})
	after := decode(t, r.encoded())
	if tokens := after.Accounts.Get("ann").Tokens; tokens[0].LastUsed != 3000 || tokens[1].LastUsed != 5000 {
		t.Errorf("tokens = %+v, want the last uses 3000 and 5000, which is the machine's time", tokens)
	}
	if before.Accounts.hasUsedTokens() || after.Digest() != r.Digest() {
		t.Errorf("the earlier state has used tokens: %t, want false; the snapshot's digest is %v, want %v", before.Accounts.hasUsedTokens(), after.Digest(), r.Digest())
	}
	r.recordUses(TokenUse{TokenHash{1}, 2500}, TokenUse{TokenHash{3}, 4000})
	if r.Zxid() != after.Zxid {
		t.Errorf("zxid = %d after uses that change nothing, want %d", r.Zxid(), after.Zxid)
	}
	if dropped := before.AccessDroppedBy(after); dropped != nil {
		t.Errorf("AccessDroppedBy() = %v for a backup that differs only in the last uses, want nil", dropped)
	}
}

func TestRecordingTokenUsesRequiresVersion9(t *testing.T) {
	r := rigWithTokens(t, Version8Rules)
	if code := r.recordUses(TokenUse{TokenHash{1}, 3000}); code != BadArguments || r.accounts.hasUsedTokens() {
		t.Errorf("recording a use under Version8Rules = %s, stored = %t, want %s and false", code, r.accounts.hasUsedTokens(), BadArguments)
	}
}

func TestATruncatedOrOversizedRecordTokenUseOpIsInvalid(t *testing.T) {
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

// A nearly full disk refuses only ops that grow the state, so access can still be taken away.
func TestTakingAccessAwayDoesNotCountAsGrowth(t *testing.T) {
	for action, want := range map[AccountAction]bool{SetUser: true, CreateToken: true, RemoveUser: false, RevokeToken: false} {
		change := AccountChange{Action: action, User: "ann"}
		if op := change.Op(); op.Grows() != want {
			t.Errorf("Grows() of %s = %t, want %t", action, !want, want)
		}
	}
}

package znode

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"holt/raftfsm/acl"
)

func callerNamed(t testing.TB, user string) acl.Who {
	id := acl.ID{Scheme: acl.User, Name: user}
	if user == "root" {
		id = acl.ID{Scheme: acl.Super}
	}
	who, err := acl.NewWho(id)
	if err != nil {
		t.Fatal(err)
	}
	return who
}

// teamRig returns a machine on which the users pay and search each have a subtree with a policy and a hard quota.
func teamRig(t testing.TB, sizeLimit int64) *rig {
	r := limitedRig(t, sizeLimit)
	for _, team := range []string{"pay", "search"} {
		r.Apply(policyChange(t, "root", "/"+team, team))
		r.setHardQuota("/"+team, 100, 10_000)
	}
	return r
}

// policyChange returns a transaction in which the caller gives the subtree at p to a user.
func policyChange(t testing.TB, caller, p, user string) *Txn {
	policy := guard(acl.ID{Scheme: acl.User, Name: user}, acl.All)
	return &Txn{Who: callerNamed(t, caller), Ops: []Op{SetPolicyOp(path(p), policy)}}
}

func TestATeamCannotFillTheStateWithPolicies(t *testing.T) {
	const sizeLimit = 16 << 20
	r := teamRig(t, sizeLimit)
	long := func(team string, i int) string { return fmt.Sprintf("/%s/%d%s", team, i, strings.Repeat("n", 4000)) }
	flood := r.applyUntilRejected(ShareLimit, func(i int) *Txn { return policyChange(t, "search", long("search", i), "search") })
	if size := r.policies.size(); size > sizeLimit/32 || size < sizeLimit/33 {
		t.Errorf("one team's policies take %d bytes, want nearly %d", size, sizeLimit/32)
	}
	if got := r.applyUntilRejected(ShareLimit, func(i int) *Txn { return policyChange(t, "pay", long("pay", i), "pay") }); got < flood/2-1 {
		t.Errorf("the second team could set %d policies after the first had set %d, want half as many", got, flood)
	}
	for name, txn := range map[string]*Txn{
		"the superuser's policy":    policyChange(t, "root", long("search", -1), "search"),
		"a change of the same size": policyChange(t, "search", long("search", 0), "SEARCH"),
		"a removal":                 {Who: callerNamed(t, "search"), Ops: []Op{RemovePolicyOp(path(long("search", 1)))}},
	} {
		if got := r.Apply(txn).Code; got != OK {
			t.Errorf("%s = %s, want ok", name, got)
		}
	}
}

func TestTheLastPoliciesAreKeptForTheSuperuser(t *testing.T) {
	for rules, want := range map[Rules]Code{SeventhRules: OK, EighthRules: QuotaExceeded} {
		r := newRig(t)
		r.SetRules(rules)
		byPath := map[string]acl.List{}
		for i := range MaxPolicies - MaxPolicies/superuserDivisor - 1 {
			byPath[fmt.Sprint("/", i)] = guard(acl.ID{Scheme: acl.User, Name: "pay"}, acl.All)
		}
		r.policies = newPolicies(byPath)
		for i, c := range []struct {
			caller string
			want   Code
		}{{"pay", OK}, {"pay", want}, {"root", OK}} {
			if got := r.Apply(policyChange(t, c.caller, fmt.Sprint("/0/", i), "pay")).Code; got != c.want {
				t.Errorf("rules %d: policy %d of %s = %s, want %s", rules, i, c.caller, got, c.want)
			}
		}
	}
}

func TestTheLastTokensAreKeptForAccountsWithFew(t *testing.T) {
	r := limitedRig(t, 1<<30)
	serial := 0
	newToken := func() Token {
		serial++
		return Token{Hash: sha256.Sum256(fmt.Append(nil, serial))}
	}
	r.accounts = r.accounts.clone()
	r.accounts.put(&Account{Name: "pay"})
	for i := range tokenPool / 50 {
		a := &Account{Name: fmt.Sprint("search", i)}
		for range 50 {
			a.Tokens = append(a.Tokens, newToken())
		}
		r.accounts.put(a)
	}
	for i, c := range []struct {
		caller, user string
		want         Code
	}{{"search0", "search0", QuotaExceeded}, {"pay", "pay", OK}, {"pay", "pay", OK}, {"pay", "pay", QuotaExceeded}, {"root", "search0", OK}} {
		change := AccountChange{Action: CreateToken, User: c.user, Token: newToken()}
		if got := r.Apply(&Txn{Who: callerNamed(t, c.caller), Ops: []Op{change.Op()}}).Code; got != c.want {
			t.Errorf("token %d, created by %s = %s, want %s", i, c.caller, got, c.want)
		}
	}
}

package znode

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holt/raftfsm/acl"
)

type policyRig struct {
	*rig
	root acl.Who
}

func newPolicyRig(t *testing.T) policyRig {
	r := policyRig{rig: newRigWithNewestRules(t)}
	r.SetSettings(Settings{HistoryBytes: 1 << 20})
	r.root = r.who(acl.ID{Scheme: acl.Super})
	return r
}

func (r policyRig) who(id acl.ID) acl.Who {
	who, err := acl.NewWho(id)
	if err != nil {
		r.Fatal(err)
	}
	return who
}

// grant attaches a policy that lets one user read, or removes the policy if user is "".
func (r policyRig) grant(p, user string) {
	op := RemovePolicyOp(path(p))
	if user != "" {
		l, err := acl.NewList([]acl.Entry{{Scheme: acl.User, Name: user, Perms: acl.Read}})
		if err != nil {
			r.Fatal(err)
		}
		op = SetPolicyOp(path(p), l)
	}
	r.Apply(&Txn{Ops: []Op{op}, Who: r.root})
}

// CouldRead for a past zxid gives the same result as the policies that were in effect at that zxid. The state's digest
// covers these former policies.
func TestFormerPoliciesAgreeWithTheStatesThatHadThem(t *testing.T) {
	r, rng := newPolicyRig(t), rand.New(rand.NewPCG(1, 2))
	paths := []string{"/", "/a", "/a-b", "/a/b", "/a/b/c", "/b"}
	states := []*State{r.State()}
	for range 200 {
		r.grant(pick(rng, paths...), pick(rng, "", "", "ann", "bob"))
		states = append(states, r.State())
	}
	now, ann := decode(t, r.encoded()), r.who(acl.ID{Scheme: acl.User, Name: "ann"})
	for _, then := range states {
		for _, p := range append(paths, "/a/x") {
			if got, want := now.CouldRead(ann, path(p), then.Zxid), then.Policies.Deny(ann, path(p), acl.Read) == nil; got != want {
				t.Fatalf("CouldRead(%s, zxid %d) = %t, want %t", p, then.Zxid, got, want)
			}
		}
	}
	now.Versions.policies = nil
	if now.Digest() == r.Digest() {
		t.Error("the digest does not cover the former policies")
	}
}

// Replaced access policies are kept to authorize reads of past states. When one team's policy changes exceed
// MaxFormerPolicyBytes, that team can no longer read the past of its subtree. Another team's access to its own past is
// unchanged, and the superuser can still read the first team's.
func TestATeamThatFloodsTheFormerPoliciesClosesOnlyItsOwnHistory(t *testing.T) {
	r := newPolicyRig(t)
	r.grant("/teams/pay", "pay")
	r.grant("/teams/search", "search")
	early := r.Zxid()
	r.grant("/teams/pay", "auditor")
	long := strings.Repeat("x", 4000)
	for n := range 2 * MaxFormerPolicyBytes / len(long) / 2 {
		p := fmt.Sprint("/teams/search/", n, long)
		r.grant(p, "auditor")
		r.grant(p, "")
	}
	s := decode(t, r.encoded())
	if got := s.Versions.policies.bytes; got > MaxFormerPolicyBytes {
		t.Errorf("the former policies have %d bytes, want at most %d", got, MaxFormerPolicyBytes)
	}
	for _, tt := range []struct {
		user, path string
		want       bool
	}{{"pay", "/teams/pay/key", true}, {"auditor", "/teams/pay/key", false}, {"search", "/teams/search/key", false}} {
		if got := s.CouldRead(r.who(acl.ID{Scheme: acl.User, Name: tt.user}), path(tt.path), early); got != tt.want {
			t.Errorf("CouldRead(%s, %s) = %t, want %t", tt.user, tt.path, got, tt.want)
		}
	}
	if !s.CouldRead(r.root, path("/teams/search/key"), early) {
		t.Error("the superuser cannot read a past state whose policies were evicted")
	}
}

package znode

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"holt/raftfsm/acl"
)

// A cluster is repeatedly lost and rebuilt from a random earlier backup while the clock advances. Each new cluster
// continues above the highest zxid of the lost one, and below 2^53.
func TestZxidsAfterARestoreExceedAllThatWereIssued(t *testing.T) {
	rng := rand.New(rand.NewPCG(51, 2))
	now, highest := int64(1_800_000_000_000), Zxid(0)
	var backups []*State
	for range 200 {
		r := newRig(t)
		r.SetRules(NewestRules)
		now += 1 + rng.Int64N(5000)
		r.at(now)
		if backups != nil {
			r.Restore(pick(rng, backups...))
			if r.Zxid() <= highest || r.Zxid() >= 1<<53 {
				t.Fatalf("the restore continues at zxid %d, want it above the highest issued zxid, %d, and below 2^53", r.Zxid(), highest)
			}
		}
		for i := range rng.IntN(20) {
			now += rng.Int64N(2)
			r.at(now).do(put("/a", "x"))
			if i%7 == 0 {
				backups = append(backups, r.State())
			}
		}
		highest = r.Zxid()
	}
}

// If an import has put the zxid ahead of the clock, ZxidBound keeps that lead. A wrong clock cannot raise it above
// MaxLiftedZxid.
func TestZxidBoundKeepsTheLeadOfAnImport(t *testing.T) {
	imported := &State{Zxid: ClockZxid(5000) + 700, Time: 5000}
	if got, want := imported.ZxidBound(6000), ClockZxid(6000)+700; got != want {
		t.Errorf("ZxidBound() = %d, want %d", got, want)
	}
	if got := (&State{Time: 1 << 61}).ZxidBound(0); got > MaxLiftedZxid {
		t.Errorf("with a wrong clock, ZxidBound() = %d, want at most MaxLiftedZxid", got)
	}
}

func TestAccessDroppedByListsThePoliciesAccountsAndQuotasThatARestoreWouldSkip(t *testing.T) {
	superuser, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	state := func(ops ...Op) *State {
		r := accountRig(t)
		for _, op := range ops {
			if code := r.Apply(&Txn{Who: superuser, Ops: []Op{op}}).Code; code != OK {
				t.Fatalf("%s of %s = %s, want ok", op.Kind, op.Path, code)
			}
		}
		return r.State()
	}
	user := func(name, hash string) Op {
		return (&AccountChange{Action: SetUser, User: name, PasswordHash: hash}).Op()
	}
	quota := func(p string, count int64) Op {
		return SetQuotaOp(path(p), QuotaLimits{Count: count, Bytes: Unlimited})
	}
	root, team := SetPolicyOp(Root, acl.List{}), SetPolicyOp(path("/team"), acl.List{})
	backup := state(root, team, user("ann", "1"), user("bob", "1"), quota("/team", 5))
	for want, own := range map[string]*State{
		"[]":                                  state(),
		"[{policies [/team]}]":                state(root),
		"[{accounts [bob]} {quotas [/team]}]": state(root, team, user("ann", "1"), user("bob", "2"), user("eve", "1"), quota("/team", 6)),
	} {
		if got := fmt.Sprint(own.AccessDroppedBy(backup)); got != want {
			t.Errorf("AccessDroppedBy() = %s, want %s", got, want)
		}
	}
	if got := backup.AccessDroppedBy(state()); got != nil {
		t.Errorf("a backup without rules drops %v, want nothing", got)
	}
}

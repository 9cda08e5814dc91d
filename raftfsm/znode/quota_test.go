package znode

import (
	"fmt"
	"strings"
	"testing"

	"holt/raftfsm/acl"
)

func claimOp(p string) Op {
	return Op{Kind: Create, Path: path(p), Mode: PersistentWithTTL, TTL: 60_000}
}

func (r *rig) setHardQuota(p string, count, bytes int64) {
	r.Helper()
	r.do(SetQuotaOp(path(p), QuotaLimits{Count: count, Bytes: bytes, Hard: true}))
}

func (r *rig) quotaUsage(p string) Usage {
	q, _ := r.quotas.Get(path(p))
	return q.Used
}

// longACL returns an ACL that allows everything and whose encoding has about a kilobyte.
func longACL(t testing.TB) acl.List {
	l, err := acl.NewList([]acl.Entry{
		{Scheme: acl.World, Name: acl.Anyone, Perms: acl.All},
		{Scheme: acl.X509, Name: "CN=" + strings.Repeat("n", 1000), Perms: acl.Read},
	})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// fullQueue returns a machine on which ten znodes of /q fill a hard quota.
func fullQueue(t testing.TB) *rig {
	r := limitedRig(t, 1<<30)
	r.setHardQuota("/q", 10, 90)
	r.do(create("/q"))
	for i := range 9 {
		r.do(createWith(fmt.Sprint("/q/item-", i), "0123456789"))
	}
	return r
}

// The bytes of a path or an ACL beyond FreeMetadataBytes count toward a byte quota, and can cause QuotaExceeded.
func TestQuotasChargeLongPathsAndACLs(t *testing.T) {
	r := limitedRig(t, 1<<30)
	r.setHardQuota("/t", 100, 2000)
	ordinary := "/t/" + strings.Repeat("n", FreeMetadataBytes-3)
	aclExcess := int64(len(longACL(t).Encoded()) - FreeMetadataBytes)
	withParents := put(ordinary+"xx/a/b", "")
	withParents.Parents = true
	for _, step := range []struct {
		op   Op
		want int64
	}{
		{create("/t"), 0},
		{createWith(ordinary, "data"), 4},
		{create(ordinary + "x"), 5},
		{withParents, 5 + 2 + 4 + 6},
		{SetACLOp(path("/t"), longACL(t)), 17 + aclExcess},
		{SetACLOp(path(ordinary), longACL(t)), 17 + 2*aclExcess},
		{DeleteTreeOp(path(ordinary + "xx")), 5 + 2*aclExcess},
	} {
		r.do(step.op)
		if got := r.quotaUsage("/t").Bytes; got != step.want {
			t.Fatalf("usage after %s of a path of %d bytes = %d bytes, want %d", step.op.Kind, len(step.op.Path.String()), got, step.want)
		}
	}
	r.wantRejected(QuotaExceeded, "/t", SetACLOp(path(ordinary+"x"), longACL(t)))
	r.wantRejected(QuotaExceeded, "/t", create(ordinary+strings.Repeat("x", 1000)))
}

// Version9Rules charges long paths to byte quotas. An upgrade from Version8Rules, or a restore of an older backup,
// recomputes the usage. A subtree that is then over its quota rejects more data, but still allows queue claims and
// deletes.
func TestRaisingTheRulesRecountsQuotas(t *testing.T) {
	r := newRig(t)
	r.SetRules(Version8Rules)
	r.setHardQuota("/q", 3, 100)
	r.setHardQuota("/", 1000, 1<<30)
	long := "/q/" + strings.Repeat("n", 3253)
	r.do(create("/q"), create(long), create(long+"2"))
	r.wantRejected(QuotaExceeded, "/q", claimOp(long+"/taken"))
	if got := r.quotaUsage("/q"); got != (Usage{3, 0}) {
		t.Fatalf("usage under Version8Rules = %+v, want 3 znodes and 0 bytes", got)
	}
	backup := decode(t, r.encoded())
	restarted, restored := &rig{t, FromState(backup)}, limitedRig(t, 1<<30)
	restored.Restore(backup)
	r.SetRules(Version9Rules)
	restarted.SetRules(Version9Rules)
	if r.Digest() != restarted.Digest() || decode(t, r.encoded()).Digest() != r.Digest() {
		t.Errorf("after the change of rules, the digest is %s, but %s with a restart before it and %s with one after it; want all equal",
			r.Digest(), restarted.Digest(), decode(t, r.encoded()).Digest())
	}
	for _, r := range []*rig{r, restored} {
		if got, root := r.quotaUsage("/q"), r.quotaUsage("/"); got != (Usage{3, 6001}) || root != (Usage{4, 6001}) {
			t.Fatalf("restored = %t: usage under Version9Rules = %+v at /q and %+v at the root, want 3 and 4 znodes, with 6001 bytes each", r == restored, got, root)
		}
		r.wantRejected(QuotaExceeded, "/q", set("/q", "x"))
		r.do(claimOp(long + "/taken"))
		r.do(DeleteTreeOp(path(long)), remove(long+"2"))
		if got := r.quotaUsage("/q"); got != (Usage{1, 0}) {
			t.Errorf("restored = %t: usage after the deletes = %+v, want one empty znode", r == restored, got)
		}
	}
}

// A claim is an empty znode with a TTL that marks a queue item as taken. Any other growth of a subtree at its hard
// quota fails with QuotaExceeded, even in the same transaction as a lock or a claim.
func TestAFullQuotaAcceptsOnlyLocksClaimsSmallEphemeralsAndEmptyContainers(t *testing.T) {
	ephemeral := func(size int) Op { return CreateOp(path("/q/lock"), strings.Repeat("x", size), Ephemeral) }
	claimWithData := claimOp("/q/item-0/taken")
	claimWithData.Data = "x"
	for name, c := range map[string]struct {
		ops  []Op
		want Code
	}{
		"a claim":                          {[]Op{claimOp("/q/item-0/taken")}, OK},
		"an ephemeral znode":               {[]Op{ephemeral(MaxReserveDataBytes)}, OK},
		"a lock with missing parents":      {[]Op{QueueOp(prefix("/q/locks/a/lock-"), "me")}, OK},
		"an empty container":               {[]Op{CreateOp(path("/q/locks"), "", Container)}, OK},
		"a lock and a write elsewhere":     {[]Op{ephemeral(1), createWith("/other", "x")}, OK},
		"an empty item":                    {[]Op{create("/q/item-9")}, QuotaExceeded},
		"a larger item":                    {[]Op{set("/q/item-0", "01234567890")}, QuotaExceeded},
		"a long ACL":                       {[]Op{SetACLOp(path("/q"), longACL(t))}, QuotaExceeded},
		"data with a TTL":                  {[]Op{claimWithData}, QuotaExceeded},
		"a container with data":            {[]Op{CreateOp(path("/q/locks"), "x", Container)}, QuotaExceeded},
		"a large ephemeral znode":          {[]Op{ephemeral(MaxReserveDataBytes + 1)}, QuotaExceeded},
		"an item together with a lock":     {[]Op{ephemeral(1), createWith("/q/item-9", "x")}, QuotaExceeded},
		"an empty item and a claim for it": {[]Op{create("/q/item-9"), claimOp("/q/item-9/taken")}, QuotaExceeded},
	} {
		r := fullQueue(t)
		r.open("ann")
		if got := r.Apply(r.validated(sessionTxn("ann", c.ops...))).Code; got != c.want {
			t.Errorf("%s at a full quota = %s, want %s", name, got, c.want)
		}
	}
}

// A subtree at its hard quota has a reserve of MinQuotaReserveCount znodes and MinQuotaReserveBytes bytes. Plain
// ephemerals may use half of those znodes, which leaves a quarter each for queue claims and locks.
func TestTheReserveOfAQuotaIsBoundedAndDivided(t *testing.T) {
	r := fullQueue(t)
	r.open("leaky")
	leaked := r.applyUntilRejected(SubtreeLimit, func(i int) *Txn {
		return sessionTxn("leaky", CreateOp(path(fmt.Sprint("/q/leak-", i)), "", Ephemeral))
	})
	claims := r.applyUntilRejected(SubtreeLimit, func(i int) *Txn { return transaction([]Op{claimOp(fmt.Sprint("/q/claim-", i))}) })
	locks := r.applyUntilRejected(SubtreeLimit, func(i int) *Txn {
		r.open(fmt.Sprint("standby ", i))
		return sessionTxn(fmt.Sprint("standby ", i), QueueOp(prefix("/q/leader/lock-"), "me"))
	})
	// The lock's container takes one znode of the last quarter.
	if leaked != MinQuotaReserveCount/2 || claims != MinQuotaReserveCount/4 || locks != MinQuotaReserveCount/4-1 {
		t.Errorf("the reserve held %d leaked znodes, %d claims and %d locks; want a half, a quarter, and one less than a quarter of MinQuotaReserveCount", leaked, claims, locks)
	}

	r = fullQueue(t)
	r.applyUntilRejected(SubtreeLimit, func(i int) *Txn {
		r.open(fmt.Sprint(i))
		return sessionTxn(fmt.Sprint(i), CreateOp(path(fmt.Sprint("/q/", i)), strings.Repeat("x", MaxReserveDataBytes), Ephemeral))
	})
	if got := r.quotaUsage("/q").Bytes; got != 90+MinQuotaReserveBytes {
		t.Errorf("ephemeral znodes filled the quota to %d bytes, want %d", got, 90+MinQuotaReserveBytes)
	}
}

// Every item of a queue with 200 items and a quota of 10 can be claimed and deleted. The reserve for claims keeps the same
// size as the queue shrinks, after the quota is set again, and after a reload.
func TestAQueueFarAboveItsQuotaCanBeDrained(t *testing.T) {
	r := limitedRig(t, 1<<30)
	r.do(create("/q"))
	for i := range 200 {
		r.do(createWith(fmt.Sprint("/q/item-", i), "work"))
	}
	fillWithClaims := func() {
		t.Helper()
		claim := func(i int) *Txn { return transaction([]Op{claimOp(fmt.Sprint("/q/claim-", i))}) }
		claims := r.applyUntilRejected(SubtreeLimit, claim)
		if claims != MinQuotaReserveCount*3/4 {
			t.Fatalf("the reserve held %d claims, want %d", claims, MinQuotaReserveCount*3/4)
		}
		r.setHardQuota("/q", 10, Unlimited) // Applying an unchanged configuration must not add another reserve.
		r.Machine = FromState(decode(t, r.encoded()))
		r.wantRejected(QuotaExceeded, "/q", claim(claims).Ops...)
		for i := range claims {
			r.do(remove(fmt.Sprint("/q/claim-", i)))
		}
	}
	r.setHardQuota("/q", 10, Unlimited)
	for i := range 200 {
		if i%90 == 0 {
			fillWithClaims()
		}
		item := fmt.Sprint("/q/item-", i)
		r.do(claimOp(item + "/taken"))
		r.do(remove(item+"/taken"), remove(item))
	}
}

// A claim is an empty znode with a TTL that marks a queue item as taken. When the whole state is at its size limit,
// creating one succeeds under Version9Rules, and fails with QuotaExceeded under Version8Rules.
func TestAQueueItemCanBeClaimedInAFullStateOnlyFromVersion9On(t *testing.T) {
	for rules, want := range map[Rules]Code{Version8Rules: QuotaExceeded, Version9Rules: OK} {
		r := newRig(t)
		r.SetRules(rules)
		r.SetSettings(Settings{QuotaBytes: 10_000})
		r.fill()
		if got := r.try(claimOp("/f000000/taken")).Code; got != want {
			t.Errorf("a claim in a full state under rules %d = %s, want %s", rules, got, want)
		}
	}
}

package znode

import "testing"

func TestOnlyAClaimThatEndsCountsAsAnAttempt(t *testing.T) {
	r := newRigWithRules(t, NewestRules)
	wantAttempted := func(when string, want bool) {
		t.Helper()
		r.reopen()
		if got := r.tree.Get(path("/item-1")).WasAttempted(); got != want {
			t.Errorf("%s, WasAttempted() = %t, want %t", when, got, want)
		}
	}
	r.doInSession("ann", createWith("/item-1", "job"), lockOp("/item-1"))
	r.do(CloseSessionOp(key("ann")))
	wantAttempted("after a lock", false)
	r.doInSession("bob", createEphemeral("/item-1/taken"), create("/item-1/progress"), remove("/item-1/progress"))
	wantAttempted("during the first attempt", false)
	r.do(CloseSessionOp(key("bob")))
	wantAttempted("after the first attempt", true)
}

func TestALockBelowAFinishedItemCreatesNoPersistentItem(t *testing.T) {
	r := newRigWithRules(t, NewestRules)
	r.doInSession("ann", lockOp("/jobs/item-0000000001/step"), lockOp("/shop/item-42/stock"))
	r.wantModeOf("/jobs", Persistent)
	r.wantModeOf("/jobs/item-0000000001", Container)
	r.wantModeOf("/shop/item-42", Persistent)
}

package httpapi

import (
	"fmt"
	"testing"

	"holt/internal/service/limits"
	"holt/raftfsm/watch"
	"holt/tests/tier"
)

// A fifoBudget grants one client's requests for capacity (claims) in their order of arrival. Claims for the same
// message share one allocation, which is freed when the last of them is released.
func TestBudgetGrantsClaimsInOrder(t *testing.T) {
	tier.Race(t)
	const limit = 10
	var r fifoBudget
	var client limits.ClientID
	m := &watch.Message{}
	isGranted := func(c *claim) bool {
		select {
		case <-c.granted:
			return c.share != nil
		default:
			return c.granted == nil
		}
	}
	other := &watch.Message{}
	first, second := r.acquire(client, limit, 6, m), r.acquire(client, limit, 5, other)
	shares, small := r.acquire(client, limit, 6, m), r.acquire(client, limit, 1, nil)
	huge, sharesSecond := r.acquire(client, limit, 99, nil), r.acquire(client, limit, 5, other)
	for i, want := range []bool{true, false, true, false, false, false} {
		if c := []*claim{first, second, shares, small, huge, sharesSecond}[i]; isGranted(c) != want {
			t.Errorf("claim %d: granted = %t, want %t", i, !want, want)
		}
	}
	encodings := 0
	for _, c := range []*claim{first, shares} {
		if b := c.share.encoded(func() []byte { encodings++; return []byte("x") }); string(b) != "x" || encodings != 1 {
			t.Errorf("encoded() = %q after %d encodings, want x after 1, because both claims share the message", b, encodings)
		}
	}
	r.release(limit, first)
	if isGranted(second) {
		t.Error("an allocation was freed while another claim still shared it")
	}
	r.release(limit, shares)
	if !isGranted(second) || !isGranted(small) || isGranted(huge) || !isGranted(sharesSecond) || r.used != 6 {
		t.Errorf("granted: second %t, small %t, huge %t, sharesSecond %t, with %d units used; want all except huge, and 6",
			isGranted(second), isGranted(small), isGranted(huge), isGranted(sharesSecond), r.used)
	}
	later := r.acquire(client, limit, 1, nil)
	if isGranted(later) {
		t.Error("a later claim overtook a waiting one")
	}
	r.release(limit, huge) // Cancel the waiting claim.
	if !isGranted(later) {
		t.Error("the claim still waits although the one before it was cancelled")
	}
	for _, c := range []*claim{second, small, later, sharesSecond} {
		r.release(limit, c)
	}
	if r.used != 0 || len(r.held) != 0 || len(r.queue) != 0 {
		t.Errorf("the used units, allocations and waiters are %s, want all 0", fmt.Sprint(r.used, len(r.held), len(r.queue)))
	}
}

// While one client holds the whole budget, a small claim of another client is granted immediately. Its larger claim is
// granted before the first client's waiting ones.
func TestStreamBudgetFavoursTheClientThatUsesLess(t *testing.T) {
	tier.Race(t)
	const limit = 64
	var r fifoBudget
	pay, search := limits.ClientID{User: "pay"}, limits.ClientID{User: "search"}
	var stuck []*claim
	for range 20 {
		stuck = append(stuck, r.acquire(search, limit, 16, nil))
	}
	small, large := r.acquire(pay, limit, 1, nil), r.acquire(pay, limit, 12, nil)
	if small.share == nil || large.share != nil || r.used != limit+1 {
		t.Fatalf("granted: small %t, large %t, with %d units used; want only the small claim, and %d", small.share != nil, large.share != nil, r.used, limit+1)
	}
	r.release(limit, stuck[0])
	if large.share == nil || stuck[4].share != nil {
		t.Errorf("after a release, the light client's claim is granted = %t and the heavy client's = %t, want true and false", large.share != nil, stuck[4].share != nil)
	}
	for _, c := range append(stuck[1:], small, large) {
		r.release(limit, c)
	}
	if r.used != 0 || len(r.byClient) != 0 {
		t.Errorf("%d units of %d clients remain, want none", r.used, len(r.byClient))
	}
}

// A client that holds as much as another does not overtake that client's waiting claim.
func TestStreamBudgetTreatsEqualClientsEqually(t *testing.T) {
	const limit = 16
	var r fifoBudget
	var held []*claim
	for i := range limit {
		held = append(held, r.acquire(limits.ClientID{User: fmt.Sprint(i)}, limit, 1, nil))
	}
	first := r.acquire(held[0].client, limit, 2, nil)
	second := r.acquire(held[1].client, limit, 2, nil)
	r.release(limit, held[2])
	r.release(limit, held[3])
	if first.share == nil || second.share != nil {
		t.Errorf("granted: first %t, second %t; want only the first", first.share != nil, second.share != nil)
	}
}

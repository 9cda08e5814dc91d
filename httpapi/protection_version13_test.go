package httpapi_test

import (
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// newNode returns the member of a test. It is at cluster version 13 if the name of the test says so.
func newNode(t *testing.T) *apitest.Node {
	if strings.Contains(t.Name(), "AtVersion13") {
		return apitest.NewNodeWithRules(znode.Version13Rules)
	}
	return apitest.NewNode()
}

// The service predicts what Apply decides at version 14.
func TestPutsAndItemsAreProtectedAtVersion13(t *testing.T) {
	for name, test := range map[string]func(*testing.T){
		"other readers":                 TestPutWithAnACLIsRefusedIfTheZnodeHasOtherReaders,
		"no TTL":                        TestPutWithATTLIsRefusedIfTheZnodeNeverExpires,
		"no create permission":          TestGuardedPutNeedsNoCreatePermission,
		"earlier ops":                   TestGuardedPutIsJudgedAfterTheEarlierOpsOfItsTransaction,
		"earlier lines":                 TestGuardedPutIsJudgedAfterTheEarlierLinesOfItsPipeline,
		"a lagging member":              TestGuardedPutAtALaggingMember,
		"lag without create permission": TestGuardedPutAtALaggingMemberNeedsNoCreatePermission,
		"races":                         TestGuardedPutLosesNoRace,
		"a refusal under a key":         TestARefusedPutStaysRefusedUnderItsKey,
		"an item":                       TestAnItemGetsTheACLOfItsQueue,
		"an item with an ACL":           TestOnlyAnItemWithoutAnACLGetsThatOfItsQueue,
		"an item after its queue":       TestAnItemGetsAnACLThatItsOwnRequestHasGivenToTheQueue,
		"an item at a lagging member":   TestAnItemIsProtectedAtALaggingMember,
		"an item without ACLs":          TestAnItemCostsNoLinearizableReadWithoutACLs,
		"an aversion":                   TestDeleteAndCheckRequireTheirAversion,
	} {
		t.Run(name, test)
	}
}

func TestAPutKeepsTheTTLAtVersion13(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a?ttl=1m").is(201)
	for _, query := range []string{"ttl=1h", "mode=persistent"} {
		if got := read[wire.Written](s.do("PUT /v1/znodes/a?" + query).is(200)); *got.ModeApplied {
			t.Errorf("the put with %s reports that its mode was applied, want the former TTL", query)
		}
	}
}

func TestAPutThatLostARaceAtVersion13IsReplayedAfterTheRaise(t *testing.T) {
	withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
		rival := []znode.Op{{Kind: znode.Create, Path: znode.MustPath("/a"), Mode: znode.PersistentWithTTL, TTL: 60_000}}
		s.beforeNextWrite(func() { s.Propose(t.Context(), &znode.Txn{Ops: rival}) })
		const request = "PUT /v1/znodes/a?ttl=1m\nIdempotency-Key: k\n\nnew"
		first := s.do(request).is(200)
		s.SetRules(znode.Version14Rules)
		s.do(request).is(200).has("ETag", first.header.Get("ETag"))
	})
}

// The first line fails only if it shares a batch with the second. That depends on the scheduler, so the test tries until it does.
func TestAPipelineKeepsItsOrderIfOnlySomeLinesLoseARaceAtVersion13(t *testing.T) {
	const attempts = 30
	onlyAnn, _ := acl.NewList([]acl.Entry{{ID: acl.DigestOf("ann", "ann"), Perms: acl.All}})
	first := wire.PipelineResult{Code: "ok"}
	for i := 0; i < attempts && first.Code == "ok"; i++ {
		withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
			rival := []znode.Op{{Kind: znode.Create, Path: znode.MustPath("/a"), ACL: onlyAnn}}
			s.beforeNextWrite(func() { s.Propose(t.Context(), &znode.Txn{Ops: rival}) })
			_, results := s.run(putForAnn+"\n"+`{"op":"put","path":"/a","data":"later"}`, strings.TrimPrefix(basic("ann"), "\n"))
			first = results[0].PipelineResult
			s.do("GET /v1/znodes/a" + basic("ann")).wantBody("later")
		})
	}
	if first.Code != wire.NodeExists || !strings.Contains(first.Detail, "repeat the line") {
		t.Errorf("the first line returned %+v, want node_exists and the advice to repeat it", first)
	}
}

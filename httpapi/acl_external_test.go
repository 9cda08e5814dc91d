package httpapi_test

import (
	"fmt"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// A write whose ACL names a SASL, Kubernetes or single sign-on identity gets 503 at cluster version 8 and is not
// proposed. It succeeds at the current version.
func TestExternalIdentitiesNeedClusterVersion9(t *testing.T) {
	for _, id := range [][2]string{{"sasl", "kafka"}, {"user", "k8s:system:serviceaccount:pay:billing"}, {"group", "sso:pay"}} {
		log := &logRecorder{}
		s := start(t, withAccounts, func(c *apitest.Config) { log.Proposer, c.Proposer = c.Proposer, log })
		list := fmt.Sprintf(`"acl":[{"scheme":%q,"id":%q,"perms":"r"}]`, id[0], id[1])
		requests := []string{
			"PUT /v1/znodes/a?acl=" + id[0] + ":" + id[1] + ":r" + basic("root"),
			"PUT /v1/policies/b" + basic("root") + "\nContent-Type: application/json\n\n{" + list + "}",
			"POST /v1/txn" + basic("root") + "\nContent-Type: application/json\n\n" + `{"ops":[{"op":"create","path":"/c",` + list + `}]}`,
			"PUT /v1/tree/d" + basic("root") + "\nContent-Type: application/x-ndjson\n\n" + `{"path":"/d","mode":"persistent","data":"",` + list + "}",
		}
		old := *s.state()
		old.Rules = znode.Version8Rules
		s.Fail(apitest.Faults{Old: &old})
		for _, request := range requests {
			s.do(request).fails(503, wire.Behind)
		}
		if text := log.take(); text != "" {
			t.Errorf("%s: at version 8, the log has %q, want nothing", id, text)
		}
		s.Fail(apitest.Faults{})
		s.do(requests[0]).is(201)
		for _, request := range requests[1:] {
			s.do(request).is(200)
		}
	}
}

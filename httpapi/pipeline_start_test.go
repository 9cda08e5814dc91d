package httpapi_test

import (
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/tests/tier"
)

// A member that cannot read its local state yet still proposes a pipeline's write with the caller's identity, so an ip
// ACL permits it. Without a leader, the pipeline reports no_leader and proposes nothing.
func TestPipelineKeepsItsIdentitiesOnAMemberThatHasJustStarted(t *testing.T) {
	tier.Race(t)
	s := start(t)
	s.do("PUT /v1/znodes/a?acl=ip:127.0.0.1:cdrwa\n\nold").is(201)
	const set = "POST /v1/pipeline\nContent-Type: application/x-ndjson\n\n" + `{"op":"set","path":"/a","data":"new"}`

	s.Fail(apitest.Faults{State: command.ErrAlone, Linearizable: command.ErrNoLeader})
	asked := s.Asked()
	if body := s.do(set).body; !strings.Contains(body, string(wire.NoLeader)) || s.Asked() != asked {
		t.Errorf("without a leader, the response is %s after %d proposals, want no_leader and none", body, s.Asked()-asked)
	}

	s.Fail(apitest.Faults{State: command.ErrBehind})
	body := s.do(set).body
	s.Fail(apitest.Faults{})
	if data := s.do("GET /v1/znodes/a").is(200).body; data != "new" {
		t.Errorf("the data is %q, want the pipeline's write; its response was %s", data, body)
	}
}

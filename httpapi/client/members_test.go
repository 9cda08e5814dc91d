package client_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/tests/tier"
)

// A member is added, made the leader, listed by ClusterReport and removed. The removal succeeds despite a lost response,
// and a second one returns no_member.
func TestMembersAreAddedAndRemoved(t *testing.T) {
	s, c := serve(t)
	observer := false
	cl, err := c.AddMember(t.Context(), wire.NewMember{ID: "a/b", RaftAddr: "b:7071", URL: "http://b:7070", Voter: &observer})
	if err != nil || len(cl.Members) != 2 || cl.Members[1].ID != "a/b" || cl.Members[1].Voter || !cl.Members[1].Observer {
		t.Errorf("AddMember() = %+v, %v, want the observer a/b as second member", cl, err)
	}
	if cl, err = c.Transfer(t.Context(), "a/b"); err != nil || cl.Leader != "a/b" {
		t.Errorf("Transfer() = %+v, %v, want leader a/b", cl, err)
	}
	report, err := c.ClusterReport(t.Context())
	if err != nil || len(report.Members) != 2 || !report.Members[0].Reachable || report.Members[1].Reachable {
		t.Errorf("ClusterReport() = %+v, %v, want two members, only the first reachable", report, err)
	}
	s.Lose(1)
	if err := c.RemoveMember(t.Context(), "a/b"); err != nil {
		t.Errorf("RemoveMember() with a lost response = %v, want nil", err)
	}
	if err := c.RemoveMember(t.Context(), "a/b"); !errors.Is(err, client.NoMember) {
		t.Errorf("a second RemoveMember() = %v, want no_member", err)
	}
	if cl, err := c.Cluster(t.Context()); err != nil || len(cl.Members) != 1 {
		t.Errorf("Cluster() = %+v, %v, want one member", cl, err)
	}
}

// RemoveMember retries if another membership change is in progress, but not if the change is rejected as unsafe.
func TestMembershipChangeIsRetriedWhileAnotherIsInProgress(t *testing.T) {
	tier.Slow(t)
	s, c := serve(t)
	n2 := []httpapi.Member{{ID: "n2"}}
	s.Node.Fail(apitest.Faults{Change: command.Refuse(command.ChangeInProgress, "n3 is being added"), Others: n2})
	asked := 0
	s.Before(func(http.ResponseWriter, *http.Request) {
		if asked++; asked == 2 {
			s.Node.Fail(apitest.Faults{Others: n2})
		}
	})
	if err := c.RemoveMember(t.Context(), "n2"); err != nil || asked != 2 {
		t.Errorf("after %d requests, RemoveMember() = %v, want nil after 2", asked, err)
	}
	s.Node.Fail(apitest.Faults{Change: command.Refuse(command.ChangeUnsafe, "n3 does not respond")})
	before := len(s.Requests())
	if err := c.RemoveMember(t.Context(), "n2"); !errors.Is(err, client.ReconfigUnsafe) || !strings.Contains(err.Error(), "n3 does not respond") {
		t.Errorf("RemoveMember() = %v, want reconfig_unsafe with the server's reason", err)
	}
	if n := len(s.Requests()) - before; n != 1 {
		t.Errorf("the unsafe change was sent %d times, want 1", n)
	}
}

// A second attempt could call a second election. That holds for a client with an idempotency key too.
func TestATransferWithAnUnknownOutcomeIsNotRepeated(t *testing.T) {
	s, c := serve(t)
	for name, inject := range map[string]func(){
		"a lost response": func() { s.Lose(1) },
		"no known winner": func() { s.Node.Fail(apitest.Faults{Change: command.ErrUnknown}) },
	} {
		inject()
		before := len(s.Requests())
		_, err := c.Keyed("key").Transfer(t.Context(), "n2")
		if sent := len(s.Requests()) - before; !errors.Is(err, client.OutcomeUnknown) || sent != 1 {
			t.Errorf("with %s, Transfer() = %v after %d requests, want outcome_unknown after one", name, err, sent)
		}
	}
}

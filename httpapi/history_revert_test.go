package httpapi_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// contents describes everything about the persistent znodes that a revert restores.
func (s *server) contents() string {
	state, _ := s.State()
	var b strings.Builder
	for n := range state.Tree.All() {
		if n.Owner() == 0 {
			fmt.Fprintf(&b, "%s %q %t %q %s %d\n", n.Path(), n.Data(), n.Null(), n.ACL().Encoded(), n.Mode(), n.TTL())
		}
	}
	return b.String()
}

func (s *server) applyOps(ops ...znode.Op) {
	s.t.Helper()
	if res, err := s.Propose(s.t.Context(), &znode.Txn{Ops: ops}); err != nil || res.Code != znode.OK {
		s.t.Fatal(res, err)
	}
}

func TestRevertRestoresASubtreeInOneTransaction(t *testing.T) {
	s, ann := startWithHistory(t), basic("ann")
	s.do("PUT /v1/znodes/app/secret?parents=true&acl=auth::cdrwa" + ann + "\n\nold").is(201)
	s.do("PUT /v1/znodes/app/queue?mode=container" + ann).is(201)
	s.do("POST /v1/znodes/app/queue/n-?mode=persistent_sequential_with_ttl&ttl=1h\n\nitem").is(201)
	s.applyOps(znode.Op{Kind: znode.Create, Path: znode.MustPath("/app/queue/null"), Null: true})
	s.do("DELETE /v1/znodes/app/queue/n-0000000000").is(204)
	s.do("POST /v1/znodes/app/queue/n-?mode=persistent_sequential_with_ttl&ttl=1h\n\nitem").is(201) // zxid 6
	want := s.contents()
	s.do("PUT /v1/znodes/app/secret" + ann + "\n\nnew").is(200)
	s.setACL("/app/secret", everyone, ann)
	s.do("DELETE /v1/znodes/app/queue?recursive=true" + ann).is(204)
	s.do("PUT /v1/znodes/app/new/leaf?parents=true" + ann).is(201)
	s.do("PUT /v1/znodes/app/member?mode=ephemeral\nHolt-Session: " + s.open().ID + ann).is(201) // zxid 12

	before := s.bytes()
	plan := read[wire.Reverted](s.do("POST /v1/revert/app?to=6&recursive=true&dry_run=true" + ann).is(200))
	const changes = "[{delete /app/new/leaf} {delete /app/new} {create /app/queue} {create /app/queue/n-0000000002} {create /app/queue/null} {set_acl /app/secret} {set /app/secret}]"
	if fmt.Sprint(plan.Changes) != changes || plan.Zxid != 12 || s.bytes() != before {
		t.Errorf("the dry run changed the state, or its result is wrong: %+v", plan)
	}
	done := read[wire.Reverted](s.do("POST /v1/revert/app?to=6&recursive=true&unchanged_since=12" + ann).is(200))
	if done.Zxid != 13 || done.Transactions != 1 || done.Created != 3 || done.Updated != 1 || done.Deleted != 2 || s.contents() != want {
		t.Errorf("after %+v, the tree is\n%swant\n%s", done, s.contents(), want)
	}
	if again := read[wire.Reverted](s.do("POST /v1/revert/app?to=6&recursive=true" + ann).is(200)); again.Transactions != 0 {
		t.Errorf("a second revert did %+v", again)
	}
	if next := read[wire.Written](s.do("POST /v1/znodes/app/queue/n-?mode=persistent_sequential").is(201)).Path; next <= "/app/queue/n-0000000002" {
		t.Errorf("the next sequential name is %s", next)
	}
}

func TestARevertThatCannotSucceedWritesNothing(t *testing.T) {
	s := startWithHistory(t)
	s.do("PUT /v1/znodes/gone/child?parents=true").is(201)
	s.do("PUT /v1/znodes/fixed?acl=world:anyone:cdra\n\nold").is(201)
	s.do("PUT /v1/znodes/taken").is(201) // zxid 3
	s.do("DELETE /v1/znodes/gone?recursive=true").is(204)
	s.do("DELETE /v1/znodes/taken").is(204)
	s.setACL("/fixed", `{"scheme":"world","id":"anyone","perms":"rw"}`, "")
	session := "\nHolt-Session: " + s.open().ID
	s.do("PUT /v1/znodes/taken?mode=ephemeral" + session).is(201)
	s.do("PUT /v1/znodes/new/member?mode=ephemeral&parents=true" + session).is(201)
	before := s.bytes()
	for target, code := range map[string]wire.Code{
		"/gone/child?to=3": wire.NoNode, "/never?to=3": wire.NoNode, "/taken?to=3": wire.NodeExists, "/new?to=3": wire.NotEmpty,
		"/new?to=3&recursive=true": wire.NotEmpty, "/fixed?to=3": wire.NoAuth, "/gone?to=3&unchanged_since=3": wire.BadVersion,
		"/gone?to=99": wire.BadArguments, "/gone?to=3&unchanged_since=x": wire.BadArguments,
	} {
		if got := read[wire.Problem](s.do("POST /v1/revert" + target)); got.Code != code || s.bytes() != before {
			t.Errorf("%s: got %+v, want %s and no change", target, got, code)
		}
	}
	strict := startWithHistory(t, func(c *apitest.Config) { c.RequirePrecondition = true })
	strict.do("POST /v1/revert?to=0").fails(428, wire.PreconditionRequired)
	strict.do("POST /v1/revert?to=0&unchanged_since=0").is(200)
}

// interceptedProposer calls a function before each proposal, and fails the proposal if it returns an error.
type interceptedProposer struct {
	service.Proposer
	before func() error
}

func (p *interceptedProposer) ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error) {
	if err := p.before(); err != nil {
		return nil, err
	}
	return p.Proposer.ProposeAllUntil(ctx, txns, timeUp)
}

func TestARevertThatFailsHalfwayCanBeRepeated(t *testing.T) {
	proposer := &interceptedProposer{}
	s := startWithHistory(t, func(c *apitest.Config) { proposer.Proposer, c.Proposer = c.Proposer, proposer })
	var want string
	for _, value := range []string{"old", "new"} {
		want = s.contents()
		for batch := range 3 {
			var ops []znode.Op
			for i := range 1000 {
				ops = append(ops, znode.PutOp(znode.MustPath(fmt.Sprintf("/%d%03d", batch, i)), value))
			}
			s.applyOps(ops...)
		}
	}
	for _, second := range []struct {
		interfere func() error
		status    int
		code      wire.Code
	}{
		{func() error {
			_, err := s.Propose(t.Context(), &znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath("/2000"), "concurrent")}})
			return err
		}, 412, wire.BadVersion},
		{func() error { return command.ErrShuttingDown }, 504, wire.OutcomeUnknown},
	} {
		proposals := 0
		proposer.before = func() error {
			if proposals++; proposals == 2 {
				return second.interfere()
			}
			return nil
		}
		if p := s.do("POST /v1/revert?to=3&recursive=true").fails(second.status, second.code); p.Applied == nil || *p.Applied != znode.LegacyTxnOps {
			t.Errorf("the problem is %+v", p)
		}
		if second.code == wire.BadVersion {
			s.do("GET /v1/znodes/2000").says("concurrent")
		}
	}
	if done := read[wire.Reverted](s.do("POST /v1/revert?to=3&recursive=true").is(200)); done.Updated != 3000-2*znode.LegacyTxnOps || s.contents() != want {
		t.Errorf("the tree is not restored after %d more updates", done.Updated)
	}
}

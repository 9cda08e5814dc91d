package httpapi_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/internal/service"
	"holt/raftfsm/znode"
)

// takeOver prepares and writes the takeover of a session.
func takeOver(ctx context.Context, s *service.Service, c *service.Caller, owner znode.Owner, id service.SessionID, timeout time.Duration,
) (*znode.Session, error) {
	prepared, err := s.PrepareTakeOver(ctx, c, owner, id, timeout, nil)
	if err != nil {
		return nil, err
	}
	return prepared.Write(ctx)
}

// After a takeover has moved a session to a new connection, the old connection's reads, renewals, close and
// already queued write fail with SessionMoved. A takeover fails with a wrong password, or if the session is unknown or
// closed. The new connection can read and can close the session.
func TestATakeoverFencesTheOldConnection(t *testing.T) {
	node, ctx := apitest.NewNode(), t.Context()
	defer node.Close()
	cfg := node.Config().ServiceConfig
	cfg.Logger = slog.New(slog.DiscardHandler)
	s, err := service.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	wantCode := func(what string, err error, want service.Code) {
		t.Helper()
		if err == nil || service.ErrorOf(err).Code != want {
			t.Errorf("%s: got %v, want %s", what, err, want)
		}
	}
	id, opened, err := s.OpenSession(ctx, &service.Caller{}, "", "", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	first := opened.Ops[0].Session
	old := &service.Caller{Session: &first.Key, Generation: first.Generation()}

	proposed := node.Proposed()
	_, err = takeOver(ctx, s, &service.Caller{}, first.Owner, service.SessionID{1}, time.Minute)
	wantCode("wrong password", err, service.SessionExpired)
	_, err = takeOver(ctx, s, &service.Caller{}, first.Owner+1, id, time.Minute)
	wantCode("unknown session", err, service.SessionExpired)
	if node.Proposed() != proposed {
		t.Errorf("the failed takeovers caused %d proposals, want 0", node.Proposed()-proposed)
	}

	// The old connection has queued this write, but it reaches the log after the takeover.
	pipeline := service.NewPipeline[int](s, old, func() {})
	pipeline.Add(0, 0, "", []znode.Op{znode.CreateOp(znode.MustPath("/late"), "", znode.Ephemeral)})
	second, err := takeOver(ctx, s, &service.Caller{}, first.Owner, id, time.Millisecond)
	if err != nil || second.Timeout != service.DefaultMinSessionTimeout.Milliseconds() {
		t.Fatalf("takeOver() = %+v, %v, want success with the minimum timeout of %v", second, err, service.DefaultMinSessionTimeout)
	}
	pipeline.Close(nil)
	pipeline.Run()
	_, outcome := (<-pipeline.Done()).At(0)
	wantCode("queued write", outcome.Err, service.SessionMoved)

	_, err = s.Read(ctx, old, service.Local)
	wantCode("local read", err, service.SessionMoved)
	_, err = s.Read(ctx, old, service.Linearizable)
	wantCode("linearizable read", err, service.SessionMoved)
	_, err = s.Renew(ctx, old)
	wantCode("renewal", err, service.SessionMoved)
	_, err = s.RenewAfterPause(ctx, old, time.Second)
	wantCode("renewal after a pause", err, service.SessionMoved)
	wantCode("liveness check", s.RequireAlive(ctx, old), service.SessionMoved)
	_, err = s.EndSession(ctx, old, "", service.SessionRef{Key: old.Session})
	wantCode("close", err, service.SessionMoved)

	current := &service.Caller{Session: &second.Key, Generation: second.Generation()}
	if view, err := s.Read(ctx, current, service.Local); err != nil || view.Unchecked().Tree.Len() != 1 {
		t.Errorf("Read() on the new connection did not return a tree with only the root (error: %v)", err)
	}
	if res, err := s.EndSession(ctx, current, "", service.SessionRef{Key: current.Session}); err != nil || res.Code != znode.OK {
		t.Errorf("EndSession() on the new connection = %+v, %v, want success", res, err)
	}
	_, err = takeOver(ctx, s, &service.Caller{}, first.Owner, id, time.Minute)
	wantCode("closed session", err, service.SessionExpired)
}

package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// Ops from CreateOp, SetOp, CheckOp and DeleteOp carry their data and preconditions to the server: a stale ETag gets
// bad_version, and an invalid precondition gets bad_arguments. Data that is not UTF-8 also arrives intact in a wire.Op
// literal, in both a transaction and a pipeline.
func TestOpConstructorsPreserveBinaryDataAndPreconditions(t *testing.T) {
	s, c := serve(t)
	ctx, raw := t.Context(), "caf\xe9"
	if _, err := c.Txn(ctx, []wire.Op{
		client.CreateOp("/a", []byte(raw), client.Making{}),
		client.CreateOp("/b/c", nil, client.Making{Mode: client.PersistentWithTTL, TTL: time.Minute, Parents: true}),
		client.CheckOp("/none", client.CreateOnly()),
		client.CheckOp("/a", client.Exists()),
	}); err != nil {
		t.Fatalf("Txn() of two creates and two checks that hold = %v, want nil", err)
	}
	a, err := c.Get(ctx, "/a", client.Local)
	if err != nil || string(a.Data) != raw {
		t.Fatalf("Get() = %+v, %v, want the data %v", a, err, []byte(raw))
	}
	old := client.SetOp("/a", []byte("new"), client.Tag(a.Tag))
	if _, err := c.Txn(ctx, []wire.Op{old, {Op: "set", Path: "/b", Data: &raw}}); err != nil {
		t.Fatalf("Txn() with the current ETag and binary data = %v, want nil", err)
	}
	if got := s.State().Tree.Get(znode.MustPath("/b")).Data(); got != raw {
		t.Errorf("the transaction stored %q, want %q", got, raw)
	}
	if _, err := c.Txn(ctx, []wire.Op{old}); !errors.Is(err, client.BadVersion) {
		t.Errorf("Txn() with a stale ETag = %v, want bad_version", err)
	}
	for _, op := range []wire.Op{
		client.SetOp("/a", nil, client.Tag("no tag")), client.DeleteOp("/a", client.Tag("0.x")), client.DeleteOp("/a", client.CreateOnly()),
	} {
		if _, err := c.Txn(ctx, []wire.Op{op}); !errors.Is(err, client.BadArguments) {
			t.Errorf("Txn(%s) = %v, want bad_arguments", inJSON(op), err)
		}
	}
	if _, err := c.Txn(ctx, []wire.Op{client.DeleteOp("/a", client.Version(1))}); err != nil {
		t.Errorf("Txn() that deletes version 1 = %v, want nil", err)
	}
	s.Apply(znode.SetOp(znode.MustPath("/b"), ""))
	p := c.Pipeline(ctx)
	if err := p.Send(wire.PipelineLine{Op: wire.Op{Op: "set", Path: "/b", Data: &raw}}); err != nil {
		t.Fatalf("Send() of binary data = %v, want nil", err)
	}
	p.CloseSend()
	for {
		if _, err := p.Receive(); err != nil {
			break
		}
	}
	if got := s.State().Tree.Get(znode.MustPath("/b")).Data(); got != raw {
		t.Errorf("the pipeline stored %q, want %q", got, raw)
	}
}

// Against a server that never responds, Get, Tree and Backup return Unreachable at the client's timeout, and
// context.Canceled if the context is cancelled. Neither error matches the other.
func TestCancellationAndTimeoutAreDistinctErrors(t *testing.T) {
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()
	c, err := client.New(client.Config{Endpoints: []string{silent.URL}, Timeout: 100 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for name, call := range map[string]func(context.Context) error{
		"get":    func(ctx context.Context) error { _, err := c.Get(ctx, "/a", client.Local); return err },
		"tree":   func(ctx context.Context) error { _, err := c.Tree(ctx, "/a", client.TreeQuery{}); return err },
		"backup": func(ctx context.Context) error { _, _, err := c.Backup(ctx, io.Discard); return err },
	} {
		if err := call(t.Context()); !errors.Is(err, client.Unreachable) || errors.Is(err, context.Canceled) {
			t.Errorf("%s returned %v at the timeout, want only Unreachable", name, err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := call(ctx); !errors.Is(err, context.Canceled) || errors.Is(err, client.Unreachable) {
			t.Errorf("%s returned %v when cancelled, want only context.Canceled", name, err)
		}
	}
}

func TestPutOpCreatesOrReplaces(t *testing.T) {
	_, c := serve(t)
	op := client.PutOp("/a/b", nil, client.Making{Parents: true})
	done, err := c.Txn(t.Context(), []wire.Op{op, op})
	if err != nil || done.Results[0].Stat.Version != 0 || done.Results[1].Stat.Version != 1 {
		t.Errorf("Txn() = %s, %v; want the versions 0 and 1", inJSON(done), err)
	}
}

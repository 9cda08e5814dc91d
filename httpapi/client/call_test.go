package client_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
)

// localMethods are the methods of Client that send no request.
var localMethods = []string{"As", "At", "Close", "Endpoint", "Keyed", "Keyless", "Seen", "Zxid"}

var openACL = []wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: "cdrwa"}}

// Every method that contacts the cluster returns the same error code with a frozen first endpoint as without. The
// exception is that removing a missing member or user succeeds. Reflection supplies the table, so that it includes future
// methods.
func TestEveryMethodLeavesAFrozenMember(t *testing.T) {
	for method := range reflect.TypeFor[*client.Client]().Methods() {
		if slices.Contains(localMethods, method.Name) {
			continue
		}
		t.Run(method.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				try := func(endpoints ...string) error {
					cluster := newMemCluster(t, func(cfg *apitest.Config) { cfg.Login.Super = acl.DigestOf("root", "old").Name })
					connect := func(endpoints ...string) *client.Client {
						return cluster.connect(t, client.Config{Endpoints: endpoints, User: "root", Password: "old"})
					}
					must(connect("b").Put(t.Context(), "/a", nil, client.Any()))
					must(connect("b").SetPolicy(t.Context(), "/a", openACL))
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					return callMethod(ctx, connect(endpoints...), method.Name)
				}
				want := try("b")
				if e, ok := errors.AsType[*client.Error](want); want != nil && (!ok || e.Problem.Status == 0) {
					t.Fatalf("without a frozen member, the call returned %v, want success or an error from the server", want)
				}
				got := try(blackHole, "b")
				if client.CodeOf(got) != client.CodeOf(want) || (got == nil) != (want == nil) {
					t.Errorf("with a member that freezes the check for plaintext, the error is %v, want %v", got, want)
				}
				if strings.HasPrefix(method.Name, "Remove") && (errors.Is(want, client.NoMember) || errors.Is(want, client.NoUser)) {
					want = nil // The frozen member may have removed it.
				}
				got = try("http://"+blackHole, "b")
				if client.CodeOf(got) != client.CodeOf(want) || (got == nil) != (want == nil) {
					t.Errorf("with a frozen member, the error is %v, want %v", got, want)
				}
			})
		})
	}
}

// blackHole is the host of a memCluster that accepts connections and data, but neither applies requests nor responds.
const blackHole = "frozen"

func dialBlackHole() net.Conn {
	near, far := net.Pipe()
	go io.Copy(io.Discard, far)
	return near
}

// callMethod calls a method with plausible arguments, and waits for its first result.
func callMethod(ctx context.Context, c *client.Client, name string) (err error) {
	tree := must(lines(3)()) // Like standard input, it can be read only once.
	defer tree.Close()
	samples := []any{ctx, "/a", client.SessionID("unknown"), io.Discard, strings.NewReader("backup"), client.AtZxid(1),
		client.WatchOptions{Paths: []string{"/a"}}, client.FindQuery{Text: "a"}, []wire.Op{client.SetOp("/a", nil, client.Any())},
		openACL, wire.QuotaLimits{Count: new(int64(10))}, func() (io.ReadCloser, error) { return tree, nil }}
	if name == "RevokeToken" {
		samples[1] = "a"
	}
	if name == "ClaimItem" || name == "ReturnItem" {
		samples[1] = "/a/item-0"
		samples = append(samples, uint64(1), client.ClaimOptions{TTL: time.Minute})
	}
	method := reflect.ValueOf(c).MethodByName(name)
	var args []reflect.Value
	for kind := range method.Type().Ins() {
		if kind == reflect.TypeFor[[]client.SessionID]() {
			kind = kind.Elem()
		}
		arg := reflect.Zero(kind)
		if i := slices.IndexFunc(samples, func(s any) bool { return reflect.TypeOf(s).AssignableTo(kind) }); i >= 0 {
			arg = reflect.ValueOf(samples[i])
		}
		args = append(args, arg)
	}
	if name == "MoveItem" {
		args[1] = reflect.ValueOf("/b/item-0")
	}
	results := method.Call(args)
	if err, ok := results[len(results)-1].Interface().(error); ok {
		return err
	}
	switch result := results[0].Interface().(type) {
	case *client.Session:
		result.Leave()
	case *client.Tree:
		return result.Close()
	case *client.Pipeline:
		defer result.Close()
		if err = result.SendText([]byte(`{"op":"set","path":"/a","data":""}`)); err == nil {
			_, err = result.Receive()
		}
	}
	if results[0].Kind() == reflect.Func {
		for _, second := range results[0].Seq2() {
			err, _ = second.Interface().(error)
			break
		}
	}
	return err
}

// A write with an empty ETag, session ID or path, and KillSession with an empty owner, fail with bad_arguments or
// bad_version. The existing znode keeps its data.
func TestEmptyETagSessionPathOrOwnerIsRejected(t *testing.T) {
	s, c := serve(t)
	ctx := t.Context()
	must(c.Put(ctx, "/a", []byte("old"), client.Any()))
	errorOf := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"ETag":                  errorOf(c.Put(ctx, "/a", nil, client.Tag(""))),
		"ETag of a deletion":    errorOf(c.DeleteTree(ctx, "/a", client.Tag(""))),
		"ETag in a transaction": errorOf(c.Txn(ctx, []wire.Op{client.DeleteOp("/a", client.Tag(""))})),
		"session":               errorOf(c.As("").Put(ctx, "/a", nil, client.Any())),
		"path":                  errorOf(c.Put(ctx, "", nil, client.Any())),
		"path of a deletion":    errorOf(c.DeleteTree(ctx, "", client.Any())),
		"path of an ACL":        errorOf(c.SetACL(ctx, "", must(client.ParseACL("world:anyone:r")), client.Any())),
		"owner":                 c.KillSession(ctx, ""),
	} {
		if !errors.Is(err, client.BadArguments) && !errors.Is(err, client.BadVersion) {
			t.Errorf("with an empty %s, the error is %v, want bad_arguments or bad_version", name, err)
		}
	}
	if z, err := c.Get(ctx, "/a", client.Local); err != nil || string(z.Data) != "old" {
		t.Errorf("Get() = %v, %v after %d requests, want the old data", z, err, len(s.Requests()))
	}
}

// Restore makes one attempt at a member that stops responding. It returns an unknown outcome if the member has read the
// whole backup, and Unreachable if the member has read only a part.
func TestRestoreGivesUpOnAMemberThatFreezesDuringTheUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for accepted, want := range map[int64]client.Code{1: client.Unreachable, 100: client.OutcomeUnknown} {
			n := &network{answer: func(_ string, r *http.Request) (*http.Response, error) {
				io.CopyN(io.Discard, r.Body, accepted)
				<-r.Context().Done()
				return nil, r.Context().Err()
			}}
			if _, err := watching(t, n).Restore(t.Context(), strings.NewReader("backup"), false); !errors.Is(err, want) || n.count() != 1 {
				t.Errorf("at a member that reads up to %d bytes, Restore() = %v after %d attempts, want %v after one", accepted, err, n.count(), want)
			}
		}
	})
}

// lateContext ends some time after its deadline, as a context does whose timer has yet to fire.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

// If the first attempt lasts until the context's deadline, Get returns DeadlineExceeded without trying another member,
// even though the context's timer has not fired yet.
func TestNoAttemptBeginsAfterTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := lateContext{t.Context(), time.Now().Add(time.Second)}
		n := &network{answer: func(host string, r *http.Request) (*http.Response, error) {
			if time.Until(ctx.deadline) <= 0 {
				t.Errorf("a request to %s began after the deadline", host)
			}
			time.Sleep(time.Until(ctx.deadline))
			return nil, context.DeadlineExceeded
		}}
		c := must(client.New(client.Config{Endpoints: []string{"a", "b", "c"}, HTTP: &http.Client{Transport: n}}))
		defer c.Close()
		if _, err := c.Get(ctx, "/a", client.Local); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Get() = %v, want a timeout", err)
		}
	})
}

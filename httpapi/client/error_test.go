package client_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

// callsOfEachKind has a call for each way in which the client receives a response.
var callsOfEachKind = []struct {
	name  string
	write bool
	run   func(*testing.T, *client.Client) error
}{
	{"Get", false, func(t *testing.T, c *client.Client) error {
		_, err := c.Get(t.Context(), "/a", client.Local)
		return err
	}},
	{"Await", false, func(t *testing.T, c *client.Client) error {
		_, err := c.Await(t.Context(), "/a", `"9.9"`, time.Second)
		return err
	}},
	{"Snapshot", false, func(t *testing.T, c *client.Client) error {
		_, err := c.Snapshot(t.Context(), io.Discard)
		return err
	}},
	{"Watch", false, func(t *testing.T, c *client.Client) error {
		for _, err := range c.Watch(t.Context(), client.WatchOptions{Paths: []string{"/a"}}) {
			return err
		}
		return nil
	}},
	{"Put", true, func(t *testing.T, c *client.Client) error {
		_, err := c.Put(t.Context(), "/a", nil, client.Any())
		return err
	}},
	{"ClaimItem", true, func(t *testing.T, c *client.Client) error {
		_, err := c.ClaimItem(t.Context(), "/a", client.ClaimOptions{TTL: time.Minute})
		return err
	}},
	{"Pipeline", true, func(t *testing.T, c *client.Client) error {
		p := c.Pipeline(t.Context())
		defer p.Close()
		sendErr := p.Send(wire.PipelineLine{Op: wire.Op{Op: "set", Path: "/a", Data: new("")}})
		p.CloseSend()
		_, err := p.Receive()
		return cmp.Or(sendErr, err)
	}},
}

// Every kind of call rejects a success that no member has sent, and continues at the next endpoint if there is one.
func TestForeignSuccessConfirmsNothing(t *testing.T) {
	member, _ := serve(t)
	member.Apply(znode.PutOp(znode.MustPath("/a"), ""))
	for _, response := range testutil.ForeignSuccesses {
		t.Run(response.Name, func(t *testing.T) {
			gateway := httptest.NewServer(response)
			defer gateway.Close()
			for _, call := range callsOfEachKind {
				want := client.Unexpected
				if call.write {
					want = client.OutcomeUnknown
				}
				err := call.run(t, connect(t, client.Config{Endpoints: []string{gateway.URL}, Timeout: time.Hour}))
				if client.CodeOf(err) != want || !strings.Contains(err.Error(), "not a member's response") {
					t.Errorf("%s() through the gateway = %v, want %s because the response is not a member's", call.name, err, want)
				}
				if err := call.run(t, connect(t, client.Config{Endpoints: []string{gateway.URL, member.URL}})); err != nil {
					t.Errorf("%s() with a member as the second endpoint = %v, want nil", call.name, err)
				}
			}
		})
	}
}

func TestCodeOfAnotherServiceIsNotAMembers(t *testing.T) {
	for _, response := range testutil.ForeignErrors {
		gateway := httptest.NewServer(response)
		defer gateway.Close()
		_, err := connect(t, client.Config{Endpoints: []string{gateway.URL}}).Get(t.Context(), "/a", client.Local)
		if failed, ok := errors.AsType[*client.Error](err); !ok || failed.Code() != client.Unexpected || failed.Intermediary == "" {
			t.Errorf("%s: Get() = %v, want %s from an intermediary", response.Name, err, client.Unexpected)
		}
	}
}

// A session outlasts a short maintenance of its gateway, but is lost in time during a long one.
func TestForeignSuccessRenewsNoSession(t *testing.T) {
	const timeout = 6 * time.Second
	for maintenance, wantLost := range map[time.Duration]bool{timeout / 2: false, 2 * timeout: true} {
		synctest.Test(t, func(t *testing.T) {
			end := time.Now().Add(maintenance)
			gateway := scriptedProxy(func(w http.ResponseWriter, r *http.Request) error {
				if r.URL.Path == "/v1/sessions" || time.Now().After(end) {
					w.Header().Set("Holt-Zxid", "1")
				}
				_, _ = io.WriteString(w, `{"id":"0123","owner":"s1","timeout_ms":6000,"expires_in_ms":6000,"next_keepalive_ms":2000}`)
				return nil
			})
			c := connect(t, client.Config{Endpoints: []string{"gateway"}, HTTP: &http.Client{Transport: gateway}})
			s, err := c.OpenSession(t.Context(), timeout)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Leave()
			time.Sleep(timeout + time.Second)
			if err := s.Err(); (err != nil) != wantLost {
				t.Errorf("with a maintenance of %v, Err() = %v, want a lost session = %t", maintenance, err, wantLost)
			}
		})
	}
}

// A stream stays at a member that is not ready, if the only other endpoint is a maintenance page.
func TestForeignSuccessIsNoSignOfReadiness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var streams atomic.Int32
		respond := func(host string, r *http.Request) (*http.Response, error) {
			switch {
			case host == "gateway":
				return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
			case r.URL.Path == "/v1/watch":
				streams.Add(1)
				return streamOf(r, open(1), hang{})
			case r.URL.Path == "/readyz":
				return problemOf(r, http.StatusServiceUnavailable, wire.NoLeader, "")
			}
			return jsonOf(r, http.StatusOK, `{"zxid":1}`)
		}
		c := connect(t, client.Config{Endpoints: []string{"member", "gateway"}, HTTP: &http.Client{Transport: responder(respond)}})
		ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second)
		defer cancel()
		for range c.Watch(ctx, client.WatchOptions{Paths: []string{"/a"}}) {
		}
		if n := streams.Load(); n != 1 || c.Endpoint() != "http://member" {
			t.Errorf("after %d streams, calls start at %s, want 1 stream and http://member", n, c.Endpoint())
		}
	})
}

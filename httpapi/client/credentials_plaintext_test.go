package client_test

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

// foreign returns a responder for a server that is not a member, or has not passed the request to the API.
func foreign(status int, body string) responder {
	return func(_ string, r *http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: status, Header: http.Header{}, Request: r,
			Body: io.NopCloser(strings.NewReader(body))}, nil
	}
}

func TestACallWithoutASchemeOutlastsAnOutageBehindAProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		back := time.Now().Add(20 * time.Second)
		transport := responder(func(host string, r *http.Request) (*http.Response, error) {
			if time.Now().After(back) {
				return jsonOf(r, 200, `{"path":"/a","stat":{}}`)
			}
			if r.Header.Get("Authorization") != "" {
				t.Error("the login was sent before a member had responded")
			}
			return foreign(502, "")(host, r)
		})
		c := connect(t, client.Config{Endpoints: []string{"proxy:80"}, HTTP: &http.Client{Transport: transport},
			User: "ann", Password: "secret", Timeout: time.Minute})
		if _, err := c.Put(t.Context(), "/a", nil, client.Any()); err != nil {
			t.Errorf("Put() = %v, want nil", err)
		}
	})
}

// Each case writes twice. Its responder handles the requests without a login.
func TestAnEndpointWithoutASchemeGetsTheLoginOnlyIfItServesPlaintext(t *testing.T) {
	member := func(_ string, r *http.Request) (*http.Response, error) { return problemOf(r, 404, wire.NoRoute, "") }
	broken := func(string, *http.Request) (*http.Response, error) { return nil, errReset }
	const check, write = "GET without a login", "PUT with a login"
	for _, tt := range []struct {
		name, endpoint string
		anonymous      responder
		requests       []string // without the repetitions of a failed check
		err            error
	}{
		{"a member", "m1:7070", member, []string{check, write, write}, nil},
		{"a proxy that asks for a login", "m1:7070", foreign(401, ""), []string{check, write, write}, nil},
		{"a member with TLS", "m1:7070", foreign(421, `{"code":"wrong_host"}`), []string{check}, client.WrongHost},
		{"a proxy with TLS", "m1:7070", foreign(400, ""), []string{check}, client.Unreachable},
		{"a redirect", "m1", foreign(308, ""), []string{check}, client.Unreachable},
		{"a login page", "m1", foreign(200, ""), []string{check}, client.Unreachable},
		{"a broken connection", "m1:7070", broken, []string{check}, client.Unreachable},
		{"a scheme", "http://m1:7070", broken, []string{write, write}, nil},
		{"localhost", "localhost:7070", broken, []string{write, write}, nil},
		{"a loopback address", "[::1]:7070", broken, []string{write, write}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			var requests []string
			transport := responder(func(host string, r *http.Request) (*http.Response, error) {
				if r.Header.Get("Authorization") != "" {
					requests = append(requests, r.Method+" with a login")
					return jsonOf(r, 200, `{"path":"/a","stat":{}}`)
				}
				if tt.err == nil || len(requests) == 0 {
					requests = append(requests, r.Method+" without a login")
				}
				return tt.anonymous(host, r)
			})
			c := connect(t, client.Config{Endpoints: []string{tt.endpoint}, HTTP: &http.Client{Transport: transport},
				User: "ann", Password: "secret"})
			for range 2 {
				if _, err := c.Put(t.Context(), "/a", nil, client.Any()); !errors.Is(err, tt.err) {
					t.Errorf("%s: Put() = %v, want %v", tt.name, err, tt.err)
				}
			}
			if !slices.Equal(requests, tt.requests) {
				t.Errorf("%s: the requests were %q, want %q", tt.name, requests, tt.requests)
			}
		})
	}
}

package main

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/tests/processtest"
	"holt/tests/tier"
)

// holt health checks the URL in its argument, or else HOLT_HTTP_ADDR, or else HOLT_ENDPOINTS. It prints one line, and
// exits with 0 if the member is ready (alive, with --live), with 1 if it is not, and with 2 for an invalid address.
func TestHealthFindsItsMemberAndReportsItsStatus(t *testing.T) {
	s := serve(t)
	addr := strings.TrimPrefix(s.URL, "http://")
	_, port, _ := net.SplitHostPort(addr)
	sick := apitest.Faults{NoLeader: true, Checks: []httpapi.Check{{Name: "process", OK: true, Live: true}, {Name: "leader", Detail: "there is none"}}}
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	respondWith := func(body string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(body)) }))
		t.Cleanup(server.Close)
		return server.URL
	}
	gateway := respondWith(`{"ok":true}`)
	waitingPod := respondWith(`{"ok":true,"checks":[]}`)
	none := "http://" + processtest.RefusingAddr(t)
	for _, c := range []struct {
		env, endpoints, args string
		faults               apitest.Faults
		exit                 int
		want                 string
	}{
		{"", none, "health " + s.URL, apitest.Faults{}, 0, "ok"},
		{"", none, "health --live " + s.URL + "/", apitest.Faults{}, 0, "ok"},
		{addr, none, "health", apitest.Faults{}, 0, "ok"},
		{"0.0.0.0:" + port, none, "health", apitest.Faults{}, 0, "ok"},
		{":" + port, none, "health --live", sick, 0, "ok"},
		{addr, none, "health", sick, 1, "holt health: status 503: failing: leader (there is none)"},
		{addr, none, "health " + other.URL, apitest.Faults{}, 1, "status 404: the response did not come from holt"},
		{addr, none, "health " + gateway, apitest.Faults{}, 1, "status 200: the response did not come from holt"},
		{addr, none, "health --live " + waitingPod, apitest.Faults{}, 0, "ok"},
		{addr, none, "health " + none, apitest.Faults{}, 1, "connection refused"},
		{"", addr, "health", apitest.Faults{}, 0, "ok"},
		{"", none + "," + s.URL + "/", "health", apitest.Faults{}, 0, "ok"},
		{"", none + "," + s.URL, "health", sick, 1, "status 503: failing: leader (there is none)"},
		{"", "ftp://host", "health", apitest.Faults{}, cli.ExitUsage, "is not an http URL"},
		{"nowhere", none, "health", apitest.Faults{}, cli.ExitUsage, "HOLT_HTTP_ADDR"},
		{addr, none, "health nowhere", apitest.Faults{}, cli.ExitUsage, "is not an http URL"},
	} {
		t.Setenv("HOLT_HTTP_ADDR", c.env)
		t.Setenv("HOLT_ENDPOINTS", c.endpoints)
		s.Node.Fail(c.faults)
		exit, out, err := holt(t.Context(), "", strings.Fields(c.args)...)
		if output := out + err; exit != c.exit || !strings.Contains(output, c.want) || strings.Count(output, "\n") != 1 {
			t.Errorf("holt %s with HOLT_HTTP_ADDR=%s and HOLT_ENDPOINTS=%s: exit status %d, output %q; want %d and one line with %q",
				c.args, c.env, c.endpoints, exit, output, c.exit, c.want)
		}
	}
}

func TestHealthTimesOutOnASilentMember(t *testing.T) {
	tier.Slow(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	exit, _, output := holt(t.Context(), "", "health", "http://"+l.Addr().String())
	if exit != 1 || !strings.Contains(output, "no response from http://"+l.Addr().String()+"/readyz within 3s") {
		t.Errorf("holt health: exit status %d, stderr %s; want 1 and a timeout after 3s", exit, output)
	}
}

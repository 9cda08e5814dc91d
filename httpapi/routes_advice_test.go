package httpapi_test

import (
	"strings"
	"testing"

	"holt/httpapi/wire"
)

// The error for a route or parameter that a newcomer might guess, for example from etcd or Consul, has a hint about
// holt's equivalent. Ordinary errors have no hint.
func TestAGuessedRouteOrParameterGetsTheMatchingHint(t *testing.T) {
	s := start(t)
	s.client = s.unvalidatedClient() // The specification has none of these requests.
	s.do("PUT /v1/znodes/app").is(201)
	session := s.open().ID
	const list = "the basic routes"
	for want, requests := range map[string][]string{
		list: {"GET /", "PUT /", "GET /v1", "GET /app", "PUT /znodes/app", "GET /v1/kv/app?keys", "GET /v1/kv/health", "GET /v1/znodes/app?dir"},
		"/v1/children/PATH": {
			"GET /v1/ls/app", "GET /v1/znodes/app/children", "GET /v1/znodes/app/*", "LIST /v1/znodes/app", "GET /v1/znodes/app/",
			"GET /v1/znodes/app?children",
		},
		"/v1/documents/PATH": {"GET /v1/znodes/app?recurse"},
		"/v1/watch/PATH": {
			"POST /v1/watch/app", "GET /v1/znodes/app?watch=true", "GET /v1/znodes/app?wait=true", "GET /v1/znodes/app?stream=messages",
			"GET /v1/children/app?watch=true", "GET /v1/documents/app?watch",
		},
		"If-Match": {
			"PUT /v1/znodes/app?version=0", "PUT /v1/znodes/app?cas=0", "DELETE /v1/znodes/app?prevIndex=1",
			"PUT /v1/acl/app?expected_version=0", "POST /v1/znodes/app?version=0",
		},
		"mode=persistent_sequential": {"POST /v1/znodes/job-?sequential=true", "PUT /v1/znodes/job-?sequence"},
		"GET /v1/znodes/PATH?":       {"GET /v1/znode/app"},
		"GET /v1/watch/PATH?":        {"GET /v1/watches/app"},
		"POST /v1/locks/PATH?":       {"POST /v1/lock/app"},
		"GET /v1/policies/PATH?":     {"GET /v1/policy/app"},
		"If-None-Match":              {"PUT /v1/znodes/app?prevExist=false"},
		"/keepalive": {
			"PUT /v1/sessions/ID", "POST /v1/sessions/ID/renew", "POST /v1/sessions/ID/keep-alive", "POST /v1/sessions/ID/ping",
			"PUT /v1/session/renew/ID", "POST /v3/lease/grant", "GET /v1/session/info/ID",
		},
		"Holt-Session": {
			"POST /v1/znodes/worker?mode=ephemeral&session=ID", "POST /v1/locks/app?session_id=ID", "PUT /v1/znodes/app?acquire=ID",
			"PUT /v1/znodes/worker?ephemeral",
		},
		"POST /v1/sync ":       {"POST /v1/sync/app", "GET /v1/sync/app/status", "POST /v1/sync/", "POST /sync"},
		"/readyz":              {"GET /health", "GET /healthz", "GET /v1/readyz", "GET /commands/ruok", "GET /-/ready", "GET /v1/status"},
		"/v1/txn":              {"POST /v1/multi", "POST /v3/kv/txn", "POST /txn", "POST /v1/transactions"},
		"HEAD /v1/znodes/PATH": {"GET /v1/stat/app", "GET /v1/exists/app", "GET /v1/znodes/app/stat", "GET /v1/znodes/app?exists"},
		"format=json":          {"GET /v1/stat/app", "GET /v1/exists/members"},
		"GET /v1/cluster ": {
			"GET /v1/members", "GET /v1/leader", "GET /v1/status", "GET /v1/status/peers", "POST /v3/cluster/member/list",
			"GET /v1/cluster/members", "GET /v1/cluster/leader", "GET /commands/stat",
		},
		"belongs in the URL": {"POST /v1/znodes", "POST /v1/znodes/", "PUT /v1/znodes?path=/app"},
		"": {
			"GET /v1/znodes/app/missing", "GET /v1/znodes/app?wait=6m", "GET /v1/znodes/?format=xml", "GET /v1/children/app?limt=1",
			"PUT /v1/txn", "POST /v1/znodes/app", "POST /v1/sessions?version=1",
		},
	} {
		for _, request := range requests {
			p := read[wire.Problem](s.do(strings.ReplaceAll(request, "ID", session)))
			_, hint, _ := strings.Cut(p.Detail, wire.HTTPAdvice)
			switch {
			case p.Status < 400:
				t.Errorf("%s returned %+v, want a problem with an error status", request, p)
			case !strings.Contains(hint, want), want == "" && hint != "", want != list && strings.Contains(hint, list):
				t.Errorf("%s has the hint %q, want only one about %q", request, hint, want)
			}
		}
	}
}

// Paths such as /v1/election/leader get the list of the basic routes, because they do not refer to holt's own cluster.
func TestUnknownRoutesAboutAnApplicationsLeaderGetTheGeneralHint(t *testing.T) {
	s := start(t)
	s.client = s.unvalidatedClient()
	for _, path := range []string{"/v1/election/leader", "/v1/leader/myjob", "/v1/get/servers"} {
		if p := read[wire.Problem](s.do("GET " + path)); !strings.Contains(p.Detail, "the basic routes") {
			t.Errorf("GET %s = %q, want the list of the basic routes", path, p.Detail)
		}
	}
}

// ZooKeeper uses the version -1 to match any version. If-Match: -1 fails with the advice to use If-Match: *, and
// another wrong version fails without it.
func TestZooKeepersAnyVersionGetsAHint(t *testing.T) {
	s := start(t)
	s.client = s.unvalidatedClient()
	s.do("PUT /v1/znodes/app").is(201)
	for request, body := range map[string]string{
		"PUT /v1/znodes/app":    "data",
		"DELETE /v1/znodes/app": "",
		"PUT /v1/documents/app": `{"a":1}`,
		"PUT /v1/acl/app":       `{"acl":[{"scheme":"world","id":"anyone","perms":"r"}]}`,
	} {
		for version, wantHint := range map[string]bool{`-1`: true, `"-1"`: true, `7`: false} {
			p := read[wire.Problem](s.do(request + "\nContent-Type: application/json\nIf-Match: " + version + "\n\n" + body))
			if p.Status < 400 || strings.Contains(p.Detail, "If-Match: *") != wantHint {
				t.Errorf("%s with If-Match: %s = %d %q, want an error (with a hint about *: %t)", request, version, p.Status, p.Detail, wantHint)
			}
		}
	}
}

package httpapi_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// servedWithoutAQuorum lists the sample requests that describe the member itself, so that a detached one serves them as usual.
var servedWithoutAQuorum = []string{
	"/", "/livez?verbose=true", "/readyz?verbose=true", "/metrics", "/ui", "/ui/app.js",
	"/v1/cluster", "/v1/cluster?verbose=true", "/v1/cluster/samples", "/v1/clients", "/v1/limits", "/v1/streams", "/v1/whoami",
	"/v1/diagnosis", "/v1/diagnosis/bundle", "/v1/diagnosis/timeline",
}

// Every route is tried on a detached member. A read of the state must fail unless it accepts an old one, and must then get the same
// status as with a quorum. No request that needs the log may succeed.
func TestEveryRouteWithoutAQuorum(t *testing.T) {
	withVirtualServer(t, withSuperuser, walkRoutesWithoutAQuorum)
}

func walkRoutesWithoutAQuorum(t *testing.T, s *virtualServer) {
	s.SetSettings(znode.Settings{HistoryBytes: 1 << 20})
	s.do("PUT /v1/znodes/vault\n\none").is(201)
	s.do("PUT /v1/znodes/vault\n\ntwo").is(200)
	s.do("PUT /v1/znodes/plain").is(201)
	s.do("PUT /v1/users/ann" + basic("root") + withJSON("{}")).is(201)
	session := s.open()
	withQuery := func(request, parameter string) string {
		target, rest, _ := strings.Cut(request, "\n")
		if strings.Contains(target, "?") {
			return target + "&" + parameter + "\n" + rest
		}
		return target + "?" + parameter + "\n" + rest
	}
	for route, samples := range routeSamples {
		method, _, _ := strings.Cut(route, " ")
		for _, sample := range samples {
			sample = strings.NewReplacer("*/", "/", "ID", session.Owner, "MINE", session.ID).Replace(sample)
			send := func(request, headers string) testResponse {
				return s.do(method + " " + withContentType(strings.TrimSuffix(request, "\n"), basic("root")+headers))
			}
			if method != http.MethodGet && method != http.MethodHead {
				s.LoseQuorum()
				if a := send(sample, "\nPrefer: stale"); a.status < 400 && !strings.HasPrefix(sample, "/v1/pipeline") {
					t.Errorf("%s %s has the status %d, want a failure", method, sample, a.status)
				}
				continue
			}
			s.Fail(apitest.Faults{})
			usual := send(sample, "").status
			s.LoseQuorum()
			if slices.Contains(servedWithoutAQuorum, sample) || strings.HasPrefix(sample, "/v1/changed") {
				send(sample, "").is(usual)
				continue
			}
			if a := send(sample, "").is(http.StatusServiceUnavailable); method == http.MethodGet {
				if p := a.fails(http.StatusServiceUnavailable, wire.Behind); !strings.Contains(p.Detail, "consistency=local") {
					t.Errorf("GET %s fails with %q, want it to name consistency=local", sample, p.Detail)
				}
			}
			send(withQuery(sample, "consistency=linearizable"), "").is(http.StatusServiceUnavailable)
			if strings.Contains(sample, "If-None-Match") {
				continue // Only a quorum can tell whether this member or the client's ETag is older.
			}
			send(withQuery(sample, "consistency=local"), "").is(usual)
			send(sample, "\nPrefer: stale").is(usual)
		}
	}
}

func TestStreamsStartWithoutAQuorum(t *testing.T) {
	withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
		s.do("PUT /v1/znodes/a\n\nlast").is(201)
		s.LoseQuorum()
		stream := s.park("GET /v1/watch/a?initial=true&include=data")
		if got := stream.received(); !strings.Contains(got, `"last"`) || !strings.Contains(got, `"leader":""`) {
			t.Errorf("the stream has sent %s, want the last value, and that there is no leader", got)
		}
	})
}

// A poll that began with a quorum must not report that nothing has changed, unless it accepts an old state.
func TestALongPollFailsIfItsMemberHasBecomeDetached(t *testing.T) {
	for target, unchanged := range map[string]int{
		"/v1/znodes/a?wait=20s":                http.StatusNotModified,
		"/v1/children/a?wait=20s":              http.StatusNotModified,
		"/v1/children/a?include=data&wait=20s": http.StatusNotModified,
		"/v1/documents/a?wait=20s":             http.StatusNotModified,
		"/v1/znodes/missing?wait=20s":          http.StatusNotFound,
		"/v1/queues/a?wait=20s":                http.StatusOK,
	} {
		t.Run(target, func(t *testing.T) {
			withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
				s.do("PUT /v1/znodes/a\n\nlast").is(201)
				condition := ""
				if unchanged == http.StatusNotModified {
					condition = "\nIf-None-Match: " + s.do("GET " + target).is(200).header["ETag"][0] //nolint:staticcheck // The member writes this spelling.
				}
				plain := s.park("GET " + target + condition)
				linearizable := s.park("GET " + target + "&consistency=linearizable" + condition)
				local := s.park("GET " + target + "&consistency=local" + condition)
				s.LoseQuorum()
				time.Sleep(30 * time.Second)
				plain.wait().fails(http.StatusServiceUnavailable, wire.Behind)
				linearizable.wait().fails(http.StatusServiceUnavailable, wire.Behind)
				local.wait().is(unchanged)
			})
		})
	}
}

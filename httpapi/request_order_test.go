package httpapi_test

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/tests/tier"
)

// While a stream of a session cannot send an event, responses to that session wait and are then aborted. Only
// keepalives, health checks, metrics and the web UI respond. The requests are those of routeSamples, which another test
// checks against openapi.yaml.
func TestNoRouteOvertakesTheEventsOfItsSession(t *testing.T) {
	tier.Slow(t)
	showNoState := []string{
		"POST /v1/keepalive", "POST /v1/sessions/{id}/keepalive",
		"GET /livez", "GET /readyz", "GET /metrics", "GET /", "GET /ui", "GET /ui/{path}",
	}
	s := start(t, func(c *apitest.Config) { c.StreamWriteTimeout = time.Millisecond })
	s.Fail(apitest.Faults{Others: []httpapi.Member{{ID: "n2"}}})
	session := s.open()
	s.do("PUT /v1/znodes/vault").is(201)
	s.do(setWatch(session, "/vault", "persistent")).is(201)
	s.stuck(session)
	s.do("PUT /v1/znodes/vault\n\n" + secretMarker).is(200)

	var requests sync.WaitGroup
	defer requests.Wait()
	for route, targets := range routeSamples {
		method, _, _ := strings.Cut(route, " ")
		for _, target := range targets {
			text := strings.NewReplacer("ID", session.Owner, "MINE", session.ID).Replace(withContentType(strings.TrimPrefix(target, "*"), ""))
			head, body, _ := strings.Cut(text, "\n\n")
			lines := strings.Split(head, "\n")
			r, err := http.NewRequest(method, "http://"+s.addr+lines[0], strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			r.Close = true
			r.Header.Set("Holt-Session", session.ID)
			for _, line := range lines[1:] {
				name, value, _ := strings.Cut(line, ": ")
				r.Header.Set(name, value)
			}
			client := s.unvalidatedClient()
			requests.Go(func() {
				res, err := client.Do(r)
				if err == nil {
					res.Body.Close()
				}
				if responded, want := err == nil, slices.Contains(showNoState, route); responded != want {
					t.Errorf("while the session's stream is stuck, %s %s got a response = %t (error: %v), want %t", method, lines[0], responded, err, want)
				}
			})
		}
	}
}

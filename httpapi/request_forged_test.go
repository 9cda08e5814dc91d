package httpapi_test

import (
	"log/slog"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/tests/testutil"
)

// A request that names an invented session ID neither opens nor uses a session with that ID. This prevents session
// fixation.
func TestClientCannotChooseASessionID(t *testing.T) {
	s := start(t)
	opened := s.open()
	chosen := strings.Repeat("a", len(opened.ID))
	for _, request := range []string{
		"PUT /v1/sessions/" + chosen, "POST /v1/sessions/" + chosen, "POST /v1/sessions/" + chosen + "/keepalive", "POST /v1/sessions?id=" + chosen,
		"PUT /v1/znodes/mine?mode=ephemeral\nHolt-Session: " + chosen + "\n\nx",
	} {
		if a := s.do(request); a.status < 400 {
			t.Errorf("%s returned %d, want an error: %s", request, a.status, a.body)
		}
	}
	if a := s.do("POST /v1/sessions\nHolt-Session: " + chosen + "\nCookie: session=" + chosen); strings.Contains(a.body, chosen) {
		t.Errorf("opening a session returned %s, want an ID other than the one that the client sent", a.body)
	}
}

// A line break in a request must not start a new line in the log.
func TestRequestsCannotForgeLogLines(t *testing.T) {
	const forged = "level=ERROR msg=forged"
	log := &testutil.Buffer{}
	s := start(t, func(c *apitest.Config) {
		c.AccessLog, c.Logger = true, slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	escaped := strings.ReplaceAll(forged, " ", "%20")
	for _, request := range []string{
		"GET /v1/znodes/a%0a" + escaped, "GET /v1/nothing%0d%0a" + escaped, "GET /v1/znodes/a?what=%0a" + escaped, "GET /v1/children/a%e2%80%a8" + escaped,
		"GET /v1/whoami\nAuthorization: Basic YQpsZXZlbD1FUlJPUiBtc2c9Zm9yZ2VkOmI=", // The user name contains a line break and the forged text.
	} {
		s.do(request)
	}
	if !strings.Contains(log.String(), "forged") {
		t.Fatal("the requests were not logged, so the escaping cannot be checked")
	}
	for line := range strings.Lines(log.String()) {
		if !strings.HasPrefix(line, "time=") {
			t.Errorf("a request produced the log line %q, want every line to start with time=", line)
		}
	}
}

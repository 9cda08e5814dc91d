package cli

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

func TestAReplayedRefusalAdvisesAnotherKey(t *testing.T) {
	refusal := &client.Error{Replayed: true}
	refusal.Problem.Code = wire.NodeExists
	if got := FormatError("create", AdviseRepeat(refusal, "mine", "repeat it with %s")); !strings.Contains(got, "another --idempotency-key") {
		t.Errorf("the advice is %q, want it to name another key", got)
	}
}

// ParseMoment converts a duration to the time that long ago, and a timestamp or date to UTC. It accepts decimal and
// hexadecimal zxids, and rejects a negative zxid, a unit without a number and empty text.
func TestParseMomentAcceptsZxidsDurationsAndTimestamps(t *testing.T) {
	now := time.Date(2026, 3, 10, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]client.Moment{
		"0": "0", "42": "42", "10m": "2026-03-10T11:50:00.000Z", "2d": "2026-03-08T12:00:00.000Z",
		"2026-03-01T01:00:00.5+01:00": "2026-03-01T00:00:00.500Z", "-1": "", "-5m": "2026-03-10T11:55:00.000Z", "0x1f": "31", "d": "", "2026-03-01": "2026-03-01T00:00:00.000Z", "": "",
	} {
		if got, err := ParseMoment("--at", text, now); got != want || (err != nil) != (want == "") {
			t.Errorf("ParseMoment(%q) = %q, %v; want %q, or an error if that is empty", text, got, err, want)
		}
	}
}

// A write with the user's idempotency key to an unreachable address has an unknown outcome. The error mentions both
// --endpoints and the key.
func TestAWrongAddressNamesTheEndpointsDespiteASuppliedKey(t *testing.T) {
	closed := httptest.NewServer(nil)
	closed.Close()
	c, err := client.New(client.Config{Endpoints: []string{closed.URL}, Unreachable: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, err = c.Keyed("k").Put(t.Context(), "/a", nil, client.Any())
	err = AdviseRepeat(err, "k", "repeat with %s")
	if text := FormatError("set", err); ExitCode(err) != ExitUnknown || !strings.Contains(text, "--endpoints") || !strings.Contains(text, "repeat with k") {
		t.Errorf("got the exit status %d and %q, want %d (unknown outcome) and a text that names --endpoints and the key", ExitCode(err), text, ExitUnknown)
	}
}

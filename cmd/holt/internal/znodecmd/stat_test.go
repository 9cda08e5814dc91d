package znodecmd

import (
	"strings"
	"testing"

	"holt/httpapi/wire"
)

func TestStatShowsTheModeAndTheTTL(t *testing.T) {
	var out strings.Builder
	if err := writeStat(&out, &wire.Znode{Path: "/t", Mode: "persistent_with_ttl", TTLMs: 90_500}); err != nil {
		t.Fatalf("writeStat() = %v, want nil", err)
	}
	for _, line := range []string{"mode             persistent_with_ttl\n", "ttl              1m30.5s\n"} {
		if !strings.Contains(out.String(), line) {
			t.Errorf("the output lacks %q:\n%s", line, &out)
		}
	}
}

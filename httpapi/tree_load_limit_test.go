package httpapi_test

import (
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
)

func TestOversizedTreeLineDoesNotBlameItsSourcePath(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.MaxDataBytes = 3 })
	if p := read[wire.Problem](s.do(put("/target", leaf("/source", "four"))).is(413)); p.Path != "" {
		t.Errorf("the problem has the path %q, want none", p.Path)
	}
}

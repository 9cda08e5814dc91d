package cli

import (
	"io"
	"strings"
	"testing"

	"holt/httpapi/wire"
)

func TestExecuteMasksTokensInErrors(t *testing.T) {
	secret := strings.Repeat("0123456789abcdef", 3)
	token := "holt_" + secret
	for _, failure := range []error{
		Usagef("path %q must begin with /", token),
		LocalProblem(wire.NoNode, "/"+token, "the znode does not exist"),
	} {
		for _, args := range [][]string{nil, {"--json"}} {
			var stderr strings.Builder
			con := &Console{Out: io.Discard, Err: &stderr}
			con.Execute(t.Context(), args, func(*Console) (string, error) { return "get", failure })
			if got := stderr.String(); strings.Contains(got, secret) || !strings.Contains(got, "[token]") {
				t.Errorf("with the arguments %q, the error is %q; want the token masked", args, got)
			}
		}
	}
}

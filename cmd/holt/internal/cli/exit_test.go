package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"testing"

	"holt/httpapi/client"
)

func TestEveryErrorCodeHasAdvice(t *testing.T) {
	source, err := os.ReadFile("../../../../httpapi/wire/code.go")
	if err != nil {
		t.Fatal(err)
	}
	codes := regexp.MustCompile(`Code = "(\w+)"`).FindAllStringSubmatch(string(source), -1)
	if len(codes) < 20 {
		t.Fatalf("only %d codes found, want at least 20", len(codes))
	}
	for _, m := range append(codes, []string{"", string(client.Unreachable)}, []string{"", string(client.Unexpected)}) {
		if remedyOf(client.Code(m[1])).advice == "" {
			t.Errorf("remedyOf has no advice for %s", m[1])
		}
	}
}

// FormatError prints a client error with its path, code and advice, and keeps the text that wrapping or joined errors
// add. A cancelled request is shown as interrupted.
func TestFormatErrorKeepsTheTextAroundAClientsError(t *testing.T) {
	missing := LocalProblem("no_node", "/a", "it does not exist")
	interrupted := &client.Error{Op: "kill", Cause: context.Canceled}
	for want, err := range map[string]error{
		"/a: it does not exist (no_node); check the path":         missing,
		"step 2: /a: it does not exist (no_node); check the path": fmt.Errorf("step 2: %w", missing),
		"reading /a: it does not exist (no_node); check the path": fmt.Errorf("reading /a: %w", missing),
		"/a: it does not exist (no_node); none changed; wait":     WithAdvice(fmt.Errorf("%w; none changed", missing), "wait"),
		"/a: it does not exist (no_node); EOF; check the path":    errors.Join(missing, errors.New("EOF")),
		"interrupted":                           interrupted,
		"interrupted: step 2: context canceled": fmt.Errorf("step 2: %w", interrupted),
	} {
		if got := FormatError("get", err); got != "holt get: "+want {
			t.Errorf("FormatError(%q) = %q, want %q", err, got, "holt get: "+want)
		}
	}
}

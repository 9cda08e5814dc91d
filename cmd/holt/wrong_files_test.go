package main

import (
	"os"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/tests/tier"
)

func TestAHugeFileIsRefusedWithItsLimit(t *testing.T) {
	tier.Slow(t)
	serve(t)
	t.Chdir(t.TempDir())
	for _, name := range []string{"huge", "huge.properties", "ca.crt"} {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(name, 60<<20); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("AWS_CONFIG_FILE", "huge")
	t.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1")
	expectRun(t, cli.ExitUsage, "huge does not start with the header", "snapshot restore huge")
	expectRun(t, cli.ExitUsage, "the entry is longer than the limit", "apply /new huge.properties")
	for _, args := range []string{"certs .", "snapshot ls s3://bucket/x", "render huge", "txn @huge", "user ls --users-file huge"} {
		if exit, _, err := holt(t.Context(), "", strings.Fields(args)...); exit == cli.ExitDone || !strings.Contains(err, "is larger than") {
			t.Errorf("holt %s: exit status %d, stderr %.200q; want an error that names a limit", args, exit, err)
		}
	}
}

func TestWrongJSONIsRefusedEarly(t *testing.T) {
	runCommandCases(t, []commandCase{
		{args: "txn", in: "[" + strings.Repeat("{},", 1<<16) + "{}]", exit: cli.ExitRefused, err: "the limit of a transaction"},
		{args: "diff /app @-", in: `{"acl":[` + strings.Repeat("{},", 1<<18) + "{}]}", exit: cli.ExitUsage, err: "JSON values"},
	})
	serve(t)
	if out, _ := mustExit(t, cli.ExitUsage, strings.Repeat("{}\n", 1100), "pipeline"); strings.Count(out, "\n") != 1000 {
		t.Errorf("holt pipeline printed %d results, want it to stop after 1000", strings.Count(out, "\n"))
	}
}

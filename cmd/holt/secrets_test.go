package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/cli"
	"holt/tests/tier"
)

// leakedSecret must appear in no error and no plan.
const leakedSecret = "Zq8vKx3wPm"

// brokenFiles contain a secret as a value, for which $S stands. Each is invalid in at least one format.
var brokenFiles = []string{
	`password: "$S`, `password: *$S`, `password: !$S`, `password: !!int $S`, `password: @$S`,
	`password: $S: x`, `password: "$S\q"`, `password: |$S`, "password: $S\npassword: $S",
	`users: {bob: {password: $S}}`, `users: {bob: {password_hash: $S}}`, `password=$S\u12`, "bob:$S x",
	`{"password": $S}`, `{"password": "$S" "a": 1}`, `{"limit": "$S"}`,
	`{"op":"put","path":"/new","data":"$S!","encoding":"base64"}`, `{"op":"put","path":"/new","data":["$S"]}`,
	`[{"op":"put","path":"/typed/limit","data":"$S"}]`, `{"op":"put","path":"/typed/limit","data":"$S"}`,
	`{"path":"/","data":"$S!","encoding":"base64"}`, `{"path":"/","data":"$S`,
	"-----BEGIN PRIVATE KEY-----\n$S\n-----END PRIVATE KEY-----", "AGE-SECRET-KEY-1$S", "holt_$S $S",
	`{{get "/app" | parseInt}}`, `{{range get "/app"}}{{end}}`, `{{get "/app" | get}}`, `{{get "/app" | printf | json}}`,
}

// Every subcommand gets a secret in a wrong login, and in broken contents for each of its files and its standard input.
// tests/clients has a test of the same name for the libraries, holt serve and the member's logs.
func TestNoErrorOrPlanShowsASecret(t *testing.T) {
	tier.Slow(t)
	parser, err := newParser(&commands{}, cli.OSConsole())
	if err != nil {
		t.Fatal(err)
	}
	ids := prepareSubcommand(t)
	mustExit(t, cli.ExitDone, "limit: 1", "apply", "/typed", "-")

	// The input of shell consists of command lines, whose words an error may name. The others run until they are stopped.
	skipped := []string{"shell", "serve", "leash", "demo master-worker", "demo master", "demo worker", "bench-bare"}
	// A flag that several subcommands share is given all contents only once.
	tried := map[string]bool{}
	for _, subcommand := range parser.Model.Leaves(false) {
		name, row := subcommand.Path(), subcommandRows[subcommand.Path()]
		if slices.Contains(skipped, name) {
			continue
		}
		succeed(t, "set /app "+leakedSecret) // An earlier subcommand may have changed it.
		line := name + " " + os.Expand(row.args, func(name string) string { return ids[name] })
		for _, flag := range subcommand.Flags {
			args := withFlags(line, "--"+flag.Name, "broken")
			switch {
			case flag.PlaceHolder != "FILE" || flag.Name == "output":
			case !tried[flag.Name+flag.Help]:
				tried[flag.Name+flag.Help] = true
				expectNoSecret(t, brokenFiles, args...)
			case flag.Name == "password-file":
				expectNoSecret(t, brokenFiles[:1], args...)
			}
		}
		if hasFlag(subcommand, "endpoints") {
			expectNoSecret(t, brokenFiles[:1], withFlags(line, "--endpoints", "root:"+leakedSecret+"@127.0.0.1:1")...)
		}
		if row.input != "" {
			expectNoSecret(t, brokenFiles, strings.Fields(name+" "+row.input)...)
		}
	}
	for _, line := range []string{
		"apply /typed broken", "apply /plan broken --dry-run", "apply /plan broken.json", "apply /plan broken.properties",
		"apply /app rules --overlay broken --dry-run", "import /plan -i broken --dry-run",
		"access apply broken --dry-run", "set /typed/limit @broken", "set /plan @broken --type number",
		"readdress broken", "get /app --cert broken --key broken",
	} {
		expectNoSecret(t, brokenFiles, strings.Fields(line)...)
	}
	expectNoSecret(t, brokenFiles[:1], "revert", "/app", "--to", ids["FIRST"], "--dry-run")
	if got := succeed(t, "get /typed/limit"); got != "1" {
		t.Errorf("/typed/limit is %q, want 1, because every write to it should have been refused", got)
	}
}

func hasFlag(subcommand *kong.Node, name string) bool {
	return slices.ContainsFunc(subcommand.Flags, func(flag *kong.Flag) bool { return flag.Name == name })
}

// expectNoSecret runs a command line once for each of the contents, which are in its input and in the files broken*.
func expectNoSecret(t *testing.T, contents []string, args ...string) {
	t.Helper()
	for _, text := range contents {
		text = strings.ReplaceAll(text, "$S", leakedSecret) + "\n"
		for _, name := range []string{"broken", "broken.json", "broken.properties"} {
			if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		status, stdout, stderr := holt(t.Context(), text, args...)
		if status == cli.ExitDone && !slices.Contains(args, "--dry-run") {
			stdout = "" // This is the result that was asked for.
		}
		if strings.Contains(strings.ToLower(stdout+stderr), strings.ToLower(leakedSecret)) {
			t.Errorf("holt %s with %q printed %q, want no secret", strings.Join(args, " "), text, stdout+stderr)
		}
	}
}

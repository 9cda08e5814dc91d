package main

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/cli"
	"holt/internal/base/setting"
	"holt/internal/member"
)

// A flag of holt serve and its environment variable parse the same text to the same value, ignoring surrounding white
// space, a byte order mark and leading zeros. A flag with invalid text is rejected with an error that names the flag.
func TestFlagsAndVariablesAreNormalizedAlike(t *testing.T) {
	for _, c := range []struct {
		flag, text string
		want       any
	}{
		{"log-level", "\ufeffdebug\r\n", "debug"},
		{"http-addr", " 127.0.0.1:1 ", "127.0.0.1:1"},
		{"max-requests", "010", 10},
		{"max-requests", " 0x10 ", 16},
		{"snapshot-bytes", "0009", int64(9)},
		{"disk-reserve", "00", uint64(0)},
		{"write-wait", "10s\r", 10 * time.Second},
		{"access-log", "True ", true},
		{"voter", "no", false},
		{"allowed-hosts", " a, b,,c ,", []string{"a", "b", "c"}},
		{"join", "http://a, http://b,\n", []string{"http://a", "http://b"}},
		{"ui-banner", `"red" is the word `, `"red" is the word`},
	} {
		fields := reflect.VisibleFields(reflect.TypeFor[member.Config]())
		i := slices.IndexFunc(fields, func(f reflect.StructField) bool { return setting.Flag(f) == c.flag })
		t.Run(c.flag+"="+c.text, func(t *testing.T) {
			got, err := parseServeFlag(t, "--"+c.flag+"="+c.text)
			if value := reflect.ValueOf(got).Field(i).Interface(); err != nil || !reflect.DeepEqual(value, c.want) {
				t.Errorf("the flag gives %#v, %v; want %#v", value, err, c.want)
			}
			if c.flag == "voter" {
				return // HOLT_VOTER=no is valid only together with HOLT_JOIN.
			}
			t.Setenv("HOLT_DIGEST_EVERY", "") // An empty variable counts as unset.
			t.Setenv(setting.Variable(fields[i]), c.text)
			got, err = member.Load(member.Config{}, noFlag)
			if value := reflect.ValueOf(got).Field(i).Interface(); err != nil || !reflect.DeepEqual(value, c.want) {
				t.Errorf("the variable gives %#v, %v; want %#v", value, err, c.want)
			}
		})
	}
	for _, c := range []struct{ flag, text, wantErr string }{
		{"log-level", "de\x00bug", "U+0000"}, {"log-format", `"text"`, "quotes"}, {"http-addr", "a\tb:1", "a tab"}, {"max-streams", "1O", "number"},
	} {
		if _, err := parseServeFlag(t, "--"+c.flag+"="+c.text); err == nil || !strings.Contains(err.Error(), "--"+c.flag) || !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("--%s=%q: got %v, want an error with the flag's name and %q", c.flag, c.text, err, c.wantErr)
		}
	}
}

// parseServeFlag returns the configuration that holt serve gets from one flag.
func parseServeFlag(t *testing.T, flag string) (member.Config, error) {
	t.Helper()
	var c commands
	parser, err := newParser(&c, cli.OSConsole())
	if err != nil {
		t.Fatal(err)
	}
	_, err = parser.Parse([]string{"serve", flag})
	return c.Serve.Config, err
}

// Flags may precede the subcommand, --version works alone, and delete is an alias of rm. An unknown or incomplete
// leading flag, or --version before a subcommand, is a usage error.
func TestAlternativeCommandLineForms(t *testing.T) {
	s := serve(t)
	t.Setenv("HOLT_ENDPOINTS", "http://127.0.0.1:1")
	for _, c := range []struct{ args, out string }{
		{"--endpoints " + s.URL + " ls /app", "x\ny\n"},
		{"--json --endpoints=" + s.URL + " --timeout 10s get /app/x --json", ""},
		{"--endpoints " + s.URL + " session ls", ""},
		{"--version", ""},
		{"--endpoints " + s.URL + " delete /app/x", ""},
	} {
		if exit, out, err := holt(t.Context(), "", strings.Fields(c.args)...); exit != cli.ExitDone || c.out != "" && out != c.out {
			t.Errorf("holt %s: exit status %d, output %q, stderr %s; want 0 and the output %q, if specified", c.args, exit, out, err, c.out)
		}
	}
	if at := dataAt(s, "/app/x"); at != "(none)" {
		t.Errorf("after holt delete, /app/x contains %q, want it deleted", at)
	}
	for _, args := range []string{"--endpoints", "--no-such ls /", "--version ls"} {
		if exit, _, _ := holt(t.Context(), "", strings.Fields(args)...); exit != cli.ExitUsage {
			t.Errorf("holt %s: exit status %d, want a usage error", args, exit)
		}
	}
}

func noFlag(string) bool { return false }

// Every field of member.Config has a flag of holt serve with the name that setting.Flag derives.
func TestEverySettingHasAFlag(t *testing.T) {
	var s commands
	parser, err := newParser(&s, cli.OSConsole())
	if err != nil {
		t.Fatal(err)
	}
	serve := parser.Model.Children[slices.IndexFunc(parser.Model.Children, func(n *kong.Node) bool { return n.Name == "serve" })]
	flags := make(map[string]bool)
	for _, f := range serve.Flags {
		flags[f.Name] = true
	}
	for f := range reflect.TypeFor[member.Config]().Fields() {
		if !flags[setting.Flag(f)] {
			t.Errorf("field %s: there is no flag --%s", f.Name, setting.Flag(f))
		}
	}
}

// --require-precondition and HOLT_REQUIRE_PRECONDITION accept true, 1, false and all. The flag without a value means
// true, and it rejects an unknown word.
func TestRequirePreconditionAcceptsBooleansAndAll(t *testing.T) {
	var s commands
	parser, err := newParser(&s, cli.OSConsole())
	if err != nil {
		t.Fatal(err)
	}
	const none, alone, inTxns = 0, 1, 2
	for value, want := range map[string]int{"": alone, "=true": alone, "=1": alone, "=false": none, "=all": inTxns} {
		if _, err := parser.Parse([]string{"serve", "--require-precondition" + value, "--name", "m1"}); err != nil || int(s.Serve.RequirePrecondition) != want {
			t.Errorf("--require-precondition%s gives the level %d, %v; want %d (0 is none, 1 true, 2 all)", value, s.Serve.RequirePrecondition, err, want)
		}
		if value == "" {
			continue
		}
		t.Setenv("HOLT_REQUIRE_PRECONDITION", value[1:])
		if cfg, err := member.Load(member.Config{}, noFlag); err != nil || int(cfg.RequirePrecondition) != want {
			t.Errorf("HOLT_REQUIRE_PRECONDITION%s gives the level %d, %v; want %d (0 is none, 1 true, 2 all)", value, cfg.RequirePrecondition, err, want)
		}
	}
	if _, err := parser.Parse([]string{"serve", "--require-precondition=some"}); err == nil {
		t.Error("--require-precondition=some was accepted, want an error")
	}
}

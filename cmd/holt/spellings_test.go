package main

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/cli"
	"holt/internal/member"
)

// In every subcommand, each duration flag accepts "1d 12h", each size flag "1.5 MiB", and each zxid flag a hexadecimal
// number.
func TestEveryDurationAndSizeFlagAcceptsUnits(t *testing.T) {
	parser, err := newParser(&commands{}, cli.OSConsole())
	if err != nil {
		t.Fatal(err)
	}
	for _, subcommand := range parser.Model.Leaves(false) {
		for _, f := range subcommand.Flags {
			var text string
			switch kind := f.Target.Type(); {
			case kind == reflect.TypeFor[time.Duration](), kind == reflect.TypeFor[*time.Duration](), f.Name == "ttl":
				text = "1d 12h"
			case strings.Contains(f.Name, "bytes"), strings.Contains(f.Help, "in bytes"):
				text = "1.5 MiB"
			case f.PlaceHolder == "ZXID":
				text = "0x1f"
			default:
				continue
			}
			if err := f.Parse(kong.Scan(text), reflect.New(f.Target.Type()).Elem()); err != nil {
				t.Errorf("holt %s --%s %q: %v, want the value to be accepted", subcommand.Path(), f.Name, text, err)
			}
		}
	}
}

func TestDurationAndSizeVariablesAcceptUnits(t *testing.T) {
	t.Setenv("HOLT_SESSION_TIMEOUT_MAX", "0.5d")
	t.Setenv("HOLT_DISK_RESERVE", "1Gi")
	cfg, err := member.Load(member.Config{}, noFlag)
	if err != nil || cfg.SessionTimeoutMax != 12*time.Hour || cfg.DiskReserve != 1<<30 {
		t.Errorf("Load() = %v and %d, %v, want 12h and 1 GiB", cfg.SessionTimeoutMax, cfg.DiskReserve, err)
	}
}

func TestLowercaseAndUppercaseRBothMeanRecursive(t *testing.T) {
	runCommandCases(t, []commandCase{
		{args: "ls -r /app", out: "/app/x\n/app/y\n"},
		{args: "ls -lr /app", out: `(?s).*/app/y.*`},
		{args: "rm -R /app", at: "/app=(none)"},
		{args: "rm -r /app", at: "/app=(none)"},
		{args: "cp -R /app /copy", at: "/copy=one"},
		{args: "history -r --deleted /app", exit: cli.ExitUsage, err: "can't be used together"},
		{args: "watch -R --events children /app", exit: cli.ExitUsage, err: "cannot be used with --recursive"},
	})
}

func TestUnknownSubcommandsAndFlagsGetASuggestion(t *testing.T) {
	runCommandCases(t, []commandCase{
		{args: "backup file", exit: cli.ExitUsage, err: "'holt snapshot save'"},
		{args: "help backup", exit: cli.ExitUsage, err: "'holt snapshot save'"},
		{args: "--timeout 5s backup", exit: cli.ExitUsage, err: "'holt snapshot save'"},
		{args: "diagnose", exit: cli.ExitUsage, err: "'holt doctor'"},
		{args: "getAcl /app", exit: cli.ExitUsage, err: "'holt acl get'"},
		{args: "transfer", exit: cli.ExitUsage, err: "'holt cluster transfer'"},
		{args: "ui", exit: cli.ExitUsage, err: "http://127.0.0.1:7070/ui/"},
		{args: "get -r /app", exit: cli.ExitUsage, err: "'holt export PATH --format yaml'"},
		{args: "set /app two --ttl 10", exit: cli.ExitUsage, err: "'holt create --ttl 10s PATH DATA'", at: "/app=one"},
		{args: "put --ttl=10s /app two", exit: cli.ExitUsage, err: "'holt create --ttl 10s PATH DATA'"},
		{args: "set /app two --lease=1234", exit: cli.ExitUsage, err: "'holt create --ephemeral --session ID PATH DATA'"},
		{args: "apply -f app.yaml", exit: cli.ExitUsage, err: "'holt apply PATH FILE'"},
		{args: "apply /app --file=app.yaml", exit: cli.ExitUsage, err: "'holt apply PATH FILE'"},
		{args: "apply app.yaml --prune", exit: cli.ExitUsage, err: "'holt apply PATH FILE'"},
		{args: "stauts", exit: cli.ExitUsage, err: `"status"`},
	})
}

func TestFlagsOfZkCliWorkOrNameTheirEquivalent(t *testing.T) {
	runCommandCases(t, []commandCase{
		{args: "create -s /app/task- x", out: `/app/task-\d{10}\n`},
		{args: "create -e --ttl 1s /app/z", exit: cli.ExitUsage, err: "--ttl applies only to"},
		{args: "set -v 0 /app/x new", at: "/app/x=new"},
		{args: "set -v 7 /app/x new", exit: 4, err: "version"},
		{args: "create -c /app/z", exit: cli.ExitUsage, err: "'holt create --mode container PATH'"},
		{args: "create -s -t 1000 /app/z", exit: cli.ExitUsage, err: "'holt create --ttl 10s PATH'"},
		{args: "delete -v 0 /app/x", exit: cli.ExitUsage, err: "'holt rm --version N PATH'"},
		{args: "get -w /app", exit: cli.ExitUsage, err: "'holt watch PATH'"},
		{args: "ls /app -s", exit: cli.ExitUsage, err: "'holt ls -l PATH'"},
		{args: "get -x /app", exit: cli.ExitUsage, err: "unknown flag -x; put -- before"},
	})
}

// holt --help prints at most 20 lines, with serve in the first group. "holt help snapshot save" prints the same text as
// "holt snapshot save --help".
func TestFirstHelpScreenIsShort(t *testing.T) {
	overview := helpText(t, "--help")
	if lines := strings.Split(overview, "\n"); len(lines) > 20 || !strings.Contains(lines[4], " serve ") {
		t.Errorf("holt --help printed\n%s\nwant at most 20 lines, with serve in the first group", overview)
	}
	if got, want := helpText(t, "help snapshot save"), helpText(t, "snapshot save --help"); got != want {
		t.Errorf("holt help snapshot save prints %q, want %q", got, want)
	}
}

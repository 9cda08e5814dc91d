package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/raftfsm/znode"
)

// runAll runs commands that are separated by semicolons, and requires each to succeed.
func runAll(t *testing.T, commands string) {
	t.Helper()
	for command := range strings.SplitSeq(commands, ";") {
		if args := strings.Fields(command); len(args) > 0 {
			mustExit(t, cli.ExitDone, "", args...)
		}
	}
}

func znodeExists(t *testing.T, path string) bool {
	exit, _, _ := holt(t.Context(), "", "stat", path)
	return exit == cli.ExitDone
}

// Each case exports a path from a backup in which only the group pay could read /teams/pay, and imports it after some changes.
func TestAnImportFromABackupDoesNotOpenADeletedSubtree(t *testing.T) {
	const removed = "rm -r /teams/pay; policy rm /teams/pay;"
	for _, tt := range []struct {
		name, changes, from, to string
		refusedAt               string
	}{
		{"the team", removed, "/teams/pay", "/teams/pay", "/teams/pay"},
		{"all teams", removed, "/teams", "/teams", "/teams/pay"},
		{"a part of the team", removed, "/teams/pay/db/main", "/teams/pay/db/main", "/teams/pay"},
		{"an emptied team", removed + "create /teams/pay", "/teams/pay", "/teams/pay", "/teams/pay"},
		{"a team whose lock has returned", removed + "create /teams/pay/locks --parents", "/teams/pay", "/teams/pay", "/teams/pay"},
		{"a team that is in use again", removed + "create /teams/pay/new data --parents", "/teams/pay", "/teams/pay", ""},
		{"a cluster without policies", removed + "policy rm /teams", "/teams/pay", "/teams/pay", "/teams/pay"},
		{"the team under another name", "", "/teams/pay", "/teams/copy", "/teams/copy"},
		{"a team that kept a wider policy", "rm -r /teams/pay; policy set /teams/pay world:anyone:r", "/teams/pay", "/teams/pay", ""},
		{"a part with a policy of its own", removed + "policy set /teams/pay/db world:anyone:r", "/teams/pay/db", "/teams/pay/db", ""},
		{"a team below a closed parent", removed + "policy set /teams group:superusers:r", "/teams/pay", "/teams/pay", ""},
		{"a team that was opened on purpose", "policy rm /teams/pay; rm -r /teams/pay/db", "/teams/pay/db", "/teams/pay/db", ""},
		{"a part that is copied elsewhere", "", "/teams/pay/db", "/teams/db", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, file := accountServer(t)
			t.Setenv("HOLT_USER", "root")
			t.Setenv("HOLT_PASSWORD_FILE", file("root"))
			runAll(t, "create /teams/pay/db/main/password secret --parents; create /teams/pay/other;"+
				"policy set /teams world:anyone:r; policy set /teams/pay group:pay:cdrwa")
			backup := filepath.Join(t.TempDir(), "backup")
			mustExit(t, cli.ExitDone, "", "snapshot", "save", backup)
			runAll(t, tt.changes)
			lines, _ := mustExit(t, cli.ExitDone, "", "export", tt.from, "--from-snapshot", backup)
			password := tt.to + strings.TrimPrefix("/teams/pay/db/main/password", tt.from)

			if tt.refusedAt != "" {
				for range 2 { // The first attempt must leave nothing that lets the second pass.
					_, stderr := mustExit(t, cli.ExitRefused, lines, "import", tt.to, "--parents")
					if !strings.Contains(stderr, tt.refusedAt+" had a policy") || znodeExists(t, password) {
						t.Fatalf("the import printed %q, want it to stop at %s", stderr, tt.refusedAt)
					}
				}
				runAll(t, "policy set "+tt.refusedAt+" group:pay:cdrwa")
			}
			mustExit(t, cli.ExitDone, lines, "import", tt.to, "--parents")
			if !znodeExists(t, password) {
				t.Errorf("%s is missing after the import", password)
			}
		})
	}
}

// The history is the first remedy for lost data, so it must not open a deleted subtree either.
func TestARevertDoesNotOpenADeletedSubtree(t *testing.T) {
	for _, tt := range []struct {
		name, deleted, changes string
		isRefused              bool
	}{
		{"a removed team", "/teams/pay", "policy rm /teams/pay", true},
		{"a removed team whose lock has returned", "/teams/pay", "policy rm /teams/pay; create /teams/pay/locks --parents", true},
		{"a removed team whose secret has a lock", "/teams/pay/db", "rm -r /teams/pay; policy rm /teams/pay; create /teams/pay/db/password/lock --parents", true},
		{"a team with a further reader", "/teams/pay", "policy set /teams/pay group:pay:cdrwa user:auditor:r", false},
		{"a team below a closed parent", "/teams/pay", "policy rm /teams/pay; policy set /teams group:superusers:r", false},
		{"a team that was opened on purpose", "/teams/pay/db", "policy rm /teams/pay", false},
	} {
		for _, flag := range []string{"--to", "--transaction"} {
			t.Run(tt.name+" "+flag, func(t *testing.T) {
				node, file := accountServer(t)
				node.SetSettings(znode.Settings{HistoryBytes: 1 << 20})
				t.Setenv("HOLT_USER", "root")
				t.Setenv("HOLT_PASSWORD_FILE", file("root"))
				runAll(t, "create /teams/pay/db/password secret --parents; create /teams/pay/other;"+
					"policy set /teams world:anyone:r; policy set /teams/pay group:pay:cdrwa; rm -r "+tt.deleted)
				state, _ := node.State()
				zxid := state.Zxid
				if flag == "--to" {
					zxid--
				}
				runAll(t, tt.changes)
				revert := []string{"revert", tt.deleted, "--recursive", flag, fmt.Sprint(zxid)}
				if tt.isRefused {
					if _, stderr := mustExit(t, cli.ExitPrecondition, "", revert...); !strings.Contains(stderr, "holt policy set") {
						t.Errorf("the revert printed %q, want it to name the remedy", stderr)
					}
					runAll(t, "policy set /teams/pay group:pay:cdrwa")
				}
				mustExit(t, cli.ExitDone, "", revert...)
				if !znodeExists(t, "/teams/pay/db/password") {
					t.Error("the password is missing after the revert")
				}
			})
		}
	}
}

// An existing znode keeps its ACL, so the children of a protected parent could be listed and replaced below an open one.
func TestAnImportStopsAtAnOpenParentThatShouldBeProtected(t *testing.T) {
	for _, tt := range []struct {
		name, before, flags string
		exit                int
	}{
		{"an open parent", "create /copy", "", cli.ExitPrecondition},
		{"a replaced parent", "create /copy", "--replace", cli.ExitDone},
		{"a missing parent", "", "", cli.ExitDone},
		{"a parent with another ACL", "create /copy --acl user:bob:cdrwa", "", cli.ExitDone},
		{"a parent that was opened on purpose", "create /copy; acl set /copy world:anyone:cdrwa", "", cli.ExitDone},
		{"a parent that a policy closes", "create /copy; policy set /copy user:ann:cdrwa", "", cli.ExitDone},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, file := accountServer(t)
			t.Setenv("HOLT_USER", "root")
			t.Setenv("HOLT_PASSWORD_FILE", file("root"))
			runAll(t, "create /app/customer secret --parents --acl user:ann:cdrwa;"+tt.before)
			lines, _ := mustExit(t, cli.ExitDone, "", "export", "/app")
			for range 2 {
				_, stderr := mustExit(t, tt.exit, lines, strings.Fields("import /copy "+tt.flags)...)
				isLoaded := znodeExists(t, "/copy/customer")
				if isLoaded != (tt.exit == cli.ExitDone) || !isLoaded && !strings.Contains(stderr, "holt acl set") {
					t.Fatalf("the import printed %q and loaded the child: %t; want the child or advice", stderr, isLoaded)
				}
			}
		})
	}
}

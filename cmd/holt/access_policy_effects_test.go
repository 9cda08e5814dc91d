package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// notes matches the lines that point out a possible typing mistake.
var notes = regexp.MustCompile(`(?m)^note: .*\n`)

// policy set and policy rm warn if an identity gains a permission, or keeps a removed one through another entry or
// policy. At most 20 nested policies are listed. Narrowing access, or granting it on an unused path, prints no warning.
func TestPolicyChangesWarnAboutTheirEffects(t *testing.T) {
	const below = " and the znodes below it, unless their ACLs deny it"
	manyNested := []string{"policy set /teams group:ops:r"}
	var manyWarnings []string
	const maxNestedWarnings = 20
	for n := range maxNestedWarnings + 1 {
		manyNested = append(manyNested, fmt.Sprintf("policy set /teams/t%02d group:dev:r", n))
		manyWarnings = append(manyWarnings, fmt.Sprintf("the policy of /teams/t%02d stays in force, and grants group:dev:r", n))
	}
	manyNested = append(manyNested, "policy set /teams/z group:ops:r")
	manyWarnings = append([]string{"the policy of /teams/z stays in force, and still grants group:ops:r"}, manyWarnings[:maxNestedWarnings-1]...)
	manyWarnings = append(manyWarnings, "other policies that stay in force below /teams: 2; 'holt policy ls' lists those that you may read")

	for _, tt := range []struct {
		name     string
		setup    []string
		command  string
		warnings []string
	}{
		{"a first policy only narrows", []string{"create /teams"}, "policy set /teams group:ops:cdrwa", nil},
		{"an unused path for a team", []string{"policy set / group:ops:cdrwa"}, "policy set /teams/pay group:pay:cdrwa", nil},
		{"an entry is taken away", []string{"policy set /teams group:ops:r user:bob:r"}, "policy set /teams group:ops:r", nil},
		{
			"a nested policy opens existing znodes", []string{"policy set / group:ops:cdrwa", "create /teams"}, "policy set /teams user:bob:rw --json",
			[]string{"user:bob gains the read and write permissions on /teams" + below},
		},
		{
			"a policy is widened", []string{"policy set /teams group:ops:cdrwa"}, "policy set /teams group:ops:cdrwa world:anyone:r",
			[]string{"world:anyone gains the read permission on /teams" + below},
		},
		{
			"a removed entry is covered by world", []string{"policy set /teams user:bob:rw"}, "policy set /teams world:anyone:r",
			[]string{
				"world:anyone gains the read permission on /teams" + below,
				"user:bob keeps the read permission on /teams through the entry for world:anyone",
			},
		},
		{
			"a removed entry is repeated below", []string{"policy set /teams group:ops:r user:bob:rw", "policy set /teams/a user:bob:w", "policy set /teams-b user:bob:w"},
			"policy set /teams group:ops:r", []string{"the policy of /teams/a stays in force, and still grants user:bob:w"},
		},
		{
			"a team is removed", []string{"policy set /teams world:anyone:r", "policy set /teams/pay group:pay:cdrwa", "policy set /teams/pay/public group:pay:rw"},
			"policy rm /teams/pay",
			[]string{
				"world:anyone gains the read permission on /teams/pay" + below,
				"group:pay keeps the read permission on /teams/pay through the policy of /teams",
				"the policy of /teams/pay/public stays in force, and still grants group:pay:w",
			},
		},
		{
			"the only policy is removed", []string{"policy set / group:ops:r"}, "policy rm /",
			[]string{"no policy covers / now", "world:anyone gains the create, delete, read, write and admin permissions on /" + below},
		},
		{"the policy above is narrower", []string{"policy set / group:superusers:cdrwa", "policy set /teams group:pay:r"}, "policy rm /teams", nil},
		{"many nested policies", manyNested, "policy set /teams group:superusers:r", manyWarnings},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, file := accountServer(t)
			t.Setenv("HOLT_USER", "root")
			t.Setenv("HOLT_PASSWORD_FILE", file("root"))
			var stderr string
			for _, command := range append(tt.setup, tt.command) {
				var exit int
				if exit, _, stderr = holt(t.Context(), "", strings.Fields(command)...); exit != 0 {
					t.Fatalf("holt %s exited with status %d, want 0: %s", command, exit, stderr)
				}
			}
			var want strings.Builder
			for _, warning := range tt.warnings {
				want.WriteString("warning: " + warning + "\n")
			}
			if stderr = notes.ReplaceAllString(stderr, ""); stderr != want.String() {
				t.Errorf("holt %s printed\n%swant\n%s", tt.command, stderr, want.String())
			}
		})
	}
}

// policy rm warns that access may have widened if the subtree now falls under an ancestor's policy that the caller may
// not read.
func TestRemovingAPolicyWarnsIfTheOneAboveIsUnreadable(t *testing.T) {
	_, file := accountServer(t)
	root := []string{"--user", "root", "--password-file", file("root")}
	for _, command := range []string{"policy set / group:ops:r", "policy set /teams world:anyone:ra"} {
		if exit, _, stderr := holt(t.Context(), "", append(strings.Fields(command), root...)...); exit != 0 {
			t.Fatalf("holt %s exited with status %d, want 0: %s", command, exit, stderr)
		}
	}
	const want = "warning: /teams now falls under a policy above it, which may grant more access and could not be read"
	if exit, _, stderr := holt(t.Context(), "", "policy", "rm", "/teams"); exit != 0 || !strings.HasPrefix(stderr, want) {
		t.Errorf("holt policy rm exited with status %d and printed %q, want 0 and %q", exit, stderr, want)
	}
}

// A policy may precede its znodes and accounts, so a mistyped path or group gets only a note. A correct policy gets none.
func TestAPolicyThatMayBeMistypedGetsANote(t *testing.T) {
	_, file := accountServer(t)
	t.Setenv("HOLT_USER", "root")
	t.Setenv("HOLT_PASSWORD_FILE", file("root"))
	mustExit(t, 0, "", "create", "/pay/secrets", "--parents")
	mustExit(t, 0, "", "user", "add", "ann", "--group", "ops", "--no-password")
	for _, tt := range []struct{ command, input, want string }{
		{"policy set /pay/secrets group:ops:r group:superusers:r group:k8s:pay:r", "", ""},
		{"policy set /pay/secerts group:ops:r", "", "there is no znode at /pay/secerts"},
		{"policy set /pay group:osp:r", "", "no account is in the group osp"},
		{"access apply -", "users: {bob: {groups: [pay]}}\npolicies: {/pay: ['group:pay:r', 'group:ops:r']}", ""},
		{"access apply -", "policies: {/pya: ['group:pay:r']}", "there is no znode at /pya"},
		{"access apply - --prune", "policies: {/pay: ['group:pay:rw']}", "no account is in the group pay"},
	} {
		_, stderr := mustExit(t, 0, tt.input, strings.Fields(tt.command)...)
		got := notes.FindAllString(stderr, -1)
		if len(got) != min(len(tt.want), 1) || !strings.Contains(strings.Join(got, ""), tt.want) {
			t.Errorf("holt %s with the input %q printed the notes %q, want %q", tt.command, tt.input, got, tt.want)
		}
	}
}

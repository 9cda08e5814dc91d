package access

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/acl"
	"holt/tests/tier"
)

func planText(t *testing.T, file, cluster string, o Options) (string, error) {
	t.Helper()
	plan, err := NewPlan(mustParse(t, file), mustParse(t, cluster), o)
	if err != nil {
		return "", err
	}
	var lines []string
	for _, step := range plan.Steps {
		lines = append(lines, step.String())
	}
	return strings.Join(lines, "\n"), nil
}

// NewPlan lists only real differences between an access file and the cluster, and removes rules only with Prune. A
// digest whose hash is written as x must match one in the cluster. A file that defines the superuser, or that removes
// or demotes the caller, is rejected.
func TestNewPlanListsItsStepsOrRejectsTheFile(t *testing.T) {
	first, second := acl.DigestOf("bob", "1").String(), acl.DigestOf("bob", "2").String()
	twoHashes := fmt.Sprintf("policies: {/a: [%q, %q]}", first+":r", second+":cdrwa")
	admin := "users: {ann: {groups: superusers}}"
	for _, tt := range []struct {
		name, file, cluster string
		options             Options
		want, wantErr       string
	}{
		{name: "order and spelling do not matter",
			file:    "users: {a: {groups: [y, x, y]}}\npolicies: {/a: ['ip:10.0.0.1/8:rc', 'user:a:r']}\nquotas: {/a: {bytes: 1KiB}}",
			cluster: "users: {a: {groups: [x, y]}}\npolicies: {/a: ['user:a:r', 'ip:10.0.0.0/8:cr']}\nquotas: {/a: {bytes: 1024, hard: no}}"},
		{name: "unlisted rules stay", file: "users: {}", cluster: cleanFile},
		{name: "prune", file: "users: {}", cluster: "users: {a: }\nquotas: {/a: {count: 1}}", options: Options{Prune: true},
			want: "- user a: no groups\n- quota /a: soft, count 1"},
		{name: "a hidden hash is kept", file: "policies: {/a: 'digest:bob:x:rw'}", cluster: "policies: {/a: '" + first + ":r'}",
			want: "~ policy /a: digest:bob:x:r -> digest:bob:x:rw"},
		{name: "two hidden hashes are distinguished", file: "policies: {/a: ['digest:bob:x:cdrwa', 'digest:bob:x:r']}", cluster: twoHashes},
		{name: "an ambiguous hash", file: "policies: {/a: 'digest:bob:x:w'}", cluster: twoHashes, wantErr: "line 1: the entry digest:bob:x:w hides"},
		{name: "an unknown hash", file: "\npolicies: {/b: 'digest:bob:x:r'}", cluster: twoHashes, wantErr: "line 2: the entry digest:bob:x:r hides"},
		{name: "the superuser's name", file: "users:\n  ann:\n  root:", cluster: admin, options: Options{Superuser: "root"}, wantErr: "line 3: the name \"root\" is reserved"},
		{name: "pruning the caller", file: "users: {}", cluster: admin, options: Options{Prune: true, Caller: "ann"}, wantErr: "--prune would remove your own account"},
		{name: "demoting the caller", file: "users: {ann: }", cluster: admin, options: Options{Caller: "ann"}, wantErr: "line 1: your own account"},
	} {
		got, err := planText(t, tt.file, tt.cluster, tt.options)
		if got != tt.want || (err == nil) != (tt.wantErr == "") || err != nil && !strings.HasPrefix(err.Error(), tt.wantErr) {
			t.Errorf("%s: NewPlan() = %q, %v; want the steps %q and the error %q", tt.name, got, err, tt.want, tt.wantErr)
		}
	}
}

var (
	modelPaths  = []string{"/", "/a", "/a-b", "/a/b", "/a/b/c"}
	modelGroups = []string{"x", "y", "z"}
)

func randomRules(rng *rand.Rand) *Rules {
	some := func() []string {
		return slices.DeleteFunc(slices.Clone(modelGroups), func(string) bool { return rng.IntN(2) == 0 })
	}
	r := newRules()
	if rng.IntN(5) > 0 {
		r.Users["ann"] = User{Groups: some()}
	}
	for _, path := range modelPaths {
		if groups := some(); len(groups) > 0 && rng.IntN(2) == 0 {
			var p Policy
			for _, group := range groups {
				p.Entries = append(p.Entries, acl.Entry{Scheme: acl.Group, Name: group, Perms: acl.Read})
			}
			r.Policies[path] = p
		}
	}
	return r
}

// readable returns the paths that ann may read.
func readable(r *Rules) []string {
	return slices.DeleteFunc(slices.Clone(modelPaths), func(path string) bool {
		policy := nearest(r.Policies, path)
		if policy == nil {
			return false
		}
		for _, e := range policy.ACL {
			if slices.Contains(r.Users["ann"].Groups, e.ID) {
				return false
			}
		}
		return true
	})
}

// After each step of a plan for random rules, a user can read only paths that the old or the new rules allow. After the
// last step, a second plan is empty.
func TestNoStepGrantsAccessThatIsNeitherOldNorNew(t *testing.T) {
	for _, seed := range tier.SeedRange(t, 3000) {
		rng := rand.New(rand.NewPCG(seed, 1))
		file, cluster := randomRules(rng), randomRules(rng)
		plan, err := NewPlan(file, cluster, Options{Prune: true})
		if err != nil {
			t.Fatalf("seed %d: NewPlan() = %v, want a plan", seed, err)
		}
		allowed := slices.Concat(readable(cluster), readable(file))
		for _, step := range plan.Steps {
			switch {
			case step.Kind == KindUser && step.Action == Remove:
				delete(cluster.Users, step.Name)
			case step.Kind == KindUser:
				cluster.Users[step.Name] = User{Groups: without(strings.Split(step.New, ", "), []string{describeGroups(nil)})}
			case step.Action == Remove:
				delete(cluster.Policies, step.Name)
			default:
				cluster.Policies[step.Name] = file.Policies[step.Name]
			}
			if extra := without(readable(cluster), allowed); len(extra) > 0 {
				t.Fatalf("seed %d: after %q of %v, ann can read %v, want only paths that the old or the new rules allow", seed, step, plan.Steps, extra)
			}
		}
		if again, err := NewPlan(file, cluster, Options{Prune: true}); err != nil || len(again.Steps) > 0 {
			t.Fatalf("seed %d: second plan = %v, %v; want no steps", seed, again, err)
		}
	}
}

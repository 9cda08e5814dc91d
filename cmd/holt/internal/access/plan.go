package access

import (
	"fmt"
	"maps"
	"slices"

	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// Options describe how a file is applied.
type Options struct {
	// Prune removes the users, policies and quotas that the file does not list.
	Prune bool
	// Superuser is the name in HOLT_SUPER, which no account can have.
	Superuser string
	// Caller is the account that makes the caller a superuser, or "" if the caller needs none.
	Caller string
}

// Plan holds the steps that make a cluster match a file.
//
// The steps are separate requests, so their order ensures that nobody has more access in between than before or after.
// Users lose groups first and gain them last. Policies are set from the leaves up, so that a subtree has its own policy
// before a wider one appears above it, and removed from the root down, so that a subtree never falls under a policy that
// is about to go.
type Plan struct {
	Steps []Step
	// Unlisted holds the steps that Options.Prune would have added.
	Unlisted []Step
	// Demoted holds the names of the users who lose a group.
	Demoted []string

	before, after map[string]Policy
	users         map[string]User // after all steps
}

// HasAccount reports whether an account is in a group after all steps.
func (p *Plan) HasAccount(group string) bool {
	for _, u := range p.users {
		if slices.Contains(u.Groups, group) {
			return true
		}
	}
	return false
}

// PoliciesAt returns the policies in effect at a path before and after all steps. Either is nil if there is none.
func (p *Plan) PoliciesAt(path string) (before, after *wire.Policy) {
	return nearest(p.before, path), nearest(p.after, path)
}

// NewPlan compares a file with a cluster. It fails if the cluster would reject a step, or if the caller would stop being a
// superuser.
func NewPlan(file, cluster *Rules, o Options) (*Plan, error) {
	if err := checkUsers(file, cluster, o); err != nil {
		return nil, err
	}
	policies, err := completePolicies(file, cluster, o)
	if err != nil {
		return nil, err
	}
	if n := len(file.Quotas) + len(unlisted(file.Quotas, cluster.Quotas)); n > znode.MaxQuotas && !o.Prune {
		return nil, fmt.Errorf("the cluster would have %d quotas; the limit is %d", n, znode.MaxQuotas)
	}
	p := &Plan{before: cluster.Policies, after: policies, users: file.Users}
	if !o.Prune {
		p.after = maps.Clone(cluster.Policies)
		maps.Copy(p.after, policies)
		p.users = maps.Clone(cluster.Users)
		maps.Copy(p.users, file.Users)
	}
	prune := func(steps []Step) {
		if o.Prune {
			p.Steps = append(p.Steps, steps...)
		} else {
			p.Unlisted = append(p.Unlisted, steps...)
		}
	}
	lost, gained := groupSteps(file, cluster)
	prune(stepsFor(unlisted(file.Users, cluster.Users), cluster.removeUser))
	p.Steps = append(p.Steps, lost...)
	for _, step := range lost {
		p.Demoted = append(p.Demoted, step.Name)
	}
	for _, path := range slices.Backward(sortedKeys(policies)) {
		if step, changes := cluster.setPolicy(path, policies[path]); changes {
			p.Steps = append(p.Steps, step)
		}
	}
	prune(stepsFor(unlisted(file.Policies, cluster.Policies), cluster.removePolicy))
	prune(stepsFor(unlisted(file.Quotas, cluster.Quotas), cluster.removeQuota))
	for _, path := range sortedKeys(file.Quotas) {
		if step, changes := cluster.setQuota(path, file.Quotas[path]); changes {
			p.Steps = append(p.Steps, step)
		}
	}
	p.Steps = append(p.Steps, gained...)
	return p, nil
}

// sortedKeys puts each path before its descendants.
func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// unlisted returns the sorted keys that only the cluster has.
func unlisted[V any](file, cluster map[string]V) []string {
	return slices.DeleteFunc(sortedKeys(cluster), func(key string) bool {
		_, listed := file[key]
		return listed
	})
}

func stepsFor(keys []string, step func(string) Step) (steps []Step) {
	for _, key := range keys {
		steps = append(steps, step(key))
	}
	return steps
}

func checkUsers(file, cluster *Rules, o Options) error {
	for _, name := range sortedKeys(file.Users) {
		if _, exists := cluster.Users[name]; exists {
			continue
		}
		if err := service.CheckNewUserName(name, o.Superuser); err != nil {
			return &Error{file.Users[name].line, service.ErrorOf(err).Detail}
		}
	}
	const advice = "; apply the file as another superuser"
	switch caller, listed := file.Users[o.Caller]; {
	case o.Caller == "":
	case !listed && o.Prune:
		return fmt.Errorf("--prune would remove your own account %q, which the file does not list"+advice, o.Caller)
	case listed && !slices.Contains(caller.Groups, acl.Superusers):
		return &Error{caller.line, fmt.Sprintf("your own account %q would leave the group %s"+advice, o.Caller, acl.Superusers)}
	}
	return nil
}

// groupSteps returns the steps that take groups away from users, and those that add users or groups.
func groupSteps(file, cluster *Rules) (lost, gained []Step) {
	for _, name := range sortedKeys(file.Users) {
		have, exists := cluster.Users[name]
		want := file.Users[name].Groups
		kept := without(have.Groups, without(have.Groups, want))
		if len(kept) < len(have.Groups) {
			lost = append(lost, changeGroups(name, have.Groups, kept))
		}
		if !exists {
			gained = append(gained, addUser(name, want))
		} else if len(kept) < len(want) {
			gained = append(gained, changeGroups(name, kept, want))
		}
	}
	return lost, gained
}

// completePolicies returns the file's policies with their hidden hashes filled in, and checks their limits.
func completePolicies(file, cluster *Rules, o Options) (map[string]Policy, error) {
	policies := make(map[string]Policy)
	for _, path := range sortedKeys(file.Policies) {
		policy := Policy{line: file.Policies[path].line}
		for _, e := range file.Policies[path].Entries {
			revealed := cluster.Policies[path].reveal(e)
			if revealed == nil {
				return nil, &Error{policy.line, fmt.Sprintf("the entry %s hides its hash, and the policy of %s has no single hash for that user; "+
					"name the user or a group instead, or use the output of 'holt digest'", e, path)}
			}
			policy.Entries = append(policy.Entries, without(revealed, policy.Entries)...)
		}
		if _, err := acl.NewList(policy.Entries); err != nil {
			return nil, &Error{policy.line, err.Error()}
		}
		policies[path] = policy
	}
	return policies, checkPolicyLimits(policies, cluster.Policies, o.Prune)
}

// reveal returns the entries that e stands for, given that p is the cluster's policy. It returns nil if that is unknown.
func (p Policy) reveal(e acl.Entry) []acl.Entry {
	if !hidesHash(e) {
		return []acl.Entry{e}
	}
	sameUser := slices.DeleteFunc(slices.Clone(p.Entries), func(old acl.Entry) bool { return old.Masked() != e.ID })
	if len(sameUser) == 1 {
		return []acl.Entry{{ID: sameUser[0].ID, Perms: e.Perms}}
	}
	if unchanged := slices.DeleteFunc(sameUser, func(old acl.Entry) bool { return old.Perms != e.Perms }); len(unchanged) > 0 {
		return unchanged
	}
	return nil
}

// checkPolicyLimits checks the most that the cluster has at any step. Old policies are removed only after the new ones are set.
func checkPolicyLimits(file, cluster map[string]Policy, prune bool) error {
	sizes, total := make(map[string]int), 0
	for _, policies := range []map[string]Policy{cluster, file} {
		for path, p := range policies {
			l, _ := acl.NewList(p.Entries) // Both sides have been validated.
			sizes[path] = max(sizes[path], len(path)+len(l.Encoded()))
		}
	}
	for _, size := range sizes {
		total += size
	}
	if len(sizes) <= znode.MaxPolicies && total <= znode.MaxPolicyBytes {
		return nil
	}
	advice := ""
	if prune {
		advice = "; remove the old ones first"
	}
	return fmt.Errorf("the old and new policies together exceed the limit of %d policies or %d bytes%s", znode.MaxPolicies, znode.MaxPolicyBytes, advice)
}

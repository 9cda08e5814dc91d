package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
)

const (
	// maxNestedWarnings limits the nested policies that a warning lists.
	maxNestedWarnings = 20

	anyone = "world:anyone"
)

// grants maps each identity in a policy to its permissions.
type grants map[string]acl.Perms

// grantsOf returns what a policy grants. Without a policy, anyone may do everything.
func grantsOf(p *wire.Policy) grants {
	if p == nil {
		return grants{anyone: acl.All}
	}
	g := grants{}
	for _, e := range p.ACL {
		if e.Scheme == "digest" { // The hash is secret, and masked for some callers.
			e.ID, _, _ = strings.Cut(e.ID, ":")
		}
		perms, _ := acl.ParsePerms(e.Perms) // The server has validated them.
		g[e.Scheme+":"+e.ID] |= perms
	}
	delete(g, "group:"+acl.Superusers) // They pass every policy.
	return g
}

// of returns the permissions that an identity is certain to have. It may have more through its groups.
func (g grants) of(id string) acl.Perms { return g[id] | g[anyone] }

func (g grants) identities() []string { return slices.Sorted(maps.Keys(g)) }

// policySurvey describes a path just before its policy is changed. It is taken first, because the change may cost the
// caller the permission to look.
type policySurvey struct {
	path       string
	before     *wire.Policy // the policy in effect, or nil
	nested     wire.Policies
	hasZnodes  bool
	awaitsData bool  // whether the znodes are still to be restored or imported
	err        error // why the survey is incomplete

	inherited    *wire.Policy // the policy above the path, or nil
	inheritedErr error
}

// surveyPolicy never fails, so that a warning cannot prevent the change.
func surveyPolicy(ctx context.Context, c *client.Client, at string) *policySurvey {
	s := &policySurvey{path: at}
	if s.before, s.err = policyInEffect(ctx, c, at); s.err != nil {
		return s
	}
	within, err := c.Policies(ctx, at, client.Linearizable)
	s.err = err
	if err != nil {
		return s
	}
	s.nested = *within
	s.nested.Policies = slices.DeleteFunc(within.Policies, func(p wire.Policy) bool { return p.Path == at })
	if at != "/" {
		s.inherited, s.inheritedErr = policyInEffect(ctx, c, path.Dir(at))
	}
	cluster, _ := c.Cluster(ctx)
	s.lookForZnodes(ctx, c, cluster, client.Linearizable)
	return s
}

// lookForZnodes records whether there may be a znode at the path. A cluster that awaits data has none, and would refuse the read
// until it timed out. cluster is nil if it is unknown.
func (s *policySurvey) lookForZnodes(ctx context.Context, c *client.Client, cluster *wire.Cluster, consistency client.Consistency) {
	if s.awaitsData = cluster != nil && cluster.AwaitingData; s.awaitsData {
		return
	}
	_, err := c.Stat(ctx, s.path, consistency)
	s.hasZnodes = !errors.Is(err, client.NoNode)
}

// noteEmptyGroups names the groups of a policy that no account is in, since they may be mistyped. A group whose name has a prefix
// comes from JWTs instead.
func noteEmptyGroups(w io.Writer, policy *wire.Policy, hasAccount func(group string) bool) {
	for _, id := range grantsOf(policy).identities() {
		if group, ok := strings.CutPrefix(id, "group:"); ok && !strings.Contains(group, ":") && !hasAccount(group) {
			noteLine(w, "no account is in the group %s yet, which the policy of %s names", group, policy.Path)
		}
	}
}

// policyInEffect returns the policy that covers a path, or nil if there is none.
func policyInEffect(ctx context.Context, c *client.Client, at string) (*wire.Policy, error) {
	policy, err := c.Policy(ctx, at, client.Linearizable)
	if errors.Is(err, client.NoPolicy) {
		return nil, nil
	}
	return policy, err
}

// warnAboutSet describes the effects of a policy that has been attached to the path.
func (s *policySurvey) warnAboutSet(w io.Writer, policy *wire.Policy) {
	if s.warnIfIncomplete(w) {
		return
	}
	before, after := grantsOf(s.before), grantsOf(policy)
	replaces := s.before != nil && s.before.Path == s.path
	if s.hasZnodes || replaces || after[anyone] != 0 { // Giving a team an unused path exposes nothing.
		s.warnAboutGains(w, before, after)
	}
	if !s.hasZnodes && !s.awaitsData {
		noteLine(w, "there is no znode at %s yet; if the path is mistyped, the policy does not cover the intended one", s.path)
	}
	for _, id := range before.identities() {
		if kept := before[id] &^ after[id] & after[anyone]; kept != 0 && before[anyone]&kept != kept {
			warnLine(w, "%s keeps %s on %s through the entry for %s", id, describePermissions(kept), s.path, anyone)
		}
	}
	s.warnAboutNested(w, before, after)
}

// warnAboutRemoval describes the effects of having removed the policy of the path.
func (s *policySurvey) warnAboutRemoval(w io.Writer) {
	if s.warnIfIncomplete(w) {
		return
	}
	before, after := grantsOf(s.before), grantsOf(s.inherited)
	switch {
	case s.inheritedErr != nil:
		after = grants{}
		warnLine(w, "%s now falls under a policy above it, which may grant more access and could not be read: %v", s.path, s.inheritedErr)
	case s.inherited == nil:
		warnLine(w, "no policy covers %s now", s.path)
		s.warnAboutGains(w, before, after)
	default:
		s.warnAboutGains(w, before, after)
		for _, id := range before.identities() {
			if kept := before[id] & after.of(id); kept != 0 {
				warnLine(w, "%s keeps %s on %s through the policy of %s", id, describePermissions(kept), s.path, s.inherited.Path)
			}
		}
	}
	s.warnAboutNested(w, before, after)
}

func (s *policySurvey) warnIfIncomplete(w io.Writer) bool {
	if s.err != nil {
		warnLine(w, "the change may widen access to %s or leave policies below it in force, which could not be checked: %v", s.path, s.err)
	}
	return s.err != nil
}

func (s *policySurvey) warnAboutGains(w io.Writer, before, after grants) {
	for _, id := range after.identities() {
		if gained := after[id] &^ before.of(id); gained != 0 {
			warnLine(w, "%s gains %s on %s and the znodes below it, unless their ACLs deny it", id, describePermissions(gained), s.path)
		}
	}
}

// warnAboutNested lists the policies below the path. Those that still grant what the change took away come first.
func (s *policySurvey) warnAboutNested(w io.Writer, before, after grants) {
	var keeping, others []string
	for _, p := range s.nested.Policies {
		line := fmt.Sprintf("the policy of %s stays in force", p.Path)
		g, kept := grantsOf(&p), []string(nil)
		for _, id := range before.identities() {
			if perms := before[id] &^ after.of(id) & g.of(id); perms != 0 {
				kept = append(kept, id+":"+perms.String())
			}
		}
		if kept != nil {
			keeping = append(keeping, line+", and still grants "+strings.Join(kept, " "))
			continue
		}
		for _, id := range g.identities() {
			kept = append(kept, id+":"+g[id].String())
		}
		others = append(others, line+", and grants "+cmp.Or(strings.Join(kept, " "), "access only to superusers"))
	}
	lines := slices.Concat(keeping, others)
	listed := lines[:min(len(lines), maxNestedWarnings)]
	for _, line := range listed {
		warnLine(w, "%s", line)
	}
	if more := len(lines) - len(listed) + int(s.nested.LeftOut); more > 0 {
		warnLine(w, "other policies that stay in force below %s: %d; 'holt policy ls' lists those that you may read", s.path, more)
	}
}

// warnLine prints a warning that stays on one line, whatever the paths and names in it contain.
func warnLine(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, "warning: "+cli.OneLine(fmt.Sprintf(format, args...)))
}

func noteLine(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, "note: "+cli.OneLine(fmt.Sprintf(format, args...)))
}

// describePermissions returns a phrase such as "the read permission" or "the read and write permissions".
func describePermissions(p acl.Perms) string {
	names := strings.Split(p.Words(), " or ")
	last := len(names) - 1
	if last == 0 {
		return "the " + names[0] + " permission"
	}
	return "the " + strings.Join(names[:last], ", ") + " and " + names[last] + " permissions"
}

package access

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// The actions of a Step.
const (
	Add    = "add"
	Change = "change"
	Remove = "remove"
)

// The kinds of rule that a Step concerns.
const (
	KindUser   = "user"
	KindPolicy = "policy"
	KindQuota  = "quota"
)

// Step is one request of a Plan. Its exported fields contain no password hash.
type Step struct {
	Action string `json:"action"`
	Kind   string `json:"kind"`
	// Name is the name of the user, or the path.
	Name string `json:"name"`
	// Old and New describe the groups, the entries or the limits. Add has no Old, and Remove has no New.
	Old string `json:"old,omitempty"`
	New string `json:"new,omitempty"`

	// Apply makes the request.
	Apply func(context.Context, *client.Client) error `json:"-"`
}

// String formats the step as a line of a plan, in the style of holt diff.
func (s Step) String() string {
	switch s.Action {
	case Add:
		return fmt.Sprintf("+ %s %s: %s", s.Kind, s.Name, s.New)
	case Remove:
		return fmt.Sprintf("- %s %s: %s", s.Kind, s.Name, s.Old)
	}
	return fmt.Sprintf("~ %s %s: %s -> %s", s.Kind, s.Name, s.Old, s.New)
}

func describeGroups(groups []string) string { return cmp.Or(strings.Join(groups, ", "), "no groups") }

func setGroups(name string, groups []string, when client.Precondition) func(context.Context, *client.Client) error {
	return func(ctx context.Context, c *client.Client) error {
		_, err := c.SetUser(ctx, name, wire.UserUpdate{Groups: append([]string{}, groups...)}, when)
		return err
	}
}

// addUser has no precondition, so that the client can repeat it after an unknown outcome.
func addUser(name string, groups []string) Step {
	return Step{Action: Add, Kind: KindUser, Name: name, New: describeGroups(groups), Apply: setGroups(name, groups, client.Any())}
}

func changeGroups(name string, from, to []string) Step {
	return Step{Action: Change, Kind: KindUser, Name: name, Old: describeGroups(from), New: describeGroups(to), Apply: setGroups(name, to, client.Exists())}
}

func (r *Rules) removeUser(name string) Step {
	return Step{Action: Remove, Kind: KindUser, Name: name, Old: describeGroups(r.Users[name].Groups),
		Apply: func(ctx context.Context, c *client.Client) error { return c.RemoveUser(ctx, name) }}
}

func (p Policy) String() string { return strings.Join(p.masked(), " ") }

// setPolicy returns the step that gives r the policy, and whether that changes anything but the order of entries.
func (r *Rules) setPolicy(path string, p Policy) (_ Step, changes bool) {
	step := Step{Action: Add, Kind: KindPolicy, Name: path, New: p.String(), Apply: func(ctx context.Context, c *client.Client) error {
		_, err := c.SetPolicy(ctx, path, p.wireEntries())
		return err
	}}
	old, exists := r.Policies[path]
	if exists {
		step.Action, step.Old = Change, old.String()
	}
	return step, len(without(p.Entries, old.Entries))+len(without(old.Entries, p.Entries)) > 0
}

func (r *Rules) removePolicy(path string) Step {
	return Step{Action: Remove, Kind: KindPolicy, Name: path, Old: r.Policies[path].String(),
		Apply: func(ctx context.Context, c *client.Client) error { return c.RemovePolicy(ctx, path) }}
}

func describeQuota(l znode.QuotaLimits) string {
	text := "soft"
	if l.Hard {
		text = "hard"
	}
	if l.Count != znode.Unlimited {
		text += fmt.Sprintf(", count %d", l.Count)
	}
	if l.Bytes != znode.Unlimited {
		text += fmt.Sprintf(", bytes %d", l.Bytes)
	}
	return text
}

// setQuota returns the step that gives r the quota, and whether that changes anything.
func (r *Rules) setQuota(path string, l znode.QuotaLimits) (_ Step, changes bool) {
	step := Step{Action: Add, Kind: KindQuota, Name: path, New: describeQuota(l), Apply: func(ctx context.Context, c *client.Client) error {
		_, err := c.SetQuota(ctx, path, wire.QuotaLimits{Count: limitOrNil(l.Count), Bytes: limitOrNil(l.Bytes), Hard: l.Hard})
		return err
	}}
	old, exists := r.Quotas[path]
	if exists {
		step.Action, step.Old = Change, describeQuota(old)
	}
	return step, !exists || old != l
}

func (r *Rules) removeQuota(path string) Step {
	return Step{Action: Remove, Kind: KindQuota, Name: path, Old: describeQuota(r.Quotas[path]),
		Apply: func(ctx context.Context, c *client.Client) error { return c.RemoveQuota(ctx, path) }}
}

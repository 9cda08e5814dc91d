package access

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"holt/internal/base/setting"
	"holt/internal/base/textfile"
	"holt/internal/base/yamlfile"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// The limits of an access file. They are enough for the largest rules that a cluster can have.
const (
	MaxFileBytes = 256 << 20
	maxValues    = 6_000_000 // keys and list items
)

// Error reports a mistake in an access file.
type Error struct {
	Line   int
	Reason string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Reason) }

func errorAt(n *yaml.Node, format string, args ...any) error {
	return &Error{n.Line, fmt.Sprintf(format, args...)}
}

// Parse reads an access file in YAML or JSON. It checks everything that does not depend on the cluster.
func Parse(r io.Reader) (*Rules, error) {
	b, err := textfile.ReadAll(r, "the file", MaxFileBytes)
	if err != nil {
		return nil, err
	}
	top, err := yamlfile.ParseSampling(b, maxValues, func(beginning *yaml.Node) error {
		_, err := parseRules(beginning)
		return err
	})
	if errors.Is(err, yamlfile.ErrTooManyValues) {
		return nil, fmt.Errorf("the file has more than the limit of %d values", maxValues)
	}
	if mistake, ok := errors.AsType[*yamlfile.Error](err); ok {
		return nil, (*Error)(mistake)
	}
	if err != nil {
		return nil, err
	}
	if top == nil {
		return nil, errors.New("the file is empty; it needs at least one of the sections users, policies and quotas")
	}
	return parseRules(top)
}

func parseRules(top *yaml.Node) (*Rules, error) {
	rules := newRules()
	err := eachField(top, "the file", func(name, section *yaml.Node) error {
		switch name.Value {
		case "users":
			return eachOfAtMost(section, "users", znode.MaxAccounts, rules.parseUser)
		case "policies":
			return eachOfAtMost(section, "policies", znode.MaxPolicies, rules.parsePolicy)
		case "quotas":
			return eachOfAtMost(section, "quotas", znode.MaxQuotas, rules.parseQuota)
		}
		return errorAt(name, "unknown section %.100q; the sections are users, policies and quotas", name.Value)
	})
	return rules, err
}

func (r *Rules) parseUser(name, fields *yaml.Node) error {
	if err := znode.CheckAccountName(name.Value); err != nil {
		return errorAt(name, "%v", err)
	}
	user := User{line: name.Line}
	err := eachField(fields, fmt.Sprintf("the user %q", name.Value), func(field, groups *yaml.Node) error {
		if field.Value != "groups" {
			return errorAt(field, "unknown field %.100q; a user has only groups, because the file holds no secrets", field.Value)
		}
		return eachItem(groups, "a group", func(group *yaml.Node) error {
			user.Groups = append(user.Groups, group.Value)
			if err := checkGroups(name.Value, []string{group.Value}); err != nil {
				return errorAt(group, "%v", err)
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	slices.Sort(user.Groups)
	user.Groups = slices.Compact(user.Groups)
	if err := checkGroups(name.Value, user.Groups); err != nil {
		return errorAt(name, "%v", err)
	}
	r.Users[name.Value] = user
	return nil
}

func checkGroups(user string, groups []string) error {
	return (&znode.AccountChange{Action: znode.SetUser, User: user, Groups: groups}).Validate()
}

func (r *Rules) parsePolicy(path, entries *yaml.Node) error {
	if err := checkPath(path); err != nil {
		return err
	}
	policy := Policy{line: path.Line}
	err := eachItem(entries, "an entry of the form scheme:id:perms, such as group:pay:cdrwa", func(text *yaml.Node) error {
		entries, err := acl.Parse(text.Value)
		if err != nil {
			return errorAt(text, "%v", err)
		}
		for _, entry := range entries {
			if entry, err = storedForm(entry); err != nil {
				return errorAt(text, "%v", err)
			}
			policy.Entries = append(policy.Entries, entry)
		}
		return nil
	})
	if err == nil && len(policy.Entries) == 0 {
		return errorAt(path, "the policy of %s has no entries; to admit only superusers, use group:superusers:cdrwa", path.Value)
	}
	r.Policies[path.Value] = policy
	return err
}

// storedForm returns an entry in the form in which a cluster would store it.
func storedForm(entry acl.Entry) (acl.Entry, error) {
	switch {
	case hidesHash(entry):
		return entry, nil
	case entry.Scheme == acl.Auth:
		return entry, errors.New("the scheme auth would depend on who applies the file; name the user or the group")
	}
	if err := acl.CheckNames([]acl.Entry{entry}); err != nil {
		return entry, err
	}
	normalized, err := acl.NewList([]acl.Entry{entry})
	if err != nil {
		return entry, err
	}
	return slices.Collect(normalized.Entries())[0], nil
}

func (r *Rules) parseQuota(path, fields *yaml.Node) error {
	if err := checkPath(path); err != nil {
		return err
	}
	limits := znode.QuotaLimits{Count: znode.Unlimited, Bytes: znode.Unlimited}
	err := eachField(fields, "the quota of "+path.Value, func(field, value *yaml.Node) (err error) {
		switch field.Value {
		case "count":
			digits := strings.TrimSuffix(strings.ReplaceAll(value.Value, "_", ""), ".0")
			if limits.Count, err = strconv.ParseInt(digits, 10, 64); err != nil || limits.Count < 0 {
				return errorAt(value, "count must be a whole number such as 10000, not %.100q", value.Value)
			}
		case "bytes":
			if limits.Bytes, err = setting.ParseSize(value.Value); err != nil {
				return errorAt(value, "bytes: %.100q %v", value.Value, err)
			}
		case "hard":
			if yamlfile.IsNull(value) || value.Decode(&limits.Hard) != nil {
				return errorAt(value, "hard must be true or false, not %.100q", value.Value)
			}
		default:
			return errorAt(field, "unknown field %.100q; a quota has count, bytes and hard", field.Value)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := limits.Validate(); err != nil {
		return errorAt(path, "%v", err)
	}
	r.Quotas[path.Value] = limits
	return nil
}

// checkPath also rejects invisible characters outside quotes. They are valid in a path, but would leave the intended
// subtree without its rule.
func checkPath(path *yaml.Node) error {
	if _, err := znode.ParsePath(path.Value); err != nil {
		return errorAt(path, "%v", err)
	}
	if path.Style == 0 && hasInvisible(path.Value) {
		return errorAt(path, "the path %+.200q has an invisible character; put it in quotes if that is intended", path.Value)
	}
	return nil
}

func hasInvisible(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
}

// Package access keeps the users, groups, policies and quotas of a cluster in a file. It reads and writes that file, and
// plans the steps that make a cluster match it.
package access

import (
	"fmt"
	"path"
	"slices"

	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// Rules are the access rules of a file or of a cluster. Users are keyed by name, and policies and quotas by path.
type Rules struct {
	Users    map[string]User
	Policies map[string]Policy
	Quotas   map[string]znode.QuotaLimits
}

// User is an account without its credentials.
type User struct {
	// Groups is sorted and has no duplicates.
	Groups []string

	line int // in the file, or 0
}

// Policy holds the entries of a policy. In a file, the hash of a digest entry may be hidden.
type Policy struct {
	Entries []acl.Entry

	line int // in the file, or 0
}

func newRules() *Rules {
	return &Rules{Users: map[string]User{}, Policies: map[string]Policy{}, Quotas: map[string]znode.QuotaLimits{}}
}

// FromCluster converts the responses of a cluster to a superuser.
func FromCluster(users []wire.User, policies []wire.Policy, quotas []wire.Quota) (*Rules, error) {
	r := newRules()
	for _, u := range users {
		r.Users[u.Name] = User{Groups: u.Groups}
	}
	for _, p := range policies {
		var policy Policy
		for _, e := range p.ACL {
			entry, err := acl.EntryText(e).Parse()
			if err != nil {
				return nil, fmt.Errorf("the policy of %s: %w", p.Path, err)
			}
			policy.Entries = append(policy.Entries, entry)
		}
		r.Policies[p.Path] = policy
	}
	for _, q := range quotas {
		r.Quotas[q.Path] = znode.QuotaLimits{Count: orUnlimited(q.Count), Bytes: orUnlimited(q.Bytes), Hard: q.Hard}
	}
	return r, nil
}

func orUnlimited(limit *int64) int64 {
	if limit == nil {
		return znode.Unlimited
	}
	return *limit
}

func limitOrNil(limit int64) *int64 {
	if limit == znode.Unlimited {
		return nil
	}
	return &limit
}

// hidesHash reports whether e is a digest entry without its password hash.
func hidesHash(e acl.Entry) bool { return e.Scheme == acl.Digest && e.ID == e.Masked() }

// masked returns the entries as text, without password hashes.
func (p Policy) masked() (entries []string) {
	for _, e := range p.Entries {
		e.ID = e.Masked()
		if text := e.Text(); !slices.Contains(entries, text) {
			entries = append(entries, text)
		}
	}
	return entries
}

func (p Policy) wireEntries() []wire.ACLEntry {
	entries := make([]wire.ACLEntry, len(p.Entries))
	for i, e := range p.Entries {
		entries[i] = wire.ACLEntry{Scheme: e.Scheme.String(), ID: e.Name, Perms: e.Perms.String()}
	}
	return entries
}

// nearest returns the policy in effect at a valid path, or nil if there is none.
func nearest(policies map[string]Policy, at string) *wire.Policy {
	for ; ; at = path.Dir(at) {
		if p, ok := policies[at]; ok {
			return &wire.Policy{Path: at, ACL: p.wireEntries()}
		}
		if at == "/" {
			return nil
		}
	}
}

// without returns the elements of all that are not among the others.
func without[T comparable](all, others []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return slices.Contains(others, x) })
}

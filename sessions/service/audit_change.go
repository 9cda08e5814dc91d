package service

import (
	"slices"
	"time"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/sessions/audit"
)

// describeChange returns what an op does to an account, a policy or a quota, or nil for any other op. replaced is nil
// unless Apply has reported the previous value, and then only the requested values are described.
func describeChange(op *znode.Op, replaced *znode.Replaced) *audit.Change {
	var c audit.Change
	switch op.Kind {
	case znode.ChangeAccount:
		describeAccountChange(&c, op.AccountChange(), replaced)
	case znode.SetPolicy:
		c.Policy = maskedEntries(op.ACL)
	case znode.SetQuota:
		if limits, ok := op.QuotaLimits(); ok {
			c.Quota = describeQuota(limits)
		}
	}
	if replaced != nil {
		c.Created = *replaced == znode.Replaced{}
		if replaced.Policy != nil {
			c.OldPolicy = maskedEntries(*replaced.Policy)
		}
		if replaced.Quota != nil {
			c.OldQuota = describeQuota(*replaced.Quota)
		}
	}
	if c.IsZero() {
		return nil
	}
	return &c
}

func describeAccountChange(c *audit.Change, change znode.AccountChange, replaced *znode.Replaced) {
	var oldGroups []string
	if replaced != nil && replaced.Account != nil {
		oldGroups = replaced.Account.Groups
	}
	switch change.Action {
	case znode.SetUser:
		c.PasswordSet = change.PasswordHash != ""
		if change.SetGroups {
			c.Groups = append([]string{}, change.Groups...)
		}
		if change.SetGroups && replaced != nil {
			c.GroupsAdded, c.GroupsRemoved = without(change.Groups, oldGroups), without(oldGroups, change.Groups)
		}
	case znode.RemoveUser:
		c.GroupsRemoved = oldGroups
	case znode.CreateToken, znode.RevokeToken:
		c.TokenID, c.TokenName = change.Token.Hash.ID(), change.Token.Name
		if change.Token.Expires != 0 {
			c.TokenExpires = time.UnixMilli(change.Token.Expires).UTC()
		}
	}
}

// without returns the names that are not among the others.
func without(names, others []string) (rest []string) {
	for _, name := range names {
		if !slices.Contains(others, name) {
			rest = append(rest, name)
		}
	}
	return rest
}

// maskedEntries returns the entries of a policy as text, without their password hashes.
func maskedEntries(l acl.List) (entries []string) {
	for e := range l.Entries() {
		e.ID = e.Masked()
		entries = append(entries, e.String())
	}
	return entries
}

func describeQuota(l znode.QuotaLimits) *audit.Quota {
	q := &audit.Quota{Hard: l.Hard}
	if l.Count != znode.Unlimited {
		q.Count = &l.Count
	}
	if l.Bytes != znode.Unlimited {
		q.Bytes = &l.Bytes
	}
	return q
}

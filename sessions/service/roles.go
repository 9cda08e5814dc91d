package service

import (
	"fmt"

	"holt/raftfsm/acl"
)

// Role is a part of the superuser's rights that a group can be given.
type Role uint8

const (
	// SuperuserRole is the role of all operations on the whole cluster. No other group can be given it.
	SuperuserRole Role = iota
	// MonitorRole may read the status and the diagnosis of the cluster, its top clients and the metrics of all quotas, but no znode data.
	MonitorRole
	// BackupRole may save backups.
	BackupRole
	roles
)

// roleVariables names the setting that gives each role to a group.
var roleVariables = [roles]string{MonitorRole: "HOLT_MONITOR_GROUP", BackupRole: "HOLT_BACKUP_GROUP"}

// roleGroups holds, for each role that has a group or a user, an ACL that admits them.
type roleGroups map[Role]acl.List

// CheckGroup returns an error if no caller can be in a group of this name.
func CheckGroup(name string) error {
	_, err := acl.NewList([]acl.Entry{{ID: acl.ID{Scheme: acl.Group, Name: name}, Perms: acl.Read}})
	return err
}

func newRoleGroups(s Settings) (roleGroups, error) {
	groups := roleGroups{}
	for role, name := range [roles]string{MonitorRole: s.MonitorGroup, BackupRole: s.BackupGroup} {
		var entries []acl.Entry
		if name != "" {
			entries = append(entries, acl.Entry{ID: acl.ID{Scheme: acl.Group, Name: name}, Perms: acl.Read})
		}
		if Role(role) == MonitorRole && s.MonitorUser != "" {
			entries = append(entries, acl.Entry{ID: acl.ID{Scheme: acl.User, Name: s.MonitorUser}, Perms: acl.Read})
		}
		if entries == nil {
			continue
		}
		l, err := acl.NewList(entries)
		if err != nil {
			return nil, fmt.Errorf("service: %s: %w", roleVariables[role], err)
		}
		groups[Role(role)] = l
	}
	return groups, nil
}

// HasRole reports whether the caller has logged in as a superuser, as a member of the role's group, or as the role's user.
func (s *Service) HasRole(c *Caller, r Role) bool {
	group, ok := s.roles[r]
	return c.Identity.IsSuperuser() || ok && group.Allows(c.Identity.Who(), acl.Read)
}

// RequireRole is like RequireSuperuser, but also admits the group of the role.
func (s *Service) RequireRole(c *Caller, r Role) error {
	if s.HasRole(c, r) {
		return nil
	}
	err := s.RequireSuperuser(c)
	if err != nil && r != SuperuserRole && ErrorOf(err).Code == NoAuth {
		return &Error{Code: NoAuth, Detail: "permission denied for " + c.Identity.String() +
			": only the superuser (HOLT_SUPER) and the group in " + roleVariables[r] + " may do this"}
	}
	return err
}

// AuthorizeDiagnosis decides who may read the findings about the cluster, and whether they may name paths and clients. It
// works before this member has caught up.
//
// A cluster without a superuser has no MonitorRole once it has an ACL, so anybody may read its findings without those details.
func (s *Service) AuthorizeDiagnosis(c *Caller) (detailed bool, err error) {
	err = s.RequireRole(c, MonitorRole)
	if err != nil && s.logins.HasSuperuser() {
		return false, err
	}
	return err == nil, nil
}

// AuthorizeBundle requires MonitorRole for the logs and settings of the members. A member that has neither a superuser nor a
// quorum cannot know whether the cluster has ACLs. It admits only a caller on its own machine, who could read its log anyway.
func (s *Service) AuthorizeBundle(c *Caller) error {
	err := s.RequireRole(c, MonitorRole)
	if err != nil && ErrorOf(err).Code != NoAuth && c.Identity.Peer.IsLoopback() && c.Address.IsLoopback() {
		return nil
	}
	return err
}

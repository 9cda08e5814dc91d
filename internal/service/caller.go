package service

import (
	"fmt"
	"net/netip"
	"time"

	"holt/internal/service/limits"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// Caller describes the sender of a request. A protocol keeps one for each request or connection, and must not change
// it during a call. The zero value is an anonymous client without a session.
type Caller struct {
	// Identity is the set of credentials that permissions are checked against.
	Identity login.Identity
	// Address is the client's address for display and rate limits. Behind a trusted proxy, it is the address that the
	// proxy reports. ACLs never use it.
	Address netip.Addr
	// Protocol names the protocol in the audit log: "http" or "zookeeper".
	Protocol string
	// Session is the key of the session that the request belongs to, or nil.
	Session *znode.SessionKey
	// Generation is the generation of Session that the caller's connection holds, or 0 if the protocol does not tie
	// sessions to connections. See TakeOver.
	Generation znode.Generation
	// Seen is the last zxid that the client has seen. Reads and writes wait until this member has reached it.
	Seen znode.Zxid
	// RefuseBy, unless it is zero, ends the wait for Seen early, so that the client learns the reason before it gives up.
	RefuseBy time.Time
	// Claim is charged for the caller's writes, sessions and subscriptions. It is nil for the member's own work.
	Claim *limits.Claim
	// SHA1Digests makes the scheme auth expand to ZooKeeper's SHA-1 digests, which its clients compare with their own.
	SHA1Digests bool
	// Administers means that the request concerns the cluster or its access rules, and neither znodes nor sessions. Only
	// such a request is served while the cluster awaits data.
	Administers bool
	// Waited means that the member has held the request, as it does with a long poll. The client may have died since it
	// sent the request, so checking its session no longer renews it.
	Waited bool

	reverting   bool        // the writes are those of a revert
	earlierWait earlierWait // set by PrepareTakeOver
}

// Permissions returns all permissions that an ACL grants to the caller.
func (c *Caller) Permissions(l acl.List) acl.Perms {
	if l.IsOpen() {
		return acl.All
	}
	return l.Granted(c.Identity.Who())
}

var errLoginRequired = &login.Error{
	Detail: "this member requires a login: send a user and a password (curl -u user:password), a token, or a client certificate",
}

// RequireLogin returns an error with the code AuthFailed if this member requires a login and the caller has no verified
// identity. Read and every write check this by themselves. A protocol calls it as well, before it handles any request,
// which covers the further views that a request takes.
func (s *Service) RequireLogin(c *Caller) error {
	if s.logins.LoginRequired() && !c.Identity.Verified() {
		return errLoginRequired
	}
	return nil
}

// RequireSuperuser guards operations on the whole cluster. They are open to everyone as long as no superuser is
// configured and there is no ACL, policy or account.
func (s *Service) RequireSuperuser(c *Caller) error { return s.RequireRole(c, SuperuserRole) }

// superuserSetup is the way out of a denial on a member that has no superuser. The holt command recognizes its first two
// words, and then adds no advice of its own.
const superuserSetup = "set HOLT_SUPER on every member to the output of 'holt digest root', restart the members one at a time, " +
	"and log in as that user"

// missingSuperuser returns a denial for a member that has no superuser. requirement is a clause that says what needs one.
// The detail suggests only logins that can exist: apart from JWTs, groups come from accounts and from the users file.
func (s *Service) missingSuperuser(c *Caller, r Role, requirement string) *Error {
	detail := "permission denied for " + c.Identity.String() + ": " + requirement + ", and this member has none; " + superuserSetup
	if state, err := s.reader.State(); err == nil && state.Accounts.Any() || len(s.logins.FileUsers()) > 0 {
		detail += "; a member of the group " + acl.Superusers + " may also do this"
	}
	if _, ok := s.roles[r]; ok {
		detail += "; the group in " + roleVariables[r] + " may also do this"
	}
	return &Error{Code: NoAuth, Detail: detail}
}

// protectionOf names the part of a state that has closed the cluster's administration.
func protectionOf(state *znode.State) string {
	switch {
	case state.Accounts.Any():
		return "the cluster has an account"
	case state.Policies != nil:
		return "the cluster has a policy"
	}
	return "a znode has an ACL"
}

// notSuperuser returns the denial of an action that needs a superuser.
func (c *Caller) notSuperuser(action string) *Error {
	return &Error{Code: NoAuth, Detail: "permission denied for " + c.Identity.String() +
		": only the superuser (HOLT_SUPER) and members of the group " + acl.Superusers + " may " + action}
}

// NewACL validates the entries of an ACL and replaces the scheme auth with the caller's identities.
func (s *Service) NewACL(c *Caller, entries []acl.Entry) (l acl.List, err error) {
	if err = acl.CheckNames(entries); err == nil {
		entries, err = acl.Expand(entries, c.Identity.AuthIDs(c.SHA1Digests))
	}
	if err == nil {
		l, err = acl.NewList(entries)
	}
	if err != nil {
		return l, &Error{Code: InvalidACL, Detail: err.Error()}
	}
	return l, nil
}

// loggableWho returns those identities of a caller that may enter the log. The digest of an account is a fast
// hash of its password, so it is omitted unless a digest entry could match it.
func (s *Service) loggableWho(who acl.Who) acl.Who {
	state, err := s.reader.State()
	if err != nil { // Without a state, any digest may be that of an account.
		return who.WithoutDigests(func(user string) bool { return !s.logins.IsReserved(user) })
	}
	if !state.Accounts.Any() {
		return who
	}
	return who.WithoutDigests(func(user string) bool {
		return state.Accounts.Lookup(user) != nil && !s.logins.IsReserved(user) && !state.HasDigestEntry(user)
	})
}

// reduceIdentities applies loggableWho to each transaction.
func (s *Service) reduceIdentities(txns []znode.Txn) {
	var full, reduced acl.Who
	for i := range txns {
		if who := txns[i].Who; who != full {
			full, reduced = who, s.loggableWho(who)
		}
		txns[i].Who = reduced
	}
}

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
	_, err := acl.NewList([]acl.Entry{{Scheme: acl.Group, Name: name, Perms: acl.Read}})
	return err
}

func newRoleGroups(s Settings) (roleGroups, error) {
	groups := roleGroups{}
	for role, name := range [roles]string{MonitorRole: s.MonitorGroup, BackupRole: s.BackupGroup} {
		var entries []acl.Entry
		if name != "" {
			entries = append(entries, acl.Entry{Scheme: acl.Group, Name: name, Perms: acl.Read})
		}
		if Role(role) == MonitorRole && s.MonitorUser != "" {
			entries = append(entries, acl.Entry{Scheme: acl.User, Name: s.MonitorUser, Perms: acl.Read})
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
	switch state, err := s.reader.State(); {
	case err != nil && (!s.logins.HasSuperuser() || c.Identity.UsesPassword()):
		return err // Only the state can show whether the cluster is open, or whether an account makes the caller a superuser.
	case !s.logins.HasSuperuser() && !state.Guarded() && !state.Accounts.Any():
		return nil
	case !s.logins.HasSuperuser():
		return s.missingSuperuser(c, r, protectionOf(state)+", so administration requires a superuser")
	case r == SuperuserRole:
		return c.notSuperuser("do this")
	}
	return &Error{Code: NoAuth, Detail: "permission denied for " + c.Identity.String() +
		": only the superuser (HOLT_SUPER), the group " + acl.Superusers + " and the group in " + roleVariables[r] + " may do this"}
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
	if err != nil && ErrorOf(err).Code != NoAuth && !s.logins.HasSuperuser() && c.Identity.Peer.IsLoopback() && c.Address.IsLoopback() {
		return nil
	}
	return err
}

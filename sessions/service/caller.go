package service

import (
	"net/netip"

	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/sessions/limits"
	"holt/sessions/login"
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
	// sessions to connections. See TakeOverSession.
	Generation znode.Generation
	// Seen is the last zxid that the client has seen. Reads and writes wait until this member has reached it.
	Seen znode.Zxid
	// Claim is charged for the caller's writes, sessions and subscriptions. It is nil for the member's own work.
	Claim *limits.Claim
	// SHA1Digests makes the scheme auth expand to ZooKeeper's SHA-1 digests, which its clients compare with their own.
	SHA1Digests bool

	reverting   bool        // the writes are those of a revert
	earlierWait earlierWait // set by TakeOverSession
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
func (s *Service) RequireSuperuser(c *Caller) error {
	if c.Identity.IsSuperuser() {
		return nil
	}
	if !s.logins.HasSuperuser() {
		state, err := s.reader.State()
		if err != nil || !state.Guarded() && !state.Accounts.Any() {
			return err
		}
	}
	return &Error{Code: NoAuth, Detail: "permission denied for " + c.Identity.String() + ": only the superuser (HOLT_SUPER) may do this"}
}

// RequireRules rejects a feature until the cluster version includes it. That is the case a few seconds after the cluster
// starts or its last member is upgraded, unless the upgrade is manual.
func (s *Service) RequireRules(feature string, since znode.Rules) error {
	state, err := s.reader.State()
	if err == nil && state.Rules < since {
		return &Error{Code: Behind, Detail: feature + " " + command.NeedsVersion(since, state.Rules)}
	}
	return err
}

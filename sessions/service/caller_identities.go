package service

import (
	"slices"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// NewACL validates the entries of an ACL and replaces the scheme auth with the caller's identities.
func (s *Service) NewACL(c *Caller, entries []acl.Entry) (l acl.List, err error) {
	if err := s.RequireRules("an ACL", znode.FourthRules); err != nil {
		return l, err
	}
	usersUnsupported := s.RequireRules("an ACL entry with the scheme user or group", znode.SeventhRules)
	self := c.Identity.AuthIDs(c.SHA1Digests)
	if usersUnsupported != nil {
		self = slices.DeleteFunc(self, func(id acl.ID) bool { return id.Scheme == acl.User })
	}
	if err = acl.CheckNames(entries); err == nil {
		entries, err = acl.ExpandTo(entries, self)
	}
	if err == nil {
		l, err = acl.NewList(entries)
	}
	switch {
	case err != nil:
		return l, &Error{Code: InvalidACL, Detail: err.Error()}
	case l.NamesUsers() && usersUnsupported != nil:
		return acl.List{}, usersUnsupported
	case l.NamesExternal():
		if err := s.requireExternalIdentities(); err != nil {
			return acl.List{}, err
		}
	}
	return l, nil
}

// requireExternalIdentities returns an error until ACLs and policies may name external identities.
func (s *Service) requireExternalIdentities() error {
	return s.RequireRules("an ACL entry with the scheme sasl or with a prefixed name", znode.EighthRules)
}

// loggableWho returns those identities of a caller that may enter the log. Older members cannot decode users and
// groups. The digest of an account is a fast hash of its password, so it is omitted unless a digest entry could match it.
func (s *Service) loggableWho(who acl.Who) acl.Who {
	state, err := s.reader.State()
	if err != nil || state.Rules < znode.SeventhRules {
		return who.Legacy()
	}
	if state.Rules < znode.EighthRules { // No ACL can name an external identity yet.
		who = who.WithoutExternal()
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

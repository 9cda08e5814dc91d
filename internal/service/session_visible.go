package service

import (
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// SeesAllSessions reports whether the caller may learn the user, host and program of every session. A caller that policies confine
// to subtrees may not, unless it is a monitor.
func (s *Service) SeesAllSessions(v View) bool {
	return v.PolicyAllows(znode.Root, acl.Read) || s.HasRole(v.caller, MonitorRole)
}

// SeesSession is like SeesAllSessions, for one session. The session is nil if it has ended.
func (s *Service) SeesSession(v View, session *znode.Session) bool {
	return s.SeesAllSessions(v) || session != nil && v.SharesSession(session)
}

// SharesSession reports whether a session is the caller's own or its user's, or has an ephemeral that the caller can see. Callers
// without a verified user have nothing in common.
func (v View) SharesSession(session *znode.Session) bool {
	if user := session.User.Name; user != "" && user == v.caller.Identity.SessionUser().Name {
		return true
	}
	if own := v.OwnSession(); own != nil && own.Owner == session.Owner {
		return true
	}
	for range v.Ephemerals(SessionRef{}, session.Owner) {
		return true
	}
	return false
}

package login

import (
	"crypto/x509"
	"fmt"
	"net/netip"

	"holt/raftfsm/acl"
	"holt/raftfsm/certs"
)

// role says how the user name of an Identity was verified.
type role uint8

const (
	roleUnverified role = iota // there is no user name, or there is no list to check it against
	roleUser                   // Config.Users accepted the password
	roleMember
	roleSuperuser
)

// Identity is everything that a client has shown about itself. The zero value is an anonymous client. An Identity can
// be copied. It is safe for concurrent reads once Who has been called.
type Identity struct {
	// Peer is the address at the other end of the connection, which ACLs of the scheme ip match. It is never an
	// address that a proxy reports.
	Peer netip.Addr

	user, password string
	role           role
	hash           string            // the entry in Config.Users at the time of the login
	subject        acl.ID            // from the client certificate; zero without one
	memberCert     *x509.Certificate // set if the client is a member by its peer certificate
	who            acl.Who           // cached by Who
}

// IsSuperuser reports whether the client has logged in as the superuser.
func (id *Identity) IsSuperuser() bool { return id.role == roleSuperuser }

// IsMember reports whether the client is a member of this cluster, or a server with the credentials to become one.
func (id *Identity) IsMember() bool { return id.role == roleMember }

// IsMemberNamed reports whether the client may speak for the member with this name. The shared password stands for
// every member, but a certificate only for the member that it names.
func (id *Identity) IsMemberNamed(name string) bool {
	return id.IsMember() && (id.memberCert == nil || certs.NamesMember(id.memberCert, name))
}

// Verified reports whether the client has proved an identity with a checked password or a certificate.
func (id *Identity) Verified() bool { return id.role != roleUnverified || id.subject.Scheme != 0 }

// Who returns the identities that ACLs match. They are computed on first use, because most requests meet no ACL.
func (id *Identity) Who() acl.Who {
	if id.who != "" {
		return id.who
	}
	ids := make([]acl.ID, 0, acl.MaxIDs)
	if id.IsSuperuser() {
		ids = append(ids, acl.ID{Scheme: acl.Super})
	}
	if id.user != "" {
		ids = append(ids, acl.DigestOf(id.user, id.password))
		if !id.IsSuperuser() { // The superuser needs no second digest, and would exceed acl.MaxIDs with a certificate.
			ids = append(ids, acl.OldDigestOf(id.user, id.password))
		}
	}
	if id.subject.Scheme != 0 {
		ids = append(ids, id.subject)
	}
	if id.Peer.IsValid() {
		ids = append(ids, acl.AddrID(id.Peer))
	}
	who, err := acl.NewWho(ids...)
	if err != nil {
		panic("login: a validated identity is invalid: " + err.Error())
	}
	if who != "" { // Not storing "" keeps concurrent calls free of writes.
		id.who = who
	}
	return who
}

// ScopeKey qualifies an idempotency key with the client's identity, so that different users cannot collide or read
// each other's results. The separator is a NUL, which no client's key contains. The format is part of stored outcomes.
func (id *Identity) ScopeKey(key string) string {
	if id.user != "" {
		key += "\x00of " + acl.DigestOf(id.user, id.password).Name
	}
	if id.subject.Scheme != 0 {
		key += "\x00as " + id.subject.Name
	}
	return key
}

// String names the client for an error message. It contains no secret.
func (id *Identity) String() string {
	switch {
	case id.user != "":
		return fmt.Sprintf("user %.100q", id.user)
	case id.subject.Scheme != 0:
		return fmt.Sprintf("certificate %.100q", id.subject.Name)
	default:
		return "an anonymous caller"
	}
}

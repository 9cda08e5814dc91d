package login

import "strings"

// Names holds the parts of an Identity that may be written to a log.
type Names struct {
	// User is the user name if its credentials were verified.
	User string
	// UnverifiedUser is the user name of a digest identity that was not checked against any list of users.
	UnverifiedUser string
	// Certificate is the subject of the client certificate.
	Certificate string
}

// Names returns the names under which the client appears in logs. They are empty for an anonymous client.
func (id *Identity) Names() Names {
	names := Names{User: id.User(), Certificate: id.subject.Name}
	switch {
	case id.IsMember():
		names.User = MemberUser
	case names.User == "":
		names.UnverifiedUser = id.ClaimedUser()
	}
	return names
}

// TokenIDs returns the public IDs of the tokens that the client has logged in with, separated by commas.
func (id *Identity) TokenIDs() string {
	var ids []string
	for i := range id.logins {
		if c := &id.logins[i]; c.role == roleToken {
			ids = append(ids, c.token.Hash.ID())
		}
	}
	return strings.Join(ids, ",")
}

package login

// VerifiedName returns the name under which the client's use of a member is accounted: its verified user name, or else
// the subject of its certificate. It returns "" if the client has proved neither.
func (id *Identity) VerifiedName() string {
	if user := id.User(); user != "" {
		return user
	}
	return id.subject.Name
}

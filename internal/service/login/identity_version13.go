package login

// FormerScopeKey returns what ScopeKey was at cluster version 13, if that differs. The superuser and the users of the users file
// were identified by their passwords then.
func (id *Identity) FormerScopeKey(key string) (former string, differs bool) {
	if !id.hasRole(roleFileUser) && !id.hasRole(roleSuperuser) {
		return "", false
	}
	return id.scopeKey(key, func(c *credential) string {
		if c.isKnownByName() {
			return c.keyScope()
		}
		return c.digestScope()
	}), true
}

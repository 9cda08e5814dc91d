package znode

// accessPart is a part of the state that controls access. A restore keeps it by default, because an old backup must not
// reopen access that has been closed since.
type accessPart struct {
	name    string
	present func(*State) bool
	// restore replaces the machine's part with the backup's. The machine already has the backup's tree.
	restore func(m *Machine, backup *State)
}

var accessParts = []accessPart{
	{"policies", hasPolicies, func(m *Machine, backup *State) { m.policies = backup.Policies }},
	{"accounts", hasAccounts, func(m *Machine, backup *State) { m.accounts = backup.Accounts }},
	{"quotas", func(s *State) bool { return s.Quotas.Len() > 0 }, func(m *Machine, backup *State) { m.restoreQuotas(backup, true) }},
}

// AccessParts returns the names of the parts that control access and that s has, such as "policies".
func (s *State) AccessParts() (names []string) {
	for _, part := range accessParts {
		if part.present(s) {
			names = append(names, part.name)
		}
	}
	return names
}

// RestoreWithAccess is like Restore, but also replaces the parts that control access with those of the backup, even if
// the backup has none.
func (m *Machine) RestoreWithAccess(s *State) (ended []*Session) {
	ended = m.Restore(s)
	for _, part := range accessParts {
		part.restore(m, s)
	}
	m.overage = m.bytesOverQuota()
	return ended
}

// restoreMissingAccess takes from the backup each part that the machine lacks. The parts are judged separately, so that
// setting a quota on a new cluster does not cause a backup's znodes to be restored without their policies.
func (m *Machine) restoreMissingAccess(backup *State) {
	own := m.State()
	for _, part := range accessParts {
		if !part.present(own) {
			part.restore(m, backup)
		}
	}
}

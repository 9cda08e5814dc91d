package znode

// Lift returns a copy of s advanced to zxid z, with an empty history. Streams that resume from an earlier position are
// reset, and no later transaction gets a zxid at or below z. z must not be less than s.Zxid.
func (s *State) Lift(z Zxid) *State {
	lifted := *s
	lifted.Zxid = z
	lifted.History.resetTo(z)
	if s.Rules >= SecondRules { // The sessions survive, so retain the watches that were spent in the discarded history.
		m := FromState(&lifted)
		m.keepSpent(&s.History, &Record{Zxid: z})
		lifted.Sessions = m.State().Sessions
	}
	return &lifted
}

// Plain returns a copy of s reduced to the parts that Restore needs: it has no history and uses FirstRules. Members
// that only know FirstRules can decode it, unless the tree has ACLs or null data, or s has any accessParts.
func (s *State) Plain() *State {
	plain := *s
	plain.Rules = FirstRules
	plain.Settings, plain.overage, plain.Outcomes = Settings{}, 0, Outcomes{}
	if s.Tree.HasNullData() || s.Tree.namesUsers() || len(s.AccessParts()) > 0 {
		plain.Rules = SeventhRules // No older format can store these.
	}
	plain.Versions = Versions{}
	plain.History.resetTo(s.Zxid)
	return &plain
}

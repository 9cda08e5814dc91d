package znode

// Rules are what a machine carries transactions out by. They change at a place of the log, the same on every member, and never go back: what
// lies before it keeps its meaning when it is applied again.
type Rules uint8

const (
	// FirstRules are those of a log that has not changed them.
	FirstRules Rules = iota
	// SecondRules: a Put that would make an ephemeral znode is refused where there is one that is not its session's, and one-shot watches that were spent
	// are kept for their session when the history forgets them (see SpentWatch).
	SecondRules
	// ThirdRules: a Put that is to make an ephemeral sequential znode takes the one that its session has already (see QueueOp).
	ThirdRules
	// FourthRules: znodes have ACLs. Nothing is judged otherwise, since there are none before.
	FourthRules
	// FifthRules: a Load may say which ACL the znode has (see Op.WithACL).
	FifthRules
	// SixthRules: a session has a Label.
	SixthRules

	// NewestRules are the newest that this program knows.
	NewestRules = SixthRules
)

// SetRules has what follows carried out by these rules, unless it is already by newer ones. It has no zxid.
func (m *Machine) SetRules(r Rules) { m.rules = max(m.rules, r) }

// Rules are those of the next transaction.
func (m *Machine) Rules() Rules { return m.rules }

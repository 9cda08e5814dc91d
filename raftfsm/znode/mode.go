package znode

// Mode is the kind of znode to create.
type Mode uint8

// The modes, in ZooKeeper's order.
const (
	Persistent Mode = iota
	Ephemeral
	PersistentSequential
	EphemeralSequential
	Container
	PersistentWithTTL
	PersistentSequentialWithTTL
	modes
)

var modeNames = [modes]string{
	"persistent", "ephemeral", "persistent_sequential", "ephemeral_sequential", "container", "persistent_with_ttl",
	"persistent_sequential_with_ttl",
}

func (m Mode) String() string {
	if m < modes {
		return modeNames[m]
	}
	return "unknown"
}

// ParseMode returns the mode with the given name and reports whether there is one.
func ParseMode(s string) (m Mode, ok bool) {
	for i, name := range modeNames {
		if s == name {
			return Mode(i), true
		}
	}
	return 0, false
}

// Sequential reports whether the server appends a sequence number to the name.
func (m Mode) Sequential() bool {
	return m == PersistentSequential || m == EphemeralSequential || m == PersistentSequentialWithTTL
}

// Ephemeral reports whether the znode is deleted when the session that created it ends.
func (m Mode) Ephemeral() bool { return m == Ephemeral || m == EphemeralSequential }

// HasTTL reports whether the znode is deleted once it has no children and its data has not been set for its time to
// live.
func (m Mode) HasTTL() bool { return m == PersistentWithTTL || m == PersistentSequentialWithTTL }

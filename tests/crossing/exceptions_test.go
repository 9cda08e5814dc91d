package crossing

import "slices"

// exception lists cells in which a row does not keep its promises.
// A reason that starts with "FAULT:" marks a behaviour that ought to change.
type exception struct {
	outcome outcome
	reason  string
	cells   []block
}

// block has a cell for each of rows, in one relation to each of others.
type block struct {
	rows     []string
	relation relation
	others   []string
}

func (e exception) positions() (all []position) {
	for _, b := range e.cells {
		for _, row := range b.rows {
			for _, other := range b.others {
				all = append(all, position{row, b.relation, other})
			}
		}
	}
	return all
}

func rows(names ...string) []string { return names }

// without returns the rows of group that are in none of the excluded groups.
func without(group []string, excluded ...[]string) []string {
	return slices.DeleteFunc(slices.Clone(group), func(name string) bool { return slices.Contains(slices.Concat(excluded...), name) })
}

func allRows() (names []string) {
	for _, f := range features {
		names = append(names, f.name)
	}
	return names
}

// Groups of rows.
var (
	// creators create the znode at their path if it is missing, and its parents.
	creators = without(allRows(), rows("policy", "quota"))

	holtLocks      = rows("lock", "semaphore", "election", "lock with ACL")
	locks          = slices.Concat(holtLocks, rows("Curator lock", "kazoo lock"))
	instances      = rows("group member", "curl instance", "ZooKeeper instance")
	containers     = rows("container", "ZooKeeper container")
	closedMappings = rows("closed document", "closed apply")
	documentsACL   = rows("document with ACL", "apply with ACL")
	// givenACL pass an ACL along with a request that may find its znode in place.
	givenACL = slices.Concat(rows("lock with ACL", "queue with ACL"), documentsACL)
	// closers leave an ACL on the znode at their path.
	closers = slices.Concat(givenACL, closedMappings, rows("ACL", "ZooKeeper ACL"))
	// openParents create their missing parents without an ACL.
	openParents = without(creators, givenACL, closedMappings)
	// withoutKeys leave an open znode that has neither a value nor a key below it.
	withoutKeys = slices.Concat(without(locks, closers), instances, rows("sequence", "ZooKeeper sequence"))
	// numbers leave a number in the znode at their path.
	numbers = rows("counter", "value", "typed value", "ZooKeeper value", "import", "container", "TTL")
	// writers depend on a znode without children.
	writers   = rows("barrier", "value", "empty value", "typed value", "ZooKeeper value", "ACL", "ZooKeeper ACL")
	sequences = rows("queue", "sequence", "ZooKeeper sequence")

	// expiring have asked for a znode that is deleted after its use. All but the TTL linger.
	expiring          = rows("Curator lock", "container", "ZooKeeper container", "TTL")
	expiringContainer = without(expiring, rows("TTL"))
	curator           = rows("Curator lock")
	lingering         = slices.Concat(expiringContainer, rows("lock"))
)

// chosenLifetime is the reason for everything that is lost with a container or a TTL that a client has asked for.
const chosenLifetime = "The first client has asked for a container or a TTL. As in ZooKeeper, no later write changes that, and " +
	"Curator also creates the parents of its lock as containers."

var exceptions = []exception{{
	vanished, chosenLifetime, []block{
		{writers, after, expiring},
		{writers, afterUseOf, expiringContainer},
		{writers, aboveEarlier, curator},
		{rows("once"), after, rows("Curator lock", "ZooKeeper container")},
		{rows("once"), afterUseOf, rows("Curator lock", "ZooKeeper container")},
		{rows("once"), aboveEarlier, curator},
		{rows("counter"), after, rows("container", "TTL")},
		{rows("counter"), afterUseOf, rows("container")},
		{rows("document"), aroundEarlier("/key"), curator},
	},
}, {
	repeated, chosenLifetime, []block{
		{sequences, after, expiring},
		{sequences, afterUseOf, expiringContainer},
		{sequences, aboveEarlier, curator},
	},
}, {
	broken, chosenLifetime + " kazoo creates its path only once.", []block{
		{rows("kazoo lock"), after, without(expiring, curator)},
		{rows("kazoo lock"), afterUseOf, expiringContainer},
		{rows("kazoo lock"), aboveEarlier, curator},
	},
}, {
	lapsed, "An ACL on a mapping does not reach the keys that it already has, and these keys are written with their old values.", []block{
		{closedMappings, after, rows("document")},
	},
}, {
	lapsed, "An import copies a value together with its type, and this one has none.", []block{
		{rows("typed value"), before, rows("import")},
	},
}, {
	refused, "The lock is held. Only the holders of one semaphore share it.", []block{
		{without(locks, rows("semaphore")), after, locks},
		{rows("semaphore"), after, without(locks, rows("semaphore"))},
	},
}, {
	refused, "No existing znode becomes a container or gets its first TTL.", []block{
		{containers, after, creators},
		{rows("TTL"), after, without(creators, rows("TTL"))},
		{slices.Concat(containers, rows("TTL")), aboveEarlier, creators},
		{slices.Concat(containers, rows("TTL")), afterUseOf, lingering},
	},
}, {
	refused, "An import does not replace a znode of another mode, and says so.", []block{
		{rows("import"), after, expiring},
		{rows("import"), afterUseOf, expiringContainer},
		{rows("import"), aboveEarlier, curator},
	},
}, {
	refused, "A counter takes only a missing znode for 0, and not an empty one or other text.", []block{
		{rows("counter"), after, without(creators, numbers)},
		{rows("counter"), aboveEarlier, creators},
		{rows("counter"), afterUseOf, rows("lock", "Curator lock", "ZooKeeper container")},
	},
}, {
	refused, "holt once does not overwrite other data, and skips a job that has run.", []block{
		{rows("once"), after, slices.Concat(numbers, rows("once"))},
		{rows("once"), afterUseOf, rows("container")},
	},
}, {
	refused, "Text must spell the type of its key.", []block{
		{rows("empty value"), after, rows("typed value")},
	},
}, {
	refused, "Both instances have the same name.", []block{
		{rows("ZooKeeper instance"), after, rows("ZooKeeper instance")},
	},
}, {
	refused, "A secret would stay open in a key or a section that a lock has created.", []block{
		{closedMappings, aroundLater("/key"), rows("lock", "Curator lock")},
		{closedMappings, aroundLater("/section"), rows("lock", "Curator lock")},
		{closedMappings, aroundLater("/section/other"), rows("lock", "Curator lock")},
		{slices.Concat(closedMappings, documentsACL), aroundEarlier("/key"), rows("lock", "Curator lock")},
		{slices.Concat(closedMappings, documentsACL), aroundEarlier("/section"), rows("lock", "Curator lock")},
		{slices.Concat(closedMappings, documentsACL), aroundEarlier("/section/other"), rows("lock", "Curator lock")},
	},
}, {
	refused, "Anybody could delete the entry of a lock whose znode is open.", []block{
		{rows("lock with ACL"), after, without(creators, closers, locks)},
		{rows("lock with ACL"), aboveEarlier, openParents},
		{rows("lock with ACL"), afterUseOf, lingering},
		{rows("lock with ACL"), insideEarlier("/item-0000000000"), rows("waiting item")},
		{rows("lock with ACL"), insideEarlier("/key"), rows("document")},
		{rows("lock with ACL"), insideEarlier("/section"), rows("document")},
	},
}, {
	refused, "A lock has created the queue, which would stay open.", []block{
		{rows("queue with ACL"), after, without(holtLocks, closers)},
		{rows("queue with ACL"), afterUseOf, rows("lock")},
	},
}, {
	lapsed, "An item may have its own ACL in an open queue, and an existing znode cannot be distinguished from such a queue. " +
		"The item is protected, but the queue keeps its ACL, and so a later item without one is open.", []block{
		{rows("queue with ACL"), after, without(creators, closers, holtLocks)},
		{rows("queue with ACL"), aboveEarlier, openParents},
		{rows("queue with ACL"), afterUseOf, expiringContainer},
	},
}, {
	refused, "The document would fill a blank znode that stays open, or has keys that are already open.", []block{
		{documentsACL, after, slices.Concat(withoutKeys, rows("document"))},
		{documentsACL, aboveEarlier, withoutKeys},
		{documentsACL, afterUseOf, without(lingering, rows("container"))},
	},
}, {
	lapsed, "The document's keys are protected, but an existing znode that has a value or keys keeps its own ACL.", []block{
		{documentsACL, after, without(creators, closers, withoutKeys, rows("document"))},
		{documentsACL, aboveEarlier, without(openParents, withoutKeys)},
		{documentsACL, afterUseOf, rows("container")},
	},
}, {
	confused, "kazoo creates the znode of its lock as a persistent one, which cannot be distinguished from an instance.", []block{
		{instances, aboveEarlier, rows("kazoo lock")},
		{instances, aboveLater, rows("kazoo lock")},
	},
}}

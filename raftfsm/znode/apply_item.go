package znode

import (
	"slices"
	"strings"
)

// An item of a queue is a znode whose name begins with ItemPrefix. A worker's claim on it is the child ClaimName. That
// child is a delay if its data begins with DelayMark.
const (
	ItemPrefix = "item-"
	ClaimName  = "taken"
	DelayMark  = "delayed: "
)

// isNumberedItem reports whether a name is one that a queue gives to its items.
func isNumberedItem(name string) bool {
	return strings.HasPrefix(name, ItemPrefix) && IsNumber(name[max(0, len(name)-numberDigits):])
}

// An attempt ends with the deletion of a claim, so an item that has lost a child counts as attempted. That is wrong if the child was
// something else, such as the entry of a lock. From ItemRules on, an item whose first child is no claim is therefore marked until it
// loses a claim. The mark is a value of the field emptied, which only containers need otherwise.
const noClaimHasEnded = -1

// WasAttempted reports whether n is an item on which a claim has ended.
func (n *Znode) WasAttempted() bool { return n.Cversion() > n.NumChildren() && !n.awaitsFirstAttempt() }

func (n *Znode) awaitsFirstAttempt() bool {
	return n.extra != nil && n.extra.emptied == noClaimHasEnded
}

// itemAfterCreate returns parent with the mark that it has once child has been created.
func (m *Machine) itemAfterCreate(parent, child *Znode) *Znode {
	if parent.Created() > 0 || m.rules < ItemRules || !strings.HasPrefix(parent.Name(), ItemPrefix) ||
		child.Name() == ClaimName || parent.Mode() == Container {
		return parent
	}
	return parent.withEmptied(noClaimHasEnded)
}

// itemAfterDelete returns n with the mark that it has once the given children have been deleted.
func (n *Znode) itemAfterDelete(children ...Path) *Znode {
	if n.awaitsFirstAttempt() && slices.Contains(children, n.Path().Child(ClaimName)) {
		return n.withEmptied(0)
	}
	return n
}

func (n *Znode) withEmptied(emptied int64) *Znode {
	c, m := *n, znodeExtra{}
	if n.extra != nil {
		m = *n.extra
	}
	m.emptied = emptied
	c.extra = &m
	return &c
}

package acl

import (
	"fmt"
	"strings"
)

// Perms is a set of permissions. The numbers are ZooKeeper's.
type Perms uint8

// The permissions. Create and Delete apply to the children of a znode.
const (
	Read Perms = 1 << iota
	Write
	Create
	Delete
	Admin
	// All is the set of all permissions.
	All = 1<<iota - 1
)

// letters maps permissions to the letters that ZooKeeper's command line uses.
var letters = [...]struct {
	letter byte
	perm   Perms
}{{'c', Create}, {'d', Delete}, {'r', Read}, {'w', Write}, {'a', Admin}}

// String returns the letters of the permissions in the order cdrwa.
func (p Perms) String() string {
	var b []byte
	for _, l := range letters {
		if p&l.perm != 0 {
			b = append(b, l.letter)
		}
	}
	return string(b)
}

// ParsePerms parses permission letters in any order. A letter may appear only once, and "" is the empty set.
func ParsePerms(s string) (p Perms, err error) {
next:
	for i := range len(s) {
		for _, l := range letters {
			if s[i] == l.letter && p&l.perm == 0 {
				p |= l.perm
				continue next
			}
		}
		return 0, fmt.Errorf("permissions must be letters from cdrwa without repeats, not %q", strings.ToValidUTF8(s, "?"))
	}
	return p, nil
}

package acl

import (
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"unique"
)

// Limits of an ACL.
const (
	// MaxEntries limits the number of entries.
	MaxEntries = 1024
	// MaxListBytes limits the size of the encoding.
	MaxListBytes = 64 << 10

	// The limits before cluster version 9.
	legacyEntries   = 64
	legacyListBytes = 8 << 10
)

// Entry grants permissions to an identity.
type Entry struct {
	ID
	Perms Perms
}

// String formats the entry as scheme:id:perms, as ZooKeeper's command line does.
func (e Entry) String() string { return e.ID.String() + ":" + e.Perms.String() }

// List is an immutable access control list. The zero List is open: it is equivalent to world:anyone:cdrwa.
//
// Lists are interned. A process stores each distinct list once, however many znodes use it, and frees it with the last
// of them. Lists with the same entries in the same order are equal under ==.
type List struct{ text unique.Handle[string] }

// NewList returns the list of the given entries, without duplicates. Entries with the scheme Auth must be replaced with
// Expand first.
func NewList(entries []Entry) (List, error) {
	if len(entries) == 0 || len(entries) > MaxEntries {
		return List{}, fmt.Errorf("the ACL has %d entries; it must have 1 to %d", len(entries), MaxEntries)
	}
	var b []byte
	seen := make(map[Entry]bool)
	for _, e := range entries {
		var err error
		if e.ID, err = e.normalize(); err != nil {
			return List{}, err
		}
		if e.Perms > All {
			return List{}, errors.New("unknown permissions")
		}
		if seen[e] {
			continue
		}
		seen[e] = true
		b = appendEntry(b, e.Scheme, e.Perms, e.encodedName())
	}
	if len(b) > MaxListBytes {
		return List{}, fmt.Errorf("the ACL is %d bytes; the limit is %d", len(b), MaxListBytes)
	}
	return intern(string(b)), nil
}

// openEncoding is the encoding of world:anyone:cdrwa, which is represented by the zero List instead of being interned.
var openEncoding = string(appendEntry(nil, World, All, Anyone))

func intern(text string) List {
	if text == "" || text == openEncoding {
		return List{}
	}
	return List{unique.Make(text)}
}

// encodedName returns the name as it is encoded. An IP range is the bytes of its first address followed by the prefix
// length.
func (id ID) encodedName() string {
	if id.Scheme != IP {
		return id.Name
	}
	r, _ := parseRange(id.Name) // The name has already been validated.
	return string(append(r.Addr().AsSlice(), byte(r.Bits())))
}

// IsOpen reports whether l is the open list, world:anyone:cdrwa.
func (l List) IsOpen() bool { return l == List{} }

// ExceedsLegacyLimits reports whether l is too long for the rules before cluster version 9.
func (l List) ExceedsLegacyLimits() bool {
	s := l.Encoded()
	if len(s) > legacyListBytes {
		return true
	}
	for n := 0; s != "" && n < legacyEntries; n++ {
		_, s = cutEntry(s)
	}
	return s != ""
}

// Encoded returns the encoding used in the log and in snapshots. It is "" for the open list.
func (l List) Encoded() string {
	if l.IsOpen() {
		return ""
	}
	return l.text.Value()
}

// Decode parses and validates an untrusted encoding. The result does not share memory with s.
func Decode(s string) (List, error) {
	if s == "" {
		return List{}, nil
	}
	var entries []Entry
	for rest := s; rest != ""; {
		if !hasEntry(rest) || len(entries) == MaxEntries {
			return List{}, errors.New("the encoded ACL is truncated or too long")
		}
		var h rawEntry
		h, rest = cutEntry(rest)
		id, ok := h.id()
		if !ok {
			return List{}, errors.New("the encoded ACL is invalid")
		}
		entries = append(entries, Entry{id, h.perms})
	}
	l, err := NewList(entries)
	if err != nil || l.Encoded() != s {
		return List{}, errors.New("the encoded ACL is invalid")
	}
	return l, nil
}

// Known is like Decode for an encoding that is known to be valid.
func Known(s string) List { return intern(s) }

// id returns the identity that the entry names. ok is false if the encoding is invalid.
func (h rawEntry) id() (id ID, ok bool) {
	if h.scheme != IP {
		return ID{h.scheme, h.name}, true
	}
	n := len(h.name) - 1
	if n != 4 && n != 16 {
		return id, false
	}
	a, _ := netip.AddrFromSlice([]byte(h.name[:n]))
	r := netip.PrefixFrom(a, int(h.name[n]))
	return ID{IP, formatRange(r)}, r.IsValid()
}

// Entries yields the entries of the list. The open list has the single entry world:anyone:cdrwa.
func (l List) Entries() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		text := l.Encoded()
		if text == "" {
			text = openEncoding
		}
		for text != "" {
			var h rawEntry
			h, text = cutEntry(text)
			if id, _ := h.id(); !yield(Entry{id, h.perms}) {
				return
			}
		}
	}
}

// HasHashes reports whether the list contains password hashes.
func (l List) HasHashes() bool {
	for s := l.Encoded(); s != ""; {
		var e rawEntry
		if e, s = cutEntry(s); e.scheme == Digest {
			return true
		}
	}
	return false
}

// Allows reports whether the list grants the caller every permission in p.
func (l List) Allows(who Who, p Perms) bool {
	if l.IsOpen() || who.Super() {
		return true
	}
	for s := l.text.Value(); s != ""; {
		var e rawEntry
		if e, s = cutEntry(s); e.perms&p != 0 && who.matches(e) {
			if p &^= e.perms; p == 0 {
				return true
			}
		}
	}
	return false
}

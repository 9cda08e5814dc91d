package acl

import (
	"errors"
	"fmt"
	"iter"
	"net/netip"
)

// MaxIDs limits the number of identities of one caller.
const MaxIDs = 512

// MaxWhoBytes limits the length of a Who.
const MaxWhoBytes = 24 * (headBytes + MaxIDBytes)

// Who holds all identities of a caller except world:anyone, which every caller has. The empty Who is an anonymous
// caller.
//
// The string is the encoding used in the log, so it can be checked against a List without decoding. Each identity
// consists of the scheme (u8), a zero byte, the length of the name (big-endian u16) and the name. For IP, the name is
// the bytes of the address.
type Who string

// headBytes is the size of the header before each name in a Who or a List.
const headBytes = 4

// NewWho returns the Who with the given identities. Super is always placed first.
func NewWho(ids ...ID) (Who, error) {
	if len(ids) > MaxIDs {
		return "", fmt.Errorf("the caller has %d identities; the limit is %d", len(ids), MaxIDs)
	}
	var b []byte
	for _, id := range ids {
		name := id.Name
		switch id.Scheme {
		case Super:
			b = append(appendEntry(nil, Super, 0, ""), b...)
			continue
		case Digest, OldDigest, X509, User, Group, SASL:
		case IP:
			a, err := netip.ParseAddr(name)
			if err != nil {
				return "", err
			}
			name = string(a.Unmap().WithZone("").AsSlice())
		default:
			return "", fmt.Errorf("%s is not a valid identity for a caller", id)
		}
		if len(name) > MaxIDBytes {
			return "", fmt.Errorf("an identity is %d bytes; the limit is %d", len(name), MaxIDBytes)
		}
		b = appendEntry(b, id.Scheme, 0, name)
	}
	if len(b) > MaxWhoBytes {
		return "", fmt.Errorf("the caller's identities are %d bytes; the limit is %d", len(b), MaxWhoBytes)
	}
	return Who(b), nil
}

// Super reports whether the caller is the superuser.
func (w Who) Super() bool { return w != "" && Scheme(w[0]) == Super }

// IDs yields the identities for display, omitting OldDigest.
func (w Who) IDs() iter.Seq[ID] {
	return func(yield func(ID) bool) {
		for s := string(w); s != ""; {
			var h rawEntry
			h, s = cutEntry(s)
			name := h.name
			if h.scheme == IP {
				a, _ := netip.AddrFromSlice([]byte(name))
				name = a.String()
			}
			if h.scheme != OldDigest && !yield(ID{h.scheme, name}) {
				return
			}
		}
	}
}

// Validate checks that an untrusted w is an encoding that NewWho could have produced.
func (w Who) Validate() error {
	n := 0
	for s := string(w); s != ""; n++ {
		if !hasEntry(s) || n == MaxIDs || len(w) > MaxWhoBytes {
			return errors.New("the encoded identities are truncated or too numerous")
		}
		var h rawEntry
		first := s == string(w)
		h, s = cutEntry(s)
		switch size := len(h.name); {
		case h.perms != 0,
			h.scheme == Super && (size > 0 || !first),
			h.scheme == IP && size != 4 && size != 16,
			h.scheme <= World || h.scheme == Auth || h.scheme >= schemes:
			return errors.New("the encoded identities are invalid")
		}
	}
	return nil
}

// matches reports whether the ACL entry e names one of the identities.
func (w Who) matches(e rawEntry) bool {
	if e.scheme == World {
		return true
	}
	for s := string(w); s != ""; {
		var h rawEntry
		h, s = cutEntry(s)
		switch {
		case e.scheme == IP && h.scheme == IP && inRange(h.name, e.name),
			e.scheme == h.scheme && e.scheme != IP && e.name == h.name,
			e.scheme == Digest && h.scheme == OldDigest && e.name == h.name:
			return true
		}
	}
	return false
}

// inRange reports whether addr is in the range r, which is encoded as the bytes of its first address followed by the
// prefix length.
func inRange(addr, r string) bool {
	last := len(r) - 1
	if len(addr) != last {
		return false
	}
	bits := int(r[last])
	whole := bits / 8
	if addr[:whole] != r[:whole] {
		return false
	}
	rest := bits % 8
	return rest == 0 || (addr[whole]^r[whole])>>(8-rest) == 0
}

// rawEntry is one encoded identity of a Who or one encoded entry of a List.
type rawEntry struct {
	scheme Scheme
	perms  Perms
	name   string
}

func appendEntry(b []byte, s Scheme, p Perms, name string) []byte {
	b = append(b, byte(s), byte(p), byte(len(name)>>8), byte(len(name)))
	return append(b, name...)
}

// cutEntry splits off the first entry of s, which must be complete.
func cutEntry(s string) (h rawEntry, rest string) {
	end := headBytes + int(s[2])<<8 + int(s[3])
	return rawEntry{Scheme(s[0]), Perms(s[1]), s[headBytes:end]}, s[end:]
}

// hasEntry reports whether s starts with a complete entry.
func hasEntry(s string) bool {
	if len(s) < headBytes {
		return false
	}
	n := int(s[2])<<8 + int(s[3])
	return n <= MaxIDBytes && headBytes+n <= len(s)
}

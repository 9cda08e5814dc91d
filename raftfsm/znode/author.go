package znode

import (
	"errors"
	"net/netip"
	"strings"
	"unicode/utf8"
)

// Author identifies the client that sent a transaction. It is recorded with each change and never affects a permission.
// The empty Author is unknown. An Author requires HistoryRules.
//
// The first byte holds the length of the address (0, 4 or 16) and the bit authorUnverified. The address and the user
// name follow.
type Author string

const (
	// MaxAuthorUserBytes limits the user name in an Author. A longer name is truncated.
	MaxAuthorUserBytes = 256
	// MaxAuthorBytes limits the length of an Author.
	MaxAuthorBytes = 1 + 16 + MaxAuthorUserBytes

	authorUnverified = 0x80
)

// NewAuthor returns the Author with the given user name and address, either of which may be zero. verified reports
// whether the user's credentials were checked.
func NewAuthor(user string, verified bool, address netip.Addr) Author {
	user = strings.ToValidUTF8(user, "?")
	if len(user) > MaxAuthorUserBytes {
		user = strings.ToValidUTF8(user[:MaxAuthorUserBytes], "")
	}
	var buf [64]byte
	b, _ := address.Unmap().WithZone("").AppendBinary(buf[:1]) // AppendBinary never fails.
	b[0] = byte(len(b) - 1)
	if user != "" && !verified {
		b[0] |= authorUnverified
	}
	if len(b) == 1 && user == "" {
		return ""
	}
	return Author(append(b, user...))
}

// User returns the user name, or "" for an anonymous client.
func (a Author) User() string {
	if a == "" {
		return ""
	}
	return string(a[1+a.addressBytes():])
}

// Unverified reports whether the client merely claimed its user name.
func (a Author) Unverified() bool { return a != "" && a[0]&authorUnverified != 0 }

// Address returns the client's address, or the zero Addr if it is unknown.
func (a Author) Address() (address netip.Addr) {
	if a != "" {
		address, _ = netip.AddrFromSlice([]byte(a[1 : 1+a.addressBytes()]))
	}
	return address
}

func (a Author) addressBytes() int { return int(a[0] &^ authorUnverified) }

// Validate returns an error if a is malformed.
func (a Author) Validate() error {
	if a == "" {
		return nil
	}
	if n := a.addressBytes(); n != 0 && n != 4 && n != 16 || len(a) <= max(n, 1) || len(a.User()) > MaxAuthorUserBytes || !utf8.ValidString(a.User()) {
		return errors.New("the author is malformed")
	}
	return nil
}

package znode

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Label helps operators identify a session. It has no effect on behavior, and either field may be empty. Labels require
// SixthRules.
type Label struct {
	Name string // chosen by the client; need not be unique
	From string // IP address from which the session was opened, without a zone
}

// maxAddressBytes is the length of the longest IP address as text.
const maxAddressBytes = len("ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255")

// Validate returns an error if the label is invalid. The error is suitable for showing to the client.
func (l Label) Validate() error {
	switch {
	case len(l.Name) > MaxSessionNameBytes:
		return fmt.Errorf("a session name may have at most %d bytes, but this one has %d", MaxSessionNameBytes, len(l.Name))
	case !utf8.ValidString(l.Name) || strings.ContainsFunc(l.Name, unicode.IsControl):
		return errors.New("a session name must be UTF-8 without control characters")
	case l.From == "":
		return nil
	}
	if a, err := netip.ParseAddr(l.From); err != nil || a.Zone() != "" {
		return fmt.Errorf("the source of a session must be an IP address, not %.50q", l.From)
	}
	return nil
}

// clone returns a copy of l that does not keep the log entry that it was decoded from in memory.
func (l Label) clone() Label { return Label{strings.Clone(l.Name), strings.Clone(l.From)} }

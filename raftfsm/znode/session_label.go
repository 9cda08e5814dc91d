package znode

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Label tells people whose a session is. Nothing is decided by it, and either part may be "". A log holds one only
// behind a change to SixthRules.
type Label struct {
	Name string // what its client calls it; many may have the same
	From string // the IP address that it was opened from, without a zone
}

// maxAddressBytes is the length of the longest IP address as text.
const maxAddressBytes = len("ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255")

// Validate says whether a session may have the label. The error is for whoever asked.
func (l Label) Validate() error {
	switch {
	case len(l.Name) > MaxSessionNameBytes:
		return fmt.Errorf("the name of a session has up to %d bytes, not %d", MaxSessionNameBytes, len(l.Name))
	case !utf8.ValidString(l.Name) || strings.ContainsFunc(l.Name, unicode.IsControl):
		return errors.New("the name of a session is UTF-8 without control characters")
	case l.From == "":
		return nil
	}
	if a, err := netip.ParseAddr(l.From); err != nil || a.Zone() != "" {
		return fmt.Errorf("a session is opened from an IP address, not from %.50q", l.From)
	}
	return nil
}

// clone shares no memory with the entry of the log that l was read from.
func (l Label) clone() Label { return Label{strings.Clone(l.Name), strings.Clone(l.From)} }

package acl

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// An external identity is one that another system vouches for: a SASL name, or a user or group with a prefixed name
// such as k8s:billing. Local names contain no colon, so an external identity can never pass for a local one.

// MaxPrefixedNameBytes limits the length of a prefixed user or group name, including its prefix.
const MaxPrefixedNameBytes = maxUserBytes

// IsPrefixed reports whether the name of a user or group has a prefix.
func IsPrefixed(name string) bool { return strings.Contains(name, ":") }

// CheckPrefixedName returns the reason that name is not a valid prefixed user or group name, or "" if it is valid.
// Unlike a local group, a prefixed one may contain spaces and commas, as the groups of directory services do.
func CheckPrefixedName(name string) string {
	prefix, rest, _ := strings.Cut(name, ":")
	switch {
	case len(name) > MaxPrefixedNameBytes || !utf8.ValidString(name):
		return "a prefixed name must be UTF-8 text of at most " + strconv.Itoa(MaxPrefixedNameBytes) + " bytes"
	case prefix == "" || rest == "":
		return "a name with a colon must consist of an issuer's prefix and a name, such as sso:ann"
	case hasControl(name):
		return "a prefixed name must not contain control characters"
	}
	return ""
}

// checkUserOrGroup returns the reason that an ID of the scheme User or Group is invalid, or "" if it is valid.
func (id ID) checkUserOrGroup() string {
	switch {
	case IsPrefixed(id.Name):
		return CheckPrefixedName(id.Name)
	case id.Scheme == User:
		return CheckUser(id.Name)
	default:
		return CheckGroup(id.Name)
	}
}

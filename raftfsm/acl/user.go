package acl

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// MaxGroupBytes limits the length of a group name.
const MaxGroupBytes = 64

// Superusers is the group whose members have every permission, like the superuser.
const Superusers = "superusers"

// CheckGroup returns the reason that name is not a valid group name, or "" if it is valid.
func CheckGroup(name string) string {
	switch {
	case name == "" || len(name) > MaxGroupBytes || !utf8.ValidString(name):
		return "a group name must be UTF-8 text of 1 to " + strconv.Itoa(MaxGroupBytes) + " bytes"
	case strings.ContainsAny(name, ":, ") || hasControl(name):
		return "a group name must not contain a colon, a comma, a space or a control character"
	}
	return ""
}

func hasControl(s string) bool { return strings.ContainsFunc(s, unicode.IsControl) }

// CheckNames returns an error if an entry's ID contains a control character. It is meant for new ACLs. NewList accepts
// such digest and x509 IDs, because stored ACLs may contain them.
func CheckNames(entries []Entry) error {
	for _, e := range entries {
		if hasControl(e.Name) {
			return fmt.Errorf("the %s id %.100q contains a control character", e.Scheme, e.Masked().Name)
		}
	}
	return nil
}

// rawEntries yields the entries of a valid encoded Who or List.
func rawEntries(s string) iter.Seq[rawEntry] {
	return func(yield func(rawEntry) bool) {
		for rest := s; rest != ""; {
			var e rawEntry
			if e, rest = cutEntry(rest); !yield(e) {
				return
			}
		}
	}
}

// digestUser returns the user name in a digest. ok is false if the entry has another scheme.
func (e rawEntry) digestUser() (user string, ok bool) {
	if e.scheme != Digest && e.scheme != OldDigest {
		return "", false
	}
	user, _, _ = strings.Cut(e.name, ":")
	return user, true
}

// DigestUsers yields the user name of each digest entry.
func (l List) DigestUsers() iter.Seq[string] {
	return func(yield func(string) bool) {
		for e := range rawEntries(l.Encoded()) {
			if user, ok := e.digestUser(); ok && !yield(user) {
				return
			}
		}
	}
}

// User returns the caller's verified user name, or "" if there is none. If the caller has logged in more than once, it
// is the first name. The configured superuser has no User identity, so its name is taken from its digest, which
// precedes any other.
func (w Who) User() string {
	for e := range rawEntries(string(w)) {
		if e.scheme == User {
			return e.name
		}
		if user, ok := e.digestUser(); ok && w.Super() {
			return user
		}
	}
	return ""
}

// IsUser reports whether the caller has a verified login with the given name.
func (w Who) IsUser(name string) bool { return w.matches(rawEntry{scheme: User, name: name}) }

// WithoutDigests returns w without the digests of the users for which omit returns true.
func (w Who) WithoutDigests(omit func(user string) bool) Who {
	return w.without(func(e rawEntry) bool {
		user, ok := e.digestUser()
		return ok && omit(user)
	})
}

// without calls omit once for each identity, in order. It allocates only if an identity is omitted.
func (w Who) without(omit func(rawEntry) bool) Who {
	var kept []byte
	offset := 0
	for e := range rawEntries(string(w)) {
		end := offset + headBytes + len(e.name)
		switch omitted := omit(e); {
		case omitted && kept == nil:
			kept = append(make([]byte, 0, len(w)), w[:offset]...)
		case !omitted && kept != nil:
			kept = append(kept, w[offset:end]...)
		}
		offset = end
	}
	if kept == nil {
		return w
	}
	return Who(kept)
}

package acl

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// EntryText holds the fields of an entry before they have been validated.
type EntryText struct{ Scheme, ID, Perms string }

// Parse validates the scheme and the permissions.
func (t EntryText) Parse() (e Entry, err error) {
	if e.Scheme, err = ParseScheme(t.Scheme); err != nil {
		return e, err
	}
	e.Name = t.ID
	e.Perms, err = ParsePerms(t.Perms)
	return e, err
}

// Parse parses a list of scheme:id:perms entries. See Split.
func Parse(s string) ([]Entry, error) {
	texts, err := Split(s)
	if err != nil {
		return nil, err
	}
	if len(texts) > MaxEntries {
		return nil, fmt.Errorf("the ACL has more than %d entries", MaxEntries)
	}
	entries := make([]Entry, len(texts))
	for i, text := range texts {
		if entries[i], err = text.Parse(); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// possibleBoundary matches a separator and the word after it, which may be the scheme of another entry.
var possibleBoundary = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[\s\pZ,;|，；、]+['"]?([\w-]+):`)
})

// quotedID matches an ID in double quotes, with the colons around it.
var quotedID = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`:"(?:[^"\\]|\\.)*":`) })

// Text returns the entry in a form that Parse reads back. See EntryText.Text.
func (e Entry) Text() string { return EntryText{e.Scheme.String(), e.Name, e.Perms.String()}.Text() }

// Text returns the entry in a form that Split reads back, alone or in a list. It quotes only an ID that would be misread, or
// that has invisible characters. A quoted ID has no spaces, so that a shell cannot split it into other entries.
func (t EntryText) Text() string {
	plain := t.Scheme + ":" + t.ID + ":" + t.Perms
	const neighbour = "world:anyone:r"
	list, err := Split(neighbour + " " + plain + " " + neighbour)
	readsBack := err == nil && len(list) == 3 && list[1] == t
	opensQuote := strings.Contains(plain, `:"`) // A later entry could close it.
	visible := utf8.ValidString(t.ID) && !strings.ContainsFunc(t.ID, func(r rune) bool { return !unicode.IsGraphic(r) })
	if readsBack && visible && !opensQuote {
		return plain
	}
	return t.Scheme + ":" + strings.ReplaceAll(strconv.Quote(t.ID), " ", `\x20`) + ":" + t.Perms
}

// Split splits a list of scheme:id:perms entries that are separated by commas, semicolons or white space. An ID may
// contain those characters too, as in CN=bob,O=Example or sso:Domain Admins, so see separates for the exact rule. An ID
// in double quotes, with the escapes of Go, is never split.
func Split(list string) ([]EntryText, error) {
	var parts []string
	rest := strings.TrimSpace(list)
	masked := quotedID().ReplaceAllStringFunc(rest, func(id string) string { return strings.Repeat(":", len(id)) })
	for _, match := range slices.Backward(possibleBoundary().FindAllStringSubmatchIndex(masked, -1)) {
		before, after := rest[:match[0]], rest[match[2]:]
		if separates(before, rest[match[0]:match[2]], after) {
			parts = append(parts, after)
			rest = before
		}
	}
	var entries []EntryText
	for _, part := range slices.Backward(append(parts, rest)) {
		entry, ok := cutFields(part)
		if !ok {
			return nil, errors.New(`an ACL entry must have the form scheme:id:perms, such as world:anyone:r, auth::cdrwa or group:"sso:a,b":r`)
		}
		if id, err := strconv.Unquote(entry.ID); err == nil && entry.ID[0] == '"' {
			entry.ID = id
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

// separates reports whether after is a new entry rather than the rest of an ID. It is enough that either side looks like an
// entry, so that a typo on the other side becomes an error instead of a name that no caller has.
func separates(before, separator, after string) bool {
	next, complete := cutFields(after)
	if !complete && strings.Trim(separator, " |") == "" {
		return false // The ID has several words, as in group:sso:power user:r.
	}
	if _, err := ParseScheme(next.Scheme); err == nil {
		return true
	}
	previous, complete := cutFields(before)
	_, err := ParsePerms(previous.Perms)
	return complete && err == nil
}

// cutFields splits an entry at its first and its last colon. If it has fewer than two, only the scheme is set.
func cutFields(entry string) (t EntryText, ok bool) {
	scheme, rest, _ := strings.Cut(entry, ":")
	id, perms, ok := strings.CutLast(rest, ":")
	if !ok {
		return EntryText{Scheme: scheme}, false
	}
	return EntryText{scheme, id, perms}, true
}

// ErrNobody indicates that the auth scheme cannot be expanded, because the caller has neither logged in nor presented a
// certificate.
var ErrNobody = errors.New("the scheme auth stands for the caller, but the request has neither a login nor a client certificate")

// Expand replaces each Auth entry with one entry for each of the given identities.
func Expand(entries []Entry, ids []ID) ([]Entry, error) {
	var all []Entry
	for _, e := range entries {
		if e.Scheme != Auth {
			all = append(all, e)
			continue
		}
		if len(ids) == 0 {
			return nil, ErrNobody
		}
		for _, id := range ids {
			all = append(all, Entry{id, e.Perms})
		}
	}
	return all, nil
}
